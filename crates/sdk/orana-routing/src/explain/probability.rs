//! Computes how likely each candidate is picked. Mirrors [`Picker::pick`](crate::Picker::pick): the
//! sticky endpoint, else the load balancer's choice, else a replacement for an endpoint that is down or
//! excluded.

use std::sync::Arc;
use std::time::Instant;

use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;
use crate::pick_context::PickContext;

/// Returns the probability of each endpoint of `set`, in order; `None` if the load balancer cannot
/// compute it.
pub(super) fn probabilities(
    context: &PickContext,
    call: &RoutingCall<'_>,
    set: &Candidates<'_>,
    instant: Instant,
) -> Option<Vec<f64>> {
    let first = set.get(0)?;
    if set.len() == 1 {
        return Some(vec![1.0]);
    }
    let is_usable = |endpoint: &Arc<Endpoint>| endpoint.accepts_call(&call.method, instant);
    let sticky = first.url().method_flag_or(&call.method, "sticky", false);
    if sticky && let Some(sticky_endpoint) = context.sticky.find_in(set).filter(is_usable) {
        let share = |endpoint: &Arc<Endpoint>| {
            if Arc::ptr_eq(endpoint, &sticky_endpoint) {
                1.0
            } else {
                0.0
            }
        };
        return Some(set.iter().map(share).collect());
    }
    let balance = context.balancer_for(call, first.url());
    let shares = balance.shares(call, set)?;
    // Calls avoid unusable endpoints if there is a usable one, else those that are down if one is up.
    let mut eligible_set = set.filtered(is_usable);
    if eligible_set.is_empty() {
        eligible_set = set.filtered(|endpoint| endpoint.is_available());
    }
    if eligible_set.is_empty() || eligible_set.len() == set.len() {
        return Some(shares);
    }
    let mut eligible = eligible_set.iter().peekable();
    let is_eligible = |endpoint| eligible.next_if(|next| Arc::ptr_eq(next, endpoint)).is_some();
    let eligible_flags: Vec<bool> = set.iter().map(is_eligible).collect();
    let mut replacement_shares = balance.shares(call, &eligible_set)?.into_iter();
    let excluded_share: f64 = shares
        .iter()
        .zip(&eligible_flags)
        .filter(|(_, eligible)| !**eligible)
        .map(|(share, _)| share)
        .sum();
    let share = |(share, eligible): (f64, &bool)| match eligible {
        true => Some(share + excluded_share * replacement_shares.next()?),
        false => Some(0.0),
    };
    shares.into_iter().zip(&eligible_flags).map(share).collect()
}
