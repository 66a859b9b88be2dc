//! Registrations that lists leave out, because their client may have ended. As in a drain, watchers see a deletion
//! and the nodes stay: Dubbo would not create them again when its session is resumed.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::ServiceDirectory;
use crate::id::LeaseId;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::state::State;
use crate::tree::change::TreeChange;
use crate::tree::node::{NodeOwner, NodeSlot};

/// Pairs of a lease and the node of a directory in which its entries are hidden.
#[derive(Clone, Default)]
pub(crate) struct HiddenEntries {
    by_lease: BTreeSet<(LeaseId, NodeSlot)>,
    by_directory: BTreeSet<(NodeSlot, LeaseId)>,
}

impl HiddenEntries {
    pub(crate) fn insert(&mut self, lease: LeaseId, directory: NodeSlot) {
        self.by_lease.insert((lease, directory));
        self.by_directory.insert((directory, lease));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_lease.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (LeaseId, NodeSlot)> + '_ {
        self.by_lease.iter().copied()
    }

    /// Whether any entry of this directory may be hidden.
    pub(crate) fn has_directory(&self, directory: NodeSlot) -> bool {
        let leases = (directory, LeaseId(i64::MIN))..=(directory, LeaseId(i64::MAX));
        self.by_directory.range(leases).next().is_some()
    }

    fn directories_of(&self, lease: LeaseId) -> BTreeSet<NodeSlot> {
        let pairs = self.by_lease.range((lease, NodeSlot(0))..=(lease, NodeSlot(u32::MAX)));
        pairs.map(|(_, directory)| *directory).collect()
    }

    fn remove(&mut self, lease: LeaseId, directory: NodeSlot) {
        self.by_lease.remove(&(lease, directory));
        self.by_directory.remove(&(directory, lease));
    }
}

impl State {
    pub(crate) fn is_entry_hidden(&self, slot: NodeSlot) -> bool {
        if self.hidden.is_empty() {
            return false;
        }
        let node = self.tree.node(slot);
        matches!(node.owner(), NodeOwner::Lease(lease) if self.hidden.by_lease.contains(&(lease, node.parent)))
            && self.service_of(slot).is_some()
    }

    pub(crate) fn hide(
        &mut self,
        lease: LeaseId,
        directories: &[ServiceDirectory],
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        self.suspicion(lease).ok_or(RejectionReason::LeaseRenewed)?;
        let mut parents = BTreeSet::new();
        for directory in directories {
            parents.extend(self.directory_in_tree(directory));
            parents.extend(self.registration_directory(&directory.namespace, &directory.path));
        }
        let mut entries = self.entries_below(lease, &parents);
        entries.retain(|slot| !self.is_entry_hidden(*slot));
        for slot in &entries {
            Arc::make_mut(&mut self.hidden).insert(lease, self.tree.node(*slot).parent);
        }
        for slot in entries {
            self.touch_with_directory(slot, changes);
        }
        Ok(CommandEffect::Hidden)
    }

    pub(super) fn show(&mut self, lease: LeaseId, changes: &mut Vec<TreeChange>) {
        let parents = self.hidden.directories_of(lease);
        if parents.is_empty() {
            return;
        }
        for parent in &parents {
            Arc::make_mut(&mut self.hidden).remove(lease, *parent);
        }
        let entries = self.entries_below(lease, &parents);
        for slot in entries {
            self.touch_with_directory(slot, changes);
        }
    }

    fn entries_below(&self, lease: LeaseId, parents: &BTreeSet<NodeSlot>) -> Vec<NodeSlot> {
        let below = self
            .owned_slots(lease)
            .filter(|slot| parents.contains(&self.tree.node(*slot).parent));
        below.filter(|slot| self.service_of(*slot).is_some()).collect()
    }
}
