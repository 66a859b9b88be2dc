//! The progress of a rollout in words, and the wait for its end.

use std::time::{Duration, Instant};

use orana_api::configs::GetConfig;
use orana_api::rollouts::{
    CheckResult, CheckSpan, DEFAULT_PERCENT, Evidence, GetRollout, Rollout, RolloutDetails, RolloutPolicy,
    RolloutState, WatchedInstance,
};

use crate::args::operator_args::OperatorArgs;
use crate::command::config::describe_clients;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::{TableCell, row};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The rollout outlasts a restart of the cluster, so the wait should too.
const MAX_OUTAGE: Duration = Duration::from_mins(5);
/// The server checks the canaries for this long after a rollback.
const MAX_RECOVERY_WAIT: Duration = Duration::from_mins(1);

fn describe_result(result: Option<CheckResult>) -> &'static str {
    match result {
        Some(CheckResult::Passed) => "healthy",
        Some(CheckResult::Counted) => "no health endpoint; its requests are counted",
        Some(CheckResult::Failed) => "failing",
        Some(CheckResult::TimedOut) => "failing: no response",
        Some(CheckResult::Inconclusive) => "not checked: no usable answer",
        Some(CheckResult::NoEndpoint) => "not checked: its account has no HTTP service at this address",
        Some(CheckResult::NotAllowed) => "not checked: outside `health-check-networks`",
        Some(CheckResult::Unreachable) => "not checked: cannot connect",
        Some(CheckResult::Rejected) => "rejected the content",
        Some(CheckResult::NotDelivered) => "has not fetched the new content",
        Some(CheckResult::Gone) => "gone",
        None => "not checked yet",
    }
}

pub(super) fn describe_policy(policy: &RolloutPolicy) -> String {
    let mut parts = vec![
        format!("percent {}", policy.percent.unwrap_or(DEFAULT_PERCENT)),
        format!("bake {}", policy.bake_time()),
    ];
    parts.extend((policy.time_only == Some(true)).then(|| "time only".to_owned()));
    parts.extend((policy.rollback_without_baseline == Some(true)).then(|| "rollback without baseline".to_owned()));
    let limit = policy.query_max.unwrap_or_default();
    parts.extend(
        policy
            .query
            .iter()
            .map(|query| format!("query {query} at most {limit}")),
    );
    parts.join(", ")
}

/// Such as `1, 3, 12 instances, for 5m each`.
pub(in crate::command) fn describe_plan(rollout: &Rollout) -> String {
    let sizes = Vec::from_iter(rollout.stages.iter().map(|stage| stage.instances.to_string()));
    let noun = if sizes == ["1"] { "instance" } else { "instances" };
    format!(
        "{} {noun}, for {} each",
        sizes.join(", then "),
        rollout.policy.bake_time()
    )
}

/// Such as `canaries: 2 healthy, 1 not checked`; `None` if the group is empty.
fn describe_group(rollout: &Rollout, are_canaries: bool) -> Option<String> {
    let group = rollout
        .instances
        .iter()
        .filter(|one| one.canary_since.is_some() == are_canaries);
    let results = Vec::from_iter(group.map(|one| one.latest()));
    let healthy = results
        .iter()
        .filter(|result| result.is_some_and(CheckResult::is_passing))
        .count();
    let failing = results
        .iter()
        .filter(|result| result.is_some_and(CheckResult::is_failure))
        .count();
    let counts = [
        (healthy, "healthy"),
        (failing, "failing"),
        (results.len() - healthy - failing, "not checked"),
    ];
    let parts = counts.iter().filter(|(count, _)| *count > 0);
    let parts = Vec::from_iter(parts.map(|(count, label)| format!("{count} {label}"))).join(", ");
    (!results.is_empty()).then(|| format!("{}: {parts}", if are_canaries { "canaries" } else { "baseline" }))
}

/// Has no numbers, because a wait prints each change of the summary.
fn describe_evidence(rollout: &Rollout) -> &'static str {
    match rollout.judged_by {
        Evidence::ErrorsAndHealth => "judged by errors and health",
        Evidence::Errors => "judged by errors only",
        Evidence::HealthWithoutTraffic if rollout.state.is_active() => {
            "judged by health until the canaries get requests"
        }
        Evidence::HealthWithoutTraffic if rollout.canary_requests.requests == 0 => {
            "judged by health only, because no request was seen"
        }
        Evidence::HealthWithoutTraffic => "judged by health only, because too few requests were seen",
        Evidence::Health => "judged by health only, because the canaries expose no request counts",
        Evidence::Operator | Evidence::Nothing => "judged by nothing",
    }
}

/// Where the rollout stands, and what to do next.
pub(super) fn summary(rollout: &Rollout) -> String {
    let name = format!(
        "the rollout of `{}` in namespace `{}`",
        rollout.config.data_id, rollout.config.namespace
    );
    let stage = match &rollout.audience {
        Some(audience) => format!("its manual stage for {audience}"),
        None => format!("stage {} of {}", rollout.stage + 1, rollout.stages.len()),
    };
    let cause = rollout.cause.as_ref().map(ToString::to_string).unwrap_or_default();
    let mut parts = vec![match rollout.state {
        RolloutState::Running if rollout.audience.is_some() => format!("{name} is in {stage}"),
        RolloutState::Running if rollout.cause.is_some() => format!("{name} is in {stage}: {cause}"),
        RolloutState::Running => format!("{name} is in {stage} until {}", rollout.bake_ends_at().text()),
        RolloutState::Paused => format!("{name} is paused in {stage}: {cause}"),
        RolloutState::Completed => format!("{name} has completed"),
        RolloutState::RolledBack => format!("{name} was rolled back in {stage}: {cause}"),
        RolloutState::Aborted | RolloutState::Superseded => format!("{name} ended in {stage}: {cause}"),
    }];
    if rollout.audience.is_some() {
        return parts.remove(0);
    }
    if rollout.state.is_active() {
        parts.extend(
            [true, false]
                .into_iter()
                .filter_map(|are_canaries| describe_group(rollout, are_canaries)),
        );
    }
    parts.push(describe_evidence(rollout).to_owned());
    if rollout.state == RolloutState::Paused {
        parts.push("continue with `orana rollout resume`, `promote` or `abort`".to_owned());
    }
    let unrecovered = rollout.unrecovered.iter().flatten();
    parts.extend(unrecovered.map(|host| format!("canary {host} has not recovered; restart it")));
    if rollout.state.is_taken_back() {
        parts.push(
            "the canaries have the previous content again, but anything they did with the new one remains".to_owned(),
        );
        if !rollout.added_keys.is_empty() {
            let keys = rollout.added_keys.join(", ");
            parts.push(format!(
                "restart them to clear the added keys, which Spring keeps: {keys}"
            ));
        }
    }
    parts.join("; ")
}

/// Who has the content of a manual stage, and how it differs.
fn show_canaries(client: &OperatorArgs, details: &RolloutDetails) -> Result<(), CommandError> {
    if details.rollout.state.is_active() {
        let stored = client.send(&GetConfig {
            config: details.rollout.config.clone(),
        })?;
        if stored.canary.is_some_and(|release| release.base_etag != stored.etag) {
            print::note("warning: the content for all clients was published again after the start of this release");
        }
        let receivers = stored.listeners.iter().filter(|listener| listener.canary);
        print::text(&format!("reaches {}", describe_clients(receivers)))?;
    }
    print::diff(details.diff.as_deref().unwrap_or_default())
}

pub(super) fn show(client: &OperatorArgs, details: &RolloutDetails) -> Result<(), CommandError> {
    let rollout = &details.rollout;
    if client.is_structured() {
        return client.print(rollout);
    }
    let reason = rollout
        .reason
        .as_ref()
        .map(|reason| format!(": {reason}"))
        .unwrap_or_default();
    if rollout.audience.is_some() {
        print::text(&format!(
            "{}\nsince {} by {}{reason}",
            summary(rollout),
            rollout.since.text(),
            rollout.by
        ))?;
        return show_canaries(client, details);
    }
    print::text(&format!(
        "{}\nstarted by {}{reason}\nstages: {}\npolicy: {}\n",
        summary(rollout),
        rollout.by,
        describe_plan(rollout),
        describe_policy(&rollout.policy)
    ))?;
    let query = |checks: &Vec<CheckSpan>, canary_since| WatchedInstance {
        host: "(query)".to_owned(),
        canary_since,
        checks: checks.clone(),
        ..WatchedInstance::default()
    };
    let queries = [
        query(&rollout.canary_query, Some(rollout.since)),
        query(&rollout.baseline_query, None),
    ];
    let mut lanes = Vec::from_iter(
        rollout
            .instances
            .iter()
            .chain(&queries)
            .filter(|one| !one.checks.is_empty()),
    );
    lanes.sort_by_key(|one| one.canary_since.is_none());
    let rows = lanes.into_iter().map(|one| {
        let last_failure = one.checks.iter().rev().find(|span| span.result.is_failure());
        let errors = one
            .requests
            .as_ref()
            .map(|counts| format!("{}/{}", counts.during.errors, counts.during.requests));
        row([
            &one.name(),
            &if one.canary_since.is_some() {
                "canary"
            } else {
                "baseline"
            }
            .to_owned(),
            &errors,
            &describe_result(one.latest()).to_owned(),
            &one.checks.last().map(|span| span.since),
            &last_failure.map(|span| span.since),
            &one.probe.as_ref().map(ToString::to_string),
        ])
    });
    print::table(
        &["HOST", "GROUP", "ERRORS", "LATEST_CHECK", "SINCE", "FAILED_AT", "PROBE"],
        &Vec::from_iter(rows),
    )
}

fn is_recovering(rollout: &Rollout) -> bool {
    rollout.state.is_taken_back() && rollout.unrecovered.is_none() && !rollout.instances.is_empty()
}

/// Prints each change until the rollout has stopped, and it is known whether its canaries have recovered. Fails unless
/// it has completed.
pub(in crate::command) fn wait(client: &OperatorArgs, mut rollout: Rollout) -> Result<(), CommandError> {
    let question = GetRollout {
        config: rollout.config.clone(),
        content: false,
    };
    let mut shown = String::new();
    let mut answered_at = Instant::now();
    let mut running_at = Instant::now();
    while rollout.state == RolloutState::Running
        || (is_recovering(&rollout) && running_at.elapsed() < MAX_RECOVERY_WAIT)
    {
        if rollout.state == RolloutState::Running {
            running_at = Instant::now();
        }
        let progress = summary(&rollout);
        if progress != shown {
            print::note(&progress);
            shown = progress;
        }
        std::thread::sleep(POLL_INTERVAL);
        // Behind a load balancer, the member that answers may not have the rollout's latest step yet.
        let latest = match client.send_until(answered_at + MAX_OUTAGE, &question) {
            Err(CommandError::Message(FailureKind::NotFound, _)) if answered_at.elapsed() < MAX_OUTAGE => continue,
            response => response?.rollout,
        };
        answered_at = Instant::now();
        if latest.id > rollout.id && is_recovering(&rollout) {
            break;
        } else if latest.id > rollout.id {
            let message = "the rollout has ended and another one has started; see `orana config history`";
            return Err(CommandError::new(FailureKind::Failed, message));
        }
        let has_ended = !latest.state.is_active();
        if latest.id == rollout.id && (has_ended || latest.revision >= rollout.revision) {
            rollout = latest;
        }
    }
    if rollout.state == RolloutState::Completed {
        return client.report(&rollout, &summary(&rollout));
    }
    if client.is_structured() {
        client.print(&rollout)?;
    }
    Err(CommandError::new(FailureKind::Failed, summary(&rollout)))
}
