//! Shares the health of services among all viewers.
//!
//! An entry knows no caller: each request selects the services that its caller may see, and only then looks them up.
//! A service without its hidden applications has its own serial, so it never matches the entry of the complete one.
//! A write to a service or to its rules invalidates the entry at once. Subscribers come and go without a write, so
//! an entry also expires (see `reuse.rs`). Drains never read this cache; they ask the members for each decision.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use ahash::RandomState;
use orana_access::Caller;
use orana_catalog::{Service, ServiceId};
use orana_kernel::Blocking;
use orana_kernel::reuse::{MAX_REUSE_TIME, MIN_SHARED_ITEMS, reuse_time};
use orana_member::panic_policy::Mutex;
use orana_traffic::{RuleIndex, RuleRevisions};
use orana_transport::ApiResult;

use super::service_health::ServiceHealth;
use crate::Diagnostics;

/// The health of further services is computed for each request.
const MAX_ENTRIES: usize = 100_000;

#[derive(Default)]
pub(crate) struct HealthCache {
    entries: Mutex<HashMap<ServiceId, Arc<CachedHealth>, RandomState>>,
}

struct CachedHealth {
    health: Arc<ServiceHealth>,
    rules: Option<RuleRevisions>,
    /// When the members were asked for the subscribers.
    read_at: Instant,
}

impl CachedHealth {
    fn has_all_writes(&self, service: &Service, book: &RuleIndex) -> bool {
        self.health.service.serial == service.serial
            && self.rules == book.revisions_for(service)
            && self.health.rule_keys == book.keys_for(service)
    }
}

impl HealthCache {
    /// For each service, its health if that may still be shown.
    fn find(&self, book: &RuleIndex, services: &[Arc<Service>], now: Instant) -> Vec<Option<Arc<ServiceHealth>>> {
        let known: Vec<Option<Arc<CachedHealth>>> = {
            let entries = self.entries.lock();
            services
                .iter()
                .map(|service| entries.get(&service.id).cloned())
                .collect()
        };
        let subscribers = known.iter().flatten().map(|cached| cached.health.subscribers.len());
        let max_age = reuse_time(services.len() + subscribers.sum::<usize>());
        let reuse = |(service, cached): (&Arc<Service>, Option<Arc<CachedHealth>>)| {
            let cached = cached.filter(|cached| now.saturating_duration_since(cached.read_at) < max_age)?;
            cached.has_all_writes(service, book).then(|| cached.health.clone())
        };
        services.iter().zip(known).map(reuse).collect()
    }

    pub(super) fn insert(&self, book: &RuleIndex, health: &Arc<ServiceHealth>, read_at: Instant) {
        let cached = Arc::new(CachedHealth {
            health: health.clone(),
            rules: book.revisions_for(&health.service),
            read_at,
        });
        let id = &health.service.id;
        let mut entries = self.entries.lock();
        if entries.len() < MAX_ENTRIES || entries.contains_key(id) {
            entries.insert(id.clone(), cached);
        }
    }

    /// Frees the entries that no request can use anymore.
    pub(crate) fn prune(&self, now: Instant) {
        let mut entries = self.entries.lock();
        entries.retain(|_, cached| now < cached.read_at + MAX_REUSE_TIME);
    }
}

impl Diagnostics {
    /// The health of these services, in their order. It reflects every write, but in a large registry its
    /// subscribers can be a few seconds old.
    pub(super) async fn shared_health(
        self: &Arc<Self>,
        caller: &Caller,
        book: &Arc<RuleIndex>,
        services: Vec<Arc<Service>>,
    ) -> ApiResult<Vec<Arc<ServiceHealth>>> {
        let now = Instant::now();
        let services: Arc<[Arc<Service>]> = services.into();
        let find = || {
            let book = book.clone();
            let services = services.clone();
            self.run_job(caller, move |this, _| Ok(this.health.find(&book, &services, now)))
        };
        let found = find().await?;
        if found.iter().filter(|health| health.is_none()).count() < MIN_SHARED_ITEMS {
            return self.complete_health(caller, book, &services, found).await;
        }
        // Earlier requests may compute them while this one waits.
        let computing = async { self.complete_health(caller, book, &services, find().await?).await };
        caller.run_large_request(computing).await?
    }

    /// Computes the health of the services for which `found` has none.
    async fn complete_health(
        self: &Arc<Self>,
        caller: &Caller,
        book: &Arc<RuleIndex>,
        services: &[Arc<Service>],
        found: Vec<Option<Arc<ServiceHealth>>>,
    ) -> ApiResult<Vec<Arc<ServiceHealth>>> {
        let mut missing = Vec::new();
        for (service, health) in services.iter().zip(&found) {
            if health.is_none() {
                missing.push(service.clone());
            }
        }
        let mut computed = self.compute_health(caller, book, missing).await?.into_iter();
        let complete = found.into_iter().map(|health| health.or_else(|| computed.next()));
        Ok(complete.flatten().collect())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use orana_catalog::UnrestrictedView;
    use orana_kernel::fixture::{FixtureNode, view_of_nodes};

    use super::*;

    const SERVICES: usize = 1_000;

    fn registry(rules: &[&str]) -> UnrestrictedView {
        let providers = (0..SERVICES).map(|number| FixtureNode::of_url(&format!("dubbo://h:1/a.S{number}")));
        let rules = rules.iter().map(|key| FixtureNode {
            path: format!("/dubbo/config/dubbo/{key}"),
            data: Some(b"enabled: true".to_vec()),
        });
        view_of_nodes(providers.chain(rules))
    }

    #[test]
    fn health_is_shared_until_it_is_old_or_a_write_concerns_it() {
        let view = registry(&[]);
        let book = RuleIndex::read(view.state().clone());
        let start = Instant::now();
        let cache = HealthCache::default();
        let services = Vec::from_iter(view.services().cloned());
        for service in &services {
            let health = ServiceHealth::new(service.clone(), Vec::new(), Vec::new(), Arc::default());
            cache.insert(&book, &Arc::new(health), start);
        }
        let shared = |book: &RuleIndex, services: &[Arc<Service>], millis| {
            let found = cache.find(book, services, start + Duration::from_millis(millis));
            found.iter().flatten().count()
        };

        assert_eq!(shared(&book, &services, 999), SERVICES);
        assert_eq!(shared(&book, &services, 1_000), 0, "too old");
        assert_eq!(shared(&book, &services[..10], 0), 0, "a small request is exact");

        let changed = registry(&["a.S7::.configurators"]);
        let with_rule = RuleIndex::read(changed.state().clone());
        assert_eq!(shared(&with_rule, &services, 0), SERVICES - 1);
        let mut one_rebuilt = services.clone();
        one_rebuilt[3] = changed.services().nth(3).unwrap().clone();
        assert_eq!(shared(&book, &one_rebuilt, 0), SERVICES - 1);

        cache.prune(start + MAX_REUSE_TIME);
        assert!(cache.entries.lock().is_empty());
    }
}
