//! Calls of the last two minutes (Dubbo's `aggregate` metrics) and of the last seconds (`qps`), in sliding
//! windows.
//!
//! Lock-free. A call may be lost when a window moves, which is acceptable here because the exact totals
//! are counted elsewhere. The time is an argument.

use std::array;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use super::counters::OUTCOMES;
use crate::call_outcome::CallOutcome;
use crate::sliding_window::SlidingWindow;

/// Ten slots of twelve seconds, as in Dubbo.
const SLOTS: usize = 10;
const SLOT_SECONDS: u64 = 12;

/// Three full seconds and the current one.
const SECONDS: usize = 4;

/// Response times are counted in four steps per power of two, from 64 µs to more than a minute.
const TIME_STEPS: usize = 80;
const SMALLEST_POWER: u32 = 6;

/// The calls of the last two minutes and seconds.
#[derive(Debug, Default)]
pub(super) struct RecentCalls {
    slots: SlidingWindow<[TimeSlot; SLOTS]>,
    /// Number of calls by second.
    seconds: SlidingWindow<[AtomicU32; SECONDS]>,
}

#[derive(Debug)]
struct TimeSlot {
    outcomes: [AtomicU32; OUTCOMES],
    sum: AtomicU64,
    min: AtomicU64,
    max: AtomicU64,
    steps: [AtomicU32; TIME_STEPS],
}

/// Totals of the last two minutes. Times are in microseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RecentTotals {
    outcomes: [u64; OUTCOMES],
    sum: u64,
    min: u64,
    max: u64,
    steps: [u64; TIME_STEPS],
}

impl Default for TimeSlot {
    fn default() -> TimeSlot {
        TimeSlot {
            outcomes: Default::default(),
            sum: AtomicU64::new(0),
            min: AtomicU64::new(u64::MAX),
            max: AtomicU64::new(0),
            steps: array::from_fn(|_| AtomicU32::new(0)),
        }
    }
}

/// The step in which a response time is counted.
fn step_of(micros: u64) -> usize {
    let power = micros.max(1).ilog2();
    if power < SMALLEST_POWER {
        return 0;
    }
    let quarter = usize::try_from((micros >> (power - 2)) & 3).unwrap_or(0);
    let power = usize::try_from(power - SMALLEST_POWER).unwrap_or(0);
    (power * 4 + quarter).min(TIME_STEPS - 1)
}

/// Upper end of a step, in microseconds.
fn step_end(step: usize) -> u64 {
    let (power, quarter) = (step as u32 / 4 + SMALLEST_POWER, step as u64 % 4);
    (1_u64 << power) + (quarter + 1) * (1_u64 << (power - 2))
}

impl RecentCalls {
    /// Records a call. `since` is the current time since the creation of the metrics.
    pub(super) fn add(&self, outcome: CallOutcome, micros: u64, since: Duration) {
        if let Some(slot) = self.slots.advance(since.as_secs() / SLOT_SECONDS, TimeSlot::clear) {
            slot.add(outcome, micros);
        }
        let clear = |calls: &AtomicU32| calls.store(0, Ordering::Relaxed);
        if let Some(calls) = self.seconds.advance(since.as_secs(), clear) {
            calls.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Totals of the two minutes before `since`.
    pub(super) fn totals(&self, since: Duration) -> RecentTotals {
        let mut totals = RecentTotals {
            outcomes: [0; OUTCOMES],
            sum: 0,
            min: u64::MAX,
            max: 0,
            steps: [0; TIME_STEPS],
        };
        let now = since.as_secs() / SLOT_SECONDS;
        let slots = self.slots.range((now + 1).saturating_sub(SLOTS as u64), now);
        slots.for_each(|slot: &TimeSlot| slot.add_to(&mut totals));
        totals
    }

    /// Calls per second, averaged over the last three full seconds before `since`.
    pub(super) fn per_second(&self, since: Duration) -> f64 {
        let (now, full) = (since.as_secs(), SECONDS as u64 - 1);
        let Some(last) = now.checked_sub(1) else { return 0.0 };
        let seconds = self.seconds.range(now.saturating_sub(full), last);
        let calls: u64 = seconds
            .map(|calls: &AtomicU32| u64::from(calls.load(Ordering::Relaxed)))
            .sum();
        calls as f64 / full as f64
    }
}

impl TimeSlot {
    fn clear(&self) {
        self.sum.store(0, Ordering::Relaxed);
        self.min.store(u64::MAX, Ordering::Relaxed);
        self.max.store(0, Ordering::Relaxed);
        for count in self.outcomes.iter().chain(&self.steps) {
            count.store(0, Ordering::Relaxed);
        }
    }

    fn add(&self, outcome: CallOutcome, micros: u64) {
        self.sum.fetch_add(micros, Ordering::Relaxed);
        self.min.fetch_min(micros, Ordering::Relaxed);
        self.max.fetch_max(micros, Ordering::Relaxed);
        let counts = [self.outcomes.get(outcome as usize), self.steps.get(step_of(micros))];
        for count in counts.into_iter().flatten() {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn add_to(&self, totals: &mut RecentTotals) {
        totals.sum = totals.sum.saturating_add(self.sum.load(Ordering::Relaxed));
        totals.min = totals.min.min(self.min.load(Ordering::Relaxed));
        totals.max = totals.max.max(self.max.load(Ordering::Relaxed));
        for (sum, count) in totals.outcomes.iter_mut().zip(&self.outcomes) {
            *sum += u64::from(count.load(Ordering::Relaxed));
        }
        for (sum, count) in totals.steps.iter_mut().zip(&self.steps) {
            *sum += u64::from(count.load(Ordering::Relaxed));
        }
    }
}

impl RecentTotals {
    /// Number of calls.
    pub(super) fn calls(&self) -> u64 {
        self.outcomes.iter().sum()
    }

    /// Number of calls that ended in one of these ways.
    pub(super) fn count(&self, outcomes: &[CallOutcome]) -> u64 {
        let counts = outcomes
            .iter()
            .filter_map(|outcome| self.outcomes.get(*outcome as usize));
        counts.sum()
    }

    /// Shortest response time in microseconds. 0 without calls.
    pub(super) fn min(&self) -> u64 {
        if self.calls() == 0 { 0 } else { self.min }
    }

    /// Longest response time in microseconds. 0 without calls.
    pub(super) fn max(&self) -> u64 {
        self.max
    }

    /// Mean response time in microseconds. 0 without calls.
    pub(super) fn mean(&self) -> u64 {
        self.sum / self.calls().max(1)
    }

    /// The response time that `permille` of 1,000 calls did not exceed, in microseconds. Accurate to a
    /// quarter of a power of two.
    pub(super) fn quantile(&self, permille: u64) -> u64 {
        let calls: u64 = self.steps.iter().sum();
        let wanted = (calls * permille).div_ceil(1_000);
        let mut seen = 0;
        for (step, count) in self.steps.iter().enumerate() {
            seen += count;
            if wanted > 0 && seen >= wanted {
                return step_end(step).clamp(self.min(), self.max);
            }
        }
        self.max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn calls_expire_after_two_minutes() {
        let recent = RecentCalls::default();
        for second in 0..240_u32 {
            recent.add(CallOutcome::Success, 1_000, second * SECOND);
        }
        recent.add(CallOutcome::Timeout, 9_000, 239 * SECOND);
        let totals = recent.totals(239 * SECOND);
        assert_eq!((totals.calls(), totals.count(&[CallOutcome::Timeout])), (121, 1));
        assert_eq!(
            (totals.min(), totals.max(), totals.mean()),
            (1_000, 9_000, (120_000 + 9_000) / 121)
        );
        assert_eq!(recent.totals(300 * SECOND).calls(), 49);
        assert_eq!(
            recent.totals(3_600 * SECOND),
            RecentCalls::default().totals(3_600 * SECOND)
        );
    }

    #[test]
    fn calls_per_second_average_the_last_three_seconds() {
        let recent = RecentCalls::default();
        for call in 0..400_u32 {
            recent.add(CallOutcome::Success, 1, Duration::from_millis(u64::from(call) * 10));
        }
        assert_eq!(recent.per_second(Duration::from_millis(3_999)), 100.0);
        assert_eq!(recent.per_second(6 * SECOND), 100.0 / 3.0);
        assert_eq!(recent.per_second(9 * SECOND), 0.0);
    }

    #[test]
    fn quantiles_are_accurate_to_a_quarter_of_a_power_of_two() {
        let recent = RecentCalls::default();
        for call in 1..=1_000 {
            recent.add(CallOutcome::Success, call * 100, SECOND);
        }
        let totals = recent.totals(SECOND);
        for (permille, exact) in [(500, 50_000_u64), (900, 90_000), (990, 99_000)] {
            let found = totals.quantile(permille);
            assert!(found >= exact && found <= exact * 5 / 4, "{permille}: {found}");
        }
        assert_eq!(RecentCalls::default().totals(SECOND).quantile(990), 0);
    }

    #[test]
    fn every_response_time_has_a_step() {
        for micros in [0, 1, 63, 64, 79, 80, 127, 128, 1_000_000, u64::MAX] {
            let step = step_of(micros);
            assert!(step < TIME_STEPS);
            let above = micros < step_end(step) || step == TIME_STEPS - 1;
            let below = step == 0 || micros >= step_end(step - 1);
            assert!(above && below, "{micros} in {step}");
        }
    }

    #[test]
    fn eight_threads_lose_no_call_within_a_time_slot() {
        let recent = RecentCalls::default();
        recent.add(CallOutcome::Success, 1, SECOND);
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| (0..1_000).for_each(|_| recent.add(CallOutcome::Network, 1, SECOND)));
            }
        });
        assert_eq!(recent.totals(SECOND).count(&[CallOutcome::Network]), 8_000);
    }
}
