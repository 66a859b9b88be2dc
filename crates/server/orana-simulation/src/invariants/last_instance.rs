//! An unforced drain never takes a service's last serving instance, and a suspected last instance stays until its lease
//! ends.

use super::{Invariant, Violation, application_views};
use crate::model::history::{History, Provider};
use crate::model::instances::MAX_SILENCE;
use crate::model::names::{InstanceId, Protocol, Topic};
use crate::model::register::ReadWindow;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for drain in history.drains.iter().filter(|drain| !drain.is_forced) {
        let before = history.disturbances.read_window(drain.request.start);
        let during = ReadWindow {
            at: drain.request.end,
            ..before.clone()
        };
        let instance = drain.instance;
        let is_alive = history
            .providers_of(instance)
            .any(|provider| history.is_alive(provider, &during));
        if is_alive && history.is_in_service(instance, &before) == Some(true) && is_last(history, instance, &during) {
            let description = format!("{instance} was drained without force, although no other instance was serving");
            violations.push(Invariant::DrainLeavesAnInstance.violated(
                drain.request.end,
                Topic::Service(instance.service),
                description,
            ));
        }
    }

    for (consumer, view) in application_views(history).filter(|(_, view)| history.disturbances.is_calm(view.contact.at))
    {
        for provider in history
            .providers
            .iter()
            .filter(|provider| is_suspected(provider, view.contact.at))
        {
            let instance = provider.instance;
            let window = ReadWindow {
                at: view.contact.at,
                ..history
                    .disturbances
                    .read_window(view.contact.at.saturating_sub(MAX_SILENCE))
            };
            if (instance.site, instance.service) == (consumer.site, consumer.service)
                && provider
                    .registrations
                    .last()
                    .is_some_and(|registered| registered.at < window.horizon)
                && history.is_in_service(instance, &window) == Some(true)
                && is_last(history, instance, &window)
                && !view.contains(instance)
            {
                let problem = format!("lacks the last instance {instance}, although its lease has not ended");
                violations.push(Invariant::LastSuspectStays.violated_by_list(consumer, view, problem));
            }
        }
    }
}

fn is_last(history: &History, instance: InstanceId, window: &ReadWindow) -> bool {
    history
        .instances_of(instance.service)
        .all(|other| other == instance || !history.may_serve(other, window))
}

/// Whether the provider was killed a moment ago. For Nacos gRPC, a closed connection is a deregistration.
fn is_suspected(provider: &Provider, at: crate::model::Time) -> bool {
    let killed = provider.exited.filter(|exited| provider.stopped == Some(*exited));
    provider.protocol != Protocol::NacosGrpc
        && killed.is_some_and(|killed| (killed..killed + MAX_SILENCE).contains(&at))
}
