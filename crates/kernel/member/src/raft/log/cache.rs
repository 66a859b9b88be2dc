//! Keeps the latest log entries in memory, bounded by their encoded size.
use std::collections::VecDeque;
use std::ops::Range;

use super::{LogId, RaftEntry};

/// A contiguous range of entries that ends with the latest entry.
#[derive(Default)]
pub(super) struct EntryCache {
    entries: VecDeque<CachedEntry>,
    /// Total size of the entries whose `stored_bytes` is known.
    bytes: usize,
}

struct CachedEntry {
    entry: RaftEntry,
    /// Encoded size, known once the entry can be read from the store. Until then the entry cannot be
    /// evicted.
    stored_bytes: Option<usize>,
}

impl EntryCache {
    pub(super) fn push(&mut self, entry: RaftEntry) {
        self.entries.push_back(CachedEntry {
            entry,
            stored_bytes: None,
        });
    }

    /// Marks an entry as readable from the store, where it takes `bytes` bytes. Does nothing if another entry
    /// has replaced it.
    pub(super) fn mark_stored(&mut self, id: LogId, bytes: usize) {
        if let Some(held) = self.position(id.index).and_then(|place| self.entries.get_mut(place))
            && held.entry.log_id == id
            && held.stored_bytes.is_none()
        {
            held.stored_bytes = Some(bytes);
            self.bytes += bytes;
        }
    }

    /// Removes the oldest entries until at most `entries` entries or at most `bytes` bytes remain. Entries
    /// that are not in the store yet always stay. Returns the removed ones, because freeing them takes a
    /// while and the caller chooses when to do it.
    pub(super) fn evict(&mut self, entries: usize, bytes: usize) -> Vec<RaftEntry> {
        let mut evicted = Vec::new();
        while self.entries.len() > entries && self.bytes > bytes {
            let Some(oldest) = self.entries.pop_front_if(|held| held.stored_bytes.is_some()) else {
                break;
            };
            self.bytes -= oldest.stored_bytes.unwrap_or(0);
            evicted.push(oldest.entry);
        }
        evicted
    }

    /// Splits a range into the part that must be read from the store and the cached entries.
    pub(super) fn split(&self, range: &Range<u64>) -> (Range<u64>, Vec<RaftEntry>) {
        let Some(first) = self.first_index() else {
            return (range.clone(), Vec::new());
        };
        let middle = first.clamp(range.start, range.end.max(range.start));
        let skip = usize::try_from(middle - first.min(middle)).unwrap_or(usize::MAX);
        let take = usize::try_from(range.end.saturating_sub(middle)).unwrap_or(usize::MAX);
        let cached = self
            .entries
            .iter()
            .skip(skip)
            .take(take)
            .map(|held| held.entry.clone())
            .collect();
        (range.start..middle, cached)
    }

    pub(super) fn truncate_from(&mut self, index: u64) {
        while let Some(newest) = self.entries.pop_back_if(|held| held.entry.log_id.index >= index) {
            self.bytes -= newest.stored_bytes.unwrap_or(0);
        }
    }

    pub(super) fn purge_through(&mut self, index: u64) {
        while let Some(oldest) = self.entries.pop_front_if(|held| held.entry.log_id.index <= index) {
            self.bytes -= oldest.stored_bytes.unwrap_or(0);
        }
    }

    fn first_index(&self) -> Option<u64> {
        self.entries.front().map(|held| held.entry.log_id.index)
    }

    fn position(&self, index: u64) -> Option<usize> {
        usize::try_from(index.checked_sub(self.first_index()?)?).ok()
    }
}
