//! Builds a typed config, and chooses its first value: the config center's content, the snapshot, or the default.

use std::error::Error;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use orana_core::BoxFuture;
use orana_discovery::config_center::ConfigSubscription;
use serde::de::{DeserializeOwned, Deserializer};
use tokio::time::Instant;

use super::error::{ConfigCenterError, ConfigCenterErrorKind, ConfigName};
use super::format::{self, ConfigFormat, ContentError};
use super::live_config::{ConfigLoader, FirstValue, LiveConfig, ParseFn};
use super::snapshot::SnapshotFile;
use super::{ConfigClient, DEFAULT_GROUP};
use crate::Application;

/// How long to wait for an unresponsive config center before using the snapshot. A refused connection needs no wait.
const SNAPSHOT_AFTER: Duration = Duration::from_secs(5);

type ValidateFn<T> = dyn Fn(&T) -> Result<(), String> + Send + Sync;

/// The settings of a [`LiveConfig`]. [`Application::config`] creates it, and `.await` loads the first value:
///
/// | the config center | with a snapshot | without one |
/// |---|---|---|
/// | has a good text | that text | that text |
/// | has no text, or an invalid one | the default, else an error | the same |
/// | denies access | an error | an error |
/// | has lost quorum | the snapshot | its text, else the default, else an error |
/// | is unreachable | the snapshot | after `timeout`: the default, else an error |
#[must_use = "the config is loaded only when this is awaited"]
pub struct LiveConfigBuilder<T> {
    application: Application,
    data_id: String,
    group: String,
    /// `None` if the data ID names no format.
    parse: Option<Box<ParseFn<T>>>,
    validations: Vec<Box<ValidateFn<T>>>,
    default: Option<T>,
    has_snapshot: bool,
    snapshot_directory: Option<PathBuf>,
}

impl Application {
    /// Loads a config as a serde type, and follows its changes. The end of the data ID selects the [format](ConfigFormat).
    /// The config center is that of [`Application::configs`]. The module [`config_center`](super) has an example.
    pub fn config<T: DeserializeOwned + Send + Sync + 'static>(&self, data_id: &str) -> LiveConfigBuilder<T> {
        let builder = LiveConfigBuilder {
            application: self.clone(),
            data_id: data_id.to_owned(),
            group: DEFAULT_GROUP.to_owned(),
            parse: None,
            validations: Vec::new(),
            default: None,
            has_snapshot: true,
            snapshot_directory: None,
        };
        match ConfigFormat::of_data_id(data_id) {
            Some(format) => builder.format(format),
            None => builder,
        }
    }
}

impl<T: DeserializeOwned + Send + Sync + 'static> LiveConfigBuilder<T> {
    /// Sets the group. The default is `DEFAULT_GROUP`, whatever the group of the registry is.
    pub fn group(mut self, group: &str) -> Self {
        group.clone_into(&mut self.group);
        self
    }

    /// Sets the format, if the data ID does not end in its extension.
    pub fn format(mut self, format: ConfigFormat) -> Self {
        self.parse = Some(Box::new(move |text| format.parse(text)));
        self
    }

    /// Combines each text with other sources, such as files and environment variables, in place of the format. `layer`
    /// returns what the type is deserialized from, such as a `Config` of the crate `config`. It may block.
    pub fn layer_with<D, E>(mut self, layer: impl Fn(&str) -> Result<D, E> + Send + Sync + 'static) -> Self
    where
        D: Deserializer<'static>,
        E: Into<Box<dyn Error + Send + Sync>>,
    {
        let failed = |error: E| ContentError {
            source: Some(Arc::from(error.into())),
            ..ContentError::new("cannot parse it, or combine it with the other layers", None)
        };
        self.parse = Some(Box::new(move |text| format::deserialize(layer(text).map_err(failed)?)));
        self
    }

    /// Adds a check that each version must pass. The error is logged and shown to operators, so it must not quote a
    /// secret.
    pub fn validate(mut self, check: impl Fn(&T) -> Result<(), String> + Send + Sync + 'static) -> Self {
        self.validations.push(Box::new(check));
        self
    }

    /// Sets the value to start with if there is no good one. It is not validated.
    pub fn default(mut self, value: T) -> Self {
        self.default = Some(value);
        self
    }

    /// Whether to keep the last good content on disk, so that the application can start during an outage. The default
    /// is `true`, unless the address has `file-cache=false`.
    pub fn snapshot(mut self, has_snapshot: bool) -> Self {
        self.has_snapshot = has_snapshot;
        self
    }

    /// Sets the directory of the snapshot. The default is `~/.orana/snapshots`. In a container, use a volume that outlasts
    /// a restart.
    pub fn snapshot_directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.snapshot_directory = Some(directory.into());
        self
    }

    fn snapshot_file(&self, client: &ConfigClient) -> Option<SnapshotFile> {
        let center = &client.url;
        if !self.has_snapshot || !center.flag_or("file-cache", true) {
            return None;
        }
        let default = || SnapshotFile::default_directory().filter(|_| center.protocol() != Some("memory"));
        let directory = self.snapshot_directory.clone().or_else(default)?;
        let name = client.name(&self.data_id);
        Some(SnapshotFile::new(&directory, self.application.name(), center, &name))
    }

    async fn load(self) -> Result<LiveConfig<T>, ConfigCenterError> {
        let unscoped = ConfigName {
            data_id: self.data_id.clone(),
            group: self.group.clone(),
            namespace: None,
        };
        let client = self
            .application
            .configs()
            .map_err(|error| unscoped.setup_failed(&error))?;
        let client = client.group(&self.group);
        let name = client.name(&self.data_id);
        let snapshot = self.snapshot_file(&client);
        let parse = self.parse.ok_or_else(|| {
            let message = "its data ID does not end in `.yaml`, `.json`, `.toml` or `.properties`; call `format`";
            name.error(ConfigCenterErrorKind::Invalid, message)
        })?;
        let parse = Box::new(move |text: &str| {
            let value = parse(text)?;
            let validated = self.validations.iter().try_for_each(|check| check(&value));
            validated.map_err(|reason| ContentError::new(reason, None))?;
            Ok(value)
        });
        let loader = Arc::new(ConfigLoader { name, parse, snapshot });
        let subscription = client.subscribe(&self.data_id).await?;
        let timeout = client.center(&self.data_id).await?.settings().timeout;
        let first = match (first_value(&loader, &subscription, timeout).await, self.default) {
            (Ok(first), _) => first,
            // Wrong credentials would otherwise go unnoticed.
            (Err(error), Some(value)) if error.kind() != ConfigCenterErrorKind::Forbidden => {
                if error.kind() == ConfigCenterErrorKind::Unavailable {
                    tracing::warn!(%error, "starting with the default of a config");
                }
                FirstValue {
                    value,
                    text: None,
                    error: Some(error),
                }
            }
            (Err(error), _) => return Err(error),
        };
        Ok(LiveConfig::start(first, loader, subscription))
    }
}

async fn first_value<T: Send + Sync + 'static>(
    loader: &Arc<ConfigLoader<T>>,
    subscription: &ConfigSubscription,
    timeout: Duration,
) -> Result<FirstValue<T>, ConfigCenterError> {
    let start = Instant::now();
    let failed = |error| loader.name.request_failed(error);
    let first_attempt = subscription.wait_known_if_reachable(start + timeout.min(SNAPSHOT_AFTER));
    let mut answered = first_attempt.await.map_err(failed);
    if let Err(outage) = &answered
        && outage.kind() == ConfigCenterErrorKind::Unavailable
    {
        if let Some(first) = snapshot_value(loader, outage.clone()).await {
            return Ok(first);
        }
        answered = subscription.wait_known(start + timeout).await.map_err(failed);
    }
    if let Err(error) = answered {
        if error.kind() == ConfigCenterErrorKind::Forbidden {
            loader.remove_snapshot().await;
        }
        return Err(error);
    }
    let answer = subscription.current();
    if answer.is_provisional
        && let Some(first) = snapshot_value(loader, loader.no_quorum()).await
    {
        return Ok(first);
    }
    Ok(FirstValue {
        value: loader.load(&answer).await?,
        text: answer.text,
        error: None,
    })
}

async fn snapshot_value<T: Send + Sync + 'static>(
    loader: &Arc<ConfigLoader<T>>,
    outage: ConfigCenterError,
) -> Option<FirstValue<T>> {
    let (text, value) = loader.load_snapshot().await?;
    tracing::warn!(error = %outage, "starting from the snapshot of a config");
    Some(FirstValue {
        value,
        text: Some(text),
        error: Some(outage),
    })
}

impl<T: DeserializeOwned + Send + Sync + 'static> IntoFuture for LiveConfigBuilder<T> {
    type Output = Result<LiveConfig<T>, ConfigCenterError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.load())
    }
}

impl<T> fmt::Debug for LiveConfigBuilder<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveConfigBuilder")
            .field("data_id", &self.data_id)
            .field("group", &self.group)
            .finish_non_exhaustive()
    }
}
