//! The watches of one connection. The server sends one event for a change, however many watches the connection has
//! for it, and the event does not say which of them it is for.

use std::collections::HashMap;
use std::sync::Arc;

use orana_wire::zookeeper::EventKind;
use tokio::sync::{mpsc, oneshot};

use crate::connection_state::SharedConnection;

/// The number of events that an [`EventWatch`] keeps for its reader. One more ends the watch.
pub(crate) const MAX_QUEUED_EVENTS: usize = 1 << 17;

/// A change of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchEvent {
    /// What has happened.
    pub kind: EventKind,
    /// The full path of the node.
    pub path: String,
}

/// A watch for the next change. Dropping it removes the watch.
pub struct OneShotWatch {
    pub(crate) fired: oneshot::Receiver<()>,
    pub(crate) _guard: WatchGuard,
}

/// A watch that reports each change. Dropping it removes the watch.
pub struct EventWatch {
    pub(crate) events: mpsc::Receiver<WatchEvent>,
    pub(crate) _guard: Option<WatchGuard>,
}

/// Removes a watch when it is dropped.
pub(crate) struct WatchGuard {
    pub(crate) connection: Arc<SharedConnection>,
    pub(crate) id: WatchId,
}

#[derive(Clone)]
pub(crate) struct WatchId {
    pub(crate) path: Arc<str>,
    number: u64,
}

/// The changes that a watch reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WatchScope {
    /// The node is created, written or deleted.
    Node,
    /// A child is created or deleted, or the node is deleted.
    Children,
    /// The node or any node below it is created, written or deleted.
    Subtree,
}

/// Where the events of a watch go. Dropping it wakes the reader.
pub(crate) enum EventSink {
    Once { _fired: oneshot::Sender<()> },
    Each(mpsc::Sender<WatchEvent>),
}

/// The watches by path.
#[derive(Default)]
pub(crate) struct ConnectionWatches {
    paths: HashMap<Arc<str>, Vec<WatchEntry>>,
    last_number: u64,
    /// Gets every event.
    pub(crate) observer: Option<EventSink>,
}

struct WatchEntry {
    number: u64,
    scope: WatchScope,
    /// Whether the server has confirmed the watch. An event before that belongs to an earlier watch of the path,
    /// and the events between the two watches are missing.
    is_armed: bool,
    sink: EventSink,
}

impl OneShotWatch {
    /// Waits for the change, or for the end of the connection.
    pub async fn changed(mut self) {
        let _ = (&mut self.fired).await;
    }
}

impl EventWatch {
    /// The next event. `None` if later events are lost: the connection has ended, or the reader was too slow.
    /// Cancel safe.
    pub async fn next(&mut self) -> Option<WatchEvent> {
        self.events.recv().await
    }

    /// The next event, if it has arrived.
    pub fn try_next(&mut self) -> Option<WatchEvent> {
        self.events.try_recv().ok()
    }
}

impl Drop for WatchGuard {
    fn drop(&mut self) {
        self.connection.remove_watch(&self.id);
    }
}

impl WatchScope {
    /// Whether a watch reports an event at its own path, or at a path below it.
    fn reports(self, kind: EventKind, is_own_path: bool) -> bool {
        match self {
            WatchScope::Node => is_own_path && kind != EventKind::NodeChildrenChanged,
            WatchScope::Children => {
                is_own_path && matches!(kind, EventKind::NodeChildrenChanged | EventKind::NodeDeleted)
            }
            WatchScope::Subtree => kind != EventKind::NodeChildrenChanged,
        }
    }
}

impl EventSink {
    /// Returns whether the sink takes further events. If not, the caller drops it.
    fn deliver(&self, kind: EventKind, path: &str) -> bool {
        match self {
            EventSink::Once { .. } => false,
            EventSink::Each(events) => {
                let path = path.to_owned();
                events.try_send(WatchEvent { kind, path }).is_ok()
            }
        }
    }
}

impl ConnectionWatches {
    /// Adds a watch that the server has not confirmed yet.
    pub(crate) fn insert(&mut self, path: &str, scope: WatchScope, sink: EventSink) -> WatchId {
        self.last_number += 1;
        let id = WatchId {
            path: path.into(),
            number: self.last_number,
        };
        self.paths.entry(Arc::clone(&id.path)).or_default().push(WatchEntry {
            number: id.number,
            scope,
            is_armed: false,
            sink,
        });
        id
    }

    pub(crate) fn arm(&mut self, id: &WatchId) {
        let mut entries = self.paths.get_mut(&id.path).into_iter().flatten();
        if let Some(entry) = entries.find(|entry| entry.number == id.number) {
            entry.is_armed = true;
        }
    }

    /// Returns `false` if the watch has ended before.
    pub(crate) fn remove(&mut self, id: &WatchId) -> bool {
        self.retain(&id.path, |entry| entry.number != id.number)
    }

    pub(crate) fn is_watched(&self, path: &str) -> bool {
        self.paths.contains_key(path)
    }

    pub(crate) fn clear(&mut self) {
        self.paths = HashMap::new();
        self.observer = None;
    }

    /// Passes an event to the watches of its path and of the ancestors.
    pub(crate) fn dispatch(&mut self, kind: EventKind, path: &str) {
        self.observer.take_if(|observer| !observer.deliver(kind, path));
        for watched in std::iter::successors(Some(path), |path| parent(path)) {
            self.retain(watched, |entry| {
                let is_concerned = entry.is_armed && entry.scope.reports(kind, watched == path);
                !is_concerned || entry.sink.deliver(kind, path)
            });
        }
    }

    /// Returns whether an entry was removed.
    fn retain(&mut self, path: &str, keeps: impl FnMut(&WatchEntry) -> bool) -> bool {
        let Some(entries) = self.paths.get_mut(path) else {
            return false;
        };
        let before = entries.len();
        entries.retain(keeps);
        let after = entries.len();
        if after == 0 {
            self.paths.remove(path);
        }
        after < before
    }
}

fn parent(path: &str) -> Option<&str> {
    match path.rsplit_once('/')? {
        ("", "") => None,
        ("", _) => Some("/"),
        (parent, _) => Some(parent),
    }
}
