//! The readiness gate keeps a new pod out of all lists until it is ready, unless a fault makes it fail open. It releases every
//! pod, and never holds a running one again.

use std::time::Duration;

use super::{Invariant, Violation};
use crate::model::Time;
use crate::model::disturbances::{Fault, PROPAGATION};
use crate::model::fleet::{Fleet, Pod};
use crate::model::history::History;
use crate::model::names::{Service, Topic};

const TOPIC: Topic = Topic::Service(Service::Shop);
/// The leader needs one round to probe a pod, or to notice that its delay has ended.
const RELEASE_TIME: Duration = Duration::from_secs(2);

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    let Some(fleet) = &history.fleet else { return };
    for view in &fleet.lists {
        let (at, member) = (view.contact.at, view.contact.member);
        for pod in &fleet.pods {
            let is_listed = view.addresses.contains(&pod.address());
            if is_listed && at < pod.ready && history.disturbances.stays_calm(pod.started..at) {
                let problem = format!("member {member} lists pod {} before it is ready", pod.host);
                violations.push(Invariant::UnreadyInstanceIsHidden.violated(at, TOPIC, problem));
            }
            if !is_listed && history.disturbances.is_calm(at) && must_be_listed(history, fleet, pod, at) {
                let problem = format!("member {member} does not list pod {}", pod.host);
                violations.push(Invariant::ReadyInstanceIsListed.violated(at, TOPIC, problem));
            }
        }
    }
}

fn must_be_listed(history: &History, fleet: &Fleet, pod: &Pod, at: Time) -> bool {
    let Some(registered) = pod.registered else { return false };
    let delay = fleet.gate_delay.unwrap_or_default();
    // The first pods registered before the gate was set.
    let mut released = if pod.ready == pod.started {
        registered
    } else {
        pod.ready.max(registered + delay)
    };
    for refresh in pod.refreshes.iter().filter(|refresh| refresh.start <= at) {
        // A fault can delay the second registration for so long that it looks like a restart.
        let is_delayed = !history.disturbances.stays_calm(refresh.start..refresh.end);
        released = released.max(
            refresh
                .end
                .saturating_add(if is_delayed { delay } else { Duration::ZERO }),
        );
    }
    // A restored cluster does not know the pods that started after its backup, and a stepped clock moves the end of a delay.
    let resets = [Fault::Restore, Fault::ClockSkew, Fault::ClockJump];
    for period in &history.disturbances.0 {
        if resets.contains(&period.fault) && period.start <= at {
            released = released.max(history.disturbances.after_quiet(period.end, delay + delay));
        }
    }
    at >= released.saturating_add(RELEASE_TIME + PROPAGATION)
}
