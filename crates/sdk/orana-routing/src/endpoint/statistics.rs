//! Call statistics of one provider: running calls, results and response times. They are collected for
//! every call, without a lock, whatever filters are active. They survive a change of the provider's
//! URL.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use orana_core::Backoff;

use super::outlier::OutlierRecord;
use super::sliding_average::SlidingAverage;
use crate::bounded_map::BoundedMap;
use crate::clock::EpochMillis;
use crate::retained_state::RetainedState;

/// Call statistics of one provider.
#[derive(Debug)]
pub struct EndpointStatistics {
    outlier_record: OutlierRecord,
    retained_state: RetainedState,
    methods: BoundedMap<MethodStatistics>,
    /// Last load that the provider reported, as the bits of an `f64`. 0 if it has reported none.
    reported_load: AtomicU64,
}

/// Call statistics of one method of one provider. The values are read one by one, so they may differ by
/// a running call.
#[derive(Debug, Default)]
pub struct MethodStatistics {
    active: AtomicU32,
    succeeded: AtomicU64,
    failed: AtomicU64,
    succeeded_micros: AtomicU64,
    started_at: AtomicU64,
    latency: LatencyAverage,
    backoff: FailureBackoff,
    sliding_average: SlidingAverage,
    current_weight: CurrentWeight,
}

/// A running call. Dropping it ends the call.
#[derive(Debug)]
pub struct ActiveCall<'a>(&'a MethodStatistics);

impl Default for EndpointStatistics {
    fn default() -> EndpointStatistics {
        EndpointStatistics {
            outlier_record: OutlierRecord::new(Instant::now()),
            retained_state: RetainedState::default(),
            methods: BoundedMap::new(),
            reported_load: AtomicU64::default(),
        }
    }
}

impl EndpointStatistics {
    /// Record for outlier ejection.
    pub(crate) fn outlier_record(&self) -> &OutlierRecord {
        &self.outlier_record
    }

    /// State of the limits and circuit breakers.
    pub(crate) fn retained_state(&self) -> &RetainedState {
        &self.retained_state
    }

    /// Statistics of the method `name`. If there are too many methods, the others share one set.
    pub fn method(&self, name: &str) -> Arc<MethodStatistics> {
        self.methods.get_or_insert_with(name, |_| MethodStatistics::default())
    }

    /// Last load that the provider reported, in percent. `None` if it has reported none.
    pub fn reported_load(&self) -> Option<f64> {
        let load = f64::from_bits(self.reported_load.load(Ordering::Relaxed));
        (load > 0.0).then_some(load)
    }

    /// Stores the load that the provider reported, in percent. Ignores invalid numbers.
    pub fn set_reported_load(&self, load: f64) {
        if load.is_finite() && load >= 0.0 {
            // An idle host reports 0, which must differ from no report.
            self.reported_load
                .store(load.max(f64::MIN_POSITIVE).to_bits(), Ordering::Relaxed);
        }
    }
}

impl MethodStatistics {
    /// Records the start of a call.
    pub fn start_call(&self, now: EpochMillis) -> ActiveCall<'_> {
        self.active.fetch_add(1, Ordering::Relaxed);
        self.started_at.store(now.0, Ordering::Relaxed);
        ActiveCall(self)
    }

    /// Number of running calls.
    pub fn active(&self) -> u32 {
        self.active.load(Ordering::Relaxed)
    }

    /// Number of calls with a response, including business exceptions.
    pub fn succeeded(&self) -> u64 {
        self.succeeded.load(Ordering::Relaxed)
    }

    /// Number of calls without a response.
    pub fn failed(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }

    /// Start of the latest call. 0 if there was none.
    pub fn started_at(&self) -> EpochMillis {
        EpochMillis(self.started_at.load(Ordering::Relaxed))
    }

    /// Moving average of the response time, in which the latest response has half of the weight. The
    /// value is halved for each `half_life` without a response. `None` before the first response.
    pub(crate) fn latency(&self, now: EpochMillis, half_life: Duration) -> Option<Duration> {
        self.latency.at(now, half_life)
    }

    /// Average response time within the last one to two periods.
    pub(crate) fn average(&self, now: EpochMillis, period: Duration) -> Option<Duration> {
        let totals = (self.succeeded(), self.succeeded_micros.load(Ordering::Relaxed));
        self.sliding_average.average(totals, now, period)
    }

    /// Whether calls currently fail here, so that other providers are preferred. The backoff starts at
    /// 100 ms, doubles with each consecutive failure up to 10 s, and ends with a successful call.
    pub fn is_backing_off(&self, now: EpochMillis) -> bool {
        self.backoff.is_active(now)
    }

    /// Current weight for `roundrobin`.
    pub(crate) fn current_weight(&self) -> &CurrentWeight {
        &self.current_weight
    }
}

impl ActiveCall<'_> {
    /// Records the result and the duration of the call.
    pub fn finish(self, succeeded: bool, duration: Duration, now: EpochMillis) {
        self.0.backoff.record(succeeded, now);
        if !succeeded {
            self.0.failed.fetch_add(1, Ordering::Relaxed);
            return;
        }
        self.0.latency.add(duration, now);
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.0.succeeded_micros.fetch_add(micros, Ordering::Relaxed);
        self.0.succeeded.fetch_add(1, Ordering::Relaxed);
    }
}

/// A canceled call counts neither as success nor as failure.
impl Drop for ActiveCall<'_> {
    fn drop(&mut self) {
        self.0.active.fetch_sub(1, Ordering::Relaxed);
    }
}

/// How long other providers are preferred after consecutive failures.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));

/// Number of consecutive failures, and the time of the last one.
#[derive(Debug, Default)]
struct FailureBackoff {
    failures: AtomicU32,
    failed_at: AtomicU64,
}

impl FailureBackoff {
    /// Records the result of a call.
    pub(crate) fn record(&self, succeeded: bool, now: EpochMillis) {
        if succeeded {
            // Successful calls usually write nothing here, so that the cache line stays shared between
            // CPUs.
            if self.failures.load(Ordering::Relaxed) != 0 {
                self.failures.store(0, Ordering::Relaxed);
            }
            return;
        }
        self.failed_at.store(now.0, Ordering::Relaxed);
        let increment = |failures: u32| failures.checked_add(1);
        // An error means that the counter is at its maximum.
        let _ = self
            .failures
            .try_update(Ordering::Relaxed, Ordering::Relaxed, increment);
    }

    /// Whether other providers should be preferred.
    pub(crate) fn is_active(&self, now: EpochMillis) -> bool {
        let failures = self.failures.load(Ordering::Relaxed);
        if failures == 0 {
            return false;
        }
        let duration = BACKOFF.delay(failures - 1);
        // If the clock was set back, the backoff ends.
        now.0
            .checked_sub(self.failed_at.load(Ordering::Relaxed))
            .is_some_and(|since| Duration::from_millis(since) < duration)
    }
}

/// An exponential moving average: the latest response has half of the weight (Dubbo's
/// `AdaptiveMetrics`, beta 0.5).
#[derive(Debug, Default)]
struct LatencyAverage {
    /// Microseconds plus one. 0 before the first response.
    average: AtomicU64,
    responded_at: AtomicU64,
}

impl LatencyAverage {
    /// Records a response.
    pub(crate) fn add(&self, duration: Duration, now: EpochMillis) {
        let micros = u64::try_from(duration.as_micros())
            .unwrap_or(u64::MAX >> 1)
            .min(u64::MAX >> 1);
        self.responded_at.store(now.0, Ordering::Relaxed);
        let mix = |average: u64| {
            let before = average.checked_sub(1).unwrap_or(micros);
            Some(before.midpoint(micros) + 1)
        };
        let _ = self.average.try_update(Ordering::Relaxed, Ordering::Relaxed, mix);
    }

    /// The average, halved for each `half_life` since the last response.
    pub(crate) fn at(&self, now: EpochMillis, half_life: Duration) -> Option<Duration> {
        let micros = self.average.load(Ordering::Relaxed).checked_sub(1)?;
        let idle = now.0.saturating_sub(self.responded_at.load(Ordering::Relaxed));
        let halvings = idle / u64::try_from(half_life.as_millis()).unwrap_or(u64::MAX).max(1);
        Some(Duration::from_micros(micros >> halvings.min(63)))
    }
}

/// The `current_weight` of smooth weighted round-robin: grows by the weight of the provider with each
/// pick, and shrinks by the total weight when the provider is picked (Dubbo's `WeightedRoundRobin`).
///
/// Only changed under the lock of the method's rotation. The values are atomic because they are shared.
#[derive(Debug, Default)]
pub(crate) struct CurrentWeight {
    weight: AtomicU32,
    current: AtomicI64,
}

impl CurrentWeight {
    /// Returns the current weight. It is reset to 0 if the provider's weight has changed.
    pub(crate) fn get(&self, weight: u32) -> i64 {
        if self.weight.load(Ordering::Relaxed) != weight {
            self.weight.store(weight, Ordering::Relaxed);
            self.current.store(0, Ordering::Relaxed);
        }
        self.current.load(Ordering::Relaxed)
    }

    /// Stores the current weight.
    pub(crate) fn set(&self, current: i64) {
        self.current.store(current, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bounded_map::MAX_NAMES;

    const NOW: EpochMillis = EpochMillis(5);

    #[test]
    fn a_call_is_active_until_it_ends_or_is_cancelled() {
        let statistics = EndpointStatistics::default();
        let say = statistics.method("say");
        let (one, other) = (say.start_call(NOW), say.start_call(NOW));
        assert_eq!(statistics.method("say").active(), 2);
        one.finish(true, Duration::from_millis(3), NOW);
        drop(other);
        assert_eq!((say.active(), say.succeeded(), say.failed()), (0, 1, 0));
        assert_eq!(say.average(NOW, Duration::from_secs(1)), Some(Duration::from_millis(3)));
    }

    #[test]
    fn methods_above_the_maximum_share_their_statistics() {
        let statistics = EndpointStatistics::default();
        for number in 0..MAX_NAMES {
            statistics.method(&format!("m{number}"));
        }
        statistics
            .method("one more")
            .start_call(NOW)
            .finish(false, Duration::ZERO, NOW);
        assert_eq!(statistics.method("and another").failed(), 1);
        assert_eq!(statistics.method("m0").failed(), 0);
    }

    #[test]
    fn a_reported_load_of_zero_differs_from_no_report() {
        let statistics = EndpointStatistics::default();
        assert_eq!(statistics.reported_load(), None);
        statistics.set_reported_load(f64::NAN);
        statistics.set_reported_load(-1.0);
        assert_eq!(statistics.reported_load(), None);
        statistics.set_reported_load(0.0);
        assert!(statistics.reported_load().is_some());
        statistics.set_reported_load(73.5);
        assert_eq!(statistics.reported_load(), Some(73.5));
    }

    #[test]
    fn the_backoff_doubles_with_each_failure_and_ends_with_a_success() {
        let backoff = FailureBackoff::default();
        let is_active = |millis: u64| backoff.is_active(EpochMillis(1_000_000 + millis));
        assert!(!is_active(0));
        backoff.record(false, EpochMillis(1_000_000));
        assert!(is_active(99) && !is_active(100));
        for _ in 0..3 {
            backoff.record(false, EpochMillis(1_000_000));
        }
        assert!(is_active(799) && !is_active(800));
        for _ in 0..100 {
            backoff.record(false, EpochMillis(1_000_000));
        }
        assert!(is_active(9_999) && !is_active(10_000), "never longer than that");
        backoff.record(true, EpochMillis(1_000_001));
        assert!(!is_active(2));
    }

    #[test]
    fn a_clock_that_is_set_back_ends_the_backoff() {
        let backoff = FailureBackoff::default();
        backoff.record(false, EpochMillis(1_000_000));
        assert!(!backoff.is_active(EpochMillis(1_000)));
    }

    #[test]
    fn the_latest_response_has_half_of_the_weight_and_the_average_decays() {
        let second = Duration::from_secs(1);
        let latency = LatencyAverage::default();
        assert_eq!(latency.at(EpochMillis(9), second), None);
        latency.add(Duration::from_millis(8), EpochMillis(1_000));
        assert_eq!(latency.at(EpochMillis(1_000), second), Some(Duration::from_millis(8)));
        latency.add(Duration::from_millis(4), EpochMillis(2_000));
        assert_eq!(latency.at(EpochMillis(2_999), second), Some(Duration::from_millis(6)));
        assert_eq!(latency.at(EpochMillis(3_000), second), Some(Duration::from_millis(3)));
        assert_eq!(latency.at(EpochMillis(900_000), second), Some(Duration::ZERO));
    }
}
