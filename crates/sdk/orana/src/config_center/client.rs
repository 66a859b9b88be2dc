//! Reads, watches and writes the content of configs, without parsing it.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_discovery::config_center::{ConfigCenter, ConfigSubscription};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::DEFAULT_GROUP;
use super::error::{ConfigCenterError, ConfigName};
use crate::advertise::{consumer_host, default_route, route_to};
use crate::{Application, SetupError};

/// A client for the unparsed configs of one group. [`Application::configs`] creates it. Cheap to clone.
///
/// A config with empty content counts as missing. Each request fails with a [`ConfigCenterError`] if the config center
/// is unreachable or rejects it.
#[derive(Clone)]
pub struct ConfigClient {
    application: Application,
    pub(super) url: ServiceUrl,
    group: String,
    center: Arc<OnceCell<ConfigCenter>>,
}

/// Watches the content of a config, and keeps the last content while the config center is unreachable. Cheap to clone;
/// the watch stops when the last clone is dropped.
#[derive(Clone)]
pub struct ConfigWatch(ConfigSubscription);

impl Application {
    /// A client for the texts in the group `DEFAULT_GROUP`. It uses the application's
    /// [config center](Application::config_center), or else the first registry that also is one: `orana://`, `nacos://` or
    /// `zookeeper://`. The first request opens the connection. In a test with `memory://`, keep the client, because
    /// the configs exist only while something uses them.
    ///
    /// # Errors
    /// The application has no config center.
    pub fn configs(&self) -> Result<ConfigClient, SetupError> {
        Ok(ConfigClient {
            application: self.clone(),
            url: self.own_config_center()?,
            group: DEFAULT_GROUP.to_owned(),
            center: Arc::default(),
        })
    }
}

impl ConfigClient {
    /// A client for another group. It shares the connection.
    #[must_use]
    pub fn group(&self, group: &str) -> ConfigClient {
        ConfigClient {
            group: group.to_owned(),
            ..self.clone()
        }
    }

    /// Reads a config once. `None` if it does not exist.
    pub async fn get(&self, data_id: &str) -> Result<Option<Arc<str>>, ConfigCenterError> {
        let text = self.center(data_id).await?.get(&self.group, data_id).await;
        text.map_err(|error| self.name(data_id).request_failed(error))
    }

    /// Watches a config, whether or not it exists. Returns after the first read.
    pub async fn watch(&self, data_id: &str) -> Result<ConfigWatch, ConfigCenterError> {
        let mut subscription = self.subscribe(data_id).await?;
        let until = Instant::now() + self.center(data_id).await?.settings().timeout;
        let known = subscription.wait_known(until).await;
        known.map_err(|error| self.name(data_id).request_failed(error))?;
        subscription.take_current();
        Ok(ConfigWatch(subscription))
    }

    /// Creates a config or replaces its content.
    pub async fn publish(&self, data_id: &str, text: &str) -> Result<(), ConfigCenterError> {
        let published = self.center(data_id).await?.publish(&self.group, data_id, text).await;
        published.map_err(|error| self.name(data_id).request_failed(error))
    }

    /// Publishes `text` only if the config still has the text `expected`, or does not exist if that is `None`. Returns
    /// false if another writer was first; read the config again then.
    ///
    /// r-nacos does not check the condition, so two writers at the same moment can both succeed there.
    pub async fn compare_and_set(
        &self,
        data_id: &str,
        expected: Option<&str>,
        text: &str,
    ) -> Result<bool, ConfigCenterError> {
        let center = self.center(data_id).await?;
        let replaced = center.replace(&self.group, data_id, expected, text).await;
        replaced.map_err(|error| self.name(data_id).request_failed(error))
    }

    /// Deletes a config. Succeeds even if the config does not exist.
    pub async fn delete(&self, data_id: &str) -> Result<(), ConfigCenterError> {
        let deleted = self.center(data_id).await?.remove(&self.group, data_id).await;
        deleted.map_err(|error| self.name(data_id).request_failed(error))
    }

    pub(super) async fn subscribe(&self, data_id: &str) -> Result<ConfigSubscription, ConfigCenterError> {
        let subscription = self
            .center(data_id)
            .await?
            .subscribe_in_background(&self.group, data_id);
        subscription.map_err(|error| self.name(data_id).request_failed(error))
    }

    pub(super) fn name(&self, data_id: &str) -> ConfigName {
        ConfigName {
            data_id: data_id.to_owned(),
            group: self.group.clone(),
            namespace: crate::application::namespace_of(&self.url).map(str::to_owned),
        }
    }

    pub(super) async fn center(&self, data_id: &str) -> Result<&ConfigCenter, ConfigCenterError> {
        let center = self.center.get_or_try_init(|| self.connect()).await;
        center.map_err(|error| self.name(data_id).setup_failed(&error))
    }

    async fn connect(&self) -> Result<ConfigCenter, SetupError> {
        let name = self.application.name();
        let mut url = self.url.edit().set_if_absent("application", name);
        url = url.set_if_absent("app-name", name);
        // A rollout finds a listener's health endpoint by this address, so it must match what `serve` registers.
        if self.url.protocol() == Some("orana") {
            let configured = consumer_host(None)?.and_then(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().ok());
            let route = route_to(&self.url).await.or_else(default_route).map(|route| route.from);
            if let Some(address) = configured.or(route) {
                url = url.set_if_absent("client-address", address);
            }
        }
        self.application.open_config_center(&url.build())
    }
}

impl ConfigWatch {
    /// The latest content; `None` if the config does not exist.
    pub fn current(&self) -> Option<Arc<str>> {
        self.0.current().text
    }

    /// Waits for a change, and returns the new content. A slow reader gets only the newest version. Cancel safe.
    pub async fn changed(&mut self) -> Option<Arc<str>> {
        match self.0.changed().await {
            Some(value) => value.text,
            // The runtime of the watch has stopped, so the content never changes again.
            None => std::future::pending().await,
        }
    }
}

impl fmt::Debug for ConfigClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfigClient")
            .field("address", &self.url.address())
            .field("group", &self.group)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ConfigWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ConfigWatch").field(self.0.key()).finish()
    }
}
