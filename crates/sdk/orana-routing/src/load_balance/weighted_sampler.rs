//! Weighted random sampling of candidates.

use std::sync::Arc;

use crate::call::{RoutingCall, scale_random};
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;

/// The weights of the candidates at the time of a call, in the form that allows the fastest sampling.
pub(super) enum WeightedSampler<'a, 'l> {
    /// All weights are equal, or all are 0.
    Even(usize),
    /// Prefix sums of constant weights.
    PrefixSums(&'l [u64]),
    /// Weights must be read one by one: a provider is warming up, or the candidates are not a complete
    /// routing result.
    Scan {
        call: &'a RoutingCall<'a>,
        candidates: &'a Candidates<'l>,
        total: u64,
    },
}

impl<'a, 'l> WeightedSampler<'a, 'l> {
    /// Prepares sampling for a call.
    pub(super) fn new(call: &'a RoutingCall<'a>, candidates: &'a Candidates<'l>) -> WeightedSampler<'a, 'l> {
        if let Some((sums, even)) = candidates.warm_weights(call.now) {
            let none = sums.last().is_none_or(|total| *total == 0);
            return match even || none {
                true => WeightedSampler::Even(candidates.len()),
                false => WeightedSampler::PrefixSums(sums),
            };
        }
        let total = candidates.iter().map(|endpoint| weight(call, endpoint)).sum();
        match total {
            0 => WeightedSampler::Even(candidates.len()),
            total => WeightedSampler::Scan {
                call,
                candidates,
                total,
            },
        }
    }

    /// Index of a random candidate. There must be at least one candidate.
    pub(super) fn sample(&self, random: u64) -> usize {
        match self {
            WeightedSampler::Even(count) => scale_random(random, *count as u64) as usize,
            WeightedSampler::PrefixSums(sums) => {
                let point = scale_random(random, sums.last().copied().unwrap_or(0));
                sums.partition_point(|sum| *sum <= point)
            }
            WeightedSampler::Scan { total, .. } => self.scan(scale_random(random, *total), None),
        }
    }

    /// Index of a random candidate other than `first`. `None` if no other candidate can be chosen.
    pub(super) fn sample_other(&self, first: usize, random: u64) -> Option<usize> {
        match self {
            WeightedSampler::Even(count) => {
                let others = count.checked_sub(1).filter(|others| *others > 0)?;
                let index = scale_random(random, others as u64) as usize;
                Some(if index < first { index } else { index + 1 })
            }
            WeightedSampler::PrefixSums(sums) => {
                let end = *sums.get(first)?;
                let start = first.checked_sub(1).and_then(|start| sums.get(start)).unwrap_or(&0);
                let others = (sums.last()? - (end - start)).checked_sub(1)?;
                let mut point = scale_random(random, others + 1);
                if point >= *start {
                    point += end - start;
                }
                Some(sums.partition_point(|sum| *sum <= point))
            }
            WeightedSampler::Scan {
                call,
                candidates,
                total,
            } => {
                let own_weight = candidates.get(first).map_or(0, |endpoint| weight(call, endpoint));
                let others = total.checked_sub(own_weight).filter(|others| *others > 0)?;
                Some(self.scan(scale_random(random, others), Some(first)))
            }
        }
    }

    /// Index of the candidate that covers `point` in the sequence of weights without `excluded`.
    fn scan(&self, mut point: u64, excluded: Option<usize>) -> usize {
        let WeightedSampler::Scan { call, candidates, .. } = self else {
            return 0;
        };
        let mut last = 0;
        for (index, endpoint) in candidates.iter().enumerate() {
            let own_weight = weight(call, endpoint);
            if own_weight == 0 || excluded == Some(index) {
                continue;
            }
            last = index;
            match point.checked_sub(own_weight) {
                None => break,
                Some(rest) => point = rest,
            }
        }
        last
    }
}

/// Weight of an endpoint at the time of a call.
pub(super) fn weight(call: &RoutingCall<'_>, endpoint: &Arc<Endpoint>) -> u64 {
    u64::from(endpoint.weight(&call.method, call.now))
}

/// Share of each endpoint in the total weight. Equal shares if all weights are 0.
pub(super) fn weight_shares<'e>(
    call: &RoutingCall<'_>,
    endpoints: impl Iterator<Item = &'e Arc<Endpoint>>,
) -> Vec<f64> {
    let weights: Vec<f64> = endpoints.map(|endpoint| weight(call, endpoint) as f64).collect();
    let total: f64 = weights.iter().sum();
    let even = 1.0 / weights.len() as f64;
    let share = |weight: f64| if total > 0.0 { weight / total } else { even };
    weights.into_iter().map(share).collect()
}
