//! The minimum rate of one kind of work, which applies however busy the server is.

use std::time::Duration;

use tokio::time::Instant;

/// Limits the burst after a round that came late.
const MAX_SAVED_TIME: Duration = Duration::from_millis(500);

/// Earns one turn per interval while work is waiting.
#[derive(Default)]
pub(super) struct MinimumRate {
    /// The turns up to this time were taken.
    taken_until: Option<Instant>,
}

impl MinimumRate {
    /// Work begins to wait.
    pub(super) fn restart(&mut self, now: Instant) {
        self.taken_until = Some(now);
    }

    /// Takes the turns that were earned since the last call.
    pub(super) fn take(&mut self, interval: Duration, now: Instant) -> usize {
        let saved = now.saturating_duration_since(self.taken_until.unwrap_or(now));
        let saved = saved.min(MAX_SAVED_TIME);
        let turns = (saved.as_nanos() / interval.as_nanos()) as u32;
        self.taken_until = Some(now - (saved - interval * turns));
        turns as usize
    }
}
