//! An instance that nobody took out of service stays listed on its side of a partition while its heartbeats reach a
//! member. A provisional one may be missing after a restart until it registers again.

use super::{Invariant, Violation, application_views};
use crate::model::disturbances::PROPAGATION;
use crate::model::history::{Contact, History, Provider};
use crate::model::names::Protocol;
use crate::model::register::ReadWindow;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for (consumer, view) in application_views(history) {
        let window = history.disturbances.read_window(view.contact.at);
        for provider in &history.providers {
            let instance = provider.instance;
            let is_wanted = (instance.site, instance.service) == (consumer.site, consumer.service);
            if !is_wanted || view.contains(instance) || history.is_in_service(instance, &window) != Some(true) {
                continue;
            }
            let invariant =
                if history.is_alive(provider, &window) && is_on_same_side(history, provider, view.contact, &window) {
                    Invariant::LiveInstanceIsListed
                // ZooKeeper clients get provisional registrations only after the merge.
                } else if consumer.protocol != Protocol::ZooKeeper
                    && is_registered_at(history, provider, view.contact, &window)
                {
                    Invariant::NewInstanceIsListed
                } else {
                    continue;
                };
            let problem = format!("lacks {instance}, whose {:?} provider is alive", provider.protocol);
            violations.push(invariant.violated_by_list(consumer, view, problem));
        }
    }
}

/// Clients do not know the sides of a partition, but two clients of one member are certainly on the same one.
fn is_on_same_side(history: &History, provider: &Provider, reader: Contact, window: &ReadWindow) -> bool {
    let faults = history.disturbances.in_progress(window.at);
    if provider.protocol == Protocol::NacosPersistent || !faults.iter().any(|period| period.fault.splits_members()) {
        return true;
    }
    let heartbeats = provider.heartbeats_covering(window.horizon..window.at);
    heartbeats.is_some_and(|heartbeats| heartbeats.iter().all(|heartbeat| heartbeat.member == reader.member))
}

/// Whether the reader's member has acknowledged the registration, with or without quorum, and all heartbeats since.
fn is_registered_at(history: &History, provider: &Provider, reader: Contact, window: &ReadWindow) -> bool {
    let Some(registered) = provider.registrations.iter().rfind(|contact| contact.at <= reader.at) else {
        return false;
    };
    let heartbeats = provider.heartbeats_covering(registered.at..reader.at);
    registered.at + PROPAGATION < reader.at
        && provider.is_running(reader.at)
        && !history.may_be_deregistered_by_predecessor(provider, window)
        && !history.has_restarted(reader.member, registered.at..reader.at)
        && heartbeats.is_some_and(|heartbeats| heartbeats.iter().all(|heartbeat| heartbeat.member == reader.member))
}
