//! The handle of one registered URL.

use std::sync::Arc;

use orana_core::ServiceUrl;
use tokio::time::Instant;

use crate::error::RegistryError;
use crate::item_table::ItemProgress;
use crate::reconciler::ItemId;
use crate::registry::RegistryHandle;

/// Keeps a URL registered across reconnects and restarts of the registry. Dropping it unregisters the
/// URL in the background.
#[must_use = "dropping it unregisters"]
pub struct Registration {
    handle: Arc<RegistryHandle>,
    url: ServiceUrl,
    key: Option<ItemId>,
}

impl Registration {
    pub(crate) fn new(handle: Arc<RegistryHandle>, url: ServiceUrl, key: ItemId) -> Registration {
        Registration {
            handle,
            url,
            key: Some(key),
        }
    }

    /// The registered URL.
    pub fn url(&self) -> &ServiceUrl {
        &self.url
    }

    /// Waits without a timeout until the URL is registered. Returns `false` if the registry is closed
    /// first.
    pub async fn wait_registered(&self) -> bool {
        let registration = |key| self.handle.shared.state.lock().registrations.get(key).cloned();
        let progress = self.key.and_then(registration).map(|item| item.progress.subscribe());
        let Some(mut progress) = progress else { return false };
        let registered = progress.wait_for(|progress| matches!(progress, ItemProgress::Settled));
        registered.await.is_ok()
    }

    /// Unregisters the URL and waits for the result.
    ///
    /// # Errors
    /// The URL could not be unregistered yet. The registry continues to retry in the background until it
    /// is closed.
    pub async fn unregister(mut self) -> Result<(), RegistryError> {
        let shared = &self.handle.shared;
        let Some(progress) = self.key.take().and_then(|key| shared.unregister(key)) else {
            return Ok(());
        };
        let until = Instant::now() + shared.policy.settings.timeout;
        shared.wait(progress, until, false).await
    }

    /// Drops the handle without unregistering. With `dynamic=false` the URL remains in the registry
    /// until it is removed explicitly, otherwise until this registry is closed.
    pub fn detach(mut self) {
        self.key = None;
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            self.handle.shared.unregister(key);
        }
    }
}
