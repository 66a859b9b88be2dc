//! The current weights of one set of candidates with constant weights, in a form that finds the highest
//! one without a scan.
//!
//! The current weights of candidates with the same weight grow at the same rate, so their order only
//! changes when one of them is picked. Each such group is a heap of the values at pick 0. The overall
//! maximum is the maximum of the heap tops.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use ahash::HashMap;

use super::super::candidate_statistics::CandidateStatistics;

/// After this many picks the values are rebased to avoid large numbers.
const REBASE_INTERVAL: i64 = 1 << 12;

/// The current weights of a set of candidates.
pub(super) struct WeightHeap {
    cache_id: u64,
    counters: CandidateStatistics,
    /// One per distinct weight above 0. If there is none, the first candidate is always picked.
    classes: Vec<WeightClass>,
    /// Number of picks since the last rebase.
    picks: i64,
    /// Sum of the weights.
    total: i64,
}

/// Candidates with the same weight.
struct WeightClass {
    weight: i64,
    /// Highest value first. Ties go to the first candidate in the list.
    current_weights: BinaryHeap<(i64, Reverse<usize>)>,
}

impl WeightClass {
    /// The highest current weight after `picks` picks, with the index of its candidate.
    fn greatest(&self, picks: i64) -> Option<(i64, Reverse<usize>)> {
        let (current, index) = self.current_weights.peek()?;
        Some((current + picks * self.weight, *index))
    }
}

impl WeightHeap {
    /// Creates the heap for the candidates of a [`CachedRound`](super::CachedRound). `sums` are the
    /// prefix sums of their weights.
    pub(super) fn new(cache_id: u64, counters: &CandidateStatistics, sums: &[u64]) -> WeightHeap {
        let total = sums.last().copied().unwrap_or(0);
        let mut classes: HashMap<u32, Vec<(i64, Reverse<usize>)>> = HashMap::default();
        let mut before = 0;
        for (index, sum) in sums.iter().enumerate() {
            let weight = u32::try_from(sum - before).unwrap_or(u32::MAX);
            before = *sum;
            let current = counters
                .get(index)
                .map_or(0, |counters| counters.current_weight().get(weight));
            if weight > 0 {
                classes.entry(weight).or_default().push((current, Reverse(index)));
            }
        }
        let class = |(weight, weights): (u32, Vec<_>)| WeightClass {
            weight: i64::from(weight),
            current_weights: weights.into(),
        };
        WeightHeap {
            cache_id,
            counters: counters.clone(),
            classes: classes.into_iter().map(class).collect(),
            picks: 0,
            total: i64::try_from(total).unwrap_or(i64::MAX),
        }
    }

    /// The [`CachedRound`](super::CachedRound) that the heap belongs to.
    pub(super) fn cache_id(&self) -> u64 {
        self.cache_id
    }

    /// Picks the candidate with the highest current weight and returns its index.
    pub(super) fn next(&mut self) -> usize {
        self.picks += 1;
        let picks = self.picks;
        let tops = self
            .classes
            .iter_mut()
            .filter_map(|class| Some((class.greatest(picks)?, class)));
        let Some(((_, Reverse(index)), class)) = tops.max_by_key(|(greatest, _)| *greatest) else {
            return 0;
        };
        if let Some(mut top) = class.current_weights.peek_mut() {
            top.0 -= self.total;
        }
        if self.picks >= REBASE_INTERVAL {
            self.rebase();
        }
        index
    }

    /// Writes the current weights back to the statistics of the providers.
    pub(super) fn store_weights(self) {
        for class in self.classes {
            for (current, Reverse(index)) in class.current_weights {
                if let Some(counters) = self.counters.get(index) {
                    counters.current_weight().set(current + self.picks * class.weight);
                }
            }
        }
    }

    /// Makes the current state pick 0.
    fn rebase(&mut self) {
        for class in &mut self.classes {
            let grown = self.picks * class.weight;
            let weights = std::mem::take(&mut class.current_weights).into_iter();
            class.current_weights = weights.map(|(current, index)| (current + grown, index)).collect();
        }
        self.picks = 0;
    }
}
