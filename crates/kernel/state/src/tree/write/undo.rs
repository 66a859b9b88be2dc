//! Rolls back the operations of a multi when a later one is rejected.

use orana_core::Timestamp;

use crate::id::Zxid;
use crate::registry::classify::EntryClass;
use crate::state::State;
use crate::tree::acl::AclId;
use crate::tree::node::{ArcBytes, NodeSlot, TreeNode};

/// Undoes one operation of a multi. Records must be applied in reverse order, so that all slots and links
/// are restored exactly.
pub(super) enum UndoRecord {
    Create {
        slot: NodeSlot,
        parent: SavedParent,
    },
    Delete {
        node: Box<TreeNode>,
        bytes: u64,
        parent: SavedParent,
    },
    SetData {
        slot: NodeSlot,
        before: Box<SavedData>,
    },
    SetAcl {
        slot: NodeSlot,
        acl: AclId,
        aversion: i32,
    },
    /// The records of one operation, in the order of execution.
    Several(Vec<UndoRecord>),
    Nothing,
}

pub(super) struct SavedParent {
    pub(super) slot: NodeSlot,
    pub(super) created: i32,
    pub(super) pzxid: Zxid,
}

pub(super) struct SavedData {
    pub(super) data: Option<ArcBytes>,
    pub(super) class: Option<EntryClass>,
    pub(super) version: i32,
    pub(super) mzxid: Zxid,
    pub(super) mtime: Timestamp,
    pub(super) bytes: u64,
}

impl State {
    /// The operation is final: releases the access control list that it replaced.
    pub(super) fn discard_undo(&mut self, undo: UndoRecord) {
        match undo {
            UndoRecord::Delete { node, .. } => self.acls.release(node.acl),
            UndoRecord::SetAcl { acl, .. } => self.acls.release(acl),
            UndoRecord::Several(records) => records.into_iter().for_each(|record| self.discard_undo(record)),
            UndoRecord::Create { .. } | UndoRecord::SetData { .. } | UndoRecord::Nothing => {}
        }
    }

    pub(super) fn undo(&mut self, undo: UndoRecord) {
        match undo {
            UndoRecord::Create { slot, parent } => {
                self.remove_from_owner(slot);
                let path_len = self.tree.path_len(slot);
                let node = self.tree.remove(slot);
                self.bytes -= (path_len + node.data().map_or(0, <[u8]>::len)) as u64;
                self.acls.release(node.acl);
                self.restore_parent(parent);
            }
            UndoRecord::Delete { node, bytes, parent } => {
                let slot = self.tree.reinstate(*node);
                self.relink_owner(slot);
                self.bytes = bytes;
                self.restore_parent(parent);
            }
            UndoRecord::SetData { slot, before } => {
                self.bytes = before.bytes;
                let node = self.tree.node_mut(slot);
                node.data = before.data;
                node.class = before.class;
                node.version = before.version;
                node.mzxid = before.mzxid;
                node.mtime = before.mtime;
            }
            UndoRecord::SetAcl { slot, acl, aversion } => {
                let node = self.tree.node_mut(slot);
                let tried = std::mem::replace(&mut node.acl, acl);
                node.aversion = aversion;
                self.acls.release(tried);
            }
            UndoRecord::Several(records) => records.into_iter().rev().for_each(|record| self.undo(record)),
            UndoRecord::Nothing => {}
        }
    }

    fn restore_parent(&mut self, before: SavedParent) {
        let parent = self.tree.node_mut(before.slot);
        parent.created = before.created;
        parent.pzxid = before.pzxid;
    }
}
