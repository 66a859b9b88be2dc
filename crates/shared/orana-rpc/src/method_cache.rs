//! Caches the constant parts of the calls of one service at one provider, for each method.

use std::sync::Arc;

use orana_core::{ServiceMethod, ServiceUrl};
use parking_lot::RwLock;

/// Maximum number of cached methods per provider.
const MAX_METHODS: usize = 128;

/// The constant parts of the calls of one method, in one protocol.
pub(crate) trait PreparedCall {
    /// Prepares `method` for the provider at `url`, with the settings of the method `called`. They differ in
    /// a generic call.
    fn prepare(method: &ServiceMethod, called: &str, url: &ServiceUrl) -> Self;
}

/// The cache for one service at one provider.
#[derive(Debug)]
pub(crate) struct MethodCache<P> {
    url: ServiceUrl,
    known: RwLock<Vec<CachedMethod<P>>>,
}

#[derive(Debug)]
struct CachedMethod<P> {
    method: Arc<ServiceMethod>,
    called: Box<str>,
    prepared: Arc<P>,
}

/// The names under which a provider offers a service.
pub(crate) struct ProviderTarget<'a> {
    pub(crate) interface: &'a str,
    pub(crate) path: &'a str,
    pub(crate) group: Option<&'a str>,
    pub(crate) version: Option<&'a str>,
}

impl<P: PreparedCall> MethodCache<P> {
    /// Creates an empty cache for the provider at `url`.
    pub(crate) fn new(url: &ServiceUrl) -> MethodCache<P> {
        MethodCache {
            url: url.clone(),
            known: RwLock::default(),
        }
    }

    /// The URL of the provider.
    pub(crate) fn url(&self) -> &ServiceUrl {
        &self.url
    }

    /// Returns the prepared `method` with the settings of the method `called`.
    pub(crate) fn get_or_prepare(&self, method: &Arc<ServiceMethod>, called: &str) -> Arc<P> {
        let known = self.known.read();
        let same = known
            .iter()
            .find(|cached| Arc::ptr_eq(&cached.method, method) && *cached.called == *called);
        // Some callers create a new method for every call.
        let found = same.or_else(|| {
            known
                .iter()
                .find(|cached| *cached.called == *called && *cached.method == **method)
        });
        if let Some(cached) = found {
            return Arc::clone(&cached.prepared);
        }
        drop(known);
        let prepared = Arc::new(P::prepare(method, called, &self.url));
        let mut known = self.known.write();
        if known.len() >= MAX_METHODS {
            // Remove the oldest entry.
            known.remove(0);
        }
        known.push(CachedMethod {
            method: Arc::clone(method),
            called: called.into(),
            prepared: Arc::clone(&prepared),
        });
        prepared
    }
}

impl<'a> ProviderTarget<'a> {
    /// Group and version of the consumer can be patterns, those of the provider are concrete.
    pub(crate) fn new(method: &'a ServiceMethod, url: &'a ServiceUrl) -> ProviderTarget<'a> {
        let interface = match method.service.interface() {
            "" => url.interface().unwrap_or_default(),
            interface => interface,
        };
        let concrete = |key, requested: Option<&'a str>| {
            let value = url.parameter(key).or(requested);
            value.filter(|text| !matches!(*text, "" | "*"))
        };
        ProviderTarget {
            interface,
            path: url.path().filter(|path| !path.is_empty()).unwrap_or(interface),
            group: concrete("group", method.service.group()),
            version: concrete("version", method.service.version()),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceKey;

    use super::*;

    impl PreparedCall for String {
        fn prepare(method: &ServiceMethod, called: &str, _: &ServiceUrl) -> String {
            format!("{} {called}", method.name)
        }
    }

    #[test]
    fn equal_methods_are_cached_once() {
        let url = ServiceUrl::parse("dubbo://127.0.0.1:1/demo.Hi").unwrap();
        let methods = MethodCache::<String>::new(&url);
        let method = |name| Arc::new(ServiceMethod::new(ServiceKey::parse("demo.Hi"), name, ""));
        let typed = method("hear");
        let first = methods.get_or_prepare(&typed, "hear");
        for _ in 0..1000 {
            assert_eq!(*methods.get_or_prepare(&method("$invoke"), "say"), "$invoke say");
            methods.get_or_prepare(&method("$invoke"), "hear");
        }
        assert_eq!(methods.known.read().len(), 3);
        assert!(Arc::ptr_eq(&methods.get_or_prepare(&typed, "hear"), &first));
    }
}
