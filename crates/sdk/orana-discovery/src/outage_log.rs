//! Decides which events of an outage are new. An unavailable registry is retried for ever, and each
//! attempt fails.

use std::sync::Arc;
use std::time::Duration;

use orana_core::LogThrottle;

use crate::backend::ConnectionStatus;

/// Which states of a connection were logged since it was last up. Every failed attempt to connect has a
/// different error text, so the texts cannot be compared.
#[derive(Debug, Default)]
pub(crate) struct OutageLog {
    down: bool,
    rejected: Option<Arc<str>>,
}

/// Limits the log lines about failed requests: an unavailable registry fails a thousand services at once.
pub(crate) fn failure_throttle() -> LogThrottle {
    LogThrottle::with_burst(5, Duration::from_secs(10))
}

impl OutageLog {
    /// Whether to log this status.
    pub(crate) fn should_log(&mut self, status: &ConnectionStatus) -> bool {
        match status {
            ConnectionStatus::Connected { .. } => {
                *self = OutageLog::default();
                true
            }
            ConnectionStatus::Connecting => false,
            ConnectionStatus::Disconnected { .. } => !std::mem::replace(&mut self.down, true),
            ConnectionStatus::Rejected { reason } => self.rejected.replace(Arc::clone(reason)).as_ref() != Some(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn down(reason: &str) -> ConnectionStatus {
        ConnectionStatus::Disconnected { reason: reason.into() }
    }

    fn rejected(reason: &str) -> ConnectionStatus {
        ConnectionStatus::Rejected { reason: reason.into() }
    }

    #[test]
    fn an_outage_is_logged_when_it_begins_and_when_it_ends() {
        let mut log = OutageLog::default();
        assert!(!log.should_log(&ConnectionStatus::Connecting));
        assert!(log.should_log(&down("connection refused")));
        for attempt in 0..1000 {
            assert!(!log.should_log(&down(&format!("attempt {attempt} failed"))));
            assert!(!log.should_log(&ConnectionStatus::Connecting));
        }
        assert!(log.should_log(&ConnectionStatus::Connected { epoch: 1 }));
        assert!(log.should_log(&down("connection reset")));
    }

    #[test]
    fn a_rejection_is_logged_again_only_for_another_reason() {
        let mut log = OutageLog::default();
        assert!(log.should_log(&rejected("no such user")));
        assert!(log.should_log(&down("closed")));
        assert!(!log.should_log(&rejected("no such user")));
        assert!(!log.should_log(&down("closed")));
        assert!(log.should_log(&rejected("wrong password")));
    }
}
