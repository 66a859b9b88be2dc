//! The time of the state, which it takes from the timestamps of log entries. A wrong timestamp must neither stick nor
//! delete anything.

use std::time::Duration;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

/// If a new leader's clock is behind by at most this much, the state's time stands still until that clock catches up.
const MAX_STANDSTILL: Duration = Duration::from_mins(1);
/// A timestamp is confirmed by a later one that is at least this far ahead of it.
const CONFIRMATION_DELAY: Duration = Duration::from_hours(1);

/// The time against which retention periods are measured. It lags the state's time by at least an hour, so a clock that
/// is far ahead has to stay there for that long before old records are deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RetentionClock {
    confirmed: Timestamp,
    candidate: Timestamp,
}

/// The state's time after an entry with the timestamp `entry`.
pub(crate) fn next_time(current: Timestamp, entry: Timestamp) -> Timestamp {
    if current - entry > MAX_STANDSTILL {
        entry
    } else {
        current.max(entry)
    }
}

impl RetentionClock {
    pub(crate) fn advance(&mut self, now: Timestamp) {
        if now < self.candidate {
            self.confirmed = self.confirmed.min(now);
            self.candidate = now;
        } else if now - self.candidate >= CONFIRMATION_DELAY {
            self.confirmed = self.candidate;
            self.candidate = now;
        }
    }

    /// Whether a record that was written at `written_at` has certainly outlived `retention`.
    pub(crate) fn has_outlived(self, written_at: Timestamp, retention: Duration) -> bool {
        self.confirmed - written_at > retention
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 60;

    fn minute(minute: i64) -> Timestamp {
        Timestamp::from_secs(1_800_000_000 + minute * 60)
    }

    #[test]
    fn time_stands_still_for_a_small_step_back_and_follows_a_large_one() {
        for (current, entry, expected) in [(0, 5, 5), (1, 0, 1), (8 * 60, 0, 0)] {
            assert_eq!(next_time(minute(current), minute(entry)), minute(expected));
        }
    }

    #[test]
    fn a_retention_period_ends_only_by_a_confirmed_time() {
        for (minutes, expected) in [
            (&[0, 400 * DAY][..], false),
            (&[0, 400 * DAY, 400 * DAY + 59], false),
            (&[0, 400 * DAY, 1, 90], false),
            (&[0, 400 * DAY, 1, 400 * DAY + 90], false),
            (&[0, 400 * DAY, 400 * DAY + 60], true),
            (&[0, 400 * DAY, 400 * DAY + 60, 2], false),
            (&[0, -400 * DAY, 400 * DAY, 407 * DAY], true),
        ] {
            let mut clock = RetentionClock::default();
            minutes.iter().for_each(|at| clock.advance(minute(*at)));
            let found = clock.has_outlived(minute(0), Duration::from_hours(365 * 24));
            assert_eq!(found, expected, "{minutes:?}");
        }
    }
}
