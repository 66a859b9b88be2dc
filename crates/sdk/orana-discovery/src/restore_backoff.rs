//! Limits how often a program restores one record that another client keeps removing. Reads no clock.

use std::time::Duration;

use orana_core::{Backoff, jitter};
use tokio::time::Instant;

/// Even the first restoration waits: a recursive deletion can finish, and programs that share a record do not all
/// write it at the same moment.
const DELAYS: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));

/// After this time without a removal, the next one counts as the first.
const QUIET_PERIOD: Duration = Duration::from_secs(120);

/// The recent removals of one record.
#[derive(Debug)]
pub(crate) struct RestoreBackoff {
    delays: Backoff,
    last_removal: Option<Instant>,
}

impl Default for RestoreBackoff {
    fn default() -> RestoreBackoff {
        RestoreBackoff {
            delays: DELAYS,
            last_removal: None,
        }
    }
}

impl RestoreBackoff {
    /// Counts a removal and returns the time until the record is restored. `chance` in `0.0..1.0` selects the jitter.
    pub(crate) fn next_delay(&mut self, now: Instant, chance: f64) -> Duration {
        let before = self.last_removal.replace(now);
        if before.is_some_and(|before| now.duration_since(before) >= QUIET_PERIOD) {
            self.delays.reset();
        }
        jitter(self.delays.next_delay(), 0.75..1.25, chance)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_while_a_record_keeps_disappearing_and_start_again_after_a_quiet_time() {
        let mut backoff = RestoreBackoff::default();
        let mut now = Instant::now();
        for millis in [
            500, 1000, 2000, 4000, 8000, 16_000, 30_000, 30_000, 30_000, 30_000, 30_000, 30_000,
        ] {
            let delay = backoff.next_delay(now, 0.5);
            assert_eq!(delay, Duration::from_millis(millis));
            now += delay;
        }
        assert_eq!(backoff.next_delay(now + QUIET_PERIOD, 0.5), Duration::from_millis(500));
    }
}
