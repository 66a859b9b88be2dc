//! The parts that all operations share, and their background work.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::{AccessControl, Caller, ProtocolKind, Role};
use orana_api::timeline::MemberEventKind;
use orana_api::{ListRequest, ProblemCode};
use orana_catalog::Catalog;
use orana_core::Secret;
use orana_kernel::events::EventLog;
use orana_kernel::paging::PageSelector;
use orana_kernel::reuse::MAX_REUSE_TIME;
use orana_member::panic_policy::spawn_blocking;
use orana_member::supervisor::Supervisor;
use orana_member::{MemberHandle, wall_time};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{CommandAction, RecordWrite, RejectionReason, Zxid};
use orana_transport::{ApiError, ApiResult};
use tokio::sync::watch;

use crate::clients::{RevisionClock, SurveyCache};
use crate::configs::ConfigTableCache;
use crate::deployments::{Deregistrations, DrainObservations};
use crate::events::{DeliveryLog, MemberLog, Standing};
use crate::inventory::{EvaluationCache, HealthCache, TrendHistory};
use crate::last_changes::LastChanges;
use crate::limits::OperationLimits;
use crate::metric_history::{ProtocolReport, SampleRing};
use crate::server_problems::ProblemStarts;
use crate::sites::{FollowerContacts, SiteLinks};
use crate::traffic::rules::RuleCache;
use crate::traffic::{RateCache, SeriesStore};

/// How often the event log is asked whether it has enough to write.
const EVENTS_INTERVAL: Duration = Duration::from_millis(50);

/// The settings of the operations.
pub struct OperationsConfig {
    /// The data directory.
    pub directory: PathBuf,
    /// The ports for clients.
    pub ports: Vec<ClientPort>,
    /// The time that a Dubbo consumer needs to use a list that it has read.
    pub dubbo_apply_time: Duration,
    /// The same for all other consumers.
    pub plain_apply_time: Duration,
    /// The maximum size of the event log on disk.
    pub event_log_bytes: usize,
    /// The address of the monitor service.
    pub monitor: Option<SocketAddr>,
    /// The base URL of a Prometheus server with the metrics of Dubbo 3.
    pub prometheus: Option<Secret>,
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
    pub(crate) member: MemberHandle,
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) config: OperationsConfig,
    pub(crate) protocol_load: ProtocolLoad,
    pub(crate) samples: SampleRing,
    pub(crate) trends: TrendHistory,
    pub(crate) problem_starts: ProblemStarts,
    pub(crate) sites: SiteLinks,
    pub(crate) event_log: Arc<EventLog>,
    pub(crate) member_log: MemberLog,
    pub(crate) deliveries: Arc<DeliveryLog>,
    pub(crate) surveys: SurveyCache,
    pub(crate) revision_clock: RevisionClock,
    pub(crate) statistics: SeriesStore,
    pub(crate) drains: DrainObservations,
    pub(crate) deregistrations: Arc<Deregistrations>,
    pub(crate) followers: FollowerContacts,
    pub(crate) evaluations: EvaluationCache,
    pub(crate) health: HealthCache,
    pub(crate) rules: RuleCache,
    pub(crate) config_tables: ConfigTableCache,
    pub(crate) rates: RateCache,
    pub(crate) last_changes: Arc<LastChanges>,
    pub(crate) limits: OperationLimits,
    pub(crate) stopping: watch::Receiver<bool>,
}

impl Operations {
    /// The caller must start the background tasks with [`Operations::spawn_tasks`].
    pub fn new(
        catalog: Arc<Catalog>,
        access: Arc<AccessControl>,
        config: OperationsConfig,
        protocol_load: ProtocolLoad,
        stopping: watch::Receiver<bool>,
    ) -> Arc<Operations> {
        let events = config.directory.join("events");
        let operations = Arc::new(Operations {
            member: catalog.member().clone(),
            samples: SampleRing::default(),
            trends: TrendHistory::default(),
            problem_starts: ProblemStarts::default(),
            sites: SiteLinks::default(),
            member_log: MemberLog::open(&events),
            deliveries: Arc::new(DeliveryLog::open(&events)),
            event_log: Arc::new(EventLog::new(events, config.event_log_bytes)),
            surveys: SurveyCache::default(),
            revision_clock: RevisionClock::default(),
            statistics: SeriesStore::open(config.directory.join("monitor")),
            drains: DrainObservations::default(),
            deregistrations: Arc::default(),
            followers: FollowerContacts::default(),
            evaluations: EvaluationCache::default(),
            health: HealthCache::default(),
            rules: RuleCache::default(),
            config_tables: ConfigTableCache::default(),
            rates: RateCache::default(),
            last_changes: Arc::default(),
            limits: OperationLimits::default(),
            catalog,
            access,
            config,
            protocol_load,
            stopping,
        });
        operations.answer_members();
        operations.member.add_instance_observer(operations.event_log.clone());
        operations.member.add_instance_observer(operations.deliveries.clone());
        operations
            .member
            .add_instance_observer(operations.deregistrations.clone());
        operations.member.add_instance_observer(operations.last_changes.clone());
        operations.offer_setup();
        operations
    }

    /// Spawns the tasks that write events and statistics, expire drains and temporary changes, and sync other sites.
    pub fn spawn_tasks(self: &Arc<Self>, tasks: &Supervisor) {
        tasks.spawn_restarting("event-log", self, |operations| async move {
            operations.write_events().await;
        });
        tasks.spawn_restarting("change-expiry", self, |operations| async move {
            operations.expire().await;
        });
        tasks.spawn_restarting("site-links", self, |operations| async move {
            operations.follow_sites().await;
        });
        tasks.spawn_restarting("site-drain-reports", self, |operations| async move {
            operations.report_to_sites().await;
        });
        tasks.spawn_restarting("metric-history", self, |operations| async move {
            operations.sample_metrics().await;
        });
        tasks.spawn_restarting("trend-history", self, |operations| async move {
            operations.sample_trends().await;
        });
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
        tasks.spawn_restarting("webhooks", self, |operations| async move {
            operations.send_webhooks().await;
        });
        tasks.spawn_restarting("rollouts", self, |operations| async move {
            operations.drive_rollouts().await;
        });
        tasks.spawn_restarting("readiness-gates", self, |operations| async move {
            operations.open_gates().await;
        });
        tasks.spawn_graceful("shutdown-flush", self.clone().flush_at_shutdown());
    }

    async fn flush_at_shutdown(self: Arc<Self>) {
        self.stopped().await;
        let saved = self.blocking(|operations| {
            operations.event_log.flush();
            operations.member_log.record(&[MemberEventKind::Stopped], wall_time());
            operations.statistics.save();
            Ok(())
        });
        if let Err(error) = saved.await {
            tracing::warn!(%error, "cannot save the event log and the statistics; their latest entries are lost");
        }
    }

    /// Completes when the server stops.
    pub async fn stopped(&self) {
        // An error means that the server has stopped, too.
        let _ = self.stopping.clone().wait_for(|stopping| *stopping).await;
    }

    /// The number of the latest command that this member has applied.
    pub fn revision(&self) -> i64 {
        self.catalog.revision()
    }

    /// Must precede each operation, so that a change is decided on the latest state, also at a follower.
    ///
    /// # Errors
    /// If this member was removed from its cluster, or cannot catch up.
    pub async fn prepare_request(&self, is_change: bool) -> ApiResult<()> {
        if let Some(removal) = self.member.removal() {
            return Err(ApiError::new(ProblemCode::Unavailable, removal));
        }
        if is_change && self.member.has_other_members() && self.member.has_quorum() {
            self.member.catch_up().await?;
        }
        Ok(())
    }

    async fn write_events(self: &Arc<Self>) {
        loop {
            let member_events = self.new_member_events();
            let must_flush = self.event_log.is_due(wall_time());
            let must_sample = self.deliveries.is_due(Instant::now());
            if must_flush || must_sample || !member_events.is_empty() {
                let written = self.blocking(move |operations| {
                    if !member_events.is_empty() {
                        operations.member_log.record(&member_events, wall_time());
                    }
                    if must_sample {
                        operations.deliveries.sample(&operations.catalog, &operations.member);
                    }
                    if must_flush {
                        operations.event_log.flush();
                    }
                    Ok(())
                });
                if let Err(error) = written.await {
                    tracing::warn!(%error, "cannot write the event log");
                }
            }
            tokio::time::sleep(EVENTS_INTERVAL).await;
        }
    }

    fn new_member_events(&self) -> Vec<MemberEventKind> {
        // The record of a clean shutdown has to be the last one.
        if *self.stopping.borrow() {
            return Vec::new();
        }
        let is_in_cluster = self.member.has_other_members();
        let has_quorum = self.member.has_quorum();
        let is_electing = !has_quorum && !self.member.has_lost_quorum();
        self.member_log.observe(Standing {
            is_leader: is_in_cluster && self.member.is_leader(),
            has_quorum: (is_in_cluster && !is_electing).then_some(has_quorum),
        })
    }

    pub(crate) fn pages(&self, request: &impl ListRequest) -> PageSelector {
        PageSelector::new(request.options(), self.revision())
    }

    /// Runs work that takes longer than a task may block its thread.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Operations) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let operations = self.clone();
        spawn_blocking(move || work(&operations))
            .await
            .map_err(ApiError::internal)?
    }

    /// Makes a change in the name of the caller. The inner error is the rejection by the state.
    pub(crate) async fn commit(
        &self,
        caller: &Caller,
        note: AuditNote,
        change: AuditedChange,
    ) -> ApiResult<Result<Zxid, RejectionReason>> {
        let action = CommandAction::Audited(Box::new(AuditedChange {
            note: Some(note),
            ..change
        }));
        self.member.wait_for_capacity().await;
        let outcome = self.member.propose(caller.command(action)).await?;
        Ok(outcome.result.map(|_| outcome.zxid))
    }
}

/// A change of records only.
pub(crate) fn record_change(records: impl Into<Vec<RecordWrite>>) -> AuditedChange {
    AuditedChange {
        records: records.into(),
        ..AuditedChange::default()
    }
}
