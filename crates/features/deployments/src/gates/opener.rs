//! The leader's loop that probes held instances and releases them. It probes only until the first success, because a
//! lasting probe would remove every instance when a shared dependency fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use orana_catalog::{HttpProbe, Instance, ProbeOutcome, ProbeOwner, Service, UnrestrictedView, View};
use orana_core::Timestamp;
use orana_kernel::fair_share::{Charge, truncate_fairly};
use orana_kernel::health_endpoint::{ProbeKind, health_probe};
use orana_kernel::{Blocking, SystemCaller};
use orana_member::simulation::{Bug, has_bug};
use orana_member::wall_time;
use orana_state::gate::{GatePolicy, Hold, HoldReason};
use orana_state::setting::InstanceKey;
use orana_state::{AccountId, ServiceDirectory};
use tokio::time::MissedTickBehavior;

use crate::Deployments;

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Further instances wait for a later round, and are released after their maximum wait in any case.
const MAX_PROBES_PER_OWNER: usize = 1_000;
const MAX_WRITES_PER_ROUND: usize = 1_000;

/// An instance on hold in a view.
pub(super) struct Held<'s> {
    pub(super) service: &'s Service,
    pub(super) instance: &'s Instance,
    pub(super) hold: &'s Hold,
}

/// A hold, with what is needed to replace it.
struct StoredHold {
    directory: ServiceDirectory,
    instance: InstanceKey,
    hold: Hold,
    account: Option<AccountId>,
}

/// What the gate does with an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Release,
    Keep(HoldReason),
}

/// All interfaces of a Dubbo process share one probe.
type ProbeKey = (ProbeOwner, HttpProbe);

/// The work of one round.
#[derive(Default)]
struct Round {
    decided: Vec<(StoredHold, Verdict)>,
    probes: BTreeMap<ProbeKey, Vec<StoredHold>>,
}

pub(super) fn held_in(view: &View) -> Vec<Held<'_>> {
    let mut held = Vec::new();
    for service in view.services_with_holds() {
        for instance in service.instances.iter() {
            let hold = instance.setting.as_ref().and_then(|setting| setting.hold.as_ref());
            held.extend(hold.map(|hold| Held {
                service,
                instance,
                hold,
            }));
        }
    }
    held
}

/// What the time alone decides. `policy` is `None` if the gate was deleted or disabled.
fn judge_time(hold: &Hold, policy: Option<&GatePolicy>, now: Timestamp) -> Option<Verdict> {
    let Some(policy) = policy else {
        return Some(Verdict::Release);
    };
    let waited = now - hold.since;
    match hold.reason {
        HoldReason::Delay if waited >= policy.delay => Some(Verdict::Release),
        HoldReason::FirstProbe if waited >= policy.max_wait => Some(Verdict::Release),
        HoldReason::NotReady if waited >= policy.max_wait => Some(Verdict::Keep(HoldReason::TimedOut)),
        _ => None,
    }
}

fn judge_probe(previous: HoldReason, outcome: ProbeOutcome) -> Verdict {
    Verdict::Keep(match outcome {
        ProbeOutcome::Status(200..300) => return Verdict::Release,
        ProbeOutcome::Status(_) if has_bug(Bug::EagerGate) => return Verdict::Release,
        // An instance that is listed is never held again.
        ProbeOutcome::Status(..500) | ProbeOutcome::NotAllowed if previous == HoldReason::TimedOut => {
            return Verdict::Release;
        }
        _ if previous == HoldReason::TimedOut => previous,
        // A separate management port opens later than the registration.
        ProbeOutcome::Status(500..) | ProbeOutcome::TimedOut | ProbeOutcome::Refused => HoldReason::NotReady,
        // One lost packet must not release an instance that has said it is not ready.
        ProbeOutcome::Unreachable | ProbeOutcome::NotHttp if previous == HoldReason::NotReady => previous,
        // 404, 401 and 403 say nothing about readiness.
        _ => HoldReason::Delay,
    })
}

/// Whether the gate would hold an instance because of this outcome.
pub(super) fn is_not_ready(outcome: ProbeOutcome) -> bool {
    judge_probe(HoldReason::FirstProbe, outcome) == Verdict::Keep(HoldReason::NotReady)
}

fn plan_round(view: &UnrestrictedView, now: Timestamp) -> Round {
    let mut round = Round::default();
    for Held {
        service,
        instance,
        hold,
    } in held_in(view)
    {
        let stored = StoredHold {
            directory: service.id.directory().clone(),
            instance: instance.key(),
            hold: hold.clone(),
            account: view.state().account_of_leases(instance.primary().lease),
        };
        let policy = hold.policy(view.state());
        if let Some(verdict) = judge_time(hold, policy.as_ref(), now) {
            round.decided.push((stored, verdict));
            continue;
        }
        match policy
            .filter(|policy| policy.has_probe)
            .and_then(|_| health_probe(view.records(), service, instance, ProbeKind::Readiness))
        {
            Some(probe) => round
                .probes
                .entry((ProbeOwner::new(stored.account, &service.id.namespace), probe))
                .or_default()
                .push(stored),
            None if hold.reason == HoldReason::Delay => {}
            None if hold.reason == HoldReason::TimedOut => round.decided.push((stored, Verdict::Release)),
            None => round.decided.push((stored, Verdict::Keep(HoldReason::Delay))),
        }
    }
    truncate_fairly(&mut round.decided, MAX_WRITES_PER_ROUND, |(stored, _)| {
        Charge::one(stored.account, &stored.directory.namespace)
    });
    round
}

impl Deployments {
    /// Runs until it is dropped.
    pub(crate) async fn open_gates(self: Arc<Self>, system: SystemCaller) {
        let mut probes = FuturesUnordered::new();
        let mut running: BTreeMap<ProbeOwner, BTreeSet<HttpProbe>> = BTreeMap::new();
        let mut timer = tokio::time::interval(PROBE_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = timer.tick() => {
                    running.retain(|_, targets| !targets.is_empty());
                    let round = self.next_gate_round(&system).await;
                    join_all(round.decided.iter().map(|(stored, verdict)| apply_verdict(&system, stored, *verdict))).await;
                    for ((owner, target), holds) in round.probes {
                        let of_owner = running.entry(owner.clone()).or_default();
                        if of_owner.len() < MAX_PROBES_PER_OWNER && of_owner.insert(target.clone()) {
                            probes.push(self.probe_held(&system, (owner, target), holds));
                        }
                    }
                }
                Some((owner, target)) = probes.next() => {
                    running.entry(owner).or_default().remove(&target);
                }
            }
        }
    }

    async fn next_gate_round(self: &Arc<Self>, system: &SystemCaller) -> Round {
        let is_in_charge = self.kernel.members().is_in_charge();
        if !is_in_charge || !system.member().read(|state| state.has_gates()) {
            return Round::default();
        }
        let system = system.clone();
        let planned = self.blocking(move |_| {
            if system.member().clone_state().holds().is_empty() {
                return Ok(Round::default());
            }
            Ok(plan_round(&system.catalog().unrestricted_view_blocking(), wall_time()))
        });
        // It fails only when the server stops.
        planned.await.unwrap_or_default()
    }

    async fn probe_held(&self, system: &SystemCaller, key: ProbeKey, holds: Vec<StoredHold>) -> ProbeKey {
        let (owner, target) = &key;
        let outcome = self.kernel.probe(owner.clone(), target).await;
        let verdicts = holds
            .iter()
            .map(|stored| apply_verdict(system, stored, judge_probe(stored.hold.reason, outcome)));
        join_all(verdicts).await;
        key
    }
}

async fn apply_verdict(system: &SystemCaller, stored: &StoredHold, verdict: Verdict) {
    let next = match verdict {
        Verdict::Keep(reason) if reason == stored.hold.reason => return,
        Verdict::Keep(reason) => Some(Hold {
            reason,
            ..stored.hold.clone()
        }),
        Verdict::Release => None,
    };
    let replaced = system
        .catalog()
        .replace_hold(&stored.directory, &stored.instance, &stored.hold, next);
    if let Err(error) = replaced.await {
        tracing::debug!(instance = %stored.instance, %error, "cannot update a readiness gate; retrying");
    }
}

#[cfg(test)]
mod tests {
    use HoldReason::{Delay, FirstProbe, NotReady};
    use Verdict::{Keep, Release};

    use super::*;

    #[test]
    fn only_a_clear_answer_decides_about_readiness() {
        for (previous, outcome, expected) in [
            (FirstProbe, ProbeOutcome::Status(200), Release),
            (Delay, ProbeOutcome::Status(204), Release),
            (FirstProbe, ProbeOutcome::Status(503), Keep(NotReady)),
            (FirstProbe, ProbeOutcome::Refused, Keep(NotReady)),
            (FirstProbe, ProbeOutcome::Status(404), Keep(Delay)),
            (NotReady, ProbeOutcome::Status(401), Keep(Delay)),
            (FirstProbe, ProbeOutcome::NotAllowed, Keep(Delay)),
            (FirstProbe, ProbeOutcome::Unreachable, Keep(Delay)),
            (NotReady, ProbeOutcome::Unreachable, Keep(NotReady)),
        ] {
            assert_eq!(judge_probe(previous, outcome), expected, "{previous:?} {outcome:?}");
        }
    }

    #[test]
    fn every_hold_ends() {
        let policy = super::super::to_policy(&Default::default()).unwrap();
        for (reason, seconds, expected) in [
            (Delay, 29, false),
            (Delay, 30, true),
            (NotReady, 299, false),
            (NotReady, 300, true),
            (FirstProbe, 300, true),
        ] {
            let hold = Hold {
                since: Timestamp::UNIX_EPOCH,
                policy: Default::default(),
                peer_group: String::new(),
                reason,
            };
            let now = hold.since + Duration::from_secs(seconds);
            assert_eq!(
                judge_time(&hold, Some(&policy), now).is_some(),
                expected,
                "{reason:?} {seconds}"
            );
            assert!(judge_time(&hold, None, now).is_some());
        }
    }
}
