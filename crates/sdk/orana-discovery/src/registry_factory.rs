//! Shares one [`Registry`] per address within a program.

use std::sync::{Arc, Weak};

use orana_core::ServiceUrl;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::backend::RegistryBackends;
use crate::error::RegistryError;
use crate::registry::{Registry, RegistryHandle};
use crate::weak_cache::{IsOpen, WeakCache};

/// Creates registries and shares them by address. It holds weak references, so a registry closes with
/// its last user. Dubbo's `RegistryFactory`.
pub struct RegistryFactory {
    backends: RegistryBackends,
    cache: WeakCache<RegistryHandle>,
    /// The created registries, and whether their drivers have stopped.
    drivers: Mutex<Vec<(Weak<RegistryHandle>, watch::Receiver<bool>)>>,
}

impl RegistryFactory {
    /// A factory for these products.
    pub fn new(backends: RegistryBackends) -> RegistryFactory {
        RegistryFactory {
            backends,
            cache: WeakCache::default(),
            drivers: Mutex::default(),
        }
    }

    /// The products of this factory.
    pub fn backends(&self) -> &RegistryBackends {
        &self.backends
    }

    /// Returns the registry at the address of `url`, or creates it. Two URLs name the same registry if
    /// scheme, credentials, hosts, `group` and `namespace` are equal. All other parameters are those of
    /// the first caller.
    ///
    /// # Errors
    /// The errors of [`RegistryBuilder::build`](crate::RegistryBuilder::build).
    pub fn get(&self, url: &ServiceUrl) -> Result<Registry, RegistryError> {
        let create = || Ok(self.create_unshared(url)?.0);
        self.cache.get_or_create(url, create).map(Registry)
    }

    /// Creates a registry with a connection of its own.
    pub(crate) fn create_unshared(&self, url: &ServiceUrl) -> Result<Registry, RegistryError> {
        let registry = Registry::builder(url).backends(self.backends.clone()).build()?;
        let mut drivers = self.drivers.lock();
        // The channel closes when the registry is freed.
        drivers.retain(|(_, stopped)| stopped.has_changed().is_ok());
        drivers.push((
            Arc::downgrade(&registry.0),
            registry.0.shared.driver_stopped.subscribe(),
        ));
        Ok(registry)
    }

    /// Returns the registry at the address of `url` if it is in use.
    pub fn find(&self, url: &ServiceUrl) -> Option<Registry> {
        self.cache.find(url).map(Registry)
    }

    /// Waits until the registries that have lost their last user have saved their cache files and closed
    /// their connections. They do that in the background, which ends with the runtime.
    pub async fn wait_unused_closed(&self) {
        let drivers = self.drivers.lock().clone();
        for (handle, mut stopped) in drivers {
            if handle.strong_count() == 0 {
                let _ = stopped.wait_for(|stopped| *stopped).await;
            }
        }
    }

    /// All registries in use.
    pub fn in_use(&self) -> Vec<Registry> {
        let drivers = self.drivers.lock();
        let handles = drivers.iter().filter_map(|(handle, _)| handle.upgrade());
        handles.filter(|handle| handle.is_open()).map(Registry).collect()
    }
}

impl Default for RegistryFactory {
    /// A factory for the built-in products.
    fn default() -> RegistryFactory {
        RegistryFactory::new(RegistryBackends::built_in())
    }
}
