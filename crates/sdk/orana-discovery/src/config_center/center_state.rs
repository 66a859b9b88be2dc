//! The subscribed keys of a config center, and the tasks that watch them.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use orana_core::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{ConfigBackend, ConfigKey, ConfigSettings, ConfigUpdate, ConfigValue};
use crate::driver::{self, TaskOutput};
use crate::policy_state::{PolicyState, ProductPolicy, WatchItem};
use crate::reconciler::ReconcileStep;

/// A config center: keeps subscriptions to keys.
pub(super) struct ConfigPolicy {
    pub(super) settings: ConfigSettings,
    pub(super) backend: Arc<dyn ConfigBackend>,
}

pub(super) type ConfigCenterState = PolicyState<ConfigPolicy>;

/// The value of a key, shared by its subscribers.
pub(super) struct SharedConfigValue {
    pub(super) value: watch::Sender<ConfigValue>,
    /// The step whose watch updates the value.
    source: Mutex<Option<ReconcileStep>>,
}

impl ProductPolicy for ConfigPolicy {
    const PRODUCT: &'static str = "config center";
    const MAX_CONCURRENT_REQUESTS: usize = 64;
    /// No program has that many rules; the limit stops a faulty loop.
    const MAX_WATCHES: usize = 16_384;
    type Query = ConfigKey;
    type Watched = SharedConfigValue;

    fn timeout(&self) -> Duration {
        self.settings.timeout
    }

    async fn watch(
        shared: Arc<ConfigCenterState>,
        item: Arc<WatchItem<ConfigPolicy>>,
        step: ReconcileStep,
    ) -> TaskOutput {
        let watch = shared.policy.backend.watch(&item.key);
        let mut receiver = match shared.with_timeout(watch).await {
            Ok(receiver) => receiver,
            Err(error) => return TaskOutput::Step(Err(error)),
        };
        let start = Instant::now();
        *item.value.source.lock() = Some(step);
        if let Some(first) = receiver.try_recv() {
            apply_update(&shared, &item, step, first, receiver.is_provisional);
        }
        driver::step_finished(&shared, step, Ok(()));
        // The reconciler can start another step now.
        shared.wakeup.notify_one();
        while let Some(update) = receiver.recv().await {
            apply_update(&shared, &item, step, update, receiver.is_provisional);
        }
        TaskOutput::stream_closed(start)
    }

    fn watch_name(watch: &WatchItem<ConfigPolicy>) -> &dyn Display {
        &watch.key
    }

    fn watch_ended(watched: &SharedConfigValue, now: Instant) {
        *watched.source.lock() = None;
        watched.modify_silently(|value| value.mark_stale(now));
    }

    fn connection_changed(watched: &SharedConfigValue, epoch: Option<u64>, _same_session: bool, now: Instant) {
        if epoch.is_none() {
            watched.modify_silently(|value| value.mark_stale(now));
        } else if watched.source.lock().map(|step| step.epoch) == epoch {
            watched.modify_silently(ConfigValue::mark_fresh);
        }
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.backend.close()
    }
}

/// Applies an update of the watch that `step` has started, and notifies subscribers if the value has
/// changed.
fn apply_update(
    shared: &ConfigCenterState,
    item: &WatchItem<ConfigPolicy>,
    step: ReconcileStep,
    update: ConfigUpdate,
    is_provisional: bool,
) {
    let problem = {
        let source = item.value.source.lock();
        // A later watch may have begun before this one was aborted.
        if *source != Some(step) {
            return;
        }
        let value = &item.value.value;
        let before = value.borrow().problem.clone();
        let limit = shared.policy.settings.max_length;
        value.send_if_modified(|value| match is_provisional {
            true => value.apply_provisional(update, limit),
            false => value.apply(update, limit),
        });
        let now = value.borrow().problem.clone();
        now.filter(|now| before.as_ref() != Some(now))
    };
    if let Some(problem) = problem {
        let message = "invalid content in the config center, the previous one stays in effect";
        shared.log_failure(message, &item.key, &problem);
    }
}

impl SharedConfigValue {
    pub(super) fn new() -> SharedConfigValue {
        SharedConfigValue {
            value: watch::Sender::new(ConfigValue::not_ready()),
            source: Mutex::new(None),
        }
    }

    /// Changes the value without a notification.
    fn modify_silently(&self, change: impl FnOnce(&mut ConfigValue)) {
        self.value.send_if_modified(|value| {
            change(value);
            false
        });
    }
}
