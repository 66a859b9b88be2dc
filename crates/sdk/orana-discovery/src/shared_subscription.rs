//! One watched query, shared by all its subscribers: the last known lists and the newest notification.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::notification::{Freshness, Notification};
use crate::provider_cache::{EmptyListPolicy, ProviderCache};
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SnapshotOrigin};

/// The known result of a query.
pub(crate) struct SharedSubscription {
    /// The URL of the first subscriber.
    pub(crate) subscriber: ServiceUrl,
    pub(crate) cache: Mutex<ProviderCache>,
    notifications: watch::Sender<Arc<Notification>>,
}

impl SharedSubscription {
    pub(crate) fn new(subscriber: ServiceUrl, query: ServiceQuery, policy: EmptyListPolicy) -> SharedSubscription {
        SharedSubscription {
            subscriber,
            cache: Mutex::new(ProviderCache::new(query, policy)),
            notifications: watch::Sender::new(Arc::new(Notification::not_ready())),
        }
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Notification>> {
        self.notifications.subscribe()
    }

    /// The newest notification; `None` if there is no result yet.
    pub(crate) fn known(&self) -> Option<Arc<Notification>> {
        let current = Arc::clone(&self.notifications.borrow());
        (current.freshness != Freshness::NotReady).then_some(current)
    }

    /// Applies a snapshot from session `epoch`. Returns `true` if [`SharedSubscription::notify`] must
    /// follow.
    pub(crate) fn apply(&self, mut snapshot: ServiceSnapshot, epoch: u64, now: Instant, pool: &UrlPool) -> bool {
        intern_urls(&mut snapshot, pool);
        self.cache.lock().apply(snapshot, Some(epoch), now)
    }

    /// Applies a snapshot from disk and notifies subscribers, unless the registry has already responded.
    pub(crate) fn restore(&self, mut snapshot: ServiceSnapshot, now: Instant, pool: &UrlPool) {
        intern_urls(&mut snapshot, pool);
        snapshot.origin = SnapshotOrigin::Disk;
        let mut cache = self.cache.lock();
        if cache.is_unknown() && cache.apply(snapshot, None, now) {
            self.notifications.send_replace(Arc::new(cache.notification()));
        }
    }

    /// Sends the current lists to subscribers.
    pub(crate) fn notify(&self) {
        // The lock keeps notifications in the order of the snapshots.
        let cache = self.cache.lock();
        self.notifications.send_replace(Arc::new(cache.notification()));
    }

    /// The lists to save on disk. Only lists from the registry itself are saved.
    pub(crate) fn cacheable(&self) -> Option<Notification> {
        // Not the last notification: with `save.file=true` the lists are saved before subscribers are
        // notified.
        let notification = self.cache.lock().notification();
        (notification.freshness == Freshness::Fresh).then_some(notification)
    }
}

fn intern_urls(snapshot: &mut ServiceSnapshot, pool: &UrlPool) {
    for (_, urls) in &mut snapshot.categories {
        let shared: Arc<[_]> = urls.iter().map(|url| pool.intern(url)).collect();
        // Otherwise keep the list of the backend, which stays in memory anyway.
        if shared.iter().zip(&**urls).any(|(shared, url)| !shared.ptr_eq(url)) {
            *urls = shared;
        }
    }
}
