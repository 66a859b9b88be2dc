//! A node of the tree in memory. There may be millions of them, so the fields are small. Name and data
//! are separate allocations, which snapshots share by reference count.

use std::ops::Deref;

use orana_core::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::ThinArc;

use crate::command::NodeLifetime;
use crate::id::{LeaseId, Zxid};
use crate::registry::classify::EntryClass;
use crate::registry::registration::InstanceKind;
use crate::tree::acl::AclId;
use crate::tree::stat::NodeStat;

/// The position of a node in the slab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct NodeSlot(pub(crate) u32);

impl NodeSlot {
    /// Stands for "no node".
    pub(crate) const NONE: NodeSlot = NodeSlot(u32::MAX);
    /// The root of the tree.
    pub(crate) const ROOT: NodeSlot = NodeSlot(0);

    pub(crate) fn some(self) -> Option<NodeSlot> {
        (self != NodeSlot::NONE).then_some(self)
    }
}

/// Bytes behind a thin pointer, shared by all copies of a node.
#[derive(Clone, Debug)]
pub(crate) struct ArcBytes(ThinArc<(), u8>);

impl From<&[u8]> for ArcBytes {
    fn from(bytes: &[u8]) -> ArcBytes {
        ArcBytes(ThinArc::from_header_and_slice((), bytes))
    }
}

impl Deref for ArcBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0.slice
    }
}

impl Serialize for ArcBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}

impl<'de> Deserialize<'de> for ArcBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ArcBytes, D::Error> {
        <&[u8]>::deserialize(deserializer).map(ArcBytes::from)
    }
}

/// Decides when a node is deleted automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeOwner {
    /// Never.
    Persistent,
    /// When this lease ends.
    Lease(LeaseId),
    /// When its last child was deleted.
    Container,
    /// When it has no children and its data were not set for this time, in milliseconds.
    Ttl(u64),
}

impl NodeOwner {
    pub(crate) fn of(lifetime: NodeLifetime, issuer: Option<LeaseId>) -> NodeOwner {
        match (lifetime, issuer) {
            (NodeLifetime::Ephemeral, Some(lease)) => NodeOwner::Lease(lease),
            (NodeLifetime::Persistent | NodeLifetime::Ephemeral, _) => NodeOwner::Persistent,
            (NodeLifetime::Container, _) => NodeOwner::Container,
            (NodeLifetime::Ttl(ms), _) => NodeOwner::Ttl(ms),
        }
    }
}

/// A [`NodeOwner`] without alignment. It takes 9 bytes instead of 16, which leaves room for the flags of a node.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(from = "NodeOwner", into = "NodeOwner")]
pub(crate) enum PackedOwner {
    Persistent,
    Lease([u8; 8]),
    Container,
    Ttl([u8; 8]),
}

impl From<NodeOwner> for PackedOwner {
    fn from(owner: NodeOwner) -> PackedOwner {
        match owner {
            NodeOwner::Persistent => PackedOwner::Persistent,
            NodeOwner::Lease(lease) => PackedOwner::Lease(lease.0.to_ne_bytes()),
            NodeOwner::Container => PackedOwner::Container,
            NodeOwner::Ttl(ms) => PackedOwner::Ttl(ms.to_ne_bytes()),
        }
    }
}

impl From<PackedOwner> for NodeOwner {
    fn from(owner: PackedOwner) -> NodeOwner {
        match owner {
            PackedOwner::Persistent => NodeOwner::Persistent,
            PackedOwner::Lease(lease) => NodeOwner::Lease(LeaseId(i64::from_ne_bytes(lease))),
            PackedOwner::Container => NodeOwner::Container,
            PackedOwner::Ttl(ms) => NodeOwner::Ttl(u64::from_ne_bytes(ms)),
        }
    }
}

/// A node. Snapshots contain the fields by position, so any change of them needs a new snapshot format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TreeNode {
    /// The whole name, or its difference from a template; see `tree/templates.rs`.
    pub(crate) name: ArcBytes,
    pub(crate) data: Option<ArcBytes>,
    pub(crate) owner: PackedOwner,
    /// Set whenever the node is written. `None` unless it is a registration or a static instance.
    pub(crate) class: Option<EntryClass>,
    /// Whether ZooKeeper clients find the node in its directory. Only `registry/events.rs` changes this for a stored node.
    pub(crate) is_listed: bool,
    pub(crate) czxid: Zxid,
    pub(crate) mzxid: Zxid,
    pub(crate) pzxid: Zxid,
    pub(crate) ctime: Timestamp,
    pub(crate) mtime: Timestamp,
    // Siblings form a linked list in the order of creation. This needs no table per parent, and the order
    // depends only on the history of commands.
    pub(crate) parent: NodeSlot,
    pub(crate) previous: NodeSlot,
    pub(crate) next: NodeSlot,
    pub(crate) first_child: NodeSlot,
    pub(crate) last_child: NodeSlot,
    // Links between the nodes of one lease, or between all nodes that can be reaped, in the order of
    // creation.
    pub(crate) previous_owned: NodeSlot,
    pub(crate) next_owned: NodeSlot,
    pub(crate) children: u32,
    pub(crate) acl: AclId,
    pub(crate) version: i32,
    /// Number of children created so far, from which sequence numbers are taken. Never decremented.
    pub(crate) created: i32,
    pub(crate) aversion: i32,
}

impl TreeNode {
    pub(crate) fn new(
        name: &[u8],
        data: Option<&[u8]>,
        owner: NodeOwner,
        acl: AclId,
        zxid: Zxid,
        at: Timestamp,
    ) -> TreeNode {
        TreeNode {
            name: name.into(),
            data: data.map(ArcBytes::from),
            owner: owner.into(),
            class: None,
            is_listed: true,
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: at,
            mtime: at,
            parent: NodeSlot::NONE,
            previous: NodeSlot::NONE,
            next: NodeSlot::NONE,
            first_child: NodeSlot::NONE,
            last_child: NodeSlot::NONE,
            previous_owned: NodeSlot::NONE,
            next_owned: NodeSlot::NONE,
            children: 0,
            acl,
            version: 0,
            created: 0,
            aversion: 0,
        }
    }

    pub(crate) fn owner(&self) -> NodeOwner {
        self.owner.into()
    }

    pub(crate) fn set_owner(&mut self, owner: NodeOwner) {
        self.owner = owner.into();
    }

    pub(crate) fn is_ephemeral(&self) -> bool {
        matches!(self.owner, PackedOwner::Lease(_))
    }

    pub(crate) fn instance_kind(&self) -> Option<InstanceKind> {
        self.class.map(|class| class.kind)
    }

    /// Whether the node was listed before the command that is being applied.
    pub(crate) fn was_listed_before(&self, command: Zxid) -> bool {
        self.is_listed && self.czxid != command
    }

    /// Equal to a short name exactly if the node has that name.
    pub(crate) fn stored_name(&self) -> &[u8] {
        &self.name
    }

    /// The name of a record or directory of the system part. Other nodes need `NodeTree::name`.
    pub(crate) fn system_name(&self) -> &str {
        // Always valid: names come from `&str` paths or from snapshots, whose names are checked.
        std::str::from_utf8(&self.name).unwrap_or_default()
    }

    pub(crate) fn data(&self) -> Option<&[u8]> {
        self.data.as_deref()
    }

    pub(crate) fn stat(&self) -> NodeStat {
        let children = self.children as i32;
        NodeStat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            pzxid: self.pzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            // Number of creations plus deletions, where deletions = created - children.
            cversion: self.created.wrapping_mul(2).wrapping_sub(children),
            aversion: self.aversion,
            ephemeral_owner: match self.owner() {
                NodeOwner::Lease(lease) => lease.0,
                _ => 0,
            },
            data_length: self.data().map_or(0, |data| data.len() as i32),
            num_children: children,
        }
    }
}
