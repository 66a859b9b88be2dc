//! A subscription to one key.

use std::sync::Arc;

use tokio::sync::watch;

use super::center_state::ConfigPolicy;
use super::{ConfigKey, ConfigValue};
use crate::policy_state::WatchGuard;

/// The current value of a key and every later change. Dropping the last clone unsubscribes.
#[derive(Clone)]
#[must_use = "dropping it unsubscribes"]
pub struct ConfigSubscription {
    pub(super) values: watch::Receiver<ConfigValue>,
    pub(super) key: ConfigKey,
    pub(super) _guard: Arc<WatchGuard<ConfigPolicy>>,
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

    /// Waits for the next value: newer than the first one of this subscription and than the last one
    /// that this clone returned. Skips to the newest if there are several. A change of freshness alone
    /// does not count. Returns `None` if the center is closed. Cancel safe.
    pub async fn changed(&mut self) -> Option<ConfigValue> {
        self.values.changed().await.ok()?;
        Some(self.values.borrow_and_update().clone())
    }
}
