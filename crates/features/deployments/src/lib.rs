//! Takes instances out of service without failing calls, and lets new ones in when they are ready.
//!
//! ```text
//!  drains/                   removes an address from all lists, and says when it is safe to stop
//!  gates/                    holds new instances back until a probe passes
//!  probe_policies.rs         where the health endpoints of a service are
//!  overrides.rs              an operator's weight, metadata and enabled flag
//!  persistent_instances.rs   instances that an operator registers
//!  suspects.rs               instances that self-preservation keeps listed
//! ```
//!
//! It only sets facts in the state, which derives each instance's serving status from them.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod drains;
mod gates;
mod overrides;
mod persistent_instances;
mod policy_subject;
mod probe_policies;
mod routes;
mod suspects;

use std::sync::Arc;
use std::time::Duration;

use orana_catalog::{Instance, Service, ServiceKind};
use orana_kernel::{Kernel, SystemCaller};
use orana_member::supervisor::Supervisor;
use orana_migration::Migration;
use orana_sites::Sites;
use orana_traffic::Traffic;

pub(crate) use drains::{Deregistrations, DrainObservations};
pub use drains::{proven_providers, visible_drains};
pub use gates::{ConsumerProgress, EUREKA_POLL_TIME};
pub use overrides::OverriddenInstance;

/// How long consumers need to use a list that they have received.
#[derive(Clone, Copy, Debug)]
pub struct ApplyTimes {
    /// For Dubbo consumers.
    pub dubbo: Duration,
    /// For all others.
    pub other: Duration,
}

impl ApplyTimes {
    /// The time for the consumers of this instance.
    pub fn of(self, service: &Service, instance: &Instance) -> Duration {
        let is_dubbo = service.kind == ServiceKind::Interface || instance.is_dubbo_application();
        if is_dubbo { self.dubbo } else { self.other }
    }
}

/// Takes instances out of service, and lets new ones in.
pub struct Deployments {
    kernel: Arc<Kernel>,
    sites: Arc<Sites>,
    traffic: Arc<Traffic>,
    migration: Arc<Migration>,
    apply_times: ApplyTimes,
    drains: DrainObservations,
    deregistrations: Arc<Deregistrations>,
}

impl Deployments {
    /// Creates the feature. A drain waits for the consumers of other `sites`, and asks `traffic` whether rules would
    /// leave a consumer without a provider. During a `migration`, it cannot vouch for the consumers on Nacos.
    pub fn new(
        kernel: Arc<Kernel>,
        sites: Arc<Sites>,
        traffic: Arc<Traffic>,
        migration: Arc<Migration>,
        apply_times: ApplyTimes,
    ) -> Arc<Deployments> {
        Arc::new(Deployments {
            kernel,
            sites,
            traffic,
            migration,
            apply_times,
            drains: DrainObservations::default(),
            deregistrations: Arc::default(),
        })
    }

    /// How long consumers need to use a list that they have received.
    pub fn apply_times(&self) -> ApplyTimes {
        self.apply_times
    }

    /// Spawns the tasks that follow and end drains, report on the drains of other sites, and open readiness gates.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        system.member().add_instance_observer(self.deregistrations.clone());
        system.spawn(tasks, "drains", self, Deployments::follow_drains);
        system.spawn(tasks, "site-drain-reports", self, Deployments::report_to_sites);
        system.spawn(tasks, "readiness-gates", self, Deployments::open_gates);
    }
}
