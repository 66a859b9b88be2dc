//! Clients and helpers for the scenarios.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use orana_core::ServiceUrl;
use tokio::time::{Instant, timeout};

use super::{ConfigCenterUnderTest, ConfigTestClient};
use crate::config_center::{
    ConfigBackend, ConfigCenter, ConfigKey, ConfigReceiver, ConfigSettings, ConfigSubscription, ConfigValue,
};
use crate::suite::TestLogin;
use crate::suite::client::{CheckResult, retry, wait_connected, wait_disconnected};

/// The group of all test keys.
pub(super) const GROUP: &str = "orana-suite";

/// A connected client with its backend.
pub(super) struct ConfigClient {
    pub(super) client: Arc<dyn ConfigTestClient>,
    pub(super) backend: Arc<dyn ConfigBackend>,
}

pub(super) fn key(key: &str) -> CheckResult<ConfigKey> {
    Ok(ConfigKey::new(GROUP, key)?)
}

impl ConfigClient {
    pub(super) async fn connect(product: &dyn ConfigCenterUnderTest, login: TestLogin) -> CheckResult<ConfigClient> {
        let client = product.connect(login)?;
        let client = ConfigClient {
            backend: client.backend(),
            client,
        };
        client.epoch().await?;
        Ok(client)
    }

    /// Waits for a connection and returns the epoch.
    pub(super) async fn epoch(&self) -> CheckResult<u64> {
        wait_connected(self.backend.connection_status(), 0).await
    }

    pub(super) async fn wait_disconnected(&self) -> CheckResult {
        wait_disconnected(self.backend.connection_status()).await
    }

    pub(super) async fn publish(&self, name: &str, text: &str) -> CheckResult {
        Ok(self.backend.publish(&key(name)?, text).await?)
    }

    /// Publishes a text, with retries while connections are opened.
    pub(super) async fn publish_with_retry(&self, name: &str, text: &str) -> CheckResult {
        retry(|| self.publish(name, text)).await
    }

    pub(super) async fn remove(&self, name: &str) -> CheckResult {
        Ok(self.backend.remove(&key(name)?).await?)
    }

    /// The current text.
    pub(super) async fn get(&self, name: &str) -> CheckResult<Option<String>> {
        let content = self.backend.get(&key(name)?).await?;
        Ok(content.map(|text| text.to_string()))
    }

    /// A config center with this backend.
    pub(super) fn center(&self) -> CheckResult<ConfigCenter> {
        self.center_with(|_| {})
    }

    /// The same with other settings.
    pub(super) fn center_with(&self, change: impl FnOnce(&mut ConfigSettings)) -> CheckResult<ConfigCenter> {
        let url = ServiceUrl::parse("suite://h:1?timeout=20000&retry.period=200")?;
        let mut settings = ConfigSettings::from_url(&url)?;
        change(&mut settings);
        let backend = Arc::clone(&self.backend);
        let builder = ConfigCenter::builder(&url).backend("suite", move |_| Ok(Arc::clone(&backend)));
        Ok(builder.settings(settings).build()?)
    }
}

pub(super) async fn subscribe(center: &ConfigCenter, name: &str) -> CheckResult<ConfigSubscription> {
    Ok(center.subscribe(GROUP, name).await?)
}

/// Waits until a subscriber has this text and has been notified.
pub(super) async fn wait_for_text(
    subscription: &mut ConfigSubscription,
    wanted: Option<&str>,
    max_wait: Duration,
) -> CheckResult<ConfigValue> {
    let deadline = Instant::now() + max_wait;
    let news = subscription.changed().now_or_never().flatten();
    let mut value = news.unwrap_or_else(|| subscription.current());
    while value.text.as_deref() != wanted || !value.is_known() {
        let left = deadline.saturating_duration_since(Instant::now());
        value = match timeout(left, subscription.changed()).await {
            Ok(Some(value)) => value,
            Ok(None) => return Err("the center was closed".into()),
            Err(_) => {
                let key = subscription.key();
                let shown = |text: Option<&str>| text.map(|text| text.chars().take(80).collect::<String>());
                return Err(format!(
                    "{key}: {:?} instead of {:?} after {max_wait:?}",
                    shown(value.text.as_deref()),
                    shown(wanted)
                )
                .into());
            }
        };
    }
    Ok(value)
}

/// Waits until a watch has ended.
pub(super) async fn wait_for_end(receiver: &mut ConfigReceiver, max_wait: Duration) -> CheckResult {
    let ended = async { while receiver.recv().await.is_some() {} };
    timeout(max_wait, ended)
        .await
        .map_err(|_| format!("the watch has not ended within {max_wait:?}").into())
}
