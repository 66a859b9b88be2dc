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
}
