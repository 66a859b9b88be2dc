//! The instances that this connection has registered, and pending changes.
//!
//! Nacos stores one record per connection and service. A batch request replaces the whole record on most
//! servers. So the complete set is stored here and sent each time. Changes that arrive during a request
//! are sent together in the next one. If a batch fails, it is repeated in halves, until a single invalid
//! change is isolated and does not affect the others.
//!
//! After a timeout, the server may have executed the request. A URL that was to be registered is still
//! wanted, so the next batch includes it again. If that fails too, the following batches exclude it.
//! Does no I/O.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};
use orana_core::ServiceUrl;

/// The URLs of one service.
pub(super) type UrlSet = IndexSet<ServiceUrl>;

/// The registrations by service. `W` is notified of the result of a change.
pub(super) struct InstanceRegistrations<W> {
    services: HashMap<Arc<str>, ServiceRegistrations<W>>,
}

struct ServiceRegistrations<W> {
    registered: UrlSet,
    /// URLs whose state is unknown after a timeout. `true` if the URL was to be registered.
    uncertain: IndexMap<ServiceUrl, bool>,
    queued: VecDeque<RegistrationChange<W>>,
    in_flight: bool,
    /// Set after a batch with uncertain URLs has failed. The next batches exclude them until one
    /// succeeds.
    exclude_uncertain: bool,
    /// The maximum number of changes in the next batch.
    max_batch: usize,
}

/// Registers or unregisters a URL.
pub(super) struct RegistrationChange<W> {
    pub(super) url: ServiceUrl,
    pub(super) registers: bool,
    pub(super) waiter: W,
}

/// Changes that are sent together: the set before and after.
pub(super) struct RegistrationBatch<W> {
    pub(super) service: Arc<str>,
    before: UrlSet,
    pub(super) after: UrlSet,
    /// URLs to remove that exist or may exist.
    removed: UrlSet,
    /// Whether `after` contains uncertain URLs that no change of this batch is about.
    includes_uncertain: bool,
    changes: Vec<RegistrationChange<W>>,
}

impl<W> InstanceRegistrations<W> {
    /// No registrations.
    pub(super) fn new() -> InstanceRegistrations<W> {
        InstanceRegistrations {
            services: HashMap::new(),
        }
    }

    /// Adds a change.
    pub(super) fn queue(&mut self, service: &Arc<str>, change: RegistrationChange<W>) {
        let entry = self
            .services
            .entry(Arc::clone(service))
            .or_insert_with(|| ServiceRegistrations {
                registered: UrlSet::new(),
                uncertain: IndexMap::new(),
                queued: VecDeque::new(),
                in_flight: false,
                exclude_uncertain: false,
                max_batch: usize::MAX,
            });
        entry.queued.push_back(change);
    }

    /// Returns the next batch of a service. `None` if one is in flight or there are no changes.
    pub(super) fn next_batch(&mut self, service: &Arc<str>) -> Option<RegistrationBatch<W>> {
        let entry = self.services.get_mut(service).filter(|entry| !entry.in_flight)?;
        if entry.queued.is_empty() {
            if entry.registered.is_empty() && entry.uncertain.is_empty() {
                self.services.remove(service);
            }
            return None;
        }
        entry.in_flight = true;
        let count = entry.queued.len().min(entry.max_batch);
        let changes: Vec<_> = entry.queued.drain(..count).collect();
        let before = entry.registered.clone();
        let late = entry
            .uncertain
            .iter()
            .filter(|(_, registers)| **registers && !entry.exclude_uncertain);
        let late: Vec<&ServiceUrl> = late.map(|(url, _)| url).collect();
        let changed_urls: IndexSet<&ServiceUrl> = changes.iter().map(|change| &change.url).collect();
        let repeats = late.iter().any(|url| !changed_urls.contains(*url));
        let mut after = before.clone();
        after.extend(late.into_iter().cloned());
        for change in &changes {
            if change.registers {
                after.insert(change.url.clone());
            } else {
                after.shift_remove(&change.url);
            }
        }
        let there = |url: &ServiceUrl| before.contains(url) || entry.uncertain.contains_key(url);
        let removed = changed_urls
            .into_iter()
            .filter(|url| !after.contains(*url) && there(url));
        Some(RegistrationBatch {
            service: Arc::clone(service),
            removed: removed.cloned().collect(),
            before,
            after,
            includes_uncertain: repeats,
            changes,
        })
    }

    /// Records the success of a batch. Returns the waiters to notify.
    pub(super) fn batch_succeeded(&mut self, batch: RegistrationBatch<W>) -> Vec<W> {
        if let Some(entry) = self.services.get_mut(&batch.service) {
            entry.in_flight = false;
            entry.exclude_uncertain = false;
            let certain = |url: &ServiceUrl| batch.after.contains(url) || batch.removed.contains(url);
            entry.uncertain.retain(|url, _| !certain(url));
            entry.registered = batch.after;
            entry.max_batch = entry.max_batch.saturating_mul(2);
        }
        batch.changes.into_iter().map(|change| change.waiter).collect()
    }

    /// Records that the server may or may not have executed a batch.
    /// [`InstanceRegistrations::batch_failed`] must follow. Only URLs that existed before and after the
    /// batch are certain.
    pub(super) fn mark_uncertain(&mut self, batch: &RegistrationBatch<W>) {
        if let Some(entry) = self.services.get_mut(&batch.service) {
            entry.uncertain.extend(batch.added().map(|url| (url.clone(), true)));
            entry.uncertain.extend(batch.removed().map(|url| (url.clone(), false)));
            entry.registered = batch.before.intersection(&batch.after).cloned().collect();
        }
    }

    /// Records the failure of a batch. It is repeated without uncertain URLs or in smaller parts. If it
    /// had only one change, returns its waiter.
    pub(super) fn batch_failed(&mut self, batch: RegistrationBatch<W>) -> Option<W> {
        let entry = self.services.get_mut(&batch.service)?;
        entry.in_flight = false;
        let mut changes = batch.changes;
        if batch.includes_uncertain {
            entry.exclude_uncertain = true;
            entry.max_batch = changes.len();
        } else {
            entry.max_batch = (changes.len() / 2).max(1);
        }
        if batch.includes_uncertain || changes.len() > 1 {
            for change in changes.into_iter().rev() {
                entry.queued.push_front(change);
            }
            return None;
        }
        changes.pop().map(|change| change.waiter)
    }
}

impl<W> RegistrationBatch<W> {
    /// URLs to register: they may not exist on the server.
    pub(super) fn added(&self) -> impl Iterator<Item = &ServiceUrl> {
        self.after.difference(&self.before)
    }

    /// URLs to remove: they exist or may exist.
    pub(super) fn removed(&self) -> impl Iterator<Item = &ServiceUrl> {
        self.removed.iter()
    }

    /// Whether the batch requires a request.
    pub(super) fn has_changes(&self) -> bool {
        self.added().next().is_some() || self.removed().next().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(port: u16) -> ServiceUrl {
        ServiceUrl::parse(&format!("dubbo://h:{port}/i")).unwrap()
    }

    fn ports(set: &UrlSet) -> Vec<u16> {
        set.iter().filter_map(ServiceUrl::port).collect()
    }

    fn queue_change(registered: &mut InstanceRegistrations<u16>, service: &Arc<str>, port: u16, registers: bool) {
        let waits = if registers { port } else { 1000 + port };
        let url = url(port);
        registered.queue(
            service,
            RegistrationChange {
                url,
                registers,
                waiter: waits,
            },
        );
    }

    #[test]
    fn changes_during_a_request_are_sent_together_afterwards() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        queue_change(&mut registered, &service, 1, true);
        let first = registered.next_batch(&service).unwrap();
        assert_eq!(ports(&first.after), [1]);
        for port in 2..5 {
            queue_change(&mut registered, &service, port, true);
        }
        queue_change(&mut registered, &service, 3, false);
        assert!(registered.next_batch(&service).is_none(), "one is in flight");
        assert_eq!(registered.batch_succeeded(first), [1]);
        let second = registered.next_batch(&service).unwrap();
        assert_eq!((ports(&second.before), ports(&second.after)), (vec![1], vec![1, 2, 4]));
        assert_eq!(registered.batch_succeeded(second), [2, 3, 4, 1003]);
        assert!(registered.next_batch(&service).is_none());
    }

    #[test]
    fn no_request_is_sent_without_changes_and_an_empty_service_is_removed() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        for registers in [true, false, true, false] {
            queue_change(&mut registered, &service, 1, registers);
        }
        let batch = registered.next_batch(&service).unwrap();
        assert!(!batch.has_changes());
        registered.batch_succeeded(batch);
        assert!(registered.next_batch(&service).is_none());
        assert!(registered.services.is_empty());
    }

    /// A single change that times out.
    fn late(registered: &mut InstanceRegistrations<u16>, service: &Arc<str>, port: u16, registers: bool) {
        queue_change(registered, service, port, registers);
        let batch = registered.next_batch(service).unwrap();
        assert!(batch.has_changes(), "{port} {registers}");
        registered.mark_uncertain(&batch);
        assert!(registered.batch_failed(batch).is_some());
        assert!(registered.next_batch(service).is_none());
    }

    #[test]
    fn an_uncertain_change_is_repeated_until_the_server_responds() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        // It is unknown whether the registrations or unregistrations were executed.
        for registers in [true, true, false, false] {
            late(&mut registered, &service, 1, registers);
        }
        queue_change(&mut registered, &service, 1, false);
        let batch = registered.next_batch(&service).unwrap();
        assert_eq!((ports(&batch.after), ports(&batch.removed)), (vec![], vec![1]));
        registered.batch_succeeded(batch);
        queue_change(&mut registered, &service, 1, false);
        assert!(!registered.next_batch(&service).unwrap().has_changes());
    }

    #[test]
    fn a_timed_out_registration_is_repeated_with_the_next_one() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        late(&mut registered, &service, 1, true);
        queue_change(&mut registered, &service, 2, true);
        let batch = registered.next_batch(&service).unwrap();
        // A server that adds must remove nothing. A server that replaces receives both.
        assert_eq!((ports(&batch.after), ports(&batch.removed)), (vec![1, 2], vec![]));
        registered.batch_succeeded(batch);
        queue_change(&mut registered, &service, 1, true);
        assert!(
            !registered.next_batch(&service).unwrap().has_changes(),
            "it is registered now"
        );
    }

    #[test]
    fn a_timed_out_batch_that_is_repeated_in_halves_removes_nothing() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        for port in 1..=4 {
            queue_change(&mut registered, &service, port, true);
        }
        let batch = registered.next_batch(&service).unwrap();
        registered.mark_uncertain(&batch);
        assert_eq!(registered.batch_failed(batch), None);
        let mut notified = Vec::new();
        while let Some(batch) = registered.next_batch(&service) {
            assert_eq!((batch.after.len(), batch.removed.len()), (4, 0));
            notified.extend(registered.batch_succeeded(batch));
        }
        assert_eq!(notified, [1, 2, 3, 4]);
    }

    #[test]
    fn a_registration_that_always_times_out_does_not_affect_the_others() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        late(&mut registered, &service, 1, true);
        queue_change(&mut registered, &service, 2, true);
        let both = registered.next_batch(&service).unwrap();
        registered.mark_uncertain(&both);
        assert_eq!(registered.batch_failed(both), None);
        let alone = registered.next_batch(&service).unwrap();
        assert_eq!((ports(&alone.after), ports(&alone.removed)), (vec![2], vec![]));
        assert_eq!(registered.batch_succeeded(alone), [2]);
        queue_change(&mut registered, &service, 1, false);
        let batch = registered.next_batch(&service).unwrap();
        assert_eq!((ports(&batch.after), ports(&batch.removed)), (vec![2], vec![1]));
    }

    #[test]
    fn a_rejected_registration_does_not_affect_the_others() {
        let service: Arc<str> = "s".into();
        let mut registered = InstanceRegistrations::new();
        for port in 1..=20 {
            queue_change(&mut registered, &service, port, true);
        }
        let (mut notified, mut rejected, mut batches) = (Vec::new(), Vec::new(), 0);
        while let Some(batch) = registered.next_batch(&service) {
            batches += 1;
            if batch.after.contains(&url(13)) {
                rejected.extend(registered.batch_failed(batch));
            } else {
                notified.extend(registered.batch_succeeded(batch));
            }
        }
        assert_eq!(rejected, [13]);
        assert_eq!(notified, (1..=20).filter(|port| *port != 13).collect::<Vec<_>>());
        assert!(batches < 14, "{batches} rounds");
    }
}
