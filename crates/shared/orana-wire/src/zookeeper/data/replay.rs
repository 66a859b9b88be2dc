//! Applies the transactions after a snapshot.
//!
//! A server goes on while it writes a snapshot, so each node of the snapshot may be ahead by any number of
//! transactions. All of these are in the log. Therefore an edit of a missing node is skipped, since the node is
//! deleted later, and a creation or deletion discards what the snapshot has at its path, since that comes again.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::database::{AclList, Database, PersistedStat, StoredNode, owned_list};
use super::snapshot::DecodedSnapshot;
use super::transaction::{Transaction, TransactionHeader, TreeEdit};
use super::{DataError, counter_of, epoch_of};
use crate::zookeeper::Acl;

/// The first transaction of an ensemble. That of a single server is 1.
const FIRST_OF_ENSEMBLE: i64 = (1 << 32) + 1;

/// A database on its way from a snapshot to the end of the log.
#[derive(Debug)]
pub struct Replay {
    database: Database,
    reached_zxid: i64,
    has_snapshot: bool,
    /// The paths of the nodes that are not persistent, by their owner.
    owned_paths: HashMap<i64, BTreeSet<String>>,
    lists: HashSet<AclList>,
    /// Of the last applied transaction.
    digest: Option<i64>,
}

/// How the result of a replay compares to the digest that the server has logged for its own tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DigestCheck {
    /// The last transaction has no digest, or the snapshot needs no transaction.
    Unavailable,
    /// Paths, data and metadata are those of the server.
    Equal,
    /// The digests differ.
    Different,
}

impl Replay {
    /// Starts at a snapshot.
    pub fn new(snapshot: DecodedSnapshot) -> Replay {
        let mut owned_paths: HashMap<i64, BTreeSet<String>> = HashMap::new();
        for (path, node) in &snapshot.database.nodes {
            if node.stat.owner != 0 {
                owned_paths.entry(node.stat.owner).or_default().insert(path.clone());
            }
        }
        Replay {
            database: snapshot.database,
            reached_zxid: snapshot.reached_zxid,
            has_snapshot: true,
            owned_paths,
            lists: HashSet::new(),
            digest: None,
        }
    }

    /// Starts at an empty server, so the log must begin with the very first transaction.
    pub fn without_snapshot() -> Replay {
        let empty = DecodedSnapshot {
            database: Database::empty(),
            reached_zxid: 0,
        };
        Replay {
            has_snapshot: false,
            ..Replay::new(empty)
        }
    }

    /// The last transaction so far.
    pub fn zxid(&self) -> i64 {
        self.database.zxid
    }

    /// Notes that the server had reached `zxid`, for instance because a corrupted snapshot has this name.
    pub fn expect_zxid(&mut self, zxid: i64) {
        self.reached_zxid = self.reached_zxid.max(zxid);
    }

    /// Applies a transaction, unless it is older than the last one.
    ///
    /// # Errors
    /// [`DataError::Gap`] if transactions before it are missing.
    pub fn apply(&mut self, transaction: &Transaction<'_>) -> Result<(), DataError> {
        let after = self.database.zxid;
        let next = transaction.header.zxid;
        if next <= after {
            return Ok(());
        }
        let starts_epoch = if after == 0 && !self.has_snapshot {
            next == FIRST_OF_ENSEMBLE
        } else {
            epoch_of(next) > epoch_of(after) && counter_of(next) == 1
        };
        if next != after + 1 && !starts_epoch {
            return Err(DataError::Gap { after, next });
        }
        for edit in &transaction.edits {
            self.edit(&transaction.header, edit);
        }
        self.database.zxid = next;
        self.digest = transaction.digest;
        Ok(())
    }

    /// The database after the last transaction.
    ///
    /// # Errors
    /// [`DataError::ShortLog`] if the server had come further.
    pub fn finish(self) -> Result<(Database, DigestCheck), DataError> {
        let end = self.database.zxid;
        let reached = self.reached_zxid;
        if end < reached && counter_of(reached) != 0 {
            return Err(DataError::ShortLog { end, reached });
        }
        let check = match self.digest {
            None => DigestCheck::Unavailable,
            Some(logged) if logged == self.database.digest() => DigestCheck::Equal,
            Some(_) => DigestCheck::Different,
        };
        Ok((self.database, check))
    }

    fn edit(&mut self, header: &TransactionHeader, edit: &TreeEdit<'_>) {
        match edit {
            TreeEdit::OpenSession(timeout_ms) => {
                self.database.sessions.insert(header.session, *timeout_ms);
            }
            TreeEdit::CloseSession => {
                self.database.sessions.remove(&header.session);
                for path in self.owned_paths.remove(&header.session).unwrap_or_default() {
                    self.delete(&path, header.zxid);
                }
            }
            TreeEdit::Create {
                path,
                data,
                acl,
                kind,
                created_children,
            } => {
                let stat = PersistedStat {
                    czxid: header.zxid,
                    mzxid: header.zxid,
                    pzxid: header.zxid,
                    ctime: header.time,
                    mtime: header.time,
                    owner: kind.owner(),
                    ..PersistedStat::default()
                };
                let node = StoredNode {
                    data: data.map(<[u8]>::to_vec),
                    acl: Some(self.share_list(acl)),
                    stat,
                };
                self.create(path, node, *created_children);
            }
            TreeEdit::Delete(path) => self.delete(path, header.zxid),
            TreeEdit::SetData { path, data, version } => {
                if let Some(node) = self.node_mut(path) {
                    node.data = data.map(<[u8]>::to_vec);
                    node.stat.version = *version;
                    node.stat.mzxid = header.zxid;
                    node.stat.mtime = header.time;
                }
            }
            TreeEdit::SetAcl { path, acl, version } => {
                let list = self.share_list(acl);
                if let Some(node) = self.node_mut(path) {
                    node.acl = Some(list);
                    node.stat.aversion = *version;
                }
            }
        }
    }

    fn create(&mut self, path: &str, node: StoredNode, created_children: Option<i32>) {
        let is_new = !self.database.nodes.contains_key(path);
        self.delete(path, node.stat.czxid);
        let Some(parent) = self.parent_mut(path) else {
            return;
        };
        let counter = &mut parent.stat.created_children;
        *counter = match created_children {
            Some(logged) => logged.max(*counter),
            None => counter.wrapping_add(i32::from(is_new)),
        };
        if node.stat.owner != 0 {
            let paths = self.owned_paths.entry(node.stat.owner).or_default();
            paths.insert(path.to_owned());
        }
        self.database.nodes.insert(path.to_owned(), node);
    }

    /// Deletes a node with everything below it. The parent has changed even if the snapshot lacks the node.
    fn delete(&mut self, path: &str, zxid: i64) {
        let Some(parent) = self.parent_mut(path) else {
            return;
        };
        parent.stat.pzxid = parent.stat.pzxid.max(zxid);
        // `0` is the character after the slash.
        let below = self.database.nodes.range(format!("{path}/")..format!("{path}0"));
        let mut paths: Vec<String> = below.map(|(path, _)| path.clone()).collect();
        paths.push(path.to_owned());
        for path in paths {
            if let Some(node) = self.database.nodes.remove(&path)
                && let Some(owned) = self.owned_paths.get_mut(&node.stat.owner)
            {
                owned.remove(&path);
            }
        }
    }

    fn node_mut(&mut self, path: &str) -> Option<&mut StoredNode> {
        // Transactions call the root `/`.
        self.database.nodes.get_mut(if path == "/" { "" } else { path })
    }

    fn parent_mut(&mut self, path: &str) -> Option<&mut StoredNode> {
        let (parent, _) = path.rsplit_once('/').filter(|(_, name)| !name.is_empty())?;
        self.database.nodes.get_mut(parent)
    }

    fn share_list(&mut self, entries: &[Acl<'_>]) -> AclList {
        let list = owned_list(entries);
        if let Some(known) = self.lists.get(&list) {
            return known.clone();
        }
        self.lists.insert(list.clone());
        list
    }
}

#[cfg(test)]
mod tests;
