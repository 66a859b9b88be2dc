//! A map whose entries are visited in turn, however they are inserted and removed.

use std::collections::BTreeMap;

pub(super) struct RoundRobin<V> {
    pub(super) entries: BTreeMap<u64, V>,
    next: u64,
}

impl<V> Default for RoundRobin<V> {
    fn default() -> Self {
        RoundRobin {
            entries: BTreeMap::new(),
            next: 0,
        }
    }
}

impl<V> RoundRobin<V> {
    /// The key whose turn it is.
    pub(super) fn advance(&mut self) -> Option<u64> {
        let later = self.entries.range(self.next..).next();
        let (key, _) = later.or_else(|| self.entries.first_key_value())?;
        self.next = key.wrapping_add(1);
        Some(*key)
    }
}
