//! A typed value that tracks a config, and the task that replaces the value when new content is valid.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use orana_discovery::config_center::{ConfigSubscription, ConfigValue};
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::error::{ConfigCenterError, ConfigCenterErrorKind, ConfigName};
use super::format::ContentError;
use super::snapshot::SnapshotFile;

/// The last good value of a config. [`Application::config`](crate::Application::config) creates it. Cheap to clone; the
/// updates end with the last clone.
///
/// An invalid text, a deletion and an outage all leave the value as it is. Over `orana://`, the server learns that a text
/// was rejected: it shows that to operators, and a staged rollout counts it as a failed canary.
pub struct LiveConfig<T> {
    shared: Arc<SharedValue<T>>,
    changes: watch::Receiver<()>,
    _updater: Arc<AbortOnDropHandle<()>>,
}

struct SharedValue<T> {
    value: ArcSwap<T>,
    error: ArcSwapOption<ConfigCenterError>,
    changes: watch::Sender<()>,
}

pub(super) type ParseFn<T> = dyn Fn(&str) -> Result<T, ContentError> + Send + Sync;

/// Parses each version of a config into a value, and maintains the config's snapshot.
pub(super) struct ConfigLoader<T> {
    pub(super) name: ConfigName,
    pub(super) parse: Box<ParseFn<T>>,
    pub(super) snapshot: Option<SnapshotFile>,
}

impl<T: Send + Sync + 'static> ConfigLoader<T> {
    /// The value for an answer of the config center.
    pub(super) async fn load(self: &Arc<Self>, answer: &ConfigValue) -> Result<T, ConfigCenterError> {
        if let Some(problem) = &answer.problem {
            return Err(self.name.error(ConfigCenterErrorKind::Invalid, &**problem));
        }
        let Some(text) = answer.text.clone() else {
            if answer.is_provisional {
                return Err(self.no_quorum());
            }
            self.remove_snapshot().await;
            return Err(self.name.not_found());
        };
        self.blocking(move |loader| {
            let value = loader.parse(&text)?;
            loader.snapshot.iter().for_each(|snapshot| snapshot.write(&text));
            Ok(value)
        })
        .await
    }

    pub(super) fn no_quorum(&self) -> ConfigCenterError {
        let message = "the config center has lost quorum, so its response may be out of date";
        self.name.error(ConfigCenterErrorKind::Unavailable, message)
    }

    /// The snapshot's content and parsed value, if there is a valid snapshot.
    pub(super) async fn load_snapshot(self: &Arc<Self>) -> Option<(Arc<str>, T)> {
        let loaded = self.blocking(|loader| {
            let text = loader.snapshot.as_ref().and_then(SnapshotFile::read);
            text.map(|text| Ok((text.as_str().into(), loader.parse(&text)?)))
                .transpose()
        });
        let log = |error: &ConfigCenterError| tracing::warn!(%error, "cannot use the snapshot of a config");
        loaded.await.inspect_err(log).ok()?
    }

    /// A later outage must not bring back what the config center has deleted or denied.
    pub(super) async fn remove_snapshot(self: &Arc<Self>) {
        let removed = self.blocking(|loader| {
            loader.snapshot.iter().for_each(SnapshotFile::remove);
            Ok(())
        });
        // It fails only while the runtime stops.
        let _ = removed.await;
    }

    fn parse(&self, text: &str) -> Result<T, ConfigCenterError> {
        let parsed = catch_unwind(AssertUnwindSafe(|| (self.parse)(text)));
        let parsed = parsed.unwrap_or_else(|_| Err(ContentError::new("parsing or validation has panicked", None)));
        parsed.map_err(|error| self.name.invalid_content(error))
    }

    async fn blocking<R: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<R, ConfigCenterError> + Send + 'static,
    ) -> Result<R, ConfigCenterError> {
        let loader = Arc::clone(self);
        let finished = tokio::task::spawn_blocking(move || work(&loader)).await;
        finished.unwrap_or_else(|error| Err(self.name.error(ConfigCenterErrorKind::Unavailable, error.to_string())))
    }
}

/// The value that the application starts with.
pub(super) struct FirstValue<T> {
    pub(super) value: T,
    /// `None` for the default.
    pub(super) text: Option<Arc<str>>,
    /// Why the config center's content is not being used.
    pub(super) error: Option<ConfigCenterError>,
}

impl<T: Send + Sync + 'static> LiveConfig<T> {
    pub(super) fn start(first: FirstValue<T>, loader: Arc<ConfigLoader<T>>, subscription: ConfigSubscription) -> Self {
        let (sender, changes) = watch::channel(());
        let shared = Arc::new(SharedValue {
            value: ArcSwap::from_pointee(first.value),
            error: ArcSwapOption::from_pointee(first.error),
            changes: sender,
        });
        let updater = tokio::spawn(follow(Arc::clone(&shared), loader, subscription, first.text));
        LiveConfig {
            shared,
            changes,
            _updater: Arc::new(AbortOnDropHandle::new(updater)),
        }
    }
}

impl<T> LiveConfig<T> {
    /// The last good value. It takes no lock, so call it for each request instead of keeping the result.
    pub fn current(&self) -> Arc<T> {
        self.shared.value.load_full()
    }

    /// Waits for a good value that this clone has not returned from this method yet. A slow reader gets only the newest
    /// one. Cancel safe.
    pub async fn changed(&mut self) -> Arc<T> {
        // `shared` has the sender, so the channel stays open.
        let _ = self.changes.changed().await;
        self.current()
    }

    /// Why the current value differs from the config center's: the latest content is invalid or was deleted, or the
    /// config center has not responded since startup. [`Application::status`](crate::Application::status) reports later
    /// outages.
    pub fn error(&self) -> Option<ConfigCenterError> {
        self.shared.error.load().as_deref().cloned()
    }
}

/// `good_text` is the content from which the current value was parsed.
async fn follow<T: Send + Sync + 'static>(
    shared: Arc<SharedValue<T>>,
    loader: Arc<ConfigLoader<T>>,
    mut subscription: ConfigSubscription,
    mut good_text: Option<Arc<str>>,
) {
    let mut answer = subscription.take_current();
    loop {
        let mut rejection = None;
        let is_in_effect = answer.text == good_text && answer.problem.is_none() && shared.error.load().is_none();
        let may_be_older = answer.is_provisional && good_text.is_some();
        if answer.is_known() && !is_in_effect && !may_be_older {
            match loader.load(&answer).await {
                Ok(value) => {
                    shared.error.store(None);
                    if answer.text != good_text {
                        good_text = answer.text;
                        shared.value.store(Arc::new(value));
                        shared.changes.send_replace(());
                        tracing::info!("{} has changed", loader.name);
                    }
                }
                Err(error) => {
                    // An application with a default may not need its config at all.
                    if good_text.is_some() || error.kind() != ConfigCenterErrorKind::NotFound {
                        tracing::warn!(%error, "the last good value of a config stays in effect");
                    }
                    let text = answer.text.filter(|_| answer.problem.is_none());
                    rejection = text.map(|text| subscription.reject(text, error.message().to_owned()));
                    shared.error.store(Some(Arc::new(error)));
                }
            }
        }
        let Some(next) = subscription.changed().await else {
            return;
        };
        answer = next;
        drop(rejection);
    }
}

impl<T> Clone for LiveConfig<T> {
    fn clone(&self) -> LiveConfig<T> {
        LiveConfig {
            shared: Arc::clone(&self.shared),
            changes: self.changes.clone(),
            _updater: Arc::clone(&self._updater),
        }
    }
}

/// Leaves out the value, which can contain secrets.
impl<T> fmt::Debug for LiveConfig<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveConfig")
            .field("error", &self.error())
            .finish_non_exhaustive()
    }
}
