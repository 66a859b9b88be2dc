//! Decides how many instances each stage has, and which ones become canaries.

use std::collections::{BTreeMap, BTreeSet};

use orana_api::rollouts::{CheckResult, DEFAULT_PERCENT, Rollout, RolloutPolicy, RolloutStage};
use orana_catalog::StageAudience;
use orana_core::Timestamp;
use orana_wire::nacos::content_md5;

use super::error_ratio::restart_count;
use super::neighbors::Neighbors;

/// The share of a service's watched instances that become canaries before the last stage. The rest is its baseline.
const WATCHED_CANARY_PERCENT: usize = 60;

/// The hosts that are not canaries yet.
struct Candidates {
    /// In the order in which they are chosen.
    hosts: Vec<String>,
    /// How many of the first hosts are needed to give each service a canary, if it can spare one.
    uncovered_services: usize,
}

/// More than the first stage, but never all instances.
fn middle_stage_size(instances: usize, policy: &RolloutPolicy) -> usize {
    let share = (instances * usize::from(policy.percent.unwrap_or(DEFAULT_PERCENT))).div_ceil(100);
    share.max(2).min(instances.saturating_sub(1)).max(1)
}

/// The stages for this many instances, which is at least one.
pub(super) fn plan_stages(instances: usize, policy: &RolloutPolicy) -> Vec<RolloutStage> {
    let mut sizes = vec![1, middle_stage_size(instances, policy), instances];
    sizes.dedup();
    let stage = |instances| RolloutStage {
        instances,
        started_at: None,
    };
    sizes.into_iter().map(stage).collect()
}

/// Adds stages during the first one if more instances have appeared, so that they do not all get the change at once.
pub(super) fn extend_plan(rollout: &mut Rollout, instances: usize) {
    let planned = plan_stages(instances.max(1), &rollout.policy);
    if rollout.stage == 0 && planned.len() > rollout.stages.len() {
        rollout.stages.splice(1.., planned.into_iter().skip(1));
    }
}

/// Healthy hosts with traffic come first, because only their failure shows that the change is bad. Each service gets its
/// first canary before another one gets its second.
fn candidates(
    rollout: &Rollout,
    audience: &StageAudience,
    listening: &BTreeSet<String>,
    neighbors: &Neighbors,
) -> Candidates {
    let mut by_service: BTreeMap<_, Vec<&String>> = BTreeMap::new();
    let mut unsuitable = Vec::new();
    // Old errors would excuse new ones, so the instances with the fewest come first.
    let mut instances = Vec::from_iter(&rollout.instances);
    instances.sort_by_key(|one| {
        one.requests
            .as_ref()
            .map_or(0, |counts| (counts.before.ratio() * 100.0) as u64)
    });
    for instance in instances {
        if instance.was_healthy && instance.is_serving {
            by_service
                .entry(instance.service_group)
                .or_default()
                .push(&instance.host);
        } else if !audience.includes(&instance.host) {
            unsuitable.push(&instance.host);
        }
    }
    let mut first = Vec::new();
    let mut further = Vec::new();
    let mut reserved = Vec::new();
    let mut last = Vec::new();
    unsuitable.sort_by_key(|host| neighbors.avoid(host));
    for hosts in by_service.values_mut() {
        hosts.sort_by_key(|host| neighbors.avoid(host));
        let canaries = hosts.iter().filter(|host| audience.includes(host)).count();
        for (number, host) in (canaries + 1..).zip(hosts.iter().filter(|host| !audience.includes(host))) {
            let percent = number * 100 / hosts.len();
            if number == hosts.len() && number > 1 {
                last.push((percent, *host));
            } else if percent > WATCHED_CANARY_PERCENT {
                reserved.push((percent, *host));
            } else if number == 1 {
                first.push((percent, *host));
            } else {
                further.push((percent, *host));
            }
        }
    }
    let watched = BTreeSet::from_iter(rollout.instances.iter().map(|one| &one.host));
    let mut unwatched = Vec::from_iter(
        listening
            .iter()
            .filter(|host| !watched.contains(host) && !audience.includes(host)),
    );
    // Neighboring addresses often belong to one service. A hash spreads the stage over all services.
    unwatched.sort_by_cached_key(|host| content_md5(host.as_bytes()));

    let uncovered_services = first.len();
    let [first, further, reserved, last] = [first, further, reserved, last].map(|mut ranked| {
        ranked.sort();
        ranked.into_iter().map(|(_, host)| host)
    });
    let hosts = first
        .chain(further)
        .chain(unwatched)
        .chain(reserved)
        .chain(unsuitable)
        .chain(last);
    // Several accounts can listen at one host.
    let mut seen = BTreeSet::new();
    Candidates {
        hosts: hosts.filter(|host| seen.insert(*host)).cloned().collect(),
        uncovered_services,
    }
}

/// The rollout and its audience in the next stage, which is the first one if none has started.
pub(super) fn next_stage(
    rollout: &Rollout,
    audience: &StageAudience,
    listening: &BTreeSet<String>,
    neighbors: &Neighbors,
    now: Timestamp,
) -> (Rollout, StageAudience) {
    let (mut rollout, mut audience) = (rollout.clone(), audience.clone());
    rollout.stage += usize::from(rollout.stage_started_at().is_some());
    enter_stage(&mut rollout, &mut audience, listening, neighbors, now);
    (rollout, audience)
}

/// Starts the bake time of `rollout.stage`, and adds canaries to `audience` until the stage has enough. No host ever
/// leaves the audience, so one that is only reconnecting keeps its version.
pub(super) fn enter_stage(
    rollout: &mut Rollout,
    audience: &mut StageAudience,
    listening: &BTreeSet<String>,
    neighbors: &Neighbors,
    now: Timestamp,
) {
    rollout.instances.retain(|one| listening.contains(&one.host));
    // The requests before a pause may be those of an outage.
    let is_resumed = rollout.stage_started_at().is_some();
    for instance in &mut rollout.instances {
        if let Some(requests) = &mut instance.requests {
            restart_count(requests, !is_resumed && instance.canary_since.is_none());
        }
        instance.is_other_canary = false;
        // A canary that is still failing when its rollout is resumed must not be mistaken for one that never worked.
        let is_failing_canary =
            instance.canary_since.is_some() && instance.latest().is_some_and(CheckResult::is_failure);
        instance.was_healthy &= is_failing_canary || instance.latest().is_some_and(CheckResult::is_passing);
    }
    neighbors.mark(rollout);
    let count_canaries = |audience: &StageAudience| listening.iter().filter(|host| audience.includes(host)).count();
    // Name the canary even if there is only one instance, because other instances may just be reconnecting.
    if rollout.stage > 0 && rollout.stage + 1 == rollout.stages.len() {
        audience.addresses = None;
    } else {
        let candidates = candidates(rollout, audience, listening, neighbors);
        let canaries = count_canaries(audience);
        let size = match rollout.stage {
            0 => 1,
            _ => middle_stage_size(listening.len(), &rollout.policy).max(canaries + candidates.uncovered_services),
        };
        let chosen = candidates.hosts.into_iter().take(size.saturating_sub(canaries));
        audience.addresses.get_or_insert_default().extend(chosen);
    }
    for instance in rollout.instances.iter_mut().filter(|one| audience.includes(&one.host)) {
        instance.canary_since.get_or_insert(now);
    }
    if let Some(stage) = rollout.stages.get_mut(rollout.stage) {
        stage.instances = count_canaries(audience);
        stage.started_at = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Revision;

    use super::super::decision::tests::{at, rollout};
    use super::*;

    #[test]
    fn stages_are_one_instance_a_share_and_all() {
        for (instances, percent, expected) in [
            (1, 25, &[1][..]),
            (2, 25, &[1, 2]),
            (3, 25, &[1, 2, 3]),
            (4, 25, &[1, 2, 4]),
            (12, 25, &[1, 3, 12]),
            (12, 99, &[1, 11, 12]),
            (5_000, 10, &[1, 500, 5_000]),
        ] {
            let policy = RolloutPolicy {
                percent: Some(percent),
                ..RolloutPolicy::default()
            };
            let sizes = Vec::from_iter(plan_stages(instances, &policy).iter().map(|stage| stage.instances));
            assert_eq!(sizes, expected);
        }
    }

    #[test]
    fn before_the_last_stage_each_service_has_a_serving_canary_and_a_baseline() {
        // All fleets of three services with up to six instances each. A fourth service is disabled.
        for sizes in (0..216).map(|number| [number % 6 + 1, number / 6 % 6 + 1, number / 36 + 1]) {
            let groups = (0..3).flat_map(|group| vec![group; sizes[group]]);
            let groups = Vec::from_iter([3, 3].into_iter().chain(groups));
            let mut rollout = rollout(&[], &vec!["0:passed"; groups.len()]);
            for (instance, group) in rollout.instances.iter_mut().zip(groups) {
                instance.service_group = Some(group);
                instance.is_serving = group != 3;
            }
            let listening = BTreeSet::from_iter(rollout.instances.iter().map(|one| one.host.clone()));
            let mut audience = StageAudience {
                base: Revision(1),
                addresses: Some(BTreeSet::new()),
            };
            for stage in 0..2 {
                rollout.stage = stage;
                enter_stage(&mut rollout, &mut audience, &listening, &Neighbors::default(), at(10));
            }
            let canaries = rollout.instances.iter().filter(|one| one.canary_since.is_some());
            let count = |group| canaries.clone().filter(|one| one.service_group == Some(group)).count();
            assert_eq!(count(3), 0, "{sizes:?}");
            for (group, size) in sizes.into_iter().enumerate().filter(|(_, size)| *size > 1) {
                assert!((1..size).contains(&count(group)), "{sizes:?}: service {group}");
            }
        }
    }

    #[test]
    fn healthy_hosts_are_chosen_first_and_no_canary_leaves_the_audience() {
        let mut rollout = rollout(&[], &["0:failed", "0:passed", "0:passed", "0:passed"]);
        let mut listening = BTreeSet::from_iter(rollout.instances.iter().map(|one| one.host.clone()));
        let mut audience = StageAudience {
            base: Revision(1),
            addresses: Some(BTreeSet::new()),
        };
        let hosts = |audience: &StageAudience| Vec::from_iter(audience.addresses.clone().unwrap_or_default()).join(" ");

        enter_stage(&mut rollout, &mut audience, &listening, &Neighbors::default(), at(10));
        assert_eq!(hosts(&audience), "b1");

        listening.remove("b1");
        enter_stage(&mut rollout, &mut audience, &listening, &Neighbors::default(), at(20));
        assert_eq!(hosts(&audience), "b1 b2");
        assert_eq!(rollout.stages[0].instances, 1);

        rollout.stage = 2;
        enter_stage(&mut rollout, &mut audience, &listening, &Neighbors::default(), at(30));
        assert!(audience.includes("any other host"));
        assert!(rollout.instances.iter().all(|one| one.canary_since.is_some()));
    }
}
