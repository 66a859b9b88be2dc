//! Gives up on commands that no quorum has confirmed in time. Once a caller has received an error, its command cannot
//! enter the log anymore, so it never overwrites a write that started after the error.
//!
//! - A command that is still queued is rejected, and has no effect.
//! - A command in a batch may be in a log already, so its outcome is unknown. Its caller is told after all forwarded
//!   copies have expired (see [`crate::proposer::forward_permit`]). The batch is still resent, because the state allows no gap
//!   between batch numbers, but with a no-op in place of the command.
//! - Later commands of the same caller fail too, so the writes of a ZooKeeper session have no gap.
//!
//! Commands for a lease that is already in use never time out, and background commands stay in their batch.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Instant;

use orana_state::{Command, CommandAction, RejectionReason};

use super::{PendingCommand, ProposalQueue, Proposer};
use crate::error::{MemberError, UnknownOutcome};
use crate::raft::CommandBatch;
use crate::replica::{Completion, PendingCompletion, fail_completions};

/// Identifies a caller by the address of its completion.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct CallerId(usize);

/// Callers with a withdrawn command. A connection can submit further commands before it notices the timeout.
#[derive(Default)]
pub(super) struct TimedOutCallers {
    /// The weak reference keeps the address from being reused.
    callers: HashMap<CallerId, Weak<dyn Completion>>,
}

impl CallerId {
    pub(super) fn of(waiter: &PendingCompletion) -> CallerId {
        CallerId(Arc::as_ptr(&waiter.completion).addr())
    }
}

impl TimedOutCallers {
    fn insert(&mut self, waiter: &PendingCompletion) {
        self.callers
            .insert(CallerId::of(waiter), Arc::downgrade(&waiter.completion));
    }

    /// Whether the command must be rejected, because an earlier command of its caller may never take effect.
    pub(super) fn blocks(&self, waiter: &PendingCompletion) -> bool {
        waiter.can_time_out() && self.callers.contains_key(&CallerId::of(waiter))
    }

    fn remove_dropped(&mut self) {
        self.callers.retain(|_, caller| caller.strong_count() > 0);
    }
}

impl Proposer {
    /// Fails the commands that have been waiting since before `cutoff`. Must be called periodically, because failing
    /// a forwarded command can take several calls.
    pub(crate) fn time_out_commands(&self, cutoff: Instant, now: Instant) {
        let mut queue = self.queue.lock();
        queue.timed_out_callers.remove_dropped();
        let undecided = self.time_out_batches(&mut queue, cutoff, now);
        let rejected = take_late_commands(&mut queue, cutoff);
        drop(queue);
        fail_completions(undecided, &MemberError::OutcomeUnknown(UnknownOutcome::TimedOut));
        self.fail_pending(rejected, &MemberError::NoQuorum);
    }

    /// If one batch is overdue, all batches time out together: the later ones can hold commands of the same callers.
    fn time_out_batches(&self, queue: &mut ProposalQueue, cutoff: Instant, now: Instant) -> Vec<PendingCompletion> {
        if !self.replica.has_late_batch(cutoff) {
            queue.permits.resume();
            return Vec::new();
        }
        if !queue.permits.pause(now).is_zero() {
            return Vec::new();
        }
        let waiters = self.replica.time_out_batches();
        for waiter in waiters.iter().filter(|waiter| !waiter.completion.is_background()) {
            queue.timed_out_callers.insert(waiter);
        }
        queue.permits.resume();
        waiters
    }

    /// Replaces the commands that have timed out by no-ops. The other commands keep their positions, so they match
    /// their waiters no matter which copy of the batch is applied.
    pub(super) fn withdraw_timed_out(&self, batch: &mut CommandBatch) {
        if crate::simulation::has_bug(crate::simulation::Bug::ResentTimedOutWrite) {
            return;
        }
        for position in self.replica.take_withdrawn(batch.origin.number) {
            let no_op = Command::of_server(CommandAction::Reject(RejectionReason::NotAttempted));
            Arc::make_mut(&mut batch.commands)[position] = no_op;
        }
    }

    /// Waits until no leader accepts the batches that this member has forwarded so far.
    pub(crate) async fn wait_for_permit_expiry(&self) {
        let remaining = self.queue.lock().permits.pause(Instant::now());
        tokio::time::sleep(remaining).await;
    }
}

/// Removes the queued commands that are overdue, and those that follow a failed command of the same caller.
fn take_late_commands(queue: &mut ProposalQueue, cutoff: Instant) -> Vec<PendingCommand> {
    let mut failed_callers = HashSet::new();
    let must_fail = |command: &mut PendingCommand| {
        if !command.waiter.can_time_out() {
            return false;
        }
        let caller = CallerId::of(&command.waiter);
        if command.since.into_std() < cutoff {
            failed_callers.insert(caller);
        }
        failed_callers.contains(&caller) || queue.timed_out_callers.blocks(&command.waiter)
    };
    queue.pending.extract_if(.., must_fail).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use orana_state::{CommandOutcome, LeaseId, State};
    use parking_lot::Mutex;

    use super::*;
    use crate::limits::disk_reserve::DiskReserve;
    use crate::replica::{IgnoreOutcome, Replica};
    use crate::watches::WatchRegistry;
    use crate::watches::fan_out::FanOutPool;
    use crate::watches::wakeup::PendingWakeups;

    const WRITE: CommandAction = CommandAction::Revoke(LeaseId(1));
    const NO_OP: CommandAction = CommandAction::Reject(RejectionReason::NotAttempted);

    /// Records the tags of its failed commands.
    #[derive(Default)]
    struct Connection {
        undecided: Mutex<Vec<u64>>,
        rejected: Mutex<Vec<u64>>,
    }

    impl Completion for Connection {
        fn applied(&self, _: u64, _: &State, _: CommandOutcome, _: &mut PendingWakeups) {}

        fn failed(&self, tag: u64, error: &MemberError, _: &mut PendingWakeups) {
            let tags = if error.is_outcome_unknown() {
                &self.undecided
            } else {
                &self.rejected
            };
            tags.lock().push(tag);
        }
    }

    fn proposer() -> Proposer {
        let watches = Arc::new(WatchRegistry::default());
        let fan_out = FanOutPool::start().expect("threads");
        let replica = Replica::new(State::new(), watches, Default::default(), fan_out, 1, 7);
        Proposer::new(Arc::new(replica), Arc::new(DiskReserve::new(".".into(), 0)), usize::MAX)
    }

    fn resent(proposer: &Proposer, mut batch: CommandBatch) -> Vec<CommandAction> {
        proposer.withdraw_timed_out(&mut batch);
        batch.commands.iter().map(|command| command.action.clone()).collect()
    }

    #[test]
    fn no_command_of_a_connection_follows_one_that_timed_out() {
        let proposer = proposer();
        let (session, other) = (Arc::new(Connection::default()), Arc::new(Connection::default()));
        let write = |caller: &Arc<Connection>, tag| proposer.submit(Command::of_server(WRITE), 1, caller.clone(), tag);
        write(&session, 1);
        let late = proposer.next_batch(&mut 0).expect("a batch").batch;
        std::thread::sleep(Duration::from_millis(1));
        let cutoff = Instant::now();
        write(&session, 2);
        let recent = proposer.next_batch(&mut 1).expect("a batch").batch;
        write(&session, 3);
        write(&other, 1);

        proposer.time_out_commands(cutoff, Instant::now());
        write(&session, 4);

        assert_eq!(*session.undecided.lock(), [1, 2]);
        assert_eq!(*session.rejected.lock(), [3, 4]);
        assert_eq!(resent(&proposer, late), [NO_OP]);
        assert_eq!(resent(&proposer, recent), [NO_OP]);
        let of_other = proposer.next_batch(&mut 2).expect("a batch").batch;
        assert_eq!(resent(&proposer, of_other), [WRITE]);
    }

    #[test]
    fn a_write_times_out_after_its_permit_while_cleanup_and_lease_claims_are_resent() {
        let proposer = proposer();
        let session = Arc::new(Connection::default());
        let claim = CommandAction::Attach {
            lease: LeaseId(1),
            attachments: 0,
            period_ms: 4000,
        };
        proposer.submit(Command::of_server(claim.clone()), 1, session.clone(), 1);
        proposer.submit(Command::of_server(WRITE), 1, session.clone(), 2);
        proposer.submit(Command::of_server(WRITE), 1, Arc::new(IgnoreOutcome), 0);
        let batch = proposer.next_batch(&mut 0).expect("a batch").batch;
        let sent = Instant::now();
        let after = |seconds| sent + Duration::from_secs(seconds);
        proposer.receive_permit(proposer.permit_issuer.issue(sent), sent);
        assert!(proposer.queue.lock().permits.acquire(sent).is_some());

        proposer.time_out_commands(after(1), after(1));
        assert!(
            session.undecided.lock().is_empty(),
            "the leader would still accept the write"
        );
        proposer.time_out_commands(after(1), after(4));
        assert_eq!(*session.undecided.lock(), [2]);
        assert_eq!(resent(&proposer, batch), [claim, NO_OP, WRITE]);
    }
}
