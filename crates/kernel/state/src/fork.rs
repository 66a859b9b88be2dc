//! A copy of the state to which one member applies commands that are not in the log. A member without quorum
//! keeps provisional registrations in it. A fork is never written to disk.

use orana_core::Revision;

use crate::id::Zxid;
use crate::registry::instance::InstanceRef;
use crate::state::State;

/// The commands of all forks have higher zxids than those of the log.
const FORK_ORIGIN: i64 = 1 << 61;

/// What distinguishes a fork from the replicated state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fork {
    /// The last command of the log that it contains.
    base: Zxid,
    suspects_may_live: bool,
}

impl State {
    /// A zxid for [`State::fork`], made from a random number, so that the revisions of two forks differ.
    pub fn new_fork_zxid(random: u64) -> Zxid {
        let range = Zxid::ORIGIN.0.unsigned_abs() / 2;
        Zxid(FORK_ORIGIN + (random % range).cast_signed())
    }

    /// A copy whose next command follows `last`: a [`State::new_fork_zxid`], or the last zxid of the previous fork.
    /// Neither the readiness gate nor an unready pod holds an instance in it.
    #[must_use]
    pub fn fork(&self, last: Zxid) -> State {
        let mut fork = self.clone();
        fork.fork = Some(Fork {
            base: self.zxid,
            suspects_may_live: false,
        });
        fork.zxid = last.max(self.zxid);
        fork.term = 0;
        if fork.differs_from_fork() {
            let mut changes = Vec::new();
            fork.advance_zxid();
            fork.release_all(&mut changes);
            fork.release_unready_pods(&mut changes);
            fork.derive_events(&mut changes, 0);
        }
        fork
    }

    /// Whether a new [fork](State::fork) may list instances that this state does not.
    pub fn differs_from_fork(&self) -> bool {
        !self.holds().is_empty() || !self.directories_with_pod_outages().is_empty()
    }

    /// Whether this is a fork.
    pub fn is_fork(&self) -> bool {
        self.fork.is_some()
    }

    /// The last command of the log that this state contains.
    pub fn replicated_zxid(&self) -> Zxid {
        self.fork.map_or(self.zxid, |fork| fork.base)
    }

    /// The revision under which clients know a change. That of a provisional change is below [`Zxid::ORIGIN`], so
    /// no client seems to have seen a command that the log does not have yet. Compare revisions for equality.
    pub fn revision_of(&self, changed: Zxid) -> Revision {
        if self.is_provisional(changed) {
            Revision(changed.0 - FORK_ORIGIN)
        } else {
            changed
        }
    }

    /// Whether the suspects of this fork probably renew their leases at members that it does not reach.
    pub fn suspects_may_live(&self) -> bool {
        self.fork.is_some_and(|fork| fork.suspects_may_live)
    }

    /// Sets [`State::suspects_may_live`] of a fork.
    pub fn set_suspects_may_live(&mut self, may_live: bool) {
        if let Some(fork) = &mut self.fork {
            fork.suspects_may_live = may_live;
        }
    }

    fn is_provisional(&self, command: Zxid) -> bool {
        self.fork.is_some_and(|fork| command > fork.base)
    }
}

/// Whether a revision is one of a fork, or older than any command of a log.
pub fn is_provisional_revision(revision: Revision) -> bool {
    (Revision(1)..Revision::ORIGIN).contains(&revision)
}

impl InstanceRef<'_> {
    /// Whether only a fork has this entry.
    pub fn is_provisional(&self) -> bool {
        self.state.is_provisional(self.state.tree.node(self.version.slot).czxid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Command;
    use crate::{CommandAction, LeaseId};

    #[test]
    fn the_revisions_of_a_fork_are_below_those_of_the_log() {
        let state = State::new();
        let revoke = Command::of_server(CommandAction::Revoke(LeaseId(1)));
        for random in [0, u64::MAX] {
            let mut fork = state.fork(State::new_fork_zxid(random));
            let changed = fork.apply_command(&revoke, &mut Vec::new()).zxid;
            assert!(is_provisional_revision(fork.revision_of(changed)));
            assert_eq!(fork.replicated_zxid(), state.zxid());
            assert_eq!(fork.revision_of(state.zxid()), state.zxid());
        }
    }
}
