//! Finds the ZooKeeper clients that follow a list. A client has the present list while its watch is set: a
//! change removes the watch, and the next read sets it again.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use ahash::RandomState;
use orana_access::ProtocolKind;
use orana_catalog::{ClientCollector, ClientScope, SubscriptionTarget};
use orana_catalog::{ClientLabel, ClientSubscriptions, ConfigId, ConfigListener, Subscriber, SubscriberSource};
use orana_member::{WatchHandle, WatchKind};
use orana_state::{ServiceDirectory, State, drain, path};
use orana_wire::zookeeper::ClientRequest;

use super::adapter::ZooKeeperAdapter;
use super::client_connection::ClientConnection;

/// A client that keeps its session for this time, but does not read a changed list, has unsubscribed.
const UNSUBSCRIBE_TIME: Duration = Duration::from_secs(60);

/// The lists of services that a connection has read with a watch, by the hash of their paths.
#[derive(Default)]
pub(super) struct WatchedLists {
    revisions: HashMap<u64, i64, RandomState>,
    behind_since: HashMap<u64, Instant, RandomState>,
}

impl ClientConnection {
    pub(super) fn record_list_read(&self, state: &State, request: &ClientRequest<'_>) {
        let (paths, revision) = match request {
            ClientRequest::GetChildren(list) | ClientRequest::GetChildren2(list) if list.watch => {
                (std::slice::from_ref(&list.path), state.zxid().0)
            }
            ClientRequest::SetWatches(watches) => (watches.child.as_deref().unwrap_or_default(), watches.relative_zxid),
            ClientRequest::SetWatches2(watches) => (
                watches.one_shot.child.as_deref().unwrap_or_default(),
                watches.one_shot.relative_zxid,
            ),
            _ => return,
        };
        for path in paths
            .iter()
            .flatten()
            .filter(|path| drain::applies_to(path) && state.node(path).is_some())
        {
            let mut lists = self.watched_lists.lock();
            let hash = lists.revisions.hasher().hash_one(&**path);
            if lists.revisions.len() < self.adapter.config.max_watches_per_connection {
                lists.revisions.insert(hash, revision);
            }
            lists.behind_since.remove(&hash);
        }
    }

    fn has_no_subscriptions(&self) -> bool {
        let has_no_watch = self.watcher.lock().as_ref().is_none_or(|watcher| watcher.is_empty());
        has_no_watch && self.watched_lists.lock().revisions.is_empty()
    }

    /// Whether a watch of this kind, or a persistent one, covers the path.
    fn is_watching(&self, path: &str, kind: WatchKind) -> bool {
        self.watcher.lock().as_ref().is_some_and(|watcher| {
            let mut above = std::iter::successors(Some(path), |path| (*path != "/").then(|| path::parent(path)));
            [kind, WatchKind::Persistent]
                .into_iter()
                .any(|kind| watcher.contains(path, Some(kind)))
                || above.any(|path| watcher.contains(path, Some(WatchKind::Recursive)))
        })
    }

    fn known_revision(&self, path: &str, now: Instant) -> Option<i64> {
        let read = {
            let lists = self.watched_lists.lock();
            let hash = lists.revisions.hasher().hash_one(path);
            lists.revisions.get(&hash).map(|revision| (hash, *revision))
        };
        // Only the caches of Curator use persistent watches, and only for instances of applications.
        if (read.is_some() || !path.ends_with("/providers")) && self.is_watching(path, WatchKind::Child) {
            return Some(i64::MAX);
        }
        let (hash, revision) = read?;
        (now < *self.watched_lists.lock().behind_since.entry(hash).or_insert(now) + UNSUBSCRIBE_TIME)
            .then_some(revision)
    }
}

impl SubscriberSource for ZooKeeperAdapter {
    fn collect_clients(&self, collector: &mut ClientCollector<'_>) {
        let scope = collector.scope();
        for connection in self.all_connections() {
            let Some(session) = connection.session.get() else {
                continue;
            };
            let mut client = collector.client(ProtocolKind::ZooKeeper, connection.peer);
            client.set_connection(connection.connected_at, Some(session.lease));
            client.count(connection.watcher.lock().as_ref().map_or(0, WatchHandle::len));
            let watched = match scope {
                ClientScope::Counts => Vec::new(),
                ClientScope::All => connection
                    .watcher
                    .lock()
                    .as_ref()
                    .map(WatchHandle::paths)
                    .unwrap_or_default(),
                ClientScope::Nodes(paths) => {
                    let is_watched = |path: &str| {
                        connection.is_watching(path, WatchKind::Data) || connection.is_watching(path, WatchKind::Child)
                    };
                    paths.iter().filter(|path| is_watched(path)).cloned().collect()
                }
            };
            for path in watched {
                client.name(SubscriptionTarget::Node(path), None);
            }
        }
    }

    fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        let now = Instant::now();
        let in_tree = directories.iter().enumerate();
        let in_tree: Vec<_> = in_tree
            .filter(|(_, directory)| directory.namespace.is_public())
            .collect();
        let mut found = Vec::new();
        for connection in self.all_connections() {
            if connection.has_no_subscriptions() {
                continue;
            }
            let mut by_revision: BTreeMap<i64, Vec<usize>> = BTreeMap::new();
            for (position, directory) in &in_tree {
                if let Some(revision) = connection.known_revision(&directory.path, now) {
                    by_revision.entry(revision).or_default().push(*position);
                }
            }
            found.extend(
                by_revision
                    .into_iter()
                    .map(|(revision, directories)| ClientSubscriptions {
                        subscriber: Subscriber {
                            protocol: ProtocolKind::ZooKeeper,
                            address: connection.peer,
                            label: ClientLabel::default(),
                            revision,
                            lease: connection.session.get().map(|session| session.lease),
                            service: None,
                            selector: None,
                        },
                        directories,
                    }),
            );
        }
        found
    }

    fn listeners(&self, config: &ConfigId) -> Vec<ConfigListener> {
        let path = self.member.read(|state| config.history_path(state));
        let mut connections = self.all_connections();
        connections.retain(|connection| path.starts_with('/') && connection.is_watching(&path, WatchKind::Data));
        let listeners = connections.iter().map(|connection| ConfigListener {
            protocol: ProtocolKind::ZooKeeper,
            address: connection.peer,
            label: ClientLabel::default(),
            is_current: true,
            client: None,
        });
        listeners.collect()
    }
}
