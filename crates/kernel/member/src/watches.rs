//! Watches on paths. A change of the tree is turned into events, and each event is queued to its
//! observers while the state is still locked exclusively. So no response can reflect a change before the
//! event is queued. Encoding events and checking read permission is up to the observers.

mod busy_directories;
mod dispatch;
pub(crate) mod fan_out;
mod table;
#[cfg(test)]
mod tests;
pub(crate) mod wakeup;

use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_state::{SharedAcl, State, TreeChange, Zxid};

use self::busy_directories::BusyDirectories;
use self::table::{KINDS, WatchTable};
use crate::limits::subscription_budget::{ClientShare, ShareExceeded};
use crate::pacing::PushPacer;
use crate::runtime::panic_policy::Mutex;
use crate::watches::wakeup::PendingWakeups;

/// What a watch reports, and whether it fires once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(usize)]
pub enum WatchKind {
    /// One-shot: creation, deletion or new data of the node.
    Data = 0,
    /// One-shot: change of the list of children, or deletion of the node.
    Child = 1,
    /// Persistent: the events of `Data` and `Child`.
    Persistent = 2,
    /// Persistent: creation, deletion and new data of the node and of all its descendants.
    Recursive = 3,
}

/// The kind of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WatchEventKind {
    /// The node was created.
    Created,
    /// The node was deleted.
    Deleted,
    /// The node's data was set.
    DataChanged,
    /// The node's list of children changed.
    ChildrenChanged,
}

/// An event for one observer.
#[derive(Clone, Copy, Debug)]
pub struct WatchEvent<'a> {
    /// The command that caused the event.
    pub zxid: Zxid,
    /// The kind of change.
    pub kind: WatchEventKind,
    /// The path of the changed node.
    pub path: &'a str,
    /// The access control list that decides whether the receiver may see the event; `None` if everyone
    /// may.
    pub acl: Option<&'a SharedAcl>,
    /// The event may be delayed until this time, to coalesce it with further events of the same
    /// directory. `None`: deliver at once.
    pub hold_until: Option<Instant>,
}

/// Receives events. Called while the state is locked: implementations must only queue them.
pub trait WatchObserver: Any + Send + Sync {
    /// Queues the event.
    fn notify(&self, event: &WatchEvent<'_>, wakeups: &mut PendingWakeups);
}

/// Numbers of watches, watched paths and observers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchStats {
    /// Observers with at least one watch.
    pub observers: usize,
    /// Watched paths.
    pub paths: usize,
    /// Watches; one path can have several.
    pub watches: usize,
}

/// All watches of a member.
pub(crate) struct WatchRegistry {
    table: Mutex<WatchTable>,
    /// Lock order: the table first.
    busy: Mutex<BusyDirectories>,
    pub(crate) pacer: Arc<PushPacer>,
}

/// The watches of one observer. Dropping it removes all of them.
pub struct WatchHandle {
    watches: Arc<WatchRegistry>,
    observer_id: u32,
}

impl Default for WatchRegistry {
    /// Delays no event.
    fn default() -> WatchRegistry {
        WatchRegistry::new(Duration::ZERO)
    }
}

impl WatchRegistry {
    pub(crate) fn new(max_push_delay: Duration) -> WatchRegistry {
        let pacer = Arc::new(PushPacer::new(max_push_delay));
        WatchRegistry {
            table: Mutex::default(),
            busy: Mutex::new(BusyDirectories::new(pacer.clone())),
            pacer,
        }
    }

    pub(crate) fn register(self: &Arc<Self>, observer: Arc<dyn WatchObserver>) -> WatchHandle {
        let number = self.table.lock().add_observer(observer);
        WatchHandle {
            watches: self.clone(),
            observer_id: number,
        }
    }

    /// Notifies the observers of all changes, in the order of the changes.
    pub(crate) fn dispatch(&self, state: &State, changes: &[TreeChange], now: Instant, wakeups: &mut PendingWakeups) {
        if changes.is_empty() {
            return;
        }
        let mut table = self.table.lock();
        let mut busy = self.busy.lock();
        for change in changes {
            dispatch::dispatch(&mut table, &mut busy, state, change, now, wakeups);
        }
    }

    /// The state was replaced. Reports a change of every path with a persistent watch, because its observer
    /// may have missed some.
    pub(crate) fn report_all(&self, zxid: Zxid, wakeups: &mut PendingWakeups) {
        self.table.lock().for_each_persistent(|observer, path| {
            let event = WatchEvent {
                zxid,
                kind: WatchEventKind::ChildrenChanged,
                path,
                acl: None,
                hold_until: None,
            };
            observer.notify(&event, wakeups);
        });
    }

    /// Forgets directories without recent events.
    pub(crate) fn prune(&self, now: Instant) {
        self.busy.lock().prune(now);
    }

    /// Removes the watches of observers that have gone, in short steps until `deadline`.
    pub(crate) async fn sweep(&self, deadline: Instant) {
        while self.table.lock().sweep() && Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// The observers of type `T` whose watch of this kind, or whose persistent watch, covers `path`.
    pub(crate) fn observers_of<T: WatchObserver>(&self, path: &str, kind: WatchKind) -> Vec<Arc<T>> {
        let observers = self.table.lock().observers_of(path, kind);
        let downcast = |observer: Arc<dyn Any + Send + Sync>| observer.downcast().ok();
        observers
            .into_iter()
            .filter_map(|observer| downcast(observer))
            .collect()
    }

    /// Counts watches, watched paths and observers.
    pub(crate) fn stats(&self) -> WatchStats {
        self.table.lock().stats()
    }
}

impl WatchHandle {
    /// Adds a watch. Adding the same watch twice has no further effect.
    pub fn add(&self, path: &str, kind: WatchKind) {
        self.watches.table.lock().add(self.observer_id, path, kind);
    }

    /// As [`WatchHandle::add`], within the share of a client. All calls must pass the same share.
    ///
    /// # Errors
    /// If the client has reached its share.
    pub fn add_within(&self, share: &ClientShare, path: &str, kind: WatchKind) -> Result<(), ShareExceeded> {
        let mut table = self.watches.table.lock();
        table.reserve(self.observer_id, share, path)?;
        table.add(self.observer_id, path, kind);
        Ok(())
    }

    /// Removes the watch of this kind, or the watches of all kinds. Returns false if there was none.
    pub fn remove(&self, path: &str, kind: Option<WatchKind>) -> bool {
        let mut table = self.watches.table.lock();
        let kinds = KINDS.into_iter().filter(|each| kind.is_none_or(|kind| kind == *each));
        kinds.filter(|kind| table.remove(self.observer_id, path, *kind)).count() > 0
    }

    /// Returns true if this path has a watch of this kind, or of any kind.
    pub fn contains(&self, path: &str, kind: Option<WatchKind>) -> bool {
        let table = self.watches.table.lock();
        let watches = table.watches_of(self.observer_id).and_then(|watches| watches.get(path));
        watches.is_some_and(|watches| kind.map_or(watches.contains(&true), |kind| watches[kind as usize]))
    }

    /// Number of watched paths.
    pub fn len(&self) -> usize {
        let table = self.watches.table.lock();
        table.watches_of(self.observer_id).map_or(0, |watches| watches.len())
    }

    /// Returns true if no path is watched.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The watched paths, sorted.
    pub fn paths(&self) -> Vec<Arc<str>> {
        let table = self.watches.table.lock();
        let watches = table.watches_of(self.observer_id);
        let mut paths: Vec<_> = watches
            .into_iter()
            .flat_map(|watches| watches.keys().cloned())
            .collect();
        paths.sort_unstable();
        paths
    }
}

impl Drop for WatchHandle {
    fn drop(&mut self) {
        self.watches.table.lock().remove_observer(self.observer_id);
    }
}
