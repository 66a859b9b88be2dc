//! Group commit: combines all waiting commands into one batch, which costs one log entry and one flush. The next batch
//! fills while the disk writes the current one. A cluster of one proposes it as soon as that write is done, so the disk
//! stays busy while the previous batch is applied. A leader with followers waits until its previous entry is applied.
//!
//! ```text
//!  submit ─▶ queue ─▶ batch ─┬─▶ leader: one entry with the batches of all members ─▶ log ─▶ Replica::apply
//!                            └─▶ other member: sent to the leader, which adds it to its next entry
//! ```
//!
//! A batch is kept until this member has applied it. After a change of leader, or if it was rejected, it is
//! sent again. The state applies each batch once and in order, see `State::start_batch`. Commands that have
//! timed out are withdrawn from the batch first, see [`timeouts`].

mod batching;
pub(crate) mod forward_permit;
mod forwarded;
pub(crate) mod pause_guard;
mod timeouts;

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use orana_state::{Command, CommandAction, LeaseId};
use tokio::sync::Notify;
use tokio::time::Instant;

use self::batching::drain_batch;
use self::forwarded::{ForwardedBatch, drain_forwarded};
use self::timeouts::TimedOutCallers;
use crate::cluster::LEADER_RETRY_DELAY;
use crate::error::{LeaderError, MemberError, UnknownOutcome};
use crate::limits::disk_reserve::{DiskPriority, DiskReserve};
use crate::peer::{CallError, MemberId};
use crate::proposer::forward_permit::{ForwardPermit, PermitHolder, PermitIssuer};
use crate::raft::{CommandBatch, CommandEntry, Leadership, RaftEngine};
use crate::replica::{Completion, PendingCompletion, Replica, fail_completions};
use crate::runtime::clock::wall_time;
use crate::runtime::panic_policy::Mutex;

pub(crate) use self::forwarded::ForwardRequest;

/// Caps a single command, and the forwarded batches in one entry, so that an entry fits in a peer frame.
pub(crate) const MAX_COMMAND_BYTES: usize = 32 << 20;
/// One batch is being written, one is being applied, and one is between the two.
pub(crate) const MAX_UNAPPLIED_BATCHES: usize = 3;
/// In a cluster each entry costs messages and a flush at every member, so fewer and larger ones are faster.
const MAX_UNAPPLIED_ENTRIES: usize = 1;
/// A follower has one batch in the current entry, and one that waits at the leader for the next entry.
const MAX_UNANSWERED_BATCHES: usize = 2;
pub(crate) struct Proposer {
    queue: Mutex<ProposalQueue>,
    filled: Notify,
    outstanding: AtomicUsize,
    drained: Notify,
    max_outstanding: usize,
    replica: Arc<Replica>,
    disk: Arc<DiskReserve>,
    pub(crate) permit_issuer: PermitIssuer,
}

#[derive(Default)]
struct ProposalQueue {
    pending: Vec<PendingCommand>,
    forwarded: Vec<ForwardedBatch>,
    permits: PermitHolder,
    timed_out_callers: TimedOutCallers,
    closed: bool,
}

struct PendingCommand {
    since: Instant,
    command: Command,
    bytes: usize,
    waiter: PendingCompletion,
}

/// A batch of this member that it has not applied yet.
struct UnappliedBatch {
    batch: CommandBatch,
    bytes: usize,
    is_sent: bool,
}

/// The outcome of a proposed batch: its number, and why it was rejected.
type ProposalOutcome = (u64, Result<(), LeaderError>);
type PendingOutcome = Pin<Box<dyn Future<Output = ProposalOutcome> + Send>>;

impl Proposer {
    pub(crate) fn new(replica: Arc<Replica>, disk: Arc<DiskReserve>, max_outstanding: usize) -> Proposer {
        Proposer {
            queue: Mutex::default(),
            filled: Notify::new(),
            outstanding: AtomicUsize::new(0),
            drained: Notify::new(),
            max_outstanding,
            permit_issuer: PermitIssuer::new(replica.incarnation(), std::time::Instant::now()),
            replica,
            disk,
        }
    }

    /// The replica that applies the proposed commands.
    pub(crate) fn replica(&self) -> &Arc<Replica> {
        &self.replica
    }

    /// Whether the disk of this member accepts writes.
    pub(crate) fn disk(&self) -> &DiskReserve {
        &self.disk
    }

    /// Queues a command. The commands of one caller, and those of one lease, keep their order. Never blocks: protocol adapters check
    /// [`Proposer::has_capacity`] before they read more from a client.
    pub(crate) fn submit(&self, command: Command, bytes: usize, completion: Arc<dyn Completion>, tag: u64) {
        let lease = lease_in_use(&command.action);
        let waiter = PendingCompletion { completion, tag, lease };
        let is_essential = lease.is_some()
            || matches!(
                command.action,
                CommandAction::Grant { .. }
                    | CommandAction::Revoke(_)
                    | CommandAction::Expire { .. }
                    | CommandAction::Preserve { .. }
                    | CommandAction::ReportHeartbeatStatus { .. }
                    | CommandAction::Reap(_)
                    | CommandAction::Checkpoint
                    | CommandAction::SetPressureThreshold(_)
            );
        let priority = if is_essential {
            DiskPriority::Essential
        } else {
            DiskPriority::of(&command)
        };
        if let Err(error) = self.disk.admit(priority, bytes) {
            return fail_completions(vec![waiter], &error);
        }
        if let CommandAction::GrantWithId {
            lease,
            period_ms,
            secret,
            ..
        } = command.action
            && !self
                .replica
                .lease_deadlines
                .insert_unwritten(lease, period_ms, secret, std::time::Instant::now())
        {
            return fail_completions(vec![waiter], &MemberError::NoLeader(LeaderError::TooManyWaitingClients));
        }
        let mut queue = self.queue.lock();
        if queue.closed {
            drop(queue);
            return fail_completions(vec![waiter], &MemberError::Stopping);
        }
        if queue.timed_out_callers.blocks(&waiter) {
            drop(queue);
            return fail_completions(vec![waiter], &MemberError::NoQuorum);
        }
        self.outstanding.fetch_add(bytes, Ordering::Relaxed);
        queue.pending.push(PendingCommand {
            since: Instant::now(),
            command,
            bytes,
            waiter,
        });
        let first = queue.pending.len() == 1;
        drop(queue);
        if first {
            self.filled.notify_one();
        }
    }

    fn fail_pending(&self, failed: Vec<PendingCommand>, error: &MemberError) {
        if !failed.is_empty() {
            self.release(failed.iter().map(|command| command.bytes).sum());
            fail_completions(failed.into_iter().map(|command| command.waiter).collect(), error);
        }
    }

    /// Fails all pending commands because the Raft engine has stopped.
    pub(crate) fn fail_all(&self, reason: UnknownOutcome) {
        self.close();
        let (pending, forwarded) = {
            let mut queue = self.queue.lock();
            (std::mem::take(&mut queue.pending), std::mem::take(&mut queue.forwarded))
        };
        // The other members send these batches to the next leader.
        drop(forwarded);
        self.fail_pending(pending, &MemberError::Stopping);
        self.replica.fail_batches(&MemberError::OutcomeUnknown(reason));
    }

    /// Stores the leader's newest permit for forwarding batches.
    pub(crate) fn receive_permit(&self, permit: ForwardPermit, now: std::time::Instant) {
        self.queue.lock().permits.receive(permit, now);
    }

    /// Bytes of commands that were submitted and are not applied yet.
    pub(crate) fn outstanding_bytes(&self) -> usize {
        self.outstanding.load(Ordering::Relaxed)
    }

    pub(crate) fn has_capacity(&self) -> bool {
        self.outstanding_bytes() < self.max_outstanding
    }

    /// Waits until [`Proposer::has_capacity`] is true.
    pub(crate) async fn wait_for_capacity(&self) {
        while !self.has_capacity() {
            let drained = self.drained.notified();
            if self.has_capacity() {
                return;
            }
            drained.await;
        }
    }

    /// Rejects new commands. Commands in the queue are still proposed.
    pub(crate) fn close(&self) {
        self.queue.lock().closed = true;
        self.filled.notify_one();
    }

    /// Proposes batches until the queue is closed and all batches are applied, or until the Raft engine fails. During a
    /// disk failure there is no leader, so the batches wait.
    pub(crate) async fn run(&self, raft: &RaftEngine) {
        let mut unapplied: VecDeque<UnappliedBatch> = VecDeque::with_capacity(MAX_UNAPPLIED_BATCHES);
        let mut outcomes: FuturesUnordered<PendingOutcome> = FuturesUnordered::new();
        let (mut applied, mut leadership) = (self.replica.applied_batches(), raft.leadership());
        let mut durable_batch = raft.durable_batch();
        let mut failure = Box::pin(raft.wait_for_fault());
        let mut leader = *leadership.borrow_and_update();
        // The first batch of the last entry that this member has proposed. The next entry collects commands
        // until this one is durable or applied.
        let mut proposed = None;
        let mut number = 0;
        let mut skipped = 0;
        let mut retry_at = None;
        let mut is_open = true;
        loop {
            let progress = *applied.borrow_and_update();
            while unapplied
                .front()
                .is_some_and(|first| first.batch.origin.number < progress.next)
            {
                self.release(unapplied.pop_front().map_or(0, |first| first.bytes));
            }
            if !is_open && unapplied.is_empty() {
                return;
            }
            let current = *leadership.borrow_and_update();
            if current != leader {
                // A frozen leader never responds.
                outcomes.clear();
            }
            if current != leader || progress.skipped != skipped {
                (leader, skipped) = (current, progress.skipped);
                proposed = None;
                unapplied.iter_mut().for_each(|batch| batch.is_sent = false);
                if !leader.is_own() {
                    // The members that sent these batches resend them to the next leader. If kept here, they would go
                    // stale.
                    self.queue.lock().forwarded.clear();
                }
            }
            if leader.is_known()
                && retry_at.is_none()
                && let Some(unsent) = unapplied.iter_mut().find(|batch| !batch.is_sent)
            {
                unsent.is_sent = true;
                proposed = leader.is_own().then_some(unsent.batch.origin);
                let outcome = self.send(raft, leader, &mut unsent.batch).await;
                outcomes.push(outcome);
                continue;
            }
            let is_written =
                proposed.is_none() || outcomes.is_empty() || *durable_batch.borrow_and_update() == proposed;
            let max_outcomes = if leader.is_own() {
                MAX_UNAPPLIED_ENTRIES
            } else {
                MAX_UNANSWERED_BATCHES
            };
            let is_ready = is_open
                && leader.is_known()
                && retry_at.is_none()
                && is_written
                && unapplied.len() < MAX_UNAPPLIED_BATCHES
                && (outcomes.len() < max_outcomes || !raft.has_other_members());
            tokio::select! {
                biased;
                Ok(()) = applied.changed() => {}
                Ok(()) = durable_batch.changed(), if !is_written => {}
                Ok(()) = leadership.changed() => {}
                Some((rejected, outcome)) = outcomes.next(), if !outcomes.is_empty() => {
                    let Err(reason) = outcome else { continue };
                    // If this was the last entry, it never becomes durable.
                    proposed = None;
                    if unapplied.iter().any(|batch| batch.batch.origin.number == rejected) {
                        tracing::debug!(batch = rejected, %reason, "a batch of commands was rejected; resending it");
                        let later = unapplied.iter_mut().filter(|batch| batch.batch.origin.number >= rejected);
                        later.for_each(|batch| batch.is_sent = false);
                        retry_at = Some(Instant::now() + LEADER_RETRY_DELAY);
                    }
                }
                () = wait_until(retry_at), if retry_at.is_some() => retry_at = None,
                is_closed = self.wait_for_commands(leader), if is_ready => match self.next_batch(&mut number) {
                    Some(next) => unapplied.push_back(next),
                    None if is_closed => is_open = false,
                    None => {
                        proposed = self.queue.lock().forwarded.first().map(|first| first.request.batch.origin);
                        let outcome = self.propose_entry(raft, leader, None).await;
                        outcomes.push(outcome);
                    }
                },
                reason = &mut failure => {
                    self.fail_all(UnknownOutcome::Engine(reason));
                    let bytes = unapplied.iter().map(|batch| batch.bytes).sum();
                    return self.release(bytes);
                }
            }
        }
    }

    /// Passes a batch of this member to the leader, for the first time or again. Returns after the order of the batch
    /// is fixed; the returned future has the outcome.
    async fn send(&self, raft: &RaftEngine, leader: Leadership, batch: &mut CommandBatch) -> PendingOutcome {
        let Leadership::Other { leader, term } = leader else {
            self.withdraw_timed_out(batch);
            return self.propose_entry(raft, leader, Some(batch.clone())).await;
        };
        let number = batch.origin.number;
        let Some(permit) = self.queue.lock().permits.acquire(std::time::Instant::now()) else {
            return Box::pin(std::future::ready((number, Err(LeaderError::NoPermit))));
        };
        // The permit comes first, because no further command times out until it has expired.
        self.withdraw_timed_out(batch);
        let batch = batch.clone();
        let outcome = raft.forward(leader, &ForwardRequest { batch, term, permit }).await;
        Box::pin(async move { (number, outcome.await) })
    }

    /// At the leader: proposes one log entry with its own batch and the waiting batches of other members.
    async fn propose_entry(&self, raft: &RaftEngine, leader: Leadership, own: Option<CommandBatch>) -> PendingOutcome {
        let number = own.as_ref().map_or(u64::MAX, |batch| batch.origin.number);
        let forwarded = drain_forwarded(&mut self.queue.lock().forwarded);
        let now = std::time::Instant::now();
        let mut batches = Vec::new();
        let mut replies = Vec::new();
        for ForwardedBatch { request, reply, .. } in forwarded {
            match request.check(leader, &self.permit_issuer, now) {
                Ok(()) => {
                    batches.push(request.batch);
                    replies.push(reply);
                }
                Err(rejection) => {
                    if rejection == CallError::PermitExpired {
                        tracing::warn!(
                            member = %MemberId(request.batch.origin.member_id),
                            "rejected forwarded writes that were delayed for too long; if this repeats, check the \
                             network to that member and the disk latency of the cluster"
                        );
                    }
                    let _ = reply.send(Err(rejection));
                }
            }
        }
        let mut batches = own.into_iter().chain(batches);
        let Some(first) = batches.next() else {
            return Box::pin(std::future::ready((number, Ok(()))));
        };
        let entry = CommandEntry {
            at: wall_time(),
            first,
            others: batches.collect(),
        };
        let proposed = raft.propose(entry).await;
        Box::pin(async move {
            let outcome = proposed.await;
            for reply in replies {
                // The member may have disconnected. It sends the batch again.
                let _ = reply.send(outcome.clone());
            }
            (number, outcome.map_err(LeaderError::Local))
        })
    }

    /// Waits for commands of this member, and for those of others if it leads. Returns whether the queue is
    /// closed.
    async fn wait_for_commands(&self, leader: Leadership) -> bool {
        loop {
            {
                let queue = self.queue.lock();
                if !queue.pending.is_empty() || queue.closed || (leader.is_own() && !queue.forwarded.is_empty()) {
                    return queue.closed;
                }
            }
            self.filled.notified().await;
        }
    }

    /// Takes waiting commands from the queue.
    fn next_batch(&self, number: &mut u64) -> Option<UnappliedBatch> {
        // The state is locked first, as it is when a completion submits a command. Most batches do not need it.
        let ends_leases = self
            .queue
            .lock()
            .pending
            .iter()
            .any(|one| batching::ended_lease(&one.command).is_some());
        let state = ends_leases.then(|| self.replica.state.read());
        let owned_nodes = |lease| Some(state.as_ref()?.lease(lease)?.owned as usize);
        let mut queue = self.queue.lock();
        let queued_for = queue.pending.first()?.since.elapsed();
        let taken = drain_batch(
            &mut queue.pending,
            |lease| owned_nodes(lease).unwrap_or(0),
            Instant::now(),
        );
        drop(state);
        let bytes = taken.iter().map(|one| one.bytes).sum();
        let (commands, waiters) = taken.into_iter().map(|one| (one.command, one.waiter)).unzip();
        // Under the lock, so that a timeout finds each command either in the queue or in a batch.
        let origin = self.replica.register_batch(*number, waiters, queued_for);
        drop(queue);
        *number += 1;
        Some(UnappliedBatch {
            batch: CommandBatch {
                origin,
                commands: Arc::new(commands),
            },
            bytes,
            is_sent: false,
        })
    }

    fn release(&self, bytes: usize) {
        self.outstanding.fetch_sub(bytes, Ordering::Relaxed);
        self.drained.notify_waiters();
    }
}

/// Without quorum, clients use their leases before these commands are applied. The commands therefore never time out.
pub(crate) fn lease_in_use(action: &CommandAction) -> Option<LeaseId> {
    match action {
        CommandAction::GrantWithId { lease, .. } | CommandAction::Attach { lease, .. } => Some(*lease),
        _ => None,
    }
}

async fn wait_until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}

/// The size of a value in the log.
pub(crate) fn encoded_bytes(value: &impl serde::Serialize) -> usize {
    postcard::serialized_size(value).unwrap_or(usize::MAX)
}
