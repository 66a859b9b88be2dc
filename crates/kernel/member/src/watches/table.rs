//! Index of all watches, by path to find the observers of a change, and by observer to remove its watches
//! when it goes away.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use ahash::RandomState;

use super::{WatchEvent, WatchKind, WatchObserver, WatchStats};
use crate::limits::subscription_budget::{ClientShare, Reservation, ShareExceeded};
use crate::watches::wakeup::PendingWakeups;

pub(super) const KINDS: [WatchKind; 4] = [
    WatchKind::Data,
    WatchKind::Child,
    WatchKind::Persistent,
    WatchKind::Recursive,
];

/// Thousands of clients can leave together, and all requests wait for this table.
const MAX_REMOVED_AT_ONCE: usize = 20_000;

/// The memory of a watch besides its path.
const WATCH_BYTES: usize = 128;
/// A reservation changes in such steps, so that most watches need no lock of the budget.
const RESERVATION_STEP_BYTES: usize = 4096;

type RemainingWatches = std::collections::hash_map::IntoIter<Arc<str>, [bool; 4]>;

#[derive(Default)]
pub(super) struct WatchTable {
    paths: HashMap<Arc<str>, PathWatches, RandomState>,
    observers: Vec<Option<ObserverEntry>>,
    free_ids: Vec<u32>,
    /// Observers that have gone, with the watches that `paths` still contains. Their ids are not free yet.
    departed: Vec<(u32, RemainingWatches)>,
    /// Watches that were removed together with their observers since the last sweep.
    removed_at_once: usize,
    watches: usize,
    /// No watched path is longer. Dubbo watches directories, and the names in them are long to hash.
    max_path_bytes: usize,
    /// The number of recursive watches by the length of their path.
    recursive: BTreeMap<usize, usize>,
}

struct ObserverEntry {
    observer: Arc<dyn WatchObserver>,
    watches: HashMap<Arc<str>, [bool; 4], RandomState>,
    /// The size of the paths in `watches`.
    path_bytes: usize,
    reservation: Option<Reservation>,
}

/// Observers of one path by [`WatchKind`], each list sorted.
#[derive(Default)]
struct PathWatches([Vec<u32>; 4]);

impl WatchTable {
    /// Adds an observer and returns its id.
    pub(super) fn add_observer(&mut self, observer: Arc<dyn WatchObserver>) -> u32 {
        let entry = Some(ObserverEntry {
            observer,
            watches: HashMap::default(),
            path_bytes: 0,
            reservation: None,
        });
        match self.free_ids.pop() {
            Some(number) => {
                self.observers[number as usize] = entry;
                number
            }
            None => {
                self.observers.push(entry);
                self.observers.len() as u32 - 1
            }
        }
    }

    /// Removes an observer. If many go together, their watches stay without effect until [`Self::sweep`].
    pub(super) fn remove_observer(&mut self, number: u32) {
        let watches = self.observers[number as usize]
            .take()
            .map(|entry| entry.watches)
            .unwrap_or_default();
        let count = watches.len().min(MAX_REMOVED_AT_ONCE - self.removed_at_once);
        self.removed_at_once += count;
        self.departed.push((number, watches.into_iter()));
        self.remove_departed(count + 1);
    }

    /// Removes some watches of observers that have gone. Returns whether more are left.
    pub(super) fn sweep(&mut self) -> bool {
        self.remove_departed(1_000);
        if self.departed.is_empty() {
            self.removed_at_once = 0;
        }
        !self.departed.is_empty()
    }

    /// One step removes a path of an observer, or frees its id.
    fn remove_departed(&mut self, steps: usize) {
        for _ in 0..steps {
            let Some(&mut (number, ref mut watches)) = self.departed.last_mut() else {
                return;
            };
            let Some((path, kinds)) = watches.next() else {
                self.departed.pop();
                self.free_ids.push(number);
                continue;
            };
            for kind in KINDS.into_iter().filter(|kind| kinds[*kind as usize]) {
                self.remove_from_path(number, &path, kind);
            }
        }
    }

    pub(super) fn stats(&self) -> WatchStats {
        let entry = self.observers.iter().flatten();
        WatchStats {
            observers: entry.filter(|entry| !entry.watches.is_empty()).count(),
            paths: self.paths.len(),
            watches: self.watches,
        }
    }

    /// Calls `visit` for all watches of the kind [`WatchKind::Persistent`].
    pub(super) fn for_each_persistent(&self, mut visit: impl FnMut(&dyn WatchObserver, &str)) {
        for entry in self.observers.iter().flatten() {
            let paths = entry.watches.iter();
            for (path, _) in paths.filter(|(_, kinds)| kinds[WatchKind::Persistent as usize]) {
                visit(&*entry.observer, path);
            }
        }
    }

    /// The watched paths of an observer, with one flag for each [`WatchKind`].
    pub(super) fn watches_of(&self, number: u32) -> Option<&HashMap<Arc<str>, [bool; 4], RandomState>> {
        self.observers[number as usize].as_ref().map(|entry| &entry.watches)
    }

    /// Returns true if the path has a watch of any kind.
    pub(super) fn is_watched(&self, path: &str) -> bool {
        path.len() <= self.max_path_bytes && self.paths.contains_key(path)
    }

    /// Reserves memory for the watches of an observer and for one more path.
    pub(super) fn reserve(&mut self, number: u32, share: &ClientShare, path: &str) -> Result<(), ShareExceeded> {
        let Some(entry) = &mut self.observers[number as usize] else {
            return Ok(());
        };
        let needed = entry.path_bytes + path.len() + (entry.watches.len() + 1) * WATCH_BYTES;
        let reservation = entry.reservation.get_or_insert_with(|| share.empty_reservation());
        let is_suitable = (needed..needed + 2 * RESERVATION_STEP_BYTES).contains(&reservation.bytes());
        if is_suitable || entry.watches.contains_key(path) {
            return Ok(());
        }
        reservation.resize(needed.next_multiple_of(RESERVATION_STEP_BYTES))
    }

    pub(super) fn add(&mut self, number: u32, path: &str, kind: WatchKind) {
        // So clients that come and go cannot be faster than the sweeps.
        self.remove_departed(2);
        let Some(entry) = &mut self.observers[number as usize] else {
            return;
        };
        if let Some(kinds) = entry.watches.get_mut(path) {
            if std::mem::replace(&mut kinds[kind as usize], true) {
                return;
            }
        } else {
            let shared = match self.paths.get_key_value(path) {
                Some((shared, _)) => shared.clone(),
                None => Arc::from(path),
            };
            let mut kinds = [false; 4];
            kinds[kind as usize] = true;
            entry.watches.insert(shared.clone(), kinds);
            entry.path_bytes += path.len();
            self.paths.entry(shared).or_default();
            self.max_path_bytes = self.max_path_bytes.max(path.len());
        }
        if let Some(path_watches) = self.paths.get_mut(path) {
            let list = &mut path_watches.0[kind as usize];
            if let Err(at) = list.binary_search(&number) {
                list.insert(at, number);
                self.watches += 1;
                if kind == WatchKind::Recursive {
                    *self.recursive.entry(path.len()).or_default() += 1;
                }
            }
        }
    }

    pub(super) fn remove(&mut self, number: u32, path: &str, kind: WatchKind) -> bool {
        let Some(entry) = &mut self.observers[number as usize] else {
            return false;
        };
        let Some(kinds) = entry.watches.get_mut(path) else {
            return false;
        };
        if !std::mem::replace(&mut kinds[kind as usize], false) {
            return false;
        }
        if !kinds.contains(&true) {
            entry.watches.remove(path);
            entry.path_bytes -= path.len();
        }
        self.remove_from_path(number, path, kind);
        true
    }

    /// Removes a watch from the index by path.
    fn remove_from_path(&mut self, number: u32, path: &str, kind: WatchKind) {
        let Some(path_watches) = self.paths.get_mut(path) else {
            return;
        };
        let list = &mut path_watches.0[kind as usize];
        if let Ok(at) = list.binary_search(&number) {
            list.remove(at);
            self.watches -= 1;
            if kind == WatchKind::Recursive
                && let Some(count) = self.recursive.remove(&path.len())
                && count > 1
            {
                self.recursive.insert(path.len(), count - 1);
            }
        }
        if path_watches.0.iter().all(Vec::is_empty) {
            self.paths.remove(path);
        }
    }

    /// Removes and returns the observers with one-shot watches of this path.
    pub(super) fn take_one_shot(&mut self, path: &str, kind: WatchKind) -> Vec<u32> {
        let Some(path_watches) = self.paths.get_mut(path) else {
            return Vec::new();
        };
        let fired = std::mem::take(&mut path_watches.0[kind as usize]);
        if fired.is_empty() {
            return fired;
        }
        if path_watches.0.iter().all(Vec::is_empty) {
            self.paths.remove(path);
        }
        self.watches -= fired.len();
        for number in &fired {
            if let Some(entry) = &mut self.observers[*number as usize]
                && let Some(kinds) = entry.watches.get_mut(path)
            {
                kinds[kind as usize] = false;
                if !kinds.contains(&true) {
                    entry.watches.remove(path);
                    entry.path_bytes -= path.len();
                }
            }
        }
        fired
    }

    /// Appends the observers with persistent watches of this path to `receivers`.
    pub(super) fn collect(&self, receivers: &mut Vec<u32>, path: &str, kind: WatchKind) {
        if let Some(path_watches) = self.paths.get(path) {
            receivers.extend_from_slice(&path_watches.0[kind as usize]);
        }
    }

    /// Appends the observers with recursive watches of this path or of an ancestor to `receivers`. The server
    /// always has such a watch, so only the ancestors with the length of a watched path are looked up.
    pub(super) fn collect_recursive(&self, receivers: &mut Vec<u32>, path: &str) {
        for (length, _) in self.recursive.range(1..path.len() + 1) {
            if let Some((above, rest)) = path.split_at_checked(*length)
                && (rest.is_empty() || rest.starts_with('/') || above == "/")
            {
                self.collect(receivers, above, WatchKind::Recursive);
            }
        }
    }

    /// The observers whose watch of this kind, or whose persistent or recursive watch, covers `path`.
    pub(super) fn observers_of(&self, path: &str, kind: WatchKind) -> Vec<Arc<dyn WatchObserver>> {
        let mut numbers = Vec::new();
        self.collect(&mut numbers, path, kind);
        self.collect(&mut numbers, path, WatchKind::Persistent);
        self.collect_recursive(&mut numbers, path);
        numbers.sort_unstable();
        numbers.dedup();
        let entries = numbers
            .iter()
            .filter_map(|number| self.observers[*number as usize].as_ref());
        entries.map(|entry| entry.observer.clone()).collect()
    }

    pub(super) fn notify(&self, numbers: &[u32], event: &WatchEvent<'_>, wakeups: &mut PendingWakeups) {
        for number in numbers {
            if let Some(entry) = &self.observers[*number as usize] {
                entry.observer.notify(event, wakeups);
            }
        }
    }
}
