//! Counters of one method on one side.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::recent_calls::RecentCalls;
use crate::call_outcome::CallOutcome;

/// Number of variants of [`CallOutcome`].
pub(super) const OUTCOMES: usize = CallOutcome::Unknown as usize + 1;

/// Upper bounds of the histogram buckets, in milliseconds. The last bucket is unbounded.
pub(super) const HISTOGRAM_BOUNDS: [u64; 15] = [
    1,
    2,
    5,
    10,
    20,
    50,
    100,
    200,
    500,
    1_000,
    2_000,
    5_000,
    10_000,
    30_000,
    u64::MAX,
];

/// Each counter is atomic on its own, so a scrape may see a call in one counter and not yet in another.
#[derive(Debug)]
pub(super) struct MethodCounters {
    pub(super) total: AtomicU64,
    outcomes: [AtomicU64; OUTCOMES],
    pub(super) processing: AtomicU64,
    /// Calls for which providers were registered but none could be used. These calls are failed calls
    /// as well.
    pub(super) no_provider: AtomicU64,
    pub(super) times: ResponseTimes,
    pub(super) recent: RecentCalls,
}

/// Response times in microseconds.
#[derive(Debug)]
pub(super) struct ResponseTimes {
    pub(super) last: AtomicU64,
    pub(super) min: AtomicU64,
    pub(super) max: AtomicU64,
    pub(super) sum: AtomicU64,
    pub(super) buckets: [AtomicU64; HISTOGRAM_BOUNDS.len()],
}

impl Default for MethodCounters {
    fn default() -> MethodCounters {
        MethodCounters {
            total: AtomicU64::new(0),
            outcomes: Default::default(),
            processing: AtomicU64::new(0),
            no_provider: AtomicU64::new(0),
            times: ResponseTimes {
                last: AtomicU64::new(0),
                min: AtomicU64::new(u64::MAX),
                max: AtomicU64::new(0),
                sum: AtomicU64::new(0),
                buckets: Default::default(),
            },
            recent: RecentCalls::default(),
        }
    }
}

impl MethodCounters {
    /// Number of calls that ended in one of these ways.
    pub(super) fn count(&self, outcomes: &[CallOutcome]) -> u64 {
        let counts = outcomes
            .iter()
            .filter_map(|outcome| self.outcomes.get(*outcome as usize));
        counts.map(|count| count.load(Ordering::Relaxed)).sum()
    }
}

impl ResponseTimes {
    fn add(&self, micros: u64) {
        self.last.store(micros, Ordering::Relaxed);
        // Most calls change neither value.
        if micros < self.min.load(Ordering::Relaxed) {
            self.min.fetch_min(micros, Ordering::Relaxed);
        }
        if micros > self.max.load(Ordering::Relaxed) {
            self.max.fetch_max(micros, Ordering::Relaxed);
        }
        self.sum.fetch_add(micros, Ordering::Relaxed);
        let index = HISTOGRAM_BOUNDS.partition_point(|bound| bound.saturating_mul(1_000) < micros);
        if let Some(bucket) = self.buckets.get(index) {
            bucket.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// A running call. Dropping it ends the call.
#[must_use = "a call that is dropped counts as cancelled"]
pub(super) struct ProcessingCall(Arc<MethodCounters>);

impl ProcessingCall {
    pub(super) fn start(counters: Arc<MethodCounters>) -> ProcessingCall {
        counters.total.fetch_add(1, Ordering::Relaxed);
        counters.processing.fetch_add(1, Ordering::Relaxed);
        ProcessingCall(counters)
    }

    /// Records that no provider could be used for the call.
    pub(super) fn record_no_provider(&self) {
        self.0.no_provider.fetch_add(1, Ordering::Relaxed);
    }

    /// Records the result. `since` is the current time since the creation of the metrics.
    pub(super) fn finish(self, outcome: CallOutcome, duration: Duration, since: Duration) {
        let counters = &*self.0;
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        if let Some(count) = counters.outcomes.get(outcome as usize) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        counters.times.add(micros);
        counters.recent.add(outcome, micros, since);
    }
}

impl Drop for ProcessingCall {
    fn drop(&mut self) {
        self.0.processing.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_equal_to_a_bound_belongs_to_the_lower_bucket() {
        let counters = MethodCounters::default();
        for micros in [0, 1_000, 1_001, 2_000, 30_000_000, 30_000_001, u64::MAX] {
            counters.times.add(micros);
        }
        let buckets = counters.times.buckets.iter();
        let counts: Vec<u64> = buckets.map(|bucket| bucket.load(Ordering::Relaxed)).collect();
        assert_eq!(counts, [2, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2]);
    }
}
