//! Follows up on the canaries after they have lost the new content. Some applications stay broken until they restart.

use std::time::Duration;

use orana_api::rollouts::{CheckResult, Rollout, WatchedInstance};
use orana_core::Timestamp;

/// A canary has this long to fetch the previous content and to show that it works.
const RECOVERY_TIME: Duration = Duration::from_secs(15);
/// All instances are checked this long after the rollback. Afterward, only those that have not recovered are.
const RECOVERY_WATCH: Duration = Duration::from_mins(1);
const MIN_ERRORS: u64 = 3;

/// Whether the server still checks this instance.
pub(super) fn is_followed(rollout: &Rollout, instance: &WatchedInstance, now: Timestamp) -> bool {
    let is_unrecovered = rollout.unrecovered.iter().flatten().any(|host| *host == instance.host);
    rollout.state.is_active()
        || (rollout.state.is_taken_back() && (now - rollout.since < RECOVERY_WATCH || is_unrecovered))
}

fn is_broken(instance: &WatchedInstance) -> bool {
    let latest = instance.requests.as_ref().and_then(|requests| requests.latest);
    let fails_most = latest.is_some_and(|counts| counts.errors >= MIN_ERRORS && counts.ratio() > 0.5);
    match instance.latest() {
        Some(CheckResult::Failed | CheckResult::TimedOut) => instance.was_healthy,
        result => fails_most && result.is_some_and(CheckResult::is_passing),
    }
}

/// The value of [`Rollout::unrecovered`] after a round of checks.
pub(super) fn find_unrecovered(rollout: &Rollout, now: Timestamp) -> Option<Vec<String>> {
    let (canaries, baseline): (Vec<_>, Vec<_>) = rollout.instances.iter().partition(|one| one.canary_since.is_some());
    // A restart does not help against an outage that the baseline has too.
    let has_outage = |canary: &WatchedInstance| {
        let mut peers = baseline
            .iter()
            .filter(|one| one.service_group == canary.service_group)
            .peekable();
        peers.peek().is_some() && peers.all(|one| is_broken(one))
    };
    let broken = canaries.into_iter().filter(|one| is_broken(one) && !has_outage(one));
    let mut hosts = Vec::from_iter(broken.map(|one| one.host.clone()));
    hosts.dedup();
    (hosts.is_empty() || now - rollout.since >= RECOVERY_TIME).then_some(hosts)
}

#[cfg(test)]
mod tests {
    use orana_api::rollouts::{RequestCounts, RolloutState, WatchedRequests};

    use super::super::decision::tests::{at, rollout};
    use super::*;

    #[test]
    fn a_canary_that_still_fails_needs_a_restart() {
        const FAILING: &str = "0:passed 1:failed";
        for (canary, errors, baseline, seconds, expected) in [
            ("0:passed 1:failed 2:passed", 0, "0:passed", 2, Some("")),
            (FAILING, 0, "0:passed", 14, None),
            (FAILING, 0, "0:passed", 15, Some("c0")),
            (FAILING, 0, FAILING, 15, Some("")),
            ("0:failed", 0, "0:passed", 15, Some("")),
            ("0:passed 1:failed 20:gone", 10, "0:passed", 20, Some("")),
            ("0:passed", 10, "0:passed", 15, Some("c0")),
            ("0:passed", 2, "0:passed", 15, Some("")),
        ] {
            let mut rollout = rollout(&[canary], &[baseline]);
            rollout.state = RolloutState::RolledBack;
            rollout.instances[0].requests = Some(WatchedRequests {
                latest: Some(RequestCounts { requests: 10, errors }),
                ..WatchedRequests::default()
            });
            rollout.unrecovered = find_unrecovered(&rollout, at(seconds));
            let hosts = rollout.unrecovered.as_ref().map(|hosts| hosts.join(" "));
            assert_eq!(hosts.as_deref(), expected, "{canary} / {baseline}");
            assert_eq!(
                is_followed(&rollout, &rollout.instances[0], at(60)),
                expected == Some("c0")
            );
        }
    }
}
