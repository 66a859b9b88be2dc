//! Suspects: leases whose expiry is held back, because many clients fell silent together. Their registrations
//! stay listed. The leader decides which leases are suspects, and for how long.

use std::sync::Arc;

use orana_core::registry::tree;

use crate::acl::AclTable;
use crate::change::{ChangeKind, TreeChange};
use crate::id::LeaseId;
use crate::node::{NodeOwner, NodeSlot};
use crate::outcome::{CommandEffect, RefusalReason};
use crate::registration::{self, ClientProtocol, PUBLIC_NAMESPACE, RegistrationKey, RegistrationRef};
use crate::state::State;
use crate::tree::PathBuilder;

/// The directory of a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct ServiceDirectory {
    /// [`PUBLIC_NAMESPACE`], or the id of another namespace.
    pub namespace: Arc<str>,
    /// The path, such as `/services/shop`.
    pub path: Arc<str>,
}

impl ServiceDirectory {
    /// The directory at `path` in a namespace.
    pub fn new(namespace: &str, path: &str) -> ServiceDirectory {
        ServiceDirectory {
            namespace: namespace.into(),
            path: path.into(),
        }
    }
}

impl State {
    /// Whether the expiry of the lease is held back.
    pub fn is_suspect(&self, lease: LeaseId) -> bool {
        self.suspects.contains(&lease)
    }

    /// The leases whose expiry is held back.
    pub fn suspects(&self) -> impl ExactSizeIterator<Item = LeaseId> + '_ {
        self.suspects.iter().copied()
    }

    /// The service of each registration that a lease owns. Locks and imported copies are no registrations.
    pub fn registered_services(&self, lease: LeaseId) -> impl Iterator<Item = ServiceDirectory> + '_ {
        self.owned_slots(lease).filter_map(|slot| self.service_of(slot))
    }

    /// The registrations that a lease owns, apart from nodes of the tree; only those in `within` if it is given.
    pub fn registration_keys(&self, lease: LeaseId, within: Option<&ServiceDirectory>) -> Vec<RegistrationKey> {
        let wanted = within.map(|directory| self.registration_directory(&directory.namespace, &directory.path));
        let key = |slot: NodeSlot| {
            let directory = self.tree.node(slot).parent;
            if wanted.is_some_and(|wanted| wanted != Some(directory)) {
                return None;
            }
            let namespace = self.namespace_of(slot)?;
            let registration = self.registration_ref(slot)?;
            Some(RegistrationKey {
                namespace: namespace.into(),
                directory: format!("/{}", self.tree.node(directory).system_name()).into(),
                name: registration.name.into(),
                protocol: registration.protocol,
                client: registration.client,
            })
        };
        self.owned_slots(lease).filter_map(key).collect()
    }

    /// Whether a lease owns an ephemeral node of the tree that is no registration. Such a node can be a lock or
    /// the seat of a leader, and its client relies on being the only owner.
    pub fn may_hold_lock(&self, lease: LeaseId) -> bool {
        self.owned_slots(lease)
            .any(|slot| self.namespace_of(slot).is_none() && self.service_of(slot).is_none())
    }

    /// The registration of a lease that owns nothing else, unless a ZooKeeper client has written it.
    pub fn sole_registration(&self, lease: LeaseId) -> Option<RegistrationRef<'_>> {
        let slot = self.lease(lease).filter(|lease| lease.owned == 1)?.owned_nodes.first;
        self.namespace_of(slot).and_then(|_| self.registration_ref(slot))
    }

    /// The lease of each registration of a service.
    pub fn leases_of_service(&self, service: &ServiceDirectory) -> impl Iterator<Item = LeaseId> + '_ {
        let in_tree = self
            .tree
            .find(&service.path)
            .filter(|_| *service.namespace == *PUBLIC_NAMESPACE);
        let directories = in_tree
            .into_iter()
            .chain(self.registration_directory(&service.namespace, &service.path));
        let slots = directories.flat_map(|directory| self.tree.children(directory));
        slots.filter_map(|slot| match self.tree.node(slot).owner {
            NodeOwner::Lease(lease) => Some(lease),
            _ => None,
        })
    }

    /// Keeps the registrations of an expired lease.
    ///
    /// A session with other nodes must end, so that its client learns that it has lost its locks. A new lease
    /// without a client then owns the registrations.
    pub(crate) fn hold_back(
        &mut self,
        id: LeaseId,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RefusalReason> {
        let lease = *self.lease(id).ok_or(RefusalReason::LeaseGone)?;
        let registrations: Vec<_> = self
            .owned_slots(id)
            .filter(|slot| self.service_of(*slot).is_some())
            .collect();
        let mut suspect = id;
        if registrations.len() < lease.owned as usize {
            suspect = LeaseId(self.zxid.0);
            self.grant(suspect, lease.period_ms, lease.secret);
            for slot in registrations {
                self.change_owner(slot, NodeOwner::Lease(suspect));
            }
            self.revoke(id, changes)?;
        }
        Arc::make_mut(&mut self.suspects).insert(suspect);
        self.touch_registrations(suspect, changes);
        Ok(CommandEffect::HeldBack(suspect))
    }

    /// Returns whether the lease was a suspect.
    pub(crate) fn forget_suspect(&mut self, lease: LeaseId) -> bool {
        self.is_suspect(lease) && Arc::make_mut(&mut self.suspects).remove(&lease)
    }

    /// Whether a suspect owns the node at `path`.
    pub(crate) fn is_suspect_node(&self, path: &str) -> bool {
        let is_suspect = |slot| matches!(self.tree.node(slot).owner, NodeOwner::Lease(lease) if self.is_suspect(lease));
        !self.suspects.is_empty() && self.tree.find(path).is_some_and(is_suspect)
    }

    /// Clients read the services of a lease again, because the health of its registrations has changed.
    pub(crate) fn touch_registrations(&mut self, lease: LeaseId, changes: &mut Vec<TreeChange>) {
        for slot in self.owned_slots(lease).collect::<Vec<_>>() {
            if self.namespace_of(slot).is_some() {
                self.touch_registration(slot, changes);
            } else if let Some(service) = self.service_of(slot) {
                // ZooKeeper clients see no difference, so the node itself stays as it is.
                let directory = self.create_registration_directory(PUBLIC_NAMESPACE, &service.path);
                self.tree.node_mut(directory).pzxid = self.zxid;
                let path = registration::change_directory(PUBLIC_NAMESPACE, &service.path) + "/-";
                changes.push(self.change(ChangeKind::DataSet, path.into(), AclTable::OPEN, directory));
            }
        }
    }

    pub(crate) fn owned_slots(&self, lease: LeaseId) -> impl Iterator<Item = NodeSlot> + '_ {
        self.owned_from(
            self.lease(lease)
                .map_or(NodeSlot::NONE, |lease| lease.owned_nodes.first),
        )
    }

    /// The namespace of a registration in the system part; `None` for a node of the tree.
    fn namespace_of(&self, slot: NodeSlot) -> Option<&str> {
        let mut above = std::iter::successors(Some(slot), |slot| self.tree.node(*slot).parent.some());
        let (namespace, root) = (above.nth(2)?, above.nth(1)?);
        (root == self.system_root).then(|| self.tree.node(namespace).system_name())
    }

    /// The service of an ephemeral node, if the node is a registration.
    fn service_of(&self, slot: NodeSlot) -> Option<ServiceDirectory> {
        let node = self.tree.node(slot);
        if let Some(namespace) = self.namespace_of(slot) {
            return (self.registration_ref(slot)?.protocol != ClientProtocol::Import).then(|| ServiceDirectory {
                namespace: namespace.into(),
                path: format!("/{}", self.tree.node(node.parent).system_name()).into(),
            });
        }
        let path = PathBuilder::new().of(&self.tree, slot);
        let directory = crate::path::parent(&path);
        let data = std::str::from_utf8(node.data().unwrap_or_default()).unwrap_or_default();
        // Applications also put locks into such directories, so the place alone does not decide.
        let is_url = tree::category_of_directory(directory).is_some() && path.contains("%3A%2F%2F");
        let is_instance = data.contains("\"registrationTimeUTC\"")
            || (tree::is_application_directory(directory) && data.contains("\"address\""));
        (is_url || is_instance).then(|| ServiceDirectory {
            namespace: PUBLIC_NAMESPACE.into(),
            path: directory.into(),
        })
    }
}
