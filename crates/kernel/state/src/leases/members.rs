//! What the state knows about the members of the cluster.
//!
//! Members send a batch of commands again if they do not know whether it has reached the log. So the log can
//! contain a batch twice, or a batch whose predecessor is missing. And a client can resume its lease at
//! another member while commands of its previous connection are still on their way.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::id::LeaseId;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::state::State;

/// The last applied batch of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberBatch {
    /// Random number of the run of the member.
    pub incarnation: u64,
    /// Number of the batch in this run.
    pub number: u64,
}

/// The latest connection of a lease that was resumed at another member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaseAttachment {
    /// How often the lease was resumed.
    count: u32,
    /// The member of the latest connection.
    member: u64,
}

/// The members, as far as they matter for commands.
#[derive(Clone, Default)]
pub(crate) struct Members {
    pub(crate) batches: BTreeMap<u64, MemberBatch>,
    pub(crate) attachments: Arc<BTreeMap<LeaseId, LeaseAttachment>>,
    /// The member that has sent the current commands, or 0 if it is not known. Not part of a snapshot.
    sender: u64,
}

impl State {
    /// Starts a batch of `member`. Returns false if it must be skipped: it was applied before, or an earlier
    /// batch of the same run is missing. The member sends missing batches again.
    ///
    /// The first batch of a run has the number 0. So late batches of an earlier run are skipped, too.
    pub fn start_batch(&mut self, member: u64, batch: MemberBatch) -> bool {
        let last = self.members.batches.get(&member);
        let next = last
            .filter(|last| last.incarnation == batch.incarnation)
            .map_or(0, |last| last.number + 1);
        if batch.number != next {
            return false;
        }
        self.members.sender = member;
        self.members.batches.insert(member, batch);
        true
    }

    /// Whether a skipped batch has to be sent again, because one before it is missing.
    pub fn is_batch_missing(&self, member: u64, skipped: MemberBatch) -> bool {
        let last = self.members.batches.get(&member);
        last.is_none_or(|last| last.incarnation != skipped.incarnation || last.number < skipped.number)
    }

    /// The last applied batch of a member.
    pub fn last_batch(&self, member: u64) -> Option<MemberBatch> {
        self.members.batches.get(&member).copied()
    }

    /// How often a client has resumed the lease at another member.
    pub fn attachments(&self, lease: LeaseId) -> u32 {
        self.members
            .attachments
            .get(&lease)
            .map_or(0, |attachment| attachment.count)
    }

    /// Whether the client of the lease is connected to another member than the sender of the current
    /// commands.
    pub(crate) fn has_moved(&self, lease: LeaseId) -> bool {
        let attachment = self.members.attachments.get(&lease);
        attachment.is_some_and(|attachment| attachment.member != self.members.sender)
    }

    /// A client has resumed its lease at the sender. The number differs without a move if the client has
    /// connected twice before this member has applied the first command.
    pub(crate) fn attach(
        &mut self,
        lease: LeaseId,
        count: u32,
        period_ms: u32,
    ) -> Result<CommandEffect, RejectionReason> {
        if !self.leases.contains_key(&lease) {
            return Err(RejectionReason::LeaseGone);
        }
        let present = self.attachments(lease);
        if present != count && self.has_moved(lease) {
            return Err(RejectionReason::LeaseMoved);
        }
        self.set_period(lease, period_ms);
        let attachment = LeaseAttachment {
            count: present + 1,
            member: self.members.sender,
        };
        Arc::make_mut(&mut self.members.attachments).insert(lease, attachment);
        Ok(CommandEffect::Attached)
    }

    pub(crate) fn forget_attachment(&mut self, lease: LeaseId) {
        if self.members.attachments.contains_key(&lease) {
            Arc::make_mut(&mut self.members.attachments).remove(&lease);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, CommandAction};

    fn perform(
        state: &mut State,
        member: u64,
        issuer: Option<LeaseId>,
        action: CommandAction,
    ) -> Result<CommandEffect, RejectionReason> {
        let number = state.last_batch(member).map_or(0, |last| last.number + 1);
        assert!(state.start_batch(member, MemberBatch { incarnation: 1, number }));
        let command = Command {
            issuer,
            identities: [].into(),
            received_at: None,
            payer: None,
            action,
        };
        state.apply_command(&command, &mut Vec::new()).result
    }

    #[test]
    fn each_batch_takes_effect_once_and_in_order() {
        let mut state = State::new();
        let mut start = |member, incarnation, number| state.start_batch(member, MemberBatch { incarnation, number });
        assert!(start(1, 7, 0));
        assert!(!start(1, 7, 0), "sent twice");
        assert!(!start(1, 7, 2), "has overtaken the batch before it");
        assert!(start(2, 9, 0), "another member");
        assert!(start(1, 7, 1) && start(1, 7, 2));
        assert!(start(1, 8, 0), "the member was restarted");
        assert!(!start(1, 7, 3), "sent before the restart, received after it");
        assert!(start(1, 8, 1) && !start(1, 9, 1), "the first batch of a run is missing");
        let batch = |incarnation, number| MemberBatch { incarnation, number };
        assert!(!state.is_batch_missing(1, batch(8, 1)), "sent twice");
        assert!(state.is_batch_missing(1, batch(8, 3)) && state.is_batch_missing(1, batch(9, 1)));
        let restored = State::decode(state.encode()).expect("a snapshot");
        assert_eq!(restored.last_batch(1), state.last_batch(1));
        assert_eq!(restored.digest(), state.digest());
    }

    #[test]
    fn a_lease_belongs_to_the_member_of_its_latest_connection() {
        let mut state = State::new();
        let grant = CommandAction::Grant {
            period_ms: 1000,
            secret: [0; 16],
            client: None,
        };
        let Ok(CommandEffect::Granted(lease)) = perform(&mut state, 1, None, grant) else {
            panic!("no lease");
        };
        let attach = |attachments| CommandAction::Attach {
            lease,
            attachments,
            period_ms: 2000,
        };
        let write = || CommandAction::Reap("/nothing".into());
        assert_eq!(
            perform(&mut state, 1, Some(lease), write()),
            Err(RejectionReason::NoNode)
        );
        assert_eq!(perform(&mut state, 2, None, attach(0)), Ok(CommandEffect::Attached));
        // The first member was slower, or its client has disconnected.
        assert_eq!(
            perform(&mut state, 1, None, attach(0)),
            Err(RejectionReason::LeaseMoved)
        );
        assert_eq!(
            perform(&mut state, 1, Some(lease), write()),
            Err(RejectionReason::LeaseMoved)
        );
        assert_eq!(
            perform(&mut state, 2, Some(lease), write()),
            Err(RejectionReason::NoNode)
        );
        assert_eq!(perform(&mut state, 1, None, attach(1)), Ok(CommandEffect::Attached));
        assert_eq!(state.lease(lease).map(|lease| lease.period_ms), Some(2000));
        let restored = State::decode(state.encode()).expect("a snapshot");
        assert_eq!(restored.attachments(lease), 2);
        // The client has connected again before the member has applied the previous command.
        assert_eq!(perform(&mut state, 1, None, attach(1)), Ok(CommandEffect::Attached));
        let revoke = CommandAction::Revoke(lease);
        assert_eq!(perform(&mut state, 1, None, revoke), Ok(CommandEffect::Revoked));
        assert_eq!(state.attachments(lease), 0);
    }
}
