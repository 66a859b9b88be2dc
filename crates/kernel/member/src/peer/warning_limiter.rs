//! Limits how often the log warns about the same problem with a connecting member, which tries again
//! several times per second.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Minimum time between two equal warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of warnings per interval. Strangers choose their addresses and numbers, so this bounds their lines.
const MAX_WARNINGS: usize = 60;

/// Remembers when each warning was logged.
#[derive(Debug, Default)]
pub(super) struct WarningLimiter(Mutex<HashMap<(String, u64), Instant>>);

impl WarningLimiter {
    /// Whether to log a warning about a peer at `address` now. Warnings with different numbers are
    /// independent.
    pub(super) fn admit(&self, address: &str, number: u64, now: Instant) -> bool {
        // Each connection comes from another port.
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).to_owned();
        let mut logged = self.0.lock();
        logged.retain(|_, last| now.duration_since(*last) < WARNING_INTERVAL);
        if logged.len() >= MAX_WARNINGS || logged.contains_key(&(host.clone(), number)) {
            return false;
        }
        logged.insert((host, number), now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strangers_cause_a_bounded_number_of_warnings() {
        let (limiter, now) = (WarningLimiter::default(), Instant::now());
        let admitted = (0..1000).filter(|number| limiter.admit("10.0.0.1:4000", *number, now));
        assert_eq!(admitted.count(), 60);
    }

    #[test]
    fn each_warning_appears_once_a_minute() {
        let (limiter, now) = (WarningLimiter::default(), Instant::now());
        assert!(limiter.admit("10.0.0.1:4000", 1, now));
        assert!(!limiter.admit("10.0.0.1:4001", 1, now + Duration::from_secs(59)));
        assert!(limiter.admit("10.0.0.1:4002", 2, now));
        assert!(limiter.admit("10.0.0.2:4000", 1, now));
        assert!(limiter.admit("10.0.0.1:4003", 1, now + Duration::from_secs(61)));
    }
}
