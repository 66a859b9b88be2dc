//! Runs a session: passes the updates of the [`NodeWatcher`]s to the [`ZooKeeperWatchList`], which makes the decisions.
//!
//! One task handles all interfaces. The watchers are streams of one set. They end with the session.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::FutureExt;
use futures_util::stream::{self, AbortHandle, BoxStream, SelectAll, StreamExt};
use orana_core::UrlPool;
use orana_wire::zookeeper::EventKind;
use orana_zookeeper::{WatchEvent, ZooKeeperClient};
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval};

use super::connection_loop::{SessionConnection, ZooKeeperSessionHandler};
use super::node_path::WatchedPath;
use super::node_watcher::{NodeUpdate, NodeWatcher, WatchedServer};
use super::watch_audit::WatchAudit;
use super::watch_list::{ZooKeeperWatchDelta, ZooKeeperWatchList};
use crate::backend::child_list::ChildChange;
use crate::backend::reconnect_loop::unreachable_error;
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
    pub(super) server: Arc<WatchedServer>,
    pub(super) pool: Arc<UrlPool>,
}

/// The watched paths and their updates.
struct ZooKeeperSession {
    server: Arc<WatchedServer>,
    connection: SessionConnection,
    watch_list: ZooKeeperWatchList,
    /// Aborts the watcher of each path.
    watchers: HashMap<WatchedPath, AbortHandle>,
    updates: SelectAll<BoxStream<'static, (WatchedPath, NodeUpdate)>>,
    audit: WatchAudit,
}

impl ZooKeeperSessionHandler for ZooKeeperRegistryHandler {
    type WatchRequest = ZooKeeperWatchRequest;

    async fn prepare(&self, client: &ZooKeeperClient) {
        self.server.detect(client).await;
    }

    async fn serve(
        &self,
        connection: SessionConnection,
        requests: mpsc::Receiver<ZooKeeperWatchRequest>,
    ) -> Infallible {
        let session = ZooKeeperSession {
            server: Arc::clone(&self.server),
            connection,
            watch_list: ZooKeeperWatchList::new(Arc::clone(&self.server.settings), Arc::clone(&self.pool)),
            watchers: HashMap::new(),
            updates: SelectAll::new(),
            audit: WatchAudit::default(),
        };
        session.serve(requests).await
    }
}

impl ZooKeeperSession {
    async fn serve(mut self, mut requests: mpsc::Receiver<ZooKeeperWatchRequest>) -> Infallible {
        let mut timer = interval(MAINTENANCE_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                () = self.connection.changed() => {
                    if self.connection.current().is_none() {
                        let delta = self.watch_list.fail_waiting(&self.unreachable_error());
                        self.apply_delta(delta);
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
        if self.connection.current().is_none() {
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
            connection: self.connection.clone(),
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
            NodeUpdate::Rejected(error) => self.watch_list.path_rejected(&node, &error),
            NodeUpdate::ChildCount(count) => return self.check_child_count(node, count),
        };
        self.apply_delta(delta);
    }

    /// Applies the events of a persistent watch.
    fn apply_events(&mut self, node: &WatchedPath, events: &[WatchEvent]) {
        let path = self.server.settings.path(node);
        for event in events {
            let Some(rest) = event.path.strip_prefix(path.as_str()) else {
                continue;
            };
            let name = rest.strip_prefix('/').filter(|name| !name.contains('/'));
            match (event.kind, name) {
                (EventKind::NodeCreated, Some(name)) => self.watch_list.apply_change(node, ChildChange::Added(name)),
                (EventKind::NodeDeleted, Some(name)) => self.watch_list.apply_change(node, ChildChange::Removed(name)),
                (EventKind::NodeCreated, None) if rest.is_empty() => self.watch_list.path_created(node),
                (EventKind::NodeDeleted, None) if rest.is_empty() => {
                    self.watch_list.apply_change(node, ChildChange::ParentRemoved)
                }
                // Node data and deeper nodes are not part of a list.
                _ => {}
            }
        }
    }

    fn run_maintenance(&mut self) {
        let delta = self.watch_list.remove_closed();
        self.apply_delta(delta);
        if let Some(client) = self.connection.current()
            && self.server.persistent_watches.load(Ordering::Relaxed)
        {
            for node in self.audit.next_paths(self.watch_list.category_paths()) {
                self.request_child_count(client.clone(), node);
            }
        }
    }

    /// Requests the number of children of a path for the audit.
    fn request_child_count(&mut self, client: ZooKeeperClient, node: WatchedPath) {
        let server = Arc::clone(&self.server);
        let count = async move {
            let stat = client.stat(&server.settings.path(&node)).await.ok()?;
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
