//! Encodes the metrics as text with the encoder of `prometheus-client`.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use orana_core::ServiceKey;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use self::MetricValue::{Counter, Gauge, Histogram, Number};
use super::MetricsStore;
use super::counters::{HISTOGRAM_BOUNDS, MethodCounters, ResponseTimes};
use super::recent_calls::RecentTotals;
use crate::call_outcome::CallOutcome::{
    self, Business, Codec, Limit, Network, NotCalled, Refused, Success, Timeout, Unavailable, Unknown,
};

/// Names and values.
pub(super) type Labels = Vec<(&'static str, String)>;

/// A value with its type. All values of a metric have the same type.
pub(super) enum MetricValue<'a> {
    Counter(u64),
    Gauge(u64),
    /// A gauge with decimals.
    Number(f64),
    Histogram(&'a ResponseTimes),
}

/// All outcomes but success.
const FAILED: &[CallOutcome] = &[
    Business,
    Timeout,
    Limit,
    Network,
    Codec,
    Unavailable,
    Refused,
    NotCalled,
    Unknown,
];

/// Metrics of finished calls: the suffix of the counter, the middle part of the gauge over the last two
/// minutes, and the outcomes that count.
const FINISHED_CALLS: [(&str, Option<&str>, &[CallOutcome]); 9] = [
    ("_succeed", Some("succeed"), &[Success]),
    ("_business_failed", Some("business_failed"), &[Business]),
    ("_timeout", Some("timeout_failed"), &[Timeout]),
    ("_limit", Some("limit"), &[Limit]),
    ("_unknown_failed", Some("failed"), &[Refused, NotCalled, Unknown]),
    ("_failed", Some("failed_total"), FAILED),
    ("_failed_network", Some("failed_network_total"), &[Network]),
    ("_failed_service_unavailable", None, &[Unavailable]),
    ("_failed_codec", Some("failed_codec_total"), &[Codec]),
];

/// A part of the name of a metric, its description, and its value.
type TimeRow<S, T> = (&'static str, &'static str, fn(&S) -> T);

/// Gauges of the response times, in milliseconds.
const TIMES: [TimeRow<ResponseTimes, f64>; 5] = [
    ("_last", "Latest response time", |times| millis(read(&times.last))),
    ("_min", "Shortest response time", |times| match read(&times.min) {
        u64::MAX => 0.0,
        min => millis(min),
    }),
    ("_max", "Longest response time", |times| millis(read(&times.max))),
    ("_sum", "Sum of all response times", |times| millis(read(&times.sum))),
    ("_avg", "Mean response time", |times| {
        let count: u64 = times.buckets.iter().map(read).sum();
        millis(read(&times.sum)) / count.max(1) as f64
    }),
];

/// Gauges of the response times in the last two minutes, with the first part of their description.
const RECENT_TIMES: [TimeRow<RecentTotals, u64>; 7] = [
    ("milliseconds_p50", "Median", |r| r.quantile(500)),
    ("milliseconds_p90", "90th percentile of the", |r| r.quantile(900)),
    ("milliseconds_p95", "95th percentile of the", |r| r.quantile(950)),
    ("milliseconds_p99", "99th percentile of the", |r| r.quantile(990)),
    ("min_milliseconds_aggregate", "Shortest", RecentTotals::min),
    ("max_milliseconds_aggregate", "Longest", RecentTotals::max),
    ("avg_milliseconds_aggregate", "Mean", RecentTotals::mean),
];

/// The description of a metric that counts calls with these outcomes.
fn describe(outcomes: &[CallOutcome]) -> &'static str {
    match outcomes {
        [Success] => "Calls with a result",
        [Business] => "Calls with a business exception",
        [Timeout] => "Calls that timed out",
        [Limit] => "Calls that a limit rejected",
        [Network] => "Calls that did not reach the provider",
        [Unavailable] => "Calls without a registered provider",
        [Codec] => "Calls with values that could not be encoded or decoded",
        [Refused, ..] => "Calls that failed for another reason",
        _ => "Calls that failed",
    }
}

/// A method at the time of a scrape.
struct MethodSample {
    labels: Labels,
    counters: Arc<MethodCounters>,
    recent: RecentTotals,
    calls_per_second: f64,
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

fn millis(micros: u64) -> f64 {
    micros as f64 / 1_000.0
}

/// Encodes the metrics at each scrape.
#[derive(Debug)]
pub(super) struct MetricsCollector(pub(super) Arc<MetricsStore>);

impl Collector for MetricsCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        self.0.registry.lock().encode(&mut encoder)?;
        for (provider, side) in [(false, "consumer"), (true, "provider")] {
            let samples = self.0.method_samples(provider);
            let mut encode = |name: &str, help: &str, value: &dyn Fn(&MethodSample) -> MetricValue<'_>| {
                let rows = samples.iter().map(|sample| (&sample.labels, value(sample)));
                encode_metric(&mut encoder, &format!("{side}_{name}"), help, rows)
            };
            encode("requests", "Calls", &|m| Counter(read(&m.counters.total)))?;
            encode("requests_processing_total", "Running calls", &|m| {
                Gauge(read(&m.counters.processing))
            })?;
            if !provider {
                let help = "Calls for which no provider was available";
                encode("invoker_no_available_count", help, &|m| {
                    Counter(read(&m.counters.no_provider))
                })?;
            }
            for (end, help, time) in TIMES {
                encode(&format!("rt_milliseconds{end}"), help, &|m| {
                    Number(time(&m.counters.times))
                })?;
            }
            encode("rt_milliseconds_histogram", "Response times", &|m| {
                Histogram(&m.counters.times)
            })?;
            let help = "Calls per second, average of three seconds";
            encode("qps_total", help, &|m| Number(m.calls_per_second))?;
            let help = "Calls in the last two minutes";
            encode("requests_total_aggregate", help, &|m| Number(m.recent.calls() as f64))?;
            for (end, recent, outcomes) in FINISHED_CALLS {
                let help = describe(outcomes);
                encode(&format!("requests{end}"), help, &|m| {
                    Counter(m.counters.count(outcomes))
                })?;
                if let Some(name) = recent {
                    let (name, help) = (
                        format!("requests_{name}_aggregate"),
                        format!("{help} in the last two minutes"),
                    );
                    encode(&name, &help, &|m| Number(m.recent.count(outcomes) as f64))?;
                }
            }
            for (name, which, time) in RECENT_TIMES {
                let help = format!("{which} response time in the last two minutes");
                encode(&format!("rt_{name}"), &help, &|m| Number(millis(time(&m.recent))))?;
            }
        }
        Ok(())
    }
}

impl MetricsStore {
    /// The methods of one side, sorted by service.
    fn method_samples(&self, provider: bool) -> Vec<MethodSample> {
        let since = self.epoch.elapsed();
        let mut samples = Vec::new();
        for service in self.services().iter().filter(|service| service.provider == provider) {
            for (method, counters) in service.methods.entries() {
                let mut labels = service_labels(&service.key);
                labels.insert(1, ("method", method.to_string()));
                samples.push(MethodSample {
                    labels,
                    recent: counters.recent.totals(since),
                    calls_per_second: counters.recent.per_second(since),
                    counters,
                });
            }
        }
        samples
    }
}

/// Writes a metric with one value per set of labels. Omits the metric if there is none.
pub(super) fn encode_metric<'a>(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    rows: impl IntoIterator<Item = (&'a Labels, MetricValue<'a>)>,
) -> fmt::Result {
    let mut rows = rows.into_iter().peekable();
    let kind = match rows.peek() {
        None => return Ok(()),
        Some((_, Counter(_))) => MetricType::Counter,
        Some((_, Gauge(_) | Number(_))) => MetricType::Gauge,
        Some((_, Histogram(_))) => MetricType::Histogram,
    };
    let mut family = encoder.encode_descriptor(name, help, None, kind)?;
    for (labels, value) in rows {
        let mut metric = family.encode_family(labels)?;
        match value {
            Counter(count) => metric.encode_counter::<NoLabelSet, _, u64>(&count, None)?,
            Gauge(number) => metric.encode_gauge(&i64::try_from(number).unwrap_or(i64::MAX))?,
            Number(number) => metric.encode_gauge(&number)?,
            Histogram(times) => encode_histogram(&mut metric, times)?,
        }
    }
    Ok(())
}

fn encode_histogram(metric: &mut MetricEncoder<'_>, times: &ResponseTimes) -> fmt::Result {
    let bounds = HISTOGRAM_BOUNDS.iter().map(|bound| match *bound {
        u64::MAX => f64::INFINITY,
        bound => bound as f64,
    });
    let buckets: Vec<(f64, u64)> = bounds.zip(times.buckets.iter().map(read)).collect();
    let count = buckets.iter().map(|(_, calls)| calls).sum();
    metric.encode_histogram::<NoLabelSet>(millis(read(&times.sum)), count, &buckets, None)
}

pub(super) fn service_labels(key: &ServiceKey) -> Labels {
    vec![
        ("interface", key.interface().to_owned()),
        ("group", key.group().unwrap_or_default().to_owned()),
        ("version", key.version().unwrap_or_default().to_owned()),
    ]
}
