//! Measures how long flushes and commits take. A measurement costs two atomic additions and takes no lock.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The upper bounds of the buckets, in microseconds. A further bucket has all longer durations.
const BOUNDS_US: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000,
];
const BUCKETS: usize = BOUNDS_US.len() + 1;

/// A healthy disk needs a few milliseconds.
const SLOW_FLUSH: Duration = Duration::from_millis(500);
/// One flush of this length is evidence enough, also while it runs.
const HANGING_FLUSH: Duration = Duration::from_secs(5);
/// A disk is slow while its slow flushes outnumber its fast ones by this much. So one outlier raises no alarm.
const SLOW_SCORE: u32 = 3;
/// Limits the fast flushes that are needed to end the alarm.
const MAX_SCORE: u32 = 5;

/// Counts durations in fixed buckets from 0.1 ms to 10 s.
#[derive(Debug, Default)]
pub struct DurationHistogram {
    buckets: [AtomicU64; BUCKETS],
    sum_us: AtomicU64,
}

/// The counts of a [`DurationHistogram`] at one moment, or between two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurationCounts {
    buckets: [u64; BUCKETS],
    sum_us: u64,
}

/// The durations of the writes of one member since its start.
#[derive(Debug, Default)]
pub struct WriteTimings {
    /// Of each flush of the log.
    pub flushes: DurationHistogram,
    /// For each batch of this member: from the submission of its oldest command until the member applies it.
    pub commits: DurationHistogram,
    /// Only the writer thread and reports lock it.
    disk: Mutex<DiskSpeed>,
}

#[derive(Debug, Default)]
struct DiskSpeed {
    running_since: Option<Instant>,
    score: u32,
    latest_slow: Duration,
}

impl DurationHistogram {
    /// Counts one duration.
    pub fn record(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let bucket = BOUNDS_US.partition_point(|bound| *bound < micros);
        self.buckets[bucket].fetch_add(1, Relaxed);
        self.sum_us.fetch_add(micros, Relaxed);
    }

    /// The counts so far.
    pub fn counts(&self) -> DurationCounts {
        DurationCounts {
            buckets: std::array::from_fn(|bucket| self.buckets[bucket].load(Relaxed)),
            sum_us: self.sum_us.load(Relaxed),
        }
    }
}

impl DurationCounts {
    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// Their sum.
    pub fn sum(&self) -> Duration {
        Duration::from_micros(self.sum_us)
    }

    /// The upper bound and the count of each bucket. The last one has no bound.
    pub fn buckets(&self) -> impl Iterator<Item = (Option<Duration>, u64)> {
        let bounds = BOUNDS_US.into_iter().map(|bound| Some(Duration::from_micros(bound)));
        bounds.chain([None]).zip(self.buckets)
    }

    /// The durations that were counted after `earlier`.
    pub fn since(&self, earlier: &DurationCounts) -> DurationCounts {
        DurationCounts {
            buckets: std::array::from_fn(|bucket| self.buckets[bucket].saturating_sub(earlier.buckets[bucket])),
            sum_us: self.sum_us.saturating_sub(earlier.sum_us),
        }
    }

    /// The durations of both.
    pub fn plus(&self, other: &DurationCounts) -> DurationCounts {
        DurationCounts {
            buckets: std::array::from_fn(|bucket| self.buckets[bucket] + other.buckets[bucket]),
            sum_us: self.sum_us.saturating_add(other.sum_us),
        }
    }

    /// Estimates a quantile from 0 to 1, as Prometheus' `histogram_quantile` does. `None` without durations.
    pub fn quantile(&self, quantile: f64) -> Option<Duration> {
        let rank = quantile.clamp(0.0, 1.0) * self.count() as f64;
        let mut below = 0.0;
        let mut lower = Duration::ZERO;
        for (bound, count) in self.buckets() {
            let count = count as f64;
            let upper = bound.unwrap_or(lower);
            if count > 0.0 && below + count >= rank {
                return Some(lower + (upper - lower).mul_f64((rank - below) / count));
            }
            below += count;
            lower = upper;
        }
        None
    }
}

impl WriteTimings {
    /// The duration of a flush, if the disk is slow.
    pub fn slow_flush(&self, now: Instant) -> Option<Duration> {
        self.disk.lock().slow_flush(now)
    }

    pub(crate) fn measure_flush<R>(&self, flush: impl FnOnce() -> R) -> R {
        let started = Instant::now();
        self.disk.lock().running_since = Some(started);
        let result = flush();
        let duration = started.elapsed();
        self.flushes.record(duration);
        self.disk.lock().end_flush(duration);
        result
    }
}

impl DiskSpeed {
    fn end_flush(&mut self, duration: Duration) {
        self.running_since = None;
        if duration < SLOW_FLUSH {
            self.score = self.score.saturating_sub(1);
            return;
        }
        self.latest_slow = duration;
        let weight = if duration < HANGING_FLUSH { 1 } else { SLOW_SCORE };
        self.score = (self.score + weight).min(MAX_SCORE);
    }

    fn slow_flush(&self, now: Instant) -> Option<Duration> {
        let running = self.running_since.map(|since| now.saturating_duration_since(since));
        let hanging = running.filter(|running| *running >= HANGING_FLUSH);
        hanging.or((self.score >= SLOW_SCORE).then_some(self.latest_slow))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_lies_in_the_bucket_of_its_rank() {
        let histogram = DurationHistogram::default();
        assert_eq!(histogram.counts().quantile(0.99), None);
        for _ in 0..98 {
            histogram.record(Duration::from_millis(1));
        }
        let fast = histogram.counts();
        histogram.record(Duration::from_secs(2));
        histogram.record(Duration::from_secs(2));
        let all = histogram.counts();
        assert!(all.quantile(0.5).unwrap() <= Duration::from_millis(1));
        assert_eq!(all.quantile(0.99).unwrap().as_millis(), 1_750);
        assert_eq!(all.since(&fast).count(), 2);
        assert_eq!(all.since(&fast).sum(), Duration::from_secs(4));
        histogram.record(Duration::from_secs(60));
        assert_eq!(histogram.counts().quantile(1.0), Some(Duration::from_secs(10)));
    }

    #[test]
    fn a_disk_is_slow_after_several_slow_flushes_or_one_that_hangs() {
        let cases: [(&[u64], Option<u64>); 6] = [
            (&[2_000], None),
            (&[2_000, 1, 2_000, 1, 2_000], None),
            (&[2_000, 2_000, 2_100], Some(2_100)),
            (&[2_000, 2_000, 2_000, 2_000, 1], Some(2_000)),
            (&[900, 900, 900, 900, 900, 900, 900, 1, 1, 1], None),
            (&[6_000], Some(6_000)),
        ];
        let now = Instant::now();
        for (flushes, expected) in cases {
            let mut disk = DiskSpeed::default();
            for millis in flushes {
                disk.end_flush(Duration::from_millis(*millis));
            }
            assert_eq!(disk.slow_flush(now), expected.map(Duration::from_millis), "{flushes:?}");
        }
        let hanging = DiskSpeed {
            running_since: Some(now),
            ..DiskSpeed::default()
        };
        assert_eq!(hanging.slow_flush(now + SLOW_FLUSH), None);
        assert_eq!(hanging.slow_flush(now + HANGING_FLUSH), Some(HANGING_FLUSH));
    }
}
