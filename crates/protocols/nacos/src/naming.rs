//! The naming service of Nacos clients: translates their instances to registrations of the catalog, and its
//! listings to their lists. Clients reach it over HTTP and over gRPC. It does not know either of them.

mod beat;
mod deregistration;
mod encoded_list;
mod error;
mod names;
mod publication;
mod query;
mod registration;
mod service_list;
mod shared_builds;

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use orana_access::Caller;
use orana_catalog::{Author, Catalog, CatalogError, NewRegistration, ServiceId};
use orana_core::Category;
use orana_state::{ClientProtocol, LeaseId, RegistrationKey};
use orana_wire::nacos::{Instance, ServiceName};

use names::group_or_default;
use registration::InstanceLifetime;
use shared_builds::SharedBuilds;

pub(crate) use beat::HeartbeatSchedule;
pub use beat::heartbeat_interval;
pub(crate) use encoded_list::EncodedList;
pub(crate) use error::NamingError;
pub(crate) use names::{check_group, namespace_id, service_id};
pub(crate) use publication::PublishedInstance;
pub(crate) use query::NamingSubscription;
pub use registration::imported_registration;
pub(crate) use service_list::{InstanceFilter, NameStyle, NamedInstance, instance_id};

/// The service. One for all clients of this member.
pub(crate) struct NamingService {
    catalog: Arc<Catalog>,
    large_lists: SharedBuilds<Result<EncodedList, NamingError>>,
}

/// What is known about the earlier registrations and deregistrations of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EarlierWrites {
    /// All have succeeded, so the state shows whether a registration only repeats one of them.
    Settled,
    /// One is still running or has failed, and may yet take effect.
    Unknown,
}

/// One page of a list of services.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ServicePage {
    /// Number of services on all pages.
    pub(crate) count: usize,
    /// Names without the group, in their order.
    pub(crate) names: Vec<String>,
}

impl NamingService {
    pub(crate) fn new(catalog: Arc<Catalog>) -> Arc<NamingService> {
        Arc::new(NamingService {
            catalog,
            large_lists: SharedBuilds::default(),
        })
    }

    /// Registers one instance, or replaces its registration. An ephemeral one lives as long as its client
    /// sends beats. For instances without a connection: those of HTTP clients, and persistent ones.
    pub(crate) async fn register(
        &self,
        caller: &Caller,
        service: &ServiceId,
        instance: Instance,
    ) -> Result<(), NamingError> {
        let lifetime = if instance.ephemeral {
            InstanceLifetime::Beats
        } else {
            InstanceLifetime::Persistent
        };
        // The name of a Dubbo provider contains its metadata, which may have changed.
        let previous = service.key().and_then(|_| self.find(caller, service, &instance));
        if instance.ephemeral && previous.as_ref().is_some_and(|key| self.is_persistent(key)) {
            return Err(CatalogError::replaces_persistent(&service.directory().path).into());
        }
        let registration = registration::registration(service, instance, lifetime)?;
        let previous = previous.filter(|previous| *previous != registration.key);
        self.catalog.register(caller, registration).await?;
        if let Some(key) = previous {
            self.catalog.deregister(Author::Client(caller), key, true).await?;
        }
        Ok(())
    }

    fn is_persistent(&self, key: &RegistrationKey) -> bool {
        let member = self.catalog.member();
        member.read_instances(|state| state.registration(key).is_some_and(|stored| stored.lease.is_none()))
    }

    /// The key that [`NamingService::register`] has given to an instance, or would give to a plain one.
    fn find(&self, caller: &Caller, service: &ServiceId, wanted: &Instance) -> Option<RegistrationKey> {
        if service.key().is_none() {
            // A heartbeat has no metadata that would identify a Dubbo application.
            if wanted.address().url_host() != wanted.ip {
                let key = registration::key(service, &registration::dubbo_application_name(wanted), None);
                if self
                    .catalog
                    .member()
                    .read_instances(|state| state.registration(&key).is_some())
                {
                    return Some(key);
                }
            }
            return Some(registration::key(service, &registration::instance_name(wanted), None));
        }
        let listing = self.catalog.listing(caller, service.directory()).ok()?;
        let instances = listing.instances_of(service.key()).iter();
        let address = wanted.address();
        let at_address = instances.filter(|one| one.address == address);
        let mut registrations = at_address.flat_map(|instance| &instance.registrations);
        let own = registrations.find(|one| one.protocol == Some(ClientProtocol::Nacos) && one.client.is_none())?;
        own.key(service.directory())
    }

    /// Replaces the instances that a connection has registered for a service; an empty list removes them. The
    /// caller grants one lease per connection, renews it while the connection lives, and revokes it when the
    /// connection closes. Returns the leases of the other connections that have registered the same instances.
    ///
    /// A single registration of a gRPC client is a list with one instance, because Nacos keeps one
    /// registration per connection and service.
    pub(crate) async fn publish(
        &self,
        caller: &Caller,
        service: &ServiceId,
        instances: &[Instance],
        lease: LeaseId,
        earlier_writes: EarlierWrites,
    ) -> Result<Vec<LeaseId>, NamingError> {
        let translate = |instance| registration::registration(service, instance, InstanceLifetime::Connection(lease));
        let registrations: Vec<NewRegistration> = instances.iter().cloned().map(translate).collect::<Result<_, _>>()?;
        let keys: BTreeSet<RegistrationKey> = registrations.iter().map(|one| one.key.clone()).collect();
        let mut previous = self.published_keys(service, lease);
        previous.retain(|key| !keys.contains(key));
        let register = |registration| async move {
            match earlier_writes {
                EarlierWrites::Settled => self.catalog.register_unless_stored(caller, registration).await,
                EarlierWrites::Unknown => self.catalog.register(caller, registration).await,
            }
        };
        for registered in join_all(registrations.into_iter().map(register)).await {
            registered?;
        }
        let remove = |key| self.catalog.deregister(Author::Client(caller), key, false);
        for removed in join_all(previous.into_iter().map(remove)).await {
            removed?;
        }
        let alike = keys.iter().flat_map(|key| self.catalog.registrations_like(key));
        Ok(alike
            .filter_map(|key| key.client)
            .filter(|other| *other != lease)
            .collect())
    }

    /// All instances of a service, also disabled ones.
    pub(crate) fn instances(&self, caller: &Caller, service: &ServiceId) -> Result<Vec<NamedInstance>, NamingError> {
        let listing = self.catalog.listing(caller, service.directory())?;
        Ok(service_list::instances(service, &listing))
    }

    /// One page of the names of the services in a group, without the group. `page` counts from 1; page 0 is
    /// the first one, too. A page after the last one is empty.
    pub(crate) async fn services(
        &self,
        caller: &Caller,
        namespace: &str,
        group: &str,
        page: u64,
        size: u64,
    ) -> Result<ServicePage, NamingError> {
        let mut services = self.visible_services(caller, namespace).await?;
        services.retain(|service| *service.group == *group_or_default(group));
        Ok(ServicePage::select(
            services.iter().map(|service| service.name.to_string()),
            page,
            size,
        ))
    }

    /// The part of [`NamingService::unrestricted_services`] that the caller's scopes include.
    pub(crate) async fn visible_services(
        &self,
        caller: &Caller,
        namespace: &str,
    ) -> Result<Vec<ServiceId>, NamingError> {
        let mut services = self.unrestricted_services(namespace).await?;
        services.retain(|service| caller.sees(&service.directory().namespace, &service.directory().path));
        Ok(services)
    }

    /// The services that have instances or settings, sorted by group and name. The consumers of an interface are
    /// a service of their own for Nacos clients.
    pub(crate) async fn unrestricted_services(&self, namespace: &str) -> Result<Vec<ServiceId>, NamingError> {
        let Ok(namespace) = namespace_id(namespace) else {
            return Ok(Vec::new());
        };
        let listing = self.catalog.blocking(move |catalog| {
            let view = catalog.unrestricted_view_blocking();
            let mut ids = Vec::new();
            for service in view.services().filter(|service| service.id.namespace == namespace) {
                let id = &service.id;
                if !service_id(&namespace, &id.group, &id.name).is_ok_and(|named| named == *id) {
                    continue;
                }
                if !service.instances.is_empty() || service.has_settings {
                    ids.push(id.clone());
                }
                // A consumer is listed under the name that it has registered, which can contain wildcards.
                for group in &service.consumer_groups {
                    if group.instances.iter().any(is_of_nacos_client) {
                        let key = group.selector.as_key();
                        let name = ServiceName::new(Category::Consumers, key.interface(), key.version(), key.group());
                        ids.push(ServiceId::new(&namespace, &id.group, &name.to_string()));
                    }
                }
            }
            ids.sort_unstable();
            ids.dedup();
            ids
        });
        Ok(listing.await?)
    }
}

fn is_of_nacos_client(instance: &orana_catalog::Instance) -> bool {
    let mut registrations = instance.registrations.iter();
    registrations.any(|registration| registration.protocol == Some(ClientProtocol::Nacos))
}

impl ServicePage {
    /// `page` counts from 1. Wide numbers, because clients ask for pages of 2^31 - 1.
    fn select(names: impl ExactSizeIterator<Item = String>, page: u64, size: u64) -> ServicePage {
        let start = page.saturating_sub(1).saturating_mul(size);
        let [start, size] = [start, size].map(|number| usize::try_from(number).unwrap_or(usize::MAX));
        ServicePage {
            count: names.len(),
            names: names.skip(start).take(size).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_page_has_a_response() {
        let page = |page, size| {
            let names = ["a", "b", "c"].map(str::to_owned);
            let page = ServicePage::select(names.into_iter(), page, size);
            (page.count, page.names.concat())
        };
        assert_eq!(page(1, 2), (3, "ab".into()));
        assert_eq!(page(2, 2), (3, "c".into()));
        assert_eq!(page(0, u64::from(u32::MAX)), (3, "abc".into()));
        assert_eq!(page(u64::MAX, u64::MAX), (3, String::new()));
    }
}
