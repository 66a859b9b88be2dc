//! Read access to the state. Results borrow from the state, so nothing is copied before a protocol adapter
//! encodes it.

use std::borrow::Cow;

use orana_core::Timestamp;

use crate::id::Zxid;
use crate::registry::registration::PUBLIC_NAMESPACE;
use crate::state::State;
use crate::tree::PathBuilder;
use crate::tree::acl::{self, AclEntry, ClientIdentity, Permission, SharedAcl};
use crate::tree::node::{NodeOwner, NodeSlot};
use crate::tree::stat::NodeStat;

/// Counters of the state. They are updated with each change, so reading them is cheap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateStats {
    /// Nodes, including the root and the reserved ones.
    pub nodes: usize,
    /// Ephemeral nodes.
    pub ephemerals: usize,
    /// Leases.
    pub leases: usize,
    /// Total size of paths and data.
    pub bytes: u64,
    /// The id of the latest command.
    pub zxid: Zxid,
    /// The index of the latest log entry.
    pub index: u64,
}

/// Read access to one node.
#[derive(Clone, Copy)]
pub struct NodeRef<'s> {
    state: &'s State,
    slot: NodeSlot,
    /// Whether the node stands for a registration of another protocol.
    is_registration: bool,
}

/// Identifies a version of a node and its list of children. Two equal revisions of the same path have the
/// same content, so encoded responses can be cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeRevision {
    czxid: Zxid,
    mzxid: Zxid,
    pzxid: Zxid,
    aversion: i32,
    // An import sets these without a new zxid.
    created: i32,
    ctime: Timestamp,
    mtime: Timestamp,
}

impl State {
    fn listed_children(&self, parent: NodeSlot) -> impl Iterator<Item = NodeSlot> + '_ {
        self.tree
            .children(parent)
            .filter(|slot| self.tree.node(*slot).is_listed)
    }
}

impl<'s> NodeRef<'s> {
    pub(crate) fn new(state: &'s State, slot: NodeSlot) -> NodeRef<'s> {
        NodeRef {
            state,
            slot,
            is_registration: false,
        }
    }

    pub(crate) fn of_registration(state: &'s State, slot: NodeSlot) -> NodeRef<'s> {
        NodeRef {
            is_registration: true,
            ..NodeRef::new(state, slot)
        }
    }

    pub(crate) fn registration_slot(&self) -> Option<(&'s State, NodeSlot)> {
        self.is_registration.then_some((self.state, self.slot))
    }

    /// The registrations of other protocols in this directory: their node in the system part.
    fn registrations(&self) -> Option<NodeSlot> {
        // Building the path would take a fifth of the time of a read.
        if self.is_registration || !self.state.has_public_registrations() {
            return None;
        }
        // Ephemeral nodes have no children.
        if matches!(self.state.tree.node(self.slot).owner(), NodeOwner::Lease(_)) {
            return None;
        }
        let path = PathBuilder::new().of(&self.state.tree, self.slot);
        self.state.registration_directory(PUBLIC_NAMESPACE, &path)
    }

    /// The metadata of the node.
    pub fn stat(&self) -> NodeStat {
        let mut stat = self.state.tree.node(self.slot).stat();
        if stat.num_children > 0 && self.may_have_unlisted_znodes() {
            stat.num_children = self.state.listed_children(self.slot).count() as i32;
        }
        if let Some(directory) = self.registrations() {
            stat.pzxid = stat.pzxid.max(self.state.tree.node(directory).pzxid);
            stat.num_children += self.state.listed_children(directory).count() as i32;
        }
        stat
    }

    /// The current revision of the node.
    pub fn revision(&self) -> NodeRevision {
        let node = self.state.tree.node(self.slot);
        let registrations = self.registrations().map(|slot| self.state.tree.node(slot).pzxid);
        NodeRevision {
            czxid: node.czxid,
            mzxid: node.mzxid,
            pzxid: registrations.map_or(node.pzxid, |registered| registered.max(node.pzxid)),
            aversion: node.aversion,
            created: node.created,
            ctime: node.ctime,
            mtime: node.mtime,
        }
    }

    /// The data. `None` (null) and empty data is different. For a [`NodeRef::registration`], this is the
    /// record of its protocol.
    pub fn data(&self) -> Option<&'s [u8]> {
        self.state.tree.node(self.slot).data()
    }

    /// Number of direct children. Registrations that ZooKeeper clients do not see count, too.
    pub fn child_count(&self) -> usize {
        let children = |slot| self.state.tree.node(slot).children as usize;
        children(self.slot) + self.registrations().map_or(0, children)
    }

    /// The direct children in the order of creation, without the instances that ZooKeeper clients must not call.
    pub fn children(&self) -> impl Iterator<Item = NodeRef<'s>> + use<'s> {
        let state = self.state;
        let znodes = state
            .listed_children(self.slot)
            .map(move |slot| NodeRef::new(state, slot));
        let registrations = self.registrations().into_iter();
        let registrations = registrations.flat_map(move |directory| state.listed_children(directory));
        znodes.chain(registrations.map(move |slot| NodeRef::of_registration(state, slot)))
    }

    /// False if all child znodes are certainly listed, so that they need not be counted.
    fn may_have_unlisted_znodes(&self) -> bool {
        let state = self.state;
        if state.hidden.has_directory(self.slot) {
            return true;
        }
        (state.has_drains() || state.has_settings())
            && state.may_have_overrides(PUBLIC_NAMESPACE, &PathBuilder::new().of(&state.tree, self.slot))
    }

    /// The last component of the path; empty for the root.
    pub fn name(&self) -> Cow<'s, str> {
        match self.registration() {
            Some(registration) => registration.name,
            None => self.state.tree.name(self.slot),
        }
    }

    /// The name for a response.
    pub fn name_bytes(&self) -> Cow<'s, [u8]> {
        match self.name() {
            Cow::Borrowed(name) => name.as_bytes().into(),
            Cow::Owned(name) => name.into_bytes().into(),
        }
    }

    /// Number of direct and indirect children.
    pub fn descendants(&self) -> usize {
        self.state.tree.descendants(self.slot).count()
    }

    /// The access control list.
    pub fn acl(&self) -> &'s [AclEntry] {
        self.state.acls.get(self.state.tree.node(self.slot).acl)
    }

    /// A shared copy of the access control list; `None` if it is [`AclEntry::open`].
    pub fn shared_acl(&self) -> Option<SharedAcl> {
        self.state.acls.shared(self.state.tree.node(self.slot).acl)
    }

    /// Like [`NodeRef::permits`], for a request with many parts.
    pub fn permits_again(
        &self,
        decisions: &mut acl::AclDecisions,
        wanted: Permission,
        identities: &[ClientIdentity],
    ) -> bool {
        let acl = self.state.tree.node(self.slot).acl;
        decisions.permits(&self.state.acls, acl, wanted, identities)
    }

    /// Returns true if the access control list grants the permission to one of the identities.
    pub fn permits(&self, wanted: Permission, identities: &[ClientIdentity]) -> bool {
        let acl = self.state.tree.node(self.slot).acl;
        acl == acl::AclTable::OPEN || acl::permits(self.state.acls.get(acl), wanted, identities)
    }
}
