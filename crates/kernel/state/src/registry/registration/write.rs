//! Applies the commands that register, update and deregister instances for every protocol except ZooKeeper.

use super::{
    AREA, ClientProtocol, PUBLIC_NAMESPACE, Registration, RegistrationKey, RegistrationName, RegistrationOwner,
    RegistrationRef, system_tree_node,
};
use crate::command::Command;
use crate::id::{LeaseId, Zxid};
use crate::outcome::{CommandEffect, RejectionReason};
use crate::path;
use crate::registry::classify::classify_record;
use crate::state::State;
use crate::tree::acl::{AclEntry, Permission};
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::{NodeOwner, NodeSlot};

impl State {
    pub(crate) fn register(
        &mut self,
        by: &Command,
        registration: &Registration,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let Registration { key, kind, record, .. } = registration;
        let is_directory = path::is_valid(&key.directory) && key.directory.len() > 1;
        if !is_directory || !path::is_valid_name(&key.name) || !path::is_valid_name(&key.namespace) {
            return Err(RejectionReason::BadArguments);
        }
        if let RegistrationOwner::Lease(lease) = registration.owner
            && !self.leases.contains_key(&lease)
        {
            return Err(RejectionReason::LeaseGone);
        }
        if key.protocol == ClientProtocol::Import && key.client.is_none() && self.is_registered_by_client(key) {
            return Err(RejectionReason::NodeExists);
        }
        let found = self
            .registration_directory(&key.namespace, &key.directory)
            .and_then(|directory| self.find_registration(directory, key));
        let previous = found.map(|slot| self.tree.node(slot).owner());
        // The end of the lease would delete the persistent instance, without any client noticing.
        if previous == Some(NodeOwner::Persistent) && registration.owner != RegistrationOwner::Persistent {
            return Err(RejectionReason::NodeExists);
        }
        if key.namespace.is_public() {
            match self.tree.find(&key.directory) {
                // Otherwise another protocol would be a way around the ACL.
                Some(directory) => self.check_permission(directory, Permission::Create, &by.identities)?,
                None => self.create_parents(
                    by,
                    &format!("{}/{}", key.directory, key.name),
                    &[AclEntry::open()],
                    changes,
                )?,
            }
        }
        let directory = self.create_registration_directory(&key.namespace, &key.directory);
        let owner = match (registration.owner.own_lease(), &registration.owner) {
            (None, RegistrationOwner::Lease(lease)) => NodeOwner::Lease(*lease),
            (None, _) => NodeOwner::Persistent,
            (Some((period_ms, secret, unhealthy_after_ms)), _) => {
                let lease = match previous {
                    Some(NodeOwner::Lease(lease)) if self.lease(lease).is_some_and(|lease| lease.owned == 1) => {
                        self.set_period(lease, period_ms);
                        lease
                    }
                    _ => {
                        let lease = LeaseId(self.zxid.0);
                        self.grant(lease, period_ms, secret, None);
                        lease
                    }
                };
                self.expect_renewals(lease, unhealthy_after_ms, changes);
                NodeOwner::Lease(lease)
            }
        };
        let name = RegistrationName::encode(key, *kind);
        let same_kind = found.filter(|slot| self.tree.name(*slot) == name);
        match (found, same_kind) {
            (_, Some(slot)) => {
                let lease_facts = |state: &State| (state.liveness(slot), state.tree.node(slot).is_ephemeral());
                let before = lease_facts(self);
                self.change_owner(slot, owner);
                self.update_record(slot, key, record, changes);
                if lease_facts(self) != before {
                    self.touch_registration(slot, changes);
                }
            }
            (found, None) => {
                if let Some(slot) = found {
                    self.remove_system_node(slot, changes);
                }
                let mut node = system_tree_node(&name, record, owner, self.zxid, self.at);
                node.class = Some(classify_record(key, *kind, record));
                node.is_listed = false;
                node.ctime = self.first_registered_at(key).unwrap_or(self.at);
                // The URLs of providers are long and alike, so their nodes share a template.
                node.name = (*self.tree.share_name(directory, name.as_bytes())).into();
                self.attach_system_node(directory, &name, node, changes);
            }
        }
        if !key.protocol.is_copy() {
            self.remove_copy(directory, &key.name, changes);
        }
        Ok(CommandEffect::Registered {
            lease: match owner {
                NodeOwner::Lease(lease) => Some(lease),
                _ => None,
            },
            is_new: found.is_none(),
        })
    }

    /// Whether the client of an instance has registered it here, through any protocol.
    fn is_registered_by_client(&self, key: &RegistrationKey) -> bool {
        let is_public = key.namespace.is_public();
        let directory = self.registration_directory(&key.namespace, &key.directory);
        let is_own = |found: &RegistrationRef<'_>, _| !found.protocol.is_copy();
        (is_public && self.tree_child(&key.directory, &key.name).is_some())
            || directory.is_some_and(|slot| self.first_registration(slot, &key.name, is_own).is_some())
    }

    /// Removes the copy of an instance that its client has registered now.
    fn remove_copy(&mut self, directory: NodeSlot, name: &str, changes: &mut Vec<TreeChange>) {
        let copy = self.first_registration(directory, name, |found, _| found.protocol == ClientProtocol::Import);
        if let Some(slot) = copy {
            self.remove_system_node(slot, changes);
        }
    }

    /// Removes a registration. A lease that owned nothing else ends, if it was granted for this registration.
    pub(crate) fn deregister(
        &mut self,
        key: &RegistrationKey,
        ends_lease: bool,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let directory = self.registration_directory(&key.namespace, &key.directory);
        let slot = directory.and_then(|directory| self.find_registration(directory, key));
        let slot = slot.ok_or(RejectionReason::NoNode)?;
        let owner = self.tree.node(slot).owner();
        self.remove_system_node(slot, changes);
        let ended = match owner {
            NodeOwner::Lease(lease) if ends_lease && self.lease(lease).is_some_and(|lease| lease.owned == 0) => {
                self.revoke(lease, changes)?;
                Some(lease)
            }
            _ => None,
        };
        Ok(CommandEffect::Deregistered { ended })
    }

    pub(crate) fn create_registration_directory(&mut self, namespace: &str, directory: &str) -> NodeSlot {
        let names = [AREA, namespace, directory.trim_start_matches('/')];
        self.system_node(&names)
            .unwrap_or_else(|| self.create_system_node(&names))
    }

    /// Called before an empty container is reaped. If it is the directory of a service, as Curator creates
    /// them, the service stays known and keeps its `revision`.
    pub(crate) fn keep_revision(&mut self, directory: &str, revision: Zxid) {
        let known = self.registrations_changed(PUBLIC_NAMESPACE, directory);
        if known.is_some() || path::parent(directory) == "/services" {
            let (slot, zxid) = (
                self.create_registration_directory(PUBLIC_NAMESPACE, directory),
                self.zxid,
            );
            let node = self.tree.node_mut(slot);
            (node.pzxid, node.mzxid) = (known.map_or(revision, |known| known.max(revision)), zxid);
        }
    }

    /// Cleans up after the writes in `changes[start..]`: a new znode replaces the imported copy of its instance, and a
    /// deleted directory takes its empty counterpart in the system part with it.
    pub(crate) fn follow_znodes(&mut self, changes: &mut Vec<TreeChange>, start: usize) {
        if !self.has_public_registrations() {
            return;
        }
        let mut removals = Vec::new();
        for change in changes[start..].iter().filter(|change| change.path.starts_with('/')) {
            if change.kind == ChangeKind::Created
                && let Some((directory, name)) = path::split(&change.path)
                && let Some(registrations) = self.registration_directory(PUBLIC_NAMESPACE, directory)
            {
                self.remove_copy(registrations, name, &mut removals);
            }
            // `keep_revision` marks a counterpart that must stay with the zxid of this command.
            if change.kind == ChangeKind::Deleted
                && let Some(registrations) = self.registration_directory(PUBLIC_NAMESPACE, &change.path)
                && self.tree.node(registrations).mzxid != self.zxid
            {
                self.forget_system_node(registrations);
            }
        }
        changes.append(&mut removals);
    }

    fn update_record(&mut self, slot: NodeSlot, key: &RegistrationKey, record: &[u8], changes: &mut Vec<TreeChange>) {
        if self.tree.node(slot).data() == Some(record) {
            return;
        }
        let node = self.tree.node_mut(slot);
        node.class = node.instance_kind().map(|kind| classify_record(key, kind, record));
        self.set_system_data(slot, record, changes);
        let directory = self.tree.node(slot).parent;
        self.tree.node_mut(directory).pzxid = self.zxid;
    }

    /// Makes clients read the registration again, because its owner has started or stopped missing heartbeats.
    pub(crate) fn touch_registration(&mut self, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        self.tree.node_mut(slot).mzxid = self.zxid;
        self.touch_with_directory(slot, changes);
    }

    pub(crate) fn change_owner(&mut self, slot: NodeSlot, owner: NodeOwner) {
        if self.tree.node(slot).owner() == owner {
            return;
        }
        self.remove_from_owner(slot);
        let node = self.tree.node_mut(slot);
        node.set_owner(owner);
        (node.previous_owned, node.next_owned) = (NodeSlot::NONE, NodeSlot::NONE);
        self.add_to_owner(slot);
    }
}
