//! A subscription to services. Read the newest notification, or wait for changes.

use std::sync::Arc;

use tokio::sync::watch;

use crate::error::RegistryError;
use crate::notification::{Freshness, Notification};
use crate::policy_state::WatchGuard;
use crate::registration::Registration;
use crate::registry_state::RegistryPolicy;

/// The newest notification and every later one. Dropping the last clone unsubscribes.
#[derive(Clone)]
#[must_use = "dropping it unsubscribes"]
pub struct Subscription {
    pub(crate) notifications: watch::Receiver<Arc<Notification>>,
    pub(crate) guard: Arc<WatchGuard<RegistryPolicy>>,
    /// Makes the consumer visible in the registry.
    pub(crate) _registration: Option<Arc<Registration>>,
    /// Set if the registry has rejected the first attempt. The subscription is still retried.
    pub(crate) rejection: Option<RegistryError>,
}

impl Subscription {
    /// Checks the new subscriptions of one consumer in all of its registries.
    ///
    /// # Errors
    /// All registries have rejected the consumer. That is an answer and not an outage, so `check=false` does not hide it.
    pub fn check_any_allowed<'s>(subscriptions: impl Iterator<Item = &'s Subscription>) -> Result<(), RegistryError> {
        let rejections: Option<Vec<_>> = subscriptions.map(|one| one.rejection.clone()).collect();
        rejections.into_iter().flatten().next().map_or(Ok(()), Err)
    }

    /// The current notification.
    pub fn current(&self) -> Arc<Notification> {
        Arc::clone(&self.notifications.borrow())
    }

    /// The freshness of [`Subscription::current`]. A lost connection does not cause a notification, but
    /// it makes the current one stale.
    pub fn freshness(&self) -> Freshness {
        let reported = self.notifications.borrow().freshness;
        let down_since = self.guard.handle.shared.state.lock().disconnected_since;
        match (reported, down_since) {
            (Freshness::Fresh, Some(since)) => Freshness::Stale { since },
            _ => reported,
        }
    }

    /// Waits for the next notification: newer than the first one of this subscription and than the last
    /// one that this clone returned. Skips to the newest if there are several. Returns `None` if the
    /// registry is closed. Cancel safe.
    pub async fn changed(&mut self) -> Option<Arc<Notification>> {
        self.notifications.changed().await.ok()?;
        Some(Arc::clone(&self.notifications.borrow_and_update()))
    }
}
