//! The task of a directory: passes events to the provider set, opens connections and publishes lists, but
//! not too often while connections open one by one.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::DirectoryUpdate;
use super::connect_queue::ConnectQueue;
use super::provider_set::ProviderSet;
use super::skipped_entries::{SkippedEntryLog, UnusableEntries};
use super::version::VersionCell;

/// Runs until the directory is dropped, which also cancels running connection attempts.
pub(super) async fn run(
    mut provider_set: ProviderSet,
    mut connects: ConnectQueue,
    mut updates: watch::Receiver<DirectoryUpdate>,
    published: Arc<VersionCell>,
    is_settled: watch::Sender<bool>,
) {
    let mut skipped_log = SkippedEntryLog::default();
    let mut debounce = PublishDebounce::new(Instant::now());
    let mut list = Arc::new(provider_set.build_list());
    let mut expected = None;
    let mut settle_at = None;
    loop {
        let (next_retry, publish_at) = (provider_set.next_retry(), debounce.due());
        // Set if only the routers changed, not the list.
        let mut routers_changed = false;
        tokio::select! {
            update = updates.changed() => {
                if update.is_err() {
                    return;
                }
                let update = updates.borrow_and_update().clone();
                let reconfigured = provider_set.set_governance(update.governance);
                let Some(providers) = update.providers else { continue };
                let is_new = provider_set.providers().is_none_or(|known| !Arc::ptr_eq(known, &providers));
                if is_new || reconfigured || provider_set.is_being_read() != update.last_complete.is_some() {
                    let (open, skipped) = provider_set.apply_list(&providers);
                    provider_set.set_being_read(update.last_complete.as_deref());
                    log_skipped(&skipped, skipped_log.should_warn(&skipped, Instant::now()), providers.len());
                    connects.retain(|url| provider_set.is_connecting(url));
                    connects.connect(open);
                    debounce.mark_changed(true, Instant::now());
                } else {
                    routers_changed = true;
                }
            }
            Some((url, outcome)) = connects.next() => {
                let now = Instant::now();
                let mut changed = provider_set.connect_finished(&url, outcome, now, fastrand::u64(..));
                for _ in 0..MAX_RESULTS_PER_ROUND {
                    let Some((url, outcome)) = connects.try_next() else { break };
                    changed |= provider_set.connect_finished(&url, outcome, now, fastrand::u64(..));
                }
                if changed {
                    // Callers may be waiting for the first connection, and for the last attempt.
                    let is_awaited = settle_at.is_none() || !provider_set.has_untried();
                    debounce.mark_changed(!*is_settled.borrow() && is_awaited, now);
                }
            }
            () = sleep_until(next_retry.unwrap_or_else(Instant::now)), if next_retry.is_some() => {
                connects.retry(provider_set.start_due_retries(Instant::now()));
            }
            () = sleep_until(publish_at.unwrap_or_else(Instant::now)), if publish_at.is_some() => {}
            () = sleep_until(settle_at.unwrap_or_else(Instant::now)), if settle_at.is_some() => {}
        }
        let now = Instant::now();
        let changed = debounce.due().is_some_and(|due| due <= now);
        if changed {
            list = Arc::new(provider_set.build_list());
            expected = provider_set.build_expected_list().map(Arc::new);
            debounce.mark_published(expected.as_ref().unwrap_or(&list).endpoints().len(), now);
        }
        if !provider_set.is_settled() {
            // A call that finds the new list without a connection must see that it can wait.
            is_settled.send_if_modified(|known| std::mem::replace(known, false));
        }
        if changed || routers_changed {
            published.publish(provider_set.version(Arc::clone(&list), expected.clone()));
        }
        let is_early = !*is_settled.borrow() && provider_set.is_settled() && provider_set.has_untried();
        settle_at = Some(settle_at.unwrap_or(now + SETTLE_TIME)).filter(|at| is_early && now < *at);
        let settled = provider_set.is_settled() && settle_at.is_none();
        is_settled.send_if_modified(|known| std::mem::replace(known, settled) != settled);
    }
}

/// Time for the other providers after the first one is connected. Rules and hashes need them for the first
/// call, but a dead host must not delay the start for a whole connect timeout.
const SETTLE_TIME: Duration = Duration::from_millis(500);

/// Maximum number of connection results that are handled before other events.
const MAX_RESULTS_PER_ROUND: usize = 1_024;

/// Logs skipped entries, as a warning if `suppressed` is set: the number of warnings that were
/// suppressed since the last one.
fn log_skipped(skipped: &UnusableEntries, suppressed: Option<u64>, of: usize) {
    let Some((url, why)) = &skipped.first else { return };
    let skipped = skipped.count;
    let message = "providers of the registry's list are skipped";
    match suppressed {
        Some(suppressed) => tracing::warn!(skipped, of, first = url, why, suppressed, "{message}"),
        None => tracing::debug!(skipped, of, first = url, why, "{message}"),
    }
}

/// Minimum interval between two publications, for each endpoint of the list. Building a list takes a
/// fraction of this, so publishing uses only a small part of a core.
const INTERVAL_PER_ENDPOINT: Duration = Duration::from_micros(1);

/// Shorter intervals are ignored: timers are not that precise, and short lists are cheap.
const MIN_INTERVAL: Duration = Duration::from_millis(1);

/// Decides when the list is published next.
#[derive(Debug)]
pub(super) struct PublishDebounce {
    not_before: Instant,
    pending: bool,
}

impl PublishDebounce {
    pub(super) fn new(now: Instant) -> PublishDebounce {
        PublishDebounce {
            not_before: now,
            pending: false,
        }
    }

    /// Records a change of the list. An urgent change is published at once.
    pub(super) fn mark_changed(&mut self, urgent: bool, now: Instant) {
        self.pending = true;
        if urgent {
            self.not_before = now;
        }
    }

    /// The time at which to publish; `None` if the list has not changed.
    pub(super) fn due(&self) -> Option<Instant> {
        self.pending.then_some(self.not_before)
    }

    /// Records a publication at `now` with this number of endpoints.
    pub(super) fn mark_published(&mut self, endpoints: usize, now: Instant) {
        let interval = INTERVAL_PER_ENDPOINT.saturating_mul(u32::try_from(endpoints).unwrap_or(u32::MAX));
        self.pending = false;
        self.not_before = if interval < MIN_INTERVAL { now } else { now + interval };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_list_is_published_at_every_change() {
        let now = Instant::now();
        let mut debounce = PublishDebounce::new(now);
        for endpoints in 0..999 {
            debounce.mark_changed(false, now);
            assert_eq!(debounce.due(), Some(now));
            debounce.mark_published(endpoints, now);
            assert_eq!(debounce.due(), None);
        }
    }

    #[test]
    fn a_long_list_waits_unless_the_change_is_urgent() {
        let now = Instant::now();
        let mut debounce = PublishDebounce::new(now);
        debounce.mark_published(10_000, now);
        debounce.mark_changed(false, now);
        assert_eq!(debounce.due(), Some(now + Duration::from_millis(10)));
        debounce.mark_changed(true, now);
        assert_eq!(debounce.due(), Some(now));
    }
}
