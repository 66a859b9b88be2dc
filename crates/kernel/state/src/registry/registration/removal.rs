//! Removes the directories of a service without instances. A directory that a ZooKeeper client has made or used
//! stays, because that client relies on it.

use crate::outcome::{CommandEffect, RejectionReason};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::PathBuilder;
use crate::tree::acl::AclTable;
use crate::tree::change::TreeChange;
use crate::tree::node::NodeSlot;

impl State {
    /// Checks [`CommandAction::RemoveDirectory`](crate::CommandAction::RemoveDirectory).
    ///
    /// # Errors
    /// `NotEmpty` if the directory has entries, `NoAuth` if it belongs to ZooKeeper clients, `NoNode` if it does
    /// not exist.
    pub fn check_directory_removal(&self, directory: &ServiceDirectory) -> Result<(), RejectionReason> {
        if self.instances(directory).next().is_some() {
            return Err(RejectionReason::NotEmpty);
        }
        let registrations = self.registration_directory(&directory.namespace, &directory.path);
        let Some(in_tree) = self.directory_in_tree(directory) else {
            return registrations.map(drop).ok_or(RejectionReason::NoNode);
        };
        // The first registration creates both nodes in one command.
        let node = self.tree.node(in_tree);
        let is_made_by_registration = registrations.is_some_and(|slot| self.tree.node(slot).czxid == node.czxid);
        if is_made_by_registration && node.created == 0 && self.is_untouched(in_tree) {
            Ok(())
        } else {
            Err(RejectionReason::NoAuth)
        }
    }

    pub(crate) fn remove_directory(
        &mut self,
        directory: &ServiceDirectory,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        self.check_directory_removal(directory)?;
        if let Some(slot) = self.registration_directory(&directory.namespace, &directory.path) {
            let namespace = self.tree.node(slot).parent;
            self.remove_system_node(slot, changes);
            self.forget_system_node(namespace);
        }
        let Some(mut slot) = self.directory_in_tree(directory) else {
            return Ok(CommandEffect::Deleted);
        };
        let made_by = self.tree.node(slot).czxid;
        // The directory of an interface goes with its last category. The root of a registry stays.
        while self.tree.node(slot).czxid == made_by
            && self.tree.node(slot).parent != NodeSlot::ROOT
            && self.is_untouched(slot)
        {
            let parent = self.tree.node(slot).parent;
            let path = PathBuilder::new().of(&self.tree, slot);
            self.remove_node(slot, path, changes);
            slot = parent;
        }
        Ok(CommandEffect::Deleted)
    }

    pub(crate) fn directory_in_tree(&self, directory: &ServiceDirectory) -> Option<NodeSlot> {
        if !directory.namespace.is_public() {
            return None;
        }
        self.tree.find(&directory.path)
    }

    fn is_untouched(&self, slot: NodeSlot) -> bool {
        let node = self.tree.node(slot);
        node.children == 0 && node.version == 0 && node.acl == AclTable::OPEN
    }
}
