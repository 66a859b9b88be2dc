//! Finds the weights that the consumers of a Dubbo service use, and the share of the calls that each provider gets.

use std::collections::BTreeMap;
use std::time::Instant;

use orana_core::Address;
use orana_routing::work_budget::WorkBudget;
use orana_transport::ApiResult;

use super::dry_run::{PreparedRun, VERDICT_WORK, distinct_consumers, explain, prepare};
use super::routed_service::{RoutedService, RuleSource};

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
/// equally. The first one is tried even after `deadline`. `None` if even that is too much work. Blocks.
pub fn routed_shares(
    service: &RoutedService,
    rules: &RuleSource<'_>,
    deadline: Instant,
) -> ApiResult<Option<BTreeMap<String, RoutedShare>>> {
    let mut budget = WorkBudget::new(VERDICT_WORK);
    let Some(PreparedRun { registry, mut methods }) = prepare(&mut budget, service, rules) else {
        return Ok(None);
    };
    let method = methods.pop().unwrap_or_default();
    let mut shares: BTreeMap<String, RoutedShare> = BTreeMap::new();
    for (tried, consumer) in distinct_consumers(service, service.consumers.iter()).iter().enumerate() {
        let candidates = match explain(&mut budget, &registry, consumer, &method)? {
            Some(explanation) => explanation.candidates,
            None if tried == 0 => return Ok(None),
            None => break,
        };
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
    Ok(Some(shares))
}
