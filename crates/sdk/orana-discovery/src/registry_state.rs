//! The desired state of a registry: registrations and subscriptions, and the tasks that reach it.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use orana_core::registry::EMPTY_PROTOCOL;
use orana_core::{BoxFuture, ServiceUrl, UrlPool};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::backend::{RegistryBackend, SnapshotReceiver};
use crate::cache::DiskCache;
use crate::cache_writer;
use crate::driver::{self, TaskOutput};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::item_table::ItemProgress;
use crate::policy_state::{PolicyState, ProductPolicy, WatchItem};
use crate::query::ServiceQuery;
use crate::reconciler::{ItemId, ItemKind, ReconcileAction, ReconcileStep, RetryPolicy};
use crate::settings::{self, RegistrySettings};
use crate::shared_subscription::SharedSubscription;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// A registry: keeps registrations and subscriptions.
pub(crate) struct RegistryPolicy {
    pub(crate) settings: RegistrySettings,
    pub(crate) backend: Arc<dyn RegistryBackend>,
    pub(crate) cache: Option<DiskCache>,
    pub(crate) pool: Arc<UrlPool>,
}

pub(crate) type RegistryState = PolicyState<RegistryPolicy>;

/// A watched query with its result.
pub(crate) type SubscriptionItem = WatchItem<RegistryPolicy>;

impl RegistryPolicy {
    pub(crate) fn new(settings: RegistrySettings, backend: Arc<dyn RegistryBackend>) -> RegistryPolicy {
        RegistryPolicy {
            cache: settings.cache.as_ref().map(DiskCache::new),
            settings,
            backend,
            pool: Arc::new(UrlPool::new()),
        }
    }
}

impl ProductPolicy for RegistryPolicy {
    const PRODUCT: &'static str = "registry";
    const MAX_CONCURRENT_REQUESTS: usize = 128;
    const MAX_WATCHES: usize = usize::MAX;
    type Query = ServiceQuery;
    type Watched = SharedSubscription;

    fn timeout(&self) -> Duration {
        self.settings.timeout
    }

    async fn watch(shared: Arc<RegistryState>, item: Arc<SubscriptionItem>, step: ReconcileStep) -> TaskOutput {
        let subscription = &item.value;
        let watch = shared.policy.backend.watch(&item.key);
        let mut receiver = match shared.with_timeout(watch).await {
            Ok(receiver) => receiver,
            Err(error) => return TaskOutput::Step(Err(error)),
        };
        let began = Instant::now();
        let mut skipped = SkippedEntries::default();
        let mut changed = apply_snapshots(&shared, subscription, &mut receiver, None, step, &mut skipped);
        changed |= subscription.cache.lock().complete(step.epoch, began);
        if changed {
            notify(&shared, &item).await;
        }
        driver::step_finished(&shared, step, Ok(()));
        // The reconciler can start another step now.
        shared.wakeup.notify_one();
        if let Some(cache) = &shared.policy.cache {
            cache.forget();
        }
        // After a notification, read nothing during the merge window. The channel merges the snapshots
        // meanwhile.
        let mut open_at = began + shared.policy.settings.merge_window;
        loop {
            let deadline = subscription.cache.lock().deadline();
            let open = Instant::now() >= open_at;
            let changed = tokio::select! {
                snapshot = receiver.recv(), if open => match snapshot {
                    Some(snapshot) => apply_snapshots(&shared, subscription, &mut receiver, Some(snapshot), step, &mut skipped),
                    None => return TaskOutput::stream_closed(began),
                },
                () = sleep_until(open_at), if !open => false,
                () = sleep_until(deadline.unwrap_or(began)), if deadline.is_some() => subscription.cache.lock().expire(Instant::now()),
            };
            if changed {
                notify(&shared, &item).await;
                open_at = Instant::now() + shared.policy.settings.merge_window;
            }
        }
    }

    fn watch_name(watch: &SubscriptionItem) -> &dyn Display {
        &watch.value.subscriber
    }

    fn connection_changed(watched: &SharedSubscription, epoch: Option<u64>, same_session: bool, now: Instant) {
        let mut cache = watched.cache.lock();
        match epoch {
            Some(_) => cache.connection_restored(same_session, now),
            None => cache.connection_lost(),
        }
    }

    fn change_registration<'a>(
        &'a self,
        url: &'a ServiceUrl,
        action: ReconcileAction,
    ) -> BoxFuture<'a, Result<(), RegistryError>> {
        match action {
            ReconcileAction::Unregister => self.backend.unregister(url),
            _ => self.backend.register(url),
        }
    }

    fn wait_removed<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, ()> {
        self.backend.wait_removed(url)
    }

    async fn run_background(shared: Arc<RegistryState>) {
        cache_writer::run(&shared).await;
    }

    async fn flush(shared: &RegistryState) {
        cache_writer::flush(shared).await;
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.backend.close()
    }
}

impl RegistryState {
    /// The retry policy for `url`.
    pub(crate) fn retry_policy(&self, url: &ServiceUrl) -> Result<RetryPolicy, RegistryError> {
        settings::parse_retry(url, self.policy.settings.retry).map_err(|error| {
            self.error(RegistryErrorKind::Invalid, error.to_string())
                .with_path(url.to_string())
        })
    }

    /// Adds a URL to the desired state.
    pub(crate) fn register(&self, url: &ServiceUrl) -> Result<(ItemId, watch::Receiver<ItemProgress>), RegistryError> {
        let retry = self.retry_policy(url)?;
        let now = Instant::now();
        let mut state = self.lock_open()?;
        let (id, registration) = match state.registrations.join(url) {
            Some((id, registration, users)) => {
                if users == 1 {
                    // The URL was being unregistered.
                    registration.progress.send_replace(ItemProgress::Pending);
                    state.reconciler.restore(id, now);
                }
                (id, registration)
            }
            None => {
                let dynamic = url.flag_or("dynamic", true);
                let id = state.reconciler.add(ItemKind::Registration { dynamic }, retry, now);
                // A program registers many similar URLs; the pool shares their common parts.
                (id, state.registrations.insert(id, self.policy.pool.intern(url), ()))
            }
        };
        self.wakeup.notify_one();
        Ok((id, registration.progress.subscribe()))
    }

    /// Drops one user of a registration. The last one removes the URL from the desired state and gets the
    /// progress.
    pub(crate) fn unregister(&self, id: ItemId) -> Option<watch::Receiver<ItemProgress>> {
        let mut state = self.state.lock();
        let registration = state.registrations.leave(id)?;
        registration.progress.send_replace(ItemProgress::Pending);
        if state.reconciler.release(id, Instant::now()) {
            state.registrations.remove(id);
        }
        self.wakeup.notify_one();
        Some(registration.progress.subscribe())
    }

    /// Loads the last result for `query` from the cache file.
    pub(crate) async fn load_cached(&self, query: &ServiceQuery, url: &ServiceUrl) -> Option<ServiceSnapshot> {
        let cache = self.policy.cache.as_ref()?;
        if query.any_interface() {
            return None;
        }
        let urls = cache.load(&entry_key(url)?, &self.policy.pool).await?;
        let mut snapshot = ServiceSnapshot::new(Arc::clone(query.interface()));
        for &category in query.categories() {
            let mut of_category = urls.iter().filter(|url| category_of(url) == Some(category)).peekable();
            if of_category.peek().is_some() {
                // A single `empty://` URL means that the category is empty. Next to other URLs it has no
                // meaning.
                let real = of_category.filter(|url| !url.is_empty_marker());
                snapshot.set(category, real.cloned().collect());
            }
        }
        (!snapshot.categories.is_empty()).then_some(snapshot)
    }

    /// The lists to save on disk, by service key.
    pub(crate) fn lists_to_cache(&self) -> Vec<(String, Vec<ServiceUrl>)> {
        let subscriptions: Vec<_> = self.state.lock().watches.items().cloned().collect();
        let mut lists: BTreeMap<String, Vec<ServiceUrl>> = BTreeMap::new();
        for item in subscriptions.iter().filter(|item| !item.key.any_interface()) {
            let subscription = &item.value;
            let Some((key, known)) = entry_key(&subscription.subscriber).zip(subscription.cacheable()) else {
                continue;
            };
            let urls = lists.entry(key).or_default();
            for list in known.services.iter().flat_map(|service| &service.lists) {
                // Two subscriptions with the same key share an entry.
                urls.retain(|url| category_of(url) != Some(list.category));
                match list.urls.is_empty() {
                    false => urls.extend(list.urls.iter().cloned()),
                    true => {
                        let empty = subscription.subscriber.edit().protocol(EMPTY_PROTOCOL);
                        urls.push(empty.set("category", list.category.name()).build());
                    }
                }
            }
        }
        lists.into_iter().collect()
    }
}

/// The key of a subscriber's entry in the cache file. A provider subscribes only to its overrides, so it needs its own
/// entry: otherwise it would erase the provider list that a consumer of the same service saved in the same file.
fn entry_key(subscriber: &ServiceUrl) -> Option<String> {
    let service = subscriber.service_key()?;
    Some(match subscriber.protocol() {
        Some("provider") => format!("overrides:{service}"),
        _ => service.to_string(),
    })
}

/// The category of a URL in a cache file. Rules of old releases have no parameter `category`, only a
/// protocol.
fn category_of(url: &ServiceUrl) -> Option<orana_core::Category> {
    if url.parameter("category").is_some() {
        return url.category();
    }
    let of_rule = url.rule_protocol().map(|protocol| protocol.category());
    of_rule.or_else(|| url.category())
}

/// Applies `first` and all waiting snapshots. Returns `true` if subscribers must be notified.
fn apply_snapshots(
    shared: &RegistryState,
    subscription: &SharedSubscription,
    receiver: &mut SnapshotReceiver,
    first: Option<ServiceSnapshot>,
    step: ReconcileStep,
    skipped: &mut SkippedEntries,
) -> bool {
    let now = Instant::now();
    let mut changed = false;
    let mut next = first.or_else(|| receiver.try_recv());
    while let Some(snapshot) = next {
        let grace = shared.policy.settings.recovery_grace;
        subscription.cache.lock().is_data_kept = shared.policy.backend.has_kept_data(grace);
        if snapshot.skipped.count > 0 && !snapshot.skipped.is_being_read && snapshot.skipped != *skipped {
            *skipped = snapshot.skipped.clone();
            let first = skipped.first.as_deref().unwrap_or_default();
            let message = format!("{} invalid urls in the registry, first: {first}", skipped.count);
            let error = shared.error(RegistryErrorKind::Invalid, message);
            shared.log_failure("invalid entries skipped", &snapshot.interface, &error);
        }
        changed |= subscription.apply(snapshot, step.epoch, now, &shared.policy.pool);
        next = receiver.try_recv();
    }
    changed
}

/// Saves the lists and notifies subscribers, in the configured order.
async fn notify(shared: &RegistryState, item: &SubscriptionItem) {
    if let Some(cache) = &shared.policy.cache
        && !item.key.any_interface()
    {
        let count = cache.record_change();
        if cache.synchronous {
            cache.wait_attempted(count).await;
        }
    }
    item.value.notify();
}
