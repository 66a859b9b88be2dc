//! The time of day, for timestamps. Deadlines use [`std::time::Instant`], which never runs backwards.

use std::time::{SystemTime, UNIX_EPOCH};

use orana_core::Timestamp;

/// Reads the wall clock, which can jump in either direction. A time before the Unix epoch is reported as the epoch.
pub fn wall_time() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    Timestamp::UNIX_EPOCH + since.unwrap_or_default()
}
