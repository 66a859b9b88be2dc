//! `dubbo.properties` from the config center, for all applications and for this one. Read at the
//! start and updated on changes.

use std::sync::Arc;

use arc_swap::ArcSwap;
use orana_discovery::config_center::{ConfigCenter, ConfigSubscription};
use tokio_util::task::AbortOnDropHandle;

use crate::application::registry_error;
use crate::config::{ExternalScope, LayeredConfig, Layers};
use crate::setup_error::SetupResult;

/// The key of both documents.
const PROPERTIES: &str = "dubbo.properties";

/// Watches both documents. Dropping it stops the updates.
pub(crate) struct RemoteConfig {
    _updater: AbortOnDropHandle<()>,
    _config_center: ConfigCenter,
}

/// Both documents, and the other configuration sources.
struct RemoteProperties {
    layers: Layers,
    address: String,
    application: Arc<str>,
    global: ConfigSubscription,
    own: ConfigSubscription,
}

impl RemoteConfig {
    /// Loads `layers` and the documents of the config center into `configuration`, now and after
    /// every change. If a changed document is invalid, the previous configuration stays in force and a
    /// warning is logged.
    pub(crate) async fn start(
        config_center: ConfigCenter,
        application: Arc<str>,
        layers: Layers,
        layered_config: Arc<ArcSwap<LayeredConfig>>,
    ) -> SetupResult<RemoteConfig> {
        let center_error = |error| registry_error(format!("config center {}", config_center.address()), error);
        let subscribe = |group| config_center.subscribe(group, PROPERTIES);
        let mut properties = RemoteProperties {
            layers,
            address: config_center.address().to_owned(),
            global: subscribe("dubbo").await.map_err(center_error)?,
            own: subscribe(&application).await.map_err(center_error)?,
            application,
        };
        layered_config.store(Arc::new(properties.load()?));
        let task = tokio::spawn(async move {
            loop {
                let changed = tokio::select! {
                    changed = properties.global.changed() => changed,
                    changed = properties.own.changed() => changed,
                };
                if changed.is_none() {
                    return;
                }
                match properties.load() {
                    Ok(loaded) => {
                        layered_config.store(Arc::new(loaded));
                        tracing::info!(
                            config_center = properties.address,
                            "configuration changed; it applies to references and services created from now on"
                        );
                    }
                    Err(error) => {
                        tracing::warn!(%error, "`dubbo.properties` of the config center is invalid; the previous \
                                                configuration stays in effect")
                    }
                }
            }
        });
        Ok(RemoteConfig {
            _updater: AbortOnDropHandle::new(task),
            _config_center: config_center,
        })
    }
}

impl RemoteProperties {
    fn load(&self) -> SetupResult<LayeredConfig> {
        let properties = [
            (ExternalScope::Global, "dubbo", &self.global),
            (ExternalScope::Application, &*self.application, &self.own),
        ];
        let mut layers = self.layers.clone();
        for (scope, group, subscription) in properties {
            if let Some(text) = subscription.current().text {
                let place = format!("{}/{group}/{PROPERTIES}", self.address);
                layers = layers.external(scope, &place, &text)?;
            }
        }
        let layered_config = LayeredConfig::load(layers)?;
        for warning in layered_config.warnings() {
            tracing::warn!(application = &*self.application, "{warning}");
        }
        Ok(layered_config)
    }
}
