//! Decides how long viewers share a result that can change without a write, such as the subscribers of a list.
//!
//! The time follows the size of the result and not a measured duration, so that a small registry is always exact,
//! however busy its host is.

use std::time::Duration;

/// A smaller result is cheap enough to compute for every request.
pub const MIN_SHARED_ITEMS: usize = 500;
/// The longest time for which a result is shared.
pub const MAX_REUSE_TIME: Duration = Duration::from_secs(10);
/// An item takes a few microseconds, so recomputing a result uses less than a percent of a core.
const REUSE_TIME_PER_ITEM: Duration = Duration::from_millis(1);

/// The age up to which a result that was computed from this many items may be shown.
pub fn reuse_time(items: usize) -> Duration {
    if items < MIN_SHARED_ITEMS {
        return Duration::ZERO;
    }
    let items = u32::try_from(items).unwrap_or(u32::MAX);
    REUSE_TIME_PER_ITEM.saturating_mul(items).min(MAX_REUSE_TIME)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_results_are_reused_and_never_for_long() {
        for (items, millis) in [(0, 0), (499, 0), (500, 500), (3_000, 3_000), (usize::MAX, 10_000)] {
            assert_eq!(reuse_time(items), Duration::from_millis(millis), "{items}");
        }
    }
}
