//! The backend for Nacos 2.0 and newer over gRPC. It uses the services of Dubbo: each URL is an
//! instance of the naming service `CATEGORY:INTERFACE:VERSION:GROUP`. Corresponds to `NacosRegistry` of
//! Dubbo and `NacosNamingService` of the Nacos client.
//!
//! # Why the lists are correct
//!
//! 1. The response to a subscription contains the whole list. Every later change is pushed as a whole
//!    list on the stream of the same connection. Both have a timestamp of the server; an older list than
//!    the last one is ignored, and the service is read again in case the server's clock was set back.
//! 2. At most one request per service runs at a time, so the last request determines the result.
//! 3. A server does not push the names of new services. While a subscriber of `*` exists, the names are
//!    listed periodically.
//! 4. When a connection closes, the server removes its registrations and subscriptions. The next
//!    connection is a new epoch: all watches end, and the policy repeats everything.
//!
//! # Differences from Dubbo
//!
//! Dubbo stores only providers in Nacos. This backend also stores consumers, rules and routers, as
//! services of their own category. They do not affect subscribers of providers.

mod access_token;
pub(crate) mod change_feed;
pub(crate) mod connection;
pub(crate) mod connection_loop;
pub(crate) mod error;
mod form_request;
pub(crate) mod grpc_client;
mod grpc_stream;
mod http2_connection;
mod instance_list;
pub(crate) mod list_order;
pub(crate) mod naming_client;
mod registrations;
mod service_selection;
mod session;
pub(crate) mod settings;
mod watch_list;

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, Category, ServiceUrl, UrlPool};
use orana_wire::nacos::ServiceName;
use orana_wire::nacos::naming::RegisterOp;
use tokio::sync::watch;

use self::grpc_client::NacosGrpcClient;
use self::registrations::RegistrationChange;
use self::session::{NacosNamingHandler, NacosSessionRequest};
use self::settings::NacosSettings;
use super::reconnect_loop::SessionHandle;
use super::tls::TLS_PARAMETERS;
use super::{BackendDescription, BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, parameter};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry in the table of backends.
pub(crate) const ENTRY: BackendEntry = BackendEntry {
    scheme: "nacos",
    connect,
    check: |url| NacosSettings::from_url(url).map(drop),
    description: DESCRIPTION,
};

/// The help text.
pub(crate) const DESCRIPTION: BackendDescription = BackendDescription {
    product: "Nacos 2.0 and newer over gRPC, and r-nacos",
    port: Some(8848),
    parameters: &[
        parameter(
            "app-name",
            "unknown",
            "name of the application in the server's lists of clients",
        ),
        parameter("backup", "", "additional servers: HOST:PORT,HOST:PORT"),
        parameter("contextPath", "nacos", "context path of the HTTP API"),
        parameter("group", "DEFAULT_GROUP", "Nacos group of the services"),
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
            "lookup-interval",
            "30000 ms",
            "how often new services are looked up for subscribers of `*`",
        ),
        parameter("namespace", "public", "id of the Nacos namespace"),
        parameter("password", "", "password of the user"),
        parameter(
            "register-consumer-url",
            "true",
            "register consumers; the default of Dubbo is false",
        ),
        TLS_PARAMETERS[0],
        TLS_PARAMETERS[1],
        TLS_PARAMETERS[2],
        TLS_PARAMETERS[3],
        parameter("username", "", "user for the login; without it there is no login"),
    ],
};

/// A Nacos server or cluster.
struct NacosBackend {
    settings: Arc<NacosSettings>,
    pool: Arc<UrlPool>,
    session: SessionHandle<NacosGrpcClient, NacosSessionRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let settings = Arc::new(NacosSettings::from_url(url)?);
    let pool = Arc::new(UrlPool::new());
    let handler = NacosNamingHandler {
        settings: Arc::clone(&settings),
        pool: Arc::clone(&pool),
    };
    Ok(Arc::new(NacosBackend {
        session: connection_loop::start(&settings, handler),
        settings,
        pool,
    }))
}

impl NacosBackend {
    /// Category and Nacos service name of a URL.
    fn service_name(&self, url: &ServiceUrl) -> Result<(Category, Arc<str>), RegistryError> {
        let interface = url.interface().filter(|interface| !interface.is_empty());
        let interface = interface.ok_or_else(|| self.settings.invalid_error("the url has no interface"))?;
        let category = url.category().ok_or_else(|| {
            let named = url.parameter("category").unwrap_or_default();
            let operation = format!("unknown category `{named}`");
            self.settings.invalid_error(operation).with_path(interface)
        })?;
        let own = |key| url.parameter(key);
        let name = ServiceName::new(category, interface, own("version"), own("group"));
        Ok((category, name.to_string().into()))
    }

    async fn change_registration(&self, url: &ServiceUrl, registers: bool) -> Result<(), RegistryError> {
        let (category, service) = self.service_name(url)?;
        let operation = match registers {
            true => "cannot register",
            false => "cannot unregister",
        };
        if category == Category::Consumers && !self.settings.register_consumers {
            return Ok(());
        }
        if url.flag_or("dynamic", true) {
            let url = url.clone();
            let request = |waiter| {
                let change = RegistrationChange { url, registers, waiter };
                NacosSessionRequest::Change { service, change }
            };
            return self.session.send(operation, request).await;
        }
        let op = match registers {
            true => RegisterOp::RegisterInstance,
            false => RegisterOp::DeregisterInstance,
        };
        self.session
            .with_client(operation, async |client: NacosGrpcClient| {
                let result = naming_client::change_persistent(&client, &service, op, url).await;
                result.map_err(|failure| self.settings.request_error(operation, Arc::clone(&service), &failure))
            })
            .await
    }
}

impl RegistryBackend for NacosBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(self.change_registration(url, true))
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(self.change_registration(url, false))
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = SnapshotReceiver::channel();
            let query = query.clone();
            let request = |ready| NacosSessionRequest::Watch { query, sender, ready };
            self.session.send("cannot subscribe", request).await?;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot look up", async |client: NacosGrpcClient| {
                    naming_client::look_up(&client, &self.pool, query).await
                }),
        )
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.session.has_kept_data(period)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}
