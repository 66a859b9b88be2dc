//! The expected state of the directory of one worker: every node with every field that a client can
//! read. Knows the rules of the tree for a single writer, but no connections or kills.

use std::collections::BTreeMap;

use orana_wire::zookeeper::{ErrorCode, Stat};

use super::operation::TreeOperation;

/// The expected state of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModelNode {
    /// Its data.
    pub data: Vec<u8>,
    /// The transaction that created it. A negative value is the position of an unacknowledged
    /// operation.
    pub czxid: i64,
    /// The transaction of the last write of data.
    pub mzxid: i64,
    /// The transaction of the last change of its children.
    pub pzxid: i64,
    /// The time of its creation, once known.
    pub ctime: Option<i64>,
    /// The time of the last write of data, once known.
    pub mtime: Option<i64>,
    /// Number of writes of its data.
    pub version: i32,
    /// Number of children that were ever created.
    pub created: i32,
    /// The session that owns it, or 0.
    pub owner: i64,
}

/// The expected result of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperationOutcome {
    /// A node was created at this path.
    Created(String),
    /// The node was written or read.
    Seen(String),
    /// The operation succeeded.
    Done,
    /// The results of the parts of a multi.
    Multi(Vec<OperationOutcome>),
    /// The operation failed.
    Rejected(ErrorCode),
}

/// The expected state of a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TreeModel {
    /// Nodes by path.
    pub nodes: BTreeMap<String, ModelNode>,
}

impl ModelNode {
    /// Copies transactions and times from the stat of the node.
    pub fn update_from_stat(&mut self, stat: &Stat) {
        self.czxid = stat.czxid;
        self.mzxid = stat.mzxid;
        self.pzxid = stat.pzxid;
        self.ctime = Some(stat.ctime);
        self.mtime = Some(stat.mtime);
    }
}

impl TreeModel {
    /// An empty directory that another client has created.
    pub fn new(path: &str, stat: &Stat) -> TreeModel {
        let mut node = created(Vec::new(), 0, 0);
        node.update_from_stat(stat);
        TreeModel {
            nodes: BTreeMap::from([(path.to_owned(), node)]),
        }
    }

    /// Names of the children of `path`.
    pub fn children<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a str> {
        let below = self.nodes.range(format!("{path}/")..).map(|(child, _)| child.as_str());
        let below = below.map_while(move |child| child.strip_prefix(path)?.strip_prefix('/'));
        below.filter(|name| !name.contains('/'))
    }

    /// The expected stat. Unknown times and transactions are 0.
    pub fn stat(&self, path: &str) -> Option<Stat> {
        let node = self.nodes.get(path)?;
        let children = i32::try_from(self.children(path).count()).unwrap_or(i32::MAX);
        Some(Stat {
            czxid: node.czxid,
            mzxid: node.mzxid,
            ctime: node.ctime.unwrap_or(0),
            mtime: node.mtime.unwrap_or(0),
            version: node.version,
            cversion: 2 * node.created - children,
            aversion: 0,
            ephemeral_owner: node.owner,
            data_length: i32::try_from(node.data.len()).unwrap_or(i32::MAX),
            num_children: children,
            pzxid: node.pzxid,
        })
    }

    /// Applies an operation of `session` under the transaction `zxid`.
    pub fn apply(&mut self, operation: &TreeOperation, zxid: i64, session: i64) -> OperationOutcome {
        match operation {
            TreeOperation::Multi(parts) => self.apply_all(parts, zxid, session),
            operation => self
                .apply_one(operation, zxid, session)
                .unwrap_or_else(OperationOutcome::Rejected),
        }
    }

    fn apply_all(&mut self, parts: &[TreeOperation], zxid: i64, session: i64) -> OperationOutcome {
        let before = self.nodes.clone();
        let mut outcomes = Vec::new();
        for (place, part) in parts.iter().enumerate() {
            match self.apply_one(part, zxid, session) {
                Ok(outcome) => outcomes.push(outcome),
                Err(code) => {
                    self.nodes = before;
                    let results = (0..parts.len()).map(|other| match other.cmp(&place) {
                        std::cmp::Ordering::Less => OperationOutcome::Rejected(ErrorCode::Ok),
                        std::cmp::Ordering::Equal => OperationOutcome::Rejected(code),
                        std::cmp::Ordering::Greater => OperationOutcome::Rejected(ErrorCode::RuntimeInconsistency),
                    });
                    return OperationOutcome::Multi(results.collect());
                }
            }
        }
        OperationOutcome::Multi(outcomes)
    }

    fn apply_one(&mut self, operation: &TreeOperation, zxid: i64, session: i64) -> Result<OperationOutcome, ErrorCode> {
        match operation {
            TreeOperation::Create { path, data, mode, .. } => {
                let parent = self.nodes.get(parent_of(path)).ok_or(ErrorCode::NoNode)?;
                let path = match mode.is_sequential() {
                    true => format!("{path}{:010}", parent.created),
                    false => path.clone(),
                };
                if self.nodes.contains_key(&path) {
                    return Err(ErrorCode::NodeExists);
                }
                if parent.owner != 0 {
                    return Err(ErrorCode::NoChildrenForEphemerals);
                }
                self.change_parent(&path, zxid, 1);
                let owner = if mode.is_ephemeral() { session } else { 0 };
                self.nodes.insert(path.clone(), created(data.clone(), zxid, owner));
                Ok(OperationOutcome::Created(path))
            }
            TreeOperation::Delete { path, version } => {
                self.check_version(path, *version)?;
                if self.children(path).next().is_some() {
                    return Err(ErrorCode::NotEmpty);
                }
                self.remove(path, zxid);
                Ok(OperationOutcome::Done)
            }
            TreeOperation::Set { path, data, version } => {
                self.check_version(path, *version)?;
                if let Some(node) = self.nodes.get_mut(path) {
                    node.data.clone_from(data);
                    node.version += 1;
                    node.mzxid = zxid;
                    node.mtime = None;
                }
                Ok(OperationOutcome::Seen(path.clone()))
            }
            TreeOperation::Check { path, version } => {
                self.check_version(path, *version).map(|()| OperationOutcome::Done)
            }
            TreeOperation::Read(path) => match self.nodes.contains_key(path) {
                true => Ok(OperationOutcome::Seen(path.clone())),
                false => Err(ErrorCode::NoNode),
            },
            TreeOperation::Close => {
                self.expire(session, zxid);
                Ok(OperationOutcome::Done)
            }
            TreeOperation::Multi(_) => Err(ErrorCode::MarshallingError),
        }
    }

    /// Ends a session: all its nodes are removed in one transaction.
    pub fn expire(&mut self, session: i64, zxid: i64) {
        let owned = self.nodes.iter().filter(|(_, node)| node.owner == session);
        let owned: Vec<String> = owned.map(|(path, _)| path.clone()).collect();
        for path in owned {
            self.remove(&path, zxid);
        }
    }

    fn check_version(&self, path: &str, version: i32) -> Result<(), ErrorCode> {
        let node = self.nodes.get(path).ok_or(ErrorCode::NoNode)?;
        if version == -1 || version == node.version {
            Ok(())
        } else {
            Err(ErrorCode::BadVersion)
        }
    }

    fn remove(&mut self, path: &str, zxid: i64) {
        self.nodes.remove(path);
        self.change_parent(path, zxid, 0);
    }

    fn change_parent(&mut self, path: &str, zxid: i64, created: i32) {
        if let Some(parent) = self.nodes.get_mut(parent_of(path)) {
            parent.created += created;
            parent.pzxid = zxid;
        }
    }
}

fn created(data: Vec<u8>, zxid: i64, owner: i64) -> ModelNode {
    ModelNode {
        data,
        czxid: zxid,
        mzxid: zxid,
        pzxid: zxid,
        ctime: None,
        mtime: None,
        version: 0,
        created: 0,
        owner,
    }
}

fn parent_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::requests::NodeMode;

    fn create(path: &str, mode: NodeMode) -> TreeOperation {
        TreeOperation::Create {
            path: path.to_owned(),
            data: vec![1],
            mode,
            with_stat: false,
        }
    }

    #[test]
    fn sequence_numbers_count_creations_and_a_failed_multi_changes_nothing() {
        let mut model = TreeModel::new("/d", &Stat::default());
        assert_eq!(
            model.apply(&create("/d/a", NodeMode::Ephemeral), 5, 7),
            OperationOutcome::Created("/d/a".into())
        );
        let twice = TreeOperation::Multi(vec![
            create("/d/q-", NodeMode::PersistentSequential),
            create("/d/a", NodeMode::Persistent),
        ]);
        let before = model.clone();
        assert_eq!(
            model.apply(&twice, 6, 7),
            OperationOutcome::Multi(vec![
                OperationOutcome::Rejected(ErrorCode::Ok),
                OperationOutcome::Rejected(ErrorCode::NodeExists)
            ])
        );
        assert_eq!(model, before);
        assert_eq!(
            model.apply(&create("/d/q-", NodeMode::PersistentSequential), 8, 7),
            OperationOutcome::Created("/d/q-0000000001".into())
        );
        model.expire(7, 9);
        let stat = model.stat("/d").expect("the directory");
        assert_eq!((stat.num_children, stat.cversion, stat.pzxid), (1, 3, 9));
    }
}
