//! `adaptive`: samples two candidates and selects the one with the lower load, based on the load of the
//! host, response times and running calls (`AdaptiveLoadBalance`, `AdaptiveMetrics`).

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Invocation, RpcReply};

use super::LoadBalance;
use super::candidate_statistics::{self, CandidateStatistics};
use super::pair_shares;
use super::weighted_sampler::weight;
use crate::call::{RoutingCall, next_random, random_fraction, scale_random};
use crate::candidates::Candidates;
use crate::endpoint::{Endpoint, EndpointStatistics, MethodStatistics};
use crate::filter::LOAD_ATTACHMENT;

/// Minimum load of a host, and the value for hosts without a report. A load of 0 would cancel all
/// other factors.
const MIN_HOST_LOAD: f64 = 1.0;

/// Samples two different candidates evenly and selects the one with the lower load:
///
/// `machine * (sqrt(latency) + 1) * (running + 1) / ((succeeded + 1) / (finished + 1) * weight + 1)`
///
/// `host` is the load that the provider reported in the attachment `lb_adaptive`, `latency` is in
/// milliseconds, and the numbers of calls belong to this method. If both loads are equal, the weights
/// decide. A provider without a call for twice the timeout has load 0, so that it can show whether it
/// has recovered. As in Dubbo, weight 0 increases the load but does not exclude a provider.
///
/// Deliberate differences from Dubbo:
///
/// - A host without a report has load 1 instead of 0, so that the other factors also count.
/// - The success factor is 1 as long as no call fails. In Dubbo it grows with each call, which favors
///   the provider that was called most.
/// - The latency is halved with each timeout without a response, not with each read.
/// - A provider with failing calls loses against one without.
#[derive(Clone, Copy, Debug, Default)]
pub struct AdaptiveLoadBalance;

/// Whether calls are failing, and the load. The smaller score wins.
type LoadScore = (bool, f64);

impl LoadBalance for AdaptiveLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        let count = candidates.len();
        if count <= 1 {
            return candidates.get(0);
        }
        let first = scale_random(call.random, count as u64) as usize;
        let random = next_random(call.random);
        let second = scale_random(random, count as u64 - 1) as usize;
        let second = if second < first { second } else { second + 1 };
        let (one, other) = (candidates.get(first)?, candidates.get(second)?);
        let cached = candidates.cached(|| CandidateStatistics::new(call, candidates));
        let taken = first_probability(
            score(cached, call, first, one),
            score(cached, call, second, other),
            weight(call, one),
            weight(call, other),
        );
        Some(if random_fraction(next_random(random)) < taken {
            one
        } else {
            other
        })
    }

    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        let scores: Vec<(LoadScore, u64)> = candidates
            .iter()
            .enumerate()
            .map(|(index, endpoint)| (score(None, call, index, endpoint), weight(call, endpoint)))
            .collect();
        let weights = || vec![1.0 / candidates.len() as f64; candidates.len()];
        pair_shares::shares(candidates, weights, |first, second| {
            let ((one, own), (other, others)) = (scores.get(first)?, scores.get(second)?);
            Some(first_probability(*one, *other, *own, *others))
        })
    }
}

/// Probability that the first of two candidates is selected.
fn first_probability(first: LoadScore, second: LoadScore, own: u64, others: u64) -> f64 {
    match first.0.cmp(&second.0).then(first.1.total_cmp(&second.1)) {
        std::cmp::Ordering::Less => 1.0,
        std::cmp::Ordering::Greater => 0.0,
        std::cmp::Ordering::Equal if own + others == 0 => 0.5,
        std::cmp::Ordering::Equal => own as f64 / (own + others) as f64,
    }
}

fn score(
    cached: Option<&CandidateStatistics>,
    call: &RoutingCall<'_>,
    index: usize,
    endpoint: &Arc<Endpoint>,
) -> LoadScore {
    let timeout = endpoint.url().method_timeout(&call.method);
    let reported = endpoint.statistics().reported_load();
    let weight = weight(call, endpoint);
    candidate_statistics::read(cached, call, index, endpoint, |counters| {
        (
            counters.is_backing_off(call.now),
            load(counters, reported, weight, timeout, call),
        )
    })
}

fn load(
    counters: &MethodStatistics,
    reported: Option<f64>,
    weight: u64,
    timeout: Duration,
    call: &RoutingCall<'_>,
) -> f64 {
    let idle = call.now.0.saturating_sub(counters.started_at().0);
    if u128::from(idle) > timeout.as_millis() * 2 {
        return 0.0;
    }
    let host = reported.unwrap_or(MIN_HOST_LOAD).max(MIN_HOST_LOAD);
    let latency = counters.latency(call.now, timeout).unwrap_or_default().as_secs_f64() * 1_000.0;
    let running = f64::from(counters.active());
    let succeeded = counters.succeeded() as f64;
    let finished = succeeded + counters.failed() as f64;
    host * (latency.sqrt() + 1.0) * (running + 1.0) / ((succeeded + 1.0) / (finished + 1.0) * weight as f64 + 1.0)
}

/// Requested values, as in Dubbo. Providers only report the load.
const REQUESTED_VALUES: &str = "mem,load";

/// Configuration name of this load balancer.
const NAME: &str = "adaptive";

/// Returns the invocation with a request for the load, if calls of this method to `endpoint` use
/// `adaptive`.
pub(crate) fn with_load_request(endpoint: &Endpoint, invocation: &Invocation) -> Option<Invocation> {
    let balance = endpoint
        .url()
        .method_parameter(&invocation.effective_method_name(), "loadbalance");
    (balance == Some(NAME)).then(|| {
        let mut request = invocation.clone();
        request.attachments.set(LOAD_ATTACHMENT, REQUESTED_VALUES);
        request
    })
}

/// Stores the load that the response contains, if any.
pub(crate) fn record_reported_load(statistics: &Arc<EndpointStatistics>, reply: &RpcReply) {
    if let Some(load) = reply.attachments().get(LOAD_ATTACHMENT).and_then(parse_load) {
        statistics.set_reported_load(load);
    }
}

/// Parses the load from a text such as `curTime:1700000000000,load:12.5`. Other entries are ignored.
fn parse_load(text: &str) -> Option<f64> {
    let mut entries = text.split(',').filter_map(|entry| entry.split_once(':'));
    let (_, load) = entries.find(|(name, _)| name.trim() == "load")?;
    load.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use orana_core::{Attachments, ReplyLayout};

    use super::*;
    use crate::endpoint::tests::endpoint;
    use crate::testing::call_with;

    #[test]
    fn the_load_is_only_requested_for_adaptive_methods() {
        let adaptive = endpoint("dubbo://h:1/i?say.loadbalance=adaptive");
        let asked = with_load_request(&adaptive, &call_with("say", &[])).unwrap();
        assert_eq!(asked.attachments.get("lb_adaptive"), Some("mem,load"));
        assert!(with_load_request(&adaptive, &call_with("hear", &[])).is_none());
        assert!(with_load_request(&endpoint("dubbo://h:1/i"), &call_with("say", &[])).is_none());
    }

    #[test]
    fn valid_reports_are_stored_and_invalid_ones_are_ignored() {
        let statistics = Arc::<EndpointStatistics>::default();
        let says = |text: &'static str| {
            let read = |reply: &RpcReply| {
                let text = std::str::from_utf8(reply.bytes()).unwrap();
                Attachments::from_iter([("lb_adaptive", text)])
            };
            let reply = RpcReply::new(ReplyLayout::NullWithAttachments, text.into()).with_attachment_reader(read);
            record_reported_load(&statistics, &reply);
            statistics.reported_load()
        };
        for nonsense in [
            "",
            "load",
            "load:",
            "load:x",
            "load:-1",
            "load:inf",
            "curTime:5",
            ",,:,",
        ] {
            assert_eq!(says(nonsense), None, "{nonsense}");
        }
        assert_eq!(says("curTime:1700000000000,load:12.5"), Some(12.5));
        assert_eq!(says("mem:1, load: 80"), Some(80.0));
        assert_eq!(says("load:NaN"), Some(80.0));
    }
}
