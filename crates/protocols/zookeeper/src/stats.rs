//! Counters of the ZooKeeper protocol adapter for the four-letter words and the metrics.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use orana_member::DurationHistogram;
use orana_member::panic_policy::Mutex;

/// Time from the arrival of a request until its reply is queued.
#[derive(Debug)]
pub struct LatencyStats {
    min_us: AtomicU64,
    max_us: AtomicU64,
    sum_us: AtomicU64,
    count: AtomicU64,
}

impl Default for LatencyStats {
    fn default() -> LatencyStats {
        let zero = || AtomicU64::new(0);
        LatencyStats {
            min_us: AtomicU64::new(u64::MAX),
            max_us: zero(),
            sum_us: zero(),
            count: zero(),
        }
    }
}

impl LatencyStats {
    pub(crate) fn record(&self, took: Duration, requests: u64) {
        let us = took.as_micros() as u64;
        if us < self.min_us.load(Relaxed) {
            self.min_us.fetch_min(us, Relaxed);
        }
        if us > self.max_us.load(Relaxed) {
            self.max_us.fetch_max(us, Relaxed);
        }
        self.sum_us.fetch_add(us * requests, Relaxed);
        self.count.fetch_add(requests, Relaxed);
    }

    pub(crate) fn reset(&self) {
        self.min_us.store(u64::MAX, Relaxed);
        for each in [&self.max_us, &self.sum_us, &self.count] {
            each.store(0, Relaxed);
        }
    }

    /// Minimum, average and maximum in milliseconds.
    pub fn millis(&self) -> (u64, f64, u64) {
        let count = self.count.load(Relaxed);
        let average = if count == 0 {
            0.0
        } else {
            self.sum_us.load(Relaxed) as f64 / count as f64 / 1000.0
        };
        let min = self.min_us.load(Relaxed);
        (
            if min == u64::MAX { 0 } else { min / 1000 },
            average,
            self.max_us.load(Relaxed) / 1000,
        )
    }
}

/// Sizes of replies and events without their length prefix: the last, the smallest and the largest. All are
/// −1 before the first, as in ZooKeeper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResponseSizes {
    pub(crate) last: i64,
    pub(crate) min: i64,
    pub(crate) max: i64,
}

impl Default for ResponseSizes {
    fn default() -> ResponseSizes {
        ResponseSizes {
            last: -1,
            min: -1,
            max: -1,
        }
    }
}

impl ResponseSizes {
    pub(crate) fn record(&mut self, size: usize) {
        let size = i64::try_from(size).unwrap_or(i64::MAX);
        self.merge(ResponseSizes {
            last: size,
            min: size,
            max: size,
        });
    }

    /// Adds sizes that were recorded after these.
    pub(crate) fn merge(&mut self, later: ResponseSizes) {
        if later == ResponseSizes::default() {
            return;
        }
        self.last = later.last;
        self.min = if self.min < 0 {
            later.min
        } else {
            self.min.min(later.min)
        };
        self.max = self.max.max(later.max);
    }
}

/// Totals since the start of the server, or since the last `srst`.
#[derive(Debug, Default)]
pub struct ZooKeeperCounters {
    /// Packets received.
    pub received: AtomicU64,
    /// Packets sent.
    pub sent: AtomicU64,
    /// The time from a request to its reply.
    pub latency: LatencyStats,
    /// Connections that the server has closed.
    pub connections_dropped: AtomicU64,
    /// Requests that could not be decoded.
    pub malformed: AtomicU64,
    /// Failed logins.
    pub auth_failed: AtomicU64,
    /// Replies with an error, without the answers that clients expect, such as "no node".
    pub errors: AtomicU64,
    /// Watch events sent.
    pub events: AtomicU64,
    /// For each write with events to a socket: the age of its oldest event.
    pub event_delays: DurationHistogram,
    /// Watch events that the pacing policy has delayed.
    pub events_held: AtomicU64,
    /// Bytes received.
    pub bytes_received: AtomicU64,
    /// Bytes sent.
    pub bytes_sent: AtomicU64,
    pub(crate) response_sizes: Mutex<ResponseSizes>,
}

impl ZooKeeperCounters {
    /// Resets the counters that `srst` covers.
    pub(crate) fn reset(&self) {
        self.received.store(0, Relaxed);
        self.sent.store(0, Relaxed);
        self.latency.reset();
        *self.response_sizes.lock() = ResponseSizes::default();
    }
}
