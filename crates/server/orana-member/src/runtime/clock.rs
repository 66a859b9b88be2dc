//! The time of day, for timestamps. Deadlines use [`std::time::Instant`], which never runs backwards.

use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970, or 0 if the clock shows an earlier time.
pub fn unix_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as i64)
}
