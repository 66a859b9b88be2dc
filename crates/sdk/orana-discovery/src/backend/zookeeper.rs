//! The backend for Apache ZooKeeper and compatible servers. It uses the nodes of Dubbo:
//! `ROOT/INTERFACE/CATEGORY/URL`.
//!
//! # Why the lists are correct
//!
//! Each category node has a *persistent recursive* watch, which reports the name of every child that
//! appears or disappears. The children are read once. After that, the reported changes are applied to
//! the list (`child_list.rs`). This is correct for the following reasons:
//!
//! 1. The watch is set before the children are read. Both requests use one connection, and ZooKeeper
//!    executes its requests in order. So every change after the state of the list is reported, in the
//!    order of the changes.
//! 2. Some reported changes may already be in the list. "X was added" and "X was removed" are
//!    idempotent, and for each name the last change counts. Applying *all* changes since the watch was
//!    set, in order, to any state after that moment gives the state after the last change. A property
//!    test in `child_list.rs` verifies this.
//! 3. A server reports a change before it answers a read that includes the change. So when the list
//!    arrives, all changes that it includes have arrived too. They are applied before subscribers are
//!    notified, and no subscriber sees an older state after a newer one.
//! 4. Changes during a disconnect are not reported. Watches end with their connection. With the next
//!    one, all watches are set again and all lists are read again.
//! 5. Newer servers do not report nodes that the client may not read. Therefore the number of children
//!    of every category node is checked once per minute. If it is wrong, the whole list is read at each
//!    change from then on.
//!
//! Servers before 3.6 do not support persistent watches. For them, and in case 5, the watch fires once,
//! reports only that something has changed, and is set again by the next read.
//!
//! # Sessions
//!
//! An epoch is a ZooKeeper session. Registrations survive a reconnect within a session. When a session
//! expires, all watches end, and everything must be registered and watched again in the next session.

pub(crate) mod connection_loop;
mod ensemble;
pub(crate) mod error;
mod node_path;
pub(crate) mod node_session;
pub(crate) mod node_watcher;
pub(crate) mod removal_watch;
pub(crate) mod request;
mod session;
mod session_connector;
pub(crate) mod settings;
mod watch_audit;
mod watch_list;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl, UrlPool};
use orana_zookeeper::ZooKeeperClient;
use tokio::sync::watch;

use self::node_watcher::WatchedServer;
use self::session::{ZooKeeperRegistryHandler, ZooKeeperWatchRequest};
use self::settings::ZooKeeperSettings;
use super::reconnect_loop::SessionHandle;
use super::tls::TLS_PARAMETERS;
use super::{BackendDescription, BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, parameter};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry in the table of backends.
pub(crate) const ENTRY: BackendEntry = BackendEntry {
    scheme: "zookeeper",
    connect,
    check: |url| ZooKeeperSettings::from_url(url).map(drop),
    description: DESCRIPTION,
};

/// The help text.
pub(crate) const DESCRIPTION: BackendDescription = BackendDescription {
    product: "Apache ZooKeeper from 3.4 on, and `orana server`",
    port: Some(2181),
    parameters: &[
        parameter("backup", "", "additional servers of the ensemble: HOST:PORT,HOST:PORT"),
        parameter("group", "dubbo", "root node of all services"),
        parameter(
            "password",
            "",
            "password for digest authentication; registered nodes are then private to the user",
        ),
        parameter(
            "session",
            "60000 ms",
            "requested session timeout; the server can grant another value",
        ),
        TLS_PARAMETERS[0],
        TLS_PARAMETERS[1],
        TLS_PARAMETERS[2],
        TLS_PARAMETERS[3],
        parameter("username", "", "user for digest authentication"),
        parameter(
            "zookeeper.ensemble.tracker",
            "true",
            "track the members of the ensemble, if they have declared addresses for clients",
        ),
    ],
};

/// A ZooKeeper server or ensemble.
struct ZooKeeperBackend {
    settings: Arc<ZooKeeperSettings>,
    pool: Arc<UrlPool>,
    session: SessionHandle<ZooKeeperClient, ZooKeeperWatchRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let settings = Arc::new(ZooKeeperSettings::from_url(url)?);
    let pool = Arc::new(UrlPool::new());
    let handler = ZooKeeperRegistryHandler {
        server: Arc::new(WatchedServer {
            settings: Arc::clone(&settings),
            persistent_watches: AtomicBool::new(false),
        }),
        pool: Arc::clone(&pool),
    };
    Ok(Arc::new(ZooKeeperBackend {
        session: connection_loop::start(&settings, handler)?,
        settings,
        pool,
    }))
}

impl ZooKeeperBackend {
    fn check_query(&self, query: &ServiceQuery) -> Result<(), RegistryError> {
        match query.any_interface() {
            true => Ok(()),
            false => self.settings.check_interface_name(query.interface()),
        }
    }
}

impl RegistryBackend for ZooKeeperBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot register", async |client: ZooKeeperClient| {
                    request::register(&client, &self.settings, url).await
                }),
        )
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot unregister", async |client: ZooKeeperClient| {
                    request::unregister(&client, &self.settings, url).await
                }),
        )
    }

    fn wait_removed<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, ()> {
        Box::pin(async {
            match self.settings.node(url) {
                Ok((directory, name)) => {
                    removal_watch::wait_deleted(&self.session, &format!("{directory}/{name}")).await
                }
                Err(_) => std::future::pending().await,
            }
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            self.check_query(query)?;
            let (sender, receiver) = SnapshotReceiver::channel();
            let query = query.clone();
            let request = |ready| ZooKeeperWatchRequest { query, sender, ready };
            self.session.send("cannot subscribe", request).await?;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot look up", async |client: ZooKeeperClient| {
                    self.check_query(query)?;
                    request::look_up(&client, &self.settings, &self.pool, query).await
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
