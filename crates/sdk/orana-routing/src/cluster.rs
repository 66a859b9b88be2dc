//! Cluster strategies: how a call is sent to providers and how failures are handled. One file and one
//! row in [`CLUSTERS`] for each.
//!
//! [`MultiRegistryInvoker`] combines references of several registries, and [`MockClusterInvoker`] wraps one
//! reference. They are invokers, not strategies.

mod available;
mod broadcast;
pub(crate) mod failback;
mod failfast;
pub(crate) mod failover;
mod failsafe;
mod forking;
mod mergeable;
mod mock;
mod multi_registry;
mod preferred_registry;
pub(crate) mod retry;
mod setting_check;
mod zone_aware;

use std::sync::Arc;

use orana_core::{Invocation, ReplyFuture, ServiceUrl};

pub use self::available::AvailableCluster;
pub use self::broadcast::BroadcastCluster;
pub use self::failback::FailbackCluster;
pub use self::failfast::FailfastCluster;
pub use self::failover::FailoverCluster;
pub use self::failsafe::FailsafeCluster;
pub use self::forking::ForkingCluster;
pub use self::mergeable::{MergeableCluster, MergerFactory, NoMergers, ResultMerger};
pub use self::mock::{MockAction, MockAnswers, MockClusterInvoker, MockRule, MockValue};
pub use self::multi_registry::{MultiRegistryInvoker, RegistryReference, RegistrySelector};
pub use self::preferred_registry::{preferred_registry, select_by_preference};
pub use self::setting_check::check_setting;
pub use self::zone_aware::{registry_shares, select_by_zone};
use crate::picker::Picker;

/// A cluster strategy (`org.apache.dubbo.rpc.cluster.Cluster`).
pub trait Cluster: Send + Sync + 'static {
    /// Performs `invocation` with endpoints from `picker`.
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a>;
}

/// What strategies are created with.
pub struct ClusterContext<'a> {
    /// The consumer URL when the reference is created. Settings that are read here do not change later,
    /// as in Dubbo.
    pub consumer: &'a ServiceUrl,
    /// Merges the results of several groups.
    pub mergers: Arc<dyn MergerFactory>,
}

/// Creates a strategy. Each reference has its own instance.
pub type ClusterFactory = fn(&ClusterContext<'_>) -> Box<dyn Cluster>;

/// All strategies by their name in the configuration.
pub const CLUSTERS: &[(&str, ClusterFactory)] = &[
    ("failover", |context| Box::new(FailoverCluster::new(context.consumer))),
    ("failfast", |_| Box::new(FailfastCluster)),
    ("failsafe", |_| Box::new(FailsafeCluster)),
    ("failback", |context| Box::new(FailbackCluster::new(context.consumer))),
    ("forking", |_| Box::new(ForkingCluster)),
    ("broadcast", |_| Box::new(BroadcastCluster)),
    ("available", |_| Box::new(AvailableCluster)),
    ("mergeable", |context| {
        Box::new(MergeableCluster::new(Arc::clone(&context.mergers)))
    }),
];

/// The default strategy.
pub const DEFAULT: &str = "failover";

/// Creates the strategy with this name; `None` if the name is unknown.
pub fn create(name: &str, context: &ClusterContext<'_>) -> Option<Box<dyn Cluster>> {
    let (_, factory) = CLUSTERS.iter().find(|(known, _)| *known == name)?;
    Some(factory(context))
}

#[cfg(test)]
mod tests;
