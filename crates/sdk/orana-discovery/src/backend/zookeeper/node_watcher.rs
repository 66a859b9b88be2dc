//! Watches the children of one node: sets a watch, reads the list behind it, and waits for changes. The
//! session applies the updates.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join;
use orana_core::BoxFuture;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use zookeeper_client::{AddWatchMode, Client, Error, EventType, PersistentWatcher, SessionState, WatchedEvent};

use super::node_path::WatchedPath;
use super::settings::ZooKeeperSettings;
use crate::backend::reconnect_loop::with_jitter;
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay before a failed read is repeated.
const READ_RETRY_DELAY: Duration = Duration::from_millis(500);

/// How long an old server may take to close the connection after an unknown request and to resume the
/// session.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum number of events in one update.
const MAX_EVENTS: usize = 4096;

/// The server, as all watchers of a session see it.
pub(super) struct WatchedServer {
    pub(super) settings: Arc<ZooKeeperSettings>,
    pub(super) client: Client,
    /// Whether the server supports persistent watches, which remain and name the changed child. Servers
    /// before 3.6 have only watches that fire once and report that something has changed.
    pub(super) persistent_watches: AtomicBool,
}

/// The watch of one node. Dropping it removes the watch.
pub(super) struct NodeWatcher {
    pub(super) server: Arc<WatchedServer>,
    pub(super) node: WatchedPath,
    /// Whether the client is connected. After any change, the watches are invalid.
    pub(super) connected: watch::Receiver<bool>,
    /// Whether the persistent watch of this node is known to miss changes.
    pub(super) unreliable: bool,
    /// Kept until the next watch is set. Otherwise the client could treat the new watch as unused.
    pub(super) watch: Option<ArmedWatch>,
}

pub(super) enum ArmedWatch {
    Persistent(PersistentWatcher),
    OneShot(BoxFuture<'static, WatchedEvent>),
}

/// News about a node.
pub(super) enum NodeUpdate {
    /// The names of the children, `None` if the node does not exist, and the changes reported since the
    /// watch was set. All changes that the list includes are among them or were reported before.
    List(Option<Vec<String>>, Vec<WatchedEvent>),
    /// Changes since the last update.
    Changes(Vec<WatchedEvent>),
    /// The client may not read the node. No update follows.
    Refused(RegistryError),
    /// The number of children, for the audit of the watch.
    ChildCount(usize),
}

impl WatchedServer {
    /// Detects what the server supports. A server without persistent watches reports an error and closes
    /// the connection. The session survives and is connected again on return.
    pub(super) async fn detect(settings: &Arc<ZooKeeperSettings>, client: Client) -> Result<WatchedServer, Error> {
        let root = settings.path(&WatchedPath::Root);
        let mut states = client.state_watcher();
        let supported = match client.watch(&root, AddWatchMode::Persistent).await {
            Ok(_) => true,
            Err(Error::Unimplemented | Error::BadArguments(_) | Error::MarshallingError) => false,
            Err(error) => return Err(error),
        };
        if !supported {
            let resumed = async {
                loop {
                    match states.changed().await {
                        SessionState::Disconnected => {}
                        // The client may have merged disconnect and reconnect into one change.
                        state => return state,
                    }
                }
            };
            // Some servers do not close the connection.
            if timeout(DETECTION_TIMEOUT, resumed)
                .await
                .is_ok_and(SessionState::is_terminated)
            {
                return Err(Error::SessionExpired);
            }
        }
        Ok(WatchedServer {
            settings: Arc::clone(settings),
            client,
            persistent_watches: AtomicBool::new(supported),
        })
    }
}

impl NodeWatcher {
    /// Waits for the next update.
    pub(super) async fn next_update(&mut self) -> NodeUpdate {
        if let Some(watch) = &mut self.watch {
            let changes = async {
                match watch {
                    ArmedWatch::Persistent(watcher) => {
                        let first = watcher.changed().await;
                        Some(take_events(watcher, vec![first]).await)
                    }
                    ArmedWatch::OneShot(event) => {
                        event.await;
                        None
                    }
                }
            };
            tokio::select! {
                biased;
                _ = self.connected.changed() => {}
                changes = changes => if let Some(changes) = changes {
                    return NodeUpdate::Changes(changes);
                }
            }
        }
        // Boxed, because most watchers wait for changes, and there are thousands.
        Box::pin(self.read_list()).await
    }

    /// Sets the watch and reads the children behind it.
    async fn read_list(&mut self) -> NodeUpdate {
        let server = Arc::clone(&self.server);
        let path = server.settings.path(&self.node);
        loop {
            if self.connected.wait_for(|connected| *connected).await.is_err() {
                // The session has ended, and the watcher will be dropped.
                return std::future::pending().await;
            }
            let supported = server.persistent_watches.load(Ordering::Relaxed);
            let persistent = supported && !self.unreliable && self.node != WatchedPath::Root;
            let result = match persistent {
                true => watch_children(&server.client, &path).await,
                false => {
                    let watched = watch_children_once(&server.client, &path).await;
                    watched.map(|(event, names)| (ArmedWatch::OneShot(event), names))
                }
            };
            let error = match result {
                Ok((watch, names)) => {
                    let events = match self.watch.insert(watch) {
                        ArmedWatch::Persistent(watcher) => take_events(watcher, Vec::new()).await,
                        ArmedWatch::OneShot(_) => Vec::new(),
                    };
                    return NodeUpdate::List(names, events);
                }
                Err(error) => error,
            };
            if persistent && matches!(error, Error::Unimplemented | Error::BadArguments(_)) {
                // The client is now connected to an older server of the ensemble.
                server.persistent_watches.store(false, Ordering::Relaxed);
                continue;
            }
            let error = server.settings.request_error("cannot read", &path, error);
            if error.kind() == RegistryErrorKind::Refused {
                return NodeUpdate::Refused(error);
            }
            tracing::debug!(%error, "read failed, retrying");
            tokio::select! {
                () = sleep(with_jitter(READ_RETRY_DELAY)) => {}
                _ = self.connected.changed() => {}
            }
        }
    }
}

/// Sets a persistent watch and reads the children behind it.
async fn watch_children(client: &Client, path: &str) -> Result<(ArmedWatch, Option<Vec<String>>), Error> {
    // The client sends a request when its future is created. So the watch is set first, and both take
    // one round trip.
    let watch = client.watch(path, AddWatchMode::PersistentRecursive);
    let (watcher, names) = join(watch, client.list_children(path)).await;
    let watch = ArmedWatch::Persistent(watcher?);
    match names {
        Ok(names) => Ok((watch, Some(names))),
        Err(Error::NoNode) => Ok((watch, None)),
        Err(error) => Err(error),
    }
}

/// Reads the children together with a one-shot watch. If the node does not exist, watches for its
/// creation.
pub(crate) async fn watch_children_once(
    client: &Client,
    path: &str,
) -> Result<(BoxFuture<'static, WatchedEvent>, Option<Vec<String>>), Error> {
    loop {
        match client.list_and_watch_children(path).await {
            Ok((names, watcher)) => {
                return Ok((watcher.changed().boxed(), Some(names)));
            }
            Err(Error::NoNode) => {}
            Err(error) => return Err(error),
        }
        if let (None, watcher) = client.check_and_watch_stat(path).await? {
            return Ok((watcher.changed().boxed(), None));
        }
        // The node was created in between.
    }
}

/// Appends all pending events to `events`. Never returns after the end of the session, because it is an error
/// to use the watcher after its last event.
async fn take_events(watcher: &mut PersistentWatcher, mut events: Vec<WatchedEvent>) -> Vec<WatchedEvent> {
    loop {
        let last = events.last();
        if last.is_some_and(|event| event.event_type == EventType::Session && event.session_state.is_terminated()) {
            return std::future::pending().await;
        }
        if events.len() == MAX_EVENTS {
            return events;
        }
        match watcher.changed().now_or_never() {
            Some(event) => events.push(event),
            None => return events,
        }
    }
}
