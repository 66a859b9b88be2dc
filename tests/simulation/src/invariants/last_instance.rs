//! An unforced drain never takes a service's last serving instance, and a suspected last instance stays until its lease
//! ends.

use super::{Invariant, Violation, application_views};
use crate::model::Time;
use crate::model::history::{History, Provider};
use crate::model::instances::MAX_SILENCE;
use crate::model::names::{InstanceId, Protocol, Topic};
use crate::model::register::ReadWindow;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for drain in history.drains.iter().filter(|drain| !drain.is_forced) {
        // From the moment it is sent, the drain itself makes the status of the instance uncertain.
        let before = history
            .disturbances
            .read_window(drain.request.start - Time::from_nanos(1));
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
                && !successor_may_have_removed(history, provider, view.contact.at)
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

/// A successor of the same protocol can take over the registration, and then remove it with its own deregistration.
/// On ZooKeeper, it takes over by deleting the old znode, so the address is also missing until it has registered.
fn successor_may_have_removed(history: &History, provider: &Provider, at: Time) -> bool {
    let is_zookeeper = provider.protocol == Protocol::ZooKeeper;
    // Curator's service discovery gives each process a znode of its own.
    if is_zookeeper && !provider.instance.service.is_dubbo() {
        return false;
    }
    let horizon = history.disturbances.read_window(at).horizon;
    let mut successors = history
        .providers_of(provider.instance)
        .filter(|other| other.protocol == provider.protocol && other.started > provider.started && other.started <= at);
    successors.any(|successor| {
        let has_stopped = successor.stopped.is_some_and(|stopped| stopped <= at);
        let has_registered = successor.registrations.iter().any(|registered| registered.at < horizon);
        has_stopped || (is_zookeeper && !has_registered)
    })
}

/// Whether the provider was killed a moment ago. For Nacos gRPC, a closed connection is a deregistration.
fn is_suspected(provider: &Provider, at: Time) -> bool {
    let killed = provider.exited.filter(|exited| provider.stopped == Some(*exited));
    provider.protocol != Protocol::NacosGrpc
        && killed.is_some_and(|killed| (killed..killed + MAX_SILENCE).contains(&at))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::model::history::{Consumer, Contact, Drain, ListView};
    use crate::model::names::{Service, SiteId, Slot};

    const FIRST: InstanceId = InstanceId {
        site: SiteId::East,
        service: Service::Shop,
        slot: Slot::First,
    };

    fn contact(second: u64) -> Contact {
        Contact {
            member: Ipv4Addr::LOCALHOST,
            at: Time::from_secs(second),
        }
    }

    /// `FIRST` and one other instance, which send heartbeats for 30 seconds.
    fn two_providers(other: Slot) -> History {
        let mut history = History::default();
        for instance in [FIRST, InstanceId { slot: other, ..FIRST }] {
            history.overrides_of(instance);
            history.providers.push(Provider {
                registrations: vec![contact(1)],
                heartbeats: (1..30).map(contact).collect(),
                ..Provider::new(instance, Protocol::NacosHttp, Time::ZERO)
            });
        }
        history
    }

    fn violates(history: &History, invariant: Invariant) -> bool {
        let mut violations = Vec::new();
        check(history, &mut violations);
        violations.iter().any(|violation| violation.invariant == invariant)
    }

    #[test]
    fn a_standby_does_not_excuse_a_drain() {
        for (other, expected) in [(Slot::Standby, true), (Slot::Second, false)] {
            let mut history = two_providers(other);
            let request = Time::from_secs(20)..Time::from_secs(21);
            history.overrides_of(FIRST).is_drained.begin(true, request.start);
            history.drains.push(Drain {
                instance: FIRST,
                is_forced: false,
                request,
                safe: None,
            });
            assert_eq!(
                violates(&history, Invariant::DrainLeavesAnInstance),
                expected,
                "{other:?}"
            );
        }
    }

    #[test]
    fn a_standby_does_not_excuse_hiding_a_suspect() {
        for (other, expected) in [(Slot::Standby, true), (Slot::Second, false)] {
            let mut history = two_providers(other);
            history.providers[0].stopped = Some(Time::from_secs(30));
            history.providers[0].exited = Some(Time::from_secs(30));
            history.consumers.push(Consumer {
                host: Ipv4Addr::LOCALHOST,
                site: FIRST.site,
                service: FIRST.service,
                protocol: Protocol::Eureka,
                views: vec![ListView {
                    contact: contact(34),
                    addresses: [].into(),
                    ignores_server_since: None,
                }],
            });
            assert_eq!(violates(&history, Invariant::LastSuspectStays), expected, "{other:?}");
        }
    }

    #[test]
    fn only_a_zookeeper_successor_that_is_registering_excuses_a_missing_suspect() {
        let instance = InstanceId {
            service: Service::DubboApplication,
            ..FIRST
        };
        let cases = [
            (Protocol::ZooKeeper, 30, false),
            (Protocol::ZooKeeper, 31, true),
            (Protocol::ZooKeeper, 34, true),
            (Protocol::ZooKeeper, 35, false),
            (Protocol::NacosHttp, 31, false),
        ];
        for (protocol, successor_second, expected) in cases {
            let mut history = History::default();
            history.providers.push(Provider {
                registrations: vec![contact(successor_second)],
                ..Provider::new(instance, protocol, Time::from_secs(successor_second))
            });
            let killed = Provider::new(instance, protocol, Time::ZERO);
            assert_eq!(
                successor_may_have_removed(&history, &killed, Time::from_secs(34)),
                expected,
                "{protocol:?} successor at {successor_second} s"
            );
        }
    }
}
