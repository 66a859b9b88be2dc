//! Wall-clock time. Warm-up needs it, because providers register their start time.

use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970-01-01 UTC, the unit of the URL parameter `timestamp`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EpochMillis(pub u64);

impl EpochMillis {
    /// The current time.
    pub fn now() -> EpochMillis {
        let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        EpochMillis(u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX))
    }
}
