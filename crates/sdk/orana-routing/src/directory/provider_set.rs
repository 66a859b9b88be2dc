//! The providers of a directory with their connection states. Decides which providers to connect to,
//! which endpoints to keep and when to retry a failed connection.
//!
//! An address that the newest list does not have is never called: it may belong to another process by now.
//!
//! It opens no connections and reads no clock: events and the current time are arguments.

use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::{HashMap, HashSet};
use orana_core::{Backoff, Connector, Invoker, RpcError, ServiceUrl, UrlPool, build_filter_chain, jitter};
use tokio::time::Instant;

use super::previous_list::{EntryDecision, EntryOutcome, PreviousList};
use super::provider_table::{ProviderState, ProviderTable};
use super::skipped_entries::UnusableEntries;
use super::version::DirectoryVersion;
use super::{DirectoryOptions, DirectoryState};
use crate::endpoint::{Endpoint, EndpointStatistics};
use crate::endpoint_list::EndpointList;
use crate::filter;
use crate::governance::GovernanceRules;
use crate::provider_url::{is_disabled, merge_for_consumer, unusable_reason};
use crate::route_cache::RouteCache;

/// All providers of the newest list.
pub(super) struct ProviderSet {
    consumer: ServiceUrl,
    connector: Arc<dyn Connector>,
    options: DirectoryOptions,
    state: DirectoryState,
    governance: GovernanceRules,
    /// The newest list of the registry, needed again when overrides change.
    providers: Option<Arc<[ServiceUrl]>>,
    /// The newest list with the outcome of each entry. Stale after a change of overrides.
    previous: PreviousList,
    table: ProviderTable,
    /// Endpoints whose address is listed with another URL now. They are called until that URL has been tried.
    replaced: Vec<Arc<Endpoint>>,
    /// While rules or metadata are being read: placeholders for the providers that the last complete list had in addition.
    withdrawn: Option<Vec<Arc<Endpoint>>>,
    /// Why the first entry of the newest list that was skipped cannot be used.
    first_skipped: Option<Arc<str>>,
    /// The provider whose connection has failed last, and the reason.
    last_failure: Option<(ServiceUrl, Arc<str>)>,
    cache: EndpointCache,
}

impl ProviderSet {
    pub(super) fn new(consumer: ServiceUrl, connector: Arc<dyn Connector>, options: DirectoryOptions) -> ProviderSet {
        ProviderSet {
            consumer,
            connector,
            options,
            state: DirectoryState::Waiting,
            governance: GovernanceRules::default(),
            providers: None,
            previous: PreviousList::default(),
            table: ProviderTable::default(),
            replaced: Vec::new(),
            withdrawn: None,
            first_skipped: None,
            last_failure: None,
            cache: EndpointCache::default(),
        }
    }

    /// Replaces the rules. Returns true if provider URLs may change, so that [`ProviderSet::apply_list`]
    /// must run again.
    pub(super) fn set_governance(&mut self, governance: GovernanceRules) -> bool {
        let same = self.governance.same_configurator_as(&governance);
        self.governance = governance;
        if !same {
            self.previous.mark_stale();
        }
        !same
    }

    /// The newest list of the registry.
    pub(super) fn providers(&self) -> Option<&Arc<[ServiceUrl]>> {
        self.providers.as_ref()
    }

    /// Applies a list. Returns the URLs to connect to and the skipped entries.
    ///
    /// An entry that is the same object as in the previous list keeps its outcome, which costs almost
    /// nothing.
    pub(super) fn apply_list(&mut self, providers: &Arc<[ServiceUrl]>) -> (Vec<ServiceUrl>, UnusableEntries) {
        let mut skipped = UnusableEntries::default();
        self.providers = Some(Arc::clone(providers));
        self.first_skipped = None;
        if providers.iter().all(|url| url.is_empty_marker()) {
            self.state = DirectoryState::Forbidden;
            self.previous = PreviousList::default();
            self.table = ProviderTable::default();
            self.replaced.clear();
            return (Vec::new(), skipped);
        }
        let decisions = self
            .previous
            .check_entries(providers, |provider| self.check_entry(provider));
        for (provider, decision) in providers.iter().zip(&decisions) {
            if let EntryDecision::Skipped(reason) = decision {
                skipped.add(provider, reason);
                self.first_skipped
                    .get_or_insert_with(|| format!("{}: {reason}", provider.address()).into());
            }
        }
        if decisions
            .iter()
            .all(|decision| matches!(decision, EntryDecision::Skipped(_)))
        {
            self.keep_registered(providers);
            return (Vec::new(), skipped);
        }
        self.state = DirectoryState::Listed;
        let mut open = Vec::new();
        let outcomes = providers.iter().zip(decisions);
        let outcomes = outcomes
            .map(|(provider, decision)| self.add_entry(provider, decision, &mut open))
            .collect();
        let previous = self.previous.replace(Arc::clone(providers), outcomes);
        for entry in self.table.finish_list(previous) {
            self.replaced.extend(entry);
        }
        (open, skipped)
    }

    /// Records whether the applied list is still being read. `last_complete` is the list from before that.
    pub(super) fn set_being_read(&mut self, last_complete: Option<&[ServiceUrl]>) {
        self.withdrawn = last_complete.map(|earlier| {
            let listed: HashSet<&ServiceUrl> = self.providers.iter().flat_map(|list| list.iter()).collect();
            let placeholder = |provider: &ServiceUrl| match self.check_entry(provider) {
                EntryDecision::Usable(url) => Some(Arc::new(Endpoint::placeholder(provider.clone(), url))),
                EntryDecision::Unchanged(_) | EntryDecision::Skipped(_) => None,
            };
            let withdrawn = earlier.iter().filter(|provider| !listed.contains(provider));
            withdrawn.filter_map(placeholder).collect()
        });
    }

    pub(super) fn is_being_read(&self) -> bool {
        self.withdrawn.is_some()
    }

    /// Applies a list without a usable entry. As in Dubbo, a rule that disables all providers does not stop the
    /// calls. Unlike there, only providers that are still registered stay in use.
    fn keep_registered(&mut self, providers: &[ServiceUrl]) {
        let registered: HashSet<_> = providers.iter().map(ServiceUrl::provider_id).collect();
        for index in self.previous.retain(|entry| registered.contains(&entry.provider_id())) {
            self.table.remove(index);
        }
        if self.table.len() == 0 {
            self.state = DirectoryState::Unusable;
        }
    }

    /// Explains for error messages why no provider can be called: the first unusable entry if all entries are unusable,
    /// and otherwise the last connection failure.
    pub(super) fn obstacle(&self) -> Option<Arc<str>> {
        if self.state == DirectoryState::Unusable {
            return self.first_skipped.clone();
        }
        let (url, reason) = self.last_failure.as_ref()?;
        self.table.find(url).map(|_| Arc::clone(reason))
    }

    /// Returns true if a connection to `url` is wanted or being opened.
    pub(super) fn is_connecting(&self, url: &ServiceUrl) -> bool {
        let entry = self.table.find(url).and_then(|index| self.table.get(index));
        entry.is_some_and(|entry| matches!(entry.state, ProviderState::Connecting { .. }))
    }

    /// Handles the result of connecting to `url`. Returns true if the endpoint list may change.
    pub(super) fn connect_finished(
        &mut self,
        url: &ServiceUrl,
        outcome: Result<Arc<dyn Invoker>, RpcError>,
        now: Instant,
        random: u64,
    ) -> bool {
        // The URL is no longer listed, or already connected: dropping the invoker closes the connection.
        let Some(index) = self.table.find(url) else {
            return false;
        };
        let Some((original, ProviderState::Connecting { failures })) = self
            .table
            .get(index)
            .map(|entry| (entry.original.clone(), entry.state.clone()))
        else {
            return false;
        };
        match outcome {
            Ok(invoker) => {
                let endpoint = self.build_endpoint(&original, url, invoker);
                self.table.set_state(index, ProviderState::Connected(endpoint));
                true
            }
            Err(error) => {
                let delay = retry_delay(&self.options, failures, random);
                if failures == 0 {
                    tracing::warn!(%error, "cannot connect to a listed provider; retrying in the background");
                }
                let scheduled = ProviderState::RetryScheduled {
                    failures: failures.saturating_add(1),
                    retry_at: now + delay,
                };
                self.table.set_state(index, scheduled);
                self.last_failure = Some((url.clone(), format!("{}: {}", url.address(), error.message()).into()));
                failures == 0
            }
        }
    }

    /// Returns the URLs to retry now and marks them as connecting.
    pub(super) fn start_due_retries(&mut self, now: Instant) -> Vec<ServiceUrl> {
        self.table.start_due_retries(now)
    }

    /// The time of the next retry.
    pub(super) fn next_retry(&self) -> Option<Instant> {
        self.table.next_retry()
    }

    /// Returns true once a list has arrived and a provider is connected or all have been tried.
    pub(super) fn is_settled(&self) -> bool {
        match self.state {
            DirectoryState::Waiting => false,
            DirectoryState::Listed => self.table.any_connected() || self.table.all_tried(),
            DirectoryState::Unusable | DirectoryState::Forbidden | DirectoryState::Destroyed => !self.is_being_read(),
        }
    }

    /// Whether a provider waits for the result of its first connection attempt.
    pub(super) fn has_untried(&self) -> bool {
        self.state == DirectoryState::Listed && !self.table.all_tried()
    }

    pub(super) fn state(&self) -> DirectoryState {
        self.state
    }

    /// Builds the endpoint list: connected providers in the order of the registry, then replaced
    /// endpoints that are still in use.
    pub(super) fn build_list(&mut self) -> EndpointList {
        self.replaced
            .retain(|endpoint| self.table.has_untried_at(endpoint.address()));
        let mut endpoints = Vec::with_capacity(self.table.len() + self.replaced.len());
        endpoints.extend(
            self.previous
                .listed()
                .filter_map(|index| self.table.connected(index).map(Arc::clone)),
        );
        endpoints.extend(self.replaced.iter().cloned());
        EndpointList::new(endpoints, self.table.len()).with_registered(self.previous.len())
    }

    /// The consumer URL with overrides applied.
    pub(super) fn consumer(&self) -> ServiceUrl {
        self.governance.configure(self.consumer.clone())
    }

    /// Builds the list for [`super::EndpointListGuard::expected`].
    pub(super) fn build_expected_list(&self) -> Option<EndpointList> {
        if !self.has_untried() && !self.is_being_read() {
            return None;
        }
        let listed = self.previous.listed().filter_map(|index| self.table.expected(index));
        let endpoints = listed.chain(self.withdrawn.iter().flatten()).cloned().collect();
        Some(EndpointList::new(endpoints, self.table.len()))
    }

    /// What calls see, with the latest results of [`ProviderSet::build_list`] and [`ProviderSet::build_expected_list`].
    pub(super) fn version(&self, list: Arc<EndpointList>, expected: Option<Arc<EndpointList>>) -> DirectoryVersion {
        DirectoryVersion {
            state: self.state(),
            consumer: self.consumer(),
            list,
            obstacle: self.obstacle(),
            routes: RouteCache::new(Arc::clone(&self.governance.routers)),
            is_being_read: self.is_being_read(),
            expected: expected.map(|list| Arc::new(self.version(list, None))),
        }
    }

    /// Decides what a single entry is.
    fn check_entry(&self, provider: &ServiceUrl) -> EntryDecision {
        if let Some(reason) = unusable_reason(provider, &self.consumer, &*self.connector) {
            return EntryDecision::Skipped(reason);
        }
        let url = merge_for_consumer(provider, &self.consumer, &self.governance);
        match is_disabled(&url) {
            true => EntryDecision::Skipped("it is disabled by its provider or by an override"),
            false => EntryDecision::Usable(self.cache.pool.intern(&url)),
        }
    }

    /// Adds an entry to the list that is being applied. Appends its URL to `open` if it needs a
    /// connection.
    fn add_entry(
        &mut self,
        provider: &ServiceUrl,
        decision: EntryDecision,
        open: &mut Vec<ServiceUrl>,
    ) -> EntryOutcome {
        let index = match decision {
            EntryDecision::Skipped(reason) => return EntryOutcome::Skipped(reason),
            EntryDecision::Unchanged(index) => index,
            EntryDecision::Usable(url) => match self.table.find(&url) {
                Some(index) => index,
                None => {
                    let state = match self.connector.connect_if_open(&url) {
                        // The connection exists already: an override changed the URL but not the
                        // address.
                        Some(invoker) => ProviderState::Connected(self.build_endpoint(provider, &url, invoker)),
                        None => {
                            open.push(url.clone());
                            ProviderState::Connecting { failures: 0 }
                        }
                    };
                    self.table.insert(url, provider.clone(), state)
                }
            },
        };
        match self.table.mark_listed(index, provider) {
            true => EntryOutcome::Listed(index),
            false => EntryOutcome::Duplicate(index),
        }
    }

    fn build_endpoint(&mut self, original: &ServiceUrl, url: &ServiceUrl, invoker: Arc<dyn Invoker>) -> Arc<Endpoint> {
        let statistics = self.cache.statistics(url);
        let (side, context) = (filter::FilterPosition::ConsumerAttempt, &self.options.filters);
        let filters = filter::build_chain(side, url, context, statistics.retained_state(), &[]);
        let filters = filters.unwrap_or_else(|error| {
            // Wrong filters in the consumer's own configuration were rejected earlier; these come from a
            // rule or a provider.
            tracing::warn!(%error, provider = %url.address(), "invalid filters in a provider url; the provider is called without filters");
            Vec::new()
        });
        let invoker = build_filter_chain(&filters, invoker);
        let endpoint = Endpoint::with_statistics(original.clone(), url.clone(), invoker, statistics);
        Arc::new(endpoint.intern_methods(|methods| self.cache.intern_methods(methods)))
    }
}

/// The delay before retry number `failures` + 1. It doubles with each failure up to a limit. Up to 25 %
/// random jitter keeps many consumers from retrying at the same time.
fn retry_delay(options: &DirectoryOptions, failures: u32, random: u64) -> Duration {
    let delay = Backoff::new(options.retry_delay, options.max_retry_delay).delay(failures);
    let chance = (random >> 32) as f64 / f64::from(u32::MAX);
    jitter(delay, 1.0..1.25, chance)
}

/// Weak caches that the endpoints of a directory share: statistics, which survive a change of the
/// provider's URL, and equal texts. Entries live as long as an endpoint uses them.
#[derive(Default)]
struct EndpointCache {
    /// Keyed by [`orana_core::ProviderId`].
    statistics: HashMap<Box<str>, Weak<EndpointStatistics>>,
    methods: HashMap<Box<str>, Weak<str>>,
    /// Lets equal URLs share their text, so that long lists need little memory and compare quickly.
    pool: UrlPool,
}

impl EndpointCache {
    /// Returns the statistics for the provider of `url`. They do not depend on other parameters.
    ///
    /// Two versions or groups of a service at one port are counted separately, because one can fail or
    /// be overloaded while the other works. Dubbo's `RpcStatus` counts them together; it has no circuit
    /// breakers that could open for both.
    fn statistics(&mut self, url: &ServiceUrl) -> Arc<EndpointStatistics> {
        get_or_insert(&mut self.statistics, url.provider_id().to_string().into(), Arc::default)
    }

    /// Returns the shared copy of an equal text.
    fn intern_methods(&mut self, text: Arc<str>) -> Arc<str> {
        let key = Box::from(&*text);
        get_or_insert(&mut self.methods, key, || text)
    }
}

fn get_or_insert<T: ?Sized>(
    entries: &mut HashMap<Box<str>, Weak<T>>,
    key: Box<str>,
    create: impl FnOnce() -> Arc<T>,
) -> Arc<T> {
    if let Some(existing) = entries.get(&key).and_then(Weak::upgrade) {
        return existing;
    }
    let value = create();
    if entries.len() >= entries.capacity() {
        // Remove dead entries before the map grows.
        entries.retain(|_, held| held.strong_count() > 0);
    }
    entries.insert(key, Arc::downgrade(&value));
    value
}

#[cfg(test)]
mod tests;
