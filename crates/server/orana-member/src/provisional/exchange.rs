//! The questions between members about provisional registrations: the changes and renewals within a minority, and
//! what the majority knows of the same clients. The messages are encoded by position.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use orana_state::{LeaseId, Zxid};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::overlay::{Change, Observers, Overlay, Subject};
use super::recent_actions::ClientAction;
use super::{TICK, WriteMode};
use crate::cluster::MemberQueryHandler;
use crate::local_member::LocalMember;
use crate::peer::MemberId;

/// Of the questions between members.
pub(crate) const TOPIC: &str = "provisional";
/// Further entries follow in the next answer.
const MAX_UPDATE_BYTES: usize = 4 << 20;
/// The subjects in one question.
const MAX_SUBJECTS: usize = 2000;
/// The shortest time between two requests for all changes of a member.
const RESTART_INTERVAL: Duration = Duration::from_secs(10);
/// The longest time for which a starting member waits until the others have merged.
const MAX_MERGE_WAIT: Duration = Duration::from_secs(3);

#[derive(Serialize, Deserialize)]
enum Question {
    /// Answered with an optional [`Update`].
    Changes(Cursor),
    /// Answered with a [`Statement`].
    Actions {
        subjects: Vec<Subject>,
        leases: Vec<LeaseId>,
    },
    /// Answered with a truth value.
    HasOverlay,
}

/// How much a member has of the overlay of another one.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Cursor {
    overlay: Zxid,
    number: u64,
}

/// The entries after a [`Cursor`].
#[derive(Serialize, Deserialize)]
pub(super) struct Update {
    changes: Vec<Change>,
    /// With times in milliseconds since 1970.
    renewals: Vec<(Subject, i64)>,
    pub(super) next: Cursor,
    is_complete: bool,
}

/// What one member knows.
#[derive(Serialize, Deserialize)]
struct Statement {
    /// For each subject of the question.
    actions: Vec<Option<ClientAction>>,
    /// The leases of the question whose clients it has heard within their periods.
    heard: Vec<LeaseId>,
    /// Zero if it has no majority.
    majority_for: Duration,
}

/// What all other members know that have answered.
#[derive(Default)]
pub(super) struct Testimony {
    actions: BTreeMap<Subject, ClientAction>,
    pub(super) heard: BTreeSet<LeaseId>,
    /// The longest time for which one of them has had a majority.
    pub(super) majority_for: Duration,
}

impl Testimony {
    pub(super) fn last_action(&self, subject: &Subject) -> Option<ClientAction> {
        self.actions.get(subject).copied()
    }

    fn add(&mut self, subjects: &[Subject], statement: Statement) {
        for (subject, action) in subjects.iter().zip(statement.actions) {
            if let Some(action) = action.filter(|action| Some(*action) > self.last_action(subject)) {
                self.actions.insert(subject.clone(), action);
            }
        }
        self.heard.extend(statement.heard);
        self.majority_for = self.majority_for.max(statement.majority_for);
    }
}

impl Overlay {
    pub(super) fn update_after(&self, cursor: Cursor) -> Update {
        enum Entry<'o> {
            Change(&'o Change),
            Renewal(LeaseId, i64),
        }
        let known = if cursor.overlay == self.id { cursor.number } else { 0 };
        let mut entries = BTreeMap::new();
        if known < self.last_number {
            for change in self.changes.values().filter(|change| change.number > known) {
                entries.insert(change.number, Entry::Change(&change.entry));
            }
            for (lease, renewal) in self.renewals.iter().filter(|(_, renewal)| renewal.number > known) {
                entries.insert(renewal.number, Entry::Renewal(*lease, renewal.entry));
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
    pub(super) fn receive_update(&mut self, update: Update, observers: &Observers) -> bool {
        for change in update.changes {
            self.receive(change, observers);
        }
        let mut has_all = true;
        for (subject, at) in update.renewals {
            match subject.lease_in(&self.state) {
                Some(lease) => _ = self.renew(lease, at, observers),
                None => has_all &= self.changes.contains_key(&subject),
            }
        }
        has_all
    }
}

impl MemberQueryHandler for LocalMember {
    fn answer(&self, question: &[u8]) -> Result<Vec<u8>, String> {
        let encoded = match postcard::from_bytes(question).map_err(|error| error.to_string())? {
            Question::Changes(cursor) => {
                postcard::to_allocvec(&self.provisional.read(|overlay| overlay.update_after(cursor)))
            }
            Question::Actions { subjects, leases } => postcard::to_allocvec(&self.statement(&subjects, leases)),
            Question::HasOverlay => postcard::to_allocvec(&self.provisional.has_overlay()),
        };
        encoded.map_err(|error| error.to_string())
    }
}

impl LocalMember {
    fn statement(&self, subjects: &[Subject], mut leases: Vec<LeaseId>) -> Statement {
        let now = Instant::now();
        leases.retain(|lease| self.replica.lease_deadlines.is_heard(*lease, now));
        let has_majority = self.cluster.has_majority() && !self.provisional.has_overlay();
        Statement {
            actions: subjects
                .iter()
                .map(|subject| self.replica.recent_actions.last(subject))
                .collect(),
            heard: leases,
            majority_for: if has_majority {
                self.cluster.connected_for()
            } else {
                Duration::ZERO
            },
        }
    }

    /// `None` if the member does not answer, or has a version without provisional registrations.
    async fn ask<A: DeserializeOwned>(&self, other: MemberId, question: &Question) -> Option<A> {
        let question = postcard::to_allocvec(question).ok()?;
        let answer = self.cluster.query(other, TOPIC, &question).await.ok()?;
        postcard::from_bytes(&answer).ok()
    }
}

/// Takes over the changes and renewals of all members that answer. Runs until it is dropped.
pub(super) async fn follow_others(member: &LocalMember) {
    let others = member.cluster.other_members();
    join_all(others.into_iter().map(|other| follow_member(member, other))).await;
    std::future::pending().await
}

async fn follow_member(member: &LocalMember, other: MemberId) {
    let registry = &member.provisional;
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
        let update: Option<Update> = member.ask(other, &Question::Changes(cursor)).await.flatten();
        let mut has_more = false;
        if let Some(update) = update {
            cursor = update.next;
            has_more = !update.is_complete;
            let has_all = registry.change(|overlay| overlay.receive_update(update, &member.observers()));
            lacks_subjects |= has_all == Some(false);
        }
        if !has_more {
            tokio::time::sleep(TICK).await;
        }
    }
}

/// Asks the other members. This one may have got a snapshot in place of the commands.
pub(super) async fn collect_testimony(member: &LocalMember, subjects: &[Subject], leases: &[LeaseId]) -> Testimony {
    let ask_member = async |other: MemberId| {
        let mut statements = Vec::new();
        let mut leases = leases.to_vec();
        let without_subjects = subjects.is_empty().then_some(subjects);
        for subjects in subjects.chunks(MAX_SUBJECTS).chain(without_subjects) {
            let question = Question::Actions {
                subjects: subjects.to_vec(),
                leases: std::mem::take(&mut leases),
            };
            let Some(statement) = member.ask::<Statement>(other, &question).await else {
                break;
            };
            statements.push((subjects, statement));
        }
        statements
    };
    let mut questions = Vec::new();
    for other in member.cluster.other_members() {
        questions.push(ask_member(other));
    }
    let mut testimony = Testimony::default();
    for (subjects, statement) in join_all(questions).await.into_iter().flatten() {
        testimony.add(subjects, statement);
    }
    testimony
}

/// Called at the start. If this member has restored the majority, it would serve lists without the provisional
/// registrations of the others.
pub(crate) async fn wait_for_merges(member: &LocalMember) {
    let wait_for = async |other: MemberId| {
        while member.provisional.mode() == WriteMode::Replicated
            && member.cluster.has_majority()
            && member.ask(other, &Question::HasOverlay).await == Some(true)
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
