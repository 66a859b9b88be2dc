//! Deletes containers that are empty after use, and nodes whose time to live has expired, like
//! ZooKeeper's `ContainerManager`. The leader periodically searches for such nodes and proposes their
//! deletion. The condition is checked again when the command is applied.

use std::sync::Arc;
use std::time::Duration;

use orana_core::Timestamp;

use crate::outcome::{CommandEffect, RejectionReason};
use crate::state::State;
use crate::tree::PathBuilder;
use crate::tree::change::TreeChange;
use crate::tree::node::{NodeOwner, TreeNode};

impl State {
    /// Returns the paths of at most `limit` nodes that can be reaped at `now`.
    /// This may scan all containers and nodes with a time to live. Call it on a clone of the state, so
    /// that writes are not blocked.
    pub fn reapable(&self, now: Timestamp, limit: usize) -> Vec<Arc<str>> {
        let mut paths = PathBuilder::new();
        let all = self.owned_from(self.reapable_nodes.first);
        let reapable = all.filter(|slot| is_reapable(self.tree.node(*slot), now));
        let reapable = reapable.map(|slot| paths.of(&self.tree, slot));
        reapable
            .filter(|path| !self.has_registrations(path))
            .take(limit)
            .collect()
    }

    pub(crate) fn reap(
        &mut self,
        path: &Arc<str>,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let slot = self.tree.find(path).ok_or(RejectionReason::NoNode)?;
        if !is_reapable(self.tree.node(slot), self.at) || self.has_registrations(path) {
            return Err(RejectionReason::NotEmpty);
        }
        self.keep_revision(path, self.tree.node(slot).pzxid);
        self.remove_node(slot, path.clone(), changes);
        Ok(CommandEffect::Deleted)
    }
}

fn is_reapable(node: &TreeNode, now: Timestamp) -> bool {
    node.children == 0
        && match node.owner() {
            // A container that never had a child is kept until it is used.
            NodeOwner::Container => node.created != 0,
            NodeOwner::Ttl(ms) => now - node.mtime > Duration::from_millis(ms),
            NodeOwner::Persistent | NodeOwner::Lease(_) => false,
        }
}
