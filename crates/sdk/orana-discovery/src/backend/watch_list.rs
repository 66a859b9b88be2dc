//! The subscribers of a session, the lists that they need, and what each of them knows. Makes the
//! decisions for the session of a product. Does no I/O.
//!
//! A *source* is what a product can watch: a node of ZooKeeper, a service of Nacos. It has the URLs of one
//! interface and category. A subscriber is notified of an interface as soon as all its sources were read:
//! first of all categories, then of the changed ones. The lists are not filtered by group or version;
//! the policy does that.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::Arc;

use indexmap::IndexSet;
use orana_core::{Category, ServiceUrl};

use super::{ReadySender, SnapshotSender};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// Identifies a subscriber of this session.
pub(crate) type SubscriberId = u64;

/// The location of a source in the registry: its key, interface and category.
pub(crate) type SourceLocation<K> = (K, Arc<str>, Category);

/// The content of a source.
pub(crate) trait SourceList<K> {
    /// Whether the source exists. A missing one is an empty list.
    fn exists(&self) -> bool;

    /// The URLs, without duplicates.
    fn urls(&mut self) -> Arc<[ServiceUrl]>;

    /// Adds the invalid entries to `skipped`.
    fn add_skipped(&self, key: &K, skipped: &mut SkippedEntries);
}

/// All watches of one session.
pub(crate) struct WatchList<K, L> {
    sources: HashMap<K, Source<L>>,
    subscribers: BTreeMap<SubscriberId, Subscriber<K>>,
    next_id: SubscriberId,
    /// Interfaces about which subscribers must be notified, and the categories that are reported even if
    /// unchanged.
    changed: BTreeMap<(SubscriberId, Arc<str>), BTreeSet<Category>>,
    /// Subscribers whose first lists are incomplete.
    waiting: BTreeSet<SubscriberId>,
}

/// The sources to watch from now on, and those that no subscriber needs any more.
#[derive(Debug, PartialEq, Eq)]
#[must_use]
pub(crate) struct WatchDelta<K> {
    pub(crate) start: Vec<K>,
    pub(crate) stop: Vec<K>,
}

struct Source<L> {
    interface: Arc<str>,
    category: Category,
    subscribers: BTreeSet<SubscriberId>,
    /// Whether the source was read in this session. Otherwise its list is meaningless.
    read: bool,
    list: L,
}

struct Subscriber<K> {
    query: ServiceQuery,
    sender: SnapshotSender,
    ready: Option<ReadySender>,
    /// The first listing of names that counts for this subscriber; `None` if it needs no listing.
    min_listing: Option<u64>,
    names_known: bool,
    /// The number of its sources that were not read yet.
    unread: usize,
    /// Nearly always one, but a B-tree node has space for eleven values. The box keeps that space small.
    interfaces: BTreeMap<Arc<str>, Box<WatchedInterface<K>>>,
}

struct WatchedInterface<K> {
    /// The sources by category, sorted. A category that the client may not read has no entry.
    sources: BTreeMap<Category, Vec<K>>,
    /// The lists that the subscriber knows; `None` before its first notification.
    notified: Option<HashMap<Category, Arc<[ServiceUrl]>>>,
}

impl<K: Clone + Ord + Hash, L: SourceList<K>> WatchList<K, L> {
    /// Adds a subscriber. If the names of its services must be listed, `min_listing` is the number of the
    /// first listing that counts for it.
    pub(crate) fn add_subscriber(
        &mut self,
        query: ServiceQuery,
        sender: SnapshotSender,
        ready: ReadySender,
        min_listing: Option<u64>,
    ) -> SubscriberId {
        let id = self.next_id;
        self.next_id += 1;
        let mut interfaces = BTreeMap::new();
        if !query.any_interface() {
            interfaces.insert(Arc::clone(query.interface()), WatchedInterface::new(&query));
            self.changed.entry((id, Arc::clone(query.interface()))).or_default();
        }
        let subscriber = Subscriber {
            query,
            sender,
            ready: Some(ready),
            min_listing,
            names_known: min_listing.is_none(),
            unread: 0,
            interfaces,
        };
        self.subscribers.insert(id, subscriber);
        self.waiting.insert(id);
        id
    }

    /// Whether a subscriber needs the names of services.
    pub(crate) fn needs_names(&self) -> bool {
        self.subscribers
            .values()
            .any(|subscriber| subscriber.min_listing.is_some())
    }

    /// Applies a listing of names: `select` returns the sources that match a query.
    pub(crate) fn apply_listing(
        &mut self,
        number: u64,
        select: impl Fn(&ServiceQuery) -> Vec<SourceLocation<K>>,
        new_list: impl Fn() -> L,
    ) -> WatchDelta<K> {
        let mut delta = WatchDelta::default();
        let needs = |subscriber: &Subscriber<K>| subscriber.min_listing.is_some_and(|first| first <= number);
        for id in self.select_subscribers(needs) {
            let Some(subscriber) = self.subscribers.get_mut(&id) else {
                continue;
            };
            if !std::mem::replace(&mut subscriber.names_known, true) {
                for interface in subscriber.interfaces.keys() {
                    self.changed.entry((id, Arc::clone(interface))).or_default();
                }
            }
            let before = subscriber.source_keys();
            let selected = select(&subscriber.query);
            let keys: BTreeSet<K> = selected.iter().map(|(key, ..)| key.clone()).collect();
            for location in selected {
                self.watch(id, location, &new_list, &mut delta);
            }
            for key in before.difference(&keys) {
                self.unwatch(id, key, &mut delta);
            }
        }
        delta
    }

    /// Adds a source to a subscriber.
    pub(crate) fn watch(
        &mut self,
        id: SubscriberId,
        (key, interface, category): SourceLocation<K>,
        new_list: impl Fn() -> L,
        delta: &mut WatchDelta<K>,
    ) {
        let Some(subscriber) = self.subscribers.get_mut(&id) else {
            return;
        };
        let source = self.sources.entry(key.clone()).or_insert_with(|| {
            delta.start.push(key.clone());
            Source {
                interface: Arc::clone(&interface),
                category,
                subscribers: BTreeSet::new(),
                read: false,
                list: new_list(),
            }
        });
        if !source.subscribers.insert(id) {
            return;
        }
        match source.read {
            true => {
                self.changed.entry((id, Arc::clone(&interface))).or_default();
            }
            false => subscriber.unread += 1,
        }
        let watched = subscriber.interfaces.entry(interface);
        let watched = watched.or_insert_with(|| WatchedInterface::new(&subscriber.query));
        let keys = watched.sources.entry(category).or_default();
        if let Err(position) = keys.binary_search(&key) {
            keys.insert(position, key);
        }
    }

    /// Adds a source that was found after the last listing to all subscribers that follow a listing and
    /// want its category.
    pub(crate) fn source_found(&mut self, location: SourceLocation<K>, new_list: impl Fn() -> L) -> WatchDelta<K> {
        let mut delta = WatchDelta::default();
        let needs = |subscriber: &Subscriber<K>| {
            subscriber.min_listing.is_some() && subscriber.query.categories().contains(&location.2)
        };
        for id in self.select_subscribers(needs) {
            self.watch(id, location.clone(), &new_list, &mut delta);
        }
        delta
    }

    /// Whether a source has subscribers.
    pub(crate) fn is_watched(&self, key: &K) -> bool {
        self.sources.contains_key(key)
    }

    /// The content of a source, if it is watched.
    pub(crate) fn list_mut(&mut self, key: &K) -> Option<&mut L> {
        Some(&mut self.sources.get_mut(key)?.list)
    }

    /// The content of a source, if it was read.
    pub(crate) fn known_list(&self, key: &K) -> Option<&L> {
        let source = self.sources.get(key).filter(|source| source.read)?;
        Some(&source.list)
    }

    /// The complete list of a source was read. With `report`, subscribers are notified even if it is
    /// unchanged, because it is fresh.
    pub(crate) fn list_read(&mut self, key: &K, report: bool) {
        let Some(source) = self.sources.get_mut(key) else {
            return;
        };
        let first = !std::mem::replace(&mut source.read, true);
        for id in &source.subscribers {
            let categories = self.changed.entry((*id, Arc::clone(&source.interface))).or_default();
            if report {
                categories.insert(source.category);
            }
            if first && let Some(subscriber) = self.subscribers.get_mut(id) {
                subscriber.unread = subscriber.unread.saturating_sub(1);
            }
        }
    }

    /// The client may not read a source. Subscribers of exactly this source fail with `error`. Those that
    /// follow a listing continue without it.
    pub(crate) fn source_rejected(&mut self, key: &K, error: &RegistryError) -> WatchDelta<K> {
        let mut delta = WatchDelta::default();
        let Some(source) = self.sources.get(key) else {
            return delta;
        };
        let (interface, category) = (Arc::clone(&source.interface), source.category);
        for id in source.subscribers.clone() {
            let subscriber = self.subscribers.get(&id);
            if subscriber.is_none_or(|subscriber| subscriber.min_listing.is_none()) {
                delta.extend(self.fail(vec![id], error));
                continue;
            }
            self.unwatch(id, key, &mut delta);
            let subscriber = self.subscribers.get_mut(&id);
            if let Some(watched) = subscriber.and_then(|subscriber| subscriber.interfaces.get_mut(&interface))
                && watched.sources.get(&category).is_some_and(Vec::is_empty)
            {
                watched.sources.remove(&category);
            }
        }
        delta
    }

    /// Fails the subscribers that still wait for their first lists.
    pub(crate) fn fail_waiting(&mut self, error: &RegistryError) -> WatchDelta<K> {
        let waiting = self.waiting.iter().copied().collect();
        self.fail(waiting, error)
    }

    /// A listing of names has failed. Fails the subscribers that still wait for one, or with `all` also
    /// those that know an earlier one.
    pub(crate) fn listing_failed(&mut self, error: &RegistryError, all: bool) -> WatchDelta<K> {
        let concerned =
            |subscriber: &Subscriber<K>| subscriber.min_listing.is_some() && (all || !subscriber.names_known);
        self.fail(self.select_subscribers(concerned), error)
    }

    /// Removes subscribers that have dropped their receiver.
    pub(crate) fn remove_closed(&mut self) -> WatchDelta<K> {
        let mut delta = WatchDelta::default();
        for id in self.select_subscribers(|subscriber| subscriber.sender.is_closed()) {
            self.remove_subscriber(id, &mut delta);
        }
        delta
    }

    /// Notifies subscribers of all changes since the last call.
    pub(crate) fn notify(&mut self) {
        for ((id, interface), report) in std::mem::take(&mut self.changed) {
            self.notify_interface(id, &interface, &report);
        }
        self.waiting.retain(|id| {
            let Some(subscriber) = self.subscribers.get_mut(id) else {
                return false;
            };
            let complete = subscriber.names_known && subscriber.unread == 0;
            if complete && let Some(ready) = subscriber.ready.take() {
                // The caller may have stopped waiting.
                let _ = ready.send(Ok(()));
            }
            !complete
        });
    }

    /// All watched sources.
    pub(crate) fn keys(&self) -> impl ExactSizeIterator<Item = &K> {
        self.sources.keys()
    }

    /// The content of all watched sources.
    pub(crate) fn lists(&self) -> impl Iterator<Item = (&K, &L)> {
        self.sources.iter().map(|(key, source)| (key, &source.list))
    }

    fn select_subscribers(&self, predicate: impl Fn(&Subscriber<K>) -> bool) -> Vec<SubscriberId> {
        let selected = self.subscribers.iter().filter(|(_, subscriber)| predicate(subscriber));
        selected.map(|(id, _)| *id).collect()
    }

    fn fail(&mut self, subscribers: Vec<SubscriberId>, error: &RegistryError) -> WatchDelta<K> {
        let mut delta = WatchDelta::default();
        for id in subscribers {
            let subscriber = self.subscribers.get_mut(&id);
            if let Some(ready) = subscriber.and_then(|subscriber| subscriber.ready.take()) {
                // The caller may have stopped waiting.
                let _ = ready.send(Err(error.clone()));
            }
            self.remove_subscriber(id, &mut delta);
        }
        delta
    }

    fn remove_subscriber(&mut self, id: SubscriberId, delta: &mut WatchDelta<K>) {
        self.waiting.remove(&id);
        if let Some(subscriber) = self.subscribers.remove(&id) {
            for key in subscriber.source_keys() {
                self.release_source(id, &key, delta);
            }
        }
    }

    /// Removes a source from a subscriber.
    fn unwatch(&mut self, id: SubscriberId, key: &K, delta: &mut WatchDelta<K>) {
        if let Some(source) = self.sources.get(key)
            && let Some(subscriber) = self.subscribers.get_mut(&id)
            && let Some(watched) = subscriber.interfaces.get_mut(&source.interface)
            && let Some(keys) = watched.sources.get_mut(&source.category)
            && let Ok(position) = keys.binary_search(key)
        {
            keys.remove(position);
            if !source.read {
                subscriber.unread = subscriber.unread.saturating_sub(1);
            }
            self.changed.entry((id, Arc::clone(&source.interface))).or_default();
        }
        self.release_source(id, key, delta);
    }

    fn release_source(&mut self, id: SubscriberId, key: &K, delta: &mut WatchDelta<K>) {
        if let Some(source) = self.sources.get_mut(key) {
            source.subscribers.remove(&id);
            if source.subscribers.is_empty() {
                self.sources.remove(key);
                delta.stop.push(key.clone());
            }
        }
    }

    /// Notifies a subscriber about an interface: of all categories the first time, then of the changed
    /// ones and of those in `report`.
    fn notify_interface(&mut self, id: SubscriberId, interface: &Arc<str>, report: &BTreeSet<Category>) {
        let subscriber = self.subscribers.get_mut(&id);
        let Some(subscriber) = subscriber.filter(|subscriber| subscriber.names_known) else {
            return;
        };
        let Some(watched) = subscriber.interfaces.get_mut(interface) else {
            return;
        };
        let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
        let mut exists = !subscriber.query.any_interface();
        let mut lists = Vec::new();
        for category in subscriber.query.categories() {
            let Some(keys) = watched.sources.get(category) else {
                continue;
            };
            let mut parts = Vec::new();
            for key in keys {
                let Some(source) = self.sources.get_mut(key).filter(|source| source.read) else {
                    return;
                };
                exists |= source.list.exists();
                parts.push(source.list.urls());
                // The subscriber keeps only the newest count of invalid entries, so count all categories.
                source.list.add_skipped(key, &mut snapshot.skipped);
            }
            lists.push((*category, merge(&parts)));
        }
        let is_gone = subscriber.query.any_interface() && watched.sources.values().all(Vec::is_empty);
        if exists || watched.notified.is_some() {
            let first = watched.notified.is_none();
            let notified = watched.notified.get_or_insert_default();
            for (category, urls) in lists {
                if first || report.contains(&category) || notified.get(&category) != Some(&urls) {
                    notified.insert(category, Arc::clone(&urls));
                    snapshot.set(category, urls);
                }
            }
            if !snapshot.categories.is_empty() {
                subscriber.sender.send(snapshot);
            }
        }
        if is_gone {
            // If the interface returns, it counts as a new one.
            subscriber.interfaces.remove(interface);
        }
    }
}

impl<K: Clone + Ord> Subscriber<K> {
    fn source_keys(&self) -> BTreeSet<K> {
        let interfaces = self.interfaces.values();
        let keys = interfaces.flat_map(|watched| watched.sources.values().flatten());
        keys.cloned().collect()
    }
}

impl<K> WatchedInterface<K> {
    fn new(query: &ServiceQuery) -> Box<WatchedInterface<K>> {
        let categories = query.categories().iter();
        Box::new(WatchedInterface {
            sources: categories.map(|category| (*category, Vec::new())).collect(),
            notified: None,
        })
    }
}

/// The URLs of several lists, without duplicates. A single list is shared.
fn merge(lists: &[Arc<[ServiceUrl]>]) -> Arc<[ServiceUrl]> {
    match lists {
        [] => Arc::default(),
        [only] => Arc::clone(only),
        several => {
            let urls: IndexSet<&ServiceUrl> = several.iter().flat_map(|urls| urls.iter()).collect();
            urls.into_iter().cloned().collect()
        }
    }
}

impl<K, L> Default for WatchList<K, L> {
    fn default() -> WatchList<K, L> {
        WatchList {
            sources: HashMap::new(),
            subscribers: BTreeMap::new(),
            next_id: 0,
            changed: BTreeMap::new(),
            waiting: BTreeSet::new(),
        }
    }
}

impl<K> Default for WatchDelta<K> {
    fn default() -> WatchDelta<K> {
        WatchDelta {
            start: Vec::new(),
            stop: Vec::new(),
        }
    }
}

impl<K> WatchDelta<K> {
    fn extend(&mut self, more: WatchDelta<K>) {
        self.start.extend(more.start);
        self.stop.extend(more.stop);
    }
}
