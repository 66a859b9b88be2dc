//! Decides how many instances each stage has, and which ones become canaries.

use std::collections::BTreeSet;

use orana_api::rollouts::{CheckResult, DEFAULT_PERCENT, Rollout, RolloutPolicy, RolloutStage};
use orana_catalog::StageAudience;
use orana_core::Timestamp;

/// Before the last stage, the rest of the watched sample stays in the baseline.
const MAX_WATCHED_CANARIES: usize = 30;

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

/// The listening hosts that are not canaries yet, in the order in which they are chosen. Healthy ones come first, because
/// only their failure proves that the change is bad.
fn candidates<'r>(rollout: &'r Rollout, audience: &StageAudience, listening: &'r BTreeSet<String>) -> Vec<&'r String> {
    let (canaries, baseline): (Vec<_>, Vec<_>) = rollout.instances.iter().partition(|one| audience.includes(&one.host));
    let (healthy, unhealthy): (Vec<_>, Vec<_>) = baseline.into_iter().partition(|one| one.was_healthy);
    let (preferred, reserved) =
        healthy.split_at(MAX_WATCHED_CANARIES.saturating_sub(canaries.len()).min(healthy.len()));
    let is_watched = |host: &String| rollout.instances.iter().any(|one| one.host == *host);
    let unwatched = listening
        .iter()
        .filter(|host| !is_watched(host) && !audience.includes(host));
    let mut hosts = Vec::from_iter(preferred.iter().map(|one| &one.host));
    hosts.extend(unwatched);
    hosts.extend(unhealthy.iter().chain(reserved).map(|one| &one.host));
    hosts
}

/// Starts the bake time of `rollout.stage`, and adds canaries to `audience` until the stage has enough. No host ever
/// leaves the audience, so one that is only reconnecting keeps its version.
pub(super) fn enter_stage(
    rollout: &mut Rollout,
    audience: &mut StageAudience,
    listening: &BTreeSet<String>,
    now: Timestamp,
) {
    rollout.instances.retain(|one| listening.contains(&one.host));
    for instance in &mut rollout.instances {
        // A canary that is still failing when its rollout is resumed must not be mistaken for one that never worked.
        let is_failing_canary =
            instance.canary_since.is_some() && instance.latest().is_some_and(CheckResult::is_failure);
        instance.was_healthy &= is_failing_canary || instance.latest() == Some(CheckResult::Passed);
    }
    let count_canaries = |audience: &StageAudience| listening.iter().filter(|host| audience.includes(host)).count();
    // Name the canary even if there is only one instance, because other instances may just be reconnecting.
    if rollout.stage > 0 && rollout.stage + 1 == rollout.stages.len() {
        audience.addresses = None;
    } else {
        let size = match rollout.stage {
            0 => 1,
            _ => middle_stage_size(listening.len(), &rollout.policy),
        };
        let missing = size.saturating_sub(count_canaries(audience));
        let chosen = candidates(rollout, audience, listening).into_iter().take(missing);
        audience.addresses.get_or_insert_default().extend(chosen.cloned());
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
    use orana_state::Zxid;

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
    fn healthy_hosts_are_chosen_first_and_no_canary_leaves_the_audience() {
        let mut rollout = rollout(&[], &["0:failed", "0:passed", "0:passed", "0:passed"]);
        let mut listening = BTreeSet::from_iter(rollout.instances.iter().map(|one| one.host.clone()));
        let mut audience = StageAudience {
            base: Zxid(1),
            addresses: Some(BTreeSet::new()),
        };
        let hosts = |audience: &StageAudience| Vec::from_iter(audience.addresses.clone().unwrap_or_default()).join(" ");

        enter_stage(&mut rollout, &mut audience, &listening, at(10));
        assert_eq!(hosts(&audience), "b1");

        listening.remove("b1");
        enter_stage(&mut rollout, &mut audience, &listening, at(20));
        assert_eq!(hosts(&audience), "b1 b2");
        assert_eq!(rollout.stages[0].instances, 1);

        rollout.stage = 2;
        enter_stage(&mut rollout, &mut audience, &listening, at(30));
        assert!(audience.includes("any other host"));
        assert!(rollout.instances.iter().all(|one| one.canary_since.is_some()));
    }
}
