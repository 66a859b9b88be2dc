//! Applies log entries to the state of this member and reports the outcomes. This module defines the order
//! that clients see: while a command is applied, the state is locked exclusively. Its events are queued,
//! then its submitter gets the outcome, then the next command is applied.
//!
//! ```text
//!  entry ─▶ for each command: apply ─▶ watches ─▶ completion ─▶ lease deadlines    then wake the receivers
//! ```
//!
//! An entry is a unit of writing, not of isolation: readers may see the state between two of its commands.
//! Therefore a long entry is applied in slices.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use orana_core::Timestamp;
use orana_state::{
    Area, Command, CommandAction, CommandEffect, CommandOutcome, EnsembleMember, LeaseId, MemberBatch, RecordWrite,
    Registration, RegistrationOwner, RejectionReason, State,
};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use tokio::sync::watch;

use crate::error::{MemberError, UnknownOutcome};
use crate::health::digests::Checkpoints;
use crate::leases::LeaseDeadlines;
use crate::provisional::recent_actions::RecentActions;
use crate::raft::{BatchOrigin, CommandBatch, CommandEntry};
use crate::recovery::command_position::CommandPosition;
use crate::runtime::blocking::block_in_place;
use crate::timings::WriteTimings;
use crate::watches::WatchRegistry;
use crate::watches::fan_out::FanOutPool;
use crate::watches::wakeup::PendingWakeups;

/// Maximum time for which a slice locks the state, unless a single command takes longer.
pub(crate) const MAX_APPLY_SLICE: Duration = Duration::from_millis(2);
/// Number of commands between two checks of the clock.
const COMMANDS_PER_CLOCK_CHECK: usize = 8;
/// A command that changes more nodes can take long, because each node can have thousands of watchers.
const MAX_NODES_OF_SHORT_COMMAND: usize = 64;
/// How long a task waits for the state lock before it hands its thread's other tasks to another thread.
const MAX_LOCK_WAIT: Duration = Duration::from_millis(20);

/// Receives the outcomes of submitted commands.
pub trait Completion: Send + Sync + 'static {
    /// The command was applied. `state` is the state right after it. Called while the state is locked:
    /// implementations may read the state and queue work, nothing else.
    fn applied(&self, tag: u64, state: &State, outcome: CommandOutcome, wakeups: &mut PendingWakeups);
    /// The command was not applied, or its outcome is unknown ([`MemberError::is_outcome_unknown`]). After a
    /// timeout with an unknown outcome, all further commands with this completion are rejected.
    fn failed(&self, tag: u64, error: &MemberError, wakeups: &mut PendingWakeups);
    /// Whether this is cleanup that no caller waits for or would repeat. Only such commands are resent after a timeout.
    fn is_background(&self) -> bool {
        false
    }
}

/// A completion with the tag that identifies the command to its submitter.
#[derive(Clone)]
pub(crate) struct PendingCompletion {
    pub(crate) completion: Arc<dyn Completion>,
    pub(crate) tag: u64,
    /// The lease that the command grants or claims. The client is already using the lease, so the command waits for
    /// quorum without a timeout.
    pub(crate) lease: Option<LeaseId>,
}

impl PendingCompletion {
    pub(crate) fn can_time_out(&self) -> bool {
        self.lease.is_none()
    }
}

/// Completion of a command whose submitter does not need the outcome.
pub(crate) struct IgnoreOutcome;

impl Completion for IgnoreOutcome {
    fn applied(&self, _tag: u64, _state: &State, _outcome: CommandOutcome, _wakeups: &mut PendingWakeups) {}
    fn failed(&self, _tag: u64, _error: &MemberError, _wakeups: &mut PendingWakeups) {}
    fn is_background(&self) -> bool {
        true
    }
}

pub(crate) struct Replica {
    /// [`State::memory_bytes`], for readers that must not wait for the state.
    memory_bytes: AtomicU64,
    /// The commands that an operator has declared to have no effect.
    pub(crate) skipped: BTreeSet<CommandPosition>,
    /// Set only while a stopped member is examined: the command that is being applied.
    pub(crate) applying: Option<Mutex<Option<CommandPosition>>>,
    pub(crate) state: RwLock<State>,
    pub(crate) watches: Arc<WatchRegistry>,
    pub(crate) lease_deadlines: LeaseDeadlines,
    pub(crate) recent_actions: RecentActions,
    /// Signals that the wall time was corrected backward.
    pub(crate) time_setbacks: watch::Sender<()>,
    pub(crate) checkpoints: Arc<Checkpoints>,
    /// When a snapshot has last replaced the state, which disconnects all clients.
    pub(crate) replaced_at: Mutex<Option<Instant>>,
    /// Locked after `state`.
    pub(crate) instance_observers: RwLock<Vec<Arc<dyn orana_state::InstanceObserver>>>,
    pub(crate) timings: Arc<WriteTimings>,
    fan_out: FanOutPool,
    member_id: u64,
    incarnation: u64,
    pending_batches: Mutex<BTreeMap<u64, PendingBatch>>,
    applied_batches: watch::Sender<AppliedBatches>,
}

/// The submitters of a batch that is not applied yet.
struct PendingBatch {
    since: Instant,
    /// The time for which its oldest command had waited for a batch.
    queued_for: Duration,
    /// Each one belongs to the command at the same position.
    waiters: Vec<PendingCompletion>,
    has_timed_out: bool,
    /// The positions of the commands that the proposer must remove before it resends the batch.
    withdrawn: Vec<usize>,
}

/// The batches of this member that the state has seen.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AppliedBatches {
    /// Number of the next batch. All earlier ones are applied.
    pub(crate) next: u64,
    /// How often a batch was skipped, because an earlier one is missing.
    pub(crate) skipped: u64,
}

impl Replica {
    pub(crate) fn new(
        state: State,
        watches: Arc<WatchRegistry>,
        lease_deadlines: LeaseDeadlines,
        fan_out: FanOutPool,
        member_id: u64,
        incarnation: u64,
    ) -> Replica {
        Replica {
            memory_bytes: AtomicU64::new(state.memory_bytes()),
            skipped: BTreeSet::new(),
            applying: None,
            state: RwLock::new(state),
            recent_actions: RecentActions::default(),
            time_setbacks: watch::Sender::new(()),
            checkpoints: Arc::default(),
            replaced_at: Mutex::default(),
            instance_observers: Default::default(),
            timings: Arc::default(),
            watches,
            lease_deadlines,
            fan_out,
            member_id,
            incarnation,
            pending_batches: Mutex::default(),
            applied_batches: watch::Sender::default(),
        }
    }

    /// A random number that identifies this run of the member.
    pub(crate) fn incarnation(&self) -> u64 {
        self.incarnation
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        self.memory_bytes.load(Ordering::Relaxed)
    }

    /// Locks the state for a task that shares its thread with the engine.
    pub(crate) fn read_state(&self) -> RwLockReadGuard<'_, State> {
        let state = self.state.try_read_for(MAX_LOCK_WAIT);
        state.unwrap_or_else(|| block_in_place(|| self.state.read()))
    }

    fn write_state(&self) -> RwLockWriteGuard<'_, State> {
        let state = self.state.try_write_for(MAX_LOCK_WAIT);
        state.unwrap_or_else(|| block_in_place(|| self.state.write()))
    }

    /// Returns the origin for batch `number` of this member. `waiters` are kept until the batch is applied.
    pub(crate) fn register_batch(
        &self,
        number: u64,
        waiters: Vec<PendingCompletion>,
        queued_for: Duration,
    ) -> BatchOrigin {
        let batch = PendingBatch {
            since: Instant::now(),
            queued_for,
            waiters,
            has_timed_out: false,
            withdrawn: Vec::new(),
        };
        self.pending_batches.lock().insert(number, batch);
        BatchOrigin {
            member_id: self.member_id,
            incarnation: self.incarnation,
            number,
        }
    }

    /// Follows the batches of this member that are applied.
    pub(crate) fn applied_batches(&self) -> watch::Receiver<AppliedBatches> {
        self.applied_batches.subscribe()
    }

    /// The outcome of all batches that are not applied yet is unknown.
    pub(crate) fn fail_batches(&self, error: &MemberError) {
        let pending = std::mem::take(&mut *self.pending_batches.lock());
        fail_completions(pending.into_values().flat_map(|batch| batch.waiters).collect(), error);
    }

    /// Whether a command that can time out has been waiting in a batch since before `cutoff`.
    pub(crate) fn has_late_batch(&self, cutoff: Instant) -> bool {
        self.pending_batches.lock().values().any(|batch| {
            batch.since < cutoff && !batch.has_timed_out && batch.waiters.iter().any(PendingCompletion::can_time_out)
        })
    }

    /// Marks all unapplied batches as timed out, and returns the waiters that must be told.
    pub(crate) fn time_out_batches(&self) -> Vec<PendingCompletion> {
        let mut timed_out = Vec::new();
        let ignored = PendingCompletion {
            completion: Arc::new(IgnoreOutcome),
            tag: 0,
            lease: None,
        };
        for batch in self.pending_batches.lock().values_mut() {
            batch.has_timed_out = true;
            for (position, waiter) in batch.waiters.iter_mut().enumerate() {
                if !waiter.can_time_out() {
                    continue;
                }
                if !waiter.completion.is_background() {
                    batch.withdrawn.push(position);
                }
                timed_out.push(std::mem::replace(waiter, ignored.clone()));
            }
        }
        timed_out
    }

    /// The positions of the commands in batch `number` that have timed out since the last call.
    pub(crate) fn take_withdrawn(&self, number: u64) -> Vec<usize> {
        let mut pending = self.pending_batches.lock();
        pending
            .get_mut(&number)
            .map(|batch| std::mem::take(&mut batch.withdrawn))
            .unwrap_or_default()
    }

    /// Replaces the state with another member's snapshot, and disconnects all clients so that they restore their
    /// watches and see what changed. Returns the previous state, which is slow to free.
    pub(crate) fn replace_state(&self, state: State, now: Instant) -> State {
        let last = state.last_batch(self.member_id);
        let next = last
            .filter(|last| last.incarnation == self.incarnation)
            .map_or(0, |last| last.number + 1);
        let applied: Vec<_> = {
            let mut pending = self.pending_batches.lock();
            let applied = pending.extract_if(..next, |_, _| true);
            applied.flat_map(|(_, batch)| batch.waiters).collect()
        };
        *self.replaced_at.lock() = Some(now);
        let mut wakeups = PendingWakeups::new(self.fan_out.clone());
        let previous = {
            let mut current = self.state.write();
            let previous = std::mem::replace(&mut *current, state);
            self.memory_bytes.store(current.memory_bytes(), Ordering::Relaxed);
            self.recent_actions.clear();
            // The missing log entries may have granted a lease and ended it again.
            for lease in applied.iter().filter_map(|waiter| waiter.lease) {
                if current.lease(lease).is_none() {
                    self.lease_deadlines.remove(lease, &mut wakeups);
                }
            }
            self.lease_deadlines.disconnect_holders(&current, now, &mut wakeups);
            // This is for observers that have no client of their own.
            self.watches.report_all(current.zxid(), &mut wakeups);
            for observer in self.instance_observers.read().iter() {
                observer.state_replaced(current.zxid());
            }
            previous
        };
        wakeups.wake_all();
        let error = MemberError::OutcomeUnknown(UnknownOutcome::InSnapshot);
        fail_completions(applied, &error);
        self.applied_batches
            .send_modify(|applied| applied.next = applied.next.max(next));
        previous
    }

    /// Prepares to apply an entry. The first call of [`EntryApplier::apply_slice`] changes the state.
    pub(crate) fn apply<'r>(&'r self, index: u64, leader: EntryLeader, entry: &'r CommandEntry) -> EntryApplier<'r> {
        EntryApplier {
            replica: self,
            leader,
            unopened: Some((index, entry.at)),
            position: CommandPosition {
                entry: index,
                command: 0,
            },
            batches: Some(&entry.first).into_iter().chain(&entry.others),
            own_batch: None,
            commands: [].iter(),
            waiters: Vec::new().into_iter(),
        }
    }

    /// Tells clients the members of the cluster. `index` is the position of their entry in the log.
    pub(crate) fn publish_members(&self, index: u64, members: &[EnsembleMember], now: Instant) {
        let (mut changes, mut wakeups) = (Vec::new(), PendingWakeups::new(self.fan_out.clone()));
        {
            let mut state = self.write_state();
            state.publish_members(index, members, &mut changes);
            self.watches.dispatch(&state, &changes, now, &mut wakeups);
        }
        wakeups.wake_all();
    }

    /// A skipped command still takes its zxid.
    fn unless_skipped<'c>(&self, position: CommandPosition, command: &'c Command) -> &'c Command {
        static REJECTION: LazyLock<Command> =
            LazyLock::new(|| Command::of_server(CommandAction::Reject(RejectionReason::BadArguments)));
        if let Some(applying) = &self.applying {
            *applying.lock() = Some(position);
        }
        if !self.skipped.contains(&position) {
            return command;
        }
        tracing::warn!(%position, "a command of the log is skipped, as `orana cluster skip` has ordered");
        &REJECTION
    }

    /// Creates the deadline of a new lease before its id is returned to a client, and follows its changes.
    fn track_lease(&self, state: &State, command: &Command, outcome: &CommandOutcome, now: Instant) {
        // A client that has just acquired a lock or resumed its session relies on a full period from now.
        let active = match &command.action {
            CommandAction::Attach { lease, .. } => Some(*lease),
            CommandAction::Write(_) | CommandAction::Multi(_) => command.issuer,
            _ => None,
        };
        if outcome.result.is_ok()
            && let Some(deadline) = active.and_then(|lease| self.lease_deadlines.get(lease))
        {
            deadline.postpone(now);
        }
        match (&command.action, &outcome.result) {
            (
                CommandAction::Grant { period_ms, .. } | CommandAction::GrantWithId { period_ms, .. },
                Ok(CommandEffect::Granted(id)),
            ) => {
                // A deadline that a fork has retained may belong to a suspect.
                let deadline = self.lease_deadlines.insert(*id, *period_ms, now);
                deadline.follow(state, *id, now);
            }
            // Registering again renews the lease, and can change its period.
            (
                CommandAction::Register(Registration {
                    owner:
                        RegistrationOwner::OwnLease { period_ms, .. } | RegistrationOwner::HeartbeatLease { period_ms, .. },
                    ..
                }),
                Ok(CommandEffect::Registered {
                    lease: Some(id),
                    is_new,
                }),
            ) => {
                let deadline = self.lease_deadlines.insert(*id, *period_ms, now);
                deadline.follow(state, *id, now);
                if !is_new {
                    deadline.assume_renewal(now);
                }
            }
            (_, Ok(CommandEffect::SelfPreservation(id))) => {
                let period_ms = state.lease(*id).map_or(0, |lease| lease.period_ms);
                self.lease_deadlines.insert(*id, period_ms, now).follow(state, *id, now);
            }
            (CommandAction::ReportHeartbeatStatus { lease, .. }, Ok(_))
            | (_, Ok(CommandEffect::Disconnected(lease))) => {
                if let Some(deadline) = self.lease_deadlines.get(*lease) {
                    deadline.follow(state, *lease, now);
                }
            }
            _ => {}
        }
    }
}

/// The leader that has written an entry.
#[derive(Clone, Copy)]
pub(crate) struct EntryLeader {
    pub(crate) member: u64,
    pub(crate) term: u64,
}

/// An entry that is applied slice by slice.
pub(crate) struct EntryApplier<'r> {
    replica: &'r Replica,
    leader: EntryLeader,
    /// Index and timestamp of the entry, until they have been passed to the state.
    unopened: Option<(u64, Timestamp)>,
    /// The position of the last command in the entry, counting the commands of skipped batches.
    position: CommandPosition,
    batches: std::iter::Chain<std::option::IntoIter<&'r CommandBatch>, std::slice::Iter<'r, CommandBatch>>,
    /// Number of the current batch, if this member has sent it.
    own_batch: Option<u64>,
    commands: std::slice::Iter<'r, Command>,
    waiters: std::vec::IntoIter<PendingCompletion>,
}

impl EntryApplier<'_> {
    /// Applies commands for a limited time and notifies clients. Returns true when the entry is complete.
    /// Other tasks get access to the state and to this thread between two calls.
    pub(crate) fn apply_slice(&mut self, now: Instant) -> bool {
        let replica = self.replica;
        let (mut changes, mut wakeups) = (Vec::new(), PendingWakeups::new(replica.fan_out.clone()));
        let mut state = replica.write_state();
        if let Some((index, at)) = self.unopened.take() {
            state.start_entry(index, at);
        }
        let mut is_complete = false;
        for count in 1.. {
            let Some(command) = self.commands.next() else {
                if self.start_next_batch(&mut state) {
                    continue;
                }
                is_complete = true;
                break;
            };
            self.position.command += 1;
            let command = replica.unless_skipped(self.position, command);
            let is_long = can_take_long(&state, &command.action);
            let mut apply = || {
                let outcome = state.apply_observed(command, &mut changes, &replica.instance_observers.read());
                replica.watches.dispatch(&state, &changes, now, &mut wakeups);
                changes.clear();
                outcome
            };
            let outcome = if is_long { block_in_place(apply) } else { apply() };
            replica.track_lease(&state, command, &outcome, now);
            replica.recent_actions.record(command, &outcome);
            let is_revoked = outcome.result == Ok(CommandEffect::Revoked);
            let is_attached = outcome.result == Ok(CommandEffect::Attached);
            let ended_registration = match outcome.result {
                Ok(CommandEffect::Deregistered { ended }) => ended,
                _ => None,
            };
            if let Some(waiter) = self.waiters.next() {
                waiter.completion.applied(waiter.tag, &state, outcome, &mut wakeups);
            }
            match &command.action {
                // After the completion, so that the client receives its response before the connection is
                // closed.
                CommandAction::Revoke(lease) | CommandAction::Expire { lease, .. } if is_revoked => {
                    replica.lease_deadlines.remove(*lease, &mut wakeups);
                }
                CommandAction::Preserve { lease, .. } if state.lease(*lease).is_none() => {
                    replica.lease_deadlines.remove(*lease, &mut wakeups);
                }
                CommandAction::Attach { lease, period_ms, .. } if is_attached => {
                    if let Some(deadline) = replica.lease_deadlines.get(*lease) {
                        deadline.set_period(Duration::from_millis(u64::from(*period_ms)));
                    }
                    // The client has resumed its session at another member.
                    if self.own_batch.is_none() {
                        replica.lease_deadlines.detach(*lease);
                    }
                }
                CommandAction::Checkpoint => replica.checkpoints.reach(&state),
                _ => {}
            }
            if let Some(lease) = ended_registration {
                replica.lease_deadlines.remove(lease, &mut wakeups);
            }
            if count % COMMANDS_PER_CLOCK_CHECK == 0 && now.elapsed() > MAX_APPLY_SLICE {
                break;
            }
        }
        replica.memory_bytes.store(state.memory_bytes(), Ordering::Relaxed);
        RwLockWriteGuard::unlock_fair(state);
        wakeups.wake_all();
        is_complete
    }

    /// Continues with the next batch that takes effect. Returns false after the last one.
    fn start_next_batch(&mut self, state: &mut State) -> bool {
        let applied = &self.replica.applied_batches;
        if let Some(number) = self.own_batch.take() {
            applied.send_modify(|applied| applied.next = number + 1);
        }
        for batch in self.batches.by_ref() {
            let origin = &batch.origin;
            let is_own = origin.member_id == self.replica.member_id && origin.incarnation == self.replica.incarnation;
            let order = MemberBatch {
                incarnation: origin.incarnation,
                number: origin.number,
            };
            if !state.start_batch(origin.member_id, order) {
                // A duplicate batch is no reason to resend other batches.
                if is_own && state.is_batch_missing(origin.member_id, order) {
                    applied.send_modify(|applied| applied.skipped += 1);
                }
                self.position.command += batch.commands.len();
                continue;
            }
            if is_own {
                self.own_batch = Some(origin.number);
                let pending = self.replica.pending_batches.lock().remove(&origin.number);
                if let Some(pending) = &pending {
                    let commits = &self.replica.timings.commits;
                    commits.record(pending.queued_for + pending.since.elapsed());
                }
                self.waiters = pending.map(|batch| batch.waiters).unwrap_or_default().into_iter();
            }
            // Two members can lead one after the other in one term. No leader has the term 0.
            state.set_term(if origin.member_id == self.leader.member {
                self.leader.term
            } else {
                0
            });
            self.commands = batch.commands.iter();
            return true;
        }
        false
    }
}

/// Whether a command can change so many nodes that it would delay heartbeats.
fn can_take_long(state: &State, action: &CommandAction) -> bool {
    let is_drain = |write: &RecordWrite| write.area == Area::Drains;
    let nodes = match action {
        CommandAction::Revoke(lease)
        | CommandAction::Expire { lease, .. }
        | CommandAction::Preserve { lease, .. }
        | CommandAction::Hide { lease, .. }
        | CommandAction::ReportHeartbeatStatus { lease, .. } => {
            state.lease(*lease).map_or(0, |lease| lease.owned as usize)
        }
        CommandAction::ReportDisconnection => usize::MAX,
        CommandAction::Multi(ops) => ops.len(),
        // A drain searches directories for its instances.
        CommandAction::Audited(change) if change.records.iter().any(is_drain) => usize::MAX,
        CommandAction::Audited(change) => change.writes.len() + change.records.len(),
        CommandAction::WriteSiteCopies(write) => write.copies.len() + write.removed.len(),
        // A setting searches its directory for the instance.
        CommandAction::SetInstance(_) | CommandAction::BindPods(_) => usize::MAX,
        _ => 1,
    };
    nodes > MAX_NODES_OF_SHORT_COMMAND
}

pub(crate) fn fail_completions(waiters: Vec<PendingCompletion>, error: &MemberError) {
    let mut wakeups = PendingWakeups::default();
    for waiter in waiters {
        waiter.completion.failed(waiter.tag, error, &mut wakeups);
    }
    wakeups.wake_all();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_ends_a_lease_that_was_granted_and_revoked_in_the_missing_entries() {
        let (now, lease) = (Instant::now(), LeaseId::drawn(3));
        let (watches, deadlines) = (WatchRegistry::default(), LeaseDeadlines::default());
        let fan_out = FanOutPool::start().expect("threads");
        let replica = Replica::new(State::new(), Arc::new(watches), deadlines, fan_out, 1, 7);
        assert!(replica.lease_deadlines.insert_unwritten(lease, 4000, [0; 16], now));
        let waiter = PendingCompletion {
            completion: Arc::new(IgnoreOutcome),
            tag: 0,
            lease: Some(lease),
        };
        replica.register_batch(0, vec![waiter], Duration::ZERO);
        replica.replace_state(State::new(), now);
        assert!(
            replica.lease_deadlines.get(lease).is_some(),
            "its command is on its way"
        );
        let mut state = State::new();
        let granting = MemberBatch {
            incarnation: 7,
            number: 0,
        };
        assert!(state.start_batch(1, granting));
        replica.replace_state(state, now);
        assert!(replica.lease_deadlines.get(lease).is_none());
    }
}
