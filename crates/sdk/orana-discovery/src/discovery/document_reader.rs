//! Reads the metadata document of a revision: from the metadata report, or from an instance that has it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use orana_core::{Connector, Invocation, RpcError, ServiceKey, ServiceUrl};
use orana_rpc::messages::{decode_message_reply, encode_message};
use orana_rpc::{Service, decode_reply, encode_arguments};
use orana_wire::discovery::{
    MetadataInfo, MetadataInfoError, MetadataInfoV2, MetadataRequest, ServiceInstance, StorageType,
};
use tokio::time::timeout;

use super::document_cache::DocumentCache;
use super::metadata_report::MetadataReport;
use super::metadata_service::MetadataService;
use crate::error::RegistryError;
use crate::metadata_connector::MetadataConnector;

/// Timeout of one attempt. Java waits 5 s; the next attempt asks another instance.
const READ_TIMEOUT: Duration = Duration::from_secs(4);

/// Reads documents. Does not retry and does not cache.
pub(super) struct DocumentReader {
    pub(super) cache: Option<DocumentCache>,
    pub(super) report: Arc<dyn MetadataReport>,
    /// The protocols in which instances can be asked, for subscribers without a connector of their own.
    pub(super) connectors: Vec<Arc<dyn Connector>>,
}

/// Why a document could not be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum DocumentError {
    #[error("the metadata report failed: {0}")]
    Report(#[from] RegistryError),
    #[error("the metadata report has no document for this revision")]
    NotPublished,
    #[error("`{address}` did not respond: {source}")]
    Call { address: String, source: RpcError },
    #[error("`{0}` does not know this revision")]
    Unknown(String),
    #[error("no response within {READ_TIMEOUT:?}")]
    TimedOut,
    #[error("the metadata service uses the unsupported protocol `{0}`")]
    Protocol(String),
    #[error("no subscriber needs the document")]
    NoSubscriber,
    #[error(transparent)]
    Invalid(#[from] MetadataInfoError),
}

impl DocumentReader {
    /// Reads the document of a revision. `instance` has this revision. `connectors` are those of the subscribers.
    pub(super) async fn read(
        &self,
        instance: &ServiceInstance,
        revision: &str,
        connectors: &[Option<MetadataConnector>],
    ) -> Result<MetadataInfo, DocumentError> {
        if let Some(cache) = &self.cache
            && let Some(document) = cache.load(&instance.application, revision).await
        {
            return Ok(document);
        }
        let reading = async {
            match instance.storage_type() {
                StorageType::Remote => {
                    let document = self.report.document(&instance.application, revision).await?;
                    document.ok_or(DocumentError::NotPublished)
                }
                StorageType::Local => self.ask_through_any(instance, revision, connectors).await,
            }
        };
        let document = timeout(READ_TIMEOUT, reading).await;
        let document = document.map_err(|_| DocumentError::TimedOut)??;
        let document = document.check_revision(revision)?;
        if let Some(cache) = &self.cache {
            cache.save(&instance.application, &document).await;
        }
        Ok(document)
    }

    /// Subscribers with different certificates share a document. The first one that the instance accepts gets it.
    async fn ask_through_any(
        &self,
        instance: &ServiceInstance,
        revision: &str,
        connectors: &[Option<MetadataConnector>],
    ) -> Result<MetadataInfo, DocumentError> {
        let mut attempts = FuturesUnordered::new();
        for connector in connectors {
            attempts.push(self.ask(instance, revision, connector.as_ref()));
        }
        let mut failure = DocumentError::NoSubscriber;
        while let Some(result) = attempts.next().await {
            match result {
                Ok(document) => return Ok(document),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Calls the metadata service of the instance. The connection closes with the call.
    async fn ask(
        &self,
        instance: &ServiceInstance,
        revision: &str,
        own_connector: Option<&MetadataConnector>,
    ) -> Result<MetadataInfo, DocumentError> {
        let service = instance.metadata_service();
        let connectors = match own_connector {
            Some(MetadataConnector(connector)) => std::slice::from_ref(connector),
            None => self.connectors.as_slice(),
        };
        let connector = connectors.iter().find(|one| one.supports(&service.protocol));
        let connector = connector.ok_or_else(|| DocumentError::Protocol(service.protocol.clone()))?;
        let called = match service.has_version_2 {
            true => MetadataService::version_2(&instance.application),
            false => MetadataService::new(&instance.application),
        };
        let definition = called.definition();
        let key = ServiceKey::new(
            &definition.interface,
            definition.group.as_deref(),
            definition.version.as_deref(),
        );
        let url = ServiceUrl::builder(&service.protocol, &instance.host)
            .port(service.port)
            .path(key.interface())
            .set("connections", 1)
            .set("group", &instance.application)
            .set("interface", key.interface())
            .set("payload", MetadataInfo::MAX_BYTES)
            .set("reconnect", false)
            .set("timeout", READ_TIMEOUT.as_millis())
            .set("version", key.version().unwrap_or_default())
            .build();
        let call = async {
            let arguments = match service.has_version_2 {
                true => encode_message(&MetadataRequest {
                    revision: revision.to_owned(),
                }),
                false => encode_arguments(|arguments| arguments.push(revision))?,
            };
            // The first method returns the document.
            let Some(method) = definition.service_methods(&Arc::new(key)).next() else {
                return Ok(None);
            };
            let reply = connector
                .connect(&url)
                .await?
                .invoke(&Invocation::new(method, arguments))
                .await?;
            match service.has_version_2 {
                true => decode_message_reply::<MetadataInfoV2>(&reply).map(|document| Some(document.into())),
                false => decode_reply::<Option<MetadataInfo>>(&reply),
            }
        };
        let document = call.await.map_err(|source| DocumentError::Call {
            address: url.address(),
            source,
        })?;
        document.ok_or_else(|| DocumentError::Unknown(url.address()))
    }
}
