//! Decides what a target has to be told.

use std::collections::{BTreeMap, BTreeSet};

use orana_api::MessageCode;
use orana_api::overview::{OpenProblem, OpenProblemKind};
use orana_api::problems::ProblemSeverity;
use orana_core::Timestamp;
use orana_state::{Area, Record};
use serde::{Deserialize, Serialize};

use super::format::MessageBudget;
use crate::inventory::problems::summarize;
use crate::shorten;

/// Further problems are announced when others have ended.
const MAX_ANNOUNCED: usize = 500;
/// A problem must be seen, or be absent, in this many rounds in a row.
const STEADY_ROUNDS: u64 = 2;
/// A new leader first lets the clients reconnect, because their problems seem to be gone until then.
const TAKEOVER_ROUNDS: u64 = 12;

/// What a target has been told. Stored under its name.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct WebhookProgress {
    /// The problems that it knows to be open, by ID.
    announced: BTreeMap<String, Notification>,
    /// It knows the changes up to this revision.
    pub(super) revision: i64,
    /// The number of messages that it has accepted.
    pub(super) sequence: u64,
}

/// One item of a message. In the format `standard`, receivers get these fields.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Notification {
    #[serde(rename = "type")]
    pub(super) kind: NotificationKind,
    /// The ID of the problem, or the revision of the change.
    pub(super) id: String,
    pub(super) severity: ProblemSeverity,
    pub(super) namespaces: Vec<String>,
    pub(super) summary: String,
    /// The start of the problem, or the time of the change.
    pub(super) at: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum NotificationKind {
    Problem,
    Recovery,
    Change,
}

/// The problems that a leader has seen since it took over.
#[derive(Clone, Default)]
pub(super) struct ProblemHistory {
    round: u64,
    /// By ID, the first and the last round in which it was open.
    seen: BTreeMap<String, (u64, u64)>,
    /// Those that have lasted and are not muted.
    steady: Vec<SteadyProblem>,
    muted: BTreeSet<String>,
}

#[derive(Clone)]
struct SteadyProblem {
    notification: Notification,
    /// What a target with namespaces gets. Its readers are a team, so it must not learn of names in other namespaces.
    for_namespace: Option<Notification>,
}

impl Record for WebhookProgress {
    const AREA: Area = Area::WebhookProgress;
    const VERSION: u8 = 1;
}

impl Notification {
    /// A target with namespaces gets nothing about the cluster itself.
    pub(super) fn is_within(&self, namespaces: &[String]) -> bool {
        namespaces.is_empty() || self.namespaces.iter().any(|one| namespaces.contains(one))
    }
}

impl SteadyProblem {
    fn new(problem: &OpenProblem) -> SteadyProblem {
        let notification = Notification {
            kind: NotificationKind::Problem,
            id: problem.id.clone(),
            severity: problem.kind.severity(),
            namespaces: problem.namespaces.clone(),
            summary: shorten(&problem.summary),
            at: problem.at,
        };
        let mut differences = problem.near_match.iter().flat_map(|similar| &similar.differences);
        let for_namespace = match problem.kind {
            _ if !differences.any(|one| one.code == MessageCode::NearNamespace) => Some(notification.clone()),
            // Without the near match, these are no problem.
            OpenProblemKind::UnresolvedSubscription | OpenProblemKind::ConfigNotFound => None,
            _ => Some(Notification {
                summary: shorten(&summarize(&OpenProblem {
                    near_match: None,
                    ..problem.clone()
                })),
                ..notification.clone()
            }),
        };
        SteadyProblem {
            notification,
            for_namespace,
        }
    }

    fn for_target(&self, namespaces: &[String]) -> Option<&Notification> {
        if namespaces.is_empty() {
            return Some(&self.notification);
        }
        self.for_namespace.as_ref().filter(|one| one.is_within(namespaces))
    }
}

impl ProblemHistory {
    pub(super) fn add_round(&mut self, open: &[OpenProblem], muted: &[OpenProblem]) {
        self.round += 1;
        let round = self.round;
        self.muted = muted.iter().map(|problem| problem.id.clone()).collect();
        self.seen.retain(|_, (_, last)| *last + TAKEOVER_ROUNDS > round);
        self.steady.clear();
        for problem in open.iter().filter(|one| one.kind.severity() != ProblemSeverity::Info) {
            let (first, last) = self.seen.entry(problem.id.clone()).or_insert((round, round));
            if *last + 1 < round {
                *first = round;
            }
            *last = round;
            if round + 1 - *first >= STEADY_ROUNDS {
                self.steady.push(SteadyProblem::new(problem));
            }
        }
    }

    /// A muted problem has not ended.
    fn has_ended(&self, id: &str) -> bool {
        let is_absent = match self.seen.get(id) {
            Some((_, last)) => last + STEADY_ROUNDS <= self.round,
            None => self.round >= TAKEOVER_ROUNDS,
        };
        is_absent && !self.muted.contains(id)
    }
}

impl WebhookProgress {
    pub(super) fn starting_after(revision: i64) -> WebhookProgress {
        WebhookProgress {
            announced: BTreeMap::new(),
            revision,
            sequence: 0,
        }
    }

    /// Returns the new problems and the recoveries, and counts them as told.
    pub(super) fn advance(
        &mut self,
        history: &ProblemHistory,
        namespaces: &[String],
        budget: &mut MessageBudget,
    ) -> Vec<Notification> {
        let mut notifications = Vec::new();
        for problem in history
            .steady
            .iter()
            .filter_map(|problem| problem.for_target(namespaces))
        {
            let is_new = self.announced.len() < MAX_ANNOUNCED && !self.announced.contains_key(&problem.id);
            if is_new && budget.admits(problem) {
                self.announced.insert(problem.id.clone(), problem.clone());
                notifications.push(problem.clone());
            }
        }
        self.announced.retain(|id, problem| {
            let recovery = history.has_ended(id).then(|| Notification {
                kind: NotificationKind::Recovery,
                ..problem.clone()
            });
            let recovery = recovery.filter(|recovery| budget.admits(recovery));
            let is_still_announced = recovery.is_none();
            notifications.extend(recovery);
            is_still_announced
        });
        notifications
    }
}

#[cfg(test)]
mod tests {
    use orana_api::diagnosis::NearMatch;
    use orana_api::message;

    use super::*;

    /// Each round has the IDs of its problems, which are also their namespaces. One in uppercase is muted. Returns
    /// `ROUND KIND ID` for each notification.
    fn notify(progress: &mut WebhookProgress, rounds: &[&str], namespaces: &[String]) -> Vec<String> {
        let problem = |id: char| OpenProblem {
            id: id.to_ascii_lowercase().to_string(),
            namespaces: vec![id.to_string()],
            ..OpenProblem::new(OpenProblemKind::NoProvider, "pay")
        };
        let mut history = ProblemHistory::default();
        let mut told = Vec::new();
        for (round, ids) in rounds.iter().enumerate() {
            let open = Vec::from_iter(ids.chars().filter(char::is_ascii_lowercase).map(problem));
            let muted = Vec::from_iter(ids.chars().filter(char::is_ascii_uppercase).map(problem));
            history.add_round(&open, &muted);
            let notifications = progress.advance(&history, namespaces, &mut MessageBudget::new(Default::default()));
            told.extend(
                notifications
                    .iter()
                    .map(|one| format!("{round} {:?} {}", one.kind, one.id)),
            );
        }
        told
    }

    #[test]
    fn a_target_is_told_once_about_what_lasts() {
        for (rounds, expected) in [
            (&["a", "", "a", ""][..], &[][..]),
            (&["a", "a", "", "a", "a", "", ""], &["1 Problem a", "6 Recovery a"]),
            (&["A", "A", "A"], &[]),
            (&["a", "a", "A", "A", "A", ""], &["1 Problem a", "5 Recovery a"]),
        ] {
            let told = notify(&mut WebhookProgress::starting_after(0), rounds, &[]);
            assert_eq!(told, expected, "{rounds:?}");
        }
    }

    #[test]
    fn a_target_with_namespaces_hears_only_of_those() {
        let told = notify(
            &mut WebhookProgress::starting_after(0),
            &["ab", "ab"],
            &["b".to_owned()],
        );
        assert_eq!(told, ["1 Problem b"]);
    }

    #[test]
    fn a_target_with_namespaces_learns_no_name_of_another_namespace() {
        let near_match = NearMatch {
            namespace: "blue".to_owned(),
            group: "G".to_owned(),
            name: "pay".to_owned(),
            service: None,
            differences: vec![message!(
                NearNamespace,
                "{name} {requested} {actual}",
                name = "pay",
                requested = "red",
                actual = "blue"
            )],
        };
        for (kind, expected) in [
            (OpenProblemKind::ConfigNotFound, None),
            (OpenProblemKind::NoProvider, Some("pay has no instances (consumers: 0)")),
        ] {
            let mut problem = OpenProblem {
                namespaces: vec!["red".to_owned()],
                near_match: Some(near_match.clone()),
                ..OpenProblem::new(kind, "pay")
            };
            problem.summary = summarize(&problem);
            let steady = SteadyProblem::new(&problem);
            let summary = |namespaces: &[String]| steady.for_target(namespaces).map(|one| one.summary.as_str());
            assert_eq!(summary(&problem.namespaces), expected);
            assert_eq!(summary(&[]), Some(problem.summary.as_str()));
        }
    }

    #[test]
    fn a_new_leader_repeats_nothing_and_waits_before_it_reports_a_recovery() {
        let mut progress = WebhookProgress::starting_after(0);
        notify(&mut progress, &["ab", "ab"], &[]);
        assert_eq!(notify(&mut progress, &["a"; 12], &[]), ["11 Recovery b"]);
    }
}
