//! Changes the members of the cluster, and makes another member the leader.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::formation::PeerStatus;
use super::{CALL_TIMEOUT, ClusterMember, MEMBERSHIP_INTERVAL};
use crate::cluster::membership::{ChangeError, ChangeRequest, MemberReport, MemberRole, check_change};
use crate::health::StateCheck;
use crate::peer::{CallError, ConnectionPurpose, MemberId};
use crate::proposer::forward_permit::ForwardPermit;
use crate::raft::{Leadership, method};

/// Maximum time for a quorum to confirm a change.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time after which a new leader knows the state of the others.
const LEARNING_TIME: Duration = Duration::from_millis(500);
/// Interval at which a leader checks whether it is fit to lead.
const FITNESS_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The body of the peer call `CHANGE`.
#[derive(Serialize, Deserialize)]
pub(super) struct ForwardedChange {
    change: ChangeRequest,
    permit: ForwardPermit,
}

impl ClusterMember {
    /// Changes the members, or makes another one the leader.
    ///
    /// # Errors
    /// The reason to reject the change, or for which it has failed.
    pub(crate) async fn change(&self, change: ChangeRequest) -> Result<(), ChangeError> {
        // After a handover, the previous leader can know its successor before the successor itself does.
        let mut leadership = self.raft.leadership();
        let _ = tokio::time::timeout(CALL_TIMEOUT, leadership.wait_for(|leader| leader.is_known())).await;
        match self.raft.leader() {
            Leadership::Own { .. } => {}
            Leadership::Other { leader, .. } => {
                return self.forward_change(leader, change).await;
            }
            Leadership::Unknown => {
                return Err(ChangeError::NoLeader);
            }
        }
        self.check(change).await?;
        if let ChangeRequest::Transfer(next) = change
            && let Some(objection) = self.objection_to_leader(next).await
        {
            return Err(objection);
        }
        let changing = async {
            match change {
                ChangeRequest::Transfer(next) => self.transfer(next).await,
                // The next leader removes this one, so that writes do not have to wait for an election.
                ChangeRequest::Remove(own) | ChangeRequest::Replace(own, _) if own == self.member => {
                    self.hand_over(CALL_TIMEOUT).await;
                    match self.raft.leader() {
                        Leadership::Other { leader, .. } => self.forward_change(leader, change).await,
                        _ => Err(ChangeError::NoSuccessor),
                    }
                }
                _ => self.raft.change_members(change).await,
            }
        };
        let changed = tokio::time::timeout(CHANGE_TIMEOUT, changing).await;
        changed.unwrap_or(Err(ChangeError::TimedOut(CHANGE_TIMEOUT)))
    }

    async fn forward_change(&self, leader: MemberId, change: ChangeRequest) -> Result<(), ChangeError> {
        let Some(permit) = self.report_to(leader, Instant::now()).await.permit else {
            return Err(ChangeError::LeaderNotResponding(leader));
        };
        self.request_change(leader, method::CHANGE, &ForwardedChange { change, permit })
            .await
    }

    /// Makes a change for another member, unless the network delayed it for so long that the operator may have moved on.
    pub(super) async fn accept_change(&self, forwarded: ForwardedChange) -> Result<(), ChangeError> {
        if !self.proposer.permit_issuer.accepts(forwarded.permit, Instant::now()) {
            return Err(ChangeError::Expired);
        }
        self.change(forwarded.change).await
    }

    /// Checks a change. A new leader needs a moment to learn the state of the others.
    async fn check(&self, change: ChangeRequest) -> Result<(), ChangeError> {
        let start = Instant::now();
        loop {
            let rejection = match (check_change(&self.ask_members().await, change), change) {
                (Err(rejection), _) => ChangeError::Rejected(rejection),
                // The engine rejects entries until a quorum has acknowledged a new leader.
                (Ok(()), _) if !self.raft.has_quorum() => ChangeError::NoQuorum,
                // As a voter, it would delay all writes until it has received the data.
                (Ok(()), ChangeRequest::Promote(added) | ChangeRequest::Replace(_, added))
                    if !self.raft.has_sent_state(added) =>
                {
                    ChangeError::MissingData(added)
                }
                (Ok(()), _) => return Ok(()),
            };
            if start.elapsed() >= LEARNING_TIME {
                return Err(rejection);
            }
            tokio::time::sleep(LEARNING_TIME / 10).await;
        }
    }

    /// Polls the members for their current status. The last heartbeat is too old to rely on: a change that needs the
    /// vote of a failed member blocks all writes until that member returns.
    async fn ask_members(&self) -> Vec<MemberReport> {
        let asked = self.raft.members().into_iter().map(|(mut report, _)| async move {
            if report.member != self.member {
                let status: Result<PeerStatus, _> = self.call_member(report.member, method::STATUS, &()).await;
                report.is_reachable = status.is_ok();
            }
            report
        });
        join_all(asked).await
    }

    /// Whether `member` answers at `address`. One host can have several names.
    async fn answers_at(&self, member: MemberId, address: &str) -> bool {
        let connection = self.links.open_address(address).await;
        connection.is_ok_and(|connection| connection.peer().member == member)
    }

    /// If this member leads, makes another one the leader, so that writes do not have to wait for an
    /// election.
    pub(crate) async fn hand_over(&self, timeout: Duration) {
        if !self.raft.leader().is_own() {
            return;
        }
        if let Some((_, next)) = self.find_next_leader().await {
            self.hand_over_to(next, timeout).await;
        }
    }

    async fn hand_over_to(&self, next: MemberId, timeout: Duration) {
        match tokio::time::timeout(timeout, self.transfer(next)).await {
            Ok(Ok(())) => tracing::info!(member = %next, "another member is now the leader"),
            Ok(Err(reason)) => tracing::warn!(%reason, "cannot transfer leadership"),
            Err(_elapsed) => tracing::warn!(member = %next, "the member has not taken over leadership"),
        }
    }

    /// The most suitable follower, and whether there is an objection to it.
    async fn find_next_leader(&self) -> Option<(bool, MemberId)> {
        let members = self.raft.members().into_iter().map(|(report, _)| report);
        // A closed connection is detected sooner than a missed heartbeat.
        let is_connected = |member| self.links.connected(member, ConnectionPurpose::Control).is_ok();
        let followers =
            members.filter(|one| one.role == MemberRole::Follower && one.is_reachable && is_connected(one.member));
        let candidates = followers.map(async |one: MemberReport| {
            let has_objection = self.objection_to_leader(one.member).await.is_some();
            (has_objection, one.lag, one.member)
        });
        let next = join_all(candidates).await.into_iter().min();
        next.map(|(has_objection, _, member)| (has_objection, member))
    }

    async fn objection_to_leader(&self, member: MemberId) -> Option<ChangeError> {
        match self.ask_load(member).await {
            Some(load) if load.state_check == StateCheck::Outvoted => Some(ChangeError::Diverged(member)),
            Some(load) if load.can_write() => None,
            _ => Some(ChangeError::LowDiskSpace(member)),
        }
    }

    /// Makes another member the leader and waits until it leads.
    pub(super) async fn transfer(&self, next: MemberId) -> Result<(), ChangeError> {
        if next == self.member {
            return Ok(());
        }
        let mut leadership = self.raft.leadership();
        self.raft.change_members(ChangeRequest::Transfer(next)).await?;
        let changed = leadership
            .wait_for(|leader| matches!(leader, Leadership::Other { .. }))
            .await;
        match changed.map(|leader| *leader) {
            Ok(Leadership::Other { leader, .. }) if leader != next => Err(ChangeError::OtherLeader(leader)),
            Ok(_) => Ok(()),
            Err(_) => Err(ChangeError::Engine(CallError::Stopped)),
        }
    }
}

/// Hands over the leadership while this member has too little disk space or a diverged state, because all members
/// depend on the disk and the snapshots of their leader.
pub(super) async fn step_down_while_unfit(member: Arc<ClusterMember>) {
    let mut timer = tokio::time::interval(FITNESS_CHECK_INTERVAL);
    timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        timer.tick().await;
        if member.raft.leader().is_own()
            && (member.proposer.disk().is_low() || member.is_outvoted())
            && let Some((false, next)) = member.find_next_leader().await
        {
            tracing::warn!(%next, "this member lacks disk space or has a diverged state: another member takes over leadership");
            member.hand_over_to(next, CALL_TIMEOUT).await;
        }
    }
}

/// Completes joint consensus changes whose caller gave up or exited after the first step. Without the second step,
/// writes would need a quorum of both the old and the new voters forever.
pub(super) async fn complete_changes(member: Arc<ClusterMember>) {
    let mut previous = None;
    loop {
        tokio::time::sleep(MEMBERSHIP_INTERVAL).await;
        let half = member.raft.half_change().filter(|_| member.raft.leader().is_own());
        if half.is_some()
            && half == previous
            && let Err(reason) = member.raft.complete_change().await
        {
            tracing::warn!(%reason, "cannot complete a membership change, will retry");
        }
        previous = half;
    }
}

/// Makes learners voters once they have received the log. A learner that answers at the address of a lost
/// voter takes its place, because the disk of that voter was wiped.
pub(super) async fn promote_learners(member: Arc<ClusterMember>) {
    let mut timer = tokio::time::interval(MEMBERSHIP_INTERVAL);
    timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        timer.tick().await;
        if !member.raft.leader().is_own() {
            continue;
        }
        let members = member.raft.members();
        // A member that was lost before it became a voter stays a learner.
        let mut learners = members.iter().filter(|(one, _)| one.role == MemberRole::Learner);
        let is_ready = |one: &MemberReport| one.is_reachable && member.raft.has_sent_state(one.member);
        let Some((learner, addresses)) = learners.find(|(one, _)| is_ready(one)) else {
            continue;
        };
        let voters = members.iter().filter(|(one, _)| one.role != MemberRole::Learner);
        let previous = join_all(voters.map(async |(voter, other)| {
            let is_same_place = other.peer == addresses.peer
                || (voter.member != member.member && member.answers_at(learner.member, &other.peer).await);
            is_same_place.then_some(voter)
        }));
        let change = match previous.await.into_iter().flatten().next() {
            // It was reachable a moment ago. Two members never have one address for long.
            Some(previous) if previous.is_reachable => continue,
            Some(previous) => ChangeRequest::Replace(previous.member, learner.member),
            None => ChangeRequest::Promote(learner.member),
        };
        match member.change(change).await {
            Ok(()) => tracing::info!(member = %learner.member, "a new member was promoted to voter"),
            Err(reason) => tracing::debug!(member = %learner.member, %reason, "the member stays a learner"),
        }
    }
}
