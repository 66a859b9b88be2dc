//! Finds the weights that the consumers of a Dubbo service use, and the share of the calls that each provider gets.

use std::collections::BTreeMap;
use std::time::Instant;

use orana_core::Address;
use orana_transport::ApiResult;

use super::dry_run::{distinct_consumers, explain};
use super::routed_service::{RoutedService, RuleSource};
use super::tried_methods::tried_methods;

/// What the consumers make of one provider.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct RoutedShare {
    /// The highest present weight that a consumer gives it.
    pub weight: u32,
    /// The same after its warm-up.
    pub full_weight: u32,
    /// From 0 to 1.
    pub share: f64,
}

/// The providers that a consumer reaches with a method that no rule names, by address. Each consumer counts
/// equally. The first one is tried even after `deadline`.
pub async fn routed_shares(
    service: &RoutedService,
    rules: &RuleSource<'_>,
    deadline: Instant,
) -> ApiResult<BTreeMap<String, RoutedShare>> {
    let registry = service.registry(rules);
    let method = tried_methods(service, &[&registry]).pop().unwrap_or_default();
    let mut shares: BTreeMap<String, RoutedShare> = BTreeMap::new();
    for consumer in distinct_consumers(service, service.consumers.iter()) {
        let candidates = explain(&registry, &consumer, &method).await?.candidates;
        let total: f64 = candidates.iter().map(|candidate| f64::from(candidate.weight)).sum();
        for candidate in &candidates {
            let address = Address::parse(&candidate.address);
            let known = shares.entry(address.to_string()).or_default();
            known.weight = known.weight.max(candidate.weight);
            known.full_weight = known.full_weight.max(candidate.full_weight);
            known.share += candidate
                .probability
                .unwrap_or(f64::from(candidate.weight) / total.max(1.0));
        }
        if Instant::now() > deadline {
            break;
        }
    }
    let total: f64 = shares.values().map(|known| known.share).sum();
    for known in shares.values_mut() {
        known.share /= total.max(1.0);
    }
    Ok(shares)
}
