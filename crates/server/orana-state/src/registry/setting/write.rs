//! Writes settings, and ends them after their instances.

use std::collections::BTreeSet;

use super::{AREA, InstanceKey, InstanceSetting, SettingWrite};
use crate::command::Command;
use crate::id::Zxid;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::path;
use crate::records::area::Area;
use crate::records::system::{RecordWrite, SYSTEM_PREFIX};
use crate::registry::instance::InstanceRef;
use crate::registry::instance_change::locate;
use crate::registry::registration::{ClientProtocol, PUBLIC_NAMESPACE, RegistrationName};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::acl::Permission;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::NodeSlot;

/// An instance with a setting that may have lost a registration.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Departure {
    directory: ServiceDirectory,
    instance: InstanceKey,
}

impl State {
    /// `changes` gets the changes that ZooKeeper clients see.
    pub(crate) fn set_instance(
        &mut self,
        by: &Command,
        write: &SettingWrite,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let SettingWrite {
            directory, instance, ..
        } = write;
        let is_directory = path::is_valid(&directory.path) && directory.path.len() > 1;
        if !is_directory || !path::is_valid_name(&directory.namespace) || instance.0.is_empty() {
            return Err(RejectionReason::BadArguments);
        }
        if write.note.is_some()
            && let Some(in_tree) = self.directory_in_tree(directory)
        {
            // Otherwise a setting would be a way around the ACL.
            self.check_permission(in_tree, Permission::Create, &by.identities)?;
        }
        let changed = self.setting(directory, instance).map(|stored| stored.changed);
        if changed.unwrap_or(Zxid(0)) != write.expected {
            return Err(RejectionReason::BadVersion);
        }
        let mut setting = write.setting.clone();
        setting.vacant_since = None;
        self.follow_registrations(directory, instance, &mut setting);
        self.replace_setting(directory, instance, &setting, changes);
        Ok(CommandEffect::RecordWritten)
    }

    /// Whether any client has registered the instance.
    pub(crate) fn has_instance(&self, directory: &ServiceDirectory, instance: &InstanceKey) -> bool {
        self.entries_of(directory, instance).next().is_some()
    }

    /// Called before clients learn of the changes of a command: a new instance keeps a young setting and loses
    /// an expired one. Returns the instances whose settings need [`State::follow_departures`].
    pub(crate) fn follow_arrivals(&mut self, changes: &[TreeChange]) -> Vec<Departure> {
        let mut departures = Vec::new();
        for change in changes {
            let Some((directory, instance)) = self.instance_with_settings(change) else {
                continue;
            };
            let Some(mut setting) = self.setting(&directory, &instance).and_then(|stored| stored.setting) else {
                continue;
            };
            // New data can have another address.
            if change.kind != ChangeKind::Created {
                departures.push(Departure { directory, instance });
            } else if setting.is_expired(self.at) {
                self.store_setting(&directory, &instance, &InstanceSetting::default());
            } else if setting.vacant_since.take().is_some() {
                self.store_setting(&directory, &instance, &setting);
            }
        }
        // Each one searches its directory.
        departures.sort_unstable();
        departures.dedup();
        departures
    }

    /// Called after clients have learned of the changes of a command. `changes` gets further ones.
    pub(crate) fn follow_departures(&mut self, departures: Vec<Departure>, changes: &mut Vec<TreeChange>) {
        for Departure { directory, instance } in departures {
            let Some(before) = self.setting(&directory, &instance).and_then(|stored| stored.setting) else {
                continue;
            };
            let mut setting = before.clone();
            self.follow_registrations(&directory, &instance, &mut setting);
            if setting != before {
                self.replace_setting(&directory, &instance, &setting, changes);
            }
        }
    }

    /// Removes the parts of a setting that have ended with their registrations.
    fn follow_registrations(
        &self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        setting: &mut InstanceSetting,
    ) {
        let entries: Vec<InstanceRef<'_>> = self.entries_of(directory, instance).collect();
        if let Some(status_override) = &mut setting.status_override
            && !status_override.holders.is_empty()
        {
            let is_registered = |id: &String| {
                let mut entries = entries.iter();
                entries.any(|entry| entry.protocol == Some(ClientProtocol::Eureka) && entry.name == **id)
            };
            status_override.holders.retain(is_registered);
            if status_override.holders.is_empty() {
                setting.status_override = None;
            }
        }
        if entries.is_empty() {
            setting.checked = None;
            setting.vacant_since.get_or_insert(self.at);
        }
    }

    /// The instance of a change, if its directory has settings.
    fn instance_with_settings(&self, change: &TreeChange) -> Option<(ServiceDirectory, InstanceKey)> {
        let (namespace, directory, address) = locate(change)?;
        self.settings_directory(namespace, directory)?;
        let (_, node) = path::split(&change.path)?;
        let name = if change.path.starts_with(SYSTEM_PREFIX) {
            RegistrationName::parse(node.into())?.name
        } else {
            node.into()
        };
        let instance = InstanceKey::of_entry(directory, &name, &address);
        Some((ServiceDirectory::new(namespace, directory), instance))
    }

    fn entries_of<'s>(
        &'s self,
        directory: &'s ServiceDirectory,
        instance: &'s InstanceKey,
    ) -> impl Iterator<Item = InstanceRef<'s>> {
        let wanted = instance.address();
        self.instances(directory).filter(move |entry| {
            entry.address(&directory.path).is_some_and(|address| {
                address == wanted && InstanceKey::of_entry(&directory.path, &entry.name, &address) == *instance
            })
        })
    }

    /// The names under which ZooKeeper clients find the instance in their lists.
    fn listed_names(&self, directory: &ServiceDirectory, instance: &InstanceKey) -> BTreeSet<String> {
        if *directory.namespace != *PUBLIC_NAMESPACE {
            return BTreeSet::new();
        }
        let is_listed = |name: &String| {
            let node = self.node(&format!("{}/{name}", directory.path));
            node.is_some_and(|node| !self.is_node_hidden(&directory.path, &node))
        };
        let names = self
            .entries_of(directory, instance)
            .map(|entry| entry.name.into_owned());
        names.filter(is_listed).collect()
    }

    /// Stores a setting, and reports what changes for ZooKeeper clients.
    fn replace_setting(
        &mut self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        setting: &InstanceSetting,
        changes: &mut Vec<TreeChange>,
    ) {
        let before = self.listed_names(directory, instance);
        self.store_setting(directory, instance, setting);
        let after = self.listed_names(directory, instance);
        let slots: Vec<NodeSlot> = self
            .entries_of(directory, instance)
            .map(|entry| entry.version.slot)
            .collect();
        if slots.is_empty() {
            return;
        }
        let zxid = self.zxid;
        let at = self.at;
        let registrations = self.create_registration_directory(&directory.namespace, &directory.path);
        self.tree.node_mut(registrations).pzxid = zxid;
        for slot in slots {
            let parent = self.tree.node(slot).parent;
            if parent == registrations {
                // Its data for ZooKeeper clients contain the setting.
                let node = self.tree.node_mut(slot);
                node.mzxid = zxid;
                node.mtime = at;
                node.version = node.version.wrapping_add(1);
            } else if before != after {
                // Curator's caches read a list again only if its `cversion` has changed.
                let parent = self.tree.node_mut(parent);
                parent.pzxid = zxid;
                parent.created = parent.created.wrapping_add(1);
            }
        }
        let in_tree = self.directory_in_tree(directory);
        for name in before.union(&after) {
            let was_listed = before.contains(name);
            let is_listed = after.contains(name);
            let is_own_node = in_tree.is_some_and(|parent| self.tree.child(parent, name.as_bytes()).is_some());
            if was_listed != is_listed || !is_own_node {
                self.publish_visibility([&directory.path, name], in_tree, was_listed, is_listed, changes);
            }
        }
    }

    /// An empty setting is removed, with the directories that it leaves empty.
    fn store_setting(&mut self, directory: &ServiceDirectory, instance: &InstanceKey, setting: &InstanceSetting) {
        let path = directory.path.trim_start_matches('/');
        let names = [AREA, &directory.namespace, path, &instance.0];
        if !setting.is_empty() {
            let write = RecordWrite::new(Area::InstanceSettings, &names[1..], Some(setting.encode()));
            // The names are not empty and there is no condition, so the write is not rejected.
            let _ = self.write_record(&write, &mut Vec::new());
            return;
        }
        for depth in (1..=names.len()).rev() {
            if let Some(slot) = self.system_node(&names[..depth]) {
                self.forget_system_node(slot);
            }
        }
    }
}
