//! Checks the consistency of a decoded state: owner lists, uses of access control lists, counters and
//! ids. The structure of the tree was checked before, so traversing it always ends.

use crate::command::NodeLifetime;
use crate::id::Zxid;
use crate::snapshot::SnapshotError;
use crate::state::{RESERVED, State};
use crate::tree::acl::AclTable;
use crate::tree::node::{NodeOwner, NodeSlot};
use crate::tree::owner_list::OwnerList;
use crate::tree::{Inconsistency, SlabEntry};

impl From<Inconsistency> for SnapshotError {
    fn from(Inconsistency(what, slot): Inconsistency) -> SnapshotError {
        SnapshotError::Inconsistent(match slot.some() {
            Some(slot) => format!("{what} (slot {})", slot.0),
            None => what.into(),
        })
    }
}

impl State {
    pub(super) fn audit(&self) -> Result<(), Inconsistency> {
        if self.zxid < Zxid::ORIGIN || self.zxid > Zxid::LIMIT {
            return Err(Inconsistency("the latest zxid is out of range", NodeSlot::NONE));
        }
        if RESERVED.iter().any(|path| self.tree.find(path).is_none()) {
            return Err(Inconsistency("a reserved node is missing", NodeSlot::NONE));
        }
        self.audit_owners()?;
        self.audit_nodes()
    }

    /// Each node must be in the list of its owner and in no other list.
    fn audit_owners(&self) -> Result<(), Inconsistency> {
        let mut ephemerals = 0;
        for (id, lease) in self.leases() {
            let owned = self.audit_list(lease.owned_nodes, |owner| owner == NodeOwner::Lease(id))?;
            if owned != lease.owned as usize {
                return Err(Inconsistency(
                    "the number of nodes owned by a lease is wrong",
                    lease.owned_nodes.first,
                ));
            }
            ephemerals += owned;
        }
        if self
            .silences
            .iter()
            .map(|(lease, _)| lease)
            .chain(self.suspicions.keys())
            .any(|lease| !self.leases.contains_key(lease))
        {
            return Err(Inconsistency("a lease that does not exist is silent", NodeSlot::NONE));
        }
        if self.hidden.iter().any(|(lease, _)| self.suspicion(lease).is_none()) {
            return Err(Inconsistency(
                "a lease without a suspicion has hidden entries",
                NodeSlot::NONE,
            ));
        }
        if ephemerals != self.ephemerals {
            return Err(Inconsistency("the number of ephemeral nodes is wrong", NodeSlot::NONE));
        }
        let reapable = self.audit_list(self.reapable_nodes, |owner| {
            matches!(owner, NodeOwner::Container | NodeOwner::Ttl(_))
        })?;
        let mut unlisted = (ephemerals, reapable);
        for (slot, node) in self.nodes() {
            let count = match node.owner() {
                NodeOwner::Persistent if node.previous_owned == NodeSlot::NONE && node.next_owned == NodeSlot::NONE => {
                    continue;
                }
                NodeOwner::Persistent => return Err(Inconsistency("a node without owner is in an owner list", slot)),
                NodeOwner::Lease(_) => &mut unlisted.0,
                NodeOwner::Container | NodeOwner::Ttl(_) => &mut unlisted.1,
            };
            *count = count
                .checked_sub(1)
                .ok_or(Inconsistency("the node is missing in the list of its owner", slot))?;
        }
        Ok(())
    }

    /// Checks the links and owners of a list and returns its length. The loop ends, because each node can
    /// only be reached from the node that it names as `previous_owned`.
    fn audit_list(&self, ends: OwnerList, belongs: impl Fn(NodeOwner) -> bool) -> Result<usize, Inconsistency> {
        let (mut previous, mut at, mut length) = (NodeSlot::NONE, ends.first, 0);
        while at != NodeSlot::NONE {
            match self.tree.slab_entry(at) {
                Some(SlabEntry::Node(node)) if node.previous_owned == previous && belongs(node.owner()) => {
                    (previous, at) = (at, node.next_owned);
                    length += 1;
                }
                _ => return Err(Inconsistency("an owner list has an invalid link", at)),
            }
        }
        if ends.last == previous {
            Ok(length)
        } else {
            Err(Inconsistency("the tail of an owner list is wrong", ends.last))
        }
    }

    fn audit_nodes(&self) -> Result<(), Inconsistency> {
        let mut uses = vec![0u64; self.acls.iter().last().map_or(0, |(id, _)| id.0 as usize + 1)];
        // Path length by slot. Parents are visited before their children.
        let mut lengths = vec![0u64; self.tree.slab_entries().count()];
        let root = self.tree.node(NodeSlot::ROOT);
        let mut bytes = 1 + root.data().map_or(0, <[u8]>::len) as u64;
        let roots = [Some(NodeSlot::ROOT), self.system_root.some()].into_iter().flatten();
        for slot in roots.flat_map(|root| std::iter::once(root).chain(self.tree.descendants(root))) {
            let node = self.tree.node(slot);
            if [node.czxid, node.mzxid, node.pzxid]
                .iter()
                .any(|zxid| *zxid > self.zxid)
            {
                return Err(Inconsistency("the node is newer than the latest command", slot));
            }
            let possible = match node.owner() {
                NodeOwner::Persistent | NodeOwner::Container => true,
                NodeOwner::Lease(_) => node.children == 0,
                NodeOwner::Ttl(ms) => NodeLifetime::Ttl(ms).is_valid(),
            };
            if !possible {
                return Err(Inconsistency("the node's lifetime is invalid", slot));
            }
            match uses.get_mut(node.acl.0 as usize) {
                Some(uses) => *uses += 1,
                None => return Err(Inconsistency("the node's access control list is missing", slot)),
            }
            if slot == self.system_root {
                // The prefix of the paths.
                lengths[slot.0 as usize] = 1;
            } else if slot != NodeSlot::ROOT {
                let length = lengths[node.parent.0 as usize] + 1 + self.tree.name_len(slot) as u64;
                lengths[slot.0 as usize] = length;
                bytes += length + node.data().map_or(0, <[u8]>::len) as u64;
            }
        }
        if bytes != self.bytes {
            return Err(Inconsistency("the total size of the nodes is wrong", NodeSlot::NONE));
        }
        // The remaining uses belong to lists that do not exist.
        for (id, interned) in self.acls.iter() {
            let used = std::mem::take(&mut uses[id.0 as usize]);
            if id != AclTable::OPEN && used != interned.uses {
                return Err(Inconsistency(
                    "the number of uses of an access control list is wrong",
                    NodeSlot::NONE,
                ));
            }
        }
        if uses.iter().any(|uses| *uses > 0) {
            return Err(Inconsistency("a node's access control list is missing", NodeSlot::NONE));
        }
        Ok(())
    }

    fn nodes(&self) -> impl Iterator<Item = (NodeSlot, &crate::tree::node::TreeNode)> {
        let places = (0..).map(NodeSlot).zip(self.tree.slab_entries());
        places.filter_map(|(slot, place)| match place {
            SlabEntry::Node(node) => Some((slot, node)),
            SlabEntry::Vacant(_) => None,
        })
    }
}
