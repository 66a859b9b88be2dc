//! The main series of `/metrics` in the last hour, for the charts of the console. Each member keeps its own in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_access::{Caller, ProtocolKind};
use orana_api::cluster::{GetMetricHistory, MemberLoad, MetricHistory, MetricSample};
use orana_api::{ProblemCode, message};
use orana_core::Timestamp;
use orana_kernel::Blocking;
use orana_member::{DurationCounts, MemberQuery, QueryEncoding, wall_time};
use orana_transport::{ApiError, ApiResult};
use serde::{Deserialize, Serialize};

use crate::Diagnostics;
use crate::sample_ring::SampleRing;

const STEP: Duration = Duration::from_secs(10);
/// One hour.
const MAX_SAMPLES: usize = 360;
const QUANTILE: f64 = 0.99;

/// What the protocol adapters of this member report.
pub struct ProtocolReport {
    /// Their connections, and the certificates.
    pub load: MemberLoad,
    /// One for each protocol adapter.
    pub traffic: [ProtocolTraffic; ProtocolKind::ALL.len()],
}

/// The totals of one protocol adapter since the start.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProtocolTraffic {
    /// The requests of clients.
    pub requests: u64,
    /// Those that were rejected or have failed.
    pub errors: u64,
    /// The events, lists and notices that were sent.
    pub pushes: u64,
    /// The times from a change to its push.
    pub push_delays: DurationCounts,
}

/// The samples of this member, the oldest one first.
pub(crate) type MetricSamples = SampleRing<MetricSample, MAX_SAMPLES>;

/// The counters of this member at one time.
#[derive(Clone, Default)]
struct MetricReading {
    at: Timestamp,
    traffic: [ProtocolTraffic; ProtocolKind::ALL.len()],
    flushes: DurationCounts,
    commits: DurationCounts,
    clients: BTreeMap<String, usize>,
}

/// Asks the member with this ID for its history. The other members answer `None`.
#[derive(Serialize, Deserialize)]
pub(crate) struct HistoryQuery(pub(crate) String);

impl MemberQuery for HistoryQuery {
    const NAME: &'static str = "metric-history";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Option<MetricHistory>;
}

/// `elapsed` is the time between both readings.
fn sample_between(earlier: &MetricReading, later: &MetricReading, elapsed: Duration) -> MetricSample {
    let pairs = || earlier.traffic.iter().zip(&later.traffic);
    // The four-letter word `srst` resets the counters of ZooKeeper.
    let rate = |total: fn(&ProtocolTraffic) -> u64| {
        let growth: u64 = pairs().map(|(old, new)| total(new).saturating_sub(total(old))).sum();
        growth as f64 / elapsed.as_secs_f64()
    };
    let millis = |counts: DurationCounts| counts.quantile(QUANTILE).map(|time| time.as_secs_f64() * 1_000.0);
    let push_delays = pairs().fold(DurationCounts::default(), |all, (old, new)| {
        all.plus(&new.push_delays.since(&old.push_delays))
    });
    MetricSample {
        at: later.at,
        requests: rate(|traffic| traffic.requests),
        errors: rate(|traffic| traffic.errors),
        pushes: rate(|traffic| traffic.pushes),
        flush_p99_ms: millis(later.flushes.since(&earlier.flushes)),
        commit_p99_ms: millis(later.commits.since(&earlier.commits)),
        push_p99_ms: millis(push_delays),
        clients: later.clients.clone(),
    }
}

impl Diagnostics {
    /// Shows the main metrics of one member in the last hour.
    pub async fn metric_history(self: &Arc<Self>, _: &Caller, request: GetMetricHistory) -> ApiResult<MetricHistory> {
        let own = self.kernel.members().own_status().member.to_string();
        let Some(member) = request.member.filter(|member| *member != own) else {
            return Ok(self.own_history());
        };
        let members = self.kernel.members().list();
        if !members.iter().any(|(report, _)| report.member.to_string() == member) {
            let cause = message!(UnknownMember, "the cluster has no such member");
            return Err(ApiError::not_found(cause));
        }
        let answers = self.kernel.members().ask(&HistoryQuery(member)).await;
        answers.partial().flatten().next().ok_or_else(|| {
            let cause = message!(UnresponsiveMember, "this member is not responding");
            ApiError::new(ProblemCode::Unavailable, cause)
        })
    }

    pub(crate) fn own_history(&self) -> MetricHistory {
        MetricHistory {
            member: self.kernel.members().own_status().member.to_string(),
            step_ms: STEP.as_millis() as u64,
            samples: self.samples.samples().into_iter().map(Arc::unwrap_or_clone).collect(),
        }
    }

    /// Takes a sample after each step. Runs until it is dropped.
    pub(crate) async fn sample_metrics(self: &Arc<Self>) {
        let mut earlier = MetricReading::default();
        let mut read_at = tokio::time::Instant::now();
        loop {
            tokio::time::sleep(STEP).await;
            let Ok(later) = self.blocking(|this| Ok(this.read_metrics())).await else {
                continue;
            };
            self.samples.push(sample_between(&earlier, &later, read_at.elapsed()));
            read_at = tokio::time::Instant::now();
            earlier = later;
        }
    }

    fn read_metrics(&self) -> MetricReading {
        let protocols = self.kernel.own_client_protocols();
        let count = |protocol: ProtocolKind| {
            let clients = protocols.iter().filter(|one| **one == protocol);
            (protocol.name().to_owned(), clients.count())
        };
        MetricReading {
            at: wall_time(),
            traffic: (self.protocol_load)().traffic,
            flushes: self.kernel.members().timings().flushes.counts(),
            commits: self.kernel.members().timings().commits.counts(),
            clients: ProtocolKind::ALL.map(count).into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_member::DurationHistogram;

    use super::*;

    #[test]
    fn a_sample_has_only_what_happened_during_its_step() {
        let flushes = DurationHistogram::default();
        flushes.record(Duration::from_secs(2));
        let mut earlier = MetricReading {
            flushes: flushes.counts(),
            ..MetricReading::default()
        };
        earlier.traffic[0].requests = 500;
        earlier.traffic[1].requests = 100;
        flushes.record(Duration::from_millis(4));
        let mut later = MetricReading {
            flushes: flushes.counts(),
            ..MetricReading::default()
        };
        later.traffic[1].requests = 150;
        let sample = sample_between(&earlier, &later, STEP);
        assert_eq!(sample.requests, 5.0, "a counter that was reset adds nothing");
        assert!(sample.flush_p99_ms.is_some_and(|millis| millis <= 5.0));
        assert_eq!(sample.commit_p99_ms, None);
    }
}
