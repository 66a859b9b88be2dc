//! Gives nodes that were copied from another registry the sequence counters, versions and times of their originals.
//! Ordinary writes have copied the content before, so ACLs and limits have applied as usual.
//!
//! Zxids are not imported: they order the commands of this log.

use std::sync::Arc;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::Zxid;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::path;
use crate::records::history::CONFIG_AREA_PATH;
use crate::state::{RESERVED, State};
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::{NodeOwner, NodeSlot};

/// The metadata of some nodes in another registry. A part of the log format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StatImport {
    /// The address of that registry, for the audit log.
    pub source: String,
    /// Each one is applied or rejected by itself.
    pub stats: Vec<ImportedStat>,
}

/// The metadata of one node. What is `None` stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ImportedStat {
    /// A node of the tree, or a configuration below [`CONFIG_AREA_PATH`].
    pub path: Arc<str>,
    /// The number of the next sequential child. A higher one stays, so that no number is issued twice.
    pub counter: Option<i32>,
    /// Versions and times are rejected unless this command has last changed the data.
    pub expected: Zxid,
    /// Only for a node of the tree.
    pub versions: Option<ImportedVersions>,
    /// When it was created and last changed.
    pub times: Option<ImportedTimes>,
}

/// The numbers of changes of a node. Neither may be -1, which means "any version" in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedVersions {
    /// Of its data.
    pub data: i32,
    /// Of its access control list.
    pub acl: i32,
}

/// The original times of a node. They must not precede the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedTimes {
    /// The creation.
    pub created_at: Timestamp,
    /// The last change of the data.
    pub modified_at: Timestamp,
}

impl ImportedStat {
    fn has_versions_or_times(&self) -> bool {
        self.versions.is_some() || self.times.is_some()
    }

    fn is_valid(&self) -> bool {
        let has_any_version = self
            .versions
            .is_some_and(|versions| versions.data == -1 || versions.acl == -1);
        let has_negative_time = self
            .times
            .is_some_and(|times| times.created_at.min(times.modified_at) < Timestamp::UNIX_EPOCH);
        if has_any_version || has_negative_time {
            return false;
        }
        if self.path.starts_with(CONFIG_AREA_PATH) {
            return self.counter.is_none() && self.versions.is_none();
        }
        // Clients create sequential nodes below the root, too.
        if &*self.path == "/" {
            return !self.has_versions_or_times();
        }
        path::is_valid(&self.path) && !RESERVED.contains(&&*self.path)
    }
}

impl State {
    pub(crate) fn import_stats(&mut self, import: &StatImport, changes: &mut Vec<TreeChange>) -> CommandEffect {
        let results = import.stats.iter().map(|stat| self.import_stat(stat, changes));
        CommandEffect::StatsImported(results.collect())
    }

    fn import_stat(&mut self, stat: &ImportedStat, changes: &mut Vec<TreeChange>) -> Result<(), RejectionReason> {
        if !stat.is_valid() {
            return Err(RejectionReason::BadArguments);
        }
        let slot = self.find_imported(&stat.path).ok_or(RejectionReason::NoNode)?;
        let zxid = self.zxid;
        let node = self.tree.node_mut(slot);
        if matches!(node.owner(), NodeOwner::Lease(_)) {
            return Err(RejectionReason::BadArguments);
        }
        // The numbers of the other registry are used up, whatever has become of the data.
        node.created = stat.counter.map_or(node.created, |counter| counter.max(node.created));
        if stat.has_versions_or_times() && node.mzxid != stat.expected {
            return Err(RejectionReason::BadVersion);
        }
        if let Some(times) = stat.times {
            node.ctime = times.created_at;
            node.mtime = times.modified_at;
        }
        let Some(versions) = stat.versions else {
            return Ok(());
        };
        node.aversion = versions.acl;
        // A client that has read the node would make its next conditional write with the previous version.
        if node.version != versions.data {
            node.version = versions.data;
            node.mzxid = zxid;
            changes.push(self.change_of(slot, ChangeKind::DataSet));
        }
        Ok(())
    }

    fn find_imported(&self, path: &str) -> Option<NodeSlot> {
        match path.strip_prefix("\0/") {
            Some(names) => self.system_node(&names.split('/').collect::<Vec<_>>()),
            None => self.tree.find(path),
        }
    }
}
