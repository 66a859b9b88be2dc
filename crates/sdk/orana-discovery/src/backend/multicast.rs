//! Backend for `multicast://`: Dubbo's registry without a server (`MulticastRegistry`). Each member
//! announces its registrations to a multicast group and responds to subscriptions.
//!
//! ```text
//! requests ──▶ connection_loop (one task: sockets, port probes) ──▶ snapshots, results
//!                 │ ▲ received datagrams, time
//!                 ▼ │ datagrams to send, updates
//!              group_member: registrations (own) · query_state (received) · send_queue (outgoing)
//! ```
//!
//! A registration is stored only by its registrant, so there is neither a session nor a server that
//! could fail. A dead registrant is detected because its port is closed or because it no longer
//! responds.

mod connection_loop;
mod dedup_queue;
mod group_member;
mod interface;
mod probe;
mod query_state;
mod rate_limit;
mod registrations;
mod send_queue;
mod settings;
mod sockets;

use std::sync::Arc;

use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

use self::connection_loop::{MulticastProtocol, MulticastRequest};
use self::settings::MulticastSettings;
use super::reconnect_loop::SessionHandle;
use super::{BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, service_location};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry of this backend in the table of backends.
pub(super) const ENTRY: BackendEntry = BackendEntry {
    scheme: "multicast",
    connect,
    check: |url| MulticastSettings::from_url(url).map(drop),
    description: settings::DESCRIPTION,
};

/// A member of a multicast group.
struct MulticastBackend {
    address: Arc<str>,
    session: SessionHandle<(), MulticastRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let settings = Arc::new(MulticastSettings::from_url(url)?);
    let address = Arc::clone(&settings.address);
    let protocol = MulticastProtocol::new(Arc::clone(&settings));
    let (session, connection_loop) = SessionHandle::new(Arc::clone(&address), settings.request_timeout, protocol);
    tokio::spawn(connection_loop);
    Ok(Arc::new(MulticastBackend { address, session }))
}

impl RegistryBackend for MulticastBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            service_location(url, &self.address)?;
            let request = |reply| MulticastRequest::Register(url.clone(), reply);
            self.session.send("cannot register", request).await
        })
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            service_location(url, &self.address)?;
            let request = |reply| MulticastRequest::Unregister(url.clone(), reply);
            self.session.send("cannot unregister", request).await
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = SnapshotReceiver::channel();
            let request = |ready| MulticastRequest::Watch(query.clone(), sender, ready);
            self.session.send("cannot subscribe", request).await?;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async { Ok(self.watch(query).await?.into_pending()) })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}
