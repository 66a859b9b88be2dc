//! The results of one query: a list for each interface, with the time at which each URL was last
//! received. It does not notify anyone.

use std::sync::Arc;
use std::time::Duration;

use indexmap::{IndexMap, IndexSet};
use orana_core::{Category, ServiceUrl, UrlPool};
use tokio::time::Instant;

use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Maximum number of providers of one interface.
const MAX_PROVIDERS: usize = 10_000;

/// Additional room for URLs of other categories, so that many providers cannot crowd out a rule.
const MAX_OTHER_URLS: usize = 1_000;

/// Maximum number of interfaces of a query of all interfaces.
const MAX_INTERFACES: usize = 10_000;

/// Maximum size of all lists of a member together, in bytes of text.
const MAX_BYTES: usize = 64 << 20;

/// The first list is complete only after this time without a response, because responses arrive one
/// after the other.
const QUIET_PERIOD: Duration = Duration::from_millis(100);

/// Limit for waiting beyond the response timeout while responses still arrive.
const MAX_EXTENSION: Duration = Duration::from_secs(4);

/// The memory that all lists of a member use together.
#[derive(Debug, Default)]
pub(super) struct UrlBudget {
    bytes: usize,
    /// Interns the common parts of URLs.
    pool: UrlPool,
}

/// A limit is reached; the URL was not added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BudgetExceeded;

/// A query and its results.
#[derive(Debug)]
pub(super) struct QueryState {
    pub(super) query: ServiceQuery,
    /// The URL in the `subscribe` command.
    pub(super) subscriber: ServiceUrl,
    lists: IndexMap<Arc<str>, IndexMap<ServiceUrl, ReceivedUrl>>,
    changed: IndexSet<Arc<str>>,
    /// Set until the first list is complete.
    initial: Option<InitialCollection>,
    /// Number of rounds since the subscription was last sent.
    pub(super) rounds_since_request: u32,
}

/// The state while responses for the first list are collected.
#[derive(Clone, Copy, Debug)]
struct InitialCollection {
    /// How long to wait for responses.
    response_timeout: Duration,
    /// When the subscription was sent.
    sent_at: Option<Instant>,
    /// When to send the subscription again if there is no response, because the datagram may have been
    /// lost.
    retry_at: Option<Instant>,
    last_response: Option<Instant>,
}

/// When a URL was received.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReceivedUrl {
    pub(super) received_at: Instant,
    /// Number of rounds in which the URL was not received. Rounds are counted instead of time, because a
    /// suspended process sends no subscriptions.
    pub(super) missed_rounds: u32,
    bytes: usize,
}

impl QueryState {
    /// A query that is not sent yet. Its first list is complete `response_timeout` after it was sent.
    pub(super) fn new(query: ServiceQuery, subscriber: ServiceUrl, response_timeout: Duration) -> QueryState {
        QueryState {
            query,
            subscriber,
            lists: IndexMap::new(),
            changed: IndexSet::new(),
            initial: Some(InitialCollection {
                response_timeout,
                sent_at: None,
                retry_at: None,
                last_response: None,
            }),
            rounds_since_request: 0,
        }
    }

    /// Whether the first list is complete.
    pub(super) fn is_ready(&self) -> bool {
        self.initial.is_none()
    }

    /// When the state has to be checked again.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let initial = self.initial?;
        initial.retry_at.into_iter().chain(initial.deadline()).min()
    }

    /// Records that the subscription was sent. Responses may arrive from now on.
    pub(super) fn record_sent(&mut self, now: Instant) {
        if let Some(initial) = &mut self.initial
            && initial.sent_at.is_none()
        {
            initial.sent_at = Some(now);
            initial.retry_at = Some(now + initial.response_timeout / 2);
        }
    }

    /// Whether the subscription has to be sent again now, because there was no response.
    pub(super) fn take_retry(&mut self, now: Instant) -> bool {
        let Some(initial) = &mut self.initial else { return false };
        let due = initial.retry_at.is_some_and(|retry_at| retry_at <= now);
        if due {
            initial.retry_at = None;
        }
        due && initial.last_response.is_none()
    }

    /// Returns `true` once, when the first list has become complete.
    pub(super) fn complete_initial(&mut self, now: Instant) -> bool {
        let ready = self
            .initial
            .and_then(InitialCollection::deadline)
            .is_some_and(|deadline| deadline <= now);
        if ready {
            self.initial = None;
            self.changed.clear();
        }
        ready
    }

    /// Adds a received registration; `bytes` is the size of its datagram.
    pub(super) fn insert(
        &mut self,
        url: &ServiceUrl,
        bytes: usize,
        now: Instant,
        budget: &mut UrlBudget,
    ) -> Result<(), BudgetExceeded> {
        if !self.query.matches(url) {
            return Ok(());
        }
        if let Some(initial) = &mut self.initial {
            initial.last_response = Some(now);
        }
        let interface = self.interface_of(url);
        let interfaces = self.lists.len();
        match self.lists.get_mut(&interface) {
            Some(list) => {
                if let Some(entry) = list.get_mut(url) {
                    entry.received_at = now;
                    entry.missed_rounds = 0;
                    return Ok(());
                }
                let extra = match url.category() {
                    Some(Category::Providers) => 0,
                    _ => MAX_OTHER_URLS,
                };
                if list.len() >= MAX_PROVIDERS + extra {
                    return Err(BudgetExceeded);
                }
            }
            None if interfaces >= MAX_INTERFACES => return Err(BudgetExceeded),
            None => {}
        }
        budget.reserve(bytes)?;
        let list = self.lists.entry(Arc::clone(&interface)).or_default();
        let received = ReceivedUrl {
            received_at: now,
            missed_rounds: 0,
            bytes,
        };
        list.insert(budget.pool.intern(url), received);
        self.changed.insert(interface);
        Ok(())
    }

    /// Removes and returns the URLs for which `gone` returns `true`.
    pub(super) fn remove_where(
        &mut self,
        budget: &mut UrlBudget,
        mut gone: impl FnMut(&ServiceUrl, &mut ReceivedUrl) -> bool,
    ) -> Vec<ServiceUrl> {
        let mut removed = Vec::new();
        for (interface, list) in &mut self.lists {
            let before = list.len();
            list.retain(|url, entry| {
                let gone = gone(url, entry);
                if gone {
                    budget.release(entry.bytes);
                    removed.push(url.clone());
                }
                !gone
            });
            if list.len() != before {
                self.changed.insert(Arc::clone(interface));
            }
        }
        removed
    }

    /// Removes one URL without a search.
    pub(super) fn remove(&mut self, url: &ServiceUrl, budget: &mut UrlBudget) {
        let interface = self.interface_of(url);
        let list = self.lists.get_mut(&interface);
        if let Some(entry) = list.and_then(|list| list.shift_remove(url)) {
            budget.release(entry.bytes);
            self.changed.insert(interface);
        }
    }

    /// The interface in whose list a URL belongs.
    fn interface_of(&self, url: &ServiceUrl) -> Arc<str> {
        match url.interface() {
            Some(interface) if self.query.any_interface() => interface.into(),
            _ => Arc::clone(self.query.interface()),
        }
    }

    /// All URLs with the time of their last reception.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&ServiceUrl, Instant)> {
        self.lists
            .values()
            .flatten()
            .map(|(url, entry)| (url, entry.received_at))
    }

    /// All lists: exactly one for a query of one interface, otherwise one for each known interface.
    pub(super) fn snapshots(&self) -> Vec<ServiceSnapshot> {
        if self.query.any_interface() {
            return self.lists.keys().map(|interface| self.snapshot(interface)).collect();
        }
        vec![self.snapshot(self.query.interface())]
    }

    /// Returns the lists that have changed since the last call. Empty until the first list is complete.
    pub(super) fn take_changes(&mut self) -> Vec<ServiceSnapshot> {
        if self.initial.is_some() {
            return Vec::new();
        }
        let changed = std::mem::take(&mut self.changed);
        let snapshots = changed.iter().map(|interface| self.snapshot(interface)).collect();
        for interface in changed {
            if self.lists.get(&interface).is_some_and(IndexMap::is_empty) {
                self.lists.swap_remove(&interface);
            }
        }
        snapshots
    }

    fn snapshot(&self, interface: &Arc<str>) -> ServiceSnapshot {
        let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
        let list = self.lists.get(interface);
        for category in self.query.categories() {
            let urls = list.into_iter().flat_map(IndexMap::keys);
            let urls = urls.filter(|url| url.category() == Some(*category));
            snapshot.set(*category, urls.cloned().collect());
        }
        snapshot
    }
}

impl InitialCollection {
    /// When the first list will be complete, as far as known now. `None` until the subscription is sent.
    fn deadline(self) -> Option<Instant> {
        let timeout_end = self.sent_at? + self.response_timeout;
        let last_quiet = self.last_response.map_or(timeout_end, |last| last + QUIET_PERIOD);
        Some(timeout_end.max(last_quiet).min(timeout_end + MAX_EXTENSION))
    }
}

impl UrlBudget {
    fn reserve(&mut self, bytes: usize) -> Result<(), BudgetExceeded> {
        if self.bytes + bytes > MAX_BYTES {
            return Err(BudgetExceeded);
        }
        self.bytes += bytes;
        Ok(())
    }

    fn release(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Category;

    use super::*;

    const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    fn query_state(subscriber: &str, now: Instant) -> QueryState {
        let subscriber = url(subscriber);
        let mut query_state = QueryState::new(
            ServiceQuery::from_url(&subscriber).unwrap(),
            subscriber,
            RESPONSE_TIMEOUT,
        );
        assert!(
            !query_state.complete_initial(now + RESPONSE_TIMEOUT * 100),
            "the subscription is not sent yet"
        );
        query_state.record_sent(now);
        query_state
    }

    #[test]
    fn the_first_list_is_complete_when_no_more_responses_arrive() {
        let (start, mut budget) = (Instant::now(), UrlBudget::default());
        let mut query = query_state("consumer://h/a", start);
        assert!(query.take_retry(start + RESPONSE_TIMEOUT / 2), "there was no response");
        assert!(
            !query.take_retry(start + RESPONSE_TIMEOUT / 2),
            "it is repeated only once"
        );
        let late = start + RESPONSE_TIMEOUT - QUIET_PERIOD / 2;
        query.insert(&url("dubbo://h:1/a"), 10, late, &mut budget).unwrap();
        assert!(!query.complete_initial(start + RESPONSE_TIMEOUT));
        assert!(
            query.take_changes().is_empty(),
            "nothing is reported before the first list is complete"
        );
        assert!(query.complete_initial(late + QUIET_PERIOD));
        assert!(query.take_changes().is_empty(), "the first list is reported as a whole");
        assert_eq!(query.snapshots()[0].get(Category::Providers).unwrap().len(), 1);

        // Responses that never stop do not delay the first list forever.
        let mut query = query_state("consumer://h/a", start);
        let deadline = start + RESPONSE_TIMEOUT + MAX_EXTENSION;
        query.insert(&url("dubbo://h:1/a"), 10, deadline, &mut budget).unwrap();
        assert!(query.complete_initial(deadline));
    }

    #[test]
    fn empty_lists_are_reported_only_for_a_query_of_one_interface() {
        let now = Instant::now();
        let mut one = query_state("consumer://h/a?category=providers,routers", now);
        assert!(one.complete_initial(now + RESPONSE_TIMEOUT));
        let lists = &one.snapshots()[0];
        assert!(lists.get(Category::Providers).unwrap().is_empty() && lists.get(Category::Routers).unwrap().is_empty());
        assert!(query_state("admin://h/*", now).snapshots().is_empty());
    }

    #[test]
    fn only_changed_lists_are_reported() {
        let (now, mut budget) = (Instant::now(), UrlBudget::default());
        let mut all = query_state("admin://h/*?category=*", now);
        assert!(all.complete_initial(now + RESPONSE_TIMEOUT));
        let (a, b) = (url("dubbo://h:1/a"), url("dubbo://h:1/b"));
        for each in [&a, &b, &a] {
            all.insert(each, 10, now, &mut budget).unwrap();
        }
        assert_eq!(all.take_changes().len(), 2);
        all.insert(&a, 10, now, &mut budget).unwrap();
        assert!(all.take_changes().is_empty());
        all.remove(&a, &mut budget);
        let changes = all.take_changes();
        assert_eq!(changes.len(), 1);
        assert!(changes[0].get(Category::Providers).unwrap().is_empty());
        assert_eq!(all.snapshots().len(), 1, "interfaces without a provider are removed");
    }

    #[test]
    fn the_lists_are_bounded_and_release_their_budget() {
        let (now, mut budget) = (Instant::now(), UrlBudget::default());
        let mut query = query_state("consumer://h/a", now);
        for host in 0..MAX_PROVIDERS {
            query
                .insert(&url(&format!("dubbo://h{host}:1/a")), 10, now, &mut budget)
                .unwrap();
        }
        assert_eq!(
            query.insert(&url("dubbo://more:1/a"), 10, now, &mut budget),
            Err(BudgetExceeded)
        );
        assert_eq!(query.insert(&url("dubbo://h0:1/a"), 10, now, &mut budget), Ok(()));
        let rule = url("override://0.0.0.0/a?category=configurators");
        assert_eq!(query.insert(&rule, 10, now, &mut budget), Ok(()));
        assert_eq!(query.insert(&url("dubbo://more:1/other"), 10, now, &mut budget), Ok(()));
        let mut all = query_state("admin://h/*", now);
        for name in 0..MAX_INTERFACES {
            all.insert(&url(&format!("dubbo://h:1/i{name}")), 10, now, &mut budget)
                .unwrap();
        }
        assert_eq!(
            all.insert(&url("dubbo://h:1/more"), 10, now, &mut budget),
            Err(BudgetExceeded)
        );
        query.remove_where(&mut budget, |_, _| true);
        all.remove_where(&mut budget, |_, _| true);
        assert_eq!(budget.bytes, 0);
        assert_eq!(
            query.insert(&url("dubbo://h:1/a"), MAX_BYTES + 1, now, &mut budget),
            Err(BudgetExceeded)
        );
    }
}
