//! Stops writes that may have waited in a socket buffer while this process was paused.
//!
//! The kernel keeps accepting requests for a stopped process. Their clients time out, move to another member and write
//! something newer, which the old request would overwrite. No client protocol says when a request was sent, so the
//! member rejects such writes for a moment after a pause, while it works through its buffers.
//!
//! Registrations are not rejected, because an application may not survive their failure. They are delayed instead, so
//! that a request whose client has closed the connection is canceled before it is proposed.

use std::time::{Duration, Instant};

use orana_state::{Command, CommandAction};

/// The default request timeout of Nacos clients. After a shorter pause, they are still waiting for their response.
const MIN_PAUSE: Duration = Duration::from_secs(3);
/// How long after a pause a request may still be an old one.
const BACKLOG_TIME: Duration = Duration::from_secs(2);
/// How long a registration or deregistration from the backlog waits. If its client has given up, the end of the
/// connection is already in the socket buffer, and only has to be read.
pub(crate) const BACKLOG_DELAY: Duration = Duration::from_millis(100);

/// Detects pauses from the gaps between the ticks of a periodic task.
#[derive(Default)]
pub(crate) struct PauseGuard {
    last_tick: Option<Instant>,
    resumed_at: Option<Instant>,
}

impl PauseGuard {
    /// Must be called much more often than [`MIN_PAUSE`].
    pub(crate) fn tick(&mut self, now: Instant) {
        if self.is_tick_overdue(now) {
            self.resumed_at = Some(now);
        }
        self.last_tick = Some(now);
    }

    /// Whether a request that is read now may have been sent during a pause. A request can be read before the first
    /// tick after the pause.
    pub(crate) fn has_backlog(&self, now: Instant) -> bool {
        self.is_tick_overdue(now) || self.resumed_at.is_some_and(|resumed| now - resumed < BACKLOG_TIME)
    }

    fn is_tick_overdue(&self, now: Instant) -> bool {
        self.last_tick.is_some_and(|tick| now - tick >= MIN_PAUSE)
    }
}

/// Whether a late copy of the command could overwrite newer data for good. The writes of a session are fenced when it
/// moves.
pub(crate) fn is_guarded(command: &Command) -> bool {
    command.issuer.is_none()
        && matches!(
            command.action,
            CommandAction::Audited(_)
                | CommandAction::SetInstance(_)
                | CommandAction::Write(_)
                | CommandAction::Multi(_)
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_pause_leaves_a_backlog_for_two_seconds() {
        let start = Instant::now();
        let mut guard = PauseGuard::default();
        for (seconds, has_backlog) in [(10, false), (12, false), (60, true), (61, true), (62, false)] {
            let now = start + Duration::from_secs(seconds);
            assert_eq!(guard.has_backlog(now), has_backlog, "before the tick at {seconds} s");
            guard.tick(now);
            assert_eq!(guard.has_backlog(now), has_backlog, "after the tick at {seconds} s");
        }
    }
}
