//! Backend for `redis://`, with the data layout of Dubbo: a hash for each category of an interface,
//! with one field for each URL and its expiry as value. Changes are published in the channel with the
//! name of the hash.
//!
//! The crate `redis` speaks the protocol and routes commands in a cluster. `connection` hides whether Redis is
//! one server, a master with sentinels or a cluster, and `socket` adds TLS and the limits.
//!
//! # Why the lists are correct
//!
//! 1. A registrant writes a change before it publishes the message. A subscriber subscribes to the
//!    channel before it reads the hash. Whatever a read misses is therefore announced afterwards. A
//!    message only says that something changed; the whole hash is read again.
//! 2. One task reads all lists, and waits for each reply before it reads the same list again.
//!    A list that is reported later was read later.
//! 3. Redis does not announce expiries. The client knows when the next entry of each list expires and
//!    reads the hash again at that time. Most entries have been renewed by then. An entry that was not
//!    renewed is ignored, whether or not it is still in the hash.
//! 4. Messages are lost while the connection is down. After a reconnect, all watched hashes are read
//!    again.
//! 5. Expiries are written and compared by the server's clock. This applies to entries of registrants
//!    with a wrong clock as well.
//!
//! # Sessions
//!
//! Redis has no sessions. Here, an epoch is the time during which our registrations have existed without
//! a gap. It survives a reconnect if the registrations were renewed less than one session timeout ago
//! and the server still has at least one of them; they are renewed before anything else. The epoch ends
//! after a longer outage, or if none of our entries is left: the server restarted without its data,
//! another server took its place, or this process was paused for too long. Then all watches end, and the
//! client registers and subscribes again. If only some entries are missing, another client removed them,
//! and they are written again.
//!
//! A URL belongs to the process that wrote its expiry last. Two processes that register the same text do
//! not fight over it, and a process that leaves removes only its own entries. An entry with
//! `dynamic=false` has no owner.

mod category_list;
pub(super) mod cleaner;
mod clock;
mod cluster;
mod command_client;
pub(crate) mod connection;
mod connection_loop;
pub(crate) mod failure;
mod key_scan;
mod mirror;
mod registrations;
mod sentinel;
mod server_connection;
mod session;
pub(crate) mod settings;
mod socket;
pub(crate) mod subscription;
mod watch_list;

use std::sync::Arc;

use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

use self::command_client::RedisChange;
use self::connection_loop::RedisProtocol;
use self::session::RedisRequest;
use self::settings::{DESCRIPTION, RedisSettings};
use super::reconnect_loop::SessionHandle;
use super::{BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry of this backend in the table of backends.
pub(super) const ENTRY: BackendEntry = BackendEntry {
    scheme: "redis",
    connect,
    check: |url| RedisSettings::from_url(url).map(drop),
    description: DESCRIPTION,
};

/// The client of one Redis registry, which may have several servers.
struct RedisBackend {
    settings: Arc<RedisSettings>,
    session: SessionHandle<(), RedisRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let settings = Arc::new(RedisSettings::from_url(url)?);
    let protocol = RedisProtocol::new(Arc::clone(&settings));
    let (session, connection_loop) =
        SessionHandle::new(Arc::clone(&settings.address), settings.request_timeout, protocol);
    tokio::spawn(connection_loop);
    Ok(Arc::new(RedisBackend { settings, session }))
}

impl RedisBackend {
    async fn write(&self, what: &str, change: Result<RedisChange, RegistryError>) -> Result<(), RegistryError> {
        let change = change?;
        self.session
            .send(what, |reply| RedisRequest::Write(change, reply))
            .await
    }
}

impl RegistryBackend for RedisBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(self.write("cannot register", RedisChange::register(&self.settings, url)))
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(self.write("cannot unregister", RedisChange::unregister(&self.settings, url)))
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async move {
            let (sender, receiver) = SnapshotReceiver::channel();
            let request = |reply| RedisRequest::Watch((query.clone(), sender, reply));
            self.session.send("cannot subscribe", request).await?;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        let request = |reply| RedisRequest::Lookup(query.clone(), reply);
        Box::pin(self.session.send("cannot look up", request))
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}
