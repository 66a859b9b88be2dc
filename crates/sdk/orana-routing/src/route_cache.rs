//! Caches routing results for one version of the provider list. The key holds the call attributes that
//! the routers use.

use std::sync::Arc;

use ahash::{HashMap, HashMapExt};
use arc_swap::ArcSwap;

use crate::call::RoutingCall;
use crate::endpoint_list::EndpointList;
use crate::route_result::RouteResult;
use crate::router::{RouteReport, RouterChain};

/// Maximum number of cached results. When it is reached, the cache is emptied. Keys can contain text
/// from clients, such as a tag or the method name of a generic call.
const MAX_RESULTS: usize = 1024;

/// Maximum size of all cached results, in list indices of 4 bytes.
const MAX_ENTRIES: usize = 4 << 20;

/// Maximum length of a cached key, in bytes. Calls with longer attributes are routed each time.
const MAX_KEY_BYTES: usize = 4 << 10;

/// A router chain with its cached results.
#[derive(Default)]
pub(crate) struct RouteCache {
    routers: Arc<RouterChain>,
    cached: ArcSwap<CachedRoutes>,
}

#[derive(Clone, Default)]
struct CachedRoutes {
    /// Keys are reference counted, because each insertion copies the map.
    by_key: HashMap<Arc<[u8]>, Arc<RouteResult>>,
    entry_count: usize,
}

impl RouteCache {
    /// Creates an empty cache for a router chain.
    pub(crate) fn new(routers: Arc<RouterChain>) -> RouteCache {
        RouteCache {
            routers,
            cached: ArcSwap::default(),
        }
    }

    pub(crate) fn routers(&self) -> &Arc<RouterChain> {
        &self.routers
    }

    /// Returns where `call` may go. `list` must be the list that this cache was created for.
    pub(crate) fn route(&self, list: &EndpointList, call: &RoutingCall<'_>) -> Arc<RouteResult> {
        let key = self.routers.route_key(list, call);
        let Some(key) = key.cache_key() else {
            return Arc::new(self.routers.route(list, call, &mut RouteReport::disabled()).0);
        };
        if let Some(result) = self.cached.load().by_key.get(key) {
            return Arc::clone(result);
        }
        let (result, cacheable) = self.routers.route(list, call, &mut RouteReport::disabled());
        let result = Arc::new(result);
        if cacheable && key.len() <= MAX_KEY_BYTES {
            self.insert(key, &result);
        }
        result
    }

    fn insert(&self, key: &[u8], result: &Arc<RouteResult>) {
        self.cached.rcu(|current| {
            let mut routes = CachedRoutes::clone(current);
            if routes.by_key.len() >= MAX_RESULTS || routes.entry_count + result.entry_count() > MAX_ENTRIES {
                routes = CachedRoutes {
                    by_key: HashMap::new(),
                    entry_count: 0,
                };
            }
            if routes.by_key.insert(key.into(), Arc::clone(result)).is_none() {
                routes.entry_count += result.entry_count();
            }
            routes
        });
    }
}
