//! Load balancers, which select one of the endpoints that remain after routing. To add one, add a file
//! and a row in [`LOAD_BALANCES`].

mod adaptive;
mod candidate_statistics;
mod consistent_hash;
mod least;
mod least_active;
mod load_balancers;
mod p2c;
mod pair_shares;
mod random;
mod round_robin;
mod shortest_response;
mod weighted_sampler;

use std::sync::Arc;

pub use self::adaptive::AdaptiveLoadBalance;
pub(crate) use self::adaptive::{record_reported_load, with_load_request};
pub use self::consistent_hash::ConsistentHashLoadBalance;
pub use self::least_active::LeastActiveLoadBalance;
pub use self::load_balancers::LoadBalancers;
pub use self::p2c::P2cLoadBalance;
pub use self::random::RandomLoadBalance;
pub use self::round_robin::RoundRobinLoadBalance;
pub use self::shortest_response::ShortestResponseLoadBalance;
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;

/// A load balancing strategy (`org.apache.dubbo.rpc.cluster.LoadBalance`).
pub trait LoadBalance: Send + Sync + 'static {
    /// Selects one of the candidates. Returns `None` only if there are no candidates. [`RoutingCall::random`]
    /// must be the only source of randomness.
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>>;

    /// Selection probability of each candidate for such a call, in order. `None` if it cannot be
    /// calculated. Does not change any state.
    fn shares(&self, _call: &RoutingCall<'_>, _candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        None
    }
}

/// Creates a load balancer. Each reference has its own.
pub type LoadBalanceFactory = fn() -> Arc<dyn LoadBalance>;

/// All built-in load balancers with their configuration names.
pub const LOAD_BALANCES: &[(&str, LoadBalanceFactory)] = &[
    ("random", || Arc::new(RandomLoadBalance)),
    ("roundrobin", || Arc::new(RoundRobinLoadBalance::default())),
    ("leastactive", || Arc::new(LeastActiveLoadBalance)),
    ("shortestresponse", || Arc::new(ShortestResponseLoadBalance::default())),
    ("consistenthash", || Arc::new(ConsistentHashLoadBalance::default())),
    ("adaptive", || Arc::new(AdaptiveLoadBalance)),
    ("p2c", || Arc::new(P2cLoadBalance)),
];

/// Names of dubbo-go for the same or equivalent strategies.
pub const ALIASES: &[(&str, &str)] = &[
    ("consistenthashing", "consistenthash"),
    ("interleavedweightedroundrobin", "roundrobin"),
    ("aliasmethod", "random"),
];

/// The default load balancer.
pub const DEFAULT_LOAD_BALANCE: &str = "random";

#[cfg(test)]
mod tests;
