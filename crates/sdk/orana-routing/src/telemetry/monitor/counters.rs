//! Counters per method and peer. Lock-free.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering};

use orana_core::ServiceUrl;

use crate::bounded_map::{BoundedMap, OTHERS};

/// Maximum number of peers with their own counters, over all methods of a service. Further peers of a
/// method share one set of counters.
const MAX_PEERS: usize = 4_096;

/// Counters of one reference or one exported service.
pub(super) struct MonitorSource {
    url: ServiceUrl,
    provider: bool,
    methods: BoundedMap<MonitoredMethod>,
    peers: AtomicUsize,
}

/// Counters of a method.
pub(super) struct MonitoredMethod {
    concurrent: AtomicU32,
    peers: BoundedMap<PeerCounters>,
}

/// A running call. Dropping it ends the call.
pub(super) struct MonitoredCall(Arc<MonitoredMethod>);

/// Measurements of one call.
pub(super) struct CallSample {
    pub(super) success: bool,
    /// Duration in milliseconds.
    pub(super) elapsed: u64,
    /// Size of the arguments and of the result, in bytes.
    pub(super) input: u64,
    pub(super) output: u64,
}

/// Totals of an interval. Each value is atomic on its own, so one call may be split over two intervals,
/// but is never counted twice.
#[derive(Debug, Default)]
struct PeerCounters {
    success: AtomicU64,
    failure: AtomicU64,
    elapsed: SumAndMax,
    input: SumAndMax,
    output: SumAndMax,
    /// A moving average as in Dubbo: the latest call has half of the weight.
    concurrent: AtomicU64,
    max_concurrent: AtomicU64,
}

#[derive(Debug, Default)]
struct SumAndMax {
    sum: AtomicU64,
    max: AtomicU64,
}

impl SumAndMax {
    fn add(&self, value: u64) {
        self.sum.fetch_add(value, Ordering::Relaxed);
        self.max.fetch_max(value, Ordering::Relaxed);
    }

    fn take(&self) -> (u64, u64) {
        (self.sum.swap(0, Ordering::Relaxed), self.max.swap(0, Ordering::Relaxed))
    }
}

impl MonitorSource {
    pub(super) fn new(url: &ServiceUrl, provider: bool) -> MonitorSource {
        MonitorSource {
            url: url.clone(),
            provider,
            methods: BoundedMap::new(),
            peers: AtomicUsize::new(0),
        }
    }

    /// Starts a call of `method`.
    pub(super) fn start_call(&self, method: &str) -> MonitoredCall {
        let method_counters = self.methods.get_or_insert_with(method, |_| MonitoredMethod {
            concurrent: AtomicU32::new(0),
            peers: BoundedMap::new(),
        });
        method_counters.concurrent.fetch_add(1, Ordering::Relaxed);
        MonitoredCall(method_counters)
    }

    /// Records the measurements of a finished call.
    pub(super) fn record(&self, method: &MonitoredMethod, peer: &str, sample: &CallSample) {
        let make = |_: &str| {
            self.peers.fetch_add(1, Ordering::Relaxed);
            PeerCounters::default()
        };
        let full = self.peers.load(Ordering::Relaxed) >= MAX_PEERS;
        let counters = match method.peers.get(peer) {
            Some(known) => known,
            None if full => method.peers.get_or_insert_with(OTHERS, make),
            None => method.peers.get_or_insert_with(peer, make),
        };
        let counter = if sample.success {
            &counters.success
        } else {
            &counters.failure
        };
        counter.fetch_add(1, Ordering::Relaxed);
        counters.elapsed.add(sample.elapsed);
        counters.input.add(sample.input);
        counters.output.add(sample.output);
        let concurrent = u64::from(method.concurrent.load(Ordering::Relaxed));
        let mean = |old: u64| Some(if old == 0 { concurrent } else { (old + concurrent) / 2 });
        let _ = counters
            .concurrent
            .try_update(Ordering::Relaxed, Ordering::Relaxed, mean);
        counters.max_concurrent.fetch_max(concurrent, Ordering::Relaxed);
    }

    /// Appends the statistics since the last call of this method, and resets the counters.
    pub(super) fn collect(&self, timestamp: u64, statistics: &mut Vec<ServiceUrl>) {
        for (name, method) in self.methods.entries() {
            for (peer, counters) in method.peers.entries() {
                statistics.extend(self.drain_peer(timestamp, &name, &peer, &counters));
            }
        }
    }

    fn drain_peer(&self, timestamp: u64, method: &str, peer: &str, counters: &PeerCounters) -> Option<ServiceUrl> {
        let success = counters.success.swap(0, Ordering::Relaxed);
        let failure = counters.failure.swap(0, Ordering::Relaxed);
        if success + failure == 0 {
            return None;
        }
        let interface = self.url.interface().unwrap_or_default();
        let mut count = ServiceUrl::builder("count", self.url.host().unwrap_or_default())
            .path(&format!("{interface}/{method}"))
            .set("application", self.url.parameter("application").unwrap_or_default())
            .set("interface", interface)
            .set("method", method)
            .set("timestamp", timestamp)
            .set("success", success)
            .set("failure", failure);
        for key in ["group", "version"] {
            if let Some(value) = self.url.parameter(key) {
                count = count.set(key, value);
            }
        }
        for (key, max_key, values) in [
            ("elapsed", "max.elapsed", &counters.elapsed),
            ("input", "max.input", &counters.input),
            ("output", "max.output", &counters.output),
        ] {
            let (sum, max) = values.take();
            count = count.set(key, sum).set(max_key, max);
        }
        count = count
            .set("concurrent", counters.concurrent.swap(0, Ordering::Relaxed))
            .set("max.concurrent", counters.max_concurrent.swap(0, Ordering::Relaxed));
        count = match (self.provider, self.url.port()) {
            (true, Some(port)) => count.port(port).set("consumer", peer),
            (true, None) => count.set("consumer", peer),
            (false, _) => count.set("provider", peer),
        };
        Some(count.build())
    }
}

impl MonitoredCall {
    pub(super) fn method(&self) -> &MonitoredMethod {
        &self.0
    }
}

impl Drop for MonitoredCall {
    fn drop(&mut self) {
        self.0.concurrent.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::invokers::url;

    const SAMPLE: CallSample = CallSample {
        success: true,
        elapsed: 1,
        input: 2,
        output: 3,
    };

    #[test]
    fn peers_are_bounded_and_every_call_is_counted() {
        let source = MonitorSource::new(&url(""), true);
        for method in 0..10 {
            let counting = source.start_call(&format!("m{method}"));
            for peer in 0..1_000 {
                source.record(counting.method(), &format!("10.0.0.{peer}"), &SAMPLE);
            }
        }
        assert!(source.peers.load(Ordering::Relaxed) <= MAX_PEERS + 10);
        let mut statistics = Vec::new();
        source.collect(1, &mut statistics);
        let calls: u64 = statistics.iter().filter_map(|url| url.number::<u64>("success")).sum();
        assert_eq!(calls, 10_000);
    }

    #[test]
    fn eight_threads_count_every_call_once() {
        let source = MonitorSource::new(&url(""), false);
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for _ in 0..1_000 {
                        let counting = source.start_call("say");
                        source.record(counting.method(), "p", &SAMPLE);
                    }
                });
            }
        });
        let mut statistics = Vec::new();
        source.collect(1, &mut statistics);
        let [statistic] = &statistics[..] else {
            panic!("{statistics:?}");
        };
        let number = |key| statistic.number::<u64>(key).unwrap();
        assert_eq!(
            (number("success"), number("elapsed"), number("output")),
            (8_000, 8_000, 24_000)
        );
        assert!(number("max.concurrent") <= 8);
    }
}
