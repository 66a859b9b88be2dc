//! Instances and metadata in `orana server` over its HTTP API, at the places where ZooKeeper clients have
//! them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use orana_api::instances::{self, InstanceRequest, InterfaceList, ListedInstance, StoredDocument};
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::{ApplicationNames, MetadataInfo, ServiceInstance};
use tokio::sync::watch;

use super::DefinitionRecord;
use super::instance_store::{InstanceFormat, InstanceList, InstanceStore, InstanceStream, NameStream, newest_values};
use super::metadata_report::{MappingRecord, MetadataReport, parse_document};
use super::spring_metadata;
use crate::backend::ConnectionStatus;
use crate::backend::orana::{OranaSession, TopicListener};
use crate::backend::server_address::ServerAddress;
use crate::error::RegistryError;

/// The weight in the API that Nacos and Spring Cloud call 1.
const WEIGHT_UNIT: f64 = 100.0;

/// A server or cluster. One session serves both traits.
pub(super) struct OranaDiscovery {
    session: OranaSession,
    format: InstanceFormat,
    /// The parent of all applications.
    instances_root: Arc<str>,
}

/// Publishes the value that each event results in.
struct ValueListener<T, F> {
    values: watch::Sender<Arc<T>>,
    decode: F,
}

impl OranaDiscovery {
    pub(super) fn connect(url: &ServiceUrl, format: InstanceFormat) -> Result<OranaDiscovery, RegistryError> {
        let session = OranaSession::start(url)?;
        let instances_root = match url.parameter("group") {
            None | Some("" | "DEFAULT_GROUP") => "/services".into(),
            Some(_) => Arc::clone(&session.settings.root),
        };
        Ok(OranaDiscovery {
            session,
            format,
            instances_root,
        })
    }

    pub(super) fn address(&self) -> Arc<str> {
        Arc::clone(&self.session.settings.address)
    }

    fn directory(&self, application: &str) -> String {
        format!("{}/{application}", self.instances_root)
    }

    fn path(&self, names: &[&str]) -> String {
        format!("{}/{}", self.session.settings.document_root(), names.join("/"))
    }

    async fn listen<T: Default + PartialEq + Send + Sync + 'static>(
        &self,
        topic: String,
        decode: impl FnMut(&[u8]) -> serde_json::Result<T> + Send + Sync + 'static,
    ) -> Result<BoxStream<'static, Arc<T>>, RegistryError> {
        let (values, receiver) = watch::channel(Arc::default());
        self.session
            .listen(topic, Box::new(ValueListener { values, decode }))
            .await?;
        Ok(newest_values(receiver))
    }
}

impl<T: PartialEq + Send + Sync, F: FnMut(&[u8]) -> serde_json::Result<T> + Send + Sync> TopicListener
    for ValueListener<T, F>
{
    fn receive(&mut self, data: &[u8]) -> serde_json::Result<()> {
        let value = (self.decode)(data)?;
        if **self.values.borrow() != value {
            self.values.send_replace(Arc::new(value));
        }
        Ok(())
    }

    fn is_closed(&self) -> bool {
        self.values.is_closed()
    }
}

impl InstanceStore for OranaDiscovery {
    fn put<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let mut instance = instance.clone();
            let is_plain = self.format == InstanceFormat::Plain;
            let weight = is_plain.then(|| spring_metadata::export_weight(&mut instance) * WEIGHT_UNIT);
            let request = InstanceRequest {
                service: self.directory(&instance.application),
                id: Some(instance.id()),
                address: Some(instance.address()),
                metadata: instance.metadata,
                weight,
                ..InstanceRequest::default()
            };
            self.session.register(&request).await
        })
    }

    fn remove<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.session
                .unregister(&self.directory(&instance.application), &instance.id(), false)
                .await
        })
    }

    fn watch<'a>(&'a self, application: &'a str) -> BoxFuture<'a, Result<InstanceStream, RegistryError>> {
        let topic = match self.format {
            InstanceFormat::Dubbo => format!("application:{}", self.directory(application)),
            InstanceFormat::Plain => format!("service:{}", self.directory(application)),
        };
        let format = self.format;
        let (application, mut list) = (application.to_owned(), instances::InstanceList::default());
        Box::pin(self.listen(topic, move |data| {
            list.apply(serde_json::from_slice(data)?);
            let healthy = list.instances.iter().filter(|listed| listed.healthy);
            Ok(healthy
                .filter_map(|listed| to_instance(&application, listed, format))
                .collect::<InstanceList>())
        }))
    }

    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>> {
        Box::pin(self.listen(format!("interfaces:{}", self.instances_root), |data| {
            let list: InterfaceList = serde_json::from_slice(data)?;
            Ok(ApplicationNames::parse(&list.interfaces.join(",")))
        }))
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.session.has_kept_data(period)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.session.close()
    }
}

impl MetadataReport for OranaDiscovery {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        let path = self.path(&["metadata", &document.app, &document.revision]);
        Box::pin(async move {
            self.session
                .put_document(&path, &document.to_json(), None)
                .await
                .map(drop)
        })
    }

    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>> {
        let path = if self.session.settings.namespace.is_public() {
            self.path(&["metadata", &definition.path])
        } else {
            self.path(&["config", "dubbo", &definition.key])
        };
        Box::pin(async move { self.session.put_document(&path, &definition.json, None).await.map(drop) })
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        Box::pin(async move {
            let stored = self
                .session
                .document(&self.path(&["metadata", application, revision]))
                .await?;
            stored
                .text
                .map(|text| parse_document(&String::from_utf8_lossy(text.as_bytes()), &self.address(), stored.path))
                .transpose()
        })
    }

    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>> {
        Box::pin(async move {
            let stored = self.session.document(&self.path(&["mapping", interface])).await?;
            Ok(MappingRecord {
                text: stored.text.map(|text| String::from_utf8_lossy(text.as_bytes()).into()),
                version: stored.version,
            })
        })
    }

    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        let path = self.path(&["mapping", interface]);
        Box::pin(async move { self.session.put_document(&path, text, Some(before.version)).await })
    }

    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>> {
        Box::pin(
            self.listen(format!("document:{}", self.path(&["mapping", interface])), |data| {
                let stored: StoredDocument = serde_json::from_slice(data)?;
                let names = stored.text.unwrap_or_default();
                Ok(ApplicationNames::parse(&String::from_utf8_lossy(names.as_bytes())))
            }),
        )
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.session.close()
    }
}

fn to_instance(application: &str, listed: &ListedInstance, format: InstanceFormat) -> Option<ServiceInstance> {
    let address = ServerAddress::parse(&listed.address, 0)?;
    let mut instance = ServiceInstance {
        application: application.to_owned(),
        host: address.host.to_string(),
        port: address.port,
        metadata: listed.metadata.clone(),
    };
    if format == InstanceFormat::Plain {
        spring_metadata::import_weight(&mut instance, listed.weight / WEIGHT_UNIT);
        spring_metadata::import_tls_port(&mut instance, listed.tls_port);
    }
    Some(instance)
}
