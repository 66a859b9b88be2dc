//! Routers: each one removes candidates of a call by a rule. One file for each router; a directory has a
//! chain of them.
//!
//! ```text
//!   endpoints that serve the method ─▶ Router ─▶ Router ─▶ … ─▶ remaining endpoints
//! ```
//!
//! For explanations, each router reports what it removed, and by which rule and line.

mod chain;
mod condition;
mod inactive_rule;
mod mock;
mod pattern;
mod report;
mod tag;

use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::route_key::RouteKey;

pub use chain::RouterChain;
pub use condition::ConditionRouter;
pub use inactive_rule::InactiveRule;
pub use mock::MockSelector;
pub use report::{ExplainStage, RouteReport};
pub use tag::TagRouter;

/// A routing rule (`org.apache.dubbo.rpc.cluster.router.state.StateRouter`).
///
/// A router only removes candidates. Its result may depend on the call, the consumer and the list, but
/// on nothing else that changes: a changed rule is a new router.
pub trait Router: Send + Sync + 'static {
    /// The name in explanations: `condition`, `tag`, …
    fn name(&self) -> &str;

    /// Appends the call attributes that the router uses. The result of [`Router::route`] is cached for
    /// calls with the same key, consumer and list. A router that ignores the call appends nothing.
    ///
    /// The default turns the cache off, so the routers run for each call.
    fn route_key(&self, _call: &RoutingCall<'_>, key: &mut RouteKey) {
        key.disable_caching();
    }

    /// Returns the candidates of `set` that are left, and records in `report` which part of a rule removed
    /// the others.
    ///
    /// # Errors
    /// The reason why the router cannot decide. It is logged, and the router is skipped for this call.
    fn route<'l>(
        &self,
        call: &RoutingCall<'_>,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String>;
}

/// The result of a router.
#[derive(Clone, Debug)]
pub enum RouterOutput<'l> {
    /// The remaining candidates.
    Set(Candidates<'l>),
    /// Several sets with weights. Each call uses one of them at random, in proportion to the weights. No
    /// provider is left if there is no set or all weights are 0.
    Shares(Vec<(u32, Candidates<'l>)>),
}
