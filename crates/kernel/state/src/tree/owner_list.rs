//! Links the nodes of one owner. Each lease has a list of the nodes it owns, and one more list contains
//! the nodes that can be reaped (containers and nodes with a time to live). The lists are intrusive and
//! in the order of creation, so they need no extra memory and are part of every snapshot.

use serde::{Deserialize, Serialize};

use crate::state::State;
use crate::tree::node::{NodeOwner, NodeSlot};

/// Head and tail of an intrusive list of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OwnerList {
    pub(crate) first: NodeSlot,
    pub(crate) last: NodeSlot,
}

impl OwnerList {
    pub(crate) const NONE: OwnerList = OwnerList {
        first: NodeSlot::NONE,
        last: NodeSlot::NONE,
    };
}

impl State {
    /// Appends a new node to the list of its owner.
    pub(crate) fn add_to_owner(&mut self, slot: NodeSlot) {
        let last = match self.tree.node(slot).owner() {
            NodeOwner::Persistent => return,
            NodeOwner::Container | NodeOwner::Ttl(_) => self.reapable_nodes.last,
            NodeOwner::Lease(id) => self
                .leases
                .get(&id)
                .map_or(NodeSlot::NONE, |lease| lease.owned_nodes.last),
        };
        if last != NodeSlot::NONE {
            self.tree.node_mut(slot).previous_owned = last;
        }
        self.relink_owner(slot);
    }

    /// Inserts a node whose own links are already set: updates its neighbors and its owner.
    pub(crate) fn relink_owner(&mut self, slot: NodeSlot) {
        let node = self.tree.node(slot);
        let (owner, previous, next) = (node.owner(), node.previous_owned, node.next_owned);
        if let NodeOwner::Lease(id) = owner {
            self.ephemerals += 1;
            if let Some(lease) = self.leases.get_mut(&id) {
                lease.owned += 1;
            }
        }
        self.link_owned(owner, previous, slot, next, slot);
    }

    pub(crate) fn remove_from_owner(&mut self, slot: NodeSlot) {
        let node = self.tree.node(slot);
        let (owner, previous, next) = (node.owner(), node.previous_owned, node.next_owned);
        if let NodeOwner::Lease(id) = owner {
            self.ephemerals -= 1;
            if let Some(lease) = self.leases.get_mut(&id) {
                lease.owned -= 1;
            }
        }
        self.link_owned(owner, previous, next, next, previous);
    }

    /// Links `previous` to `after` and `next` to `before`. Updates head and tail of the owner if
    /// necessary.
    fn link_owned(&mut self, owner: NodeOwner, previous: NodeSlot, after: NodeSlot, next: NodeSlot, before: NodeSlot) {
        if let Some(previous) = previous.some() {
            self.tree.node_mut(previous).next_owned = after;
        }
        if let Some(next) = next.some() {
            self.tree.node_mut(next).previous_owned = before;
        }
        if previous != NodeSlot::NONE && next != NodeSlot::NONE {
            return;
        }
        let ends = match owner {
            NodeOwner::Persistent => return,
            NodeOwner::Container | NodeOwner::Ttl(_) => &mut self.reapable_nodes,
            NodeOwner::Lease(id) => match self.leases.get_mut(&id) {
                Some(lease) => &mut lease.owned_nodes,
                None => return,
            },
        };
        if previous == NodeSlot::NONE {
            ends.first = after;
        }
        if next == NodeSlot::NONE {
            ends.last = before;
        }
    }

    /// Iterates over a list, starting with `first`.
    pub(crate) fn owned_from(&self, first: NodeSlot) -> impl Iterator<Item = NodeSlot> + '_ {
        std::iter::successors(first.some(), |slot| self.tree.node(*slot).next_owned.some())
    }
}
