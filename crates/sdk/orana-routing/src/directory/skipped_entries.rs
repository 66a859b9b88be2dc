//! Limits warnings about list entries that cannot be used: one for each new set of entries, and at most
//! one per minute.

use ahash::RandomState;
use orana_core::{LogThrottle, ServiceUrl};
use tokio::time::Instant;

/// The unusable entries of one list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct UnusableEntries {
    pub(super) count: usize,
    /// The first entry with its reason.
    pub(super) first: Option<(String, &'static str)>,
    /// A hash over all entries and reasons, independent of their order.
    fingerprint: u64,
}

/// The state of the warning.
#[derive(Debug, Default)]
pub(super) struct SkippedEntryLog {
    logged: UnusableEntries,
    throttle: LogThrottle,
}

impl UnusableEntries {
    /// Adds an entry with the reason why it cannot be used.
    pub(super) fn add(&mut self, url: &ServiceUrl, reason: &'static str) {
        self.count += 1;
        // Added up, because registries return the same entries in varying order.
        let hash = RandomState::with_seeds(1, 2, 3, 4).hash_one((url, reason));
        self.fingerprint = self.fingerprint.wrapping_add(hash);
        self.first.get_or_insert_with(|| (url.to_string(), reason));
    }
}

impl SkippedEntryLog {
    /// Returns `Some` if a warning should be logged now, with the number of lists whose warning was
    /// suppressed since the last one.
    pub(super) fn should_warn(&mut self, skipped: &UnusableEntries, now: Instant) -> Option<u64> {
        if skipped.count == 0 {
            self.logged = UnusableEntries::default();
            return None;
        }
        if skipped.count == self.logged.count && skipped.fingerprint == self.logged.fingerprint {
            return None;
        }
        let suppressed = self.throttle.admit((), now.into_std())?;
        self.logged = skipped.clone();
        Some(suppressed)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const WARNING_INTERVAL: Duration = Duration::from_secs(60);

    fn skipped(ports: &[u64]) -> UnusableEntries {
        let mut skipped = UnusableEntries::default();
        for port in ports {
            let url = ServiceUrl::parse(&format!("tri://h:{port}/i")).unwrap();
            skipped.add(&url, "its protocol is not supported");
        }
        skipped
    }

    #[test]
    fn the_same_entries_are_logged_once() {
        let mut log = SkippedEntryLog::default();
        let start = Instant::now();
        assert_eq!(log.should_warn(&skipped(&[1, 2]), start), Some(0));
        for minutes in 0..100 {
            let now = start + minutes * WARNING_INTERVAL;
            assert_eq!(log.should_warn(&skipped(&[2, 1]), now), None);
        }
    }

    #[test]
    fn changing_entries_are_logged_once_a_minute() {
        let mut log = SkippedEntryLog::default();
        let start = Instant::now();
        assert_eq!(log.should_warn(&skipped(&[0]), start), Some(0));
        for second in 1..60 {
            let now = start + Duration::from_secs(second);
            assert_eq!(log.should_warn(&skipped(&[second]), now), None);
        }
        assert_eq!(log.should_warn(&skipped(&[60]), start + WARNING_INTERVAL), Some(59));
    }

    #[test]
    fn entries_that_become_unusable_again_are_logged_again() {
        let mut log = SkippedEntryLog::default();
        let start = Instant::now();
        assert_eq!(log.should_warn(&skipped(&[1]), start), Some(0));
        assert_eq!(log.should_warn(&UnusableEntries::default(), start), None);
        assert_eq!(log.should_warn(&skipped(&[1]), start + WARNING_INTERVAL), Some(0));
    }
}
