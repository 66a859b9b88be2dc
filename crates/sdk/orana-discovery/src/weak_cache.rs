//! A weak cache: one shared instance per address, dropped with its last user.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use orana_core::ServiceUrl;
use parking_lot::Mutex;

/// Instances by the key of their address.
pub(crate) struct WeakCache<T>(Mutex<HashMap<String, Weak<T>>>);

/// An instance that can be closed while references to it still exist.
pub(crate) trait IsOpen {
    /// Whether it still accepts requests.
    fn is_open(&self) -> bool;
}

impl<T: IsOpen> WeakCache<T> {
    /// Returns the open instance for the address of `url`, or creates one.
    pub(crate) fn get_or_create<E>(
        &self,
        url: &ServiceUrl,
        make: impl FnOnce() -> Result<Arc<T>, E>,
    ) -> Result<Arc<T>, E> {
        let key = cache_key(url);
        let mut instances = self.0.lock();
        if let Some(instance) = instances
            .get(&key)
            .and_then(Weak::upgrade)
            .filter(|instance| instance.is_open())
        {
            return Ok(instance);
        }
        instances.retain(|_, instance| instance.strong_count() > 0);
        let new = make()?;
        instances.insert(key, Arc::downgrade(&new));
        Ok(new)
    }

    /// The open instance for the address of `url`, if there is one.
    pub(crate) fn find(&self, url: &ServiceUrl) -> Option<Arc<T>> {
        let instance = self.0.lock().get(&cache_key(url)).and_then(Weak::upgrade);
        instance.filter(|instance| instance.is_open())
    }

    /// All instances in use.
    pub(crate) fn in_use(&self) -> Vec<Arc<T>> {
        self.0.lock().values().filter_map(Weak::upgrade).collect()
    }
}

impl<T> Default for WeakCache<T> {
    fn default() -> WeakCache<T> {
        WeakCache(Mutex::default())
    }
}

/// The parts of a URL that identify an instance: scheme, credentials, hosts, scope, and the address that it reports.
fn cache_key(url: &ServiceUrl) -> String {
    let mut address = url.edit().path("").clear_parameters();
    for key in ["backup", "client-address", "group", "namespace", "root"] {
        if let Some(value) = url.parameter(key) {
            address = address.set(key, value);
        }
    }
    address.build().full_text()
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;

    struct Instance(bool);

    impl IsOpen for Instance {
        fn is_open(&self) -> bool {
            self.0
        }
    }

    fn get(cache: &WeakCache<Instance>, url: &str, open: bool) -> Arc<Instance> {
        let made: Result<_, Infallible> =
            cache.get_or_create(&ServiceUrl::parse(url).unwrap(), || Ok(Arc::new(Instance(open))));
        made.unwrap()
    }

    #[test]
    fn an_address_has_one_instance_while_it_is_open_and_in_use() {
        let cache = WeakCache::default();
        let first = get(&cache, "zookeeper://h:1?group=a&check=false", true);
        assert!(Arc::ptr_eq(&first, &get(&cache, "zookeeper://h:1?group=a", true)));
        for other in [
            "zookeeper://h:1?group=b",
            "zookeeper://u:p@h:1?group=a",
            "nacos://h:1?group=a",
        ] {
            assert!(!Arc::ptr_eq(&first, &get(&cache, other, true)), "{other}");
        }
        assert_eq!(cache.in_use().len(), 1);
        let found = |url| cache.find(&ServiceUrl::parse(url).unwrap());
        assert!(found("zookeeper://h:1?group=a").is_some_and(|instance| Arc::ptr_eq(&instance, &first)));
        assert!(found("zookeeper://h:1?group=b").is_none());
        drop(first);
        assert!(cache.in_use().is_empty());
    }

    #[test]
    fn a_closed_instance_is_replaced() {
        let cache = WeakCache::default();
        let ended = get(&cache, "zookeeper://h:1", false);
        assert!(!Arc::ptr_eq(&ended, &get(&cache, "zookeeper://h:1", true)));
    }
}
