//! Runs a watch until its receiver is dropped or the session ends: sets the watches, reads the data, sends
//! it, and waits for the next event.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, join};
use orana_wire::discovery::ApplicationNames;
use orana_zookeeper::{ReplyError, ZooKeeperClient};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::instance_nodes::InstanceNodes;
use crate::backend::ReadySender;
use crate::backend::reconnect_loop::with_jitter;
use crate::backend::zookeeper::connection_loop::SessionConnection;
use crate::backend::zookeeper::node_session::NodeWatchRequest;
use crate::backend::zookeeper::node_watcher::watch_children_once;
use crate::backend::zookeeper::settings::ZooKeeperSettings;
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
    fn read(&mut self, client: &ZooKeeperClient) -> impl Future<Output = Result<Self::Value, ReplyError>> + Send;

    /// Waits for the next change, or for the end of the connection. Cancel safe.
    fn changed(&mut self) -> impl Future<Output = ()> + Send;

    /// Forgets what was read, so that the next read sets all watches again.
    fn reset(&mut self);
}

#[derive(Default)]
struct ApplicationNodes(Option<NodeEvent>, String);

#[derive(Default)]
struct MappingNode(Option<NodeEvent>, String);

impl NodeWatchRequest for DiscoveryWatchRequest {
    async fn run(self, settings: &ZooKeeperSettings, connection: SessionConnection) {
        let DiscoveryWatchRequest { path, kind, ready } = self;
        match kind {
            DiscoveryWatchKind::Instances(format, sender) => {
                let reader = InstanceNodes::new(path.clone(), format);
                run(settings, connection, &path, reader, sender, ready).await;
            }
            DiscoveryWatchKind::Applications(sender) => {
                let reader = ApplicationNodes(None, path.clone());
                run(settings, connection, &path, reader, sender, ready).await;
            }
            DiscoveryWatchKind::Mapping(sender) => {
                let reader = MappingNode(None, path.clone());
                run(settings, connection, &path, reader, sender, ready).await;
            }
        }
    }

    fn fail(self, error: RegistryError) {
        // The caller may have stopped waiting.
        let _ = self.ready.send(Err(error));
    }
}

async fn run<R: NodeReader>(
    settings: &ZooKeeperSettings,
    connection: SessionConnection,
    path: &str,
    reader: R,
    sender: watch::Sender<R::Value>,
    ready: ReadySender,
) {
    tokio::select! {
        () = watch_nodes(settings, connection, path, reader, &sender, ready) => {}
        () = sender.closed() => {}
    }
}

async fn watch_nodes<R: NodeReader>(
    settings: &ZooKeeperSettings,
    mut connection: SessionConnection,
    path: &str,
    mut reader: R,
    sender: &watch::Sender<R::Value>,
    ready: ReadySender,
) {
    let mut ready = Some(ready);
    loop {
        let client = connection.client().await;
        let error = match reader.read(&client).await {
            Ok(value) => {
                sender.send_if_modified(|known| {
                    let changed = *known != value;
                    *known = value;
                    changed
                });
                if let Some(ready) = ready.take() {
                    let _ = ready.send(Ok(()));
                }
                let waited = timeout(with_jitter(REFRESH_INTERVAL), reader.changed()).await;
                if waited.is_err() || client.is_closed() {
                    reader.reset();
                }
                continue;
            }
            Err(error) => settings.request_error("cannot read", path, error),
        };
        if let Some(ready) = ready.take() {
            let _ = ready.send(Err(error));
            return;
        }
        if error.kind() == RegistryErrorKind::Rejected {
            tracing::warn!(%error, "the watch ends");
            return;
        }
        tracing::debug!(%error, "read failed, retrying");
        reader.reset();
        sleep(with_jitter(READ_RETRY_DELAY)).await;
    }
}

impl NodeReader for ApplicationNodes {
    type Value = Arc<ApplicationNames>;

    async fn read(&mut self, client: &ZooKeeperClient) -> Result<Arc<ApplicationNames>, ReplyError> {
        let (event, children) = watch_children_once(client, &self.1).await?;
        self.0 = Some(event.changed().boxed());
        let mut names = ApplicationNames::default();
        for name in children.iter().flatten() {
            names.add(name);
        }
        Ok(Arc::new(names))
    }

    async fn changed(&mut self) {
        wait(&mut self.0).await;
    }

    fn reset(&mut self) {}
}

impl NodeReader for MappingNode {
    type Value = Arc<ApplicationNames>;

    async fn read(&mut self, client: &ZooKeeperClient) -> Result<Arc<ApplicationNames>, ReplyError> {
        // `join` polls in this order. So the watch is set first.
        let (watch, data) = join(client.watch_stat(&self.1), client.data(&self.1)).await;
        let (_, watcher) = watch?;
        self.0 = Some(watcher.changed().boxed());
        let data = match data {
            Ok((data, _)) => data,
            Err(ReplyError::NoNode) => Vec::new(),
            Err(error) => return Err(error),
        };
        Ok(Arc::new(ApplicationNames::parse(&String::from_utf8_lossy(&data))))
    }

    async fn changed(&mut self) {
        wait(&mut self.0).await;
    }

    fn reset(&mut self) {}
}

async fn wait(event: &mut Option<NodeEvent>) {
    match event {
        Some(event) => event.await,
        None => std::future::pending().await,
    }
}
