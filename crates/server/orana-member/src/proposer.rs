//! Group commit: joins all waiting commands into one batch, which costs one log entry and one flush. The
//! next batch fills while the disk writes the current one. A cluster of one proposes it as soon as that write
//! is done, so the disk stays busy while the previous batch is applied and answered. A leader with followers
//! waits until its previous entry is applied.
//!
//! ```text
//!  submit ─▶ queue ─▶ batch ─┬─▶ leader: one entry with the batches of all members ─▶ log ─▶ Replica::apply
//!                            └─▶ other member: sent to the leader, which adds it to its next entry
//! ```
//!
//! A batch is kept until this member has applied it. After a change of leader, or if it was refused, it is
//! sent again. The state applies each batch once and in order, see `State::start_batch`.

use std::collections::{HashSet, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use orana_state::{Command, CommandAction, LeaseId};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use crate::clock::unix_ms;
use crate::disk_reserve::DiskReserve;
use crate::error::MemberError;
use crate::panic_policy::Mutex;
use crate::raft::{CommandBatch, CommandEntry, Leadership, RaftEngine};
use crate::replica::{Completion, PendingCompletion, Replica, fail_completions};

/// Limits the time for which applying a batch blocks readers.
const MAX_BATCH_COMMANDS: usize = 2048;
/// A batch exceeds this size only if it holds a single command.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// The limit of one command, and of the batches of other members in one entry. So an entry fits into a frame between
/// members.
pub(crate) const MAX_COMMAND_BYTES: usize = 32 << 20;
/// One batch is being written, one is being applied, and one is between the two.
pub(crate) const MAX_UNAPPLIED_BATCHES: usize = 3;
/// In a cluster each entry costs messages and a flush at every member, so fewer and larger ones are faster.
const MAX_UNAPPLIED_ENTRIES: usize = 1;
/// A follower has one batch in the current entry, and one that waits at the leader for the next entry.
const MAX_UNANSWERED_BATCHES: usize = 2;
/// Maximum number of batches of other members that wait for the next entry.
const MAX_FORWARDED_BATCHES: usize = 64;
/// Delay before a refused batch is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(20);

pub(crate) struct Proposer {
    queue: Mutex<ProposalQueue>,
    filled: Notify,
    outstanding: AtomicUsize,
    drained: Notify,
    max_outstanding: usize,
    replica: Arc<Replica>,
    disk: Arc<DiskReserve>,
}

#[derive(Default)]
struct ProposalQueue {
    pending: Vec<PendingCommand>,
    forwarded: Vec<ForwardedBatch>,
    closed: bool,
}

struct PendingCommand {
    since: Instant,
    command: Command,
    bytes: usize,
    waiter: PendingCompletion,
}

/// A batch of another member.
struct ForwardedBatch {
    batch: CommandBatch,
    bytes: usize,
    /// The term of the leader to which the member has sent it.
    term: Option<u64>,
    reply: oneshot::Sender<Result<(), String>>,
}

/// A batch of this member that it has not applied yet.
struct UnappliedBatch {
    batch: CommandBatch,
    bytes: usize,
    is_sent: bool,
}

impl PendingCommand {
    /// Tells the commands of different callers apart.
    fn caller(&self) -> *const () {
        Arc::as_ptr(&self.waiter.completion).cast()
    }
}

/// The outcome of a proposed batch: its number, and why it was refused.
type ProposalOutcome = (u64, Result<(), String>);

impl Proposer {
    pub(crate) fn new(replica: Arc<Replica>, disk: Arc<DiskReserve>, max_outstanding: usize) -> Proposer {
        Proposer {
            queue: Mutex::default(),
            filled: Notify::new(),
            outstanding: AtomicUsize::new(0),
            drained: Notify::new(),
            max_outstanding,
            replica,
            disk,
        }
    }

    /// Whether the disk of this member accepts writes.
    pub(crate) fn disk(&self) -> &DiskReserve {
        &self.disk
    }

    /// Queues a command. Commands of one caller keep their order. Never blocks: front-ends check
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
                    | CommandAction::HoldBack { .. }
                    | CommandAction::ReportSilence { .. }
                    | CommandAction::Reap(_)
            );
        if let Err(error) = self.disk.admit(is_essential, bytes) {
            return fail_completions(vec![waiter], &error);
        }
        if let CommandAction::GrantDrawn {
            lease,
            period_ms,
            secret,
        } = command.action
            && !self
                .replica
                .lease_deadlines
                .insert_unwritten(lease, period_ms, secret, std::time::Instant::now())
        {
            let reason = "too many new clients wait for a majority of the members";
            return fail_completions(vec![waiter], &MemberError::NoLeader(reason.to_owned()));
        }
        let mut queue = self.queue.lock();
        if queue.closed {
            drop(queue);
            return fail_completions(vec![waiter], &MemberError::Stopping);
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

    /// Gives up on commands that wait since before `start`, because no majority has confirmed them. Those
    /// that were not sent yet have no effect. Then later commands of the same caller must have none, either.
    pub(crate) fn fail_commands_since(&self, start: Instant) {
        let mut queue = self.queue.lock();
        let late = queue.pending.partition_point(|command| command.since < start);
        let is_impatient = |one: &PendingCommand| one.waiter.lease.is_none();
        let mut failed: Vec<_> = queue.pending.extract_if(..late, |one| is_impatient(one)).collect();
        if !failed.is_empty() {
            let callers: HashSet<_> = failed.iter().map(PendingCommand::caller).collect();
            let later = queue
                .pending
                .extract_if(.., |one| is_impatient(one) && callers.contains(&one.caller()));
            failed.extend(later);
        }
        drop(queue);
        self.fail_pending(failed, &MemberError::NoMajority);
        let reason = "a majority of the members has not confirmed the write in time; it may still take effect";
        self.replica
            .fail_batches_since(start.into_std(), &MemberError::OutcomeUnknown(reason.to_owned()));
    }

    fn fail_pending(&self, failed: Vec<PendingCommand>, error: &MemberError) {
        if !failed.is_empty() {
            self.release(failed.iter().map(|command| command.bytes).sum());
            fail_completions(failed.into_iter().map(|command| command.waiter).collect(), error);
        }
    }

    /// Gives up on all commands, because the engine has ended.
    pub(crate) fn fail_all(&self, reason: String) {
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

    /// Queues a batch of another member for the next entry. The receiver gets an error if the batch was not
    /// written. It may be written anyway if the receiver gets nothing.
    pub(crate) fn forward(&self, batch: CommandBatch, term: Option<u64>) -> oneshot::Receiver<Result<(), String>> {
        let (reply, outcome) = oneshot::channel();
        let bytes = encoded_bytes(&batch);
        let mut queue = self.queue.lock();
        if queue.closed || queue.forwarded.len() >= MAX_FORWARDED_BATCHES {
            let _ = reply.send(Err("the leader is busy or stops".to_owned()));
            return outcome;
        }
        queue.forwarded.push(ForwardedBatch {
            batch,
            bytes,
            term,
            reply,
        });
        drop(queue);
        self.filled.notify_one();
        outcome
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

    /// Refuses new commands. Commands in the queue are still proposed.
    pub(crate) fn close(&self) {
        self.queue.lock().closed = true;
        self.filled.notify_one();
    }

    /// Proposes batches until the queue is closed and all batches are applied, or until the engine has a
    /// fault. While the disk does not work, there is no leader, and the batches wait.
    pub(crate) async fn run(&self, raft: &RaftEngine) {
        let mut unapplied: VecDeque<UnappliedBatch> = VecDeque::with_capacity(MAX_UNAPPLIED_BATCHES);
        let mut outcomes = FuturesUnordered::new();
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
                // A frozen leader never answers.
                outcomes.clear();
            }
            if current != leader || progress.skipped != skipped {
                (leader, skipped) = (current, progress.skipped);
                proposed = None;
                unapplied.iter_mut().for_each(|batch| batch.is_sent = false);
                if !leader.is_own() {
                    // Their members send them to the next leader. Much later they would be out of date.
                    self.queue.lock().forwarded.clear();
                }
            }
            if leader.is_known()
                && retry_at.is_none()
                && let Some(unsent) = unapplied.iter_mut().find(|batch| !batch.is_sent)
            {
                unsent.is_sent = true;
                let batch = unsent.batch.clone();
                proposed = leader.is_own().then_some(batch.origin);
                let outcome = self.propose(raft, leader, Some(batch)).await;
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
                Some((refused, outcome)) = outcomes.next(), if !outcomes.is_empty() => {
                    let Err(reason) = outcome else { continue };
                    // If this was the last entry, it never becomes durable.
                    proposed = None;
                    if unapplied.iter().any(|batch| batch.batch.origin.number == refused) {
                        tracing::debug!(batch = refused, reason, "a batch of commands was refused and is sent again");
                        let later = unapplied.iter_mut().filter(|batch| batch.batch.origin.number >= refused);
                        later.for_each(|batch| batch.is_sent = false);
                        retry_at = Some(Instant::now() + RETRY_DELAY);
                    }
                }
                () = wait_until(retry_at), if retry_at.is_some() => retry_at = None,
                is_closed = self.wait_for_commands(leader), if is_ready => match self.next_batch(&mut number) {
                    Some(next) => unapplied.push_back(next),
                    None if is_closed => is_open = false,
                    None => {
                        proposed = self.queue.lock().forwarded.first().map(|first| first.batch.origin);
                        let outcome = self.propose(raft, leader, None).await;
                        outcomes.push(outcome);
                    }
                },
                reason = &mut failure => {
                    self.fail_all(reason);
                    let bytes = unapplied.iter().map(|batch| batch.bytes).sum();
                    return self.release(bytes);
                }
            }
        }
    }

    /// Passes a batch to the leader. The leader itself adds the batches of other members. Returns after the
    /// order of the batch is fixed; the returned future has the outcome.
    async fn propose(
        &self,
        raft: &RaftEngine,
        leader: Leadership,
        own: Option<CommandBatch>,
    ) -> Pin<Box<dyn Future<Output = ProposalOutcome> + Send>> {
        let number = own.as_ref().map_or(u64::MAX, |batch| batch.origin.number);
        if let (Leadership::Other { leader, term }, Some(batch)) = (leader, &own) {
            let outcome = raft.forward(leader, term, batch).await;
            return Box::pin(async move { (number, outcome.await) });
        }
        let mut forwarded = drain_forwarded(&mut self.queue.lock().forwarded);
        refuse_outdated(&mut forwarded, leader);
        let (batches, replies): (Vec<_>, Vec<_>) = forwarded.into_iter().map(|one| (one.batch, one.reply)).unzip();
        let mut batches = own.into_iter().chain(batches);
        let Some(first) = batches.next() else {
            return Box::pin(std::future::ready((number, Ok(()))));
        };
        let entry = CommandEntry {
            at: unix_ms(),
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
            (number, outcome)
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
        let mut queue = self.queue.lock();
        let queued_for = queue.pending.first()?.since.elapsed();
        let (commands, waiters, bytes) = drain_batch(&mut queue.pending);
        drop(queue);
        let origin = self.replica.register_batch(*number, waiters, queued_for);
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

/// Without a majority, clients use their leases before these commands are applied. They wait for any time.
pub(crate) fn lease_in_use(action: &CommandAction) -> Option<LeaseId> {
    match action {
        CommandAction::GrantDrawn { lease, .. } | CommandAction::Attach { lease, .. } => Some(*lease),
        _ => None,
    }
}

/// Removes the batches that were sent to the leader of another term. Their sender may have restarted since,
/// and another leader may have written its new batches. The state would take the first batch of the previous
/// process for a further restart, and skip all new ones.
fn refuse_outdated(forwarded: &mut Vec<ForwardedBatch>, leader: Leadership) {
    let is_outdated = |one: &mut ForwardedBatch| one.term.is_some_and(|term| leader != Leadership::Own { term });
    for outdated in forwarded.extract_if(.., is_outdated) {
        let reason = "the batch was sent to the leader of another term";
        let _ = outdated.reply.send(Err(reason.to_owned()));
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
    postcard::experimental::serialized_size(value).unwrap_or(usize::MAX)
}

/// Takes at least one batch, if there is any.
fn drain_forwarded(forwarded: &mut Vec<ForwardedBatch>) -> Vec<ForwardedBatch> {
    let mut bytes = 0;
    let fitting = forwarded.iter().take_while(|one| {
        let has_room = bytes < MAX_COMMAND_BYTES;
        bytes += one.bytes;
        has_room
    });
    let count = fitting.count();
    forwarded.drain(..count).collect()
}

fn drain_batch(pending: &mut Vec<PendingCommand>) -> (Vec<Command>, Vec<PendingCompletion>, usize) {
    let (mut bytes, mut count) = (0, 0);
    for one in pending.iter().take(MAX_BATCH_COMMANDS) {
        if count > 0 && bytes + one.bytes > MAX_BATCH_BYTES {
            break;
        }
        bytes += one.bytes;
        count += 1;
    }
    let batch = pending.drain(..count);
    let (commands, waiters) = batch.map(|one| (one.command, one.waiter)).unzip();
    (commands, waiters, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::BatchOrigin;

    #[test]
    fn a_batch_for_another_term_is_refused() {
        let forward = |term| {
            let origin = BatchOrigin {
                member_id: 1,
                incarnation: 1,
                number: 0,
            };
            let batch = CommandBatch {
                origin,
                commands: Arc::default(),
            };
            let (reply, outcome) = oneshot::channel();
            (
                ForwardedBatch {
                    batch,
                    bytes: 0,
                    term,
                    reply,
                },
                outcome,
            )
        };
        let (mut batches, mut outcomes): (Vec<_>, Vec<_>) =
            [Some(4), Some(5), None, Some(6)].map(forward).into_iter().unzip();
        refuse_outdated(&mut batches, Leadership::Own { term: 5 });
        // Earlier versions send no term.
        assert_eq!(batches.iter().map(|one| one.term).collect::<Vec<_>>(), [Some(5), None]);
        let is_refused = outcomes
            .iter_mut()
            .map(|outcome| matches!(outcome.try_recv(), Ok(Err(_))));
        assert_eq!(is_refused.collect::<Vec<_>>(), [true, false, false, true]);
    }
}
