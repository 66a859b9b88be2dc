//! The parts that all operations share, and their background work.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use orana_access::{AccessControl, ProtocolKind, Role};
use orana_accounts::Accounts;
use orana_catalog::Catalog;
use orana_configs::Configs;
use orana_deployments::Deployments;
use orana_kernel::reuse::MAX_REUSE_TIME;
use orana_kernel::{Kernel, SystemCaller};
use orana_member::MemberHandle;
use orana_member::supervisor::Supervisor;
use orana_sites::Sites;
use orana_traffic::Traffic;

use crate::clients::{RevisionClock, SurveyCache};
use crate::events::DeliveryTracker;
use crate::inventory::{EvaluationCache, HealthCache, TrendHistory};
use crate::last_changes::LastChanges;
use crate::limits::OperationLimits;
use crate::metric_history::{ProtocolReport, SampleRing};
use crate::server_problems::ProblemStarts;

/// The settings of the operations.
pub struct OperationsConfig {
    /// The ports for clients.
    pub ports: Vec<ClientPort>,
    /// The address of the monitor service.
    pub monitor: Option<SocketAddr>,
}

/// A port for clients, for the self-check.
pub struct ClientPort {
    /// Its protocol.
    pub protocol: ProtocolKind,
    /// Its address.
    pub address: SocketAddr,
    /// Whether clients can use TLS.
    pub has_tls: bool,
    /// The role of a client without an account.
    pub anonymous: Option<Role>,
}

/// Returns the connections, requests and delays of the protocol adapters of this member.
pub type ProtocolLoad = Box<dyn Fn() -> ProtocolReport + Send + Sync>;

/// The operations of one member. Each takes the caller and a request of `orana-api`, and returns its response
/// or the problem for the client.
pub struct Operations {
    /// TEMPORARY
    pub kernel: Arc<Kernel>,
    pub(crate) sites: Arc<Sites>,
    /// TEMPORARY
    pub traffic: Arc<Traffic>,
    /// TEMPORARY
    pub configs: Arc<Configs>,
    pub(crate) deployments: Arc<Deployments>,
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) member: MemberHandle,
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) config: OperationsConfig,
    pub(crate) protocol_load: ProtocolLoad,
    pub(crate) samples: SampleRing,
    pub(crate) trends: TrendHistory,
    pub(crate) problem_starts: ProblemStarts,
    pub(crate) deliveries: Arc<DeliveryTracker>,
    pub(crate) surveys: SurveyCache,
    pub(crate) revision_clock: RevisionClock,
    pub(crate) evaluations: EvaluationCache,
    pub(crate) health: HealthCache,
    pub(crate) last_changes: Arc<LastChanges>,
    pub(crate) limits: OperationLimits,
}

impl Operations {
    /// The caller must start the background tasks with [`Operations::spawn_tasks`].
    pub fn new(
        kernel: Arc<Kernel>,
        sites: Arc<Sites>,
        traffic: Arc<Traffic>,
        configs: Arc<Configs>,
        deployments: Arc<Deployments>,
        accounts: Arc<Accounts>,
        catalog: Arc<Catalog>,
        access: Arc<AccessControl>,
        config: OperationsConfig,
        protocol_load: ProtocolLoad,
    ) -> Arc<Operations> {
        let operations = Arc::new(Operations {
            member: catalog.member().clone(),
            samples: SampleRing::default(),
            trends: TrendHistory::default(),
            problem_starts: ProblemStarts::default(),
            deliveries: Arc::default(),
            surveys: SurveyCache::default(),
            revision_clock: RevisionClock::default(),
            evaluations: EvaluationCache::default(),
            health: HealthCache::default(),
            last_changes: Arc::default(),
            limits: OperationLimits::default(),
            kernel,
            sites,
            traffic,
            configs,
            deployments,
            accounts,
            catalog,
            access,
            config,
            protocol_load,
        });
        operations.answer_members();
        operations.member.add_instance_observer(operations.deliveries.clone());

        operations.member.add_instance_observer(operations.last_changes.clone());
        operations
    }

    /// Spawns the tasks that write events and statistics, expire drains and temporary changes, and sync other sites.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        system.spawn(tasks, "delivery-tracking", &self.deliveries, DeliveryTracker::run);
        system.spawn(tasks, "revision-clock", self, Operations::run_revision_clock);
        system.spawn(tasks, "mute-expiry", self, Operations::expire_mutes);
        tasks.spawn_restarting("metric-history", self, |operations| async move {
            operations.sample_metrics().await;
        });
        system.spawn(tasks, "trend-history", self, Operations::sample_trends);
        tasks.spawn_restarting("member-problems", self, |operations| async move {
            operations.watch_members().await;
        });
        tasks.spawn_restarting("health-cache", self, |operations| async move {
            loop {
                tokio::time::sleep(MAX_REUSE_TIME).await;
                operations.health.prune(Instant::now());
                operations.surveys.prune(Instant::now());
            }
        });
        system.spawn(tasks, "webhooks", self, Operations::send_webhooks);
    }
}
