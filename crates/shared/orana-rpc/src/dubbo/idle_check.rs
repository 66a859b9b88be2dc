//! Decides what the server does with an idle consumer.

use std::time::Duration;

use super::server::ServerOptions;

/// Number of heartbeat intervals without data after which a consumer counts as dead.
const MAX_MISSED_HEARTBEATS: u32 = 3;

/// Interval of the periodic checks of a connection.
pub(super) fn check_interval(options: &ServerOptions) -> Duration {
    // The last quarter of a heartbeat interval is left for the answer.
    let heartbeat = options
        .heartbeat_interval
        .map_or(Duration::MAX, |interval| interval / 4 * 3);
    let often = options.idle_timeout.min(heartbeat).min(Duration::from_secs(10));
    often.max(Duration::from_millis(1))
}

/// The action for an idle consumer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum IdleAction {
    Ignore,
    Ping,
    Close,
}

/// Returns the action after `silence` without data from the consumer and `heartbeats` heartbeats, sent at
/// intervals of `interval`.
///
/// The connection is closed only if the consumer had a whole heartbeat interval to answer. Otherwise all
/// consumers would seem dead after a pause of this process.
pub(super) fn idle_action(
    silence: Duration,
    heartbeats: u32,
    interval: Duration,
    heartbeat: Option<Duration>,
) -> IdleAction {
    match heartbeat {
        Some(heartbeat) if silence >= heartbeat * MAX_MISSED_HEARTBEATS && interval * heartbeats >= heartbeat => {
            IdleAction::Close
        }
        // The next check would be too late.
        Some(heartbeat) if silence + interval >= heartbeat => IdleAction::Ping,
        _ => IdleAction::Ignore,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The registry recognizes a mass expiry by last answers that lie within one heartbeat interval.
    #[test]
    fn an_idle_consumer_answers_once_in_each_heartbeat_interval() {
        for heartbeat in [100, 1_333, 13_333, 60_000].map(Duration::from_millis) {
            let options = ServerOptions {
                heartbeat_interval: Some(heartbeat),
                ..ServerOptions::default()
            };
            let interval = check_interval(&options);
            // The previous answer has arrived just after a check.
            let mut silences = (1..).map(|checks| interval * checks - Duration::from_millis(1));
            let is_pinged =
                |silence: &Duration| idle_action(*silence, 0, interval, Some(heartbeat)) == IdleAction::Ping;
            assert!(silences.find(is_pinged) < Some(heartbeat), "{heartbeat:?}");
        }
    }

    #[test]
    fn an_idle_consumer_gets_heartbeats_before_it_is_disconnected() {
        let seconds = Duration::from_secs;
        let action = |silence, heartbeats, heartbeat| idle_action(seconds(silence), heartbeats, seconds(10), heartbeat);
        assert_eq!(action(900, 0, None), IdleAction::Ignore);
        assert_eq!(action(2, 0, Some(seconds(13))), IdleAction::Ignore);
        assert_eq!(action(20, 0, Some(seconds(13))), IdleAction::Ping);
        assert_eq!(action(30, 1, Some(seconds(13))), IdleAction::Ping);
        assert_eq!(action(40, 2, Some(seconds(13))), IdleAction::Close);
        // The process was paused, so no heartbeat was sent.
        assert_eq!(action(900, 0, Some(seconds(13))), IdleAction::Ping);
        assert_eq!(action(910, 1, Some(seconds(13))), IdleAction::Ping);
        assert_eq!(action(920, 2, Some(seconds(13))), IdleAction::Close);
    }
}
