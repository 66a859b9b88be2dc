//! Publishes query results: holds all active queries with their newest results, and updates them in one
//! task when the tree changes.
//!
//! ```text
//!  change ─▶ ChangedPaths (records the path while the state is locked) ─▶ ListPublisher::run
//!         ─▶ WatchedInterface ─▶ QueryResult ─▶ ClientSubscription::enqueue
//! ```
//!
//! Changes in quick succession produce one result. Slow subscribers receive only the newest one.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use orana_core::registry::tree;
use orana_core::{UrlPool, percent};
use orana_member::panic_policy::Mutex;
use orana_member::{MemberHandle, PendingWakeups, WatchEvent, WatchHandle, WatchKind, WatchObserver};
use tokio::sync::Notify;

use crate::directory::CategoryDirectory;
use crate::layout;
use crate::notify_list::NotifyList;
use crate::query::SubscriptionQuery;
use crate::subscription::ClientSubscription;

/// Time for which changes are collected before results are updated.
const COALESCE_DELAY: Duration = Duration::from_millis(20);

/// All queries of the protocol adapter.
pub struct ListPublisher {
    member: MemberHandle,
    pool: UrlPool,
    changes: Arc<ChangedPaths>,
    watcher: WatchHandle,
    table: Mutex<SubscriptionTable>,
}

#[derive(Default)]
struct SubscriptionTable {
    /// Watched interfaces by name.
    interfaces: HashMap<Arc<str>, Arc<WatchedInterface>>,
    /// Wildcard subscriptions by id.
    wildcards: BTreeMap<u64, WildcardSubscriber>,
}

/// A subscription to all interfaces, with the interfaces that it is attached to.
struct WildcardSubscriber {
    query: SubscriptionQuery,
    subscription: Arc<ClientSubscription>,
    services: HashSet<Arc<str>>,
}

/// An interface with at least one query. If both locks are needed, [`SubscriptionTable`] is locked first.
struct WatchedInterface {
    service: Arc<str>,
    queries: Mutex<InterfaceQueries>,
}

#[derive(Default)]
struct InterfaceQueries {
    directories: HashMap<Arc<str>, CategoryDirectory>,
    results: HashMap<SubscriptionQuery, QueryResult>,
}

/// A query's newest result with its subscribers.
struct QueryResult {
    list: Arc<NotifyList>,
    subscribers: BTreeMap<u64, Arc<ClientSubscription>>,
}

/// Paths changed since the last update. Only watched paths are recorded, so the size is bounded.
#[derive(Default)]
struct ChangedPaths {
    paths: Mutex<HashSet<Arc<str>>>,
    wakeup: Notify,
}

impl WatchObserver for ChangedPaths {
    fn notify(&self, event: &WatchEvent<'_>, _: &mut PendingWakeups) {
        let mut paths = self.paths.lock();
        if !paths.contains(event.path) {
            paths.insert(event.path.into());
            drop(paths);
            self.wakeup.notify_one();
        }
    }
}

impl ListPublisher {
    /// Creates a publisher without queries.
    pub(crate) fn new(member: MemberHandle) -> ListPublisher {
        let changes = Arc::new(ChangedPaths::default());
        let watcher = member.register_observer(changes.clone());
        ListPublisher {
            member,
            pool: UrlPool::new(),
            changes,
            watcher,
            table: Mutex::default(),
        }
    }

    /// Delivers the current result to the subscription, and a new one after each change.
    pub(crate) fn subscribe(&self, query: &SubscriptionQuery, subscription: &Arc<ClientSubscription>) {
        if query.is_wildcard() {
            let wildcard = WildcardSubscriber {
                query: query.clone(),
                subscription: subscription.clone(),
                services: HashSet::new(),
            };
            {
                let mut table = self.table.lock();
                // Keep the table locked, otherwise the last wildcard subscriber that leaves at the same
                // time would remove this watch.
                self.watcher.add(layout::ROOT, WatchKind::Persistent);
                table.wildcards.insert(subscription.id, wildcard);
            }
            // There may be many interfaces. `run` attaches them, and the client does not wait.
            self.changes.insert(layout::ROOT);
        } else {
            self.attach(&mut self.table.lock(), query, subscription);
        }
    }

    /// Removes a subscription.
    pub(crate) fn unsubscribe(&self, query: &SubscriptionQuery, number: u64) {
        let mut table = self.table.lock();
        if !query.is_wildcard() {
            return self.detach(&mut table, query, number);
        }
        let Some(wildcard) = table.wildcards.remove(&number) else {
            return;
        };
        if table.wildcards.is_empty() {
            self.watcher.remove(layout::ROOT, None);
        }
        for service in wildcard.services {
            self.detach(&mut table, &wildcard.query.for_interface(&service), number);
        }
    }

    /// Returns the current result of a query without subscribing.
    pub(crate) fn lookup(&self, query: &SubscriptionQuery) -> Vec<Arc<NotifyList>> {
        let services = if query.is_wildcard() {
            self.services()
        } else {
            vec![query.interface().clone()]
        };
        let about = |service: Arc<str>| {
            let query = query.for_interface(&service);
            let mut queries = InterfaceQueries::default();
            let categories = query.categories().iter().cloned();
            queries.directories = categories.map(|category| (category, Default::default())).collect();
            queries.refresh(&self.member, &self.pool, &service);
            Arc::new(queries.compute(&service, &query))
        };
        services.into_iter().map(about).collect()
    }

    /// Updates results after changes. Runs forever.
    pub(crate) async fn run(&self) {
        loop {
            self.changes.wakeup.notified().await;
            tokio::time::sleep(COALESCE_DELAY).await;
            let paths = std::mem::take(&mut *self.changes.paths.lock());
            let root_changed = paths.contains(layout::ROOT);
            if root_changed {
                self.attach_new_interfaces().await;
            }
            let services: HashSet<String> = paths
                .iter()
                .filter_map(|path| tree::interface_in_path(layout::ROOT, path))
                .collect();
            for service in services {
                let interface = self.table.lock().interfaces.get(&*service).cloned();
                if let Some(interface) = interface {
                    let mut queries = interface.queries.lock();
                    if queries.refresh(&self.member, &self.pool, &interface.service) {
                        queries.publish(&interface.service);
                    }
                }
                // Thousands of interfaces must not block the other tasks of this thread.
                tokio::task::yield_now().await;
            }
            // Only now: the subscribers have received the empty results of removed interfaces.
            if root_changed {
                self.detach_removed_interfaces();
            }
        }
    }

    /// Number of distinct queries.
    pub fn query_count(&self) -> usize {
        let table = self.table.lock();
        let interfaces = table.interfaces.values();
        interfaces.map(|interface| interface.queries.lock().results.len()).sum()
    }

    fn attach(&self, table: &mut SubscriptionTable, query: &SubscriptionQuery, subscription: &Arc<ClientSubscription>) {
        let service = query.interface();
        let interface = table.interfaces.entry(service.clone()).or_insert_with(|| {
            Arc::new(WatchedInterface {
                service: service.clone(),
                queries: Mutex::default(),
            })
        });
        let mut queries = interface.queries.lock();
        for category in query.categories() {
            if !queries.directories.contains_key(category) {
                // Set the watch before reading, otherwise a change in between would be missed.
                let path = layout::category_path(service, category);
                self.watcher.add(&path, WatchKind::Persistent);
                queries
                    .directories
                    .insert(category.clone(), CategoryDirectory::default());
            }
        }
        if queries.refresh(&self.member, &self.pool, service) {
            queries.publish(service);
        }
        let newest = match queries.results.get(query) {
            Some(result) => result.list.clone(),
            None => Arc::new(queries.compute(service, query)),
        };
        let result = queries.results.entry(query.clone()).or_insert_with(|| QueryResult {
            list: newest.clone(),
            subscribers: BTreeMap::new(),
        });
        result.subscribers.insert(subscription.id, subscription.clone());
        subscription.enqueue(&newest);
    }

    fn detach(&self, table: &mut SubscriptionTable, query: &SubscriptionQuery, number: u64) {
        let Some(interface) = table.interfaces.get(query.interface()).cloned() else {
            return;
        };
        let mut queries = interface.queries.lock();
        if let Some(result) = queries.results.get_mut(query) {
            result.subscribers.remove(&number);
            if result.subscribers.is_empty() {
                queries.results.remove(query);
            }
        }
        if queries.results.is_empty() {
            table.interfaces.remove(query.interface());
            for category in queries.directories.keys() {
                let path = layout::category_path(&interface.service, category);
                self.watcher.remove(&path, None);
            }
        }
    }

    /// Attaches wildcard subscriptions to new interfaces.
    async fn attach_new_interfaces(&self) {
        for service in self.services() {
            {
                let mut table = self.table.lock();
                let numbers: Vec<u64> = table.wildcards.keys().copied().collect();
                for number in numbers {
                    let Some(wildcard) = table.wildcards.get_mut(&number) else {
                        continue;
                    };
                    if !wildcard.services.insert(service.clone()) {
                        continue;
                    }
                    let query = wildcard.query.for_interface(&service);
                    let subscription = wildcard.subscription.clone();
                    self.attach(&mut table, &query, &subscription);
                }
            }
            tokio::task::yield_now().await;
        }
    }

    /// Detaches wildcard subscriptions from interfaces without a node, otherwise memory would grow with
    /// each interface that ever existed.
    fn detach_removed_interfaces(&self) {
        let there: HashSet<Arc<str>> = self.services().into_iter().collect();
        let mut table = self.table.lock();
        let mut left = Vec::new();
        for (number, wildcard) in &mut table.wildcards {
            let (query, subscription) = (&wildcard.query, &wildcard.subscription);
            wildcard.services.retain(|service| {
                let stays = there.contains(service);
                if !stays {
                    subscription.forget_interface(service);
                    left.push((*number, query.clone(), service.clone()));
                }
                stays
            });
        }
        for (number, query, service) in left {
            self.detach(&mut table, &query.for_interface(&service), number);
        }
    }

    /// Returns all interfaces. Other nodes below the root are included, but they have
    /// no category directories.
    fn services(&self) -> Vec<Arc<str>> {
        let named = |name: &str| -> Option<Arc<str>> {
            let interface = tree::interface_of_node(name)?;
            // Skip names that are not percent-encoded like a registry would, because a lookup would not
            // find them again.
            (percent::encode(&interface) == name && interface != "*").then(|| interface.into())
        };
        self.member.read(|state| {
            let root = state.node(layout::ROOT);
            let children = root.into_iter().flat_map(|root| root.children());
            children.filter_map(|child| named(&child.name())).collect()
        })
    }
}

impl ChangedPaths {
    fn insert(&self, path: &str) {
        self.paths.lock().insert(path.into());
        self.wakeup.notify_one();
    }
}

impl InterfaceQueries {
    /// Reads all category directories again. Returns whether one has changed.
    fn refresh(&mut self, member: &MemberHandle, pool: &UrlPool, service: &str) -> bool {
        let mut changed = false;
        for (category, directory) in &mut self.directories {
            changed |= directory.refresh(member, pool, &layout::category_path(service, category));
        }
        changed
    }

    /// Computes all results again and queues those that differ.
    fn publish(&mut self, service: &Arc<str>) {
        let mut results = std::mem::take(&mut self.results);
        for (query, result) in &mut results {
            let list = self.compute(service, query);
            if list != *result.list {
                result.list = Arc::new(list);
                for subscription in result.subscribers.values() {
                    subscription.enqueue(&result.list);
                }
            }
        }
        self.results = results;
    }

    fn compute(&self, service: &Arc<str>, query: &SubscriptionQuery) -> NotifyList {
        let (mut registered, mut empty) = (Vec::new(), Vec::new());
        for category in query.categories() {
            let before = registered.len();
            if let Some(directory) = self.directories.get(category) {
                registered.extend(query.matching(directory.urls()).cloned());
            }
            if registered.len() == before {
                empty.extend(query.empty_url(category));
            }
        }
        NotifyList::new(service.clone(), registered, empty)
    }
}
