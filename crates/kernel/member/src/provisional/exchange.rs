//! The messages between members about provisional registrations: the changes and renewals within a minority, and what
//! the members with quorum know about the same clients. The messages are encoded by position.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use orana_core::Timestamp;
use orana_state::{Command, CommandAction, CommandOutcome, LeaseId, Registration, RegistrationKey, State, Zxid};
use serde::{Deserialize, Serialize};

use super::TICK;
use super::overlay::{Change, Observers, Overlay, Subject, is_ending};
use super::recent_actions::{ClientAction, RecentActions};
use super::registry::WriteMode;
use crate::cluster::MemberQuery;
use crate::local_member::LocalMember;
use crate::peer::MemberId;
use crate::runtime::blocking::block_in_place;
use crate::runtime::clock::wall_time;

/// Caps the size of a response. The remaining entries follow in the next one.
const MAX_UPDATE_BYTES: usize = 4 << 20;
/// The maximum number of subjects in one query.
const MAX_SUBJECTS: usize = 2000;
/// The shortest time between two requests for all changes of a member.
const RESTART_INTERVAL: Duration = Duration::from_secs(10);
/// How long a merge waits for unresponsive members that the leader can still reach.
const MAX_CLUSTER_VIEW_WAIT: Duration = Duration::from_secs(1);
/// The longest time for which a starting member waits until the others have merged.
const MAX_MERGE_WAIT: Duration = Duration::from_secs(3);

/// Asks for the changes of a member's overlay after a cursor. A member without an overlay answers `None`.
#[derive(Serialize, Deserialize)]
struct ChangesQuery(Cursor);

/// Asks what a member knows about these subjects and leases.
#[derive(Serialize, Deserialize)]
struct ActionsQuery {
    subjects: Vec<Subject>,
    leases: Vec<LeaseId>,
}

/// Asks whether a member still has provisional changes.
#[derive(Serialize, Deserialize)]
struct OverlayQuery;

/// How far a member has read another member's overlay.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Cursor {
    overlay: Zxid,
    number: u64,
}

/// The entries after a [`Cursor`].
#[derive(Serialize, Deserialize)]
pub(super) struct Update {
    changes: Vec<Change>,
    renewals: Vec<(Subject, Timestamp)>,
    pub(super) next: Cursor,
    is_complete: bool,
}

/// What one member knows.
#[derive(Serialize, Deserialize)]
struct MemberView {
    /// The client's last action for each subject in the query.
    actions: Vec<Option<ClientAction>>,
    /// The leases in the query that were renewed at this member within their period.
    heard: Vec<LeaseId>,
    /// Zero if it has no quorum.
    quorum_for: Duration,
    /// On the leader, the members that it can reach.
    reached: Option<Vec<MemberId>>,
}

/// The combined views of this member and of all members that responded.
#[derive(Default)]
pub(super) struct ClusterView {
    actions: BTreeMap<Subject, ClientAction>,
    pub(super) heard: BTreeSet<LeaseId>,
    /// The longest time for which one of them has had quorum.
    pub(super) quorum_for: Duration,
    witnesses: BTreeSet<MemberId>,
    reached: Option<Vec<MemberId>>,
}

impl ClusterView {
    pub(super) fn last_action(&self, subject: &Subject) -> Option<ClientAction> {
        self.actions.get(subject).copied()
    }

    /// Whether the leader has responded, along with every member that can report renewals to the leader.
    pub(super) fn is_complete(&self) -> bool {
        let reached = self.reached.as_ref();
        reached.is_some_and(|reached| reached.iter().all(|member| self.witnesses.contains(member)))
    }

    fn add(&mut self, subjects: &[Subject], statement: MemberView) {
        for (subject, action) in subjects.iter().zip(statement.actions) {
            if let Some(action) = action.filter(|action| Some(*action) > self.last_action(subject)) {
                self.actions.insert(subject.clone(), action);
            }
        }
        self.heard.extend(statement.heard);
        self.quorum_for = self.quorum_for.max(statement.quorum_for);
        self.reached = statement.reached.or(self.reached.take());
    }
}

impl Overlay {
    pub(super) fn update_after(&self, cursor: Cursor) -> Update {
        enum Entry<'o> {
            Change(&'o Change),
            Renewal(LeaseId, Timestamp),
        }
        let known = if cursor.overlay == self.id { cursor.number } else { 0 };
        let mut entries = BTreeMap::new();
        if known < self.last_number {
            for (subject, change) in &self.changes {
                if change.number > known && change.entry.is_in_effect(subject, &self.state) {
                    entries.insert(change.number, Entry::Change(&change.entry));
                }
            }
            for (lease, renewal) in &self.renewals {
                if renewal.number > known && self.state.lease(*lease).is_some() {
                    entries.insert(renewal.number, Entry::Renewal(*lease, renewal.entry));
                }
            }
        }
        let mut update = Update {
            changes: Vec::new(),
            renewals: Vec::new(),
            next: Cursor {
                overlay: self.id,
                number: self.last_number,
            },
            is_complete: true,
        };
        let mut bytes = 0;
        for (number, entry) in entries {
            if bytes >= MAX_UPDATE_BYTES {
                update.next.number = number - 1;
                update.is_complete = false;
                break;
            }
            match entry {
                Entry::Change(change) => {
                    bytes += change.bytes();
                    update.changes.push(change.clone());
                }
                Entry::Renewal(lease, at) => {
                    let subject = Subject::renewed_by(&self.state, lease);
                    bytes += subject.bytes();
                    update.renewals.push((subject, at));
                }
            }
        }
        update
    }

    /// Returns false if the update renews something that this fork does not have.
    pub(super) fn receive_update(&mut self, update: Update, actions: &RecentActions, observers: &Observers) -> bool {
        let mut unseen = Vec::new();
        for change in update.changes {
            if let CommandAction::Register(Registration { key, .. }) = &change.command.action
                && self.state.registration(key).is_none()
            {
                unseen.push(key.clone());
            }
            self.receive(change, actions, observers);
        }
        let mut has_all = true;
        for (subject, at) in update.renewals {
            match subject.lease_in(&self.state) {
                Some(lease) => _ = self.renew(lease, at, observers),
                None => {
                    let change = self.changes.get(&subject);
                    has_all &= change.is_some_and(|change| is_ending(&change.entry.command.action));
                }
            }
        }
        for key in &unseen {
            self.end_if_left_behind(key, observers);
        }
        has_all
    }

    /// Ends the lease of a connection at another minority, if its client has since deregistered the instance at this one.
    /// Should the connection be alive after all, the loss of its lease makes its client register again.
    fn end_if_left_behind(&mut self, key: &RegistrationKey, observers: &Observers) -> Option<CommandOutcome> {
        let lease = key.client?;
        let deregistered_at = self.changed_at(&Subject::Instance(self.state.client_instance(key)?))?;
        let revocation = Command::of_server(CommandAction::Revoke(lease));
        let is_left_behind = self.renewed_at(lease) < Some(deregistered_at) && self.accepts(&revocation.action);
        is_left_behind.then(|| self.write(&revocation, deregistered_at, observers))
    }
}

impl MemberQuery for ChangesQuery {
    const NAME: &'static str = "provisional-changes";
    type Answer = Option<Update>;
}

impl MemberQuery for ActionsQuery {
    const NAME: &'static str = "provisional-actions";
    type Answer = MemberView;
}

impl MemberQuery for OverlayQuery {
    const NAME: &'static str = "provisional-overlay";
    type Answer = bool;
}

/// Lets the other members read this member's provisional changes.
pub(crate) fn answer_queries(member: &Arc<LocalMember>) {
    let owner = || Arc::downgrade(member);
    member.cluster.answer(owner(), |member, ChangesQuery(cursor)| {
        Ok(member.provisional.read(|overlay| overlay.update_after(cursor)))
    });
    member.cluster.answer(owner(), |member, query: ActionsQuery| {
        Ok(member.statement(&query.subjects, query.leases))
    });
    member
        .cluster
        .answer(owner(), |member, OverlayQuery| Ok(member.provisional.has_overlay()));
}

impl LocalMember {
    fn statement(&self, subjects: &[Subject], mut leases: Vec<LeaseId>) -> MemberView {
        let replicated = self.replica.state.read().clone();
        leases.retain(|lease| self.has_heard(*lease, &replicated));
        let members = self.raft.members().into_iter().map(|(report, _)| report);
        let reached = members.filter(|report| report.is_reachable).map(|report| report.member);
        let has_quorum = self.cluster.has_quorum() && !self.provisional.has_overlay();
        MemberView {
            actions: subjects
                .iter()
                .map(|subject| self.replica.recent_actions.last(subject))
                .collect(),
            heard: leases,
            quorum_for: if has_quorum {
                self.cluster.connected_for()
            } else {
                Duration::ZERO
            },
            reached: self.raft.leader().is_own().then(|| reached.collect()),
        }
    }

    /// Whether the client of a lease has renewed it or has registered within its period: at this member, in its
    /// minority, or in the log.
    fn has_heard(&self, lease: LeaseId, replicated: &State) -> bool {
        if self.replica.lease_deadlines.is_heard(lease, Instant::now()) {
            return true;
        }
        let now = wall_time();
        let subject = Subject::renewed_by(replicated, lease);
        let period = replicated.lease(lease).map_or(Duration::ZERO, |lease| lease.period());
        let last = self.replica.recent_actions.last(&subject);
        let lives_in_fork = self.provisional.read(|overlay| {
            let in_fork = subject.lease_in(&overlay.state);
            in_fork.is_some_and(|lease| overlay.is_living(lease, now))
        });
        lives_in_fork == Some(true) || last.is_some_and(|last| now < last.at + period)
    }
}

/// Keeps copying the changes and renewals of all reachable members, until the future is dropped.
pub(super) async fn follow_others(member: &LocalMember) {
    let others = member.cluster.other_members();
    join_all(others.into_iter().map(|other| follow_member(member, other))).await;
    std::future::pending().await
}

async fn follow_member(member: &LocalMember, other: MemberId) {
    let actions = &member.replica.recent_actions;
    let mut cursor = Cursor::default();
    let mut restarted_at = Instant::now();
    let mut lacks_subjects = false;
    loop {
        if lacks_subjects && restarted_at.elapsed() >= RESTART_INTERVAL {
            // This member has expired something a moment before its renewal arrived.
            cursor = Cursor::default();
            restarted_at = Instant::now();
            lacks_subjects = false;
        }
        let update = member.cluster.ask_one(other, &ChangesQuery(cursor)).await.flatten();
        let mut has_more = false;
        if let Some(update) = update {
            cursor = update.next;
            has_more = !update.is_complete;
            let has_all =
                member.change_overlay(|overlay, observers| overlay.receive_update(update, actions, observers));
            lacks_subjects |= has_all == Some(false);
        }
        if !has_more {
            tokio::time::sleep(TICK).await;
        }
    }
}

/// Asks the other members what these clients did last. This member may have missed those commands, if it received a
/// snapshot instead.
pub(super) async fn collect_cluster_view(
    member: &LocalMember,
    subjects: &[Subject],
    leases: &[LeaseId],
) -> ClusterView {
    let started = Instant::now();
    let mut cluster_view = ClusterView::default();
    // A member that has just returned can be part of the quorum before it responds to these requests.
    while started.elapsed() < MAX_CLUSTER_VIEW_WAIT {
        let mut questions = FuturesUnordered::new();
        for other in member.cluster.other_members() {
            if !cluster_view.witnesses.contains(&other) {
                questions.push(async move { (other, query_member(member, other, subjects, leases).await) });
            }
        }
        let own = block_in_place(|| member.statement(subjects, leases.to_vec()));
        cluster_view.add(subjects, own);
        cluster_view.witnesses.insert(member.raft.status().member);
        // A member that the leader cannot reach may never respond.
        while !cluster_view.is_complete()
            && let Some((other, statements)) = questions.next().await
        {
            let Some(statements) = statements else { continue };
            cluster_view.witnesses.insert(other);
            for (subjects, statement) in statements {
                cluster_view.add(subjects, statement);
            }
        }
        if cluster_view.is_complete() {
            break;
        }
        tokio::time::sleep(TICK).await;
    }
    cluster_view
}

/// Asks one member about these subjects and leases. Returns `None` if any of the queries gets no response.
async fn query_member<'s>(
    member: &LocalMember,
    other: MemberId,
    subjects: &'s [Subject],
    leases: &[LeaseId],
) -> Option<Vec<(&'s [Subject], MemberView)>> {
    let mut statements = Vec::new();
    let mut leases = leases.to_vec();
    let without_subjects = subjects.is_empty().then_some(subjects);
    for subjects in subjects.chunks(MAX_SUBJECTS).chain(without_subjects) {
        let query = ActionsQuery {
            subjects: subjects.to_vec(),
            leases: std::mem::take(&mut leases),
        };
        statements.push((subjects, member.cluster.ask_one(other, &query).await?));
    }
    Some(statements)
}

/// Called at startup. If this member's return restored quorum, its lists lack the other members' provisional
/// registrations until they have merged.
pub(crate) async fn wait_for_merges(member: &LocalMember) {
    let wait_for = async |other: MemberId| {
        while member.provisional.mode() == WriteMode::Replicated
            && member.cluster.has_quorum()
            && member.cluster.ask_one(other, &OverlayQuery).await == Some(true)
        {
            tokio::time::sleep(TICK).await;
        }
    };
    let mut merges = Vec::new();
    for other in member.cluster.other_members() {
        merges.push(wait_for(other));
    }
    let _ = tokio::time::timeout(MAX_MERGE_WAIT, join_all(merges)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_view_needs_the_leader_and_each_member_that_it_reaches() {
        for (reached, witnesses, is_complete) in [
            (None, &[1, 2][..], false),
            (Some(&[1, 2, 3][..]), &[1, 2], false),
            (Some(&[1, 2]), &[1, 2], true),
        ] {
            let cluster_view = ClusterView {
                reached: reached.map(|reached| reached.iter().copied().map(MemberId).collect()),
                witnesses: witnesses.iter().copied().map(MemberId).collect(),
                ..ClusterView::default()
            };
            assert_eq!(cluster_view.is_complete(), is_complete, "{reached:?}, {witnesses:?}");
        }
    }
}
