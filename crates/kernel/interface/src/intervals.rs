//! How often the background tasks of features run.

use std::time::Duration;

/// Between two checks for deadlines that an operator has set, such as the end of a drain or of a temporary change.
pub const EXPIRY_INTERVAL: Duration = Duration::from_millis(500);
/// Between two removals of records that nothing needs anymore.
pub const CLEANUP_INTERVAL: Duration = Duration::from_mins(1);
