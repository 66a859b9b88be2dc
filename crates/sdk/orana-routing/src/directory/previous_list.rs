//! Remembers the outcome of each entry of the previous list, so that an update only checks new entries.
//! Registries pass the same URL objects again for unchanged entries.
//!
//! ```text
//!   previous list  a b c d e     new list  a c d e f
//!   outcomes       0 1 2 3 4               0 2 3 4 ?     found by pointer, in order; `?` is checked
//! ```

use std::sync::Arc;

use ahash::{HashMap, HashMapExt};
use orana_core::ServiceUrl;

/// The previous list with the outcome of each entry.
#[derive(Default)]
pub(super) struct PreviousList {
    entries: Arc<[ServiceUrl]>,
    /// One outcome for each entry.
    outcomes: Vec<EntryOutcome>,
    stale: bool,
}

/// The outcome of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EntryOutcome {
    /// The provider with this table index.
    Listed(u32),
    /// A duplicate of the provider with this table index.
    Duplicate(u32),
    /// Not usable, for this reason.
    Skipped(&'static str),
}

/// What an entry of a new list is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EntryDecision {
    /// An entry of the previous list: the provider with this table index.
    Unchanged(u32),
    /// A provider with this merged URL.
    Usable(ServiceUrl),
    /// Not usable, for this reason.
    Skipped(&'static str),
}

/// How many entries are searched for the next match, so that removed entries are skipped.
const LOOK_AHEAD: usize = 16;

/// After this many entries without a match nearby, a hash index of the previous list is built.
const MAX_MISSES: usize = 16;

impl PreviousList {
    /// The number of entries.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The table indices of the listed providers, in list order.
    pub(super) fn listed(&self) -> impl Iterator<Item = u32> {
        self.outcomes.iter().filter_map(|outcome| match outcome {
            EntryOutcome::Listed(index) => Some(*index),
            EntryOutcome::Duplicate(_) | EntryOutcome::Skipped(_) => None,
        })
    }

    /// Marks all outcomes as outdated, so that the next list is checked completely.
    pub(super) fn mark_stale(&mut self) {
        self.stale = true;
    }

    /// Stores a new list with its outcomes. Returns the table indices of the previous list.
    pub(super) fn replace(
        &mut self,
        entries: Arc<[ServiceUrl]>,
        outcomes: Vec<EntryOutcome>,
    ) -> impl Iterator<Item = u32> + use<> {
        let previous = std::mem::replace(
            self,
            PreviousList {
                entries,
                outcomes,
                stale: false,
            },
        );
        previous.outcomes.into_iter().filter_map(|outcome| match outcome {
            EntryOutcome::Listed(index) => Some(index),
            EntryOutcome::Duplicate(_) | EntryOutcome::Skipped(_) => None,
        })
    }

    /// Removes the entries that `keeps` rejects. Returns the table indices of their providers.
    pub(super) fn retain(&mut self, keeps: impl Fn(&ServiceUrl) -> bool) -> Vec<u32> {
        let mut entries = Vec::new();
        let mut removed = Vec::new();
        for (entry, outcome) in self.entries.iter().zip(std::mem::take(&mut self.outcomes)) {
            if keeps(entry) {
                entries.push(entry.clone());
                self.outcomes.push(outcome);
            } else if let EntryOutcome::Listed(index) = outcome {
                removed.push(index);
            }
        }
        self.entries = entries.into();
        // A duplicate may have lost the provider that it refers to.
        self.stale = true;
        removed
    }

    /// Returns what each of `entries` is. Entries of the previous list keep their outcome; `check`
    /// decides the others.
    pub(super) fn check_entries(
        &self,
        entries: &[ServiceUrl],
        check: impl Fn(&ServiceUrl) -> EntryDecision,
    ) -> Vec<EntryDecision> {
        if self.stale || self.entries.is_empty() {
            return entries.iter().map(check).collect();
        }
        let mut next = 0;
        let mut misses = 0;
        let mut by_url: Option<HashMap<&ServiceUrl, usize>> = None;
        let decision = |entry: &ServiceUrl| {
            let position = self.find_near(next, entry).or_else(|| {
                misses += 1;
                if misses <= MAX_MISSES {
                    return None;
                }
                by_url.get_or_insert_with(|| self.index_by_url()).get(entry).copied()
            });
            match position.and_then(|index| self.outcomes.get(index).map(|outcome| (index, *outcome))) {
                Some((index, outcome)) => {
                    next = index + 1;
                    match outcome {
                        EntryOutcome::Listed(index) | EntryOutcome::Duplicate(index) => EntryDecision::Unchanged(index),
                        EntryOutcome::Skipped(reason) => EntryDecision::Skipped(reason),
                    }
                }
                None => check(entry),
            }
        };
        entries.iter().map(decision).collect()
    }

    /// Searches for the same URL object in the next entries, beginning at index `next`.
    fn find_near(&self, next: usize, entry: &ServiceUrl) -> Option<usize> {
        let candidates = self.entries.iter().enumerate().skip(next).take(LOOK_AHEAD);
        candidates
            .into_iter()
            .find_map(|(index, previous)| previous.ptr_eq(entry).then_some(index))
    }

    fn index_by_url(&self) -> HashMap<&ServiceUrl, usize> {
        let mut index_of = HashMap::with_capacity(self.entries.len());
        for (index, entry) in self.entries.iter().enumerate() {
            index_of.entry(entry).or_insert(index);
        }
        index_of
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    fn urls(ports: impl IntoIterator<Item = usize>) -> Vec<ServiceUrl> {
        let url = |port| ServiceUrl::parse(&format!("dubbo://h:{port}/i")).unwrap();
        ports.into_iter().map(url).collect()
    }

    /// Returns how many of `entries` are checked after a list of `before`.
    fn checked_count(before: &[ServiceUrl], entries: &[ServiceUrl]) -> usize {
        let mut previous = PreviousList::default();
        let all = (0..).take(before.len()).map(EntryOutcome::Listed).collect();
        let _ = previous.replace(before.into(), all);
        let count = Cell::new(0);
        let decision = previous.check_entries(entries, |entry| {
            count.set(count.get() + 1);
            EntryDecision::Usable(entry.clone())
        });
        for (entry, decision) in entries.iter().zip(decision) {
            let expected = before.iter().position(|known| known.ptr_eq(entry));
            if let EntryDecision::Unchanged(index) = decision {
                assert_eq!(before.get(index as usize), Some(entry));
            } else {
                assert!(expected.is_none() || count.get() > 0);
            }
        }
        count.get()
    }

    #[test]
    fn unchanged_entries_are_not_checked_again() {
        let before = urls(1..1_000);
        assert_eq!(checked_count(&before, &before), 0);
        let mut one_changed = before.clone();
        one_changed.remove(500);
        one_changed.extend(urls([5_000]));
        assert_eq!(checked_count(&before, &one_changed), 1);
    }

    #[test]
    fn reordered_and_recreated_entries_are_found_after_a_few_misses() {
        let before = urls(1..1_000);
        let backwards: Vec<_> = before.iter().rev().cloned().collect();
        assert!(checked_count(&before, &backwards) <= MAX_MISSES);
        assert!(checked_count(&before, &urls(1..1_000)) <= MAX_MISSES);
    }
}
