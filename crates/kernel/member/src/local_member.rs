//! The parts of a running member that its handles and tasks share, and the checks that a write passes before it is
//! proposed. `startup.rs` assembles the parts, and none of them refers back to this struct.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::Timestamp;
use orana_state::account_share::Demand;
use orana_state::{Command, CommandOutcome, RejectionReason, State, log_format};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::cluster::ClusterMember;
use crate::cluster::synchronizer::Synchronizer;
use crate::error::{MemberError, SizeViolation, UnknownOutcome};
use crate::health::StateCheck;
use crate::leases::lost_connections::{LossContext, LostConnections};
use crate::limits::disk_reserve::{DiskPriority, DiskReserve};
use crate::limits::state_limit::{StateGuard, counted_in_flight};
use crate::limits::subscription_budget::SubscriptionBudget;
use crate::peer::MemberId;
use crate::proposer::{MAX_COMMAND_BYTES, Proposer, encoded_bytes, lease_in_use, pause_guard};
use crate::provisional::registry::ProvisionalRegistry;
use crate::raft::RaftEngine;
use crate::replica::{Completion, Replica};
use crate::runtime::clock::wall_time;
use crate::runtime::supervisor::{Supervisor, TaskMonitor};
use crate::store::DiskUsage;
use crate::watches::wakeup::PendingWakeups;

/// Status of a member.
#[derive(Clone, Debug)]
pub struct MemberStatus {
    /// The id of this member.
    pub member: MemberId,
    /// `leader`, `follower`, `candidate`, `learner` or `shutdown`.
    pub role: &'static str,
    /// Current Raft term.
    pub term: u64,
    /// Index of the first log entry that was not purged.
    pub first_log: u64,
    /// Index of the last log entry.
    pub last_log: u64,
    /// Index of the last applied log entry.
    pub last_applied: u64,
    /// Index of the last log entry that is part of a snapshot.
    pub last_snapshot: u64,
    /// Number of committed log entries that this member has not applied, as far as it knows.
    pub lag: u64,
    /// Whether a quorum is connected, as far as this member knows.
    pub has_quorum: bool,
    /// Set if this member was removed from its cluster. It serves no clients then. The text tells the operator
    /// what to do.
    pub removal: Option<String>,
    /// How long this member has been the leader. `None` if it is not.
    pub leading_for: Option<Duration>,
    /// Number of requests at this member that wait until it has seen all acknowledged writes.
    pub pending_syncs: usize,
    /// Disk usage.
    pub disk: DiskUsage,
    /// True while writes are rejected because free disk space is below the reserve.
    pub writes_rejected: bool,
    /// Why the disk does not work. The member only answers reads then, and tries again by itself.
    pub disk_failure: Option<String>,
    /// How far the system clock of this host is ahead of the time of the cluster, in milliseconds.
    pub clock_skew_ms: i64,
    /// How the state compares with those of the other members.
    pub state_check: StateCheck,
    /// Time since the start.
    pub uptime: Duration,
}

pub(crate) struct LocalMember {
    /// First, so that the tasks are aborted before the other parts are dropped.
    pub(crate) tasks: MemberTasks,
    pub(crate) replica: Arc<Replica>,
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) raft: Arc<RaftEngine>,
    pub(crate) disk: Arc<DiskReserve>,
    pub(crate) cluster: Arc<ClusterMember>,
    pub(crate) synchronizer: Arc<Synchronizer>,
    pub(crate) lost_connections: LostConnections,
    pub(crate) lost_connection_grace: Duration,
    pub(crate) provisional: ProvisionalRegistry,
    pub(crate) state_guard: StateGuard,
    pub(crate) subscriptions: Arc<SubscriptionBudget>,
    pub(crate) started: Instant,
    /// Whether an earlier process may have served clients in this member's place.
    pub(crate) may_have_had_clients: bool,
}

/// The background tasks of a member, in the order in which they stop.
pub(crate) struct MemberTasks {
    pub(crate) proposer: Supervisor,
    pub(crate) maintenance: Supervisor,
    pub(crate) peer_port: Supervisor,
    /// Runs until the member is dropped, so that late requests still get a response.
    pub(crate) cluster: Supervisor,
    pub(crate) monitor: TaskMonitor,
}

impl MemberTasks {
    pub(crate) fn new() -> MemberTasks {
        let monitor = TaskMonitor::default();
        MemberTasks {
            proposer: Supervisor::new(&monitor),
            maintenance: Supervisor::new(&monitor),
            peer_port: Supervisor::new(&monitor),
            cluster: Supervisor::new(&monitor),
            monitor,
        }
    }
}

impl LocalMember {
    pub(crate) fn status(&self) -> MemberStatus {
        let raft = self.raft.status();
        let health = *self.cluster.health.lock();
        MemberStatus {
            clock_skew_ms: health.clock_skew_ms,
            state_check: health.state_check,
            member: raft.member,
            role: raft.role,
            term: raft.term,
            first_log: raft.last_purged + 1,
            last_log: raft.last_log,
            last_applied: raft.last_applied,
            last_snapshot: raft.last_snapshot,
            lag: raft.lag,
            has_quorum: self.cluster.has_quorum(),
            removal: self.cluster.removal().map(ToString::to_string),
            leading_for: raft.leading_for,
            pending_syncs: self.synchronizer.unanswered(),
            disk: self
                .raft
                .store()
                .map_or_else(|_| DiskUsage::default(), |store| store.disk_usage()),
            writes_rejected: self.disk.is_low(),
            disk_failure: self.disk.failure().map(|failure| failure.to_string()),
            uptime: self.started.elapsed(),
        }
    }

    /// Whether a request that is handled now may have been sent while this process was paused.
    pub(crate) fn has_backlog_from_pause(&self) -> bool {
        self.cluster.pause_guard.lock().has_backlog(Instant::now())
    }

    /// Submits a command and waits for its outcome.
    pub(crate) async fn propose(&self, command: Command) -> Result<CommandOutcome, MemberError> {
        if pause_guard::is_guarded(&command) && self.has_backlog_from_pause() {
            return Err(MemberError::RecentlyPaused);
        }
        let (sender, outcome) = oneshot::channel();
        let completion = Arc::new(OneshotCompletion(Mutex::new(Some(sender))));
        let bytes = 256 + command.data_len();
        self.submit(command, bytes, completion, 0);
        let outcome = outcome.await.unwrap_or(Err(MemberError::Stopping))?;
        match outcome.result {
            // Callers get the same error whether this member or the state has found that the share is used up.
            Err(RejectionReason::ShareExceeded { added }) => Err(MemberError::AccountShareExceeded { added }),
            _ => Ok(outcome),
        }
    }

    pub(crate) fn submit(&self, command: Command, bytes: usize, completion: Arc<dyn Completion>, tag: u64) {
        match self.admit(&command) {
            Ok(needed) => self.proposer.submit(command, bytes.max(needed), completion, tag),
            Err(error) => {
                let mut wakeups = PendingWakeups::default();
                completion.failed(tag, &error, &mut wakeups);
                wakeups.wake_all();
            }
        }
    }

    /// Waits until this member has applied all writes that were acknowledged before the call.
    pub(crate) async fn catch_up(&self) -> Result<(), MemberError> {
        let (sender, outcome) = oneshot::channel();
        let completion = Arc::new(OneshotCompletion(Mutex::new(Some(sender))));
        self.synchronizer.submit(completion, 0);
        outcome.await.unwrap_or(Err(MemberError::Stopping)).map(drop)
    }

    /// Rejects a command that must not be proposed. Otherwise it returns the memory that the command takes.
    pub(crate) fn admit(&self, command: &Command) -> Result<usize, MemberError> {
        if self.cluster.has_lost_quorum() && lease_in_use(&command.action).is_none() {
            return Err(self.explain_missing_quorum());
        }
        let needed = command.needed_log_format();
        if !log_format::is_usable(needed, || self.replica.state.read_recursive().log_format()) {
            return Err(MemberError::OldLogFormat(needed));
        }
        self.admit_size(command, self.replica.memory_bytes(), None)
    }

    /// Rejects a command that is too large by itself, or for a state of `used` bytes. That state is `fork`, or else the
    /// replicated one.
    pub(crate) fn admit_size(&self, command: &Command, used: u64, fork: Option<&State>) -> Result<usize, MemberError> {
        let bytes = encoded_bytes(command);
        if bytes > MAX_COMMAND_BYTES {
            return Err(MemberError::TooLarge(SizeViolation::Bytes {
                bytes,
                limit: MAX_COMMAND_BYTES,
            }));
        }
        if command.is_too_deep() {
            return Err(MemberError::TooLarge(SizeViolation::Depth));
        }
        let bytes = bytes + command.overhead_bytes();
        let in_flight = if fork.is_some() {
            0
        } else {
            self.proposer.outstanding_bytes() as u64
        };
        if self.state_guard.has_room(used + in_flight + bytes as u64) {
            return Ok(bytes);
        }
        let stored_bytes = |path: &str| self.replica.state.read_recursive().data_bytes(path);
        if let Some(growth) = command.growth(stored_bytes) {
            let charged = match fork {
                Some(fork) => fork.charged_bytes(command),
                None => self.replica.state.read_recursive().charged_bytes(command),
            };
            let demand = Demand {
                used: used + counted_in_flight(in_flight, growth.kind, charged.is_some()),
                charged,
                bytes: bytes as u64,
            };
            self.state_guard
                .admit(growth, demand)
                .inspect_err(|error| self.state_guard.log_rejection(error, command))?;
        }
        Ok(bytes)
    }

    /// See [`MemberHandle::expiry_time`](crate::MemberHandle::expiry_time).
    pub(crate) fn expiry_time(&self) -> Timestamp {
        let certain = self.cluster.health.lock().certain_time;
        wall_time().min(certain.unwrap_or(Timestamp::MAX))
    }

    pub(crate) fn loss_context(&self) -> LossContext<'_> {
        let proxy_uptime = self.cluster.health.lock().proxy_uptime;
        LossContext {
            proxy_uptime: proxy_uptime.map(|(since, seen_at)| since..seen_at),
            deadlines: &self.replica.lease_deadlines,
            connections: &self.cluster.connections,
            grace: self.lost_connection_grace,
            has_lost_quorum: self.cluster.has_lost_quorum() || !self.cluster.can_quorum_form(),
        }
    }

    /// Why a client must try another member.
    pub(crate) fn explain_shedding(&self) -> MemberError {
        let unfit = self.cluster.health.lock().unfit;
        unfit.map_or_else(|| self.explain_missing_quorum(), MemberError::Unfit)
    }

    pub(crate) fn explain_missing_quorum(&self) -> MemberError {
        if let Some(removal) = self.cluster.removal() {
            return MemberError::Removed(removal.clone());
        }
        self.disk
            .failure()
            .map_or(MemberError::NoQuorum, MemberError::DiskFailure)
    }

    /// Checks whether the member accepts writes now.
    pub(crate) fn check_writable(&self) -> Result<(), MemberError> {
        if !self.cluster.has_quorum() {
            return Err(self.explain_missing_quorum());
        }
        let used = self.replica.memory_bytes();
        let limit = self.state_guard.max_bytes();
        if used >= limit {
            return Err(MemberError::StateFull { used, limit });
        }
        self.disk.admit(DiskPriority::Ordinary, 0)
    }

    pub(crate) async fn stop(&self, timeout: Duration) {
        self.cluster.hand_over(timeout).await;
        // Signaled first, because closing the queue makes the proposer return.
        self.tasks.proposer.signal_stop();
        self.proposer.close();
        if tokio::time::timeout(timeout, self.tasks.proposer.stop()).await.is_err() {
            tracing::warn!("shutdown timeout reached: some writes were not completed");
            self.proposer.wait_for_permit_expiry().await;
            self.proposer.fail_all(UnknownOutcome::Stopped);
        }
        // Awaited, because disk recovery may be starting a new engine.
        self.tasks.maintenance.stop().await;
        self.tasks.peer_port.signal_stop();
        self.raft.shut_down().await;
    }
}

/// Sends one outcome to one waiting task.
struct OneshotCompletion(Mutex<Option<oneshot::Sender<Result<CommandOutcome, MemberError>>>>);

impl OneshotCompletion {
    fn complete(&self, result: Result<CommandOutcome, MemberError>) {
        if let Some(sender) = self.0.lock().take() {
            // The receiver may be gone. The command takes effect anyway.
            let _ = sender.send(result);
        }
    }
}

impl Completion for OneshotCompletion {
    fn applied(&self, _tag: u64, _state: &State, outcome: CommandOutcome, _wakeups: &mut PendingWakeups) {
        self.complete(Ok(outcome));
    }

    fn failed(&self, _tag: u64, error: &MemberError, _wakeups: &mut PendingWakeups) {
        self.complete(Err(error.clone()));
    }
}
