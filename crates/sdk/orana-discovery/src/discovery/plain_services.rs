//! Plain services, such as HTTP servers: live lists of their instances, and registrations. Both go through a [`Registry`],
//! so they have the failback, the cache file and the empty-list protection of Dubbo services.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, join_all, ready, try_join_all};
use futures_util::stream::{FuturesUnordered, StreamExt, select_all};
use orana_core::ServiceUrl;
use tokio::sync::watch;
use tokio::time::sleep;

use super::instance_store::newest_values;
use super::plain_backend::{self, PlainBackend};
use super::product::{check_plain, plain_schemes};
use super::service_instance::ServiceInstance;
use crate::backend::RegistryBackends;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::notification::Freshness;
use crate::registration::Registration;
use crate::registry::Registry;
use crate::registry_factory::RegistryFactory;
use crate::subscription::Subscription;

/// How long a watch with `check=false` and no cached list waits for a slow registry. A call is usually waiting for it.
const FIRST_LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a registration waits for the other registries after the first one has confirmed it.
const OTHER_REGISTRIES_TIMEOUT: Duration = Duration::from_secs(1);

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
    /// Follows the instances of a service in all registries, whether it exists or not. The watch ends with the last receiver.
    ///
    /// # Errors
    /// All registries fail as in [`Registry::subscribe`], or none of the products has plain services.
    pub async fn watch(
        &self,
        registries: &[ServiceUrl],
        service: &str,
    ) -> Result<watch::Receiver<KnownInstances>, RegistryError> {
        let subscribed = self.subscribe(registries, service).await;
        let sources = subscribed.map_err(|error| error.with_path(service))?;
        let mut changes = select_all(sources.iter().flat_map(|(registry, subscription)| {
            let lists = newest_values(subscription.notifications.clone()).map(drop);
            let statuses = newest_values(registry.connection_status()).map(drop);
            [lists.boxed(), statuses.boxed()]
        }));
        let (sender, receiver) = watch::channel(KnownInstances::of(&sources));
        tokio::spawn(async move {
            loop {
                let known = tokio::select! {
                    Some(()) = changes.next() => KnownInstances::of(&sources),
                    () = sender.closed() => return,
                };
                if *sender.borrow() != known {
                    sender.send_replace(known);
                }
            }
        });
        Ok(receiver)
    }

    /// Subscribes in each registry, and waits until one of them has a list.
    async fn subscribe(
        &self,
        addresses: &[ServiceUrl],
        service: &str,
    ) -> Result<Vec<(Registry, Subscription)>, RegistryError> {
        let supported = Vec::from_iter(addresses.iter().filter(|address| check_plain(address).is_ok()));
        if supported.is_empty() {
            addresses.iter().try_for_each(check_plain)?;
        }
        // The check below applies to all registries together.
        let subscriber = &plain_backend::subscriber_url(service)
            .edit()
            .set("check", false)
            .build();
        let subscribing = try_join_all(supported.into_iter().map(|address| async move {
            let registry = self.registries.get(address)?;
            let subscription = registry.subscribe(subscriber).await?;
            Ok::<_, RegistryError>((registry, subscription))
        }));
        let sources = subscribing.await?;
        Subscription::check_any_allowed(sources.iter().map(|(_, subscription)| subscription))?;
        if !KnownInstances::of(&sources).is_known {
            wait_for_any_list(&sources, subscriber).await?;
        }
        Ok(sources)
    }

    /// Registers an instance in each registry, and keeps it registered.
    ///
    /// # Errors
    /// All registries fail as in [`Registry::register`], or a product has no plain services.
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
            let registration = registry.register_in_background(&url)?;
            registrations.push((registry, registration));
        }
        let registered = wait_for_any_registration(&registrations).await;
        registered.map_err(|error| error.with_path(instance.address()))?;
        Ok(InstanceRegistration { registrations })
    }

    /// The registries of all watches and registrations.
    pub fn registries(&self) -> &RegistryFactory {
        &self.registries
    }
}

/// Fails if no registry responds, and one of them has `check`.
async fn wait_for_any_list(sources: &[(Registry, Subscription)], subscriber: &ServiceUrl) -> Result<(), RegistryError> {
    let mut answers = FuturesUnordered::new();
    for (registry, _) in sources {
        answers.push(async move { (registry, registry.wait_for_answer(subscriber, FIRST_LIST_TIMEOUT).await) });
    }
    let mut outcome = Ok(());
    while let Some((registry, answer)) = answers.next().await {
        match answer {
            Ok(()) => return Ok(()),
            Err(_) if registry.settings().check => outcome = outcome.and(answer),
            Err(_) => {}
        }
    }
    outcome
}

/// Fails if no registry confirms its registration, and one of them has `check`.
async fn wait_for_any_registration(registrations: &[(Registry, Registration)]) -> Result<(), RegistryError> {
    let any_confirmed =
        || FuturesUnordered::from_iter(registrations.iter().map(|(_, one)| one.wait_registered())).any(ready);
    // These only report the outcome. The registrations in the background stay, whatever it is.
    let attempts = join_all(registrations.iter().map(|(registry, one)| registry.register(one.url())));
    let others_are_late = async {
        any_confirmed().await;
        sleep(OTHER_REGISTRIES_TIMEOUT).await;
    };
    let outcomes = tokio::select! {
        outcomes = attempts => outcomes,
        () = others_are_late => return Ok(()),
    };
    match any_confirmed().now_or_never() {
        Some(true) => Ok(()),
        _ => outcomes.into_iter().try_for_each(|outcome| outcome.map(drop)),
    }
}

impl KnownInstances {
    /// Merges the lists. For an address in several of them, the first registry wins. The last list of an unreachable
    /// registry misses drains, so it counts only if no other one has an instance.
    fn of(sources: &[(Registry, Subscription)]) -> KnownInstances {
        let lists = Vec::from_iter(sources.iter().map(|(registry, subscription)| {
            let list = subscription.current();
            let is_live = list.freshness == Freshness::Fresh && registry.connection_status().borrow().is_connected();
            (list, is_live)
        }));
        let has_live_instance = lists
            .iter()
            .any(|(list, is_live)| *is_live && list.urls().next().is_some());
        let (mut records, mut seen) = (Vec::new(), HashSet::new());
        for (list, _) in lists.iter().filter(|(_, is_live)| *is_live || !has_live_instance) {
            let new = list.urls().filter(|url| !seen.contains(&(url.host(), url.port())));
            records.extend(new.filter_map(plain_backend::from_url));
            seen.extend(list.urls().map(|url| (url.host(), url.port())));
        }
        // ZooKeeper's list is ordered by the names of its nodes, which Spring Cloud chooses at random.
        records.sort_by(|one, other| (&one.host, one.port).cmp(&(&other.host, other.port)));
        let instances = records.into_iter().map(Arc::new).map(ServiceInstance::from_record);
        KnownInstances {
            instances: instances.collect(),
            is_known: lists.iter().any(|(list, _)| list.freshness != Freshness::NotReady),
        }
    }
}

impl InstanceRegistration {
    /// Removes the instance and waits for the end of its sessions. In an unreachable registry it expires.
    pub async fn unregister(self) {
        let ends = self.registrations.iter().map(|(registry, _)| registry.close());
        join_all(ends).await;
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
