//! The routers of a directory, applied one after the other.

use std::sync::Arc;

use super::{RouteReport, Router, RouterOutput};
use crate::call::{RoutingCall, scale_random};
use crate::candidates::Candidates;
use crate::endpoint_list::EndpointList;
use crate::route_key::RouteKey;
use crate::route_result::RouteResult;
use crate::work_budget::spend;

/// Maximum number of subsets in a result. Above it, each call picks one subset for itself and the result
/// is not cached.
const MAX_SUBSETS: usize = 64;

/// An immutable chain of routers.
#[derive(Clone, Default)]
pub struct RouterChain(Vec<Arc<dyn Router>>);

impl RouterChain {
    /// Creates a chain; routers run in this order.
    pub fn new(routers: Vec<Arc<dyn Router>>) -> RouterChain {
        RouterChain(routers)
    }

    /// The routers in order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<dyn Router>> {
        self.0.iter()
    }

    /// Returns the cache key for `call` with this list.
    pub(crate) fn route_key(&self, list: &EndpointList, call: &RoutingCall<'_>) -> RouteKey {
        let mut key = RouteKey::new();
        key.push_text(Some(&call.method));
        list.extend_route_key(call.invocation, &mut key);
        for router in &self.0 {
            router.route_key(call, &mut key);
        }
        key
    }

    /// Returns where `call` may go, and whether the result holds for every call with the same key.
    pub(crate) fn route(
        &self,
        list: &EndpointList,
        call: &RoutingCall<'_>,
        report: &mut RouteReport,
    ) -> (RouteResult, bool) {
        let mut cacheable = true;
        let mut sets = vec![(1.0, Candidates::serving(list, call.invocation))];
        for router in &self.0 {
            report.set_router(router.name());
            let mut next = Vec::with_capacity(sets.len());
            for (share, set) in sets {
                if set.is_empty() || !spend(set.len()) {
                    next.push((share, set));
                    continue;
                }
                match router.route(call, set.clone(), report) {
                    Ok(RouterOutput::Set(remaining)) => next.push((share, remaining)),
                    Ok(RouterOutput::Shares(shares)) => push_shares(&mut next, share, shares, &set),
                    Err(reason) => {
                        tracing::warn!(router = router.name(), service = %call.invocation.service(), reason, "router failed and is skipped");
                        report.add_stage(|| format!("failed and is skipped: {reason}"), &set, &set);
                        next.push((share, set));
                    }
                }
            }
            if next.len() > MAX_SUBSETS {
                cacheable = false;
                let index = scale_random(call.random, next.len() as u64) as usize;
                next.swap(0, index);
                next.truncate(1);
                next.iter_mut().for_each(|(share, _)| *share = 1.0);
            }
            sets = next;
        }
        (RouteResult::new(&call.method, sets), cacheable)
    }
}

/// Appends `shares` to `sets`, each with its part of `share`.
fn push_shares<'l>(
    sets: &mut Vec<(f64, Candidates<'l>)>,
    share: f64,
    shares: Vec<(u32, Candidates<'l>)>,
    before: &Candidates<'l>,
) {
    let total: u64 = shares.iter().map(|(weight, _)| u64::from(*weight)).sum();
    if total == 0 {
        sets.push((share, before.none()));
        return;
    }
    let positive = shares.into_iter().filter(|(weight, _)| *weight > 0);
    sets.extend(positive.map(|(weight, set)| (share * f64::from(weight) / total as f64, set)));
}

impl std::fmt::Debug for RouterChain {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list()
            .entries(self.0.iter().map(|router| router.name()))
            .finish()
    }
}
