//! Selects the server for the next request: the one that responded last, and after some time the
//! preferred one again. Time is an argument.

use std::time::Duration;

use tokio::time::Instant;

/// How long another server than the first one is used before the first one is tried again. About the
/// same as in Netflix' Java client.
const PREFERRED_RETRY_INTERVAL: Duration = Duration::from_secs(20 * 60);

/// The state for a list of servers, which are known by index only.
#[derive(Debug)]
pub(super) struct ServerSelector {
    count: usize,
    /// The server that responded last.
    current: usize,
    /// When another server than the first one became the current one.
    failed_over_at: Option<Instant>,
}

impl ServerSelector {
    /// A selector for `count` servers.
    pub(super) fn new(count: usize) -> ServerSelector {
        ServerSelector {
            count,
            current: 0,
            failed_over_at: None,
        }
    }

    /// The indexes in the order in which the servers should be tried now.
    pub(super) fn candidates(&mut self, now: Instant) -> Vec<usize> {
        if self
            .failed_over_at
            .is_some_and(|since| now.duration_since(since) >= PREFERRED_RETRY_INTERVAL)
        {
            // If the first server does not respond, the next one that does becomes the current one
            // again.
            (self.current, self.failed_over_at) = (0, None);
        }
        (self.current..self.count).chain(0..self.current).collect()
    }

    /// Records that a server responded.
    pub(super) fn record_success(&mut self, index: usize, now: Instant) {
        if index == 0 {
            self.failed_over_at = None;
        } else if self.current != index || self.failed_over_at.is_none() {
            self.failed_over_at = Some(now);
        }
        self.current = index;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_responding_server_is_used_until_the_first_one_is_tried_again() {
        let mut selector = ServerSelector::new(3);
        let start = Instant::now();
        assert_eq!(selector.candidates(start), [0, 1, 2]);
        selector.record_success(1, start);
        assert_eq!(selector.candidates(start), [1, 2, 0]);
        selector.record_success(2, start);
        assert_eq!(selector.candidates(start + PREFERRED_RETRY_INTERVAL / 2), [2, 0, 1]);
        assert_eq!(selector.candidates(start + PREFERRED_RETRY_INTERVAL), [0, 1, 2]);
        // The first server is still down.
        selector.record_success(1, start + PREFERRED_RETRY_INTERVAL);
        assert_eq!(selector.candidates(start + PREFERRED_RETRY_INTERVAL), [1, 2, 0]);
        selector.record_success(0, start + PREFERRED_RETRY_INTERVAL);
        assert_eq!(selector.candidates(start + 9 * PREFERRED_RETRY_INTERVAL), [0, 1, 2]);
    }
}
