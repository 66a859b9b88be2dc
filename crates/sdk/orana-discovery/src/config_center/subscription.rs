//! A subscription to one key.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::Instant;

use super::center_state::ConfigPolicy;
use super::{ConfigKey, ConfigValue, RejectedText};
use crate::error::RegistryError;
use crate::item_table::ItemProgress;
use crate::policy_state::WatchGuard;

/// The current value of a key and every later change. Dropping the last clone unsubscribes.
#[derive(Clone)]
#[must_use = "dropping it unsubscribes"]
pub struct ConfigSubscription {
    pub(super) values: watch::Receiver<ConfigValue>,
    pub(super) key: ConfigKey,
    pub(super) progress: watch::Receiver<ItemProgress>,
    pub(super) guard: Arc<WatchGuard<ConfigPolicy>>,
}

impl ConfigSubscription {
    /// The subscribed key.
    pub fn key(&self) -> &ConfigKey {
        &self.key
    }

    /// The current value.
    pub fn current(&self) -> ConfigValue {
        self.values.borrow().clone()
    }

    /// The current value. [`ConfigSubscription::changed`] then waits for a later one.
    pub fn take_current(&mut self) -> ConfigValue {
        self.values.borrow_and_update().clone()
    }

    /// Waits for the first value until `until`, also while the center is unreachable.
    ///
    /// # Errors
    /// The center rejects the request or fails, or is still unreachable.
    pub async fn wait_known(&self, until: Instant) -> Result<(), RegistryError> {
        self.wait(until, true).await
    }

    /// As [`ConfigSubscription::wait_known`], but a failed connection ends the wait at once.
    ///
    /// # Errors
    /// As [`ConfigSubscription::wait_known`].
    pub async fn wait_known_if_reachable(&self, until: Instant) -> Result<(), RegistryError> {
        self.wait(until, false).await
    }

    pub(super) async fn wait(&self, until: Instant, is_patient: bool) -> Result<(), RegistryError> {
        if self.current().is_known() {
            return Ok(());
        }
        let waited = self
            .guard
            .handle
            .shared
            .wait(self.progress.clone(), until, is_patient)
            .await;
        waited.map_err(|error| error.with_path(self.key.to_string()))
    }

    /// Reports that the subscriber cannot use `text`, until the result is dropped or the text changes. Only `orana://`
    /// passes that on. `reason` is shown to operators, and must not contain secrets.
    #[must_use = "dropping it withdraws the rejection"]
    pub fn reject(&self, text: Arc<str>, reason: String) -> Arc<RejectedText> {
        let key = self.key.clone();
        let rejection = Arc::new(RejectedText { key, text, reason });
        self.guard.handle.shared.policy.backend.report_rejection(&rejection);
        rejection
    }

    /// Waits for the next value: newer than the first one of this subscription and than the last one
    /// that this clone returned. Skips to the newest if there are several. A change of freshness alone
    /// does not count. Returns `None` if the center is closed. Cancel safe.
    pub async fn changed(&mut self) -> Option<ConfigValue> {
        self.values.changed().await.ok()?;
        Some(self.values.borrow_and_update().clone())
    }
}
