//! A pod that is out of service is in no list, and a ready pod is in every list. An outage of the API server hides nothing. A
//! pod's readiness gate opens, but not before the pod is ready and registered.

use std::time::Duration;

use super::{Invariant, Violation};
use crate::cluster::api_server::{MAX_EVENT_DELAY, TOPIC};
use crate::model::Time;
use crate::model::disturbances::PROPAGATION;
use crate::model::history::History;
use crate::model::pods::{KubernetesPod, PodCluster, Stage};

/// The time in which a change of a pod reaches all consumers.
const NOTICE_TIME: Duration = MAX_EVENT_DELAY.saturating_add(PROPAGATION);
/// After an outage, the leader may wait for a request to time out, and then pause before it lists the pods.
const RECONNECT_TIME: Duration = Duration::from_secs(15);
/// An outage of this length, together with the reconnect, can make the leader distrust its records.
const NOTICED_OUTAGE: Duration = Duration::from_secs(1);
/// Unready pods return after a minute, which the leader notices after its next request has timed out.
const RELEASE_TIME: Duration = Duration::from_secs(75);

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    let Some(cluster) = &history.pods else { return };
    for view in &cluster.lists {
        let (at, member) = (view.contact.at, view.contact.member);
        if !history.disturbances.is_calm(at) {
            continue;
        }
        for (index, pod) in cluster.pods.iter().enumerate().filter(|(_, pod)| pod.is_provider) {
            let mut at_address = cluster.pods.iter().filter(|other| other.host == pod.host);
            if !view.addresses.contains(&pod.address()) {
                if must_be_listed(cluster, pod, at) {
                    let problem = format!("member {member} does not list pod {index}");
                    violations.push(Invariant::ReadyPodIsListed.violated(at, TOPIC, problem));
                }
            } else if !at_address.any(|other| may_be_listed(history, cluster, other, at)) {
                let problem = format!("member {member} lists {}, where no pod is in service", pod.host);
                violations.push(Invariant::PodOutOfServiceIsHidden.violated(at, TOPIC, problem));
            }
        }
    }
    for (index, pod) in cluster.pods.iter().enumerate().filter(|(_, pod)| pod.is_provider) {
        match pod.gate_opened {
            Some(at)
                if !pod.was_ready(Time::ZERO..at) || pod.registrations.first().is_none_or(|sent| sent.start > at) =>
            {
                let problem = format!("the gate of pod {index} opens before the pod is serving");
                violations.push(Invariant::PodGateOpensWhenServing.violated(at, TOPIC, problem));
            }
            None if pod.exited.is_none() => {
                let (at, problem) = (
                    cluster.finished.unwrap_or_default(),
                    format!("the gate of pod {index} stays closed"),
                );
                violations.push(Invariant::PodGateOpensWhenServing.violated(at, TOPIC, problem));
            }
            _ => {}
        }
    }
}

/// When consumers know of what was true at `since`, or would have stopped waiting for the API server.
fn known_by(cluster: &PodCluster, since: Time) -> Time {
    let mut known = since + NOTICE_TIME;
    for outage in &cluster.outages {
        if outage.start < known && since < outage.end + RECONNECT_TIME {
            if outage.end > outage.start.max(since) + RELEASE_TIME {
                return outage.start.max(since) + RELEASE_TIME + PROPAGATION;
            }
            known = known.max(outage.end + RECONNECT_TIME + NOTICE_TIME);
        }
    }
    known
}

fn must_be_listed(cluster: &PodCluster, pod: &KubernetesPod, at: Time) -> bool {
    let (Some((since, Stage::Ready)), Some(registration)) =
        (pod.stage_at(at), pod.registrations.iter().rfind(|one| one.start <= at))
    else {
        return false;
    };
    at >= known_by(cluster, since).max(registration.end.saturating_add(PROPAGATION))
}

fn may_be_listed(history: &History, cluster: &PodCluster, pod: &KubernetesPod, at: Time) -> bool {
    let Some(registration) = pod.registrations.iter().rfind(|one| one.start <= at) else {
        return false;
    };
    let Some((since, stage)) = pod.stage_at(at) else {
        return false;
    };
    let recently = at.saturating_sub(NOTICE_TIME)..at;
    let is_api_doubtful = |length, from: Time| cluster.has_outage(length, from.saturating_sub(RECONNECT_TIME)..at);
    if pod.was_ready(recently.clone())
        || is_api_doubtful(Duration::ZERO, recently.start)
        || recently.start < pod.stages[0].0
    {
        return true;
    }
    // Nothing tells a registration that follows the deletion from that of a new owner of the address. The same holds for one
    // that the leader has received while it could not watch, or that a fault has made it apply again.
    matches!(stage, Stage::Deleted | Stage::Rebooted)
        && (registration.end >= since
            || since - pod.stages[0].0 < NOTICE_TIME
            || is_api_doubtful(NOTICED_OUTAGE, registration.start)
            || !history.disturbances.stays_calm(registration.start..at))
}
