//! Backend for `eureka://host:8761`: Eureka of Netflix and Spring Cloud. Services are stored in the
//! metadata of application instances; `layout.rs` describes how.
//!
//! # Why the lists are correct
//!
//! 1. The client keeps a replica of the whole registry. It reads the full registry once, and again
//!    whenever the replica has another hash than the server after a delta. In between it applies deltas.
//!    A delta contains the current state of everything that changed in the last minutes, so a delta may
//!    be missed or applied twice.
//! 2. Subscribers receive nothing while the replica is known to differ from the server.
//! 3. A new subscription or lookup is answered with a response that was requested after it. Several of
//!    them share one request.
//! 4. This process's own registrations are listed as the server acknowledged them, not as the server
//!    reports them, because a response may be older than the acknowledgment.
//!
//! The server replies from caches, so the lists may be up to a minute old.
//!
//! A server may restart between two requests and return an empty registry, or only the instances that
//! have registered again. No connection breaks in this case. `registry_replica.rs` detects it from the
//! missing instances, and the snapshots carry a flag for it.
//!
//! # Epochs
//!
//! There is only one epoch. Eureka has leases but no sessions. If the server does not know an instance,
//! it says so when the lease is renewed, and the client registers the instance again. This works after a
//! restart of the server as well as after an outage of the client. The connection counts as up again
//! once all leases are renewed and the registry has been read. Watches therefore end only with the
//! backend, and the client never has to subscribe again.
//!
//! # Instance ids
//!
//! The id of an instance follows from its address, whichever process registered it. A restarted process
//! therefore replaces its dead predecessor at once. If two live processes claim the same address, the
//! older one moves to an id of its own, and both are listed. Only the process that registered an
//! instance last may cancel it.

mod api;
mod connection_loop;
mod http;
mod layout;
mod lease_requests;
#[cfg(feature = "service-discovery-registry")]
mod plain_instances;
mod registrar;
mod registry_replica;
mod server_selector;
mod service_index;
mod settings;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

use self::connection_loop::{EurekaProtocol, EurekaRequest};
#[cfg(feature = "service-discovery-registry")]
pub(crate) use self::plain_instances::EurekaInstances;
use self::registrar::EurekaChange;
use self::settings::EurekaSettings;
use super::reconnect_loop::SessionHandle;
use super::tls::TLS_PARAMETERS;
use super::{BackendDescription, BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, parameter};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry of this backend in the table of backends.
pub(super) const ENTRY: BackendEntry = BackendEntry {
    scheme: "eureka",
    connect,
    check: |url| EurekaSettings::from_url(url).map(drop),
    description: BackendDescription {
        product: "Eureka servers of Spring Cloud and Netflix; the path of the URL is the part before `/apps`",
        port: Some(8761),
        parameters: &[
            parameter(
                "application",
                "from each service",
                "application name of all registered services",
            ),
            parameter(
                "availability-zones",
                "",
                "zone of each server, in the same order, separated by commas",
            ),
            parameter("backup", "", "additional servers, HOST:PORT, separated by commas"),
            parameter("context-path", "eureka", "path before `/apps`, if the URL has no path"),
            parameter("fetch-limit", "67108864 bytes", "maximum size of a response"),
            parameter(
                "lease-expiration-duration",
                "90000 ms",
                "lease time; a server removes an instance after twice this time without renewal",
            ),
            parameter("lease-renewal-interval", "30000 ms", "interval of lease renewals"),
            parameter("password", "", "for HTTP basic authentication"),
            parameter(
                "registry-fetch-interval",
                "30000 ms",
                "interval between two reads of the registry",
            ),
            TLS_PARAMETERS[0],
            TLS_PARAMETERS[1],
            TLS_PARAMETERS[2],
            TLS_PARAMETERS[3],
            parameter("username", "", "for HTTP basic authentication"),
            parameter(
                "zone",
                "",
                "zone of this client: its servers are tried first, and registered instances name it",
            ),
        ],
    },
};

/// Limit for a request of the program, which waits for all those that were queued before it. Each HTTP
/// request has a much shorter timeout.
const MAX_REQUEST_TIME: Duration = Duration::from_secs(60);

/// The client of one Eureka registry.
struct EurekaBackend {
    settings: Arc<EurekaSettings>,
    session: SessionHandle<(), EurekaRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let settings = Arc::new(EurekaSettings::from_url(url)?);
    let protocol = EurekaProtocol::new(Arc::clone(&settings));
    let (session, connection_loop) = SessionHandle::new(Arc::clone(&settings.address), MAX_REQUEST_TIME, protocol);
    tokio::spawn(connection_loop);
    Ok(Arc::new(EurekaBackend { settings, session }))
}

impl RegistryBackend for EurekaBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        let request = |reply| EurekaRequest::Change((EurekaChange::Register, url.clone(), reply));
        Box::pin(self.session.send("cannot register", request))
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        let request = |reply| EurekaRequest::Change((EurekaChange::Unregister, url.clone(), reply));
        Box::pin(self.session.send("cannot unregister", request))
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = SnapshotReceiver::channel();
            let request = |reply| EurekaRequest::Watch((query.clone(), sender, reply));
            self.session.send("cannot subscribe", request).await?;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async { Ok(self.watch(query).await?.into_pending()) })
    }

    fn recovery_time(&self) -> Option<Duration> {
        Some(self.settings.recovery_time())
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
