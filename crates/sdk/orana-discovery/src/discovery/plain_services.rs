//! Plain services, such as HTTP servers: live lists of their instances, and registrations. Both go through a [`Registry`],
//! so they have the failback, the cache file and the empty-list protection of Dubbo services.

use std::sync::Arc;

use orana_core::ServiceUrl;
use tokio::sync::watch;

use super::plain_backend::{self, PlainBackend};
use super::product::{check_plain, plain_schemes};
use super::service_instance::ServiceInstance;
use crate::backend::RegistryBackends;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::notification::{Freshness, Notification};
use crate::registration::Registration;
use crate::registry::Registry;
use crate::registry_factory::RegistryFactory;

/// Watches and registers instances. The watches of one registry share a connection.
pub struct PlainServices {
    registries: RegistryFactory,
}

/// The instances of a service that can be called.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KnownInstances {
    /// Ordered by address.
    pub instances: Arc<[ServiceInstance]>,
    /// False while neither the registry nor the cache file has provided a list.
    pub is_known: bool,
}

/// Keeps an instance registered until it is dropped.
#[must_use = "the instance is unregistered when this is dropped"]
pub struct InstanceRegistration {
    registrations: Vec<(Registry, Registration)>,
}

impl Default for PlainServices {
    fn default() -> PlainServices {
        let add = |backends: RegistryBackends, scheme| backends.with(scheme, PlainBackend::connect);
        PlainServices {
            registries: RegistryFactory::new(plain_schemes().fold(RegistryBackends::from_entries(&[]), add)),
        }
    }
}

impl PlainServices {
    /// Follows the instances of a service, whether it exists or not. The watch ends with the last receiver.
    ///
    /// # Errors
    /// As [`Registry::subscribe`], or the product has no plain services.
    pub async fn watch(
        &self,
        registry: &ServiceUrl,
        service: &str,
    ) -> Result<watch::Receiver<KnownInstances>, RegistryError> {
        check_plain(registry)?;
        let subscriber = plain_backend::subscriber_url(service);
        let subscribed = self.registries.get(registry)?.subscribe(&subscriber).await;
        let mut subscription = subscribed.map_err(|error| error.with_path(service))?;
        let (sender, receiver) = watch::channel(KnownInstances::of(&subscription.current()));
        tokio::spawn(async move {
            loop {
                let known = tokio::select! {
                    Some(notification) = subscription.changed() => KnownInstances::of(&notification),
                    () = sender.closed() => return,
                };
                if *sender.borrow() != known {
                    sender.send_replace(known);
                }
            }
        });
        Ok(receiver)
    }

    /// Registers an instance in each registry, and keeps it registered.
    ///
    /// # Errors
    /// As [`Registry::register`], or a product has no plain services.
    pub async fn register(
        &self,
        registries: &[ServiceUrl],
        instance: &ServiceInstance,
    ) -> Result<InstanceRegistration, RegistryError> {
        let mut registrations = Vec::new();
        for address in registries {
            check_plain(address)?;
            let invalid = |reason| RegistryError::new(RegistryErrorKind::Invalid, address.address(), reason);
            let url = plain_backend::to_url(&*instance.to_record().map_err(invalid)?);
            // Nacos keeps one instance of a service per connection.
            let registry = self.registries.create_unshared(address)?;
            let registered = registry.register(&url).await;
            registrations.push((
                registry,
                registered.map_err(|error| error.with_path(instance.address()))?,
            ));
        }
        Ok(InstanceRegistration { registrations })
    }

    /// The registries of all watches and registrations.
    pub fn registries(&self) -> &RegistryFactory {
        &self.registries
    }
}

impl KnownInstances {
    fn of(notification: &Notification) -> KnownInstances {
        let mut records = Vec::from_iter(notification.urls().filter_map(plain_backend::from_url));
        // ZooKeeper's list is ordered by the names of its nodes, which Spring Cloud chooses at random.
        records.sort_by(|one, other| (&one.host, one.port).cmp(&(&other.host, other.port)));
        let instances = records.into_iter().map(Arc::new).map(ServiceInstance::from_record);
        KnownInstances {
            instances: instances.collect(),
            is_known: notification.freshness != Freshness::NotReady,
        }
    }
}

impl InstanceRegistration {
    /// Removes the instance and waits for the end of its sessions. In an unreachable registry it expires.
    pub async fn unregister(self) {
        let ends = self.registrations.iter().map(|(registry, _)| registry.close());
        futures_util::future::join_all(ends).await;
    }
}

impl std::fmt::Debug for InstanceRegistration {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let addresses = self.registrations.iter().map(|(registry, _)| registry.address());
        f.debug_tuple("InstanceRegistration")
            .field(&Vec::from_iter(addresses))
            .finish()
    }
}
