//! Runs a watch until its receiver is dropped or the session ends: sets the watches, reads the data, sends
//! it, and waits for the next event.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, join};
use orana_wire::discovery::ApplicationNames;
use tokio::sync::watch;
use tokio::time::sleep;
use zookeeper_client::Error;

use super::instance_nodes::InstanceNodes;
use crate::backend::ReadySender;
use crate::backend::reconnect_loop::with_jitter;
use crate::backend::zookeeper::node_session::{NodeConnection, NodeWatchRequest};
use crate::backend::zookeeper::node_watcher::watch_children_once;
use crate::discovery::instance_store::{InstanceFormat, InstanceList};
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay before a failed read is repeated.
const READ_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Without an event, everything is watched and read again after about this time.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);

/// A request to watch the node at `path`.
pub(super) struct DiscoveryWatchRequest {
    pub(super) path: String,
    pub(super) kind: DiscoveryWatchKind,
    pub(super) ready: ReadySender,
}

/// What the node contains, and the channel for it.
pub(super) enum DiscoveryWatchKind {
    /// The children are instances.
    Instances(InstanceFormat, watch::Sender<Arc<InstanceList>>),
    /// The children are applications.
    Applications(watch::Sender<Arc<ApplicationNames>>),
    /// The data is a mapping.
    Mapping(watch::Sender<Arc<ApplicationNames>>),
}

/// Completes at the next change of what was read.
pub(super) type NodeEvent = BoxFuture<'static, ()>;

/// Reads nodes behind a watch.
pub(super) trait NodeReader: Send {
    type Value: PartialEq + Send + Sync;

    /// Sets the watches and reads the nodes.
    fn read(&mut self, connection: &mut NodeConnection) -> impl Future<Output = Result<Self::Value, Error>> + Send;

    /// Waits for the next change. Cancel safe.
    fn changed(&mut self) -> impl Future<Output = ()> + Send;

    /// The connection has changed. All watches are invalid.
    fn disconnected(&mut self);
}

#[derive(Default)]
struct ApplicationNodes(Option<NodeEvent>, String);

#[derive(Default)]
struct MappingNode(Option<NodeEvent>, String);

impl NodeWatchRequest for DiscoveryWatchRequest {
    async fn run(self, connection: NodeConnection) {
        let DiscoveryWatchRequest { path, kind, ready } = self;
        match kind {
            DiscoveryWatchKind::Instances(format, sender) => {
                let reader = InstanceNodes::new(path.clone(), format);
                run(connection, &path, reader, sender, ready).await;
            }
            DiscoveryWatchKind::Applications(sender) => {
                let reader = ApplicationNodes(None, path.clone());
                run(connection, &path, reader, sender, ready).await;
            }
            DiscoveryWatchKind::Mapping(sender) => {
                let reader = MappingNode(None, path.clone());
                run(connection, &path, reader, sender, ready).await;
            }
        }
    }

    fn fail(self, error: RegistryError) {
        // The caller may have stopped waiting.
        let _ = self.ready.send(Err(error));
    }
}

async fn run<R: NodeReader>(
    connection: NodeConnection,
    path: &str,
    reader: R,
    sender: watch::Sender<R::Value>,
    ready: ReadySender,
) {
    tokio::select! {
        () = watch_nodes(connection, path, reader, &sender, ready) => {}
        () = sender.closed() => {}
    }
}

async fn watch_nodes<R: NodeReader>(
    mut connection: NodeConnection,
    path: &str,
    mut reader: R,
    sender: &watch::Sender<R::Value>,
    ready: ReadySender,
) {
    let mut ready = Some(ready);
    connection.watched_bytes.set(path.len());
    while connection.connected.wait_for(|connected| *connected).await.is_ok() {
        let error = match reader.read(&mut connection).await {
            Ok(value) => {
                sender.send_if_modified(|known| {
                    let changed = *known != value;
                    *known = value;
                    changed
                });
                if let Some(ready) = ready.take() {
                    let _ = ready.send(Ok(()));
                }
                tokio::select! {
                    biased;
                    _ = connection.connected.changed() => reader.disconnected(),
                    () = reader.changed() => {}
                    () = sleep(with_jitter(REFRESH_INTERVAL)) => reader.disconnected(),
                }
                continue;
            }
            Err(error) => connection.settings.request_error("cannot read", path, error),
        };
        if let Some(ready) = ready.take() {
            let _ = ready.send(Err(error));
            return;
        }
        if error.kind() == RegistryErrorKind::Refused {
            tracing::warn!(%error, "the watch ends");
            return;
        }
        tracing::debug!(%error, "read failed, retrying");
        reader.disconnected();
        tokio::select! {
            () = sleep(with_jitter(READ_RETRY_DELAY)) => {}
            _ = connection.connected.changed() => {}
        }
    }
}

impl NodeReader for ApplicationNodes {
    type Value = Arc<ApplicationNames>;

    async fn read(&mut self, connection: &mut NodeConnection) -> Result<Arc<ApplicationNames>, Error> {
        let (event, children) = watch_children_once(&connection.client, &self.1).await?;
        self.0 = Some(event.map(drop).boxed());
        let mut names = ApplicationNames::default();
        for name in children.iter().flatten() {
            names.add(name);
        }
        Ok(Arc::new(names))
    }

    async fn changed(&mut self) {
        wait(&mut self.0).await;
    }

    fn disconnected(&mut self) {}
}

impl NodeReader for MappingNode {
    type Value = Arc<ApplicationNames>;

    async fn read(&mut self, connection: &mut NodeConnection) -> Result<Arc<ApplicationNames>, Error> {
        // The client sends a request when its future is created. So the watch is set first.
        let watch = connection.client.check_and_watch_stat(&self.1);
        let (watch, data) = join(watch, connection.client.get_data(&self.1)).await;
        let (_, watcher) = watch?;
        self.0 = Some(watcher.changed().map(drop).boxed());
        let data = match data {
            Ok((data, _)) => data,
            Err(Error::NoNode) => Vec::new(),
            Err(error) => return Err(error),
        };
        Ok(Arc::new(ApplicationNames::parse(&String::from_utf8_lossy(&data))))
    }

    async fn changed(&mut self) {
        wait(&mut self.0).await;
    }

    fn disconnected(&mut self) {}
}

/// Waits for an event. It is kept until the next watch is set. Otherwise the client could treat the new watch
/// as unused.
async fn wait(event: &mut Option<NodeEvent>) {
    match event {
        Some(event) => event.await,
        None => std::future::pending().await,
    }
}
