//! Handles the deregistrations of Nacos, Eureka and `/v1` clients: finds the registrations that a request is aimed at,
//! lets `decision.rs` choose among them, and removes those. Without quorum, it works on the provisional state.

mod decision;
mod history;

use futures_util::future::{join, join_all};
use orana_access::{Caller, Role};
use orana_core::registry::tree;
use orana_core::{Address, Category, ServiceKey};
use orana_member::wall_time;
use orana_state::{
    ClientFingerprint, ClientInstance, LeaseId, RegistrationKey, ServiceDirectory, State, address_of_record,
};

use crate::{Author, Catalog, CatalogError, Instance, Listing, Registration};
use history::{WithdrawalId, Withdrawn};

pub use decision::{Holder, NotOwner, Requester};
pub(crate) use history::WithdrawalHistory;

/// A client's request to remove an instance.
#[derive(Clone, Debug)]
pub struct Deregistration<'r> {
    /// The sender.
    pub requester: Requester,
    /// The directory of the service.
    pub directory: &'r ServiceDirectory,
    /// The instance that the request names.
    pub target: DeregistrationTarget<'r>,
    /// The keys that the requester's registrations would have. A match avoids reading the whole service.
    pub expected_keys: Vec<RegistrationKey>,
    /// Whether a lease that owns nothing else is revoked.
    pub ends_lease: bool,
}

/// How a protocol names an instance.
#[derive(Clone, Debug)]
pub enum DeregistrationTarget<'r> {
    /// By its address, as in Nacos.
    At {
        /// The host and port.
        address: Address<'r>,
        /// The version and group of a Dubbo interface; `None` for an application.
        interface: Option<&'r ServiceKey>,
    },
    /// By its ID, as in Eureka and `/v1`.
    Id(&'r str),
}

/// The result of a [`Deregistration`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum DeregistrationOutcome {
    /// At least one registration was removed.
    Removed,
    /// The requester has no registration there, for example because it has repeated its request.
    NotRegistered,
    /// The request is aimed only at registrations of other clients.
    Rejected(NotOwner),
}

impl Deregistration<'_> {
    fn is_of_consumer(&self) -> bool {
        tree::category_of_directory(&self.directory.path) == Some(Category::Consumers)
    }

    fn has_own(&self, holders: &[Holder]) -> bool {
        holders.iter().any(|holder| self.requester.owns(holder))
    }

    /// The expected keys of a connection are its whole batch, which may not include the address in the request.
    fn names_own(&self, holders: &[Holder]) -> bool {
        let is_named = |holder: &Holder| match &self.target {
            DeregistrationTarget::At { address, .. } => holder.address == *address,
            DeregistrationTarget::Id(_) => true,
        };
        holders
            .iter()
            .any(|holder| self.requester.owns(holder) && is_named(holder))
    }

    fn withdrawal_id(&self, address: &Address<'_>) -> WithdrawalId {
        let directory = self.directory;
        WithdrawalId::new(
            &directory.namespace,
            &directory.path,
            address,
            self.requester.fingerprint(),
        )
    }

    /// The instance, if a member across a partition may hold it under a key that this member does not know. A connection
    /// may have left a registration there even if it has one here.
    fn client_instance(&self, is_registered_here: bool) -> Option<ClientInstance> {
        match (&self.requester, &self.target) {
            (Requester::NacosConnection { client, .. }, DeregistrationTarget::At { address, .. }) => {
                Some(ClientInstance::nacos(self.directory, address, Some(*client)))
            }
            _ if is_registered_here => None,
            (Requester::NacosHttp, DeregistrationTarget::At { address, .. }) => {
                Some(ClientInstance::nacos(self.directory, address, None))
            }
            (Requester::Eureka, DeregistrationTarget::Id(id)) => Some(ClientInstance::eureka(self.directory, id)),
            _ => None,
        }
    }

    /// The registrations of all clients that have the name of an expected key.
    fn holders_in_state(&self, state: &State) -> Vec<Holder> {
        let mut holders = Vec::new();
        for key in &self.expected_keys {
            for found in state.registrations_like(key) {
                holders.extend(address_of_record(found.record).map(|address| Holder {
                    key: Some(RegistrationKey {
                        client: found.client,
                        ..key.clone()
                    }),
                    lease: found.lease,
                    address: address.into_owned(),
                    is_consumer: self.is_of_consumer(),
                }));
            }
        }
        holders.sort_by(|one, other| one.key.cmp(&other.key));
        holders.dedup();
        holders
    }

    /// The registrations of all protocols at the target, except those that an ACL hides.
    fn holders_in_listing(&self, listing: &Listing) -> Vec<Holder> {
        let mut holders = Vec::new();
        for instance in listing.instances() {
            for registration in &instance.registrations {
                if !registration.is_protected && self.is_aimed_at(instance, registration) {
                    holders.push(Holder {
                        key: registration.key(self.directory),
                        lease: registration.lease,
                        address: instance.address.clone(),
                        is_consumer: self.is_of_consumer(),
                    });
                }
            }
        }
        holders
    }

    fn is_aimed_at(&self, instance: &Instance, registration: &Registration) -> bool {
        match &self.target {
            DeregistrationTarget::At { address, interface } => {
                instance.address == *address && registration.facts.key.as_deref() == *interface
            }
            DeregistrationTarget::Id(id) => {
                // Within the requester's protocol, another ID at the same address is another instance.
                let is_foreign = registration.protocol != Some(self.requester.protocol());
                registration.id() == *id || (is_foreign && instance.address == Address::parse(id))
            }
        }
    }
}

impl Catalog {
    /// Finds the registrations that a request is aimed at, for [`Catalog::withdraw`].
    ///
    /// # Errors
    /// If the caller may not read the service, or this member cannot catch up with the others.
    pub async fn find_holders(
        &self,
        caller: &Caller,
        request: &Deregistration<'_>,
    ) -> Result<Vec<Holder>, CatalogError> {
        let holders = self.member.read_instances(|state| request.holders_in_state(state));
        if request.names_own(&holders) {
            return Ok(holders);
        }
        // The client may have registered at another member a moment ago.
        self.member.catch_up_with_instances().await?;
        let listing = self.listing(caller, request.directory)?;
        let named = request.holders_in_listing(&listing);
        // As in Nacos, a connection that names an unknown instance withdraws its own.
        let means_own = named.is_empty() && request.has_own(&holders);
        Ok(if means_own { holders } else { named })
    }

    /// Removes those of the `holders` that belong to the requester.
    ///
    /// # Errors
    /// If the caller may not change the service, or this member cannot write. A persistent instance needs quorum.
    pub async fn withdraw(
        &self,
        caller: &Caller,
        request: &Deregistration<'_>,
        holders: &[Holder],
    ) -> Result<DeregistrationOutcome, CatalogError> {
        let earlier = match &request.target {
            DeregistrationTarget::At { address, .. } if !holders.is_empty() && !request.has_own(holders) => {
                request.withdrawal_id(address).find_in_cluster(&self.member).await
            }
            _ => Ok(None),
        };
        let known = earlier.as_ref().ok().copied().flatten();
        let (chosen, otherwise) = match decision::decide(&request.requester, holders, known) {
            Ok(chosen) => (chosen, DeregistrationOutcome::NotRegistered),
            Err(not_owner) => (Vec::new(), DeregistrationOutcome::Rejected(not_owner)),
        };
        // A persistent instance must not be removed for a request that may only repeat the withdrawal of a lease.
        if !chosen.is_empty() {
            earlier?;
        }
        let keys = if chosen.is_empty() {
            self.keys_at_minority(caller, request, holders)?
        } else {
            self.begin_withdrawal(caller, request, &chosen)?
        };

        let remove = |key| self.deregister(Author::Client(caller), key, request.ends_lease);
        let note = self.note_for_minorities(caller, request, !chosen.is_empty());
        let (removals, noted) = join(join_all(keys.into_iter().map(remove)), note).await;
        noted?;
        let mut has_removed = false;
        for removed in removals {
            has_removed |= removed?;
        }
        Ok(if has_removed {
            DeregistrationOutcome::Removed
        } else {
            otherwise
        })
    }

    async fn note_for_minorities(
        &self,
        caller: &Caller,
        request: &Deregistration<'_>,
        is_registered_here: bool,
    ) -> Result<(), CatalogError> {
        let directory = request.directory;
        // The note can remove a registration, so it needs the same permissions.
        let may_note = self.member.minorities_may_register()
            && caller.role() >= Some(Role::Client)
            && caller.may_write(&directory.namespace, &directory.path);
        match request.client_instance(is_registered_here).filter(|_| may_note) {
            Some(instance) => self.note_deregistration(caller, directory, instance).await,
            None => Ok(()),
        }
    }

    /// Records that a connection is closing, so that its client can still deregister its instances on the next one.
    pub fn record_closed_connection(&self, lease: LeaseId, client: ClientFingerprint) {
        let ids: Vec<WithdrawalId> = self.member.read_instances(|state| {
            let id_of = |key: RegistrationKey| {
                let address = address_of_record(state.registration(&key)?.record)?;
                Some(WithdrawalId::new(
                    &key.namespace,
                    &key.directory,
                    &address,
                    Some(client),
                ))
            };
            state.registration_keys(lease).into_iter().filter_map(id_of).collect()
        });
        let now = wall_time();
        for id in ids {
            self.withdrawals.record(id, Withdrawn::Lease, now);
        }
    }

    /// Returns the keys to remove. The history is written first, because a retry can arrive before the response.
    fn begin_withdrawal(
        &self,
        caller: &Caller,
        request: &Deregistration<'_>,
        chosen: &[&Holder],
    ) -> Result<Vec<RegistrationKey>, CatalogError> {
        let keys: Vec<RegistrationKey> = chosen.iter().filter_map(|holder| holder.key.clone()).collect();
        for key in &keys {
            self.check_own_registration(caller, key)?;
        }
        // Protocols with IDs respond to a repeated request with 404 in any case.
        if matches!(request.target, DeregistrationTarget::At { .. }) {
            for holder in chosen {
                let withdrawn = holder.lease.map_or(Withdrawn::Persistent, |_| Withdrawn::Lease);
                self.withdrawals
                    .record(request.withdrawal_id(&holder.address), withdrawn, wall_time());
            }
        }
        Ok(keys)
    }

    /// A minority can have a registration that this member lacks. Its removal must enter the log anyway, or the merge
    /// would bring the instance back.
    fn keys_at_minority(
        &self,
        caller: &Caller,
        request: &Deregistration<'_>,
        holders: &[Holder],
    ) -> Result<Vec<RegistrationKey>, CatalogError> {
        // The expected keys of a connection come from this member's state, so none of them is missing here.
        if matches!(request.requester, Requester::NacosConnection { .. }) {
            return Ok(Vec::new());
        }
        let mut keys = Vec::new();
        for key in &request.expected_keys {
            self.check_own_registration(caller, key)?;
            let is_known = holders.iter().any(|holder| holder.key.as_ref() == Some(key));
            if !is_known && self.member.minorities_may_register() {
                keys.push(key.clone());
            }
        }
        Ok(keys)
    }
}
