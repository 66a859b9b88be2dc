//! The problems of the members and of the cluster as a whole.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::cluster::{MemberHealth, MemberState, StateCheck};
use orana_api::overview::{OpenProblem, OpenProblemKind};
use orana_core::Timestamp;
use orana_member::panic_policy::Mutex;
use orana_member::{MAX_CLOCK_SKEW, StateUsage, wall_time};

use crate::Diagnostics;

/// A certificate that expires within this time is a problem.
const CERTIFICATE_WARNING_PERIOD: Duration = Duration::from_hours(30 * 24);
/// The precision of the start of a problem while no operator looks.
const WATCH_INTERVAL: Duration = Duration::from_secs(30);

/// When this member first saw each open problem.
#[derive(Default)]
pub(crate) struct ProblemStarts(Mutex<BTreeMap<(OpenProblemKind, String), Timestamp>>);

impl ProblemStarts {
    /// Gives each problem the earliest start that is known, and forgets those that have ended.
    fn stamp(&self, problems: &mut [OpenProblem], now: Timestamp) {
        let mut starts = self.0.lock();
        let known = std::mem::take(&mut *starts);
        for problem in problems {
            let key = (problem.kind, problem.subject.clone());
            let seen = known.get(&key).copied().unwrap_or(now);
            let start = problem.at.map_or(seen, |own| own.min(seen));
            problem.at = Some(start);
            starts.insert(key, start);
        }
    }
}

/// The part of its limit that the state has, in per cent, if that is too much.
fn storage_alarm(member: &MemberHealth) -> Option<usize> {
    let usage = StateUsage {
        bytes: member.load.state_bytes?,
        max_bytes: member.load.state_limit_bytes?,
    };
    let percent = usage.bytes.saturating_mul(100) / usage.max_bytes.max(1);
    usage.is_nearly_full().then_some(percent as usize)
}

/// The most urgent one comes first. `no_quorum` is that problem of this member, if it has it.
fn find_problems(members: &[MemberHealth], no_quorum: Option<OpenProblem>, now: Timestamp) -> Vec<OpenProblem> {
    let mut problems = Vec::from_iter(no_quorum);
    for member in members {
        let problem = |kind| OpenProblem::new(kind, &member.name);
        match member.state {
            MemberState::Unreachable => problems.push(problem(OpenProblemKind::Unreachable)),
            MemberState::ReadOnly => problems.push(problem(OpenProblemKind::ReadOnly)),
            MemberState::Ok => {}
        }
        match member.load.state_check {
            Some(StateCheck::Outvoted) => problems.push(problem(OpenProblemKind::StateOutvoted)),
            Some(StateCheck::Disputed) => problems.push(problem(OpenProblemKind::StateDisputed)),
            _ => {}
        }
    }
    for member in members {
        problems.extend(member.load.slow_flush_ms.map(|millis| OpenProblem {
            count: Some(millis as usize),
            ..OpenProblem::new(OpenProblemKind::SlowDisk, &member.name)
        }));
    }
    // All members have the same state, so one problem is enough.
    let full = members
        .iter()
        .filter_map(|member| Some((storage_alarm(member)?, member)));
    problems.extend(
        full.max_by_key(|(percent, _)| *percent)
            .map(|(percent, member)| OpenProblem {
                count: Some(percent),
                ..OpenProblem::new(OpenProblemKind::StorageNearLimit, &member.name)
            }),
    );
    for member in members {
        let expiry = member.load.certificate_expires_at;
        if expiry.is_some_and(|at| at < now + CERTIFICATE_WARNING_PERIOD) {
            problems.push(OpenProblem {
                until: expiry,
                ..OpenProblem::new(OpenProblemKind::CertificateExpiry, &member.name)
            });
        }
        let skew = Duration::from_millis(member.load.clock_skew_ms.unwrap_or_default().unsigned_abs());
        if skew > MAX_CLOCK_SKEW {
            problems.push(OpenProblem {
                count: Some(skew.as_secs() as usize),
                ..OpenProblem::new(OpenProblemKind::ClockSkew, &member.name)
            });
        }
        if let Some(tasks) = &member.load.failing_tasks
            && !tasks.is_empty()
        {
            problems.push(OpenProblem {
                count: Some(tasks.len()),
                reason: Some(tasks.join(", ")),
                ..OpenProblem::new(OpenProblemKind::TaskFailed, &member.name)
            });
        }
        if let Some(reason) = &member.load.backup_failure {
            problems.push(OpenProblem {
                reason: Some(reason.clone()),
                ..OpenProblem::new(OpenProblemKind::BackupFailed, &member.name)
            });
        }
    }
    problems
}

impl Diagnostics {
    /// The problems of members and cluster, the most urgent one first.
    pub(crate) async fn server_problems(self: &Arc<Self>, caller: &Caller) -> Vec<OpenProblem> {
        let (members, of_links) = tokio::join!(
            self.describe_members(),
            Box::pin(self.features.sites.link_problems(caller))
        );
        let mut problems = self.problems_of(&members);
        problems.extend(of_links);
        problems.extend(crate::webhooks::failing_webhooks(&self.kernel.records(caller)));
        if !caller.is_guest() && self.features.accounts.needs_setup() {
            problems.push(OpenProblem::new(
                OpenProblemKind::NoAdministrator,
                &self.kernel.members().own_name(),
            ));
        }
        problems
    }

    pub(crate) fn problems_of(&self, members: &[MemberHealth]) -> Vec<OpenProblem> {
        let now = wall_time();
        let mut problems = find_problems(members, self.missing_quorum(), now);
        self.problem_starts.stamp(&mut problems, now);
        problems
    }

    fn missing_quorum(&self) -> Option<OpenProblem> {
        // A server without other members has no quorum only if its disk has failed, which is a problem of its own.
        if !self.kernel.members().has_other_members() || self.kernel.members().has_quorum() {
            return None;
        }
        let status = self.kernel.members().provisional_status();
        let registrations = status.map_or(0, |status| status.registrations);
        Some(OpenProblem {
            count: self.kernel.members().minorities_may_register().then_some(registrations),
            at: status.map(|status| status.since),
            ..OpenProblem::new(OpenProblemKind::NoQuorum, &self.kernel.members().own_name())
        })
    }

    /// Notes when problems begin. Runs until it is dropped.
    pub(crate) async fn watch_members(&self) {
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            self.problems_of(&self.describe_members().await);
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_api::cluster::{MemberLoad, MemberRole};

    use super::*;

    fn member(name: &str, state: MemberState, load: MemberLoad) -> MemberHealth {
        MemberHealth {
            id: String::new(),
            state,
            role: MemberRole::Follower,
            address: name.to_owned(),
            name: name.to_owned(),
            lag: None,
            version: None,
            connections: None,
            disk_free_bytes: None,
            load,
        }
    }

    #[test]
    fn each_signal_of_a_member_is_a_problem_and_the_state_counts_once() {
        let load = |state_bytes, slow_flush_ms, expires_at| MemberLoad {
            state_bytes: Some(state_bytes),
            state_limit_bytes: Some(1_000),
            slow_flush_ms,
            certificate_expires_at: Some(expires_at),
            ..MemberLoad::default()
        };
        let healthy = member(
            "a",
            MemberState::Ok,
            load(790, None, Timestamp::UNIX_EPOCH + CERTIFICATE_WARNING_PERIOD),
        );
        assert_eq!(find_problems(&[healthy], None, Timestamp::UNIX_EPOCH), []);
        let members = [
            member("a", MemberState::Ok, load(850, Some(2_000), Timestamp::from_millis(5))),
            member("b", MemberState::ReadOnly, load(860, None, Timestamp::MAX)),
            member("c", MemberState::Unreachable, MemberLoad::default()),
        ];
        let no_quorum = OpenProblem::new(OpenProblemKind::NoQuorum, "a");
        let problems = find_problems(&members, Some(no_quorum), Timestamp::UNIX_EPOCH);
        let found = problems.iter().map(|one| (one.kind, &*one.subject, one.count));
        let expected = [
            (OpenProblemKind::NoQuorum, "a", None),
            (OpenProblemKind::ReadOnly, "b", None),
            (OpenProblemKind::Unreachable, "c", None),
            (OpenProblemKind::SlowDisk, "a", Some(2_000)),
            (OpenProblemKind::StorageNearLimit, "b", Some(86)),
            (OpenProblemKind::CertificateExpiry, "a", None),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }

    #[test]
    fn the_failing_tasks_of_a_member_are_one_problem_that_names_them() {
        let problems = |tasks| {
            let load = MemberLoad {
                failing_tasks: Some(tasks),
                ..MemberLoad::default()
            };
            find_problems(&[member("a", MemberState::Ok, load)], None, Timestamp::UNIX_EPOCH)
        };
        assert_eq!(problems(Vec::new()), []);
        let expected = OpenProblem {
            count: Some(2),
            reason: Some("event-log, site-links".to_owned()),
            ..OpenProblem::new(OpenProblemKind::TaskFailed, "a")
        };
        assert_eq!(
            problems(vec!["event-log".to_owned(), "site-links".to_owned()]),
            [expected]
        );
    }

    #[test]
    fn a_problem_keeps_its_start_until_it_ends() {
        let starts = ProblemStarts::default();
        let start_at = |now| {
            let mut problems = [OpenProblem::new(OpenProblemKind::SlowDisk, "a")];
            starts.stamp(&mut problems, Timestamp::from_millis(now));
            problems[0].at.map(Timestamp::as_millis)
        };
        assert_eq!(start_at(1), Some(1));
        assert_eq!(start_at(2), Some(1));
        starts.stamp(&mut [], Timestamp::from_millis(3));
        assert_eq!(start_at(4), Some(4));
    }
}
