//! `leastactive`: prefers the provider with the fewest running calls (`LeastActiveLoadBalance`).

use std::sync::Arc;

use super::LoadBalance;
use super::least;
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::{Endpoint, MethodStatistics};

/// Selects by weight among the candidates with the fewest running calls of this method.
///
/// Two deliberate differences from Dubbo:
///
/// - Calls are counted even if the parameter `actives` is not set.
/// - Providers with failing calls are only selected if all candidates fail. A call that fails
///   immediately is never running for long, so Dubbo sends such a provider nearly all calls.
#[derive(Clone, Copy, Debug, Default)]
pub struct LeastActiveLoadBalance;

impl LoadBalance for LeastActiveLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        least::select_least(call, candidates, MethodStatistics::active)
    }

    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        least::shares(call, candidates, MethodStatistics::active)
    }
}
