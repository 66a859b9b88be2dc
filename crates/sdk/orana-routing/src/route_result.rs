//! The result of routing: where calls with one [`RouteKey`](crate::RouteKey) may go. It is computed once
//! for each version of the list and the rules.
//!
//! ```text
//!   EndpointList ─▶ router ─▶ router ─▶ … ─▶ RouteResult { WeightedSubset 90 %, WeightedSubset 10 % }
//! ```
//!
//! Each subset has its endpoints, their weights and a cache for the load balancer.

use std::sync::{Arc, OnceLock};

use crate::call::random_fraction;
use crate::candidates::{Candidates, WeightedSubset};
use crate::load_balance::LoadBalance;

/// Where calls with one route key may go.
pub(crate) struct RouteResult {
    subsets: Box<[WeightedSubset]>,
    balancer: OnceLock<Arc<dyn LoadBalance>>,
    /// The reason why no provider is left, built when the first error needs it.
    pub(crate) no_provider_reason: OnceLock<Box<str>>,
}

impl RouteResult {
    /// Creates a result for calls of `method`. The shares of `sets` must be positive and add up to 1.
    pub(crate) fn new(method: &str, sets: Vec<(f64, Candidates<'_>)>) -> RouteResult {
        let mut cumulative_share = 0.0;
        let subset = |(share, set): (f64, Candidates<'_>)| {
            cumulative_share += share;
            WeightedSubset::new(method, &set, share, cumulative_share)
        };
        RouteResult {
            subsets: sets.into_iter().map(subset).collect(),
            balancer: OnceLock::new(),
            no_provider_reason: OnceLock::new(),
        }
    }

    /// Returns the subset for a call with this random number.
    pub(crate) fn subset(&self, random: u64) -> Option<&WeightedSubset> {
        match &*self.subsets {
            [only] => Some(only),
            several => {
                let point = random_fraction(random);
                several
                    .iter()
                    .find(|subset| point < subset.cumulative_share)
                    .or(several.last())
            }
        }
    }

    /// All subsets.
    pub(crate) fn subsets(&self) -> &[WeightedSubset] {
        &self.subsets
    }

    /// The load balancer for these calls. `find` looks it up at first use.
    pub(crate) fn balancer(&self, find: impl FnOnce() -> Arc<dyn LoadBalance>) -> &Arc<dyn LoadBalance> {
        self.balancer.get_or_init(find)
    }

    /// The approximate size in list indices of 4 bytes.
    pub(crate) fn entry_count(&self) -> usize {
        self.subsets.iter().map(WeightedSubset::entry_count).sum()
    }
}
