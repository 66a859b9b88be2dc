//! Translates the deregistrations of Nacos clients for the catalog, which decides what they remove.

use std::collections::BTreeSet;

use orana_access::Caller;
use orana_catalog::{
    CatalogError, Deregistration, DeregistrationOutcome, DeregistrationTarget, Holder, Requester, ServiceId,
};
use orana_state::{ClientFingerprint, LeaseId, RegistrationKey};
use orana_wire::nacos::Instance;

use super::{NamingError, NamingService, registration};

impl NamingService {
    /// Removes the requester's registration of an instance. An unknown instance is not an error, because SDKs throw
    /// on errors while the application shuts down.
    pub(crate) async fn deregister(
        &self,
        caller: &Caller,
        service: &ServiceId,
        instance: &Instance,
        requester: Requester,
    ) -> Result<(), NamingError> {
        if requester == Requester::NacosPersistent {
            caller.check_path(&service.directory().namespace, &service.directory().path)?;
        }
        let member = self.catalog.member();
        // The side with quorum can have a persistent instance that this member does not know.
        let is_leased = instance.ephemeral || matches!(requester, Requester::NacosConnection { .. });
        if !is_leased && member.is_provisional() {
            member.check_quorum().map_err(CatalogError::from)?;
        }
        let request = self.deregistration(caller, service, instance, requester);
        let holders = self.catalog.find_holders(caller, &request).await?;
        match self.catalog.withdraw(caller, &request, &holders).await? {
            DeregistrationOutcome::Removed | DeregistrationOutcome::NotRegistered => Ok(()),
            DeregistrationOutcome::Rejected(reason) => Err(NamingError::NotOwner(reason)),
        }
    }

    /// The leases of the gRPC connections that registered an instance before the connection with the lease `current`
    /// did. A later registration belongs to a successor at the same address, so the client cannot have abandoned it.
    pub(crate) async fn earlier_connections(
        &self,
        caller: &Caller,
        service: &ServiceId,
        instance: &Instance,
        client: ClientFingerprint,
        current: Option<LeaseId>,
    ) -> Result<BTreeSet<LeaseId>, NamingError> {
        let leases = current.into_iter().collect();
        let request = self.deregistration(caller, service, instance, Requester::NacosConnection { client, leases });
        if request.expected_keys.is_empty() {
            let holders = self.catalog.find_holders(caller, &request).await?;
            return Ok(holders.iter().filter_map(Holder::nacos_connection).collect());
        }
        let member = self.catalog.member();
        let own_keys = request.expected_keys.iter();
        Ok(own_keys.flat_map(|own| member.earlier_leases(own)).collect())
    }

    /// What the connection with this lease has registered for a service.
    pub(crate) fn published_keys(&self, service: &ServiceId, lease: LeaseId) -> Vec<RegistrationKey> {
        let member = self.catalog.member();
        let mut keys = member.read_instances(|state| state.registration_keys_in(lease, service.directory()));
        keys.retain(|key| registration::belongs_to(service, key));
        keys
    }

    fn deregistration<'r>(
        &self,
        caller: &Caller,
        service: &'r ServiceId,
        instance: &'r Instance,
        requester: Requester,
    ) -> Deregistration<'r> {
        let expected_keys: Vec<RegistrationKey> = match &requester {
            // As in Nacos, a connection withdraws its whole batch, whichever of its instances the request names.
            Requester::NacosConnection { leases, .. } => leases
                .iter()
                .flat_map(|lease| self.published_keys(service, *lease))
                .collect(),
            Requester::NacosHttp => self.find(caller, service, instance).into_iter().collect(),
            // At a minority, the key of a persistent instance could belong to the lease of an HTTP client.
            _ => Vec::new(),
        };
        Deregistration {
            ends_lease: requester == Requester::NacosHttp,
            requester,
            directory: service.directory(),
            target: DeregistrationTarget::At {
                address: instance.address(),
                interface: service.key(),
            },
            expected_keys,
        }
    }
}
