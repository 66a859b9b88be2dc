//! Applies a [`CopyWrite`], and turns copies into registrations and back.

use std::collections::BTreeSet;

use orana_core::Category;
use orana_core::registry::tree;

use super::{COPY_AREA, CopyWrite, SiteCopy, WAITING, copy_key, group_of, stored_path};
use crate::command::{Command, CommandAction};
use crate::outcome::{CommandEffect, RejectionReason};
use crate::path;
use crate::registry::registration::{InstanceKind, Registration, RegistrationName, RegistrationOwner};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::acl::Permission;
use crate::tree::change::TreeChange;
use crate::tree::node::{NodeOwner, NodeSlot};

impl CopyWrite {
    /// The kinds that the directory can contain.
    fn kinds(&self) -> &'static [InstanceKind] {
        match tree::category_of_directory(&self.directory.path) {
            Some(Category::Providers) => &[InstanceKind::DubboProvider],
            Some(_) => &[],
            None => &[InstanceKind::Plain, InstanceKind::DubboApplication],
        }
    }

    fn is_valid(&self) -> bool {
        let ServiceDirectory { namespace, path } = &self.directory;
        let is_directory = path::is_valid(path) && path.len() > 1 && path::is_valid_name(namespace);
        let kinds = self.kinds();
        let is_copy = |copy: &SiteCopy| path::is_valid_name(&copy.name) && kinds.contains(&copy.kind);
        is_directory && self.copies.iter().all(is_copy)
    }

    fn node_name(&self, name: &str, kind: InstanceKind) -> String {
        RegistrationName::encode(&copy_key(&self.directory, name, Some(self.lease)), kind)
    }
}

impl State {
    pub(crate) fn write_site_copies(
        &mut self,
        write: &CopyWrite,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        if !write.is_valid() {
            return Err(RejectionReason::BadArguments);
        }
        self.lease(write.lease).ok_or(RejectionReason::LeaseGone)?;
        if !write.copies.is_empty()
            && let Some(in_tree) = self.directory_in_tree(&write.directory)
        {
            // Otherwise another site would be a way around the ACL.
            self.check_permission(in_tree, Permission::Create, &[])?;
        }
        let mut written = BTreeSet::new();
        for copy in &write.copies {
            written.insert(self.store_copy(write, copy, changes));
        }
        let mut outdated = BTreeSet::new();
        for name in &write.removed {
            outdated.extend(
                write
                    .kinds()
                    .iter()
                    .filter_map(|kind| self.find_copy(write, name, *kind)),
            );
        }
        for slot in outdated.difference(&written) {
            self.remove_site_copy(&write.directory, *slot, changes);
        }
        Ok(CommandEffect::RecordWritten)
    }

    fn store_copy(&mut self, write: &CopyWrite, copy: &SiteCopy, changes: &mut Vec<TreeChange>) -> NodeSlot {
        let directory = &write.directory;
        for kind in write.kinds().iter().filter(|kind| **kind != copy.kind) {
            if let Some(previous) = self.find_copy(write, &copy.name, *kind) {
                self.remove_site_copy(directory, previous, changes);
            }
        }
        let parent = self.create_system_node(&[COPY_AREA, &directory.namespace, stored_path(directory)]);
        let group = self.put_system_node(
            parent,
            &group_of(copy.kind, &copy.name),
            &WAITING,
            NodeOwner::Persistent,
        );
        let name = write.node_name(&copy.name, copy.kind);
        let slot = self.put_system_node(group, &name, &copy.record, NodeOwner::Lease(write.lease));
        if self.tree.node(slot).data() != Some(&copy.record[..]) {
            self.set_system_data(slot, &copy.record, &mut Vec::new());
        }
        if self.is_group_shown(group) {
            self.show_copy(directory, slot, changes);
        }
        slot
    }

    /// Returns the child with this name. A missing one is created with `data` and `owner`.
    fn put_system_node(&mut self, parent: NodeSlot, name: &str, data: &[u8], owner: NodeOwner) -> NodeSlot {
        match self.tree.child(parent, name.as_bytes()) {
            Some(slot) => slot,
            None => self.insert_system_node(parent, name, data, owner, &mut Vec::new()),
        }
    }

    fn find_copy(&self, write: &CopyWrite, name: &str, kind: InstanceKind) -> Option<NodeSlot> {
        let directory = self.copy_directory(&write.directory)?;
        let group = self.tree.child(directory, group_of(kind, name).as_bytes())?;
        self.tree.child(group, write.node_name(name, kind).as_bytes())
    }

    fn remove_site_copy(&mut self, directory: &ServiceDirectory, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        self.withdraw_copy(directory, slot, changes);
        self.remove_system_node(slot, &mut Vec::new());
    }

    /// Registers a copy, or updates its registration.
    pub(super) fn show_copy(&mut self, directory: &ServiceDirectory, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        let Some(copy) = self.registration_ref(slot) else {
            return;
        };
        let Some(link) = copy.lease else {
            return;
        };
        let registration = Registration {
            key: copy_key(directory, &copy.name, copy.client),
            kind: copy.kind,
            record: copy.record.to_vec(),
            owner: RegistrationOwner::Lease(link),
        };
        // An ACL that was set after the copy keeps it out of the lists.
        let _ = self.register(&server_command(), &registration, changes);
    }

    /// Removes the registration of a copy, if it has one.
    pub(super) fn withdraw_copy(
        &mut self,
        directory: &ServiceDirectory,
        slot: NodeSlot,
        changes: &mut Vec<TreeChange>,
    ) {
        if let Some(copy) = self.registration_ref(slot) {
            let key = copy_key(directory, &copy.name, copy.client);
            let _ = self.deregister(&key, false, changes);
        }
    }
}

/// The command to which the server's own changes are attributed.
pub(super) fn server_command() -> Command {
    Command::of_server(CommandAction::Reject(RejectionReason::NotAttempted))
}
