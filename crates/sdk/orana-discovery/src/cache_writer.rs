//! Decides when the lists are saved to disk, and retries failed writes.

use std::time::Duration;

use orana_core::Backoff;
use tokio::time::{Instant, sleep, timeout};

use crate::registry_state::RegistryState;

/// Changes within this time are saved together.
const SAVE_DELAY: Duration = Duration::from_millis(500);
/// The maximum time between two attempts.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// Saves the lists after every change. Never returns.
pub(crate) async fn run(shared: &RegistryState) {
    let Some(cache) = &shared.policy.cache else {
        return;
    };
    let mut failures = 0;
    loop {
        if failures == 0 {
            cache.wait_changed().await;
        }
        let wait = Backoff::new(SAVE_DELAY, MAX_RETRY_DELAY).delay(failures);
        match cache.synchronous {
            false => sleep(wait).await,
            // A notification waits until its change was written or failed, so retry at the next change
            // at the latest.
            true if failures > 0 => {
                let _ = timeout(wait, cache.wait_changed()).await;
            }
            true => {}
        }
        let start = Instant::now();
        match cache.save(cache.changes(), shared.lists_to_cache()).await {
            Ok(()) => failures = 0,
            Err(error) => {
                failures += 1;
                if failures == 3 || failures % 60 == 0 {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(error, failures, "cannot save the cache file, retrying");
                }
            }
        }
        // Limit the disk load of large files.
        if !cache.synchronous {
            sleep(start.elapsed() * 4).await;
        }
    }
}

/// Saves unsaved changes once, at shutdown.
pub(crate) async fn flush(shared: &RegistryState) {
    let Some(cache) = shared.policy.cache.as_ref().filter(|cache| cache.is_behind()) else {
        return;
    };
    if let Err(error) = cache.save(cache.changes(), shared.lists_to_cache()).await {
        let error = &error as &dyn std::error::Error;
        tracing::warn!(error, "cannot save the cache file at shutdown");
    }
}
