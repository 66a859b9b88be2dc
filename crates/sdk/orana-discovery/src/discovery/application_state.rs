//! The instances of one application with their metadata documents. Decides which documents to read, and which
//! services are in use while a document is missing.
//!
//! - An instance whose new revision cannot be read keeps the services of its last readable revision.
//! - An instance that the registry no longer lists is never in use. Its address may belong to another process.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use orana_core::{Backoff, ServiceUrl, UrlPool, jitter};
use orana_wire::discovery::{MetadataInfo, ServiceInstance};
use tokio::time::Instant;

use super::instance_store::InstanceList;
use crate::snapshot::SkippedEntries;

/// The delay after the first failed attempt to read a document. It doubles up to [`MAX_RETRY_DELAY`].
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// The longest delay between two attempts, including jitter.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(10);

/// The key of the revision in the metadata of an instance. An instance without services has the value `0`.
const REVISION_KEY: &str = "dubbo.metadata.revision";

/// An application that some subscriber needs.
#[derive(Default)]
pub(super) struct ApplicationState {
    /// `None` before the first list of a session.
    list: Option<Arc<InstanceList>>,
    /// The instances in use.
    served: Vec<ServedInstance>,
    /// Whether `served` is older than the list or a document.
    is_outdated: bool,
    /// The revisions of the list.
    documents: HashMap<Arc<str>, DocumentState>,
    /// Whether the last list had an instance that names no revision.
    lacks_revision: bool,
}

/// An instance with the services that it provides.
struct ServedInstance {
    instance: Arc<ServiceInstance>,
    document: Arc<MetadataInfo>,
    /// The provider URLs by interface, as far as they were needed.
    urls: HashMap<Arc<str>, Arc<[ServiceUrl]>>,
}

#[derive(Default)]
struct DocumentState {
    document: Option<Arc<MetadataInfo>>,
    /// The listed instances with this revision.
    instances: Vec<Arc<ServiceInstance>>,
    failures: usize,
    /// Why the last attempt failed, or that the first one is overdue.
    reason: Option<Arc<str>>,
    /// The time of the next attempt. `None` while an attempt is running, and once the document is known.
    due: Option<Instant>,
}

/// A document to read now, and the instance to ask.
#[derive(Clone, Debug)]
pub(super) struct DocumentRequest {
    pub(super) application: Arc<str>,
    pub(super) revision: Arc<str>,
    pub(super) instance: Arc<ServiceInstance>,
}

impl ApplicationState {
    /// Applies the current list of instances. Returns an instance that names no revision, unless the previous
    /// list had one, too.
    pub(super) fn set_instances(&mut self, list: Arc<InstanceList>, now: Instant) -> Option<String> {
        self.update_served();
        self.documents.values_mut().for_each(|state| state.instances.clear());
        for instance in &list.instances {
            let Some(revision) = instance.revision() else {
                continue;
            };
            if !self.documents.contains_key(revision) {
                let due = Some(now);
                let state = DocumentState {
                    due,
                    ..Default::default()
                };
                self.documents.insert(revision.into(), state);
            }
            if let Some(state) = self.documents.get_mut(revision) {
                state.instances.push(Arc::clone(instance));
            }
        }
        // All instances may restart at once and return with the same services.
        let is_gone = self.documents.values().all(|state| state.instances.is_empty());
        self.documents
            .retain(|_, state| !state.instances.is_empty() || is_gone && state.document.is_some());
        let lacking = list.instances.iter().find(|instance| {
            let revision = instance.metadata.get(REVISION_KEY);
            revision.is_none_or(|revision| revision.trim().is_empty())
        });
        let lacking = lacking.map(|instance| instance.id());
        let is_reported = std::mem::replace(&mut self.lacks_revision, lacking.is_some());
        self.list = Some(list);
        self.is_outdated = true;
        lacking.filter(|_| !is_reported)
    }

    /// The session has ended. The instances stay in use, but their list is no longer current.
    pub(super) fn session_closed(&mut self) {
        self.list = None;
    }

    /// Whether the instances are known.
    pub(super) fn is_listed(&self) -> bool {
        self.list.is_some()
    }

    /// Counts the instances whose documents are still being read as waiting.
    pub(super) fn mark_overdue(&mut self) {
        for state in self.documents.values_mut().filter(|state| state.document.is_none()) {
            state.reason.get_or_insert_with(|| "no response yet".into());
        }
    }

    /// Whether the instances are known, and an attempt to read each document has ended.
    pub(super) fn is_settled(&self) -> bool {
        let is_attempted = |state: &DocumentState| state.document.is_some() || state.failures > 0;
        self.list.is_some() && self.documents.values().all(is_attempted)
    }

    /// Adds the attempts that are due to `requests`, up to `limit`. `chance` spreads the load over the
    /// instances of a revision; each further attempt asks another instance.
    pub(super) fn start_reads(
        &mut self,
        application: &Arc<str>,
        now: Instant,
        chance: usize,
        limit: usize,
        requests: &mut Vec<DocumentRequest>,
    ) {
        for (revision, state) in &mut self.documents {
            if requests.len() >= limit {
                return;
            }
            if state.due.is_none_or(|due| due > now) {
                continue;
            }
            state.due = None;
            let chosen = chance.wrapping_add(state.failures).checked_rem(state.instances.len());
            if let Some(instance) = chosen.and_then(|index| state.instances.get(index)) {
                requests.push(DocumentRequest {
                    application: Arc::clone(application),
                    revision: Arc::clone(revision),
                    instance: Arc::clone(instance),
                });
            }
        }
    }

    /// Applies the result of an attempt. After a failure, returns the number of instances that wait for the
    /// document and the number of failures so far. `chance` in `0.0..1.0` selects the jitter.
    pub(super) fn document_read(
        &mut self,
        revision: &str,
        result: Result<MetadataInfo, String>,
        now: Instant,
        chance: f64,
    ) -> Option<(usize, usize)> {
        // The revision may have disappeared during the attempt.
        let state = self.documents.get_mut(revision)?;
        match result {
            Ok(document) => {
                *state = DocumentState {
                    document: Some(Arc::new(document)),
                    instances: std::mem::take(&mut state.instances),
                    ..Default::default()
                };
                self.is_outdated = true;
                None
            }
            Err(reason) => {
                state.failures += 1;
                state.reason = Some(reason.into());
                state.due = Some(now + retry_delay(state.failures, chance));
                Some((state.instances.len(), state.failures))
            }
        }
    }

    /// The time of the next attempt to read a document.
    pub(super) fn next_attempt(&self) -> Option<Instant> {
        self.documents.values().filter_map(|state| state.due).min()
    }

    /// Adds the provider URLs of an interface to `urls`.
    pub(super) fn add_urls(&mut self, interface: &Arc<str>, pool: &UrlPool, urls: &mut Vec<ServiceUrl>) {
        self.update_served();
        for served in &mut self.served {
            urls.extend(served.urls_of(interface, pool).iter().cloned());
        }
    }

    /// Adds the provider URLs of all interfaces to `urls`.
    pub(super) fn add_all_urls(&mut self, pool: &UrlPool, urls: &mut BTreeMap<Arc<str>, Vec<ServiceUrl>>) {
        self.update_served();
        for served in &mut self.served {
            let document = Arc::clone(&served.document);
            let mut names: Vec<&str> = document
                .services
                .values()
                .map(|service| service.name.as_str())
                .collect();
            names.sort_unstable();
            names.dedup();
            for name in names {
                let name = match urls.get_key_value(name) {
                    Some((known, _)) => Arc::clone(known),
                    None => name.into(),
                };
                let own = served.urls_of(&name, pool);
                urls.entry(name).or_default().extend(own.iter().cloned());
            }
        }
    }

    /// Adds the broken entries of the list.
    pub(super) fn add_broken(&self, skipped: &mut SkippedEntries) {
        if let Some(list) = &self.list {
            skipped.first = skipped.first.take().or_else(|| list.skipped.first.clone());
            skipped.count += list.skipped.count;
        }
    }

    /// Adds the instances whose services are unknown.
    pub(super) fn add_waiting(&mut self, application: &str, skipped: &mut SkippedEntries) {
        self.update_served();
        skipped.is_being_read |= self.is_listed() && !self.is_settled();
        let unread = self.documents.iter().filter(|(_, state)| state.reason.is_some());
        for (revision, state) in unread {
            let waiting = state.instances.len();
            let reason = state.reason.as_deref().unwrap_or_default();
            let Some(first) = state.instances.first() else {
                continue;
            };
            let describe = || {
                let first = first.id();
                format!(
                    "{waiting} instances of `{application}` wait for revision `{revision}` (first {first}): {reason}"
                )
            };
            skipped.first.get_or_insert_with(|| describe().into());
            skipped.count += waiting;
        }
    }

    /// Decides which instances are in use. Unchanged instances keep their URLs.
    fn update_served(&mut self) {
        let Some(list) = self.list.as_ref().filter(|_| self.is_outdated) else {
            return;
        };
        self.is_outdated = false;
        let served = std::mem::take(&mut self.served).into_iter();
        let mut previous: BTreeMap<String, ServedInstance> = served.map(|one| (one.instance.id(), one)).collect();
        let was_serving = !previous.is_empty();
        for instance in &list.instances {
            let before = previous.remove(&instance.id());
            let Some(revision) = instance.revision() else {
                continue;
            };
            let known = self.documents.get(revision).and_then(|state| state.document.clone());
            let Some(document) = known.or_else(|| Some(Arc::clone(&before.as_ref()?.document))) else {
                continue;
            };
            let unchanged =
                before.filter(|before| Arc::ptr_eq(&before.document, &document) && before.instance == *instance);
            self.served.push(unchanged.unwrap_or_else(|| ServedInstance {
                instance: Arc::clone(instance),
                document,
                urls: HashMap::new(),
            }));
        }
        if was_serving && self.served.is_empty() {
            // The error of a call must name what it has waited for.
            self.mark_overdue();
        }
    }
}

impl ServedInstance {
    fn urls_of(&mut self, interface: &Arc<str>, pool: &UrlPool) -> Arc<[ServiceUrl]> {
        if let Some(urls) = self.urls.get(interface) {
            return Arc::clone(urls);
        }
        let urls: Arc<[ServiceUrl]> = self.document.provider_urls(&self.instance, interface, pool).into();
        self.urls.insert(Arc::clone(interface), Arc::clone(&urls));
        urls
    }
}

/// The delay after the given number of failures. Jitter shortens it by up to a quarter.
fn retry_delay(failures: usize, chance: f64) -> Duration {
    let retries = u32::try_from(failures.saturating_sub(1)).unwrap_or(u32::MAX);
    let delay = Backoff::new(RETRY_DELAY, MAX_RETRY_DELAY).delay(retries);
    jitter(delay, 0.75..1.0, 1.0 - chance)
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERFACE: &str = "org.example.Greeter";

    fn instance(port: u16, revision: &str) -> Arc<ServiceInstance> {
        let mut instance = ServiceInstance {
            application: "shop".into(),
            host: "10.0.0.1".into(),
            port,
            metadata: BTreeMap::new(),
        };
        instance.set_revision(revision);
        Arc::new(instance)
    }

    fn list(instances: &[(u16, &str)]) -> Arc<InstanceList> {
        let instances = instances.iter().map(|(port, revision)| instance(*port, revision));
        Arc::new(InstanceList {
            data_lost: false,
            instances: instances.collect(),
            skipped: SkippedEntries::default(),
        })
    }

    /// A document whose services use the port of the instance.
    fn document(parameters: &str) -> MetadataInfo {
        let url = format!("dubbo://h/{INTERFACE}?{parameters}");
        MetadataInfo::new("shop", [&ServiceUrl::parse(&url).unwrap()])
    }

    fn providers(state: &mut ApplicationState) -> Vec<(u16, String)> {
        let mut urls = Vec::new();
        state.add_urls(&INTERFACE.into(), &UrlPool::new(), &mut urls);
        let timeout = |url: &ServiceUrl| url.parameter("timeout").unwrap_or_default().to_owned();
        urls.iter().map(|url| (url.port().unwrap(), timeout(url))).collect()
    }

    fn reads(state: &mut ApplicationState, now: Instant) -> Vec<(String, u16)> {
        let mut requests = Vec::new();
        state.start_reads(&"shop".into(), now, 0, usize::MAX, &mut requests);
        requests
            .into_iter()
            .map(|read| (read.revision.to_string(), read.instance.port))
            .collect()
    }

    #[test]
    fn a_document_is_read_once_for_all_instances_of_a_revision() {
        let (mut state, now) = (ApplicationState::default(), Instant::now());
        state.set_instances(list(&[(1, "a"), (2, "a"), (3, "0")]), now);
        assert!(!state.is_settled());
        assert_eq!(reads(&mut state, now), [("a".to_owned(), 1)]);
        state.set_instances(list(&[(1, "a"), (2, "a"), (4, "a")]), now);
        assert_eq!(reads(&mut state, now), []);
        state.document_read("a", Ok(document("timeout=1")), now, 0.0);
        assert!(state.is_settled());
        let expected = [1, 2, 4].map(|port| (port, "1".to_owned()));
        assert_eq!(providers(&mut state), expected);
        state.set_instances(list(&[(4, "a"), (5, "a")]), now);
        assert_eq!(reads(&mut state, now), []);
        assert_eq!(providers(&mut state).len(), 2);
    }

    #[test]
    fn the_last_readable_revision_stays_in_use() {
        let (mut state, now) = (ApplicationState::default(), Instant::now());
        state.set_instances(list(&[(1, "a"), (2, "a")]), now);
        reads(&mut state, now);
        state.document_read("a", Ok(document("timeout=1")), now, 0.0);
        // One instance has a new revision that cannot be read, and a new instance has it, too.
        state.set_instances(list(&[(1, "a"), (2, "b"), (3, "b")]), now);
        assert_eq!(reads(&mut state, now), [("b".to_owned(), 2)]);
        let failed = state.document_read("b", Err("it hangs".into()), now, 0.0);
        assert_eq!(failed, Some((2, 1)));
        let old = |ports: &[u16]| -> Vec<_> { ports.iter().map(|port| (*port, "1".to_owned())).collect() };
        assert_eq!(providers(&mut state), old(&[1, 2]));
        let mut skipped = SkippedEntries::default();
        state.add_waiting("shop", &mut skipped);
        let reason = "2 instances of `shop` wait for revision `b` (first 10.0.0.1:2): it hangs";
        assert_eq!((skipped.count, skipped.first.as_deref()), (2, Some(reason)));
        // All known instances are replaced.
        state.set_instances(list(&[(3, "b"), (4, "b")]), now);
        assert_eq!(providers(&mut state), []);
        // The next attempt asks another instance.
        let next = state.next_attempt().unwrap();
        assert_eq!(reads(&mut state, next), [("b".to_owned(), 4)]);
        state.document_read("b", Ok(document("timeout=2")), next, 0.0);
        assert_eq!(providers(&mut state), [(3, "2".to_owned()), (4, "2".to_owned())]);
        // An application without instances has no providers. When it returns, its services are known.
        state.set_instances(list(&[]), now);
        assert_eq!(providers(&mut state), []);
        state.set_instances(list(&[(5, "b")]), now);
        assert_eq!(reads(&mut state, now), []);
        assert_eq!(providers(&mut state), [(5, "2".to_owned())]);
    }

    #[test]
    fn a_removed_instance_is_not_in_use_while_its_successor_is_read() {
        let (mut state, now) = (ApplicationState::default(), Instant::now());
        state.set_instances(list(&[(1, "a")]), now);
        state.document_read("a", Ok(document("timeout=1")), now, 0.0);
        state.set_instances(list(&[(2, "b")]), now);
        let mut skipped = SkippedEntries::default();
        state.add_waiting("shop", &mut skipped);
        let reason = "1 instances of `shop` wait for revision `b` (first 10.0.0.1:2): no response yet";
        assert_eq!(skipped.first.as_deref(), Some(reason));
        assert_eq!(providers(&mut state), []);
    }

    #[test]
    fn attempts_never_end_and_are_at_most_ten_seconds_apart() {
        let (mut state, mut now) = (ApplicationState::default(), Instant::now());
        state.set_instances(list(&[(1, "a")]), now);
        let mut delays = Vec::new();
        for _ in 0..100 {
            assert_eq!(reads(&mut state, now).len(), 1);
            assert_eq!(state.next_attempt(), None);
            state.document_read("a", Err("refused".into()), now, 0.0);
            let next = state.next_attempt().unwrap();
            delays.push((next - now).as_millis());
            now = next;
        }
        assert_eq!(delays[..7], [250, 500, 1000, 2000, 4000, 8000, 10_000]);
        assert_eq!(delays.iter().max(), Some(&10_000));
        assert_eq!(retry_delay(1, 1.0), RETRY_DELAY * 3 / 4);
    }

    #[test]
    fn an_instance_without_a_revision_is_reported_once() {
        let (mut state, now) = (ApplicationState::default(), Instant::now());
        assert_eq!(state.set_instances(list(&[(1, "a"), (2, "0")]), now), None);
        let reported = state.set_instances(list(&[(1, "a"), (3, "")]), now);
        assert_eq!(reported.as_deref(), Some("10.0.0.1:3"));
        assert_eq!(state.set_instances(list(&[(3, "")]), now), None);
    }
}
