//! Average response time within a sliding window.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::clock::EpochMillis;
use crate::sliding_window::SlidingWindow;

/// The sliding window of `shortestresponse`: the current period and the one before.
///
/// Dubbo resets its window at the end of each period, so that all providers look the same for a moment.
/// Here, the last average is halved with each period without new responses: a provider that was slow
/// once receives no calls, and must get another chance at some point, but not all calls at once.
///
/// The first call in a new period advances the window. A concurrent reader may see a partly updated
/// window, which affects one pick at most.
#[derive(Debug, Default)]
pub(super) struct SlidingAverage {
    /// Totals at the start of each period.
    starts: SlidingWindow<[CallTotals; 2]>,
    /// Average of the last window with responses in microseconds, and the period that followed it. 0 for
    /// none.
    last_micros: AtomicU64,
    last_period: AtomicU64,
}

/// Number and duration of all responses up to some time.
#[derive(Debug, Default)]
struct CallTotals {
    count: AtomicU64,
    micros: AtomicU64,
}

impl SlidingAverage {
    /// Returns the average. `totals` are the number and the duration in microseconds of all responses
    /// up to `now`. `None` without any response.
    pub(super) fn average(&self, totals: (u64, u64), now: EpochMillis, period: Duration) -> Option<Duration> {
        let period = now.0 / u64::try_from(period.as_millis()).unwrap_or(u64::MAX).max(1);
        let mut last = None;
        self.starts.advance(period, |start: &CallTotals| {
            last = last.or(start.average_until(totals));
            start.set(totals);
        });
        if let Some(micros) = last {
            self.last_micros.store(micros.max(1), Ordering::Relaxed);
            self.last_period.store(period, Ordering::Relaxed);
        }
        let before = period.saturating_sub(1);
        let current = self.starts.range(before, before).next();
        let micros = current.and_then(|start: &CallTotals| start.average_until(totals));
        let decayed = || {
            let idle = period.saturating_sub(self.last_period.load(Ordering::Relaxed));
            Some(self.last_micros.load(Ordering::Relaxed) >> idle.min(63)).filter(|micros| *micros > 0)
        };
        micros.or_else(decayed).map(Duration::from_micros)
    }
}

impl CallTotals {
    /// The average duration of the responses between this time and `totals`.
    fn average_until(&self, (count, micros): (u64, u64)) -> Option<u64> {
        let count = count.saturating_sub(self.count.load(Ordering::Relaxed));
        let micros = micros.saturating_sub(self.micros.load(Ordering::Relaxed));
        micros.checked_div(count)
    }

    fn set(&self, (count, micros): (u64, u64)) {
        self.count.store(count, Ordering::Relaxed);
        self.micros.store(micros, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_secs(30);

    fn average(recent: &SlidingAverage, totals: (u64, u64), at: u64) -> Option<u64> {
        let average = recent.average(totals, EpochMillis(1_000_000 + at * 1_000), PERIOD);
        average.map(|average| u64::try_from(average.as_micros()).unwrap())
    }

    #[test]
    fn responses_older_than_two_periods_do_not_count() {
        let recent = SlidingAverage::default();
        assert_eq!(average(&recent, (0, 0), 0), None);
        assert_eq!(average(&recent, (10, 10_000), 10), Some(1_000));
        // After 30 s the window still starts at the beginning, and later it does not.
        assert_eq!(average(&recent, (10, 10_000), 31), Some(1_000));
        assert_eq!(average(&recent, (20, 40_000), 40), Some(2_000));
        assert_eq!(
            average(&recent, (20, 40_000), 62),
            Some(3_000),
            "responses of the second period"
        );
    }

    #[test]
    fn the_average_decays_without_new_responses() {
        let recent = SlidingAverage::default();
        average(&recent, (0, 0), 0);
        average(&recent, (4, 32_000), 1);
        average(&recent, (4, 32_000), 31);
        assert_eq!(average(&recent, (4, 32_000), 62), Some(8_000));
        assert_eq!(average(&recent, (4, 32_000), 93), Some(4_000));
        assert_eq!(average(&recent, (4, 32_000), 93 + 60), Some(1_000));
        assert_eq!(average(&recent, (4, 32_000), 9_000), None);
        assert_eq!(average(&recent, (5, 33_000), 9_001), Some(1_000));
    }
}
