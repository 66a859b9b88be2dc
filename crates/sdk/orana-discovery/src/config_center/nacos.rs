//! The config center in Nacos over gRPC. The text of `KEY` in `GROUP` has the same group and data
//! id in Nacos. Corresponds to `NacosDynamicConfiguration` of Dubbo and `ClientWorker` of the Nacos
//! client.
//!
//! It has its own connection, even at the same address as the registry, because Nacos separates naming
//! and configuration connections. When the connection closes, all watches end, and the policy starts
//! them again on the next one.

mod session;
mod text_key;
mod watch_list;

use std::sync::Arc;

use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::nacos::config::{ConfigPublishRequest, ConfigRemoveRequest};
use tokio::sync::watch;

use self::session::{NacosConfigHandler, NacosConfigWatchRequest, key_text, read_text};
use super::{ConfigBackend, ConfigContent, ConfigKey, ConfigReceiver};
use crate::backend::nacos::connection_loop;
use crate::backend::nacos::error::NacosRequestError;
use crate::backend::nacos::grpc_client::NacosGrpcClient;
use crate::backend::nacos::settings::NacosSettings;
use crate::backend::reconnect_loop::SessionHandle;
use crate::backend::tls::TLS_PARAMETERS;
use crate::backend::{BackendDescription, BackendEntry, ConnectionStatus, nacos, parameter};
use crate::error::RegistryError;

/// The entry in the table of backends.
pub(super) const ENTRY: BackendEntry<dyn ConfigBackend> = BackendEntry {
    scheme: "nacos",
    connect,
    check: crate::backend::nacos::ENTRY.check,
    description: BackendDescription {
        parameters: &[
            parameter(
                "app-name",
                "unknown",
                "name of the application in the server's lists of clients",
            ),
            parameter("backup", "", "additional servers: HOST:PORT,HOST:PORT"),
            parameter("contextPath", "nacos", "context path of the HTTP API"),
            parameter(
                "grpc-port-offset",
                "1000",
                "offset of the gRPC port from the port of an address",
            ),
            parameter(
                "labels",
                "",
                "labels that a canary release can select: KEY=VALUE,KEY=VALUE",
            ),
            parameter(
                "local-address",
                "",
                "IP address of this host from which the client connects",
            ),
            parameter(
                "namespace",
                "public",
                "id of the Nacos namespace; `dubbo` means `public`, as in Dubbo",
            ),
            parameter("password", "", "password of the user"),
            TLS_PARAMETERS[0],
            TLS_PARAMETERS[1],
            TLS_PARAMETERS[2],
            TLS_PARAMETERS[3],
            parameter("username", "", "user for the login; without it there is no login"),
        ],
        ..nacos::DESCRIPTION
    },
};

/// The version of a text that does not exist, as Dubbo writes it.
const MISSING_VERSION: &str = "0";

/// The result of a conditional write if the text has another version.
const CONFLICT: i64 = 500;

/// A Nacos server or cluster.
pub(crate) struct NacosConfigBackend {
    settings: Arc<NacosSettings>,
    session: SessionHandle<NacosGrpcClient, NacosConfigWatchRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn ConfigBackend>, RegistryError> {
    Ok(Arc::new(NacosConfigBackend::connect(url)?))
}

impl NacosConfigBackend {
    /// Starts to connect to the servers of `url`.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the invalid parameter.
    pub(crate) fn connect(url: &ServiceUrl) -> Result<NacosConfigBackend, RegistryError> {
        let settings = Arc::new(NacosSettings::from_url(url)?);
        let handler = NacosConfigHandler {
            settings: Arc::clone(&settings),
        };
        Ok(NacosConfigBackend {
            session: connection_loop::start(&settings, handler),
            settings,
        })
    }
}

impl ConfigBackend for NacosConfigBackend {
    fn get<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot read", async |client: NacosGrpcClient| {
                    let key = text_key::text_key(&self.settings.namespace, key);
                    match read_text(&client, &key).await {
                        Ok(read) => Ok(read.content),
                        Err(failure) => Err(self.settings.request_error("cannot read", key_text(&key), &failure)),
                    }
                }),
        )
    }

    fn publish<'a>(&'a self, key: &'a ConfigKey, text: &'a str) -> BoxFuture<'a, Result<(), RegistryError>> {
        if text.is_empty() {
            // Nacos rejects an empty text, and here it means that the key does not exist.
            return self.remove(key);
        }
        Box::pin(
            self.session
                .with_client("cannot publish", async |client: NacosGrpcClient| {
                    let key = text_key::text_key(&self.settings.namespace, key);
                    let published = client.call(&ConfigPublishRequest::new(key.clone(), text)).await;
                    published
                        .map(drop)
                        .map_err(|failure| self.settings.request_error("cannot publish", key_text(&key), &failure))
                }),
        )
    }

    /// Some servers, such as r-nacos, ignore the condition, so a write between the read and this one is lost there.
    fn replace<'a>(
        &'a self,
        key: &'a ConfigKey,
        before: Option<&'a str>,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        let replace = async move |client: NacosGrpcClient| {
            let key = text_key::text_key(&self.settings.namespace, key);
            let error =
                |failure: NacosRequestError| self.settings.request_error("cannot publish", key_text(&key), &failure);
            let current = read_text(&client, &key).await.map_err(error)?;
            if current.content.as_deref() != before {
                return Ok(false);
            }
            let version = match current.content {
                Some(_) => current.md5,
                None => MISSING_VERSION.to_owned(),
            };
            let request = ConfigPublishRequest::new(key.clone(), text).replacing(&version);
            match client.call(&request).await {
                Ok(_) => Ok(true),
                Err(failure) if failure.code() == Some(CONFLICT) => Ok(false),
                Err(failure) => Err(error(failure)),
            }
        };
        Box::pin(self.session.with_client("cannot publish", replace))
    }

    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot remove", async |client: NacosGrpcClient| {
                    let key = text_key::text_key(&self.settings.namespace, key);
                    let removed = client.call(&ConfigRemoveRequest::new(key.clone())).await;
                    removed
                        .map(drop)
                        .map_err(|failure| self.settings.request_error("cannot remove", key_text(&key), &failure))
                }),
        )
    }

    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(async {
            let key = text_key::text_key(&self.settings.namespace, key);
            let (sender, receiver) = ConfigReceiver::channel();
            let request = |ready| NacosConfigWatchRequest { key, sender, ready };
            self.session.send("cannot watch", request).await?;
            Ok(receiver)
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}
