//! The simplest possible implementation of the state: a map from paths to nodes. A multi works on a copy.
//! The model implements ZooKeeper's rules and their order, but no slots, links, sharing or interned
//! lists.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_core::Timestamp;
use orana_state::{
    AclEntry, ChangeKind, ClientIdentity, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime,
    NodeStat, Permission, RejectionReason, WriteOp, Zxid,
};

use super::rules::{is_permitted, is_valid_path, normalized_acl, open};

#[derive(Clone)]
pub(crate) struct Model {
    pub(crate) nodes: BTreeMap<String, ModelNode>,
    pub(crate) leases: BTreeMap<LeaseId, (u32, [u8; 16])>,
    pub(crate) zxid: i64,
    pub(crate) at: Timestamp,
    creation_order: u64,
}

#[derive(Clone)]
pub(crate) struct ModelNode {
    pub(crate) data: Option<Vec<u8>>,
    pub(crate) acl: Vec<AclEntry>,
    pub(crate) lifetime: NodeLifetime,
    pub(crate) owner: Option<LeaseId>,
    pub(crate) zxids: [i64; 3],
    pub(crate) times: [Timestamp; 2],
    pub(crate) version: i32,
    pub(crate) aversion: i32,
    pub(crate) created: i32,
    /// Sorts nodes by creation.
    pub(crate) creation_order: u64,
}

/// A comparable form of [`orana_state::TreeChange`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ObservedChange {
    pub(crate) zxid: Zxid,
    pub(crate) kind: ChangeKind,
    pub(crate) path: String,
    pub(crate) acl: Vec<AclEntry>,
    pub(crate) parent_acl: Vec<AclEntry>,
}

/// The parent of `/a/b` is `/a`; the parent of `/a` is `/`.
pub(crate) fn parent_path(path: &str) -> &str {
    match path.rfind('/') {
        Some(0) | None => "/",
        Some(at) => &path[..at],
    }
}

impl Model {
    pub(crate) fn new() -> Model {
        let mut nodes = BTreeMap::new();
        for (creation_order, path) in ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"]
            .iter()
            .enumerate()
        {
            let mut node = ModelNode {
                data: Some(Vec::new()),
                acl: open(),
                lifetime: NodeLifetime::Persistent,
                owner: None,
                zxids: [0; 3],
                times: [Timestamp::UNIX_EPOCH; 2],
                version: 0,
                aversion: 0,
                created: 0,
                creation_order: creation_order as u64,
            };
            if *path == "/zookeeper/config" {
                node.acl[0].permissions = 1;
                node.aversion = -1;
            }
            nodes.insert((*path).to_owned(), node);
        }
        Model {
            nodes,
            leases: BTreeMap::new(),
            zxid: 1 << 52,
            at: Timestamp::UNIX_EPOCH,
            creation_order: 4,
        }
    }

    pub(crate) fn begin(&mut self, at: Timestamp) {
        self.at = self.at.max(at);
    }

    pub(crate) fn step(&mut self, command: &Command) -> (CommandOutcome, Vec<ObservedChange>) {
        self.zxid += 1;
        let mut changes = Vec::new();
        let result = match command.issuer {
            Some(lease) if !self.leases.contains_key(&lease) => Err(RejectionReason::LeaseGone),
            _ => self.execute(command, &mut changes),
        };
        let zxid = Zxid(self.zxid);
        (CommandOutcome { zxid, result }, changes)
    }

    fn execute(&mut self, by: &Command, changes: &mut Vec<ObservedChange>) -> Result<CommandEffect, RejectionReason> {
        match &by.action {
            CommandAction::Grant { period_ms, secret, .. } => {
                let id = LeaseId(self.zxid);
                self.leases.insert(id, (*period_ms, *secret));
                Ok(CommandEffect::Granted(id))
            }
            CommandAction::GrantWithId {
                lease,
                period_ms,
                secret,
                ..
            } => {
                self.leases.insert(*lease, (*period_ms, *secret));
                Ok(CommandEffect::Granted(*lease))
            }
            // The model has one member and one leader.
            CommandAction::Attach { .. } => Ok(CommandEffect::Attached),
            CommandAction::UseLogFormat(_) => Ok(CommandEffect::LogFormatChanged),
            CommandAction::Register(_)
            | CommandAction::Deregister { .. }
            | CommandAction::WriteRecord(_)
            | CommandAction::ReportHeartbeatStatus { .. }
            | CommandAction::Preserve { .. }
            | CommandAction::ReportDisconnection
            | CommandAction::Hide { .. }
            | CommandAction::ForgetDeletedConfig(_)
            | CommandAction::ImportStats(_)
            | CommandAction::WriteSiteCopies(_)
            | CommandAction::NoteDeregistration(_)
            | CommandAction::Checkpoint
            | CommandAction::BindPods(_)
            | CommandAction::SetPressureThreshold(_)
            | CommandAction::Audited(_)
            | CommandAction::SetInstance(_)
            | CommandAction::RemoveDirectory(_) => {
                unreachable!("the histories contain only commands of ZooKeeper clients")
            }
            CommandAction::Revoke(lease) | CommandAction::Expire { lease, .. } => {
                self.leases.remove(lease).ok_or(RejectionReason::LeaseGone)?;
                for path in self.owned(*lease) {
                    self.remove_node(&path, changes);
                }
                Ok(CommandEffect::Revoked)
            }
            CommandAction::Write(write) => self.write(by, write, changes),
            CommandAction::Multi(writes) => Ok(CommandEffect::Multi(self.multi(by, writes, changes))),
            CommandAction::Reap(path) => {
                let path = if path.is_empty() { "/" } else { path };
                let node = self.nodes.get(path).ok_or(RejectionReason::NoNode)?;
                if !self.is_reapable(path, node, self.at) {
                    return Err(RejectionReason::NotEmpty);
                }
                self.remove_node(path, changes);
                Ok(CommandEffect::Deleted)
            }
            CommandAction::Reject(rejection) => Err(*rejection),
        }
    }

    fn multi(
        &mut self,
        by: &Command,
        writes: &[WriteOp],
        changes: &mut Vec<ObservedChange>,
    ) -> Vec<Result<CommandEffect, RejectionReason>> {
        let mut copy = self.clone();
        let mut results = Vec::new();
        for write in writes {
            results.push(copy.write(by, write, changes));
            if let Some(Err(rejection)) = results.last().cloned() {
                changes.clear();
                let rejected = results.len() - 1;
                let mut all = vec![Err(RejectionReason::RolledBack); rejected];
                all.push(Err(rejection));
                all.resize(writes.len(), Err(RejectionReason::NotAttempted));
                return all;
            }
        }
        *self = copy;
        results
    }

    fn write(
        &mut self,
        by: &Command,
        write: &WriteOp,
        changes: &mut Vec<ObservedChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        match write {
            WriteOp::Create {
                path,
                data,
                acl,
                lifetime,
                sequential,
            } => {
                let node = self.new_node(by, data, acl, *lifetime, path)?;
                self.create(by, path, node, *sequential, changes)
            }
            WriteOp::Delete { path, version } => {
                let parent = match path.rfind('/') {
                    Some(at) if !path.contains('\0') => &path[..at],
                    _ => return Err(RejectionReason::BadArguments),
                };
                if ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"].contains(&&**path) {
                    return Err(RejectionReason::BadArguments);
                }
                self.check_permission(parent, Permission::Delete, &by.identities)?;
                let node = self.nodes.get(&**path).ok_or(RejectionReason::NoNode)?;
                check_version(*version, node.version)?;
                if !self.children(path).is_empty() {
                    return Err(RejectionReason::NotEmpty);
                }
                self.remove_node(path, changes);
                Ok(CommandEffect::Deleted)
            }
            WriteOp::SetData { path, data, version } => {
                check_path(path)?;
                self.check_permission(path, Permission::Write, &by.identities)?;
                let (zxid, at) = (self.zxid, self.at);
                let node = self.nodes.get_mut(&**path).ok_or(RejectionReason::NoNode)?;
                check_version(*version, node.version)?;
                node.data = data.clone();
                node.version = next_version(node.version);
                node.zxids[1] = zxid;
                node.times[1] = at;
                let acl = node.acl.clone();
                changes.push(self.observed_change(ChangeKind::DataSet, path, acl));
                Ok(CommandEffect::DataSet(self.stat(path)))
            }
            WriteOp::SetAcl { path, acl, version } => {
                check_path(path)?;
                let list = normalized_acl(acl, &by.identities)?;
                self.check_permission(path, Permission::Admin, &by.identities)?;
                let node = self.nodes.get_mut(&**path).ok_or(RejectionReason::NoNode)?;
                check_version(*version, node.aversion)?;
                node.acl = list;
                node.aversion = next_version(node.aversion);
                Ok(CommandEffect::AclSet(self.stat(path)))
            }
            WriteOp::Check { path, version } => {
                check_path(path)?;
                self.check_permission(path, Permission::Read, &by.identities)?;
                check_version(*version, self.nodes[&**path].version)?;
                Ok(CommandEffect::Checked)
            }
            WriteOp::Reject(rejection) => Err(*rejection),
            WriteOp::CreateWithParents {
                path,
                data,
                acl,
                lifetime,
                siblings,
            } => {
                let (mut copy, mut created) = (self.clone(), Vec::new());
                if check_path(path).is_ok() {
                    copy.create_directories(by, path, acl, siblings, &mut created)?;
                }
                let node = copy.new_node(by, data, acl, *lifetime, path)?;
                let effect = copy.create(by, path, node, false, &mut created)?;
                *self = copy;
                changes.append(&mut created);
                Ok(effect)
            }
        }
    }

    fn create_directories(
        &mut self,
        by: &Command,
        path: &str,
        acl: &[AclEntry],
        siblings: &[Arc<str>],
        changes: &mut Vec<ObservedChange>,
    ) -> Result<(), RejectionReason> {
        let mut create = |model: &mut Model, directory: &str| {
            if model.nodes.contains_key(directory) {
                return Ok(());
            }
            let node = model.new_node(by, &Some(Vec::new()), acl, NodeLifetime::Persistent, directory)?;
            model.create(by, directory, node, false, changes).map(drop)
        };
        let parent = parent_path(path);
        let mut directory = String::new();
        for name in parent.split('/').filter(|name| !name.is_empty()) {
            directory = format!("{directory}/{name}");
            create(self, &directory)?;
        }
        let above = parent_path(parent).trim_end_matches('/');
        for name in siblings {
            let _ = create(self, &format!("{above}/{name}"));
        }
        Ok(())
    }

    fn new_node(
        &mut self,
        by: &Command,
        data: &Option<Vec<u8>>,
        acl: &[AclEntry],
        lifetime: NodeLifetime,
        path: &str,
    ) -> Result<ModelNode, RejectionReason> {
        if let NodeLifetime::Ttl(ms) = lifetime
            && !(1..1 << 40).contains(&ms)
        {
            return Err(RejectionReason::BadArguments);
        }
        if lifetime == NodeLifetime::Ephemeral && by.issuer.is_none() {
            return Err(RejectionReason::LeaseGone);
        }
        if !path.contains('/') || path.contains('\0') {
            return Err(RejectionReason::BadArguments);
        }
        let acl = normalized_acl(acl, &by.identities)?;
        self.creation_order += 1;
        Ok(ModelNode {
            data: data.clone(),
            acl,
            lifetime,
            owner: by.issuer.filter(|_| lifetime == NodeLifetime::Ephemeral),
            zxids: [self.zxid; 3],
            times: [self.at; 2],
            version: 0,
            aversion: 0,
            created: 0,
            creation_order: self.creation_order,
        })
    }

    fn create(
        &mut self,
        by: &Command,
        requested: &str,
        node: ModelNode,
        sequential: bool,
        changes: &mut Vec<ObservedChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let parent = &requested[..requested.rfind('/').unwrap_or(0)];
        self.check_permission(parent, Permission::Create, &by.identities)?;
        let parent = if parent.is_empty() { "/" } else { parent };
        let up = &self.nodes[parent];
        let path = if sequential {
            format!("{requested}{:010}", up.created)
        } else {
            requested.to_owned()
        };
        check_path(&path)?;
        if self.nodes.contains_key(&path) {
            return Err(RejectionReason::NodeExists);
        }
        if up.owner.is_some() {
            return Err(RejectionReason::NoChildrenForEphemerals);
        }
        let acl = node.acl.clone();
        self.nodes.insert(path.clone(), node);
        let up = self.nodes.get_mut(parent).expect("it was there a moment ago");
        up.created = up.created.wrapping_add(1);
        up.zxids[2] = self.zxid;
        changes.push(self.observed_change(ChangeKind::Created, &path, acl));
        let stat = self.stat(&path);
        Ok(CommandEffect::Created {
            path: path.into(),
            stat,
        })
    }

    fn remove_node(&mut self, path: &str, changes: &mut Vec<ObservedChange>) {
        let node = self.nodes.remove(path).expect("the caller looked");
        let up = self.nodes.get_mut(parent_path(path)).expect("parents outlive children");
        up.zxids[2] = self.zxid;
        changes.push(self.observed_change(ChangeKind::Deleted, path, node.acl));
    }

    /// The empty path is the root.
    fn check_permission(&self, path: &str, wanted: Permission, by: &[ClientIdentity]) -> Result<(), RejectionReason> {
        let path = if path.is_empty() { "/" } else { path };
        let node = self.nodes.get(path).ok_or(RejectionReason::NoNode)?;
        if is_permitted(&node.acl, wanted, by) {
            Ok(())
        } else {
            Err(RejectionReason::NoAuth)
        }
    }

    fn observed_change(&self, kind: ChangeKind, path: &str, acl: Vec<AclEntry>) -> ObservedChange {
        ObservedChange {
            zxid: Zxid(self.zxid),
            kind,
            path: path.to_owned(),
            acl,
            parent_acl: self.nodes[parent_path(path)].acl.clone(),
        }
    }

    /// Names of the children in the order of creation.
    pub(crate) fn children(&self, parent: &str) -> Vec<&str> {
        let mut children: Vec<_> = self
            .nodes
            .iter()
            .filter(|(path, _)| *path != "/" && parent_path(path) == parent)
            .map(|(path, node)| (node.creation_order, &path[path.rfind('/').map_or(0, |at| at + 1)..]))
            .collect();
        children.sort_unstable();
        children.into_iter().map(|(_, name)| name).collect()
    }

    /// Paths in the order of creation.
    fn in_order(&self, wanted: impl Fn(&str, &ModelNode) -> bool) -> Vec<String> {
        let mut found: Vec<_> = self.nodes.iter().filter(|(path, node)| wanted(path, node)).collect();
        found.sort_unstable_by_key(|(_, node)| node.creation_order);
        found.into_iter().map(|(path, _)| path.clone()).collect()
    }

    pub(crate) fn owned(&self, lease: LeaseId) -> Vec<String> {
        self.in_order(|_, node| node.owner == Some(lease))
    }

    pub(crate) fn reapable(&self, now: Timestamp) -> Vec<String> {
        self.in_order(|path, node| self.is_reapable(path, node, now))
    }

    fn is_reapable(&self, path: &str, node: &ModelNode, now: Timestamp) -> bool {
        let over = match node.lifetime {
            NodeLifetime::Container => node.created > 0,
            NodeLifetime::Ttl(ms) => now > node.times[1] + Duration::from_millis(ms),
            NodeLifetime::Persistent | NodeLifetime::Ephemeral => false,
        };
        over && self.children(path).is_empty()
    }

    pub(crate) fn stat(&self, path: &str) -> NodeStat {
        self.stat_with(path, self.children(path).len() as i32)
    }

    pub(crate) fn stat_with(&self, path: &str, num_children: i32) -> NodeStat {
        let node = &self.nodes[path];
        let [czxid, mzxid, pzxid] = node.zxids.map(Zxid);
        let [ctime, mtime] = node.times;
        NodeStat {
            czxid,
            mzxid,
            pzxid,
            ctime,
            mtime,
            version: node.version,
            cversion: 2 * node.created - num_children,
            aversion: node.aversion,
            ephemeral_owner: node.owner.map_or(0, |lease| lease.0),
            data_length: node.data.as_ref().map_or(0, Vec::len) as i32,
            num_children,
        }
    }
}

fn check_path(path: &str) -> Result<(), RejectionReason> {
    if is_valid_path(path) {
        Ok(())
    } else {
        Err(RejectionReason::BadArguments)
    }
}

fn check_version(expected: i32, current: i32) -> Result<(), RejectionReason> {
    match expected {
        -1 => Ok(()),
        _ if expected == current => Ok(()),
        _ => Err(RejectionReason::BadVersion),
    }
}

/// -1 means "any version" in a request, so it is skipped.
fn next_version(version: i32) -> i32 {
    if version == -2 { 0 } else { version.wrapping_add(1) }
}
