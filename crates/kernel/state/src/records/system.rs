//! The system part of the state: a second tree that no client protocol can list, read or write. It contains
//! registrations, and everything that belongs to the registry itself, such as namespaces.
//!
//! It uses the slab, the leases and the snapshots of the tree of the clients, but has its own root. The paths
//! of its changes start with [`SYSTEM_PREFIX`], which no path of a client contains. A name in it may contain
//! any character.

use std::sync::Arc;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::Zxid;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::records::area::Area;
use crate::registry::registration::system_tree_node;
use crate::state::State;
use crate::tree::PathBuilder;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::{ArcBytes, NodeOwner, NodeSlot, TreeNode};

/// The first character of the paths of the system part.
pub const SYSTEM_PREFIX: char = '\0';

/// Writes or removes a record of the system part.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecordWrite {
    /// The area of the record.
    pub area: Area,
    /// The names that lead to the record within its area. Empty if the area is a single record.
    pub key: Vec<Arc<str>>,
    /// The new content. `None` removes the record, which must have no records below it.
    #[serde(with = "serde_bytes")]
    pub data: Option<Vec<u8>>,
    /// The write is rejected unless the record was last changed by this command; 0 if it must not exist.
    pub expected: Option<Zxid>,
}

impl RecordWrite {
    /// Writes a record, or removes it if there are no data, whatever its present content is.
    pub fn new(area: Area, key: &[&str], data: Option<Vec<u8>>) -> RecordWrite {
        RecordWrite {
            area,
            key: key.iter().map(|name| Arc::from(*name)).collect(),
            data,
            expected: None,
        }
    }

    /// The names from the root of the system part to the record.
    fn names(&self) -> Vec<&str> {
        let mut names = Vec::with_capacity(1 + self.key.len());
        names.push(self.area.name());
        names.extend(self.key.iter().map(|name| &**name));
        names
    }

    /// Sets [`RecordWrite::expected`].
    #[must_use]
    pub fn expecting(self, changed: Zxid) -> RecordWrite {
        RecordWrite {
            expected: Some(changed),
            ..self
        }
    }
}

/// Read access to a record of the system part.
#[derive(Clone, Copy, Debug)]
pub struct RecordRef<'s> {
    /// The last one of its names.
    pub name: &'s str,
    /// The content.
    pub data: &'s [u8],
    /// The command that has created it.
    pub created: Zxid,
    /// The command that has last changed it.
    pub changed: Zxid,
    /// Time of the creation.
    pub created_at: Timestamp,
    /// Time of the last change.
    pub changed_at: Timestamp,
}

impl State {
    /// Returns a record of the system part.
    pub fn record(&self, area: Area, key: &[&str]) -> Option<RecordRef<'_>> {
        self.record_node(area, key).and_then(|slot| self.record_ref(slot))
    }

    /// The records directly below `key`.
    pub fn records(&self, area: Area, key: &[&str]) -> impl Iterator<Item = RecordRef<'_>> + use<'_> {
        let parent = self.record_node(area, key);
        let slots = parent.into_iter().flat_map(|slot| self.tree.children(slot));
        slots.filter_map(|slot| self.record_ref(slot))
    }

    /// The records directly below `names`, the newest one first.
    pub(crate) fn newest_records(&self, names: &[&str]) -> impl Iterator<Item = RecordRef<'_>> + use<'_> {
        let last = self
            .system_node(names)
            .and_then(|parent| self.tree.node(parent).last_child.some());
        std::iter::successors(last, |slot| self.tree.node(*slot).previous.some())
            .filter_map(|slot| self.record_ref(slot))
    }

    /// The names directly below `key`, also of records that contain only others.
    pub fn record_names(&self, area: Area, key: &[&str]) -> impl Iterator<Item = &str> + use<'_> {
        let parent = self.record_node(area, key);
        let slots = parent.into_iter().flat_map(|slot| self.tree.children(slot));
        slots.map(|slot| self.tree.node(slot).system_name())
    }

    pub(crate) fn record_ref(&self, slot: NodeSlot) -> Option<RecordRef<'_>> {
        let node = self.tree.node(slot);
        Some(RecordRef {
            name: node.system_name(),
            data: node.data()?,
            created: node.czxid,
            changed: node.mzxid,
            created_at: node.ctime,
            changed_at: node.mtime,
        })
    }

    /// Returns the present record, or the reason why the write would be rejected.
    pub(crate) fn check_record(&self, write: &RecordWrite) -> Result<Option<NodeSlot>, RejectionReason> {
        let names = write.names();
        if names.iter().any(|name| name.is_empty()) {
            return Err(RejectionReason::BadArguments);
        }
        let current = self
            .system_node(&names)
            .filter(|slot| self.tree.node(*slot).data.is_some());
        let changed = current.map_or(Zxid(0), |slot| self.tree.node(slot).mzxid);
        match (&write.data, current) {
            _ if write.expected.is_some_and(|expected| expected != changed) => Err(RejectionReason::BadVersion),
            (None, None) => Err(RejectionReason::NoNode),
            (None, Some(slot)) if self.tree.node(slot).children > 0 => Err(RejectionReason::NotEmpty),
            _ => Ok(current),
        }
    }

    pub(crate) fn write_record(
        &mut self,
        write: &RecordWrite,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let names = write.names();
        let current = self.check_record(write)?;
        match (&write.data, current) {
            (Some(data), Some(slot)) => self.set_system_data(slot, data, changes),
            (Some(data), None) => {
                let slot = self.create_system_node(&names);
                let node = self.tree.node_mut(slot);
                node.data = Some(ArcBytes::from(&data[..]));
                self.bytes += data.len() as u64;
                changes.push(self.change_of(slot, ChangeKind::Created));
            }
            (None, None) => {}
            (None, Some(slot)) => self.remove_system_node(slot, changes),
        }
        Ok(CommandEffect::RecordWritten)
    }

    fn record_node(&self, area: Area, key: &[&str]) -> Option<NodeSlot> {
        let top = self.system_node(&[area.name()])?;
        key.iter()
            .try_fold(top, |parent, name| self.tree.child(parent, name.as_bytes()))
    }

    pub(crate) fn system_node(&self, names: &[&str]) -> Option<NodeSlot> {
        let root = self.system_root.some()?;
        let mut names = names.iter();
        names.try_fold(root, |parent, name| self.tree.child(parent, name.as_bytes()))
    }

    /// Returns the node at `names`. Creates it and those above it without data if they are missing.
    pub(crate) fn create_system_node(&mut self, names: &[&str]) -> NodeSlot {
        let (zxid, at) = (self.zxid, self.at);
        if self.system_root == NodeSlot::NONE {
            let mut root = system_tree_node("", b"", NodeOwner::Persistent, zxid, at);
            root.data = None;
            self.system_root = self.tree.insert_root(root);
        }
        let mut slot = self.system_root;
        for name in names {
            let key = self.tree.index_key(slot, name.as_bytes());
            slot = self.tree.find_in_index(key, name.as_bytes()).unwrap_or_else(|| {
                let mut node = system_tree_node(name, b"", NodeOwner::Persistent, zxid, at);
                node.data = None;
                let slot = self.tree.insert(key, node);
                self.bytes += self.tree.path_len(slot) as u64;
                slot
            });
        }
        slot
    }

    pub(crate) fn insert_system_node(
        &mut self,
        parent: NodeSlot,
        name: &str,
        data: &[u8],
        owner: NodeOwner,
        changes: &mut Vec<TreeChange>,
    ) -> NodeSlot {
        let node = system_tree_node(name, data, owner, self.zxid, self.at);
        self.attach_system_node(parent, name, node, changes)
    }

    /// `name` is the whole name of `node`.
    pub(crate) fn attach_system_node(
        &mut self,
        parent: NodeSlot,
        name: &str,
        node: TreeNode,
        changes: &mut Vec<TreeChange>,
    ) -> NodeSlot {
        let data_bytes = node.data().map_or(0, <[u8]>::len);
        let slot = self.tree.insert(self.tree.index_key(parent, name.as_bytes()), node);
        self.tree.node_mut(parent).pzxid = self.zxid;
        self.add_to_owner(slot);
        let change = self.change_of(slot, ChangeKind::Created);
        self.bytes += (change.path.len() + data_bytes) as u64;
        changes.push(change);
        slot
    }

    pub(crate) fn set_system_data(&mut self, slot: NodeSlot, data: &[u8], changes: &mut Vec<TreeChange>) {
        let (zxid, at) = (self.zxid, self.at);
        let node = self.tree.node_mut(slot);
        let previous = node.data.replace(ArcBytes::from(data));
        (node.mzxid, node.mtime, node.version) = (zxid, at, node.version.wrapping_add(1));
        self.bytes = self.bytes + data.len() as u64 - previous.as_ref().map_or(0, |data| data.len() as u64);
        changes.push(self.change_of(slot, ChangeKind::DataSet).with_data(&previous));
    }

    pub(crate) fn remove_system_node(&mut self, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        let path = PathBuilder::new().of(&self.tree, slot);
        self.remove_node(slot, path, changes);
    }

    /// Removes a leaf that clients never saw.
    pub(crate) fn forget_system_node(&mut self, slot: NodeSlot) {
        if self.tree.node(slot).children == 0 {
            self.remove_system_node(slot, &mut Vec::new());
        }
    }

    pub(crate) fn change_of(&self, slot: NodeSlot, kind: ChangeKind) -> TreeChange {
        let path = PathBuilder::new().of(&self.tree, slot);
        let node = self.tree.node(slot);
        self.change(kind, path, node.acl, node.parent)
            .with_node(node)
            .with_data(&node.data)
    }
}
