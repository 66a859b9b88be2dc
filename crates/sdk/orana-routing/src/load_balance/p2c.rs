//! `p2c`: power of two choices. Samples two candidates and selects the less loaded one.

use std::sync::Arc;

use super::LoadBalance;
use super::candidate_statistics::{self, CandidateStatistics};
use super::pair_shares;
use super::weighted_sampler::{WeightedSampler, weight, weight_shares};
use crate::call::{RoutingCall, next_random};
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;

/// Samples two different candidates by weight and selects the one with fewer running calls relative to
/// its weight. If both are equal, the first one is selected, so that idle providers are called by
/// weight. A provider with failing calls loses against one without.
///
/// dubbo-go requests the remaining capacity from the providers (`adaptive-service.remaining`) and needs
/// a separate cluster strategy for this. Here, only the consumer's own statistics count, which works
/// with every provider.
#[derive(Clone, Copy, Debug, Default)]
pub struct P2cLoadBalance;

/// Load of a sampled candidate.
#[derive(Clone, Copy, Debug)]
struct SampledCandidate {
    backing_off: bool,
    active: u64,
    weight: u64,
}

impl SampledCandidate {
    fn new(
        cached: Option<&CandidateStatistics>,
        call: &RoutingCall<'_>,
        index: usize,
        endpoint: &Arc<Endpoint>,
    ) -> SampledCandidate {
        candidate_statistics::read(cached, call, index, endpoint, |counters| SampledCandidate {
            backing_off: counters.is_backing_off(call.now),
            active: u64::from(counters.active()),
            weight: weight(call, endpoint).max(1),
        })
    }

    /// Whether this candidate is selected although `first` was sampled before it.
    fn is_freer_than(self, first: SampledCandidate) -> bool {
        match (self.backing_off, first.backing_off) {
            (true, false) => false,
            (false, true) => true,
            _ => self.active * first.weight < first.active * self.weight,
        }
    }
}

impl LoadBalance for P2cLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        if candidates.len() <= 1 {
            return candidates.get(0);
        }
        let sampler = WeightedSampler::new(call, candidates);
        let first = sampler.sample(call.random);
        let one = candidates.get(first)?;
        let Some(second) = sampler.sample_other(first, next_random(call.random)) else {
            return Some(one);
        };
        let other = candidates.get(second)?;
        let cached = candidates.cached(|| CandidateStatistics::new(call, candidates));
        let freer = SampledCandidate::new(cached, call, second, other)
            .is_freer_than(SampledCandidate::new(cached, call, first, one));
        Some(if freer { other } else { one })
    }

    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        let sampled: Vec<SampledCandidate> = candidates
            .iter()
            .enumerate()
            .map(|(index, endpoint)| SampledCandidate::new(None, call, index, endpoint))
            .collect();
        let weights = || weight_shares(call, candidates.iter());
        pair_shares::shares(candidates, weights, |first, second| {
            match sampled.get(second)?.is_freer_than(*sampled.get(first)?) {
                true => Some(0.0),
                false => Some(1.0),
            }
        })
    }
}
