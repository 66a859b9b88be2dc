//! Once faults stop, requests succeed again, and all members, protocols, sites and subscribers agree.
//!
//! Agreement about registrations and configs follows from the other guarantees, whose read windows close when the world
//! is calm.

use super::{Invariant, Violation, application_views};
use crate::model::history::{Consumer, History, ListView};
use crate::model::register::ReadWindow;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    violations.extend(
        history
            .server_exits
            .iter()
            .map(|exit| Invariant::ServersKeepRunning.violated_by(exit)),
    );
    let unexcused = history
        .failed_requests
        .iter()
        .filter(|failure| history.disturbances.is_calm(failure.at));
    violations.extend(unexcused.map(|failure| Invariant::RequestsSucceed.violated_by(failure)));

    for (consumer, view) in application_views(history) {
        let window = history.disturbances.read_window(view.contact.at);
        for instance in history.instances_of(consumer.service) {
            if view.contains(instance) && history.is_in_service(instance, &window) == Some(false) {
                let problem = format!("calls {instance}, which is drained, disabled or has weight 0");
                violations.push(Invariant::OverrideReachesClients.violated_by_list(consumer, view, problem));
            }
        }
        if history.disturbances.is_calm(window.at)
            && let Some(problem) = check_failover(history, consumer, view, &window)
        {
            violations.push(Invariant::SitesFailOver.violated_by_list(consumer, view, problem));
        }
    }
}

/// A consumer gets the other site's instances exactly while no local one is serving.
fn check_failover(history: &History, consumer: &Consumer, view: &ListView, window: &ReadWindow) -> Option<String> {
    let (local, remote): (Vec<_>, Vec<_>) = history
        .instances_of(consumer.service)
        .partition(|instance| instance.site == consumer.site);
    if local.iter().any(|instance| history.must_serve(*instance, window)) {
        let called = remote.into_iter().find(|instance| view.contains(*instance))?;
        return Some(format!(
            "calls the remote {called} although a local instance is serving"
        ));
    }
    if local.iter().any(|instance| history.may_serve(*instance, window)) {
        return None;
    }
    let missing = remote
        .into_iter()
        .find(|instance| history.must_serve(*instance, window) && !view.contains(*instance))?;
    Some(format!(
        "lacks the remote {missing} although no local instance is serving"
    ))
}
