//! Orana's guarantees, one file each, as pure functions of what the clients saw.

mod configs;
mod convergence;
mod drain;
mod durability;
mod isolation;
pub(crate) mod known_bugs;
mod last_instance;
mod liveness;
mod locks;
mod pods;
mod readiness;
mod removal;
mod rollouts;
mod truth;

use crate::model::Time;
use crate::model::history::{Consumer, History, Incident, ListView, Listener};
use crate::model::names::{Protocol, Topic};

/// One checkable part of a guarantee. The file of the guarantee states it exactly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Invariant {
    AcknowledgedWriteSurvives,
    RejectedWriteHasNoEffect,
    OneLockHolder,
    LiveInstanceIsListed,
    NewInstanceIsListed,
    StoppedInstanceLeaves,
    DeregisteredInstanceStaysGone,
    OverrideReachesClients,
    SitesFailOver,
    ClientAcceptsCurrentList,
    RequestsSucceed,
    ServersKeepRunning,
    ListenerNeverGoesBack,
    WriteChangesOnlyWhatItNames,
    SafeToStopMeansUnused,
    DrainLeavesAnInstance,
    LastSuspectStays,
    AccountStaysInScope,
    ListHasOnlyOwnInstances,
    ConsoleMatchesClients,
    ResponsesAreTrue,
    BadChangeIsContained,
    GoodChangeIsNotRolledBack,
    RolloutEnds,
    UnreadyInstanceIsHidden,
    ReadyInstanceIsListed,
    PodOutOfServiceIsHidden,
    ReadyPodIsListed,
    PodGateOpensWhenServing,
}

#[derive(Debug)]
pub(crate) struct Violation {
    pub(crate) invariant: Invariant,
    pub(crate) at: Time,
    /// When the cause occurred, as far as a client can tell.
    pub(crate) since: Time,
    pub(crate) topic: Topic,
    pub(crate) description: String,
}

/// Returns all violations, the earliest first.
pub(crate) fn check(history: &History) -> Vec<Violation> {
    let guarantees = [
        durability::check,
        locks::check,
        liveness::check,
        removal::check,
        convergence::check,
        configs::check,
        drain::check,
        last_instance::check,
        isolation::check,
        truth::check,
        rollouts::check,
        readiness::check,
        pods::check,
    ];
    let mut violations = Vec::new();
    for check in guarantees {
        check(history, &mut violations);
    }
    violations.sort_by_key(|violation| violation.at);
    violations
}

impl Invariant {
    fn violated(self, at: Time, topic: Topic, description: String) -> Violation {
        Violation {
            invariant: self,
            at,
            since: at,
            topic,
            description,
        }
    }

    fn violated_by(self, incident: &Incident) -> Violation {
        self.violated(incident.at, incident.topic, incident.description.clone())
    }

    fn violated_by_list(self, consumer: &Consumer, view: &ListView, problem: String) -> Violation {
        let Consumer {
            protocol,
            host,
            service,
            ..
        } = consumer;
        let invariant = match view.ignores_server_since {
            Some(_) => Invariant::ClientAcceptsCurrentList,
            None => self,
        };
        let description = format!(
            "{protocol:?} consumer {host} of {service:?}, at member {}, {problem}",
            view.contact.member
        );
        Violation {
            since: view.ignores_server_since.unwrap_or(view.contact.at),
            ..invariant.violated(view.contact.at, Topic::Service(*service), description)
        }
    }

    fn violated_by_config(self, listener: &Listener, at: Time, problem: String) -> Violation {
        let description = format!("{:?} listener {} {problem}", listener.protocol, listener.host);
        self.violated(at, Topic::Config(listener.config), description)
    }
}

/// The views of applications. What the console shows is a matter of `truth.rs`.
fn application_views(history: &History) -> impl Iterator<Item = (&Consumer, &ListView)> {
    history
        .list_views()
        .filter(|(consumer, _)| consumer.protocol != Protocol::Console)
        .filter(|(consumer, view)| !skipped_first_list_from_the_past(history, consumer, view))
}

/// Whether a Nacos client has skipped its first list from a server that restarted with its clock behind. No server can
/// prevent that, because the client does not say which timestamp it has. Any later list must be accepted.
fn skipped_first_list_from_the_past(history: &History, consumer: &Consumer, view: &ListView) -> bool {
    let Some(skipped_at) = view.ignores_server_since else {
        return false;
    };
    let previous = consumer.views.iter().rfind(|view| view.contact.at < skipped_at);
    previous.is_some_and(|previous| {
        let mut starts = history.starts_in_the_past.iter();
        starts
            .any(|start| start.member == view.contact.member && (previous.contact.at..=skipped_at).contains(&start.at))
    })
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::model::history::Contact;
    use crate::model::names::{Service, SiteId};

    fn contact(second: u64) -> Contact {
        Contact {
            member: Ipv4Addr::LOCALHOST,
            at: Time::from_secs(second),
        }
    }

    #[test]
    fn only_the_first_list_after_a_start_in_the_past_may_be_skipped() {
        let view = |second, skipped_second: Option<u64>| ListView {
            contact: contact(second),
            addresses: [].into(),
            ignores_server_since: skipped_second.map(Time::from_secs),
        };
        for (start_second, checked_seconds) in [
            (None, &[10, 20, 30, 40][..]),
            (Some(5), &[10, 20, 30, 40]),
            (Some(15), &[10, 40]),
            (Some(25), &[10, 20, 30, 40]),
        ] {
            let mut history = History::default();
            history.starts_in_the_past.extend(start_second.map(contact));
            history.consumers.push(Consumer {
                host: Ipv4Addr::LOCALHOST,
                site: SiteId::East,
                service: Service::Shop,
                protocol: Protocol::NacosGrpc,
                views: vec![view(10, None), view(20, Some(20)), view(30, Some(20)), view(40, None)],
            });
            let checked = Vec::from_iter(application_views(&history).map(|(_, view)| view.contact.at.as_secs()));
            assert_eq!(checked, checked_seconds, "start at {start_second:?}");
        }
    }
}
