//! Decides from the recorded checks whether a rollout advances, pauses or rolls back. It is called right after a round of
//! checks, so the latest result of each instance is current.

use std::collections::BTreeSet;
use std::time::Duration;

use orana_api::rollouts::{CheckResult, CheckSpan, Evidence, RequestCounts, Rollout, RolloutState, WatchedInstance};
use orana_api::{Message, MessageCode, message};
use orana_core::Timestamp;
use orana_member::simulation::{Bug, has_bug};

use super::error_ratio::Comparison;
use super::transition::Transition;

/// A result counts once it has lasted this long, which takes three checks.
const CONFIRMATION_TIME: Duration = Duration::from_millis(3_500);
/// Intermittent failures count once there are [`MAX_FLAPS`] within this time.
const FLAP_WINDOW: Duration = Duration::from_mins(1);
const MAX_FLAPS: usize = 3;
/// A rollback needs a baseline that has passed for this long. A shared outage does not reach all instances at once.
const BASELINE_QUIET_TIME: Duration = Duration::from_secs(15);
/// Failures of the baseline are noise if the share of failing canaries is more than this many times as large.
pub(super) const NOISE_RATIO: usize = 4;
/// How long canaries may fail while the baseline flaps, before an operator is asked.
const MAX_UNSETTLED_TIME: Duration = Duration::from_secs(30);
/// Counters are read every four seconds, so older ones have missed a reading.
const MAX_COUNTER_AGE: Duration = Duration::from_secs(10);
/// How long a new process may fail its checks because it is still starting.
const STARTUP_TIME: Duration = Duration::from_mins(2);
/// Clients reconnect and register again within this time after a member fails.
pub(super) const RECONNECT_TIME: Duration = Duration::from_secs(30);

/// The checks of one instance, or of the query for one group.
#[derive(Clone, Copy)]
pub(super) struct Checks<'c>(pub(super) &'c [CheckSpan]);

/// If the canaries of several services fail, the first variant that applies to any of them decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Baseline {
    Failing,
    /// The next checks will tell.
    Unsettled,
    Passing,
    Absent,
}

pub(super) fn has_signal(result: CheckResult) -> bool {
    result.is_passing() || result.is_failure()
}

impl Checks<'_> {
    /// For how long the latest results have all matched; `None` if the very latest does not.
    pub(super) fn lasted(self, matches: impl Fn(CheckResult) -> bool, now: Timestamp) -> Option<Duration> {
        let run = self.0.iter().rev().take_while(|span| matches(span.result));
        run.last().map(|first| now - first.since)
    }

    fn has_passed(self, now: Timestamp) -> bool {
        self.lasted(CheckResult::is_passing, now) >= Some(CONFIRMATION_TIME)
    }

    /// The runs of failures that reach into the last `window`.
    fn recent_failures(self, window: Duration, now: Timestamp) -> usize {
        let ends = self.0.iter().skip(1).map(|next| next.since).chain([now]);
        let spans = self.0.iter().zip(ends);
        spans
            .filter(|(span, end)| span.result.is_failure() && now - *end < window)
            .count()
    }

    /// How often the instance has gone down since `start`. A process that crashes fails no check: it is just absent.
    fn disappearances(self, start: Timestamp) -> usize {
        let is_absent = |span: &CheckSpan| matches!(span.result, CheckResult::Gone | CheckResult::Unreachable);
        let runs = self.0.split(|span| has_signal(span.result));
        runs.filter(|run| run.iter().any(|span| is_absent(span) && span.since >= start))
            .count()
    }

    fn is_failing(self, now: Timestamp) -> bool {
        self.lasted(CheckResult::is_failure, now)
            .is_some_and(|lasted| lasted >= CONFIRMATION_TIME || self.recent_failures(FLAP_WINDOW, now) >= MAX_FLAPS)
    }
}

/// At least one of `canaries` is failing.
fn judge_baseline(canaries: &[Checks<'_>], baseline: &[Checks<'_>], now: Timestamp) -> Baseline {
    let failing_canaries = canaries.iter().filter(|checks| checks.is_failing(now)).count();
    let failing_for = canaries
        .iter()
        .filter_map(|checks| checks.lasted(CheckResult::is_failure, now))
        .max();
    let any = |test: &dyn Fn(Checks<'_>) -> bool| baseline.iter().copied().any(test);
    let exceeds_noise = |test: &dyn Fn(Checks<'_>) -> bool| {
        let count = baseline.iter().filter(|checks| test(**checks)).count();
        count > 0 && count * canaries.len() * NOISE_RATIO >= failing_canaries * baseline.len()
    };
    let is_flapping = exceeds_noise(&|checks| checks.recent_failures(BASELINE_QUIET_TIME, now) > 0);
    if exceeds_noise(&|checks| checks.is_failing(now)) || (is_flapping && failing_for >= Some(MAX_UNSETTLED_TIME)) {
        Baseline::Failing
    } else if is_flapping {
        Baseline::Unsettled
    } else if any(&|checks| checks.lasted(has_signal, now).is_some()) {
        Baseline::Passing
    } else if any(&|checks| {
        checks
            .lasted(|result| !has_signal(result), now)
            .is_some_and(|time| time < RECONNECT_TIME)
    }) {
        Baseline::Unsettled
    } else {
        Baseline::Absent
    }
}

fn canaries(rollout: &Rollout) -> impl Iterator<Item = &WatchedInstance> + Clone {
    rollout.instances.iter().filter(|one| one.canary_since.is_some())
}

/// The canaries of a service and its baseline.
fn of_service(rollout: &Rollout, group: Option<usize>) -> impl Iterator<Item = &WatchedInstance> {
    let instances = rollout.instances.iter().filter(move |one| one.service_group == group);
    instances.filter(|one| one.canary_since.is_some() || !one.is_other_canary)
}

/// Services have different dependencies, so one says nothing about the health of another.
fn judge_service(rollout: &Rollout, group: Option<usize>, now: Timestamp) -> Baseline {
    let [canaries, baseline] = [true, false].map(|is_canary| {
        let selected =
            of_service(rollout, group).filter(|one| one.was_healthy && one.canary_since.is_some() == is_canary);
        Vec::from_iter(selected.map(|one| Checks(&one.checks)))
    });
    judge_baseline(&canaries, &baseline, now)
}

/// A rejection names the content as the cause, so neither canaries nor baseline need a health endpoint for it.
fn find_rejection(rollout: &Rollout, now: Timestamp) -> Option<(Baseline, Message)> {
    let is_rejection = |result| result == CheckResult::Rejected;
    let rejecting =
        canaries(rollout).filter(|one| Checks(&one.checks).lasted(is_rejection, now) >= Some(CONFIRMATION_TIME));
    let count = Some(rejecting.clone().count()).filter(|count| *count > 0)?;
    let accounts = BTreeSet::from_iter(rejecting.map(|one| one.account.as_deref().unwrap_or("anonymous")));
    let has_baseline = rollout.instances.iter().any(|one| one.canary_since.is_none());
    let cause = message!(
        RolloutCanariesRejected,
        "{count} of {total} canary instances rejected the new content (accounts: {accounts})",
        accounts = Vec::from_iter(accounts).join(", "),
        count = count,
        total = canaries(rollout).count()
    );
    Some((
        if has_baseline {
            Baseline::Passing
        } else {
            Baseline::Absent
        },
        cause,
    ))
}

/// The request counts of each service that has canaries.
fn comparisons(rollout: &Rollout) -> impl Iterator<Item = Comparison> {
    let services = BTreeSet::from_iter(canaries(rollout).map(|one| one.service_group));
    let compare = |group| Comparison::of(of_service(rollout, group));
    services.into_iter().map(compare)
}

fn find_errors(rollout: &Rollout) -> Option<(Baseline, Message)> {
    let failures = comparisons(rollout).filter_map(|comparison| Some((comparison.find_failure()?, comparison)));
    let (baseline, comparison) = failures.min_by_key(|(baseline, _)| *baseline)?;
    let describe = |counts: RequestCounts| format!("{}/{}", counts.errors, counts.requests);
    let cause = message!(
        RolloutCanariesErring,
        "the canaries failed too many requests: {canaries}, against {baseline} in the baseline",
        canaries = describe(comparison.canaries),
        baseline = describe(comparison.baseline)
    );
    Some((baseline, cause))
}

/// If canaries fail by any signal: what the baseline shows by the same signal, and the cause for a rollback.
pub(super) fn find_failure(rollout: &Rollout, now: Timestamp) -> Option<(Baseline, Message)> {
    if let Some(rejection) = find_rejection(rollout, now) {
        return Some(rejection);
    }
    let failing = canaries(rollout).filter(|one| one.was_healthy && Checks(&one.checks).is_failing(now));
    let count = failing.clone().count();
    let services = BTreeSet::from_iter(failing.map(|one| one.service_group));
    if let Some(baseline) = services
        .into_iter()
        .map(|group| judge_service(rollout, group, now))
        .min()
    {
        let cause = message!(
            RolloutCanariesFailed,
            "{count} of {total} canary instances failed their health checks",
            count = count,
            total = canaries(rollout).count()
        );
        return Some((baseline, cause));
    }
    if let Some(errors) = find_errors(rollout).filter(|_| !has_bug(Bug::BlindRollout)) {
        return Some(errors);
    }
    Checks(&rollout.canary_query).is_failing(now).then(|| {
        let cause = message!(
            RolloutQueryFailed,
            "the Prometheus query for the canaries is above its limit"
        );
        (
            judge_baseline(
                &[Checks(&rollout.canary_query)],
                &[Checks(&rollout.baseline_query)],
                now,
            ),
            cause,
        )
    })
}

fn react_to_failure(rollout: &Rollout, baseline: Baseline, cause: Message) -> Option<Transition> {
    match baseline {
        Baseline::Unsettled => None,
        Baseline::Passing => Some(Transition::RollBack(cause)),
        Baseline::Absent if rollout.policy.rollback_without_baseline == Some(true) => Some(Transition::RollBack(cause)),
        Baseline::Absent => Some(Transition::Pause(message!(
            RolloutNoBaseline,
            "canaries are failing, and there is no healthy baseline to compare them with"
        ))),
        Baseline::Failing => Some(Transition::Pause(message!(
            RolloutBothFailing,
            "both canaries and baseline are failing, so the cause may be a shared dependency"
        ))),
    }
}

/// For how long a canary has been gone, has lacked the new content, or has lost the health endpoint that it had.
fn missing_for(canary: &WatchedInstance, now: Timestamp) -> Option<Duration> {
    let is_missing = |result| match result {
        CheckResult::Gone | CheckResult::NotDelivered => true,
        other => canary.was_healthy && !has_signal(other),
    };
    Checks(&canary.checks).lasted(is_missing, now)
}

/// Whether most canaries with counters have not reported them lately. A change that fails requests can break that too.
fn has_lost_counters(rollout: &Rollout, started_at: Timestamp, now: Timestamp) -> bool {
    let readings = Vec::from_iter(canaries(rollout).filter_map(|one| one.requests.as_ref()?.read_at));
    let stale = readings
        .iter()
        .filter(|at| **at <= started_at || now - **at > MAX_COUNTER_AGE);
    stale.count() * 2 > readings.len()
}

fn pause_without_signal() -> Transition {
    Transition::Pause(message!(
        RolloutNoSignal,
        "no canary can be checked, so nothing shows whether the change works"
    ))
}

fn judge_progress(rollout: &Rollout, quorum_since: Timestamp, now: Timestamp) -> Option<Transition> {
    let Some(started_at) = rollout.stage_started_at() else {
        return Some(Transition::Advance);
    };
    let disappearances = |one: &WatchedInstance| Checks(&one.checks).disappearances(started_at);
    if canaries(rollout).any(|one| one.was_healthy && disappearances(one) >= MAX_FLAPS) {
        return Some(Transition::Pause(message!(
            RolloutCanaryRestarting,
            "a canary keeps disappearing and returning, so the change may make it crash"
        )));
    }
    let missing = canaries(rollout).filter_map(|one| Some((missing_for(one, now)?, one.latest())));
    if let Some((time, latest)) = missing.max_by_key(|(time, _)| *time) {
        let cause = match latest {
            Some(CheckResult::NotDelivered) => {
                message!(RolloutNotDelivered, "a canary has not fetched the new content")
            }
            _ => message!(
                RolloutCanaryGone,
                "a canary has disappeared, or can no longer be checked"
            ),
        };
        return (time >= RECONNECT_TIME).then_some(Transition::Pause(cause));
    }

    let is_time_only = rollout.policy.time_only == Some(true);
    let has_probes = canaries(rollout).any(|one| one.latest().is_some_and(has_signal));
    if !has_probes && rollout.policy.query.is_none() && !is_time_only {
        return (now - started_at >= CONFIRMATION_TIME).then(pause_without_signal);
    }
    let bake_ends_at = rollout.bake_ends_at()?;
    // The bake time of a canary starts again when it returns.
    let is_baking_again = |one: &WatchedInstance| {
        let present_for = Checks(&one.checks).lasted(has_signal, now);
        one.was_healthy && disappearances(one) > 0 && present_for < Some(bake_ends_at - started_at)
    };
    if now < bake_ends_at.max(quorum_since + (bake_ends_at - started_at)) || canaries(rollout).any(is_baking_again) {
        return None;
    }

    if now < bake_ends_at + MAX_UNSETTLED_TIME && comparisons(rollout).any(Comparison::is_suspicious) {
        return None;
    }
    if has_lost_counters(rollout, started_at, now) && !is_time_only {
        let cause = message!(
            RolloutCountersLost,
            "the canaries no longer report their request counts"
        );
        return (now >= bake_ends_at + MAX_UNSETTLED_TIME).then_some(Transition::Pause(cause));
    }
    // Canaries without a health endpoint show something only if they get requests.
    if rollout.judged_by == Evidence::Nothing && rollout.policy.query.is_none() && !is_time_only {
        return Some(pause_without_signal());
    }
    let query = Checks(&rollout.canary_query);
    let has_query_data = query.lasted(has_signal, now).is_some();
    if rollout.policy.query.is_some() && !has_query_data && !is_time_only {
        return Some(Transition::Pause(message!(
            RolloutQueryNoData,
            "the Prometheus query returns no value for the canaries"
        )));
    }
    // Some values are read only at startup, so they break only the processes that start during the stage.
    let newcomers = canaries(rollout).filter(|one| !one.was_healthy && one.canary_since > Some(started_at));
    if let Some(time) = newcomers
        .filter_map(|one| Checks(&one.checks).lasted(CheckResult::is_failure, now))
        .max()
    {
        let cause = message!(
            RolloutNewCanaryFailing,
            "an instance that started with the new content has never passed its health check"
        );
        return (time >= STARTUP_TIME).then_some(Transition::Pause(cause));
    }
    let mut healthy = canaries(rollout).filter(|one| one.was_healthy).peekable();
    if has_probes && healthy.peek().is_none() {
        return Some(Transition::Pause(message!(
            RolloutStillFailing,
            "the canaries were failing before the change, and still are"
        )));
    }
    let has_passed =
        healthy.all(|one| Checks(&one.checks).has_passed(now)) && (!has_query_data || query.has_passed(now));
    has_passed.then(|| Transition::next_stage(rollout))
}

/// `None` to keep watching. Nothing is checked without quorum, so only the time after `quorum_since` counts as bake time.
pub(super) fn decide(rollout: &Rollout, quorum_since: Timestamp, now: Timestamp) -> Option<Transition> {
    let failure = find_failure(rollout, now);
    match (rollout.state, failure) {
        (RolloutState::Running, None) => judge_progress(rollout, quorum_since, now),
        (RolloutState::Running, Some((baseline, cause))) => react_to_failure(rollout, baseline, cause),
        (RolloutState::Paused, Some((baseline, cause))) => {
            // When a shared outage ends, the baseline may recover first. That must not look like a bad change.
            let is_shared = rollout
                .cause
                .as_ref()
                .is_some_and(|cause| cause.code == MessageCode::RolloutBothFailing);
            let reaction = react_to_failure(rollout, baseline, cause).filter(|_| !is_shared)?;
            (baseline == Baseline::Failing || matches!(reaction, Transition::RollBack(_))).then_some(reaction)
        }
        _ => None,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use orana_api::parse_term;
    use orana_api::rollouts::RolloutPolicy;

    use super::super::error_ratio::count_interval;
    use super::super::stages::plan_stages;
    use super::*;

    const HEALTHY: &str = "0:passed";
    const FAILING: &str = "0:passed 50:failed";

    pub(in super::super) fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1_000)
    }

    /// Each span is `SECONDS:RESULT`.
    fn spans(text: &str) -> Vec<CheckSpan> {
        let span = |word: &str| {
            let (seconds, result) = word.split_once(':').unwrap();
            CheckSpan {
                since: at(seconds.parse().unwrap()),
                result: parse_term(result).unwrap(),
            }
        };
        text.split_whitespace().map(span).collect()
    }

    /// In the first of three stages, which started at 0 s and bakes until 100 s.
    pub(in super::super) fn rollout(canaries: &[&str], baseline: &[&str]) -> Rollout {
        let policy = RolloutPolicy {
            bake: "100s".parse().ok(),
            ..RolloutPolicy::default()
        };
        let mut instances = Vec::new();
        for (prefix, group) in [("c", canaries), ("b", baseline)] {
            instances.extend(group.iter().enumerate().map(|(number, checks)| WatchedInstance {
                host: format!("{prefix}{number}"),
                account: None,
                service_group: Some(0),
                is_serving: true,
                canary_since: (prefix == "c").then_some(at(0)),
                was_healthy: checks.contains("passed"),
                checks: spans(checks),
                ..WatchedInstance::default()
            }));
        }
        let mut stages = plan_stages(4, &policy);
        stages[0].started_at = Some(at(0));
        Rollout {
            id: orana_core::Revision(1),
            revision: orana_core::Revision(2),
            config: Default::default(),
            state: RolloutState::Running,
            cause: None,
            since: at(0),
            by: "ann".into(),
            reason: None,
            audience: None,
            policy,
            stages,
            stage: 0,
            instances,
            judged_by: Evidence::Health,
            canary_requests: RequestCounts::default(),
            canary_query: Vec::new(),
            baseline_query: Vec::new(),
            unrecovered: None,
            added_keys: Vec::new(),
        }
    }

    fn outcome(rollout: &Rollout, seconds: i64) -> String {
        match decide(rollout, at(0), at(seconds)) {
            None => "wait".to_owned(),
            Some(Transition::RollBack(_)) => "roll back".to_owned(),
            Some(Transition::Pause(cause)) => cause.code.to_string(),
            Some(other) => format!("{other:?}"),
        }
    }

    #[test]
    fn canaries_are_compared_with_the_baseline() {
        for (canary, baseline, seconds, expected) in [
            (HEALTHY, HEALTHY, 99, "wait"),
            (HEALTHY, HEALTHY, 100, "Advance"),
            (HEALTHY, FAILING, 100, "Advance"),
            (FAILING, HEALTHY, 52, "wait"),
            (FAILING, HEALTHY, 54, "roll back"),
            ("0:passed 50:timed_out", HEALTHY, 54, "roll back"),
            (
                "0:passed 10:failed 12:passed 20:failed 22:passed 30:failed",
                HEALTHY,
                30,
                "roll back",
            ),
            ("0:passed 96:failed 98:passed", HEALTHY, 100, "wait"),
            ("0:passed 96:failed 98:passed", HEALTHY, 102, "Advance"),
            (FAILING, FAILING, 54, "rollout-both-failing"),
            (FAILING, "0:passed 54:failed", 54, "wait"),
            (FAILING, "0:passed 48:failed 50:passed", 54, "wait"),
            (FAILING, "0:passed 48:failed 50:passed", 66, "roll back"),
            (FAILING, "0:passed 49:gone", 54, "wait"),
            (FAILING, "0:passed 49:gone", 80, "rollout-no-baseline"),
            (FAILING, "0:failed", 54, "rollout-no-baseline"),
            ("0:failed", HEALTHY, 99, "wait"),
            ("0:failed", HEALTHY, 100, "rollout-still-failing"),
            ("0:failed 4:passed", "0:failed", 100, "Advance"),
            ("0:passed 90:gone", HEALTHY, 110, "wait"),
            ("0:passed 40:unreachable 42:gone 46:passed", HEALTHY, 145, "wait"),
            ("0:passed 40:unreachable 42:gone 46:passed", HEALTHY, 146, "Advance"),
            (
                "0:passed 20:gone 26:passed 46:unreachable 52:passed 72:gone",
                HEALTHY,
                72,
                "rollout-canary-restarting",
            ),
            ("0:passed 90:unreachable 95:gone", HEALTHY, 120, "rollout-canary-gone"),
            ("0:passed 2:inconclusive", HEALTHY, 32, "rollout-canary-gone"),
            ("0:passed 2:not_delivered", HEALTHY, 32, "rollout-not-delivered"),
            ("0:passed 50:rejected", HEALTHY, 52, "wait"),
            ("0:passed 50:rejected", HEALTHY, 54, "roll back"),
            ("0:passed 50:rejected", FAILING, 54, "roll back"),
            ("0:no_endpoint 2:rejected", "0:no_endpoint", 4, "wait"),
            ("0:no_endpoint 2:rejected", "0:no_endpoint", 6, "roll back"),
            ("0:inconclusive", HEALTHY, 4, "rollout-no-signal"),
            ("0:not_allowed", "0:not_allowed", 4, "rollout-no-signal"),
        ] {
            let rollout = rollout(&[canary], &[baseline]);
            assert_eq!(
                outcome(&rollout, seconds),
                expected,
                "{canary} / {baseline} at {seconds}"
            );
        }
    }

    #[test]
    fn errors_count_unless_they_are_a_burst() {
        // The errors in each interval of 100 requests.
        for (of_canary, of_baseline, seconds, expected) in [
            ([100, 100, 100], [0, 0, 0], 12, "roll back"),
            ([100, 100, 100], [100, 100, 100], 12, "rollout-both-failing"),
            ([2, 1, 3], [2, 2, 2], 100, "Advance"),
            ([0, 100, 100], [0, 0, 0], 100, "wait"),
            ([0, 100, 100], [0, 0, 0], 130, "Advance"),
        ] {
            let mut rollout = rollout(&[HEALTHY], &[HEALTHY]);
            for (instance, intervals) in rollout.instances.iter_mut().zip([of_canary, of_baseline]) {
                let requests = instance.requests.insert(Default::default());
                requests.before.requests = 1_000;
                for errors in intervals {
                    count_interval(requests, RequestCounts { requests: 100, errors });
                }
            }
            assert_eq!(outcome(&rollout, seconds), expected, "{of_canary:?} / {of_baseline:?}");
        }
    }

    #[test]
    fn a_stage_does_not_pass_while_the_counters_of_its_canaries_are_lost() {
        for (read_at, seconds, expected) in [
            (96, 100, "Advance"),
            (80, 100, "wait"),
            (80, 130, "rollout-counters-lost"),
        ] {
            let mut rollout = rollout(&[HEALTHY], &[HEALTHY]);
            rollout.instances[0].requests.insert(Default::default()).read_at = Some(at(read_at));
            assert_eq!(outcome(&rollout, seconds), expected);
        }
    }

    #[test]
    fn the_canary_of_another_rollout_is_no_baseline() {
        let mut rollout = rollout(&[FAILING], &[FAILING, HEALTHY]);
        assert_eq!(outcome(&rollout, 54), "rollout-both-failing");
        rollout.instances[1].is_other_canary = true;
        assert_eq!(outcome(&rollout, 54), "roll back");
    }

    #[test]
    fn canaries_without_a_health_endpoint_need_requests() {
        for (judged_by, expected) in [(Evidence::Errors, "Advance"), (Evidence::Nothing, "rollout-no-signal")] {
            let mut rollout = rollout(&["0:counted"], &["0:counted"]);
            rollout.judged_by = judged_by;
            rollout.instances[0].was_healthy = true;
            assert_eq!(outcome(&rollout, 99), "wait");
            assert_eq!(outcome(&rollout, 100), expected);
        }
    }

    #[test]
    fn the_bake_time_starts_again_when_quorum_returns() {
        let rollout = rollout(&[HEALTHY], &[HEALTHY]);
        assert_eq!(decide(&rollout, at(90), at(189)), None);
        assert_eq!(decide(&rollout, at(90), at(190)), Some(Transition::Advance));
    }

    #[test]
    fn noise_in_a_large_baseline_does_not_prevent_a_rollback() {
        const BLIP: &str = "0:passed 70:failed 72:passed";
        for (healthy_canaries, noisy, healthy_baseline, seconds, expected) in [
            (0, BLIP, 48, 75, "roll back"),
            (0, FAILING, 6, 75, "roll back"),
            (0, FAILING, 3, 75, "rollout-both-failing"),
            (9, FAILING, 19, 75, "rollout-both-failing"),
            (0, BLIP, 2, 75, "wait"),
            (0, BLIP, 2, 80, "rollout-both-failing"),
        ] {
            let canaries = [vec![FAILING], vec![HEALTHY; healthy_canaries]].concat();
            let baseline = [vec![noisy], vec![HEALTHY; healthy_baseline]].concat();
            assert_eq!(
                outcome(&rollout(&canaries, &baseline), seconds),
                expected,
                "{baseline:?}"
            );
        }
    }

    #[test]
    fn another_service_is_no_baseline() {
        for (baseline, expected) in [
            (&[HEALTHY][..], "rollout-no-baseline"),
            (&[FAILING, HEALTHY], "roll back"),
        ] {
            let mut rollout = rollout(&[FAILING], baseline);
            rollout.instances[1].service_group = Some(1);
            assert_eq!(outcome(&rollout, 54), expected);
        }
    }

    #[test]
    fn a_stage_waits_for_the_processes_that_start_during_it() {
        for (checks, seconds, expected) in [
            ("90:failed", 100, "wait"),
            ("90:failed 110:passed", 114, "Advance"),
            ("90:failed", 210, "rollout-new-canary-failing"),
        ] {
            let mut rollout = rollout(&[HEALTHY, checks], &[]);
            rollout.instances[1].canary_since = Some(at(90));
            assert_eq!(outcome(&rollout, seconds), expected, "{checks}");
        }
    }

    #[test]
    fn an_operator_can_choose_time_alone_and_a_rollback_without_baseline() {
        for (canary, seconds, expected) in [
            ("0:no_endpoint", 99, "wait"),
            ("0:no_endpoint", 100, "Complete"),
            ("0:no_endpoint 10:gone", 100, "rollout-canary-gone"),
            (FAILING, 54, "roll back"),
        ] {
            let mut rollout = rollout(&[canary], &[]);
            rollout.stages.truncate(1);
            rollout.policy.time_only = Some(true);
            rollout.policy.rollback_without_baseline = Some(true);
            assert_eq!(outcome(&rollout, seconds), expected, "{canary}");
        }
    }

    #[test]
    fn a_query_is_a_second_signal() {
        for (probes, canary, baseline, expected) in [
            (HEALTHY, HEALTHY, HEALTHY, "Advance"),
            ("0:no_endpoint", HEALTHY, HEALTHY, "Advance"),
            (HEALTHY, FAILING, HEALTHY, "roll back"),
            (HEALTHY, FAILING, FAILING, "rollout-both-failing"),
            (HEALTHY, FAILING, "0:inconclusive", "rollout-no-baseline"),
            (HEALTHY, "0:unreachable", "0:unreachable", "rollout-query-no-data"),
        ] {
            let mut rollout = rollout(&[probes], &[probes]);
            rollout.policy.query = Some("up".into());
            (rollout.canary_query, rollout.baseline_query) = (spans(canary), spans(baseline));
            assert_eq!(outcome(&rollout, 100), expected, "{probes} / {canary} / {baseline}");
        }
    }

    #[test]
    fn a_paused_rollout_never_advances_and_rolls_back_only_if_the_outage_is_not_shared() {
        for (cause, canary, baseline, expected) in [
            (message!(RolloutPausedByOperator, ""), HEALTHY, HEALTHY, "wait"),
            (message!(RolloutPausedByOperator, ""), FAILING, HEALTHY, "roll back"),
            (
                message!(RolloutPausedByOperator, ""),
                FAILING,
                FAILING,
                "rollout-both-failing",
            ),
            (message!(RolloutNoBaseline, ""), FAILING, "0:failed", "wait"),
            (message!(RolloutBothFailing, ""), FAILING, FAILING, "wait"),
            (
                message!(RolloutBothFailing, ""),
                FAILING,
                "0:passed 50:failed 60:passed",
                "wait",
            ),
        ] {
            let mut rollout = rollout(&[canary], &[baseline]);
            (rollout.state, rollout.cause) = (RolloutState::Paused, Some(cause));
            assert_eq!(outcome(&rollout, 200), expected, "{canary} / {baseline}");
        }
    }
}
