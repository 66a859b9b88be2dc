//! The backend for `orana server` over its HTTP API (`docs/guides/http.md`).
//!
//! ```text
//! session (requests) ─▶ connection_loop (lease, members) ─▶ connection (HTTP/2)
//!                       subscriptions (topics, revisions) ◀─ event_stream (one response for all topics)
//! ```
//!
//! A session is a lease. It owns all dynamic URLs and survives the loss of a connection. One streamed
//! response reports the changes of all watched lists. It names the revision of each list, so after a
//! reconnect, to any member, the server sends only what has changed since. The session then repeats the
//! `unconfirmed` registrations and deregistrations, which a member without quorum may have lost.

mod connection;
mod connection_loop;
mod event_stream;
mod lease_inventory;
mod session;
mod settings;
mod subscriptions;
mod unconfirmed;

use std::sync::Arc;
use std::time::Duration;

use orana_api::instances::InstanceRequest;
use orana_core::registry::tree;
use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

pub(crate) use self::session::OranaSession;
pub(crate) use self::subscriptions::TopicListener;
use super::tls::TLS_PARAMETERS;
use super::{
    BackendDescription, BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, parameter, service_location,
};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry in the table of backends.
pub(crate) const ENTRY: BackendEntry = BackendEntry {
    scheme: "orana",
    connect,
    check: |url| settings::OranaSettings::from_url(url).map(drop),
    description: DESCRIPTION,
};

pub(crate) const DESCRIPTION: BackendDescription = BackendDescription {
    product: "`orana server` over its HTTP API",
    port: Some(7710),
    parameters: &[
        parameter("backup", "", "additional members of the cluster: HOST:PORT,HOST:PORT"),
        parameter(
            "group",
            "dubbo",
            "root node of all services, as ZooKeeper clients see it",
        ),
        parameter("namespace", "public", "ID of the namespace"),
        parameter("password", "", "password of the user, or without a user a token"),
        parameter(
            "session",
            "15000 ms",
            "how long registrations remain without a connection, from 1 s to 1 h",
        ),
        TLS_PARAMETERS[0],
        TLS_PARAMETERS[1],
        TLS_PARAMETERS[2],
        TLS_PARAMETERS[3],
        parameter("username", "", "user or service account"),
    ],
};

/// A client of a server or cluster.
struct OranaBackend {
    session: OranaSession,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let session = OranaSession::start(url)?;
    Ok(Arc::new(OranaBackend { session }))
}

impl OranaBackend {
    fn directory(&self, url: &ServiceUrl) -> Result<String, RegistryError> {
        let settings = &self.session.settings;
        let (interface, category) = service_location(url, &settings.address)?;
        Ok(tree::category_path(&settings.root, interface, category.name()))
    }
}

impl RegistryBackend for OranaBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let request = InstanceRequest {
                service: self.directory(url)?,
                id: Some(url.to_node_name()),
                persistent: !url.flag_or("dynamic", true),
                ..InstanceRequest::default()
            };
            self.session.register(&request).await
        })
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let directory = self.directory(url)?;
            let is_persistent = !url.flag_or("dynamic", true);
            self.session
                .unregister(&directory, &url.to_node_name(), is_persistent)
                .await
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(self.session.watch(query))
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(self.session.look_up(query))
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
