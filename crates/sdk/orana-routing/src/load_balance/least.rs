//! Selects the candidate with the smallest value, or one of several by weight. Candidates with failing calls
//! are only selected if all candidates fail.

use std::sync::Arc;

use super::candidate_statistics::{self, CandidateStatistics};
use super::weighted_sampler::{weight, weight_shares};
use crate::call::{RoutingCall, scale_random};
use crate::candidates::Candidates;
use crate::endpoint::{Endpoint, MethodStatistics};

/// The candidates that share the smallest value: their number, the index of the first one and their
/// total weight.
struct LeastCandidates<K> {
    least: K,
    first: usize,
    count: u64,
    total: u64,
}

/// Selects the candidate with the smallest `value` for the called method. Ties are resolved by weight, or
/// evenly if all weights are 0.
pub(super) fn select_least<'l, K: PartialOrd>(
    call: &RoutingCall<'_>,
    candidates: &Candidates<'l>,
    value: impl Fn(&MethodStatistics) -> K,
) -> Option<&'l Arc<Endpoint>> {
    if candidates.len() <= 1 {
        return candidates.get(0);
    }
    let cached = candidates.cached(|| CandidateStatistics::new(call, candidates));
    let value = |index, endpoint: &Arc<Endpoint>| score(cached, call, index, endpoint, &value);
    let ties = find_least(call, candidates, &value)?;
    if ties.count == 1 {
        return candidates.get(ties.first);
    }
    let mut point = scale_random(call.random, if ties.total > 0 { ties.total } else { ties.count });
    let chosen = candidates
        .iter()
        .enumerate()
        .skip(ties.first)
        .find(|(index, endpoint)| {
            // Values may have changed since the first pass. Use candidates that have the smallest value
            // now.
            if value(*index, endpoint) != ties.least {
                return false;
            }
            let own = if ties.total > 0 { weight(call, endpoint) } else { 1 };
            let covers = point < own;
            point = point.saturating_sub(own);
            covers
        });
    chosen.map(|(_, endpoint)| endpoint).or(candidates.get(ties.first))
}

/// Selection probability of each candidate for [`select_least`].
pub(super) fn shares<K: PartialOrd>(
    call: &RoutingCall<'_>,
    candidates: &Candidates<'_>,
    value: impl Fn(&MethodStatistics) -> K,
) -> Option<Vec<f64>> {
    let endpoints = candidates.iter().enumerate();
    let values: Vec<_> = endpoints
        .map(|(index, endpoint)| score(None, call, index, endpoint, &value))
        .collect();
    let least = values
        .iter()
        .reduce(|least, value| if value < least { value } else { least })?;
    let of_the_least = || candidates.iter().zip(&values).filter(|(_, value)| *value == least);
    let mut by_weight = weight_shares(call, of_the_least().map(|(endpoint, _)| endpoint)).into_iter();
    let share = |value| if value == least { by_weight.next() } else { Some(0.0) };
    values.iter().map(share).collect()
}

/// Whether calls are failing, and the value. The smallest score wins.
fn score<K>(
    cached: Option<&CandidateStatistics>,
    call: &RoutingCall<'_>,
    index: usize,
    endpoint: &Arc<Endpoint>,
    value: impl Fn(&MethodStatistics) -> K,
) -> (bool, K) {
    candidate_statistics::read(cached, call, index, endpoint, |counters| {
        (counters.is_backing_off(call.now), value(counters))
    })
}

fn find_least<K: PartialOrd>(
    call: &RoutingCall<'_>,
    candidates: &Candidates<'_>,
    value: &impl Fn(usize, &Arc<Endpoint>) -> K,
) -> Option<LeastCandidates<K>> {
    let mut ties: Option<LeastCandidates<K>> = None;
    for (index, endpoint) in candidates.iter().enumerate() {
        let own = value(index, endpoint);
        match &mut ties {
            Some(ties) if own > ties.least => {}
            Some(ties) if own == ties.least => {
                ties.count += 1;
                ties.total += weight(call, endpoint);
            }
            _ => {
                ties = Some(LeastCandidates {
                    least: own,
                    first: index,
                    count: 1,
                    total: weight(call, endpoint),
                });
            }
        }
    }
    ties
}
