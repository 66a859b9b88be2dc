//! Applies write operations. The checks have the same order as in ZooKeeper's `PrepRequestProcessor`,
//! because the client sees the first rejection.

use std::sync::Arc;

use crate::command::{Command, NodeLifetime, WriteOp};
use crate::outcome::{CommandEffect, RejectionReason};
use crate::path;
use crate::registry::classify::classify_znode;
use crate::state::{RESERVED, State};
use crate::tree::acl::{self, AclId, AclTable, ClientIdentity, Permission};
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::{ArcBytes, NodeOwner, NodeSlot, TreeNode};
use undo::{SavedData, SavedParent, UndoRecord};

mod undo;

/// The arguments of a creation.
struct NewNode<'a> {
    path: &'a Arc<str>,
    data: Option<&'a [u8]>,
    acl: &'a [acl::AclEntry],
    lifetime: NodeLifetime,
    sequential: bool,
    /// The parent, if the caller has found it already.
    parent: Option<NodeSlot>,
}

impl<'a> NewNode<'a> {
    fn new(path: &'a Arc<str>, data: Option<&'a [u8]>, acl: &'a [acl::AclEntry], lifetime: NodeLifetime) -> Self {
        NewNode {
            path,
            data,
            acl,
            lifetime,
            sequential: false,
            parent: None,
        }
    }
}

impl State {
    pub(crate) fn write(
        &mut self,
        by: &Command,
        write: &WriteOp,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let applied = self.apply_write(by, write, changes);
        // A client that returns with a new session replaces its registration. After "node exists", Curator
        // would only set the data, and the node would disappear with the earlier session.
        if let WriteOp::Create {
            path,
            sequential: false,
            ..
        }
        | WriteOp::CreateWithParents { path, .. } = write
            && matches!(applied, Err(RejectionReason::NodeExists))
            && self.is_replaceable(path, by.issuer)
        {
            let delete = WriteOp::Delete {
                path: path.clone(),
                version: -1,
            };
            if let Some(Ok(effect)) = self.multi(by, &[delete, write.clone()], changes).pop() {
                if let Some(slot) = self.tree.find(path) {
                    self.note_takeover(slot, changes);
                }
                return Ok(effect);
            }
        }
        let (effect, undo) = applied?;
        self.discard_undo(undo);
        Ok(effect)
    }

    pub(crate) fn multi(
        &mut self,
        by: &Command,
        writes: &[WriteOp],
        changes: &mut Vec<TreeChange>,
    ) -> Vec<Result<CommandEffect, RejectionReason>> {
        let changes_before = changes.len();
        let mut done = Vec::with_capacity(writes.len());
        let mut effects = Vec::with_capacity(writes.len());
        for write in writes {
            match self.apply_write(by, write, changes) {
                Ok((effect, undo)) => {
                    effects.push(Ok(effect));
                    done.push(undo);
                }
                Err(rejection) => {
                    while let Some(undo) = done.pop() {
                        self.undo(undo);
                    }
                    changes.truncate(changes_before);
                    effects.fill(Err(RejectionReason::RolledBack));
                    effects.push(Err(rejection));
                    effects.resize(writes.len(), Err(RejectionReason::NotAttempted));
                    return effects;
                }
            }
        }
        for undo in done {
            self.discard_undo(undo);
        }
        effects
    }

    fn apply_write(
        &mut self,
        by: &Command,
        write: &WriteOp,
        changes: &mut Vec<TreeChange>,
    ) -> Result<(CommandEffect, UndoRecord), RejectionReason> {
        match write {
            WriteOp::Create {
                path,
                data,
                acl,
                lifetime,
                sequential,
            } => {
                let node = NewNode {
                    sequential: *sequential,
                    ..NewNode::new(path, data.as_deref(), acl, *lifetime)
                };
                self.create(by, node, changes)
            }
            WriteOp::Delete { path, version } => self.delete(by, path, *version, changes),
            WriteOp::SetData { path, data, version } => self.set_data(by, path, data.as_deref(), *version, changes),
            WriteOp::SetAcl { path, acl, version } => self.set_acl(by, path, acl, *version),
            WriteOp::Check { path, version } => self.check(by, path, *version),
            WriteOp::Reject(rejection) => Err(*rejection),
            WriteOp::CreateWithParents {
                path,
                data,
                acl,
                lifetime,
                siblings,
            } => {
                let node = NewNode {
                    parent: self.find_complete_parent(path, siblings),
                    ..NewNode::new(path, data.as_deref(), acl, *lifetime)
                };
                if node.parent.is_some() {
                    return self.create(by, node, changes);
                }
                let changes_before = changes.len();
                let mut done = Vec::new();
                let created = self
                    .create_directories(by, path, acl, siblings, changes, &mut done)
                    .and_then(|()| self.create(by, node, changes));
                match created {
                    Ok((effect, undo)) => {
                        done.push(undo);
                        Ok((effect, UndoRecord::Several(done)))
                    }
                    Err(rejection) => {
                        self.undo(UndoRecord::Several(done));
                        changes.truncate(changes_before);
                        Err(rejection)
                    }
                }
            }
        }
    }

    /// The parent of `path`, if no directory is missing: neither the parent nor one of its `siblings`.
    fn find_complete_parent(&self, path: &str, siblings: &[Arc<str>]) -> Option<NodeSlot> {
        let parent = self.tree.find(path::parent(path))?;
        let above = self.tree.node(parent).parent.some()?;
        let exists = |name: &Arc<str>| self.tree.child(above, name.as_bytes()).is_some();
        siblings.iter().all(exists).then_some(parent)
    }

    /// Creates the missing directories above `path`.
    pub(crate) fn create_parents(
        &mut self,
        by: &Command,
        path: &str,
        acl: &[acl::AclEntry],
        changes: &mut Vec<TreeChange>,
    ) -> Result<(), RejectionReason> {
        let (changes_before, mut done) = (changes.len(), Vec::new());
        let created = self.create_directories(by, path, acl, &[], changes, &mut done);
        match created {
            Ok(()) => self.discard_undo(UndoRecord::Several(done)),
            Err(_) => {
                self.undo(UndoRecord::Several(done));
                changes.truncate(changes_before);
            }
        }
        created
    }

    /// Creates the missing directories above `path`, and the missing `siblings` of the last one. Adds an
    /// undo record to `done` for each created directory.
    fn create_directories(
        &mut self,
        by: &Command,
        path: &str,
        acl: &[acl::AclEntry],
        siblings: &[Arc<str>],
        changes: &mut Vec<TreeChange>,
        done: &mut Vec<UndoRecord>,
    ) -> Result<(), RejectionReason> {
        if !path::is_valid(path) {
            // `create` returns the reason.
            return Ok(());
        }
        let mut create = |state: &mut State, directory: &str| {
            let directory = Arc::from(directory);
            let node = NewNode::new(&directory, Some(b""), acl, NodeLifetime::Persistent);
            let (_, undo) = state.create(by, node, changes)?;
            done.push(undo);
            Ok(())
        };
        let parent = path::parent(path);
        if self.tree.find(parent).is_none() {
            for (end, _) in path.match_indices('/').skip(1) {
                let directory = path.get(..end).unwrap_or_default();
                if self.tree.find(directory).is_none() {
                    create(self, directory)?;
                }
            }
        }
        let above = path::parent(parent);
        for name in siblings {
            let above_slot = self.tree.find(above).ok_or(RejectionReason::NoNode)?;
            if self.tree.child(above_slot, name.as_bytes()).is_none() {
                // The node does not depend on this sibling directory, so a rejection is ignored.
                let _ = create(self, &format!("{}/{name}", above.trim_end_matches('/')));
            }
        }
        Ok(())
    }

    fn create(
        &mut self,
        by: &Command,
        node: NewNode<'_>,
        changes: &mut Vec<TreeChange>,
    ) -> Result<(CommandEffect, UndoRecord), RejectionReason> {
        let (requested, data, lifetime) = (node.path, node.data, node.lifetime);
        if !lifetime.is_valid() {
            return Err(RejectionReason::BadArguments);
        }
        if lifetime == NodeLifetime::Ephemeral && by.issuer.is_none() {
            return Err(RejectionReason::LeaseGone);
        }
        let (parent_path, _) = path::split(requested)
            .filter(|_| memchr::memchr(0, requested.as_bytes()).is_none())
            .ok_or(RejectionReason::BadArguments)?;
        // Nearly all nodes have the open ACL, which is always valid.
        let acl = match node.acl {
            [only] if *only == *OPEN => None,
            acl => Some(acl::normalize(acl, &by.identities)?),
        };
        let parent = node
            .parent
            .or_else(|| self.tree.find(parent_path))
            .ok_or(RejectionReason::NoNode)?;
        self.check_permission(parent, Permission::Create, &by.identities)?;
        let created = self.tree.node(parent).created;
        let path: Arc<str> = if node.sequential {
            format!("{requested}{created:010}").into()
        } else {
            requested.clone()
        };
        if !path::is_valid(&path) {
            return Err(RejectionReason::BadArguments);
        }
        let (_, name) = path::split(&path).ok_or(RejectionReason::BadArguments)?;
        let key = self.tree.index_key(parent, name.as_bytes());
        if &*path == "/" || self.tree.find_in_index(key, name.as_bytes()).is_some() {
            return Err(RejectionReason::NodeExists);
        }
        if matches!(self.tree.node(parent).owner(), NodeOwner::Lease(_)) {
            return Err(RejectionReason::NoChildrenForEphemerals);
        }
        let acl = acl.map_or(AclTable::OPEN, |acl| self.acls.acquire(acl));
        let owner = NodeOwner::of(lifetime, by.issuer);
        let stored = self.tree.share_name(parent, name.as_bytes());
        let mut node = TreeNode::new(&stored, data, owner, acl, self.zxid, self.at);
        node.class = classify_znode(parent_path, name, &node);
        self.tree.recent_data.share(&mut node.data);
        let slot = self.tree.insert(key, node);
        let parent_node = self.tree.node_mut(parent);
        let before = SavedParent {
            slot: parent,
            created,
            pzxid: std::mem::replace(&mut parent_node.pzxid, self.zxid),
        };
        parent_node.created = created.wrapping_add(1);
        self.add_to_owner(slot);
        self.bytes += (path.len() + data.map_or(0, <[u8]>::len)) as u64;
        changes.push(
            self.change(ChangeKind::Created, path.clone(), acl, parent)
                .with_node(self.tree.node(slot))
                .with_data(&self.tree.node(slot).data),
        );
        let stat = self.tree.node(slot).stat();
        Ok((
            CommandEffect::Created { path, stat },
            UndoRecord::Create { slot, parent: before },
        ))
    }

    fn delete(
        &mut self,
        by: &Command,
        path: &Arc<str>,
        version: i32,
        changes: &mut Vec<TreeChange>,
    ) -> Result<(CommandEffect, UndoRecord), RejectionReason> {
        let (parent_path, name) = path::split(path)
            .filter(|_| !path.contains('\0'))
            .ok_or(RejectionReason::BadArguments)?;
        if RESERVED.contains(&&**path) {
            return Err(RejectionReason::BadArguments);
        }
        let parent = self.tree.find(parent_path).ok_or(RejectionReason::NoNode)?;
        self.check_permission(parent, Permission::Delete, &by.identities)?;
        // `//name` is not a node, although the part before its last slash is an alias of the root.
        let slot = match parent_path {
            "/" => None,
            _ => self.tree.child(parent, name.as_bytes()),
        };
        let Some(slot) = slot else {
            let slot = self.visible_registration(path).ok_or(RejectionReason::NoNode)?;
            let protocol = self.registration_ref(slot).map(|registration| registration.protocol);
            if protocol == Some(crate::ClientProtocol::Site) {
                return Err(RejectionReason::NoAuth);
            }
            // Only clients of other protocols have registered this instance, and their registrations stay.
            return Ok((CommandEffect::Deleted, UndoRecord::Nothing));
        };
        let node = self.tree.node(slot);
        expect_version(version, node.version)?;
        if node.children > 0 || self.has_registrations(path) {
            return Err(RejectionReason::NotEmpty);
        }
        let bytes = self.bytes;
        let (node, parent) = self.detach_leaf(slot, path.clone(), changes);
        let undo = UndoRecord::Delete {
            node: Box::new(node),
            bytes,
            parent,
        };
        Ok((CommandEffect::Deleted, undo))
    }

    /// Removes a leaf from the tree, its owner and the counters. Its access control list stays in use
    /// until the undo record is discarded.
    fn detach_leaf(
        &mut self,
        slot: NodeSlot,
        path: Arc<str>,
        changes: &mut Vec<TreeChange>,
    ) -> (TreeNode, SavedParent) {
        self.remove_from_owner(slot);
        let node = self.tree.remove(slot);
        let parent = node.parent;
        let parent_node = self.tree.node_mut(parent);
        let before = SavedParent {
            slot: parent,
            created: parent_node.created,
            pzxid: std::mem::replace(&mut parent_node.pzxid, self.zxid),
        };
        self.bytes -= (path.len() + node.data().map_or(0, <[u8]>::len)) as u64;
        changes.push(
            self.change(ChangeKind::Deleted, path, node.acl, parent)
                .with_node(&node)
                .with_data(&node.data),
        );
        (node, before)
    }

    fn set_data(
        &mut self,
        by: &Command,
        path: &Arc<str>,
        data: Option<&[u8]>,
        version: i32,
        changes: &mut Vec<TreeChange>,
    ) -> Result<(CommandEffect, UndoRecord), RejectionReason> {
        let slot = self.find_valid(path)?;
        self.check_permission(slot, Permission::Write, &by.identities)?;
        let node = self.tree.node(slot);
        expect_version(version, node.version)?;
        let (acl, parent) = (node.acl, node.parent);
        let (zxid, at, bytes) = (self.zxid, self.at, self.bytes);
        let node = self.tree.node_mut(slot);
        let before = SavedData {
            class: node.class,
            version: node.version,
            mzxid: node.mzxid,
            mtime: node.mtime,
            bytes,
            data: std::mem::replace(&mut node.data, data.map(ArcBytes::from)),
        };
        node.class = path::split(path).and_then(|(directory, name)| classify_znode(directory, name, node));
        node.version = next_version(node.version);
        node.mzxid = zxid;
        node.mtime = at;
        let stat = node.stat();
        let length = |data: Option<&[u8]>| data.map_or(0, |data| data.len() as u64);
        self.bytes = bytes - length(before.data.as_deref()) + length(data);
        let parent = parent.some().unwrap_or(NodeSlot::ROOT);
        let mut change = self
            .change(ChangeKind::DataSet, path.clone(), acl, parent)
            .with_node(self.tree.node(slot))
            .with_data(&before.data);
        change.entry.kind_before = before.class.map(|class| class.kind);
        changes.push(change);
        Ok((
            CommandEffect::DataSet(stat),
            UndoRecord::SetData {
                slot,
                before: Box::new(before),
            },
        ))
    }

    fn set_acl(
        &mut self,
        by: &Command,
        path: &Arc<str>,
        list: &[acl::AclEntry],
        version: i32,
    ) -> Result<(CommandEffect, UndoRecord), RejectionReason> {
        if !path::is_valid(path) {
            return Err(RejectionReason::BadArguments);
        }
        let list = acl::normalize(list, &by.identities)?;
        let slot = self.tree.find(path).ok_or(RejectionReason::NoNode)?;
        self.check_permission(slot, Permission::Admin, &by.identities)?;
        expect_version(version, self.tree.node(slot).aversion)?;
        let acl = self.acls.acquire(list);
        let node = self.tree.node_mut(slot);
        let undo = UndoRecord::SetAcl {
            slot,
            acl: std::mem::replace(&mut node.acl, acl),
            aversion: node.aversion,
        };
        node.aversion = next_version(node.aversion);
        Ok((CommandEffect::AclSet(node.stat()), undo))
    }

    fn check(
        &mut self,
        by: &Command,
        path: &Arc<str>,
        version: i32,
    ) -> Result<(CommandEffect, UndoRecord), RejectionReason> {
        let slot = self.find_valid(path)?;
        self.check_permission(slot, Permission::Read, &by.identities)?;
        expect_version(version, self.tree.node(slot).version)?;
        Ok((CommandEffect::Checked, UndoRecord::Nothing))
    }

    /// Removes a leaf permanently, without an undo record.
    pub(crate) fn remove_node(&mut self, slot: NodeSlot, path: Arc<str>, changes: &mut Vec<TreeChange>) {
        let (node, _) = self.detach_leaf(slot, path, changes);
        self.acls.release(node.acl);
    }

    fn find_valid(&self, path: &str) -> Result<NodeSlot, RejectionReason> {
        if !path::is_valid(path) {
            return Err(RejectionReason::BadArguments);
        }
        self.tree.find(path).ok_or(RejectionReason::NoNode)
    }

    pub(crate) fn check_permission(
        &mut self,
        slot: NodeSlot,
        wanted: Permission,
        identities: &[ClientIdentity],
    ) -> Result<(), RejectionReason> {
        let acl = self.tree.node(slot).acl;
        if self.decisions.permits(&self.acls, acl, wanted, identities) {
            Ok(())
        } else {
            Err(RejectionReason::NoAuth)
        }
    }

    pub(crate) fn change(&self, kind: ChangeKind, path: Arc<str>, acl: AclId, parent: NodeSlot) -> TreeChange {
        let parent_acl = self.acls.shared(self.tree.node(parent).acl);
        TreeChange {
            zxid: self.zxid,
            kind,
            path,
            acl: self.acls.shared(acl),
            data: Default::default(),
            is_ephemeral: false,
            entry: Default::default(),
            parent_acl,
        }
    }
}

static OPEN: std::sync::LazyLock<acl::AclEntry> = std::sync::LazyLock::new(acl::AclEntry::open);

fn expect_version(expected: i32, current: i32) -> Result<(), RejectionReason> {
    if expected == -1 || expected == current {
        Ok(())
    } else {
        Err(RejectionReason::BadVersion)
    }
}

/// The next version. Skips -1, which means "any version" in a request.
fn next_version(version: i32) -> i32 {
    match version.wrapping_add(1) {
        -1 => 0,
        next => next,
    }
}
