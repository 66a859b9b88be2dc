//! The table of listed providers with their connection states. Providers are found by URL or index, and
//! counts are kept up to date, so that a single change never scans the table.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use ahash::HashMap;
use orana_core::ServiceUrl;
use tokio::time::Instant;

use crate::endpoint::Endpoint;

/// Listed providers by index. The index of a removed provider is reused.
#[derive(Default)]
pub(super) struct ProviderTable {
    slots: Vec<Option<ProviderEntry>>,
    free: Vec<u32>,
    by_url: HashMap<ServiceUrl, u32>,
    /// Number of the list that is being applied.
    generation: u64,
    connected: usize,
    /// Number of first connection attempts that have not finished, by address.
    untried_at: HashMap<Box<str>, usize>,
    retries: BTreeSet<(Instant, u32)>,
}

/// A listed provider.
pub(super) struct ProviderEntry {
    url: ServiceUrl,
    /// The URL that the provider registered.
    pub(super) original: ServiceUrl,
    pub(super) state: ProviderState,
    /// Stands in for the provider during its first connection attempt.
    placeholder: OnceLock<Arc<Endpoint>>,
    /// The last list that contained the provider.
    generation: u64,
}

/// The connection state of a provider.
#[derive(Clone)]
pub(super) enum ProviderState {
    Connecting { failures: u32 },
    Connected(Arc<Endpoint>),
    RetryScheduled { failures: u32, retry_at: Instant },
}

impl ProviderTable {
    pub(super) fn len(&self) -> usize {
        self.by_url.len()
    }

    /// Returns the index of the provider with this merged URL.
    pub(super) fn find(&self, url: &ServiceUrl) -> Option<u32> {
        self.by_url.get(url).copied()
    }

    pub(super) fn get(&self, index: u32) -> Option<&ProviderEntry> {
        self.slots.get(index as usize)?.as_ref()
    }

    /// Returns the endpoint if the provider is connected.
    pub(super) fn connected(&self, index: u32) -> Option<&Arc<Endpoint>> {
        match &self.get(index)?.state {
            ProviderState::Connected(endpoint) => Some(endpoint),
            ProviderState::Connecting { .. } | ProviderState::RetryScheduled { .. } => None,
        }
    }

    /// Like [`ProviderTable::connected`], but with a placeholder during the first connection attempt.
    pub(super) fn expected(&self, index: u32) -> Option<&Arc<Endpoint>> {
        let entry = self.get(index)?;
        let placeholder = || Arc::new(Endpoint::placeholder(entry.original.clone(), entry.url.clone()));
        match entry.state {
            ProviderState::Connecting { failures: 0 } => Some(entry.placeholder.get_or_init(placeholder)),
            _ => self.connected(index),
        }
    }

    pub(super) fn any_connected(&self) -> bool {
        self.connected > 0
    }

    /// Returns true if every provider has been tried at least once.
    pub(super) fn all_tried(&self) -> bool {
        self.untried_at.is_empty()
    }

    /// Returns true if a first connection attempt to this address has not finished.
    pub(super) fn has_untried_at(&self, address: &str) -> bool {
        self.untried_at.contains_key(address)
    }

    /// The time of the next retry.
    pub(super) fn next_retry(&self) -> Option<Instant> {
        self.retries.first().map(|(retry_at, _)| *retry_at)
    }

    /// Marks all due providers as connecting and returns their URLs.
    pub(super) fn start_due_retries(&mut self, now: Instant) -> Vec<ServiceUrl> {
        let due: Vec<u32> = self
            .retries
            .iter()
            .take_while(|(retry_at, _)| *retry_at <= now)
            .map(|(_, index)| *index)
            .collect();
        let mut urls = Vec::with_capacity(due.len());
        for index in due {
            let Some(entry) = self.get(index) else { continue };
            let ProviderState::RetryScheduled { failures, .. } = entry.state else {
                continue;
            };
            urls.push(entry.url.clone());
            self.set_state(index, ProviderState::Connecting { failures });
        }
        urls
    }

    /// Inserts a provider that is not in the table.
    pub(super) fn insert(&mut self, url: ServiceUrl, original: ServiceUrl, state: ProviderState) -> u32 {
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            // More than 4 billion providers do not fit into memory.
            u32::try_from(self.slots.len() - 1).unwrap_or(u32::MAX)
        });
        self.add_to_counts(index, &url, &state);
        self.by_url.insert(url.clone(), index);
        if let Some(slot) = self.slots.get_mut(index as usize) {
            *slot = Some(ProviderEntry {
                url,
                original,
                state,
                placeholder: OnceLock::new(),
                generation: 0,
            });
        }
        index
    }

    /// Changes the connection state of a provider.
    pub(super) fn set_state(&mut self, index: u32, state: ProviderState) {
        let Some(mut entry) = self.slots.get_mut(index as usize).and_then(Option::take) else {
            return;
        };
        self.remove_from_counts(index, &entry);
        self.add_to_counts(index, &entry.url, &state);
        entry.state = state;
        entry.placeholder.take();
        if let Some(slot) = self.slots.get_mut(index as usize) {
            *slot = Some(entry);
        }
    }

    /// Marks a provider, registered as `original`, as part of the list that is being applied. Returns
    /// false if the list has it already.
    pub(super) fn mark_listed(&mut self, index: u32, original: &ServiceUrl) -> bool {
        let generation = self.generation;
        let Some(Some(entry)) = self.slots.get_mut(index as usize) else {
            return false;
        };
        let first = std::mem::replace(&mut entry.generation, generation + 1) != generation + 1;
        if first && !entry.original.ptr_eq(original) {
            entry.set_original(original);
        }
        first
    }

    /// Ends the list that is being applied. Removes the providers of the previous list (`before`) that
    /// are not part of it, and returns their endpoints.
    pub(super) fn finish_list(&mut self, before: impl Iterator<Item = u32>) -> Vec<Option<Arc<Endpoint>>> {
        self.generation += 1;
        let generation = self.generation;
        let removed: Vec<u32> = before
            .filter(|index| self.get(*index).is_some_and(|entry| entry.generation != generation))
            .collect();
        removed.into_iter().map(|index| self.remove(index)).collect()
    }

    /// Removes a provider. Returns its endpoint if it is connected.
    pub(super) fn remove(&mut self, index: u32) -> Option<Arc<Endpoint>> {
        let entry = self.slots.get_mut(index as usize)?.take()?;
        self.remove_from_counts(index, &entry);
        self.by_url.remove(&entry.url);
        self.free.push(index);
        match entry.state {
            ProviderState::Connected(endpoint) => Some(endpoint),
            ProviderState::Connecting { .. } | ProviderState::RetryScheduled { .. } => None,
        }
    }

    /// Adds a provider to the counts.
    fn add_to_counts(&mut self, index: u32, url: &ServiceUrl, state: &ProviderState) {
        match state {
            ProviderState::Connected(_) => self.connected += 1,
            ProviderState::Connecting { failures: 0 } => *self.untried_at.entry(url.address().into()).or_default() += 1,
            ProviderState::Connecting { .. } => {}
            ProviderState::RetryScheduled { retry_at, .. } => {
                self.retries.insert((*retry_at, index));
            }
        }
    }

    /// Removes a provider from the counts.
    fn remove_from_counts(&mut self, index: u32, entry: &ProviderEntry) {
        match &entry.state {
            ProviderState::Connected(_) => self.connected -= 1,
            ProviderState::Connecting { failures: 0 } => {
                let address = entry.url.address();
                if let Some(count) = self.untried_at.get_mut(&*address) {
                    *count -= 1;
                    if *count == 0 {
                        self.untried_at.remove(&*address);
                    }
                }
            }
            ProviderState::Connecting { .. } => {}
            ProviderState::RetryScheduled { retry_at, .. } => {
                self.retries.remove(&(*retry_at, index));
            }
        }
    }
}

impl ProviderEntry {
    fn set_original(&mut self, original: &ServiceUrl) {
        if self.original != *original
            && let ProviderState::Connected(endpoint) = &mut self.state
        {
            *endpoint = Arc::new(endpoint.with_original(original.clone()));
        }
        self.original = original.clone();
        self.placeholder.take();
    }
}
