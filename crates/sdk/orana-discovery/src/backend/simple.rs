//! Backend for `dubbo://`: a registry that is itself a Dubbo service. The client calls
//! `RegistryService` over Dubbo's own protocol, and the registry reports changes through callbacks.
//! Dubbo calls it the "simple" registry (`org.apache.dubbo.registry.dubbo.DubboRegistry`).
//!
//! ```text
//! connection_loop (reconnects) ─▶ session (one connection) ─▶ subscription (one query) ─▶ url_lists
//!                                 registry_service            callbacks
//! ```
//!
//! The connection is the lease: when it closes, the registry drops everything that was registered or
//! subscribed over it. Each connection therefore has its own epoch, and its end closes every snapshot
//! stream.

mod connection_loop;
mod failure;
mod registry_service;
mod session;
mod settings;
mod subscription;
mod url_lists;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

use self::connection_loop::SimpleProtocol;
use self::session::SimpleSession;
use self::settings::SimpleSettings;
use super::reconnect_loop::SessionHandle;
use super::tls::TLS_PARAMETERS;
use super::{
    BackendDescription, BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, parameter, service_location,
};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry of this backend in the table of backends.
pub(super) const ENTRY: BackendEntry = BackendEntry {
    scheme: "dubbo",
    connect,
    check: |url| SimpleSettings::from_url(url).map(drop),
    description: BackendDescription {
        product: "a registry that is a Dubbo service: `orana server --dubbo`, or any exporter of `RegistryService` for Dubbo 2.6 and 2.7",
        port: Some(9090),
        parameters: &[
            parameter(
                "backup",
                "",
                "additional addresses, `host:port,host:port`; the client uses one at a time",
            ),
            parameter("callbacks", "10000", "maximum number of concurrent subscriptions"),
            parameter("connect.timeout", "10000 ms", "timeout of one connection attempt"),
            parameter(
                "heartbeat",
                "10000 ms",
                "idle time before a heartbeat is sent; after three intervals without data the connection is closed",
            ),
            parameter(
                "package",
                "detected",
                "Java package of the registry interfaces: apache (2.7, tried first) or alibaba (2.6)",
            ),
            parameter("payload", "67108864", "maximum size of a provider list in bytes"),
            parameter(
                "reconnect.period",
                "3000 ms",
                "longest delay between two connection attempts",
            ),
            TLS_PARAMETERS[0],
            TLS_PARAMETERS[1],
            TLS_PARAMETERS[2],
            TLS_PARAMETERS[3],
            parameter("token", "", "access token, if the registry requires one"),
        ],
    },
};

/// A client of one registry service.
struct SimpleBackend {
    address: Arc<str>,
    session: SessionHandle<Arc<SimpleSession>, Infallible>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let settings = SimpleSettings::from_url(url)?;
    let (address, timeout) = (Arc::clone(&settings.address), settings.request_timeout);
    let (session, connection_loop) = SessionHandle::new(Arc::clone(&address), timeout, SimpleProtocol::new(settings)?);
    tokio::spawn(connection_loop);
    Ok(Arc::new(SimpleBackend { address, session }))
}

impl RegistryBackend for SimpleBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        let register = async |session: Arc<SimpleSession>| {
            // The registry would accept a URL that no subscriber can find.
            service_location(url, &self.address)?;
            session.call("register", url, None).await
        };
        Box::pin(self.session.with_client("cannot register", register))
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        let unregister = async |session: Arc<SimpleSession>| session.call("unregister", url, None).await;
        Box::pin(self.session.with_client("cannot unregister", unregister))
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        let subscribe = async |session: Arc<SimpleSession>| subscription::subscribe(&session, query).await;
        Box::pin(self.session.with_client("cannot subscribe", subscribe))
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        let look_up = async |session: Arc<SimpleSession>| {
            let listed = session.lookup(query).await?;
            Ok(url_lists::lookup_snapshots(query, listed))
        };
        Box::pin(self.session.with_client("cannot look up", look_up))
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
