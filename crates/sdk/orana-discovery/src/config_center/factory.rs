//! Shares one [`ConfigCenter`] per address within a program.

use orana_core::ServiceUrl;

use super::center::ConfigCenterHandle;
use super::{ConfigBackends, ConfigCenter};
use crate::error::RegistryError;
use crate::weak_cache::WeakCache;

/// Creates config centers and shares them by address. It holds weak references, so a center
/// closes with its last user.
pub struct ConfigCenterFactory {
    backends: ConfigBackends,
    cache: WeakCache<ConfigCenterHandle>,
}

impl ConfigCenterFactory {
    /// A factory for these products.
    pub fn new(backends: ConfigBackends) -> ConfigCenterFactory {
        ConfigCenterFactory {
            backends,
            cache: WeakCache::default(),
        }
    }

    /// Returns the center at the address of `url`, or creates it. Two URLs name the same center if
    /// scheme, credentials, hosts, `group` and `namespace` are equal. All other parameters are those of
    /// the first caller.
    ///
    /// # Errors
    /// The errors of [`ConfigCenterBuilder::build`](super::ConfigCenterBuilder::build).
    pub fn get(&self, url: &ServiceUrl) -> Result<ConfigCenter, RegistryError> {
        let create = || Ok(ConfigCenter::builder(url).backends(self.backends.clone()).build()?.0);
        self.cache.get_or_create(url, create).map(ConfigCenter)
    }

    /// All centers in use.
    pub fn in_use(&self) -> Vec<ConfigCenter> {
        self.cache.in_use().into_iter().map(ConfigCenter).collect()
    }
}

impl Default for ConfigCenterFactory {
    /// A factory for the built-in products.
    fn default() -> ConfigCenterFactory {
        ConfigCenterFactory::new(ConfigBackends::built_in())
    }
}
