//! Leases whose clients may have ended. The leader decides which ones they are, and from which lists their
//! registrations go.
//!
//! ```text
//!  Preserve ────────────▶ Silence        ─┐  Hide ─▶ out of some lists; the nodes stay
//!  ReportDisconnection ─▶ LostConnection ─┴─ ReportHeartbeatStatus (not silent) ─▶ listed again
//! ```

mod hidden;
mod providers;

use std::sync::Arc;

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::id::LeaseId;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::registry::registration::{PUBLIC_NAMESPACE, RegistrationKey, RegistrationRef};
use crate::state::State;
use crate::tree::PathBuilder;
use crate::tree::change::TreeChange;
use crate::tree::node::{NodeOwner, NodeSlot};

pub(crate) use hidden::HiddenEntries;
pub use providers::ProviderEntry;

/// Why the client of a lease may have ended. Snapshots contain the fields by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspicion {
    /// What the server has seen.
    pub cause: SuspicionCause,
    /// The time of the command that has reported it.
    pub since: Timestamp,
}

/// What the server has seen of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SuspicionCause {
    /// The client sent no heartbeat for a whole lease period. Self-preservation keeps the lease as a *suspect*.
    MissedHeartbeats,
    /// The end of its connection. The lease expires on time.
    LostConnection,
}

/// The directory of a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ServiceDirectory {
    /// `public`, or the ID of another namespace.
    pub namespace: NamespaceId,
    /// The path, such as `/services/shop`.
    pub path: Arc<str>,
}

impl ServiceDirectory {
    /// The directory at `path` in a namespace.
    pub fn new(namespace: &NamespaceId, path: &str) -> ServiceDirectory {
        ServiceDirectory {
            namespace: namespace.clone(),
            path: path.into(),
        }
    }

    /// The directory at `path` in the namespace `public`.
    pub fn public(path: &str) -> ServiceDirectory {
        ServiceDirectory::new(&NamespaceId::public(), path)
    }

    /// Restores a directory from names that a server wrote; see [`NamespaceId::from_stored`].
    pub fn from_stored(namespace: &str, path: &str) -> ServiceDirectory {
        ServiceDirectory::new(&NamespaceId::from_stored(namespace), path)
    }
}

impl State {
    /// Whether self-preservation keeps the lease from expiring.
    pub fn is_suspect(&self, lease: LeaseId) -> bool {
        self.suspicion(lease)
            .is_some_and(|suspicion| suspicion.cause == SuspicionCause::MissedHeartbeats)
    }

    /// The leases that self-preservation keeps from expiring.
    pub fn suspects(&self) -> impl Iterator<Item = LeaseId> + '_ {
        self.suspicions.keys().copied().filter(|lease| self.is_suspect(*lease))
    }

    /// `None` if the client of the lease counts as alive.
    pub fn suspicion(&self, lease: LeaseId) -> Option<Suspicion> {
        self.suspicions.get(&lease).copied()
    }

    /// The leases whose clients may have ended.
    pub fn suspicions(&self) -> impl ExactSizeIterator<Item = (LeaseId, Suspicion)> + '_ {
        self.suspicions.iter().map(|(lease, suspicion)| (*lease, *suspicion))
    }

    /// The service of each registration that a lease owns. Locks and copies are no registrations.
    pub fn registered_services(&self, lease: LeaseId) -> impl Iterator<Item = ServiceDirectory> + '_ {
        self.owned_slots(lease).filter_map(|slot| self.service_of(slot))
    }

    /// The registrations that a lease owns, apart from nodes of the tree.
    pub fn registration_keys(&self, lease: LeaseId) -> Vec<RegistrationKey> {
        let slots = self.owned_slots(lease);
        slots.filter_map(|slot| self.registration_key(slot)).collect()
    }

    /// What the connection with this lease has registered in one directory, and still owns. Visits no other registration.
    pub fn registration_keys_in(&self, client: LeaseId, directory: &ServiceDirectory) -> Vec<RegistrationKey> {
        let Some(directory) = self.registration_directory(&directory.namespace, &directory.path) else {
            return Vec::new();
        };
        let slots = self.tree.clients.registrations(client, directory);
        let owned = slots.filter(|slot| self.tree.node(*slot).owner() == NodeOwner::Lease(client));
        owned.filter_map(|slot| self.registration_key(slot)).collect()
    }

    fn registration_key(&self, slot: NodeSlot) -> Option<RegistrationKey> {
        let namespace = self.namespace_of(slot)?;
        let registration = self.registration_ref(slot)?;
        let directory = self.tree.node(self.tree.node(slot).parent);
        Some(RegistrationKey {
            namespace: NamespaceId::from_stored(namespace),
            directory: format!("/{}", directory.system_name()).into(),
            name: registration.name.into(),
            protocol: registration.protocol,
            client: registration.client,
        })
    }

    /// Whether a lease owns an ephemeral node of the tree that is no registration. Such a node can be a lock or
    /// the seat of a leader, and its client relies on being the only owner.
    pub fn may_hold_lock(&self, lease: LeaseId) -> bool {
        self.owned_slots(lease).any(|slot| self.tree.node(slot).class.is_none())
    }

    /// The registration of a lease that owns nothing else, unless a ZooKeeper client has written it.
    pub fn sole_registration(&self, lease: LeaseId) -> Option<RegistrationRef<'_>> {
        let slot = self.lease(lease).filter(|lease| lease.owned == 1)?.owned_nodes.first;
        self.namespace_of(slot).and_then(|_| self.registration_ref(slot))
    }

    /// Keeps the registrations of an expired lease.
    ///
    /// A session with other nodes must end, so that its client learns that it has lost its locks. A new lease
    /// without a client then owns the registrations.
    pub(crate) fn preserve(
        &mut self,
        id: LeaseId,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let lease = *self.lease(id).ok_or(RejectionReason::LeaseGone)?;
        if self
            .suspicion(id)
            .is_some_and(|known| known.cause == SuspicionCause::LostConnection)
        {
            return self.revoke(id, changes);
        }
        let registrations: Vec<_> = self
            .owned_slots(id)
            .filter(|slot| self.service_of(*slot).is_some())
            .collect();
        let mut suspect = id;
        if registrations.len() < lease.owned as usize {
            suspect = LeaseId(self.zxid.0);
            self.grant(suspect, lease.period_ms, lease.secret, lease.client);
            if let Some(successor) = self.leases.get_mut(&suspect) {
                successor.account = lease.account;
                successor.origin = lease.origin;
            }
            for slot in registrations {
                self.change_owner(slot, NodeOwner::Lease(suspect));
            }
            self.revoke(id, changes)?;
        }
        self.suspect(suspect, SuspicionCause::MissedHeartbeats);
        self.touch_registrations(suspect, changes);
        Ok(CommandEffect::SelfPreservation(suspect))
    }

    pub(crate) fn report_disconnection(&mut self, issuer: Option<LeaseId>) -> Result<CommandEffect, RejectionReason> {
        let lease = issuer.ok_or(RejectionReason::LeaseGone)?;
        self.suspect(lease, SuspicionCause::LostConnection);
        Ok(CommandEffect::Disconnected(lease))
    }

    /// An earlier suspicion stays.
    fn suspect(&mut self, lease: LeaseId, cause: SuspicionCause) {
        let suspicion = Suspicion { cause, since: self.at };
        Arc::make_mut(&mut self.suspicions).entry(lease).or_insert(suspicion);
    }

    /// Lists the registrations of the lease again. Returns the cause, if there was a suspicion.
    pub(crate) fn end_suspicion(&mut self, lease: LeaseId, changes: &mut Vec<TreeChange>) -> Option<SuspicionCause> {
        let suspicion = self.suspicion(lease)?;
        Arc::make_mut(&mut self.suspicions).remove(&lease);
        self.show(lease, changes);
        Some(suspicion.cause)
    }

    /// Whether the node at `path` is a registration that a new session of its client may replace.
    pub(crate) fn is_replaceable(&self, path: &str, by: Option<LeaseId>) -> bool {
        let Some(slot) = self.tree.find(path) else {
            return false;
        };
        let NodeOwner::Lease(owner) = self.tree.node(slot).owner() else {
            return false;
        };
        let may_be_gone = match self.suspicion(owner).map(|suspicion| suspicion.cause) {
            Some(SuspicionCause::MissedHeartbeats) => true,
            Some(SuspicionCause::LostConnection) => by != Some(owner),
            None => self.lease(owner).is_some_and(|lease| lease.is_orphaned) && by != Some(owner),
        };
        // Even a suspect can hold a lock: its client may return and take one before the leader ends the suspicion.
        may_be_gone && self.service_of(slot).is_some()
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
                self.touch(slot, changes);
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
    pub(crate) fn namespace_of(&self, slot: NodeSlot) -> Option<&str> {
        let mut above = std::iter::successors(Some(slot), |slot| self.tree.node(*slot).parent.some());
        let (namespace, root) = (above.nth(2)?, above.nth(1)?);
        (root == self.system_root).then(|| self.tree.node(namespace).system_name())
    }

    /// The service of an ephemeral node, if the node is a registration.
    fn service_of(&self, slot: NodeSlot) -> Option<ServiceDirectory> {
        let node = self.tree.node(slot);
        if let Some(namespace) = self.namespace_of(slot) {
            return (!self.registration_ref(slot)?.protocol.is_copy()).then(|| ServiceDirectory {
                namespace: NamespaceId::from_stored(namespace),
                path: format!("/{}", self.tree.node(node.parent).system_name()).into(),
            });
        }
        node.class.map(|_| ServiceDirectory {
            namespace: NamespaceId::public(),
            path: PathBuilder::new().of(&self.tree, node.parent),
        })
    }
}
