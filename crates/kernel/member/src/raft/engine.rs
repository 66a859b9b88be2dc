//! Starts the Raft engine, passes entries to it and reports its status.
//!
//! A single member is a cluster of one and runs the complete engine.

mod members;

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::{Instant as _, WatchReceiver};
use openraft::errors::Fatal;
use openraft::impls::ProgressResponder;
use openraft::raft::TransferLeaderRequest;
use openraft::{Config, Raft, RaftMetrics, ReadPolicy, ServerState, SnapshotPolicy};
use parking_lot::{Mutex, RwLock};
use serde::Serialize;
use tokio::sync::watch;

use super::network::RaftService;
use super::running_engine::{EngineContext, RunningEngine};
use super::state_machine::{StateMachine, current_snapshot};
use super::{BatchOrigin, CommandEntry, TypeConfig};
use crate::error::{EngineError, LeaderError, StartError};
use crate::peer::{CallError, CallResult, ConnectionPurpose, MemberId, PeerLinks};
use crate::replica::Replica;
use crate::start_progress::StartProgress;
use crate::store::{DurableContent, MemberStore, StoreError};

/// Delay between two attempts to replace a lost leader. Each is drawn at random.
const CAMPAIGN_DELAY_MS: std::ops::Range<u64> = 15..40;
/// Time after which a member stops replacing a lost leader at once.
const MAX_CAMPAIGN: Duration = Duration::from_secs(3);
/// The longest time without an answer of a quorum after which a leader still trusts its clock.
const MAX_QUORUM_SILENCE: Duration = Duration::from_millis(500);

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The Raft engine of a member. After a failed write it ends, and can be started again on the same data.
pub(crate) struct RaftEngine {
    context: EngineContext,
    running: RwLock<RunningEngine>,
    /// Set if the engine has ended because of a bug.
    fault: watch::Sender<Option<EngineError>>,
}

/// The leader, as this member knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Leadership {
    #[default]
    Unknown,
    /// This member leads.
    Own { term: u64 },
    /// Another member leads.
    Other { leader: MemberId, term: u64 },
}

/// Status of the engine. The indexes are 0 if there is no such entry.
pub(crate) struct EngineStatus {
    pub(crate) member: MemberId,
    pub(crate) role: &'static str,
    pub(crate) term: u64,
    pub(crate) last_log: u64,
    pub(crate) last_applied: u64,
    pub(crate) last_snapshot: u64,
    pub(crate) last_purged: u64,
    /// Number of committed entries that this member has not applied, as far as it knows.
    pub(crate) lag: u64,
    /// `None` while this member does not lead.
    pub(crate) leading_for: Option<Duration>,
}

impl Leadership {
    pub(crate) fn is_known(self) -> bool {
        self != Leadership::Unknown
    }

    pub(crate) fn is_own(self) -> bool {
        matches!(self, Leadership::Own { .. })
    }
}

impl RaftEngine {
    /// Opens the log and starts the engine. `replica` was restored from the current snapshot.
    pub(crate) async fn start(
        member: MemberId,
        store: Arc<MemberStore>,
        replica: Arc<Replica>,
        links: Arc<PeerLinks>,
    ) -> Result<RaftEngine, StartError> {
        let applied = current_snapshot(&store)?.map(|snapshot| snapshot.meta);
        let context = EngineContext {
            member,
            replica,
            links,
            applied: Arc::new(Mutex::new(applied.unwrap_or_default())),
            durable_batch: watch::Sender::default(),
            leadership: watch::Sender::default(),
            leading_since: Arc::default(),
            has_other_members: Arc::default(),
        };
        Ok(RaftEngine {
            running: RwLock::new(context.start(store).await?),
            context,
            fault: watch::Sender::default(),
        })
    }

    /// Starts a new engine after the previous one has ended and its store was closed.
    pub(crate) async fn restart(&self, store: Arc<MemberStore>) -> Result<(), StartError> {
        self.context.complete(store.clone()).await?;
        let started = self.context.start(store).await?;
        *self.running.write() = started;
        Ok(())
    }

    fn raft(&self) -> Raft<TypeConfig, StateMachine> {
        self.running.read().raft.clone()
    }

    fn service(&self) -> Result<Arc<RaftService>, StoreError> {
        self.running.read().service.clone().ok_or(StoreError::Closed)
    }

    /// The store. Must not be kept, because it can only be opened again after all have dropped it.
    ///
    /// # Errors
    /// It is closed, because a write has failed.
    pub(crate) fn store(&self) -> Result<Arc<MemberStore>, StoreError> {
        Ok(self.service()?.store.clone())
    }

    /// The engine has ended because of its store. If it led, another member takes over the leadership.
    pub(crate) async fn resign(&self) {
        self.context.resign(self.metrics()).await;
    }

    /// Closes the store after the engine has ended. Returns what must still exist when it is opened again, or
    /// `None` if it was closed before.
    pub(crate) async fn close_store(&self) -> Option<DurableContent> {
        let (observer, service) = {
            let mut running = self.running.write();
            (running.observer.take(), running.service.take())
        };
        if let Some(observer) = observer {
            observer.abort();
            // Otherwise it could still publish the previous leader.
            let _ = observer.await;
        }
        self.context.forget_leader();
        let store = service?.store.clone();
        Some(store.close().await)
    }

    /// Starts an election without waiting for a timeout. For the only voter.
    pub(crate) async fn elect(&self) -> Result<(), StartError> {
        self.raft().trigger().elect(false).await.map_err(start_error)
    }

    /// Stops the clock of the engine. It is for heartbeats and elections, and would wake an idle cluster of
    /// one 20 times per second.
    pub(crate) fn stop_clock(&self) {
        self.raft().runtime_config().tick(false);
    }

    /// Sets whether this member starts elections. It votes in either case.
    pub(crate) fn set_may_campaign(&self, may_campaign: bool) {
        self.raft().runtime_config().elect(may_campaign);
    }

    /// Waits until there is a leader and this member has applied the log up to `index`, or the whole log.
    pub(crate) async fn wait_until_ready(
        &self,
        index: Option<u64>,
        progress: &watch::Sender<StartProgress>,
    ) -> Result<(), StartError> {
        let mut metrics = self.raft().metrics();
        let started = Instant::now();
        let mut last_logged = Instant::now();
        loop {
            {
                let now = metrics.borrow_watched();
                now.running_state.clone().map_err(start_error)?;
                let applied = now.last_applied.map(|id| id.index);
                let last = index.or(now.last_log_index);
                if now.current_leader.is_some() && applied.is_some() && applied >= last {
                    return Ok(());
                }
                let state = StartProgress::ApplyingLog {
                    applied: applied.unwrap_or(0),
                    last: last.unwrap_or(0),
                };
                progress.send_replace(state.clone());
                if last_logged.elapsed() > Duration::from_secs(1) {
                    last_logged = Instant::now();
                    tracing::info!(seconds = started.elapsed().as_secs(), "still starting: {state}");
                }
            }
            metrics.changed().await.map_err(start_error)?;
        }
    }

    /// Passes an entry to the engine of the leader. Entries are applied in the order of these calls. The
    /// returned future has the reason if the entry was rejected.
    pub(crate) async fn propose(&self, entry: CommandEntry) -> BoxFuture<Result<(), CallError>> {
        let (responder, outcome) = ProgressResponder::complete_only();
        if let Err(error) = self.raft().client_write_ff(entry, Some(responder)).await {
            return Box::pin(std::future::ready(Err(CallError::internal(error))));
        }
        Box::pin(async move {
            match outcome.await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(error)) => Err(CallError::internal(error)),
                Err(_) => Err(CallError::Stopped),
            }
        })
    }

    /// Sends a batch to the leader. The leader receives batches in the order of these calls.
    pub(crate) async fn forward(
        &self,
        leader: MemberId,
        request: &impl Serialize,
    ) -> BoxFuture<Result<(), LeaderError>> {
        let sent = async {
            let body = postcard::to_vec(request).map_err(CallError::invalid_message)?;
            let connection = self.context.links.connected(leader, ConnectionPurpose::Log)?;
            connection.send(super::method::PROPOSE, body).await
        };
        match sent.await {
            Ok(response) => Box::pin(async move { response.await.map(drop).map_err(LeaderError::Peer) }),
            Err(error) => Box::pin(std::future::ready(Err(LeaderError::Peer(error)))),
        }
    }

    /// Executes a call of the engine of another member.
    pub(crate) async fn call(&self, method: u8, body: Vec<u8>) -> CallResult {
        let service = self.service().map_err(CallError::storage)?;
        service.call(method, body).await
    }

    /// The latest batch in the log of this member that is durable.
    pub(crate) fn durable_batch(&self) -> watch::Receiver<Option<BatchOrigin>> {
        self.context.durable_batch.subscribe()
    }

    /// Follows the leader.
    pub(crate) fn leadership(&self) -> watch::Receiver<Leadership> {
        self.context.leadership.subscribe()
    }

    /// The leader, as this member knows it now.
    pub(crate) fn leader(&self) -> Leadership {
        *self.context.leadership.borrow()
    }

    /// Whether this member leads and a quorum has answered lately.
    pub(crate) fn has_quorum(&self) -> bool {
        self.quorum_age().is_some()
    }

    /// The time since a quorum has last answered this leader. `None` if it does not lead, or that is too long ago.
    pub(crate) fn quorum_age(&self) -> Option<Duration> {
        let metrics = self.metrics();
        if metrics.state != ServerState::Leader {
            return None;
        }
        if metrics.membership_config.membership().voter_ids().count() == 1 {
            return Some(Duration::ZERO);
        }
        let age = metrics.last_quorum_acked?.into_inner().elapsed();
        (age < MAX_QUORUM_SILENCE).then_some(age)
    }

    /// Asks a quorum for the index up to which a member must apply the log to see all acknowledged writes.
    /// Only the leader can answer.
    ///
    /// # Errors
    /// The reason for which there is no answer.
    pub(crate) async fn read_index(&self) -> Result<u64, CallError> {
        let linearizer = self.raft().get_read_linearizer(ReadPolicy::ReadIndex).await;
        let linearizer = linearizer.map_err(CallError::internal)?;
        Ok(linearizer.read_log_id().index())
    }

    /// Waits until this member has applied the log up to `index`.
    ///
    /// # Errors
    /// The engine has stopped before.
    pub(crate) async fn wait_for_applied(&self, index: u64) -> Result<(), CallError> {
        let mut metrics = self.raft().metrics();
        while metrics
            .borrow_watched()
            .last_applied
            .is_none_or(|applied| applied.index < index)
        {
            metrics.changed().await.map_err(|_| CallError::Stopped)?;
        }
        Ok(())
    }

    /// The process of the leader is gone. Starts elections until there is another leader, without waiting for
    /// the timeout. The preliminary votes keep a member with an incomplete log from disturbing the others.
    pub(crate) async fn replace_leader(&self, lost: MemberId) {
        let vote = self.metrics().vote;
        let mut leadership = self.leadership();
        let is_lost = |now: &Leadership| matches!(now, Leadership::Other { leader, .. } if *leader == lost);
        // No member has the id 0, so this only ends the time in which votes are rejected.
        let request = TransferLeaderRequest::new(vote, 0, None);
        if !is_lost(&leadership.borrow()) || self.raft().handle_transfer_leader(request).await.is_err() {
            return;
        }
        // Without quorum, the timeouts of the engine are enough.
        let deadline = Instant::now() + MAX_CAMPAIGN;
        while is_lost(&leadership.borrow_and_update()) && Instant::now() < deadline {
            if self.raft().trigger().elect(true).await.is_err() {
                return;
            }
            let random = getrandom::u32().unwrap_or(0);
            let spread = CAMPAIGN_DELAY_MS.end - CAMPAIGN_DELAY_MS.start;
            let delay = CAMPAIGN_DELAY_MS.start + u64::from(random) % spread;
            let _ = tokio::time::timeout(Duration::from_millis(delay), leadership.changed()).await;
        }
    }

    pub(crate) fn status(&self) -> EngineStatus {
        let metrics = self.metrics();
        let index = |id: Option<super::LogId>| id.map_or(0, |id| id.index);
        EngineStatus {
            member: MemberId(metrics.id),
            role: match metrics.state {
                ServerState::Leader => "leader",
                ServerState::Follower => "follower",
                ServerState::Candidate => "candidate",
                ServerState::Learner => "learner",
                ServerState::Shutdown => "shutdown",
            },
            term: metrics.current_term,
            last_log: metrics.last_log_index.unwrap_or(0),
            last_applied: index(metrics.last_applied),
            last_snapshot: index(metrics.snapshot),
            last_purged: index(metrics.purged),
            lag: index(metrics.cluster_committed).saturating_sub(index(metrics.last_applied)),
            leading_for: self.context.leading_since.lock().map(|since| since.elapsed()),
        }
    }

    fn metrics(&self) -> RaftMetrics<TypeConfig> {
        self.raft().metrics().borrow_watched().clone()
    }

    /// Waits until the present engine ends by itself, for example because its log cannot be written.
    pub(crate) async fn wait_for_end(&self) -> EngineError {
        let raft = self.raft();
        // These metrics end with the engine, and rarely change before. The others change several times with
        // each entry, and every change would wake the caller.
        let mut metrics = raft.server_metrics();
        while metrics.changed().await.is_ok() {}
        let state = raft.metrics().borrow_watched().running_state.clone();
        match state {
            // It was shut down. This is not a failure.
            Err(Fatal::Stopped) => std::future::pending().await,
            Err(fatal @ Fatal::StorageError(_)) => EngineError::storage(fatal),
            Err(fatal) => EngineError::internal(fatal),
            Ok(()) => EngineError::internal(Fatal::<TypeConfig>::Panicked),
        }
    }

    /// The engine has ended for a reason that a new one would not repair.
    pub(crate) fn report_fault(&self, reason: EngineError) {
        self.fault.send_replace(Some(reason));
    }

    /// Waits for a bug to stop the engine, and returns its description. The process must end then.
    pub(crate) async fn wait_for_fault(&self) -> EngineError {
        let mut fault = self.fault.subscribe();
        let reported = fault
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|fault| fault.clone());
        match reported {
            Some(reason) => reason,
            None => std::future::pending().await,
        }
    }

    /// Writes a snapshot in the background, unless one is being written.
    pub(crate) async fn trigger_snapshot(&self) {
        if let Err(error) = self.raft().trigger().snapshot().await {
            tracing::warn!(%error, "cannot trigger a snapshot");
        }
    }

    /// Removes the log entries up to `index`. A snapshot must contain them.
    pub(crate) async fn purge_log(&self, index: u64) {
        if let Err(error) = self.raft().trigger().purge_log(index).await {
            tracing::warn!(%error, "cannot trigger a purge of the log");
        }
    }

    pub(crate) async fn shut_down(&self) {
        if let Some(observer) = &self.running.read().observer {
            observer.abort();
        }
        if let Err(error) = self.raft().shutdown().await {
            tracing::warn!(%error, "the raft engine did not shut down cleanly");
        }
    }
}

pub(super) fn config() -> Config {
    Config {
        cluster_name: "orana".into(),
        heartbeat_interval: 100,
        election_timeout_min: 250,
        election_timeout_max: 500,
        // A member whose connections were lost does not disturb the others when it returns.
        enable_pre_vote: Some(true),
        // Writes wait for this delay after a quorum has returned. The default grows to one second.
        backoff: Some("50ms 100ms ...200ms".into()),
        // Each entry is already a batch.
        max_payload_entries: 64,
        // The maintenance task triggers snapshots, by log size and number of entries.
        snapshot_policy: SnapshotPolicy::Never,
        // The maintenance task purges the log, too, up to the previous snapshot.
        max_in_snapshot_log_to_keep: u64::MAX,
        // A leader that restarts may have lost entries that were sent to others before they were durable
        // here. It must not write other entries with the same term and index.
        enable_leader_restore: Some(false),
        // A follower whose disk was restored from an older copy lacks entries that it has acknowledged. The leader logs
        // a warning and sends them again, as any new leader would.
        allow_log_reversion: Some(true),
        ..Config::default()
    }
}

pub(super) fn start_error(error: impl std::fmt::Display) -> StartError {
    StartError::Raft(EngineError::internal(error))
}
