//! The execution of a session: passes the updates of the [`NodeWatcher`]s to the [`ZooKeeperWatchList`],
//! which makes the decisions.
//!
//! One task handles all interfaces. The watchers are streams of one set. They end with the session.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::FutureExt;
use futures_util::stream::{self, AbortHandle, BoxStream, SelectAll, StreamExt};
use orana_core::UrlPool;
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval};
use zookeeper_client::{Client, EventType, WatchedEvent};

use super::connection_loop::ZooKeeperSessionHandler;
use super::node_path::WatchedPath;
use super::node_watcher::{NodeUpdate, NodeWatcher, WatchedServer};
use super::session_state::{check_watch_limit, is_connected};
use super::settings::ZooKeeperSettings;
use super::watch_audit::WatchAudit;
use super::watch_list::{ZooKeeperWatchDelta, ZooKeeperWatchList};
use crate::backend::child_list::ChildChange;
use crate::backend::reconnect_loop::{SessionError, unreachable_error};
use crate::backend::{ReadySender, SnapshotSender};
use crate::error::RegistryError;
use crate::query::ServiceQuery;

/// How often closed subscribers are removed and some paths are audited.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum number of updates processed before subscribers are notified. A burst causes one
/// notification, a single change is reported immediately.
const MAX_BATCH: usize = 4096;

/// A request to start a watch.
pub(super) struct ZooKeeperWatchRequest {
    pub(super) query: ServiceQuery,
    pub(super) sender: SnapshotSender,
    pub(super) ready: ReadySender,
}

/// Watches the lists of a registry in each session.
pub(super) struct ZooKeeperRegistryHandler {
    pub(super) settings: Arc<ZooKeeperSettings>,
    pub(super) pool: Arc<UrlPool>,
}

/// The watched paths and their updates.
struct ZooKeeperSession {
    server: Arc<WatchedServer>,
    /// Tells the watchers about changes of the connection.
    connected: watch::Sender<bool>,
    watch_list: ZooKeeperWatchList,
    /// Aborts the watcher of each path.
    watchers: HashMap<WatchedPath, AbortHandle>,
    updates: SelectAll<BoxStream<'static, (WatchedPath, NodeUpdate)>>,
    audit: WatchAudit,
}

impl ZooKeeperSessionHandler for ZooKeeperRegistryHandler {
    type WatchRequest = ZooKeeperWatchRequest;

    async fn serve(
        &self,
        client: Client,
        requests: mpsc::Receiver<ZooKeeperWatchRequest>,
        on_connection: impl FnMut(bool) + Send,
    ) -> SessionError {
        let server = match WatchedServer::detect(&self.settings, client).await {
            Ok(server) => server,
            Err(error) => return error.into(),
        };
        let persistent_watches = server.persistent_watches.load(Ordering::Relaxed);
        tracing::info!(
            registry = &*self.settings.address,
            persistent_watches,
            "server detected"
        );
        let session = ZooKeeperSession {
            server: Arc::new(server),
            connected: watch::Sender::new(false),
            watch_list: ZooKeeperWatchList::new(Arc::clone(&self.settings), Arc::clone(&self.pool)),
            watchers: HashMap::new(),
            updates: SelectAll::new(),
            audit: WatchAudit::default(),
        };
        match session.serve(requests, on_connection).await {
            Ok(never) => match never {},
            Err(end) => end,
        }
    }
}

impl ZooKeeperSession {
    async fn serve(
        mut self,
        mut requests: mpsc::Receiver<ZooKeeperWatchRequest>,
        mut on_connection: impl FnMut(bool),
    ) -> Result<std::convert::Infallible, SessionError> {
        let mut states = self.server.client.state_watcher();
        // The detection may have caused a disconnect that is still in progress.
        if is_connected(states.peek_state()) == Ok(true) {
            self.connected.send_replace(true);
            on_connection(true);
        }
        let mut timer = interval(MAINTENANCE_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                state = states.changed() => {
                    let connected = is_connected(state)?;
                    // Sent even if the disconnect was not noticed: persistent watches do not report changes
                    // during a disconnect, so all are set again and all children are read again.
                    self.connected.send_replace(connected);
                    if !connected {
                        let delta = self.watch_list.fail_waiting(&self.unreachable_error());
                        self.apply_delta(delta);
                    }
                    on_connection(connected);
                    if !connected {
                        let paths = self.watchers.keys().map(|node| self.server.settings.path(node).len());
                        check_watch_limit(paths.sum())?;
                    }
                }
                Some(request) = requests.recv() => self.handle_request(request),
                Some((node, update)) = self.updates.next() => self.apply_update(node, update),
                _ = timer.tick() => self.run_maintenance(),
            }
            for _ in 0..MAX_BATCH {
                match self.updates.next().now_or_never() {
                    Some(Some((node, update))) => self.apply_update(node, update),
                    _ => break,
                }
            }
            self.watch_list.notify();
        }
    }

    fn handle_request(&mut self, request: ZooKeeperWatchRequest) {
        if !*self.connected.borrow() {
            // The caller may have stopped waiting.
            let _ = request.ready.send(Err(self.unreachable_error()));
            return;
        }
        let delta = self
            .watch_list
            .add_subscriber(request.query, request.sender, request.ready);
        self.apply_delta(delta);
    }

    fn unreachable_error(&self) -> RegistryError {
        unreachable_error(&self.server.settings.address, "connection lost")
    }

    fn apply_delta(&mut self, delta: ZooKeeperWatchDelta) {
        for node in delta.stop {
            self.audit.forget(&node);
            if let Some(watcher) = self.watchers.remove(&node) {
                watcher.abort();
            }
        }
        for node in delta.start {
            self.start_watcher(node);
        }
    }

    /// Starts the watcher of a path, or replaces it.
    fn start_watcher(&mut self, node: WatchedPath) {
        let watcher = NodeWatcher {
            server: Arc::clone(&self.server),
            connected: self.connected.subscribe(),
            unreliable: self.audit.is_unreliable(&node),
            node: node.clone(),
            watch: None,
        };
        let updates = stream::unfold(watcher, |mut watcher| async {
            let update = watcher.next_update().await;
            Some(((watcher.node.clone(), update), watcher))
        });
        let (updates, watcher) = stream::abortable(updates);
        self.updates.push(updates.boxed());
        if let Some(before) = self.watchers.insert(node, watcher) {
            before.abort();
        }
    }

    fn apply_update(&mut self, node: WatchedPath, update: NodeUpdate) {
        let delta = match update {
            NodeUpdate::List(names, events) => {
                let delta = self.watch_list.apply_list(&node, names.as_deref());
                // Applied before subscribers are notified, so no subscriber sees an older state after a newer
                // one.
                self.apply_events(&node, &events);
                delta
            }
            NodeUpdate::Changes(events) => return self.apply_events(&node, &events),
            NodeUpdate::Refused(error) => self.watch_list.path_refused(&node, &error),
            NodeUpdate::ChildCount(count) => return self.check_child_count(node, count),
        };
        self.apply_delta(delta);
    }

    /// Applies the events of a persistent watch.
    fn apply_events(&mut self, node: &WatchedPath, events: &[WatchedEvent]) {
        let path = self.server.settings.path(node);
        for event in events {
            let Some(rest) = event.path.strip_prefix(path.as_str()) else {
                continue;
            };
            let name = rest.strip_prefix('/').filter(|name| !name.contains('/'));
            match (event.event_type, name) {
                (EventType::NodeCreated, Some(name)) => self.watch_list.apply_change(node, ChildChange::Added(name)),
                (EventType::NodeDeleted, Some(name)) => self.watch_list.apply_change(node, ChildChange::Removed(name)),
                (EventType::NodeCreated, None) if rest.is_empty() => self.watch_list.path_created(node),
                (EventType::NodeDeleted, None) if rest.is_empty() => {
                    self.watch_list.apply_change(node, ChildChange::ParentRemoved)
                }
                // The session follows its state without the events about it.
                _ => {}
            }
        }
    }

    fn run_maintenance(&mut self) {
        let delta = self.watch_list.remove_closed();
        self.apply_delta(delta);
        if *self.connected.borrow() && self.server.persistent_watches.load(Ordering::Relaxed) {
            for node in self.audit.next_paths(self.watch_list.category_paths()) {
                self.request_child_count(node);
            }
        }
    }

    /// Requests the number of children of a path for the audit.
    fn request_child_count(&mut self, node: WatchedPath) {
        let server = Arc::clone(&self.server);
        let count = async move {
            let stat = server.client.check_stat(&server.settings.path(&node)).await.ok()?;
            let count = stat.map_or(0, |stat| usize::try_from(stat.num_children).unwrap_or(0));
            Some((node, NodeUpdate::ChildCount(count)))
        };
        self.updates
            .push(stream::once(count).filter_map(std::future::ready).boxed());
    }

    fn check_child_count(&mut self, node: WatchedPath, count: usize) {
        let Some(known) = self.watch_list.child_count(&node) else {
            return;
        };
        if self.audit.record_count(&node, known == count) {
            tracing::debug!(
                registry = &*self.server.settings.address,
                path = self.server.settings.path(&node),
                "the persistent watch misses changes, reading the whole list at each change from now on"
            );
            self.start_watcher(node);
        }
    }
}
