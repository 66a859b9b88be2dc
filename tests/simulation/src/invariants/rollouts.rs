//! A version that fails requests reaches one pod, and no pod keeps it. A good version is never rolled back, and a pod
//! that has it keeps it while it reconnects. Without faults, a rollout needs no operator.

use super::{Invariant, Violation};
use crate::model::Time;
use crate::model::disturbances::Fault;
use crate::model::fleet::{ConfigChange, Fleet};
use crate::model::history::{History, Version};
use crate::model::names::{Service, Topic};

const TOPIC: Topic = Topic::Service(Service::Shop);

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    let Some(fleet) = &history.fleet else { return };
    for (version, change) in &fleet.changes {
        check_change(history, fleet, *version, change, violations);
    }
    for pod in &fleet.pods {
        for ((_, from), (at, to)) in pod.versions.iter().zip(pod.versions.iter().skip(1)) {
            if to < from && !may_go_back(history, fleet, *from, *to, *at) {
                let problem = format!("pod {} went from version {from} back to {to}", pod.host);
                violations.push(Invariant::ListenerNeverGoesBack.violated(*at, TOPIC, problem));
            }
        }
    }
    let last = Vec::from_iter(fleet.pods.iter().map(|pod| pod.version()));
    if last
        .iter()
        .any(|version| *version != last[0] || version.is_none_or(|version| fleet.is_bad(version)))
    {
        let problem = format!("the pods end with the versions {last:?}");
        violations.push(Invariant::RolloutEnds.violated(fleet.finished.unwrap_or_default(), TOPIC, problem));
    }
}

fn check_change(
    history: &History,
    fleet: &Fleet,
    version: Version,
    change: &ConfigChange,
    violations: &mut Vec<Violation>,
) {
    let deliveries = fleet
        .pods
        .iter()
        .filter_map(|pod| pod.versions.iter().find(|(_, own)| *own == version));
    let mut deliveries = Vec::from_iter(deliveries.map(|(at, _)| *at));
    deliveries.sort();
    if let [_, second, ..] = deliveries[..]
        && change.is_bad
    {
        let problem = format!("the bad version {version} reached {} pods", deliveries.len());
        violations.push(Invariant::BadChangeIsContained.violated(second, TOPIC, problem));
    }
    let Some((at, state)) = &change.outcome else { return };
    if !change.is_bad && state == "rolled_back" {
        let problem = format!("the good version {version} was rolled back");
        violations.push(Invariant::GoodChangeIsNotRolledBack.violated(*at, TOPIC, problem));
    }
    let expected = if change.is_bad { "rolled_back" } else { "completed" };
    if state != expected && !change.is_disrupted && history.disturbances.stays_calm(change.sent..*at) {
        let problem = format!("the rollout of version {version} is `{state}` instead of `{expected}`");
        violations.push(Invariant::RolloutEnds.violated(*at, TOPIC, problem));
    }
}

fn may_go_back(history: &History, fleet: &Fleet, from: Version, to: Version, at: Time) -> bool {
    let left = &fleet.changes[&from];
    // The operator aborts a rollout that has paused, or whose start had an unknown outcome.
    let is_taken_back = left.outcome.as_ref().is_none_or(|(_, state)| state != "completed") && from.is_multiple_of(2);
    let was_in_flight = fleet.changes.get(&to).is_some_and(|change| change.is_in_doubt);
    is_taken_back || was_in_flight || history.disturbances.overlaps(Fault::Restore, Time::ZERO..at)
}
