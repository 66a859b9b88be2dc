//! The state of this feature, and its background work.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use orana_access::{ProtocolKind, Role, StreamLimit};
use orana_accounts::Accounts;
use orana_configs::Configs;
use orana_deployments::Deployments;
use orana_kernel::reuse::{MAX_REUSE_TIME, SharedResults};
use orana_kernel::{Kernel, SystemCaller};
use orana_member::supervisor::Supervisor;
use orana_sites::Sites;
use orana_traffic::Traffic;

use crate::clients::{ClientSurvey, RevisionClock};
use crate::events::DeliveryTracker;
use crate::inventory::{EvaluationCache, HealthCache, ProblemReport, TrendHistory};
use crate::last_changes::LastChanges;
use crate::metric_history::{MetricSamples, ProtocolReport};
use crate::server_problems::ProblemStarts;

/// What the self-check and the overview need to know about the server's settings.
pub struct DiagnosticsSettings {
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

/// The other features. Diagnostics reports on all of them, and none of them depends on it.
#[derive(Clone)]
pub struct Features {
    /// For the self-check, and to tell whether the server is set up.
    pub accounts: Arc<Accounts>,
    /// For the search, and for problems with rules and rollouts.
    pub configs: Arc<Configs>,
    /// For the drains and overrides of an instance.
    pub deployments: Arc<Deployments>,
    /// For a mirror that fails.
    pub migration: Arc<orana_migration::Migration>,
    /// For problems with links.
    pub sites: Arc<Sites>,
    /// For the effect of rules on a service's health, and for call rates.
    pub traffic: Arc<Traffic>,
}

/// Shows what is registered, what has happened, and what needs an operator.
pub struct Diagnostics {
    pub(crate) kernel: Arc<Kernel>,
    pub(crate) features: Features,
    pub(crate) settings: DiagnosticsSettings,
    pub(crate) protocol_load: ProtocolLoad,
    pub(crate) samples: MetricSamples,
    pub(crate) trends: TrendHistory,
    pub(crate) problem_starts: ProblemStarts,
    pub(crate) surveys: SharedResults<ClientSurvey>,
    pub(crate) reports: SharedResults<ProblemReport>,
    pub(crate) revision_clock: RevisionClock,
    pub(crate) evaluations: EvaluationCache,
    pub(crate) health: HealthCache,
    pub(crate) last_changes: Arc<LastChanges>,
    /// Open streams of operator topics in `/v1/events`. Further requests get a 503.
    pub(crate) topic_streams: Arc<StreamLimit>,
}

impl Diagnostics {
    /// Creates the feature, and lets it answer the other members.
    pub fn new(
        kernel: Arc<Kernel>,
        features: Features,
        settings: DiagnosticsSettings,
        protocol_load: ProtocolLoad,
    ) -> Arc<Diagnostics> {
        let diagnostics = Arc::new(Diagnostics {
            kernel,
            features,
            settings,
            protocol_load,
            samples: MetricSamples::new(),
            trends: TrendHistory::new(),
            problem_starts: ProblemStarts::default(),
            surveys: SharedResults::default(),
            reports: SharedResults::default(),
            revision_clock: RevisionClock::default(),
            evaluations: EvaluationCache::default(),
            health: HealthCache::default(),
            last_changes: Arc::default(),
            topic_streams: StreamLimit::new(500),
        });
        diagnostics.answer_members();
        diagnostics
    }

    /// Spawns the tasks that sample metrics and deliveries, watch the members, send webhooks, and clean up.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        let deliveries = Arc::<DeliveryTracker>::default();
        system.member().add_instance_observer(deliveries.clone());
        system.member().add_instance_observer(self.last_changes.clone());
        system.spawn(tasks, "delivery-tracking", &deliveries, DeliveryTracker::run);
        system.spawn(tasks, "revision-clock", self, Diagnostics::run_revision_clock);
        system.spawn(tasks, "mute-expiry", self, Diagnostics::expire_mutes);
        system.spawn(tasks, "trend-history", self, Diagnostics::sample_trends);
        system.spawn(tasks, "webhooks", self, Diagnostics::send_webhooks);
        tasks.spawn_restarting(
            "metric-history",
            self,
            |this| async move { this.sample_metrics().await },
        );
        tasks.spawn_restarting(
            "member-problems",
            self,
            |this| async move { this.watch_members().await },
        );
        tasks.spawn_restarting("health-cache", self, |this| async move {
            loop {
                tokio::time::sleep(MAX_REUSE_TIME).await;
                this.health.prune(Instant::now());
                this.surveys.prune(Instant::now());
                this.reports.prune(Instant::now());
                this.features.accounts.sightings().prune(orana_member::wall_time());
            }
        });
    }
}
