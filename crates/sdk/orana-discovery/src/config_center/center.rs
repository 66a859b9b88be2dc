//! The config center logic that all products share. It keeps subscriptions alive across failures and remembers the
//! latest values. It knows no protocol and does not interpret the content.

use std::sync::Arc;

use orana_core::ServiceUrl;
use tokio::sync::watch;
use tokio::time::Instant;

use super::center_state::{ConfigPolicy, SharedConfigValue};
use super::settings;
use super::{ConfigBackend, ConfigBackends, ConfigContent, ConfigKey, ConfigSettings, ConfigSubscription};
use crate::backend::ConnectionStatus;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::policy_state::PolicyHandle;
use crate::status::ConnectionReport;

/// A config center at one address. Cheap to clone. The connection closes with the last clone and
/// subscription.
#[derive(Clone)]
pub struct ConfigCenter(pub(super) Arc<ConfigCenterHandle>);

/// Builds a [`ConfigCenter`].
pub struct ConfigCenterBuilder {
    url: ServiceUrl,
    backends: ConfigBackends,
    settings: Option<ConfigSettings>,
}

/// Stops the driver when the last reference is dropped.
pub(super) type ConfigCenterHandle = PolicyHandle<ConfigPolicy>;

impl ConfigCenter {
    /// Starts building a center for `url`: `zookeeper://user:password@host:port?namespace=…&backup=…`,
    /// `memory://name`, …
    pub fn builder(url: &ServiceUrl) -> ConfigCenterBuilder {
        ConfigCenterBuilder {
            url: url.clone(),
            backends: ConfigBackends::built_in(),
            settings: None,
        }
    }

    /// The config center at the address of a registry, for programs that configure no other. As
    /// in Dubbo, the group of the registry becomes namespace and group of the center. Returns `None` if
    /// the product is no config center or `use-as-config-center` is `false`.
    pub fn url_from_registry(registry: &ServiceUrl) -> Option<ServiceUrl> {
        let url = settings::from_registry(registry);
        let supported = ConfigBackends::built_in().supports(url.protocol().unwrap_or_default());
        (supported && registry.flag_or("use-as-config-center", true)).then_some(url)
    }

    /// Subscribes to a key, whether it exists or not. The first value is available on return. Without
    /// `check` it can be [`Freshness::NotReady`](crate::Freshness::NotReady) if the center does not
    /// respond quickly.
    ///
    /// # Errors
    /// - With `check`: the center is unreachable, rejects the request or fails.
    /// - Always: [`RegistryErrorKind::Closed`] and [`RegistryErrorKind::Invalid`].
    pub async fn subscribe(&self, group: &str, key: &str) -> Result<ConfigSubscription, RegistryError> {
        let shared = &self.0.shared;
        // If this future is canceled, dropping the subscription removes the key.
        let mut subscription = self.subscribe_in_background(group, key)?;
        let check = shared.policy.settings.check;
        let until = match check {
            true => Instant::now() + shared.policy.settings.timeout,
            false => shared.unchecked_deadline(),
        };
        if let Err(error) = subscription.wait(until, check).await
            && (check || error.kind() == RegistryErrorKind::Invalid)
        {
            return Err(error);
        }
        subscription.values.mark_unchanged();
        Ok(subscription)
    }

    /// Subscribes to a key without waiting for its value; see [`ConfigSubscription::wait_known`].
    ///
    /// # Errors
    /// [`RegistryErrorKind::Closed`] and [`RegistryErrorKind::Invalid`].
    pub fn subscribe_in_background(&self, group: &str, key: &str) -> Result<ConfigSubscription, RegistryError> {
        let key = self.key(group, key)?;
        let retry = self.0.shared.policy.settings.retry;
        let (guard, watch) = self.0.subscribe(key.clone(), retry, SharedConfigValue::new)?;
        Ok(ConfigSubscription {
            values: watch.value.value.subscribe(),
            progress: watch.progress.subscribe(),
            key,
            guard: Arc::new(guard),
        })
    }

    /// Reads a text once, without a subscription.
    ///
    /// # Errors
    /// The center is unreachable, rejects the request or fails, or the text exceeds the maximum length.
    pub async fn get(&self, group: &str, key: &str) -> Result<ConfigContent, RegistryError> {
        let key = self.key(group, key)?;
        let text = self.0.shared.request(self.0.shared.policy.backend.get(&key)).await?;
        self.check_length(&key, text.as_deref().unwrap_or_default())?;
        Ok(text.filter(|text| !text.is_empty()))
    }

    /// Stores a text. An empty text removes the key.
    ///
    /// # Errors
    /// The text exceeds the maximum length, or the center is unreachable, rejects the request or fails.
    pub async fn publish(&self, group: &str, key: &str, text: &str) -> Result<(), RegistryError> {
        let key = self.key(group, key)?;
        self.check_length(&key, text)?;
        self.0
            .shared
            .request(self.0.shared.policy.backend.publish(&key, text))
            .await
    }

    /// Stores a text if the present one is `before`, where `None` stands for no text. Returns whether it has.
    ///
    /// # Errors
    /// As [`ConfigCenter::publish`], or the text is empty. After a timeout or a lost connection, it may have been stored.
    pub async fn replace(
        &self,
        group: &str,
        key: &str,
        before: Option<&str>,
        text: &str,
    ) -> Result<bool, RegistryError> {
        let shared = &self.0.shared;
        let key = self.key(group, key)?;
        self.check_length(&key, text)?;
        if text.is_empty() {
            return Err(shared.error(RegistryErrorKind::Invalid, "a conditional write cannot remove a text"));
        }
        let before = before.filter(|before| !before.is_empty());
        shared.request(shared.policy.backend.replace(&key, before, text)).await
    }

    /// Removes a text. A missing one is no error.
    ///
    /// # Errors
    /// The center is unreachable, rejects the request or fails.
    pub async fn remove(&self, group: &str, key: &str) -> Result<(), RegistryError> {
        let key = self.key(group, key)?;
        self.0.shared.request(self.0.shared.policy.backend.remove(&key)).await
    }

    /// The connection status.
    pub fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.0.shared.connection_status.clone()
    }

    /// The state of the connection and of the subscriptions.
    pub fn report(&self) -> ConnectionReport {
        self.0.shared.report()
    }

    /// The address, without credentials.
    pub fn address(&self) -> &str {
        &self.0.shared.address
    }

    /// The settings.
    pub fn settings(&self) -> &ConfigSettings {
        &self.0.shared.policy.settings
    }

    /// Whether all subscribed keys are watched.
    pub fn is_settled(&self) -> bool {
        self.0.shared.state.lock().reconciler.is_settled()
    }

    /// Closes the center: subscriptions end, and every later request fails.
    pub async fn close(&self) {
        self.0.close().await;
    }

    fn key(&self, group: &str, key: &str) -> Result<ConfigKey, RegistryError> {
        let invalid = |message: String| self.0.shared.error(RegistryErrorKind::Invalid, message);
        ConfigKey::new(group, key).map_err(invalid)
    }

    fn check_length(&self, key: &ConfigKey, text: &str) -> Result<(), RegistryError> {
        let limit = self.0.shared.policy.settings.max_length;
        if text.len() <= limit {
            return Ok(());
        }
        let message = format!("content too long: {} bytes, maximum {limit}", text.len());
        let error = self.0.shared.error(RegistryErrorKind::Invalid, message);
        Err(error.with_path(key.to_string()))
    }
}

impl ConfigCenterBuilder {
    /// Adds a product, or replaces the implementation of a known one.
    pub fn backend<C>(mut self, scheme: &str, connect: C) -> ConfigCenterBuilder
    where
        C: Fn(&ServiceUrl) -> Result<Arc<dyn ConfigBackend>, RegistryError> + Send + Sync + 'static,
    {
        self.backends = self.backends.with(scheme, connect);
        self
    }

    /// Replaces the table of products.
    pub fn backends(mut self, backends: ConfigBackends) -> ConfigCenterBuilder {
        self.backends = backends;
        self
    }

    /// Sets the policy. The parameters of the URL are ignored then.
    pub fn settings(mut self, settings: ConfigSettings) -> ConfigCenterBuilder {
        self.settings = Some(settings);
        self
    }

    /// Starts to connect and returns immediately. Must be called in a tokio runtime.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the scheme is unknown or a parameter is invalid.
    pub fn build(self) -> Result<ConfigCenter, RegistryError> {
        let settings = match self.settings {
            Some(settings) => settings,
            None => ConfigSettings::from_url(&self.url)?,
        };
        let backend = self.backends.connect(&self.url)?;
        let status = backend.connection_status();
        let policy = ConfigPolicy { settings, backend };
        Ok(ConfigCenter(PolicyHandle::start(&self.url, policy, status)))
    }
}
