//! `roundrobin`: smooth weighted round-robin (`RoundRobinLoadBalance`).
//!
//! ```text
//!   each pick: every candidate's current weight grows by its weight,
//!              the highest is picked and reduced by the total weight
//!   weights 5, 1, 1 ─▶ a a b a c a a
//! ```

mod weight_heap;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ahash::HashMap;
use parking_lot::Mutex;

use self::weight_heap::WeightHeap;
use super::LoadBalance;
use super::candidate_statistics::{self, CandidateStatistics};
use super::weighted_sampler::{weight, weight_shares};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;

/// Maximum number of methods with their own rotation. Further methods share one. Names may come from
/// the network (generic calls).
const MAX_METHODS: usize = 1_024;

/// Selects candidates in turn, by weight.
///
/// The current weights are stored per provider and method (see `endpoint/statistics.rs`), so the
/// rotation continues when the list changes. New providers, and providers with a new weight, start at
/// 0.
///
/// Providers with weight 0 are skipped. If all weights are 0, the first candidate is always selected.
///
/// A pick takes logarithmic time while calls of a method have the same candidates with constant
/// weights. It scans all candidates while a provider is warming up, or if routing rules send calls of
/// one method to different providers. The rotation of the method is locked during a pick.
#[derive(Default)]
pub struct RoundRobinLoadBalance {
    rounds: Mutex<HashMap<Box<str>, Arc<MethodRound>>>,
    overflow_round: Arc<MethodRound>,
    next_id: AtomicU64,
}

/// The rotation of one method, locked during a pick.
#[derive(Default)]
struct MethodRound(Mutex<RoundState>);

#[derive(Default)]
struct RoundState {
    /// Holds the current weights while it exists. Otherwise the providers hold them.
    heap: Option<WeightHeap>,
    /// Id of the [`CachedRound`] of the last pick.
    last_id: u64,
}

/// Data that is cached with a routing result.
struct CachedRound {
    /// Unique and not 0.
    id: u64,
    round: Arc<MethodRound>,
    counters: CandidateStatistics,
}

impl RoundRobinLoadBalance {
    fn new_cached_round(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> CachedRound {
        CachedRound {
            id: self.next_id.fetch_add(1, Ordering::Relaxed) + 1,
            round: self.round(&call.method),
            counters: CandidateStatistics::new(call, candidates),
        }
    }

    fn round(&self, method: &str) -> Arc<MethodRound> {
        let mut rounds = self.rounds.lock();
        if let Some(round) = rounds.get(method) {
            return Arc::clone(round);
        }
        if rounds.len() >= MAX_METHODS {
            return Arc::clone(&self.overflow_round);
        }
        Arc::clone(rounds.entry(method.into()).or_default())
    }
}

impl CachedRound {
    /// Picks the next candidate and returns its index.
    fn next(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> usize {
        let mut state = self.round.0.lock();
        let is_repeated = std::mem::replace(&mut state.last_id, self.id) == self.id;
        if let Some((sums, _)) = candidates.warm_weights(call.now) {
            match &mut state.heap {
                Some(heap) if heap.cache_id() == self.id => return heap.next(),
                // Building a heap only pays off if the same candidates are used repeatedly.
                other if is_repeated => {
                    if let Some(other) = other.take() {
                        other.store_weights();
                    }
                    return other.insert(WeightHeap::new(self.id, &self.counters, sums)).next();
                }
                _ => {}
            }
        }
        if let Some(heap) = state.heap.take() {
            heap.store_weights();
        }
        select_by_scan(call, candidates, Some(&self.counters))
    }
}

impl LoadBalance for RoundRobinLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        if candidates.len() <= 1 {
            return candidates.get(0);
        }
        let index = match candidates.cached(|| self.new_cached_round(call, candidates)) {
            Some(cached_round) => cached_round.next(call, candidates),
            None => {
                let round = self.round(&call.method);
                let mut state = round.0.lock();
                state.last_id = 0;
                if let Some(heap) = state.heap.take() {
                    heap.store_weights();
                }
                select_by_scan(call, candidates, None)
            }
        };
        candidates.get(index)
    }

    /// Averaged over a whole rotation.
    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        let mut shares = weight_shares(call, candidates.iter());
        if candidates.iter().all(|endpoint| weight(call, endpoint) == 0) {
            shares.fill(0.0);
            *shares.first_mut()? = 1.0;
        }
        Some(shares)
    }
}

/// Picks like Dubbo, by a scan. The caller holds the lock of the rotation.
fn select_by_scan(call: &RoutingCall<'_>, candidates: &Candidates<'_>, cached: Option<&CandidateStatistics>) -> usize {
    let mut total = 0;
    let mut best: Option<(i64, usize)> = None;
    for (index, endpoint) in candidates.iter().enumerate() {
        let weight = endpoint.weight(&call.method, call.now);
        let current = candidate_statistics::read(cached, call, index, endpoint, |counters| {
            let current_weight = counters.current_weight();
            let current = current_weight.get(weight).saturating_add(i64::from(weight));
            current_weight.set(current);
            current
        });
        total += i64::from(weight);
        if weight > 0 && best.is_none_or(|(greatest, _)| current > greatest) {
            best = Some((current, index));
        }
    }
    let Some((current, index)) = best else {
        return 0;
    };
    if let Some(endpoint) = candidates.get(index) {
        candidate_statistics::read(cached, call, index, endpoint, |counters| {
            counters.current_weight().set(current.saturating_sub(total));
        });
    }
    index
}

#[cfg(test)]
mod tests;
