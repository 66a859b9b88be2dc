//! Claims a lease for this member after its client has connected here. The state then rejects the commands of
//! its previous connection. If the client has connected to another member since, it is disconnected here.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Instant;

use orana_state::{Command, CommandAction, CommandOutcome, LeaseId, State};

use crate::error::MemberError;
use crate::leases::LeaseHolder;
use crate::proposer::Proposer;
use crate::replica::Completion;
use crate::watches::wakeup::PendingWakeups;

/// Sends a claim, unless one is on its way. Without quorum, it waits, and the client may connect again.
pub(crate) fn submit(proposer: &Arc<Proposer>, lease: LeaseId, attachments: u32) {
    let Some(deadline) = proposer.replica().lease_deadlines.get(lease) else {
        return;
    };
    let Some(holder) = proposer.replica().lease_deadlines.holder(lease) else {
        return;
    };
    if deadline.is_claimed.swap(true, Ordering::AcqRel) {
        return;
    }
    let command = Command {
        issuer: None,
        identities: Arc::from([]),
        received_at: None,
        payer: None,
        action: CommandAction::Attach {
            lease,
            attachments,
            period_ms: deadline.period().as_millis() as u32,
        },
    };
    let completion = ClaimCompletion {
        proposer: Arc::downgrade(proposer),
        lease,
        holder,
        submitted: Instant::now(),
    };
    proposer.submit(command, 256, Arc::new(completion), 0);
}

/// Tells the holder that its claim is committed, or disconnects its client.
struct ClaimCompletion {
    proposer: Weak<Proposer>,
    lease: LeaseId,
    holder: Weak<dyn LeaseHolder>,
    submitted: Instant,
}

impl ClaimCompletion {
    /// The claim is no longer on its way. Returns the proposer, and whether the lease has the same holder as
    /// before.
    fn finish(&self) -> Option<(Arc<Proposer>, bool)> {
        let proposer = self.proposer.upgrade()?;
        let deadlines = &proposer.replica().lease_deadlines;
        deadlines.get(self.lease)?.is_claimed.store(false, Ordering::Release);
        let holder = deadlines.holder(self.lease)?;
        Some((proposer, holder.ptr_eq(&self.holder)))
    }
}

impl Completion for ClaimCompletion {
    fn applied(&self, _tag: u64, state: &State, outcome: CommandOutcome, wakeups: &mut PendingWakeups) {
        match self.finish() {
            Some((proposer, true)) if outcome.result.is_err() => {
                proposer
                    .replica()
                    .lease_deadlines
                    .detach_holder(self.lease, &self.holder);
            }
            Some((proposer, true)) => {
                if let Some(deadline) = proposer.replica().lease_deadlines.get(self.lease) {
                    deadline.confirm(self.submitted);
                }
                if let Some(holder) = self.holder.upgrade() {
                    holder.claimed(state, wakeups);
                }
            }
            // The client has connected again since.
            Some((proposer, false)) => submit(&proposer, self.lease, state.attachments(self.lease)),
            None => {}
        }
    }

    fn failed(&self, _tag: u64, _error: &MemberError, _wakeups: &mut PendingWakeups) {
        if let Some((proposer, _)) = self.finish() {
            proposer.replica().lease_deadlines.detach(self.lease);
        }
    }
}
