//! The problems of the members and of the cluster as a whole.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::cluster::{MemberHealth, MemberState, StateCheck};
use orana_api::findings::{Finding, FindingKind, ReportedFinding};
use orana_core::Timestamp;
use orana_member::panic_policy::Mutex;
use orana_member::{MAX_CLOCK_SKEW, StateUsage, wall_time};
use orana_wording::summarize;

use crate::Diagnostics;

/// A certificate that expires within this time is a problem.
const CERTIFICATE_WARNING_PERIOD: Duration = Duration::from_hours(30 * 24);
/// The precision of the start of a problem while no operator looks.
const WATCH_INTERVAL: Duration = Duration::from_secs(30);

/// When this member first saw each open problem.
#[derive(Default)]
pub(crate) struct ProblemStarts(Mutex<BTreeMap<(FindingKind, String), Timestamp>>);

impl ProblemStarts {
    /// Gives each problem the earliest start that is known, and forgets those that have ended.
    fn stamp(&self, problems: &mut [ReportedFinding], now: Timestamp) {
        let mut starts = self.0.lock();
        let known = std::mem::take(&mut *starts);
        for problem in problems {
            let key = (problem.kind(), problem.subject.clone());
            let seen = known.get(&key).copied().unwrap_or(now);
            let start = problem.at.map_or(seen, |own| own.min(seen));
            problem.at = Some(start);
            starts.insert(key, start);
        }
    }
}

/// The part of its limit that the state has, in per cent, if that is too much.
fn storage_alarm(member: &MemberHealth) -> Option<u64> {
    let usage = StateUsage {
        bytes: member.load.state_bytes?,
        max_bytes: member.load.state_limit_bytes?,
    };
    let percent = usage.bytes.saturating_mul(100) / usage.max_bytes.max(1);
    usage.is_nearly_full().then_some(percent)
}

fn of_member(health: &MemberHealth, now: Timestamp) -> Vec<Finding> {
    let (member, load) = (|| health.name.clone(), &health.load);
    let mut findings = Vec::new();
    match health.state {
        MemberState::Unreachable => findings.push(Finding::Unreachable { member: member() }),
        MemberState::ReadOnly => findings.push(Finding::ReadOnly { member: member() }),
        MemberState::Ok => {}
    }
    match load.state_check {
        Some(StateCheck::Outvoted) => findings.push(Finding::StateOutvoted { member: member() }),
        Some(StateCheck::Disputed) => findings.push(Finding::StateDisputed { member: member() }),
        _ => {}
    }
    if let Some(flush_ms) = load.slow_flush_ms {
        findings.push(Finding::SlowDisk {
            member: member(),
            flush_ms,
        });
    }
    if let Some(expires_at) = load
        .certificate_expires_at
        .filter(|at| *at < now + CERTIFICATE_WARNING_PERIOD)
    {
        findings.push(Finding::CertificateExpiry {
            member: member(),
            expires_at,
        });
    }
    let skew = Duration::from_millis(load.clock_skew_ms.unwrap_or_default().unsigned_abs());
    if skew > MAX_CLOCK_SKEW {
        findings.push(Finding::ClockSkew {
            member: member(),
            seconds: skew.as_secs(),
        });
    }
    if let Some(tasks) = load.failing_tasks.clone().filter(|tasks| !tasks.is_empty()) {
        findings.push(Finding::TaskFailed {
            member: member(),
            tasks,
        });
    }
    if let Some(reason) = load.backup_failure.clone() {
        findings.push(Finding::BackupFailed {
            member: member(),
            reason,
        });
    }
    findings
}

/// The most urgent one comes first, as in the declaration of [`Finding`].
fn find_problems(members: &[MemberHealth], now: Timestamp) -> Vec<Finding> {
    let mut findings = Vec::from_iter(members.iter().flat_map(|member| of_member(member, now)));
    // All members have the same state, so one problem is enough.
    let full = members
        .iter()
        .filter_map(|member| Some((storage_alarm(member)?, member.name.clone())));
    findings.extend(
        full.max()
            .map(|(percent, member)| Finding::StorageNearLimit { member, percent }),
    );
    findings.sort_by_key(Finding::kind);
    findings
}

impl Diagnostics {
    /// The problems of members and cluster, the most urgent one first.
    pub(crate) async fn server_problems(self: &Arc<Self>, caller: &Caller) -> Vec<ReportedFinding> {
        let (members, of_links) = tokio::join!(
            self.describe_members(),
            Box::pin(self.features.sites.link_problems(caller))
        );
        let mut problems = self.problems_of(&members);
        problems.extend(of_links);
        problems.extend(Box::pin(self.features.migration.problem(caller)).await);
        let records = self.kernel.records(caller);
        problems.extend(orana_kubernetes::api_problems(&records, caller));
        problems.extend(crate::webhooks::failing_webhooks(&records));
        if !caller.is_guest() && self.features.accounts.needs_setup() {
            let member = self.kernel.members().own_name();
            problems.push(Finding::NoAdministrator { member }.into());
        }
        problems
    }

    pub(crate) fn problems_of(&self, members: &[MemberHealth]) -> Vec<ReportedFinding> {
        let now = wall_time();
        let of_members = find_problems(members, now).into_iter().map(ReportedFinding::from);
        let mut problems = Vec::from_iter(self.missing_quorum().into_iter().chain(of_members).map(summarize));
        self.problem_starts.stamp(&mut problems, now);
        problems
    }

    fn missing_quorum(&self) -> Option<ReportedFinding> {
        // A server without other members has no quorum only if its disk has failed, which is a problem of its own.
        if !self.kernel.members().has_other_members() || self.kernel.members().has_quorum() {
            return None;
        }
        let status = self.kernel.members().provisional_status();
        let registrations = status.map_or(0, |status| status.registrations);
        let finding = Finding::NoQuorum {
            member: self.kernel.members().own_name(),
            provisional_registrations: self.kernel.members().minorities_may_register().then_some(registrations),
        };
        Some(ReportedFinding {
            at: status.map(|status| status.since),
            ..finding.into()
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
        assert_eq!(find_problems(&[healthy], Timestamp::UNIX_EPOCH), []);
        let members = [
            member("a", MemberState::Ok, load(850, Some(2_000), Timestamp::from_millis(5))),
            member("b", MemberState::ReadOnly, load(860, None, Timestamp::MAX)),
            member("c", MemberState::Unreachable, MemberLoad::default()),
        ];
        let name = str::to_owned;
        let expected = [
            Finding::Unreachable { member: name("c") },
            Finding::ReadOnly { member: name("b") },
            Finding::SlowDisk {
                member: name("a"),
                flush_ms: 2_000,
            },
            Finding::StorageNearLimit {
                member: name("b"),
                percent: 86,
            },
            Finding::CertificateExpiry {
                member: name("a"),
                expires_at: Timestamp::from_millis(5),
            },
        ];
        assert_eq!(find_problems(&members, Timestamp::UNIX_EPOCH), expected);
    }

    #[test]
    fn the_failing_tasks_of_a_member_are_one_problem_that_names_them() {
        let problems = |tasks| {
            let load = MemberLoad {
                failing_tasks: Some(tasks),
                ..MemberLoad::default()
            };
            find_problems(&[member("a", MemberState::Ok, load)], Timestamp::UNIX_EPOCH)
        };
        assert_eq!(problems(Vec::new()), []);
        let (member, tasks) = ("a".to_owned(), vec!["event-log".to_owned(), "site-links".to_owned()]);
        assert_eq!(problems(tasks.clone()), [Finding::TaskFailed { member, tasks }]);
    }

    #[test]
    fn a_problem_keeps_its_start_until_it_ends() {
        let starts = ProblemStarts::default();
        let start_at = |now| {
            let mut problems = [Finding::ReadOnly { member: "a".to_owned() }.into()];
            starts.stamp(&mut problems, Timestamp::from_millis(now));
            problems[0].at.map(Timestamp::as_millis)
        };
        assert_eq!(start_at(1), Some(1));
        assert_eq!(start_at(2), Some(1));
        starts.stamp(&mut [], Timestamp::from_millis(3));
        assert_eq!(start_at(4), Some(4));
    }
}
