//! Judges a history. Each guarantee is one pure function, and all time bounds of the chaos test are in this file.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use super::history::{Call, ExitKind, History, ProviderExit, ProviderLife, ResourceUsage, Survey, Time, WriteOutcome};
use super::plan::Stack;

/// How long members and applications may disagree after a fault. A new leader restarts leases of up to 40 s.
pub(super) const RECOVERY_TIME: Duration = Duration::from_secs(60);
/// How long a consumer may take to use a list that it has received. The members have the same setting for drains.
pub(super) const APPLY_TIME: Duration = Duration::from_secs(5);
/// The longest time that a call can be in flight.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Added to the removal bounds, so that a busy host does not cause violations.
const SCHEDULING_SLACK: Duration = Duration::from_secs(10);

/// What a member may use beyond the highest usage before the first fault.
const MAX_EXTRA_DESCRIPTORS: u64 = 10;
const MAX_EXTRA_THREADS: u64 = 10;
const MAX_EXTRA_MIB: u64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Guarantee {
    Calls,
    Liveness,
    Removal,
    Drain,
    Durability,
    Linearizability,
    Locks,
    Configs,
    Convergence,
    Operations,
    Leaks,
}

/// One observation that contradicts a guarantee. Repeated observations of the same problem have the same text.
#[derive(Debug)]
pub(super) struct Violation {
    pub(super) at: Time,
    pub(super) guarantee: Guarantee,
    pub(super) text: String,
}

impl Guarantee {
    fn violated(self, at: Time, text: String) -> Violation {
        Violation {
            at,
            guarantee: self,
            text,
        }
    }
}

/// All violations, in the order of time.
pub(super) fn violations(history: &History) -> Vec<Violation> {
    let checks = [
        calls_succeed,
        live_providers_stay_listed,
        exited_providers_leave,
        safe_providers_are_not_used,
        writes_keep_their_outcome,
        compare_and_set_is_linearizable,
        the_lock_has_one_holder,
        configs_never_go_back,
        views_converge,
        operations_succeed,
        members_leak_nothing,
    ];
    let mut violations = Vec::from_iter(checks.iter().flat_map(|check| check(history)));
    violations.sort_by_key(|violation| violation.at);
    violations
}

/// A call may fail only if its provider exited without a drain, and only until the consumer must know that.
fn calls_succeed(history: &History) -> Vec<Violation> {
    let may_fail = |call: &Call| {
        let life = call.target.and_then(|id| history.providers.get(&id));
        let Some(exit) = life
            .filter(|life| life.drain_started.is_none())
            .and_then(|life| life.exit)
        else {
            return false;
        };
        let deadline = removal_deadline(history, call.stack, exit);
        (exit.at.saturating_sub(CALL_TIMEOUT)..deadline.saturating_add(APPLY_TIME)).contains(&call.at)
    };
    let mut violations = Vec::new();
    for call in &history.calls {
        if let Some(error) = &call.error
            && !may_fail(call)
        {
            let target = call.target.map_or("no provider".to_owned(), |id| id.to_string());
            let text = format!("a call of the {} consumer to {target} failed: {error}", call.stack);
            violations.push(Guarantee::Calls.violated(call.at, text));
        }
    }
    violations
}

/// Once a consumer has a provider, it keeps the provider until that is drained, stopped or killed.
fn live_providers_stay_listed(history: &History) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (id, life) in &history.providers {
        let end_of_service = life.drain_started.or(life.exit.map(|exit| exit.at));
        let missing = calls_of(history, life)
            .skip_while(|call| !call.listed.contains(id))
            .take_while(|call| call.at < end_of_service.unwrap_or(Time::MAX))
            .filter(|call| !call.listed.contains(id));
        let text = format!("the {} consumer does not list the live provider {id}", life.stack);
        violations.extend(missing.map(|call| Guarantee::Liveness.violated(call.at, text.clone())));
    }
    violations
}

/// A provider that has exited leaves the list in time, and never comes back.
fn exited_providers_leave(history: &History) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (id, life) in &history.providers {
        let Some(exit) = life.exit else { continue };
        let deadline = removal_deadline(history, life.stack, exit);
        let late = calls_of(history, life).filter(|call| call.at > deadline && call.listed.contains(id));
        let text = format!("the {} consumer lists {id}, which has exited", life.stack);
        violations.extend(late.map(|call| Guarantee::Removal.violated(call.at, text.clone())));
    }
    violations
}

fn safe_providers_are_not_used(history: &History) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (id, life) in &history.providers {
        let Some(safe) = life.safe_to_stop else { continue };
        let uses_provider = |call: &&Call| call.listed.contains(id) || call.target == Some(*id);
        let late = calls_of(history, life)
            .filter(|call| call.at > safe)
            .filter(uses_provider);
        let text = format!("the {} consumer lists or calls {id} after \"safe to stop\"", life.stack);
        violations.extend(late.map(|call| Guarantee::Drain.violated(call.at, text.clone())));
    }
    violations
}

/// In the end, every member has each acknowledged write and no rejected one.
fn writes_keep_their_outcome(history: &History) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (member, stored) in &history.stored_znodes {
        for write in &history.writes {
            let problem = match (write.outcome, stored.contains(&write.number)) {
                (WriteOutcome::Acknowledged, false) => "lacks the acknowledged",
                (WriteOutcome::Rejected, true) => "has the rejected",
                _ => continue,
            };
            let text = format!("member {member} {problem} znode {}", write.number);
            violations.push(Guarantee::Durability.violated(write.at, text));
        }
    }
    violations
}

fn the_lock_has_one_holder(history: &History) -> Vec<Violation> {
    let mut holds = Vec::from_iter(&history.lock_holds);
    holds.sort_by_key(|hold| (hold.period.start, hold.period.end));
    let pairs = holds.iter().zip(holds.iter().skip(1));
    pairs
        .filter(|(earlier, later)| later.period.start < earlier.period.end)
        .map(|(earlier, later)| {
            let text = format!("{} got the lock while {} held it", later.client, earlier.client);
            Guarantee::Locks.violated(later.period.start, text)
        })
        .collect()
}

fn configs_never_go_back(history: &History) -> Vec<Violation> {
    let deliveries = &history.config_deliveries;
    let pairs = deliveries.iter().zip(deliveries.iter().skip(1));
    pairs
        .filter(|(earlier, later)| later.version < earlier.version)
        .map(|(earlier, later)| {
            let text = format!("the listener got version {} after {}", later.version, earlier.version);
            Guarantee::Configs.violated(later.at, text)
        })
        .collect()
}

fn views_converge(history: &History) -> Vec<Violation> {
    history.surveys.iter().flat_map(disagreements).collect()
}

/// The views of a survey that differ from reality. The runner repeats a survey until there are none, for at most
/// [`RECOVERY_TIME`], and records only the last attempt.
pub(super) fn disagreements(survey: &Survey) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (observer, view) in &survey.views {
        let problem = match view {
            Err(error) => error.clone(),
            Ok(view) if view.listed != survey.running => {
                format!("{:?} are listed, but {:?} run", view.listed, survey.running)
            }
            Ok(view) if view.config_version < survey.min_version => {
                format!(
                    "the config is at version {}, not {}",
                    view.config_version, survey.min_version
                )
            }
            Ok(_) => continue,
        };
        violations.push(Guarantee::Convergence.violated(survey.at, format!("{observer}: {problem}")));
    }
    violations
}

/// A history without successes or without conflicts would prove nothing.
fn compare_and_set_is_linearizable(history: &History) -> Vec<Violation> {
    let registers = history.registers.iter();
    registers
        .filter(|register| register.verdict != "Ok" || register.successes == 0 || register.conflicts == 0)
        .map(|register| Guarantee::Linearizability.violated(register.at, format!("{register:?}")))
        .collect()
}

/// Applications start and drains finish, whichever faults the plan combines them with.
fn operations_succeed(history: &History) -> Vec<Violation> {
    let failures = history.failed_operations.iter();
    failures
        .map(|failure| Guarantee::Operations.violated(failure.at, failure.text.clone()))
        .collect()
}

fn members_leak_nothing(history: &History) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut check = |resource: &str, amount: fn(&ResourceUsage) -> u64, allowance: u64| {
        // Any member can become the leader, so all share the highest of their first samples as the baseline.
        let mut sampled = BTreeSet::new();
        let first_samples = history.resources.iter().filter(|usage| sampled.insert(usage.member));
        let baseline = first_samples.map(amount).max().unwrap_or_default();
        for usage in &history.resources {
            let used = amount(usage);
            if used > baseline + allowance {
                let text = format!("member {} uses {used} {resource}, up from {baseline}", usage.member);
                violations.push(Guarantee::Leaks.violated(usage.at, text));
            }
        }
    };
    check("file descriptors", |usage| usage.descriptors, MAX_EXTRA_DESCRIPTORS);
    check("threads", |usage| usage.threads, MAX_EXTRA_THREADS);
    check("MiB", |usage| usage.resident_mib, MAX_EXTRA_MIB);
    violations
}

fn calls_of<'h>(history: &'h History, life: &'h ProviderLife) -> impl Iterator<Item = &'h Call> {
    history.calls.iter().filter(|call| call.stack == life.stack)
}

/// When the consumer must have dropped a provider that has exited. While the registry has a fault or recovers from
/// one, only the bound for convergence applies.
fn removal_deadline(history: &History, stack: Stack, exit: ProviderExit) -> Time {
    let deadline = exit.at + removal_time(stack, exit.kind) + SCHEDULING_SLACK;
    let mut faults = history.registry_faults.iter();
    let is_disturbed = faults.any(|fault| fault.start < deadline && exit.at < fault.end + RECOVERY_TIME);
    let next_survey = history.surveys.iter().map(|survey| survey.at).find(|at| *at > exit.at);
    let converged = next_survey.unwrap_or(Time::MAX);
    if is_disturbed {
        converged
    } else {
        deadline.min(converged)
    }
}

/// The time from a provider's exit until its consumer has the new list, if the registry has no fault.
fn removal_time(stack: Stack, kind: ExitKind) -> Duration {
    let expiry_tick = 2;
    let (detection, delivery) = match (stack, kind) {
        // Eureka clients poll every 5 s, and Dubbo delays a list by up to 5 s.
        (_, ExitKind::Stopped) => (0, 5),
        (Stack::Alibaba, ExitKind::Killed) => (5, 0),
        // As in Eureka, an instance expires after twice its lease duration.
        (Stack::Netflix, ExitKind::Killed) => (2 * 20 + expiry_tick, 5),
        // A member that has no other connection from the proxy waits 8 s before it hides the provider.
        (Stack::Dubbo, ExitKind::Killed) => (8, 5),
    };
    Duration::from_secs(detection + delivery)
}
