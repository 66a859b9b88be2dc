//! The record of what clients did and saw. Clients only append to it; the invariants judge it when the world has ended.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::ops::Range;

use super::Time;
use super::disturbances::{Disturbances, Fault, PROPAGATION};
use super::fleet::Fleet;
use super::names::{ConfigId, InstanceId, Protocol, Service, SiteId, Topic};
use super::pods::PodCluster;
use super::register::Register;

#[derive(Default)]
pub(crate) struct History {
    pub(crate) disturbances: Disturbances,
    pub(crate) has_balancer: bool,
    pub(crate) member_starts: Vec<Contact>,
    /// When a member first started while the clock of its host was ahead.
    pub(crate) started_with_clock_ahead: Option<Time>,
    /// The starts of a member whose clock was behind and that had no other source of time: it is a single server, or it
    /// found no leader.
    pub(crate) starts_in_the_past: Vec<Contact>,
    /// When a member got so little CPU time that it was overloaded.
    pub(crate) overloads: Vec<Range<Time>>,
    pub(crate) providers: Vec<Provider>,
    pub(crate) overrides: BTreeMap<InstanceId, Overrides>,
    pub(crate) consumers: Vec<Consumer>,
    pub(crate) drains: Vec<Drain>,
    pub(crate) configs: BTreeMap<ConfigId, Config>,
    pub(crate) listeners: Vec<Listener>,
    /// For each holder of the lock: from its acquisition to the sending of the last request that a member answered.
    pub(crate) lock_tenures: Vec<Range<Time>>,
    /// Whether the routing rule of `workload/rules.rs` leaves its consumer without a provider.
    pub(crate) is_blocked_by_rule: Option<Register<bool>>,
    /// Only in a rollout world.
    pub(crate) fleet: Option<Fleet>,
    /// Only in a Kubernetes world.
    pub(crate) pods: Option<PodCluster>,
    /// Valid requests that have failed.
    pub(crate) failed_requests: Vec<Incident>,
    /// Servers that have exited on their own.
    pub(crate) server_exits: Vec<Incident>,
    /// Responses that have shown the hostile account the data of others.
    pub(crate) intrusions: Vec<Incident>,
    /// Responses that contradict what the client knows for certain.
    pub(crate) false_reports: Vec<Incident>,
}

pub(crate) struct Incident {
    pub(crate) at: Time,
    pub(crate) topic: Topic,
    pub(crate) description: String,
}

/// A member, and a time at which it has responded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Contact {
    pub(crate) member: Ipv4Addr,
    pub(crate) at: Time,
}

/// One process that provides a service.
pub(crate) struct Provider {
    pub(crate) instance: InstanceId,
    pub(crate) protocol: Protocol,
    pub(crate) started: Time,
    /// Its acknowledged registrations.
    pub(crate) registrations: Vec<Contact>,
    /// Its acknowledged registrations and heartbeats.
    pub(crate) heartbeats: Vec<Contact>,
    /// When it has given up the connection or the session that owned its registration.
    pub(crate) lease_losses: Vec<Time>,
    /// Whether its registration still belongs to an earlier connection, because it has not registered again yet.
    pub(crate) is_awaiting_redo: bool,
    /// Until when a request that it has given up on may still take effect.
    pub(crate) in_doubt_until: Time,
    /// When it was killed, or began to deregister.
    pub(crate) stopped: Option<Time>,
    pub(crate) deregistered: Option<Contact>,
    pub(crate) exited: Option<Time>,
}

/// What operators have decided about an instance.
pub(crate) struct Overrides {
    pub(crate) is_drained: Register<bool>,
    pub(crate) is_enabled: Register<bool>,
    pub(crate) has_weight: Register<bool>,
}

pub(crate) struct Consumer {
    pub(crate) host: Ipv4Addr,
    pub(crate) site: SiteId,
    pub(crate) service: Service,
    pub(crate) protocol: Protocol,
    /// One for each push, poll and keepalive.
    pub(crate) views: Vec<ListView>,
}

/// The addresses that a consumer would call.
#[derive(Clone, Debug)]
pub(crate) struct ListView {
    pub(crate) contact: Contact,
    /// In canonical form, unless the consumer cannot parse them.
    pub(crate) addresses: BTreeSet<String>,
    /// Since when the client library has discarded the server's lists as outdated.
    pub(crate) ignores_server_since: Option<Time>,
}

/// An acknowledged drain.
pub(crate) struct Drain {
    pub(crate) instance: InstanceId,
    pub(crate) is_forced: bool,
    pub(crate) request: Range<Time>,
    /// From "safe to stop" until the operator began to end the drain.
    pub(crate) safe: Option<Range<Time>>,
}

/// Identifies the content of a config, or a description. Later ones have higher numbers.
pub(crate) type Version = u32;

pub(crate) struct Config {
    pub(crate) content: Register<Version>,
    pub(crate) description: Register<Version>,
    pub(crate) canary: Register<Option<Version>>,
    /// The versions that were published with a data key.
    pub(crate) encrypted: BTreeSet<Version>,
    /// When an undo, or the stop of a canary, was sent.
    pub(crate) reverts: Vec<Time>,
}

pub(crate) struct Listener {
    pub(crate) host: Ipv4Addr,
    pub(crate) config: ConfigId,
    pub(crate) protocol: Protocol,
    pub(crate) is_in_canary: bool,
    pub(crate) views: Vec<(Contact, ConfigView)>,
    /// When it read an older version on its own initiative or at its third attempt, at a member that admitted to having no quorum.
    pub(crate) reads_without_quorum: Vec<Time>,
}

/// A config as one protocol shows it. A field is `None` if it is missing or has a value that nobody wrote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ConfigView {
    pub(crate) content: Option<Version>,
    /// Only Nacos shows it.
    pub(crate) data_key: Option<Version>,
    /// Only the console shows it.
    pub(crate) description: Option<Version>,
}

thread_local! {
    static HISTORY: RefCell<History> = RefCell::default();
}

/// Accesses the history of this world.
pub(crate) fn with_history<T>(access: impl FnOnce(&mut History) -> T) -> T {
    HISTORY.with_borrow_mut(access)
}

impl History {
    pub(crate) fn overrides_of(&mut self, instance: InstanceId) -> &mut Overrides {
        self.overrides.entry(instance).or_insert_with(|| Overrides {
            is_drained: Register::new(false),
            is_enabled: Register::new(true),
            has_weight: Register::new(instance.has_weight()),
        })
    }

    pub(crate) fn config(&mut self, id: ConfigId) -> &mut Config {
        self.configs.entry(id).or_insert_with(|| Config {
            content: Register::new(0),
            description: Register::new(0),
            canary: Register::new(None),
            encrypted: BTreeSet::new(),
            reverts: Vec::new(),
        })
    }

    pub(crate) fn providers_of(&self, instance: InstanceId) -> impl Iterator<Item = &Provider> {
        self.providers
            .iter()
            .filter(move |provider| provider.instance == instance)
    }

    /// The instances that a service has ever had, at all sites.
    pub(crate) fn instances_of(&self, service: Service) -> impl Iterator<Item = InstanceId> {
        self.overrides
            .keys()
            .copied()
            .filter(move |instance| instance.service == service)
    }

    /// Each view of each consumer.
    pub(crate) fn list_views(&self) -> impl Iterator<Item = (&Consumer, &ListView)> {
        self.consumers
            .iter()
            .flat_map(|consumer| consumer.views.iter().map(move |view| (consumer, view)))
    }

    /// A member that starts with a wrong clock and without the others has no way to learn the right time.
    pub(crate) fn has_started_with_wrong_clock(&self, until: Time) -> bool {
        let mut starts = self.member_starts.iter().filter(|start| start.at <= until);
        starts.any(|start| {
            let faults = [Fault::ClockSkew, Fault::ClockJump];
            faults
                .iter()
                .any(|fault| self.disturbances.overlaps(*fault, start.at..start.at + PROPAGATION))
        })
    }

    pub(crate) fn has_restarted(&self, member: Ipv4Addr, during: Range<Time>) -> bool {
        self.member_starts
            .iter()
            .any(|start| start.member == member && during.contains(&start.at))
    }
}

impl ListView {
    pub(crate) fn contains(&self, instance: InstanceId) -> bool {
        self.addresses.contains(&instance.to_string())
    }
}
