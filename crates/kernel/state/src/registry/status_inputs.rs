//! Looks up the arguments of [`serving_status`] for a stored entry: its facts, the liveness of its lease, and the
//! drain and setting of its address.

use crate::registry::classify::EntryClass;
use crate::registry::drain;
use crate::registry::instance::InstanceRef;
use crate::registry::registration::PUBLIC_NAMESPACE;
use crate::registry::status::{
    InstanceFacts, Liveness, OperatorOverrides, ServingStatus, SuspectReason, is_listed_as_callable, serving_status,
};
use crate::registry::suspect::{ServiceDirectory, SuspicionCause};
use crate::state::State;
use crate::tree::node::{NodeOwner, NodeSlot};

impl InstanceRef<'_> {
    /// What the entry was classified as when it was written; `None` for an ordinary znode, such as a lock.
    pub fn class(&self) -> Option<EntryClass> {
        self.state.tree.node(self.version.slot).class
    }

    /// Whether the client that owns the entry is still there.
    pub fn liveness(&self) -> Liveness {
        self.state.liveness(self.version.slot)
    }

    /// The status of this entry of `directory`; `None` for consumers, rules and ordinary znodes.
    pub fn status(&self, directory: &ServiceDirectory) -> Option<ServingStatus> {
        self.status_assuming(directory, self.liveness())
    }

    pub(crate) fn status_assuming(&self, directory: &ServiceDirectory, liveness: Liveness) -> Option<ServingStatus> {
        let class = self.class().filter(|class| class.is_provider)?;
        let overrides = self
            .state
            .overrides(&directory.namespace, &directory.path, self.version.slot);
        Some(serving_status(class.facts, liveness, overrides))
    }
}

impl State {
    /// Whether the entry may appear among the children of its directory. A child cannot be marked as not serving, so
    /// it is omitted, unless ZooKeeper clients can read the reason in the node that its owner wrote.
    pub(crate) fn is_listable(&self, directory: &str, slot: NodeSlot) -> bool {
        let Some(class) = self.tree.node(slot).class else {
            return true;
        };
        let facts = match self.namespace_of(slot) {
            Some(_) => class.facts,
            None => InstanceFacts::READY,
        };
        let overrides = self.overrides(PUBLIC_NAMESPACE, directory, slot);
        is_listed_as_callable(facts, self.liveness(slot), overrides)
    }

    pub(crate) fn liveness(&self, slot: NodeSlot) -> Liveness {
        let NodeOwner::Lease(lease) = self.tree.node(slot).owner() else {
            return Liveness::Alive;
        };
        if self.is_entry_hidden(slot) {
            return Liveness::Hidden;
        }
        let has_missed_heartbeats = self
            .heartbeat_status(lease)
            .is_some_and(|status| status.has_missed_heartbeats);
        Liveness::Suspect(match self.suspicion(lease).map(|suspicion| suspicion.cause) {
            Some(SuspicionCause::MissedHeartbeats) if self.suspects_may_live() => SuspectReason::Partitioned,
            Some(SuspicionCause::MissedHeartbeats) => SuspectReason::SelfPreservation,
            Some(SuspicionCause::LostConnection) => SuspectReason::LostConnection,
            None if has_missed_heartbeats => SuspectReason::MissedHeartbeats,
            None => return Liveness::Alive,
        })
    }

    /// False if no drain or setting can apply in this directory, which saves reading the addresses of its entries.
    pub(crate) fn may_have_overrides(&self, namespace: &str, directory: &str) -> bool {
        (self.has_drains() && drain::applies_to(directory)) || self.settings_directory(namespace, directory).is_some()
    }

    pub(crate) fn overrides(&self, namespace: &str, directory: &str, slot: NodeSlot) -> OperatorOverrides {
        let is_provider = self.tree.node(slot).class.is_some_and(|class| class.is_provider);
        if !is_provider || !self.may_have_overrides(namespace, directory) {
            return OperatorOverrides::default();
        }
        let entry = self.instance_ref(slot, self.namespace_of(slot).is_some());
        let Some(address) = entry.address(directory) else {
            return OperatorOverrides::default();
        };
        let setting = self
            .setting_of_entry(namespace, directory, &entry.name, &address)
            .unwrap_or_default();
        OperatorOverrides {
            is_drained: drain::applies_to(directory) && self.is_drained(namespace, directory, &address, entry.protocol),
            ..setting.overrides(entry.protocol, &entry.name, entry.lease.is_none())
        }
    }
}
