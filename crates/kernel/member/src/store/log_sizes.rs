//! Tracks the size of the log between two indexes, coarsely to save memory.
use std::collections::VecDeque;

/// Entries are counted in segments of at least this size.
const SEGMENT_BYTES: u64 = 256 << 10;

/// Sizes of the existing entries.
#[derive(Debug, Default)]
pub(super) struct LogSizes {
    /// Last index and size of each segment, in order.
    segments: VecDeque<(u64, u64)>,
    total: u64,
}

impl LogSizes {
    pub(super) fn total(&self) -> u64 {
        self.total
    }

    /// Total size of the entries after `index`, and of some before it that are in the same segment.
    pub(super) fn after(&self, index: u64) -> u64 {
        let later = self.segments.iter().rev().take_while(|(last, _)| *last > index);
        later.map(|(_, bytes)| bytes).sum()
    }

    pub(super) fn add(&mut self, index: u64, bytes: u64) {
        self.total += bytes;
        match self.segments.back_mut() {
            Some((last, sum)) if *sum < SEGMENT_BYTES => {
                *last = index;
                *sum += bytes;
            }
            _ => self.segments.push_back((index, bytes)),
        }
    }

    /// Removes the segments that end at or before `index`.
    pub(super) fn remove_through(&mut self, index: u64) {
        while let Some((_, bytes)) = self.segments.pop_front_if(|(last, _)| *last <= index) {
            self.total -= bytes;
        }
    }

    /// Removes the segments that start at or after `index`.
    pub(super) fn remove_from(&mut self, index: u64) {
        while self.segments.len() > 1
            && self
                .segments
                .get(self.segments.len() - 2)
                .is_some_and(|(last, _)| *last + 1 >= index)
        {
            if let Some((_, bytes)) = self.segments.pop_back() {
                self.total -= bytes;
            }
        }
    }
}
