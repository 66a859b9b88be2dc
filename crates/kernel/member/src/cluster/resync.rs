//! Makes a member discard its state and fetch that of the cluster. The member marks its data directory and restarts. It
//! then sets its data aside, and replaces its former self like any member with an empty disk.

use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::join_all;

use super::ClusterMember;
use crate::cluster::membership::{ChangeError, MemberRole};
use crate::peer::{CallError, MemberId};
use crate::raft::method;
use crate::runtime::blocking::block_in_place;

/// Counts the resyncs of this member that are being checked or were accepted.
#[derive(Default)]
pub(super) struct ResyncClaims(AtomicUsize);

/// Withdraws its claim when it is dropped.
struct ResyncClaim<'c>(&'c ResyncClaims);

impl ResyncClaims {
    fn claim(&self) -> ResyncClaim<'_> {
        self.0.fetch_add(1, Ordering::SeqCst);
        ResyncClaim(self)
    }

    pub(super) fn any(&self) -> bool {
        self.0.load(Ordering::SeqCst) > 0
    }
}

impl Drop for ResyncClaim<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::SeqCst);
    }
}

impl ClusterMember {
    /// Returns when `member` has agreed to restart.
    ///
    /// # Errors
    /// If the member does not respond, or the cluster would lose quorum without it.
    pub(crate) async fn resync(&self, member: MemberId) -> Result<(), ChangeError> {
        if member == self.member {
            self.accept_resync().await
        } else {
            self.request_change(member, method::RESYNC, &()).await
        }
    }

    pub(super) async fn accept_resync(&self) -> Result<(), ChangeError> {
        // Claim first and ask the others afterward. If two members do this at once, at least one sees the other's
        // claim.
        let claim = self.resync_claims.claim();
        let mut voters = self.raft.members();
        voters.retain(|(one, _)| one.role != MemberRole::Learner);
        let others = voters.iter().filter(|(one, _)| one.member != self.member);
        let loads = join_all(others.map(|(one, _)| self.ask_load(one.member))).await;
        let healthy = loads
            .iter()
            .flatten()
            .filter(|load| load.is_serving && load.has_quorum && load.can_write() && !load.is_resyncing);
        if healthy.count() <= voters.len() / 2 {
            return Err(ChangeError::NeededForQuorum(self.member));
        }
        // With an empty disk, this member would form a new cluster.
        if !self.is_configured_to_join {
            return Err(ChangeError::CannotRejoin(self.member));
        }
        block_in_place(|| self.raft.store()?.mark_for_resync()).map_err(CallError::storage)?;
        tracing::warn!("an operator has requested a resync: this member restarts and fetches the state of the cluster");
        // The claim lasts until the process restarts.
        std::mem::forget(claim);
        self.resync_requested.notify_one();
        Ok(())
    }
}
