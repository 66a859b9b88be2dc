//! Watches the children of one node: sets a watch, reads the list behind it, and waits for changes. The
//! session applies the updates.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join;
use orana_wire::zookeeper::ErrorCode;
use orana_zookeeper::{EventWatch, OneShotWatch, ReplyError, WatchEvent, ZooKeeperClient};
use tokio::time::{sleep, timeout};

use super::connection_loop::SessionConnection;
use super::node_path::WatchedPath;
use super::settings::ZooKeeperSettings;
use crate::backend::reconnect_loop::with_jitter;
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay before a failed read is repeated.
const READ_RETRY_DELAY: Duration = Duration::from_millis(500);

/// How long an old server may take to close the connection after an unknown request.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(2);

/// A node that hardly ever changes.
const DETECTION_PATH: &str = "/zookeeper/quota";

/// The maximum number of events in one update.
const MAX_EVENTS: usize = 4096;

/// The server, as all watchers see it.
pub(super) struct WatchedServer {
    pub(super) settings: Arc<ZooKeeperSettings>,
    /// Whether the server supports persistent watches, which remain and name the changed child. Servers
    /// before 3.6 have only watches that fire once and report that something has changed.
    pub(super) persistent_watches: AtomicBool,
}

/// The watch of one node. Dropping it removes the watch.
pub(super) struct NodeWatcher {
    pub(super) server: Arc<WatchedServer>,
    pub(super) node: WatchedPath,
    pub(super) connection: SessionConnection,
    /// Whether the persistent watch of this node is known to miss changes.
    pub(super) unreliable: bool,
    pub(super) watch: Option<ArmedWatch>,
}

pub(super) enum ArmedWatch {
    Persistent(EventWatch),
    OneShot(OneShotWatch),
}

/// News about a node.
pub(super) enum NodeUpdate {
    /// The names of the children, `None` if the node does not exist, and the changes reported since the
    /// watch was set. All changes that the list includes are among them or were reported before.
    List(Option<Vec<String>>, Vec<WatchEvent>),
    /// Changes since the last update.
    Changes(Vec<WatchEvent>),
    /// The client may not read the node. No update follows.
    Rejected(RegistryError),
    /// The number of children, for the audit of the watch.
    ChildCount(usize),
}

impl WatchedServer {
    /// Detects what the server supports. A server without persistent watches reports an error and closes
    /// the connection. The session survives.
    pub(super) async fn detect(&self, client: &ZooKeeperClient) {
        let persistent_watches = !client.watch_subtree(DETECTION_PATH).await.is_err_and(is_unsupported);
        self.persistent_watches.store(persistent_watches, Ordering::Relaxed);
        tracing::info!(
            registry = &*self.settings.address,
            persistent_watches,
            "server detected"
        );
        if !persistent_watches {
            // Some servers do not close the connection.
            let _ = timeout(DETECTION_TIMEOUT, client.closed()).await;
        }
    }
}

impl NodeWatcher {
    /// Waits for the next update.
    pub(super) async fn next_update(&mut self) -> NodeUpdate {
        match self.watch.take() {
            Some(ArmedWatch::Persistent(mut watch)) => {
                if let Some(first) = watch.next().await {
                    let events = take_events(&mut watch, vec![first]);
                    self.watch = Some(ArmedWatch::Persistent(watch));
                    return NodeUpdate::Changes(events);
                }
            }
            Some(ArmedWatch::OneShot(watch)) => watch.changed().await,
            None => {}
        }
        // Boxed, because most watchers wait for changes, and there are thousands.
        Box::pin(self.read_list()).await
    }

    /// Sets the watch and then reads the children.
    async fn read_list(&mut self) -> NodeUpdate {
        let server = Arc::clone(&self.server);
        let path = server.settings.path(&self.node);
        loop {
            let client = self.connection.client().await;
            let supported = server.persistent_watches.load(Ordering::Relaxed);
            let persistent = supported && !self.unreliable && self.node != WatchedPath::Root;
            let result = if persistent {
                watch_children(&client, &path).await
            } else {
                let watched = watch_children_once(&client, &path).await;
                watched.map(|(watch, names)| (ArmedWatch::OneShot(watch), names))
            };
            let error = match result {
                Ok((watch, names)) => {
                    let events = match self.watch.insert(watch) {
                        ArmedWatch::Persistent(watch) => take_events(watch, Vec::new()),
                        ArmedWatch::OneShot(_) => Vec::new(),
                    };
                    return NodeUpdate::List(names, events);
                }
                Err(ReplyError::ConnectionLost) => continue,
                Err(error) => error,
            };
            if persistent && is_unsupported(error) {
                // The client is now connected to an older server of the ensemble.
                server.persistent_watches.store(false, Ordering::Relaxed);
                continue;
            }
            let error = server.settings.request_error("cannot read", &path, error);
            if error.kind() == RegistryErrorKind::Rejected {
                return NodeUpdate::Rejected(error);
            }
            tracing::debug!(%error, "read failed, retrying");
            sleep(with_jitter(READ_RETRY_DELAY)).await;
        }
    }
}

/// Whether this is the answer of a server without persistent watches.
fn is_unsupported(error: ReplyError) -> bool {
    matches!(
        error,
        ReplyError::Unimplemented | ReplyError::BadArguments | ReplyError::Other(ErrorCode::MarshallingError)
    )
}

/// Sets a persistent watch and then reads the children.
async fn watch_children(client: &ZooKeeperClient, path: &str) -> Result<(ArmedWatch, Option<Vec<String>>), ReplyError> {
    // `join` polls in this order. So the watch is set first, and both take one round trip.
    let (watch, names) = join(client.watch_subtree(path), client.children(path)).await;
    let watch = ArmedWatch::Persistent(watch?);
    match names {
        Ok(names) => Ok((watch, Some(names))),
        Err(ReplyError::NoNode) => Ok((watch, None)),
        Err(error) => Err(error),
    }
}

/// Reads the children together with a one-shot watch. If the node does not exist, watches for its
/// creation.
pub(crate) async fn watch_children_once(
    client: &ZooKeeperClient,
    path: &str,
) -> Result<(OneShotWatch, Option<Vec<String>>), ReplyError> {
    loop {
        match client.watch_children(path).await {
            Ok((names, watch)) => return Ok((watch, Some(names))),
            Err(ReplyError::NoNode) => {}
            Err(error) => return Err(error),
        }
        if let (None, watch) = client.watch_stat(path).await? {
            return Ok((watch, None));
        }
        // The node was created in between.
    }
}

/// Appends the pending events to `events`.
fn take_events(watch: &mut EventWatch, mut events: Vec<WatchEvent>) -> Vec<WatchEvent> {
    events.extend(std::iter::from_fn(|| watch.try_next()).take(MAX_EVENTS));
    events
}
