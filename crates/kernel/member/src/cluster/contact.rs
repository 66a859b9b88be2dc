//! Keeps in contact with the leader: reports the leases that were renewed here, and starts an election when the
//! leader's process has exited. If contact is lost, clients must move to other members in time, and writes are
//! rejected.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use orana_state::LeaseId;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::{CALL_TIMEOUT, ClusterMember};
use crate::cluster::membership::MemberRole;
use crate::peer::{ConnectionEnd, ConnectionPurpose, LinkState, MemberId};
use crate::proposer::forward_permit::ForwardPermit;
use crate::raft::{Leadership, method};

/// How long members need, once quorum is restored, to write the commands that waited during the outage.
const BACKLOG_TIME: Duration = Duration::from_secs(2);
/// A longer gap between two reports means that this member was paused and may have lost quorum in the meantime.
const MAX_REPORT_GAP: Duration = Duration::from_millis(1500);
/// Time without quorum after which writes are rejected. During an election, they wait.
const MAX_ELECTION_TIME: Duration = Duration::from_secs(4);
/// Time after which a follower that the leader does not reach counts as isolated. A new leader needs a moment.
const MAX_UNREACHED_TIME: Duration = Duration::from_secs(2);

/// What a follower tells the leader several times per second.
#[derive(Serialize, Deserialize)]
pub(super) struct RenewalReport {
    pub(super) renewed: Vec<LeaseId>,
    /// Whether further renewals may be waiting in the follower's sockets.
    pub(super) is_overloaded: bool,
}

/// The leader's answer to a report of renewals.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct RenewalResponse {
    /// The time since a quorum has last answered the leader; `None` if it has no quorum.
    pub(super) quorum_age: Option<Duration>,
    /// The reported leases that the leader has revoked. A member that receives no log has no other way to find out.
    pub(super) ended: Vec<LeaseId>,
    /// Whether the reporting member acknowledges the leader's log replication.
    pub(super) receives_log: bool,
    /// Lets the reporting member forward writes; `None` if the leader did not respond.
    pub(super) permit: Option<ForwardPermit>,
}

/// The period during which every report has confirmed quorum.
#[derive(Clone, Copy)]
pub(super) struct QuorumContact {
    first: Instant,
    last: Instant,
}

impl QuorumContact {
    /// A report has found a quorum.
    fn confirmed(previous: Option<QuorumContact>, now: Instant) -> QuorumContact {
        let continued = previous.filter(|previous| previous.is_current(now));
        QuorumContact {
            first: continued.map_or(now, |previous| previous.first),
            last: now,
        }
    }

    fn is_current(self, now: Instant) -> bool {
        now.saturating_duration_since(self.last) <= MAX_REPORT_GAP
    }

    fn is_stable(self, now: Instant) -> bool {
        self.is_current(now) && self.last - self.first >= BACKLOG_TIME
    }
}

/// Whether the leader can replicate its log to this follower, according to the leader's responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReplicationState {
    Healthy,
    FailingSince(Instant),
    /// Replication has failed for longer than [`MAX_UNREACHED_TIME`].
    Lost,
}

impl ReplicationState {
    fn after(self, response: &RenewalResponse, now: Instant) -> Self {
        match self {
            _ if response.receives_log => Self::Healthy,
            // A failed report is no evidence that the partition has healed.
            Self::Lost => Self::Lost,
            // The grace period starts over once a leader with quorum responds.
            _ if response.quorum_age.is_none() => Self::Healthy,
            Self::Healthy => Self::FailingSince(now),
            Self::FailingSince(since) if now - since > MAX_UNREACHED_TIME => Self::Lost,
            Self::FailingSince(_) => self,
        }
    }
}

/// Sends the leases that were renewed at this member to the leader, and learns whether it has quorum.
pub(super) async fn report_renewals(member: Arc<ClusterMember>, interval: Duration) {
    let mut timer = tokio::time::interval(interval);
    timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut reported = Instant::now();
    let mut connected_at = reported;
    let mut others_down_at = reported;
    let mut fit_at = reported;
    let mut replication = ReplicationState::Healthy;
    let mut contact = None;
    let mut leadership = member.raft.leadership();
    loop {
        // A new leader is asked at once, because clients with locks wait for its confirmation.
        tokio::select! {
            biased;
            Ok(()) = leadership.changed() => {}
            _ = timer.tick() => {}
        }
        let now = Instant::now();
        member.pause_guard.lock().tick(now);
        let response = match member.raft.leader() {
            Leadership::Own { .. } => {
                replication = ReplicationState::Healthy;
                RenewalResponse {
                    quorum_age: member.raft.quorum_age(),
                    ended: Vec::new(),
                    receives_log: true,
                    permit: None,
                }
            }
            known @ Leadership::Other { leader, .. } => {
                // An unresponsive leader must not delay the reports to its successor.
                let response = tokio::select! {
                    response = member.report_to(leader, reported) => response,
                    () = member.wait_for_other_leader(known) => continue,
                };
                replication = replication.after(&response, now);
                let is_isolated = response.quorum_age.is_none() || replication == ReplicationState::Lost;
                member.is_leader_isolated.store(is_isolated, Ordering::Relaxed);
                response
            }
            Leadership::Unknown => RenewalResponse::default(),
        };
        let has_quorum = response.quorum_age.is_some() && member.has_quorum();
        contact = has_quorum.then(|| QuorumContact::confirmed(contact, now));
        *member.quorum_contact.lock() = contact;
        // The next report repeats the leases of a failed report. The same leader can return after a period in which
        // this member knew of no leader.
        if let Some(age) = response.quorum_age {
            reported = now;
            // The other members may have elected a successor since the leader last heard from them.
            let confirmed = now.checked_sub(age).unwrap_or(now);
            let deadlines = &member.replica.lease_deadlines;
            deadlines.withdraw_confirmations(&response.ended);
            deadlines.confirm_renewals(confirmed, Instant::now());
        }
        if has_quorum {
            connected_at = now;
            if member.health.lock().unfit.is_none() {
                fit_at = now;
                member.serve_with_quorum();
            } else {
                member.rejects_writes.store(false, Ordering::Relaxed);
                member.connections.shed(fit_at, now);
            }
        } else {
            if !member.can_others_lead() {
                others_down_at = now;
            }
            member.serve_without_quorum(connected_at, others_down_at, Instant::now());
        }
    }
}

impl ClusterMember {
    /// Whether a quorum has been connected for so long that no member has commands left from an outage.
    pub(crate) fn has_stable_quorum(&self) -> bool {
        let contact = *self.quorum_contact.lock();
        contact.is_some_and(|contact| contact.is_stable(Instant::now()))
    }

    /// Whether the last report has reached a leader with quorum. Unlike [`ClusterMember::has_quorum`], this is false
    /// for a member that has just restarted and only remembers a leader.
    pub(super) fn has_confirmed_quorum(&self) -> bool {
        self.quorum_contact.lock().is_some() && self.has_quorum()
    }

    /// Immediately reports the renewals made after `since`. Returns whether a leader with quorum received them.
    pub(crate) async fn report_renewals_since(&self, since: Instant) -> bool {
        match self.raft.leader() {
            Leadership::Own { .. } => self.raft.has_quorum(),
            Leadership::Other { leader, .. } => self.report_to(leader, since).await.quorum_age.is_some(),
            Leadership::Unknown => false,
        }
    }

    /// A leader that does not answer counts as one without quorum.
    pub(super) async fn report_to(&self, leader: MemberId, since: Instant) -> RenewalResponse {
        let deadlines = &self.replica.lease_deadlines;
        let report = RenewalReport {
            renewed: deadlines.renewed_since(since),
            is_overloaded: deadlines.overload.protects_leases(Instant::now()),
        };
        let response = self.call_member(leader, method::RENEW, &report).await;
        let response: RenewalResponse = response.unwrap_or_default();
        if let Some(permit) = response.permit {
            self.proposer.receive_permit(permit, Instant::now());
        }
        response
    }

    /// Whether quorum has been missing for longer than an election takes.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        self.rejects_writes.load(Ordering::Relaxed) && !self.has_quorum()
    }

    /// The time since this member has started, or since its last outage has ended.
    pub(crate) fn connected_for(&self) -> Duration {
        self.outage_at.lock().elapsed()
    }

    fn serve_with_quorum(&self) {
        let has_rejected = self.rejects_writes.swap(false, Ordering::Relaxed);
        let clients = self.connections.end_shedding();
        if has_rejected || clients > 0 {
            tracing::info!(
                clients,
                "quorum restored: writes are accepted, and clients with a rejected write \
                 are disconnected once, so that they register again"
            );
        }
        // It may have started without quorum.
        if has_rejected {
            self.save_fingerprint();
        }
    }

    /// Rejects writes and sheds clients, because a leader elected by the other members would miss the renewals made
    /// here and expire the leases. `others_down_at` is the last time that too many members were down to elect one.
    /// Counting from then gives returning members time for an election before clients are sent to them.
    fn serve_without_quorum(&self, since: Instant, others_down_at: Instant, now: Instant) {
        let time = now - since;
        if time >= MAX_ELECTION_TIME {
            *self.outage_at.lock() = now;
            if !self.rejects_writes.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    seconds = time.as_secs(),
                    "quorum lost: writes are rejected until it is restored"
                );
            }
        }
        if !self.can_others_lead() {
            return;
        }
        let clients = self.connections.shed(since.max(others_down_at), now);
        if clients > 0 {
            tracing::warn!(
                clients,
                seconds = time.as_secs(),
                "isolated from the other members, which may have elected another leader: clients are disconnected, so \
                 that they try other members"
            );
        }
    }

    /// Whether clients should look for another member.
    pub(crate) fn is_shedding(&self) -> bool {
        self.health.lock().unfit.is_some() || self.is_isolated()
    }

    /// Whether this member has lost quorum while the others may have it.
    pub(crate) fn is_isolated(&self) -> bool {
        self.has_lost_quorum() && self.can_others_lead()
    }

    /// Whether the other voters that are not known to be down are enough for a quorum.
    pub(crate) fn can_others_lead(&self) -> bool {
        self.is_quorum(|voter| voter != self.member && !self.links.is_down(voter))
    }

    /// False if too many voters are known to be down for an election.
    pub(crate) fn can_quorum_form(&self) -> bool {
        self.is_quorum(|voter| !self.links.is_down(voter))
    }

    fn is_quorum(&self, counts: impl Fn(MemberId) -> bool) -> bool {
        let members = self.raft.members();
        let voters = || members.iter().filter(|(one, _)| one.role != MemberRole::Learner);
        voters().filter(|(one, _)| counts(one.member)).count() > voters().count() / 2
    }
}

/// Detects that the leader's process has exited: the OS closes its connections and refuses new ones.
pub(super) async fn replace_lost_leaders(member: Arc<ClusterMember>) {
    let mut leadership = member.raft.leadership();
    let mut logged = Leadership::Unknown;
    loop {
        let current = *leadership.borrow_and_update();
        if std::mem::replace(&mut logged, current) != current {
            match current {
                Leadership::Own { term } => tracing::info!(term, "this member is the leader"),
                Leadership::Other { leader, term } => tracing::info!(%leader, term, "another member is the leader"),
                Leadership::Unknown => tracing::info!("no leader is elected"),
            }
        }
        let link = match current {
            Leadership::Other { leader, .. } => member.links.watch(leader, ConnectionPurpose::Control),
            _ => None,
        };
        let (Leadership::Other { leader, .. }, Some(link)) = (current, link) else {
            if leadership.changed().await.is_err() {
                return;
            }
            continue;
        };
        tokio::select! {
            end = wait_for_process_end(link) => {
                // A leader that shuts down gracefully has already transferred leadership.
                if end.is_some_and(|end| end != ConnectionEnd::Goodbye) && !member.is_outvoted() {
                    tracing::warn!(%leader, "the leader process has exited: starting an election");
                    member.raft.replace_leader(leader).await;
                }
                if leadership.has_changed().is_ok_and(|changed| !changed) {
                    let _ = tokio::time::timeout(CALL_TIMEOUT, leadership.changed()).await;
                }
            }
            changed = leadership.changed() => if changed.is_err() { return },
        }
    }
}

/// Waits until the process of a connected member has ended. Returns how its connection has ended, or
/// `None` if the member was removed.
async fn wait_for_process_end(mut link: watch::Receiver<LinkState>) -> Option<ConnectionEnd> {
    // A new state can replace one that this task has not seen.
    let (mut end, mut was_connected) = (None, false);
    loop {
        match &*link.borrow_and_update() {
            LinkState::Ended(reason) => (end, was_connected) = (Some(reason.clone()), true),
            LinkState::Connecting(error) if was_connected && error.is_refused_by_system() => {
                return end.or(Some(ConnectionEnd::Closed));
            }
            LinkState::Up(_) => (end, was_connected) = (None, true),
            LinkState::Connecting(_) => {}
        }
        if link.changed().await.is_err() {
            return None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_report_does_not_end_a_one_way_partition() {
        let start = Instant::now();
        let response = |receives_log| RenewalResponse {
            quorum_age: Some(Duration::ZERO),
            ended: Vec::new(),
            receives_log,
            permit: None,
        };
        let mut state = ReplicationState::Healthy;
        for (seconds, reply, is_lost) in [
            (0, response(false), false),
            (1, RenewalResponse::default(), false),
            (3, response(false), false),
            (6, response(false), true),
            (7, RenewalResponse::default(), true),
            (8, response(false), true),
            (9, response(true), false),
        ] {
            state = state.after(&reply, start + Duration::from_secs(seconds));
            assert_eq!(state == ReplicationState::Lost, is_lost, "after {seconds} s");
        }
    }

    #[test]
    fn a_quorum_is_stable_after_two_seconds_without_a_pause() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut contact = None;
        for (seconds, is_stable) in [(0, false), (1, false), (2, true), (9, false), (10, false), (11, true)] {
            let confirmed = QuorumContact::confirmed(contact, at(seconds));
            assert_eq!(confirmed.is_stable(at(seconds)), is_stable, "after {seconds} s");
            assert!(!confirmed.is_stable(at(seconds + 2)), "paused after {seconds} s");
            contact = Some(confirmed);
        }
    }
}
