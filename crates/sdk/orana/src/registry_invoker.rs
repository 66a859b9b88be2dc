//! The invoker for one registry, for several merged registries, or for fixed provider addresses.

use std::sync::Arc;

use orana_core::{Invoker, ServiceUrl};
use orana_discovery::config_center::ConfigCenter;
use orana_discovery::{Registry, Subscription};
use orana_routing::cluster::{
    MockClusterInvoker, MultiRegistryInvoker, RegistryReference, RegistrySelector, select_by_preference, select_by_zone,
};
use orana_routing::{ClusterInvoker, Directory};
use tokio_util::task::AbortOnDropHandle;

use crate::mock::ValueMocks;
use crate::registry_mode::RegistryMode;

/// The cluster invoker of one registry, with everything that keeps its provider list up to date.
pub(crate) struct RegistryInvoker {
    /// The URL of the registry, of the first one if several are merged. `None` for fixed provider
    /// addresses.
    pub(crate) registry_url: Option<ServiceUrl>,
    pub(crate) invoker: Arc<ClusterInvoker>,
    pub(crate) registries: Vec<Registry>,
    pub(crate) subscriptions: Vec<Subscription>,
    /// Updates the provider list and the rules.
    pub(crate) _updater: Option<AbortOnDropHandle<()>>,
    pub(crate) _config_center: Option<ConfigCenter>,
}

impl RegistryInvoker {
    /// Describes the entries of the registries that cannot be used, such as instances with an unknown
    /// revision.
    pub(crate) fn skipped_entries(&self) -> Vec<String> {
        let services = self
            .subscriptions
            .iter()
            .flat_map(|subscription| subscription.current().services.clone());
        let describe = |count, first| format!("skipped entries of the registry: {count}; {first}");
        services
            .filter_map(|lists| Some(describe(lists.skipped.count, lists.skipped.first.clone()?)))
            .collect()
    }

    pub(crate) fn directory(&self) -> &Arc<Directory> {
        self.invoker.directory()
    }

    /// A function that returns whether the provider list is up to date: a registry is connected, or
    /// there is none.
    pub(crate) fn reachability(&self) -> impl Fn() -> bool + Send + Sync + use<> {
        let links: Vec<_> = self.registries.iter().map(Registry::connection_status).collect();
        move || links.is_empty() || links.iter().any(|link| link.borrow().is_connected())
    }
}

/// Combines the invokers of all registries into one, with mocks in front.
pub(crate) fn combine(
    consumer: &ServiceUrl,
    registry_invokers: &[RegistryInvoker],
    mode: RegistryMode,
    mocks: &ValueMocks,
) -> Arc<dyn Invoker> {
    let next: Arc<dyn Invoker> = match (registry_invokers, mode) {
        ([registry_invoker], _) => Arc::clone(&registry_invoker.invoker) as _,
        (registry_invokers, mode) => {
            let references = registry_invokers.iter().map(|registry_invoker| RegistryReference {
                registry: registry_invoker.registry_url.as_ref().unwrap_or(consumer).clone(),
                invoker: Arc::clone(&registry_invoker.invoker) as _,
                is_reachable: Box::new(registry_invoker.reachability()),
                has_providers: {
                    let directory = Arc::clone(registry_invoker.directory());
                    Box::new(move || directory.has_providers())
                },
            });
            let select: RegistrySelector = match mode {
                RegistryMode::Prefer => select_by_preference,
                RegistryMode::ZoneAware | RegistryMode::Merge => select_by_zone,
            };
            Arc::new(MultiRegistryInvoker::new(
                consumer.clone(),
                references.collect(),
                select,
            ))
        }
    };
    let directories: Vec<_> = registry_invokers
        .iter()
        .map(|registry_invoker| Arc::downgrade(registry_invoker.directory()))
        .collect();
    let own = consumer.clone();
    // The consumer's URL with the overrides of the first registry applied.
    let now = move || {
        let mut lists = directories.iter().filter_map(|directory| directory.upgrade());
        lists
            .next()
            .map_or_else(|| own.clone(), |directory| directory.configured_consumer())
    };
    Arc::new(MockClusterInvoker::new(next, now, Arc::new(mocks.clone())))
}
