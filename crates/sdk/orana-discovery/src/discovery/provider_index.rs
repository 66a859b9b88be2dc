//! The subscribers of a session, and what they need: interface ─▶ applications ─▶ instances ─▶
//! documents. Makes the decisions for `discovery_loop.rs`. Does no I/O and reads no clock.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use orana_core::{Category, ServiceUrl, UrlPool};
use orana_wire::discovery::{ApplicationNames, MetadataInfo};
use tokio::time::Instant;

use super::application_state::{ApplicationState, DocumentRequest};
use super::instance_store::InstanceList;
use crate::backend::{ReadySender, SnapshotSender};
use crate::error::RegistryError;
use crate::metadata_connector::MetadataConnector;
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// How long a source is watched without a subscriber. A subscriber that returns finds everything known.
const IDLE_TIME: Duration = Duration::from_secs(30);

/// How long the first list waits for further documents once it has a provider.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// What can be watched.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum DiscoverySource {
    /// The names of all applications.
    AllApplications,
    /// The names of the applications that provide an interface.
    Mapping(Arc<str>),
    /// The instances of an application.
    Instances(Arc<str>),
}

/// The sources to watch from now on, and those that are no longer needed.
#[derive(Debug, Default, PartialEq, Eq)]
#[must_use]
pub(super) struct SourceDelta {
    pub(super) start: Vec<DiscoverySource>,
    pub(super) stop: Vec<DiscoverySource>,
}

/// All subscribers and their sources.
pub(super) struct ProviderIndex {
    pool: UrlPool,
    subscribers: Vec<Subscriber>,
    /// The watched sources. The time is the end of the last subscriber.
    sources: HashMap<DiscoverySource, Option<Instant>>,
    /// The applications that `AllApplications` and `Mapping` sources name.
    names: HashMap<DiscoverySource, Vec<Arc<str>>>,
    applications: HashMap<Arc<str>, ApplicationState>,
    /// How the subscribers of each application reach its metadata service; `None` stands for the connectors of the
    /// backend. An application without subscribers keeps its entry, so that it is not read without TLS meanwhile.
    connectors: HashMap<Arc<str>, Vec<Option<MetadataConnector>>>,
    /// Sources whose subscribers may need a notification.
    changed: HashSet<DiscoverySource>,
}

struct Subscriber {
    query: ServiceQuery,
    sender: SnapshotSender,
    /// Present until the first lists were sent.
    ready: Option<ReadySender>,
    /// When the first lists are sent although documents are missing.
    grace_end: Option<Instant>,
    /// The last snapshot of each interface.
    sent: BTreeMap<Arc<str>, ServiceSnapshot>,
}

impl ProviderIndex {
    pub(super) fn new() -> ProviderIndex {
        ProviderIndex {
            pool: UrlPool::new(),
            subscribers: Vec::new(),
            sources: HashMap::new(),
            names: HashMap::new(),
            applications: HashMap::new(),
            connectors: HashMap::new(),
            changed: HashSet::new(),
        }
    }

    /// Adds a subscriber. `ready` gets a response with its first lists.
    pub(super) fn add_subscriber(&mut self, query: ServiceQuery, sender: SnapshotSender, ready: ReadySender) {
        self.subscribers.push(Subscriber {
            query,
            sender,
            ready: Some(ready),
            grace_end: None,
            sent: BTreeMap::new(),
        });
    }

    /// Applies the names of the applications behind a source. Dubbo never removes a name from a mapping, so a
    /// missing one is the mistake of an operator and stays in use.
    pub(super) fn set_names(&mut self, source: DiscoverySource, names: &ApplicationNames) {
        let known = self.names.entry(source.clone()).or_default();
        let count = known.len();
        for name in names.iter() {
            if !known.iter().any(|known| &**known == name) {
                known.push(name.into());
            }
        }
        if known.len() > count {
            self.changed.insert(source);
        }
    }

    /// Applies the instances of an application. Returns an instance without a revision that deserves a
    /// warning.
    pub(super) fn set_instances(
        &mut self,
        application: &Arc<str>,
        list: Arc<InstanceList>,
        now: Instant,
    ) -> Option<String> {
        let state = self.applications.entry(Arc::clone(application)).or_default();
        let lacking = state.set_instances(list, now);
        self.changed.insert(DiscoverySource::Instances(Arc::clone(application)));
        // The list of all applications also has servers that are no Dubbo applications.
        let expects_services = |subscriber: &Subscriber| {
            let needed = subscriber.applications(&self.names).unwrap_or_default();
            !subscriber.query.any_interface() && needed.contains(application)
        };
        lacking.filter(|_| self.subscribers.iter().any(expects_services))
    }

    /// A source cannot be read now. Subscribers that wait for it get the error and can try again.
    pub(super) fn source_failed(&mut self, source: &DiscoverySource, error: &RegistryError) {
        let names = &self.names;
        self.subscribers.retain_mut(|subscriber| {
            let is_waiting = subscriber.ready.is_some() && subscriber.sources(names).any(|one| one == *source);
            if let Some(ready) = subscriber.ready.take_if(|_| is_waiting) {
                // The caller may have stopped waiting.
                let _ = ready.send(Err(error.clone()));
            }
            !is_waiting
        });
    }

    /// The session has ended, and with it all subscriptions. Instances and documents stay known. So do
    /// mappings, which only grow: the next lists must not wait for a metadata report that is down.
    pub(super) fn session_closed(&mut self) {
        self.subscribers.clear();
        self.names
            .retain(|source, _| matches!(source, DiscoverySource::Mapping(_)));
        self.applications
            .values_mut()
            .for_each(ApplicationState::session_closed);
    }

    /// Decides which sources to watch. Call it after every change.
    pub(super) fn update_sources(&mut self, now: Instant) -> SourceDelta {
        self.subscribers.retain(|subscriber| !subscriber.sender.is_closed());
        let subscribers = self.subscribers.iter();
        let needed: HashSet<_> = subscribers
            .flat_map(|subscriber| subscriber.sources(&self.names))
            .collect();
        let mut delta = SourceDelta::default();
        self.sources.retain(|source, idle_since| {
            if needed.contains(source) {
                *idle_since = None;
                return true;
            }
            let is_kept = now < *idle_since.get_or_insert(now) + IDLE_TIME;
            if !is_kept {
                delta.stop.push(source.clone());
            }
            is_kept
        });
        for source in &delta.stop {
            self.names.remove(source);
            if let DiscoverySource::Instances(application) = source {
                self.applications.remove(application);
                self.connectors.remove(application);
            }
        }
        for source in needed {
            if let Entry::Vacant(entry) = self.sources.entry(source) {
                delta.start.push(entry.key().clone());
                entry.insert(None);
            }
        }
        self.update_connectors();
        delta
    }

    fn update_connectors(&mut self) {
        let mut in_use: HashMap<Arc<str>, Vec<_>> = HashMap::new();
        for subscriber in &self.subscribers {
            let connector = &subscriber.query.metadata_connector;
            for application in subscriber.applications(&self.names).unwrap_or_default() {
                let connectors = in_use.entry(Arc::clone(application)).or_default();
                if !connectors.contains(connector) {
                    connectors.push(connector.clone());
                }
            }
        }
        self.connectors.extend(in_use);
    }

    /// The connectors through which the metadata service of an application may be called.
    pub(super) fn connectors(&self, application: &str) -> Vec<Option<MetadataConnector>> {
        self.connectors.get(application).cloned().unwrap_or_default()
    }

    /// The watched sources.
    pub(super) fn sources(&self) -> impl Iterator<Item = &DiscoverySource> {
        self.sources.keys()
    }

    /// Starts up to `limit` attempts to read documents that are due. See [`ApplicationState::start_reads`].
    pub(super) fn start_reads(&mut self, now: Instant, chance: usize, limit: usize) -> Vec<DocumentRequest> {
        let mut requests = Vec::new();
        for (name, state) in &mut self.applications {
            state.start_reads(name, now, chance, limit, &mut requests);
        }
        requests
    }

    /// The time of the next attempt.
    pub(super) fn next_attempt(&self) -> Option<Instant> {
        self.applications
            .values()
            .filter_map(ApplicationState::next_attempt)
            .min()
    }

    /// Applies the result of an attempt. See [`ApplicationState::document_read`].
    pub(super) fn document_read(
        &mut self,
        request: &DocumentRequest,
        result: Result<MetadataInfo, String>,
        now: Instant,
        chance: f64,
    ) -> Option<(usize, usize)> {
        let state = self.applications.get_mut(&request.application)?;
        let source = DiscoverySource::Instances(Arc::clone(&request.application));
        self.changed.insert(source);
        state.document_read(&request.revision, result, now, chance)
    }

    /// The time at which an incomplete first list is due.
    pub(super) fn next_grace_end(&self) -> Option<Instant> {
        self.subscribers.iter().filter_map(|one| one.grace_end).min()
    }

    /// Sends changed lists to their subscribers.
    pub(super) fn notify(&mut self, now: Instant) {
        let changed = std::mem::take(&mut self.changed);
        let ProviderIndex {
            pool,
            subscribers,
            names,
            applications,
            ..
        } = self;
        for subscriber in subscribers {
            let grace_end = subscriber.grace_end.take();
            let Some(providers) = subscriber.applications(names) else {
                continue;
            };
            let is_due = subscriber.ready.is_some() || grace_end.is_some();
            if !is_due && !subscriber.sources(names).any(|source| changed.contains(&source)) {
                continue;
            }
            let is_settled = |name: &Arc<str>| applications.get(name).is_some_and(ApplicationState::is_settled);
            let is_reading = !providers.iter().all(is_settled);
            if subscriber.ready.is_some() && is_reading {
                if !has_provider(&subscriber.query, providers, applications, pool) {
                    continue;
                }
                let grace_end = grace_end.unwrap_or(now + GRACE_PERIOD);
                if now < grace_end {
                    subscriber.grace_end = Some(grace_end);
                    continue;
                }
                for name in providers {
                    if let Some(state) = applications.get_mut(name) {
                        state.mark_overdue();
                    }
                }
            }
            let snapshots = snapshots(&subscriber.query, providers, applications, pool);
            subscriber.send(snapshots);
        }
    }
}

impl Subscriber {
    /// Whether it asks for providers. Nothing else exists here.
    fn needs_providers(&self) -> bool {
        self.query.categories().contains(&Category::Providers)
    }

    /// The source of the names of its applications. `None` if they are known.
    fn names_source(&self) -> Option<DiscoverySource> {
        match &self.query {
            _ if !self.needs_providers() => None,
            query if !query.provided_by().is_empty() => None,
            query if query.any_interface() => Some(DiscoverySource::AllApplications),
            query => Some(DiscoverySource::Mapping(Arc::clone(query.interface()))),
        }
    }

    /// The applications whose instances it needs. `None` if they are unknown.
    fn applications<'n>(&'n self, names: &'n HashMap<DiscoverySource, Vec<Arc<str>>>) -> Option<&'n [Arc<str>]> {
        match self.names_source() {
            None if !self.needs_providers() => Some(&[]),
            None => Some(self.query.provided_by()),
            Some(source) => names.get(&source).map(Vec::as_slice),
        }
    }

    fn sources<'n>(
        &'n self,
        names: &'n HashMap<DiscoverySource, Vec<Arc<str>>>,
    ) -> impl Iterator<Item = DiscoverySource> + 'n {
        let applications = self.applications(names).unwrap_or_default().iter();
        let instances = applications.map(|name| DiscoverySource::Instances(Arc::clone(name)));
        self.names_source().into_iter().chain(instances)
    }

    /// Sends the snapshots that have changed. A list without a readable provider is sent too, since it replaces
    /// the addresses that the subscriber knows from an earlier session or from its cache file.
    fn send(&mut self, snapshots: Vec<ServiceSnapshot>) {
        let listed: HashSet<_> = snapshots
            .iter()
            .map(|snapshot| Arc::clone(&snapshot.interface))
            .collect();
        let gone = self.sent.keys().filter(|interface| !listed.contains(*interface));
        let gone: Vec<_> = gone.map(|interface| empty_snapshot(&self.query, interface)).collect();
        for snapshot in snapshots.into_iter().chain(gone) {
            if self.sent.get(&snapshot.interface) != Some(&snapshot) {
                self.sent.insert(Arc::clone(&snapshot.interface), snapshot.clone());
                self.sender.send(snapshot);
            }
        }
        if let Some(ready) = self.ready.take() {
            let _ = ready.send(Ok(()));
        }
    }
}

/// Whether all instances are known, and one of them serves a query for a single interface.
fn has_provider(
    query: &ServiceQuery,
    providers: &[Arc<str>],
    applications: &mut HashMap<Arc<str>, ApplicationState>,
    pool: &UrlPool,
) -> bool {
    let is_listed = |name: &Arc<str>| applications.get(name).is_some_and(ApplicationState::is_listed);
    if query.any_interface() || !providers.iter().all(is_listed) {
        return false;
    }
    let snapshots = snapshots(query, providers, applications, pool);
    let mut lists = snapshots
        .iter()
        .filter_map(|snapshot| snapshot.get(Category::Providers));
    lists.any(|urls| urls.iter().any(|url| query.accepts(url)))
}

/// The current lists for a query.
fn snapshots(
    query: &ServiceQuery,
    providers: &[Arc<str>],
    applications: &mut HashMap<Arc<str>, ApplicationState>,
    pool: &UrlPool,
) -> Vec<ServiceSnapshot> {
    let mut skipped = SkippedEntries::default();
    let mut lists: BTreeMap<Arc<str>, Vec<ServiceUrl>> = BTreeMap::new();
    if !query.any_interface() {
        lists.insert(Arc::clone(query.interface()), Vec::new());
    }
    // Only the first reason is kept, and instances that wait matter more than broken entries.
    for name in providers {
        if let Some(state) = applications.get_mut(name) {
            state.add_waiting(name, &mut skipped);
        }
    }
    for name in providers {
        let Some(state) = applications.get_mut(name) else {
            continue;
        };
        state.add_broken(&mut skipped);
        match lists.get_mut(query.interface()) {
            Some(urls) => state.add_urls(query.interface(), pool, urls),
            None => state.add_all_urls(pool, &mut lists),
        }
    }
    let snapshot = |(interface, urls): (Arc<str>, Vec<ServiceUrl>)| {
        let mut snapshot = empty_snapshot(query, &interface);
        if snapshot.get(Category::Providers).is_some() {
            snapshot.set(Category::Providers, urls.into());
        }
        snapshot.skipped = skipped.clone();
        snapshot
    };
    lists.into_iter().map(snapshot).collect()
}

/// Only providers exist here. Rules are in a config center, and consumers are not registered.
fn empty_snapshot(query: &ServiceQuery, interface: &Arc<str>) -> ServiceSnapshot {
    let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
    for category in query.categories() {
        snapshot.set(*category, Arc::default());
    }
    snapshot
}

#[cfg(test)]
mod tests {
    use orana_wire::discovery::ServiceInstance;

    use super::*;

    #[test]
    fn a_broken_entry_does_not_hide_the_instances_that_wait_for_a_revision() {
        let (mut broken, mut waiting) = (ApplicationState::default(), ApplicationState::default());
        let mut list = InstanceList::default();
        (list.skipped.count, list.skipped.first) = (1, Some("invalid JSON".into()));
        broken.set_instances(Arc::new(list), Instant::now());
        let mut instance = ServiceInstance::new("b", "h", 1);
        instance.set_revision("r");
        waiting.set_instances(Arc::new([instance].into_iter().collect()), Instant::now());
        waiting.mark_overdue();
        let mut applications = HashMap::from([("a".into(), broken), ("b".into(), waiting)]);
        let query = ServiceQuery::from_url(&ServiceUrl::parse("consumer://c/a.B").unwrap()).unwrap();
        let snapshots = snapshots(&query, &["a".into(), "b".into()], &mut applications, &UrlPool::new());
        let skipped = &snapshots[0].skipped;
        let reason = "1 instances of `b` wait for revision `r` (first h:1): no response yet";
        assert_eq!((skipped.count, skipped.first.as_deref()), (2, Some(reason)));
    }
}
