//! `random`: random selection by weight (`RandomLoadBalance`).

use std::sync::Arc;

use super::LoadBalance;
use super::weighted_sampler::{WeightedSampler, weight_shares};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;

/// Selects each candidate with the probability of its weight divided by the total weight. If all
/// weights are 0, all candidates are equally likely.
///
/// The cost is one multiplication if all weights are equal, and a binary search if they are constant.
/// While a provider is warming up, or with weights per method, the candidates are scanned.
#[derive(Clone, Copy, Debug, Default)]
pub struct RandomLoadBalance;

impl LoadBalance for RandomLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        if candidates.len() <= 1 {
            return candidates.get(0);
        }
        candidates.get(WeightedSampler::new(call, candidates).sample(call.random))
    }

    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        Some(weight_shares(call, candidates.iter()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::EpochMillis;
    use crate::testing::{RoutingFixture, chi_square};

    fn shares(urls: &[&str], now: EpochMillis) -> Vec<usize> {
        RoutingFixture::new(urls).pick_counts(&RandomLoadBalance, now)
    }

    #[test]
    fn picks_are_shared_by_weight() {
        let counts = shares(
            &[
                "dubbo://h:1/i?weight=5",
                "dubbo://h:2/i?weight=1",
                "dubbo://h:3/i?weight=4",
            ],
            EpochMillis(0),
        );
        assert!(chi_square(&counts, &[5.0, 1.0, 4.0]) < 13.8, "{counts:?}");
    }

    #[test]
    fn picks_are_shared_evenly_by_equal_weights_and_by_none() {
        for weight in ["", "?weight=3", "?weight=0"] {
            let urls = ["1", "2", "3"].map(|port| format!("dubbo://h:{port}/i{weight}"));
            let counts = shares(&urls.each_ref().map(|url| url.as_str()), EpochMillis(0));
            assert!(chi_square(&counts, &[1.0, 1.0, 1.0]) < 13.8, "{weight}: {counts:?}");
        }
    }

    #[test]
    fn weight_zero_is_never_picked_beside_others() {
        for more in ["", "&say.weight=0"] {
            let zero = format!("dubbo://h:1/i?weight=0{more}");
            let counts = shares(&[&zero, "dubbo://h:2/i", "dubbo://h:3/i?weight=50"], EpochMillis(0));
            assert_eq!(counts[0], 0);
            assert!(chi_square(&counts, &[0.0, 100.0, 50.0]) < 13.8, "{counts:?}");
        }
    }

    #[test]
    fn a_provider_that_warms_up_gets_its_growing_share() {
        let now = EpochMillis(10_000_000);
        // After a tenth of the warm-up time.
        let young = format!("dubbo://h:1/i?timestamp={}", now.0 - 60_000);
        let counts = shares(&[&young, "dubbo://h:2/i?timestamp=1", "dubbo://h:3/i"], now);
        assert!(chi_square(&counts, &[10.0, 100.0, 100.0]) < 13.8, "{counts:?}");
    }
}
