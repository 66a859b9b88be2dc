//! Decides after each command whether the services that it touched should list their copies from other sites. The same
//! command updates the lists, so no client reads an empty list in between.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::write::server_command;
use super::{COPY_AREA, PARTLY_SHOWN, SHOWN, SitePolicy, WAITING, group_of, stored_path};
use crate::command::{Command, CommandAction};
use crate::outcome::{CommandEffect, RejectionReason};
use crate::path;
use crate::records::area::Area;
use crate::registry::instance::{InstanceRef, address_of_record};
use crate::registry::instance_change::InstanceObserver;
use crate::registry::registration::{ClientProtocol, InstanceKind, PUBLIC_NAMESPACE, directory_of_change};
use crate::registry::status::ServingStatus;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::TreeChange;
use crate::tree::node::NodeSlot;

/// The namespace and the directory of a changed entry or copy.
fn place_of(change: &TreeChange) -> Option<(&str, &str)> {
    let (parent, _) = path::split(&change.path)?;
    if parent.starts_with('/') {
        return Some((PUBLIC_NAMESPACE, parent));
    }
    let Some(group) = parent.strip_prefix(Area::SiteCopies.path_prefix()) else {
        return directory_of_change(parent);
    };
    let (place, _) = path::split(group)?;
    Some(place.split_at(place.find('/')?))
}

impl State {
    /// The directories with copies whose instances or policies a command may have changed.
    pub(crate) fn touched_copy_directories(
        &self,
        command: &Command,
        result: &Result<CommandEffect, RejectionReason>,
        changes: &[TreeChange],
    ) -> BTreeSet<ServiceDirectory> {
        let mut touched = BTreeSet::new();
        if result.is_err() || self.system_node(&[COPY_AREA]).is_none() {
            return touched;
        }
        for (namespace, path) in changes.iter().filter_map(place_of) {
            if self
                .system_node(&[COPY_AREA, namespace, path.trim_start_matches('/')])
                .is_some()
            {
                touched.insert(ServiceDirectory::from_stored(namespace, path));
            }
        }
        match (&command.action, result) {
            (_, Ok(CommandEffect::Disconnected(lease))) | (CommandAction::ReportHeartbeatStatus { lease, .. }, _) => {
                touched.extend(self.registered_services(*lease));
            }
            (CommandAction::WriteSiteCopies(write), _) => _ = touched.insert(write.directory.clone()),
            (CommandAction::Audited(change), _) => {
                for write in &change.records {
                    if let [namespace, path, _] = &write.key[..]
                        && write.area == Area::SitePolicies
                    {
                        touched.insert(ServiceDirectory::from_stored(namespace, &format!("/{path}")));
                    }
                }
            }
            _ => {}
        }
        touched
    }

    /// Shows and withdraws copies. Observers learn about these changes as actions of the server.
    pub(crate) fn follow_site_copies(
        &mut self,
        directories: &BTreeSet<ServiceDirectory>,
        changes: &mut Vec<TreeChange>,
        observers: &[Arc<dyn InstanceObserver>],
    ) {
        let start = changes.len();
        for directory in directories {
            self.forget_empty_groups(directory);
            for (group, is_shown) in self.wanted_visibility(directory) {
                let mut doubles = BTreeSet::new();
                let mut wanted = WAITING;
                if is_shown {
                    doubles = self.copies_at_local_addresses(directory, group);
                    wanted = if doubles.is_empty() { SHOWN } else { PARTLY_SHOWN };
                }
                if self.tree.node(group).data() != Some(&wanted[..]) {
                    self.set_system_data(group, &wanted, &mut Vec::new());
                } else if doubles.is_empty() {
                    continue;
                }
                for copy in self.tree.children(group).collect::<Vec<_>>() {
                    if is_shown && !doubles.contains(&copy) {
                        self.show_copy(directory, copy, changes);
                    } else {
                        self.withdraw_copy(directory, copy, changes);
                    }
                }
            }
        }
        if changes.len() > start {
            self.report_instances(
                &server_command(),
                None,
                None,
                &CommandEffect::RecordWritten,
                &changes[start..],
                observers,
            );
        }
    }

    fn forget_empty_groups(&mut self, directory: &ServiceDirectory) {
        let Some(slot) = self.copy_directory(directory) else {
            return;
        };
        for group in self.tree.children(slot).collect::<Vec<_>>() {
            self.forget_system_node(group);
        }
        let names = [COPY_AREA, &directory.namespace, stored_path(directory)];
        for depth in (1..=names.len()).rev() {
            if let Some(slot) = self.system_node(&names[..depth]) {
                self.forget_system_node(slot);
            }
        }
    }

    /// Each group of a directory, and whether clients shall see it.
    fn wanted_visibility(&self, directory: &ServiceDirectory) -> Vec<(NodeSlot, bool)> {
        let parent = self.copy_directory(directory).into_iter();
        let groups: Vec<NodeSlot> = parent.flat_map(|slot| self.tree.children(slot)).collect();
        let name = |group: NodeSlot| self.tree.node(group).system_name();
        let policy = |group: NodeSlot| self.policy_of_group(directory, name(group));
        let with_fallback = groups.iter().filter(|group| policy(**group) == SitePolicy::Fallback);
        let unserved = self.unserved_groups(directory, with_fallback.map(|group| name(*group)).collect());
        let decide = |group: NodeSlot| match policy(group) {
            SitePolicy::Fallback => (group, unserved.contains(name(group))),
            SitePolicy::Both => (group, true),
            SitePolicy::Local => (group, false),
        };
        groups.iter().copied().map(decide).collect()
    }

    /// The `groups` that have no serving local instance. The search usually stops at the first entry.
    fn unserved_groups<'g>(&self, directory: &ServiceDirectory, mut groups: BTreeSet<&'g str>) -> BTreeSet<&'g str> {
        for (entry, kind) in self.local_entries(directory) {
            if groups.is_empty() {
                break;
            }
            let group = group_of(kind, &entry.name);
            if groups.contains(&*group) && entry.status(directory).is_some_and(ServingStatus::prevents_failover) {
                groups.remove(&*group);
            }
        }
        groups
    }

    /// The entries that were registered at this site, each with its kind.
    fn local_entries(&self, directory: &ServiceDirectory) -> impl Iterator<Item = (InstanceRef<'_>, InstanceKind)> {
        let local = self
            .instances(directory)
            .filter(|entry| entry.protocol != Some(ClientProtocol::Site));
        local.filter_map(|entry| {
            let class = entry.class().filter(|class| class.is_provider)?;
            Some((entry, class.kind))
        })
    }

    /// The copies that have the same address as a local instance in their group. Both are the same instance, so the
    /// local registration decides whether it is serving.
    fn copies_at_local_addresses(&self, directory: &ServiceDirectory, group: NodeSlot) -> BTreeSet<NodeSlot> {
        let name = self.tree.node(group).system_name();
        let mut local: Vec<_> = self.local_entries(directory).collect();
        local.retain(|(entry, kind)| group_of(*kind, &entry.name) == name);
        let addresses: BTreeSet<_> = local
            .iter()
            .filter_map(|(entry, _)| entry.address(&directory.path))
            .collect();
        if addresses.is_empty() {
            return BTreeSet::new();
        }
        let is_double = |copy: &NodeSlot| {
            let address = address_of_record(self.tree.node(*copy).data().unwrap_or_default());
            address.is_some_and(|address| addresses.contains(&address))
        };
        self.tree.children(group).filter(is_double).collect()
    }
}
