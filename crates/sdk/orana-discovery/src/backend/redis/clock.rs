//! The server's time. Expiries are written and compared by this clock only, so a wrong clock of the
//! client does no harm.

use redis::Value;
use tokio::time::{Duration, Instant};

/// The time of the last reading, advanced by the local monotonic clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServerClock {
    read_at: Instant,
    millis: i64,
}

impl ServerClock {
    /// Reads the reply of `TIME` (seconds and microseconds), requested at `at`. `None` if the reply is
    /// not a valid time.
    pub(super) fn from_reply(reply: &Value, at: Instant) -> Option<ServerClock> {
        let Value::Array(parts) = reply else { return None };
        let [Value::BulkString(seconds), Value::BulkString(micros)] = parts.as_slice() else {
            return None;
        };
        let number = |text: &[u8]| std::str::from_utf8(text).ok()?.parse::<i64>().ok();
        let millis = number(seconds)?
            .checked_mul(1000)?
            .checked_add(number(micros)? / 1000)?;
        // Leaves room to add any session timeout.
        (0..i64::MAX / 4)
            .contains(&millis)
            .then_some(ServerClock { read_at: at, millis })
    }

    /// The server's time at a local instant, in milliseconds since 1970.
    pub(super) fn time_at(&self, moment: Instant) -> i64 {
        self.millis + millis(moment.saturating_duration_since(self.read_at))
    }

    /// The local instant of a server time. For a time before the last reading it is the instant of that
    /// reading.
    pub(super) fn instant_at(&self, time: i64) -> Instant {
        let left = u64::try_from(time.saturating_sub(self.millis)).unwrap_or(0);
        // `Instant` cannot represent an expiry in the far future.
        self.read_at + Duration::from_millis(left.min(MAX_LOOKAHEAD_MS))
    }
}

/// Limit for instants in the future: one day, in milliseconds.
const MAX_LOOKAHEAD_MS: u64 = 24 * 60 * 60 * 1000;

/// Converts a duration to milliseconds.
pub(super) fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(seconds: &'static str, micros: &'static str) -> Value {
        Value::Array(vec![
            Value::BulkString(seconds.as_bytes().into()),
            Value::BulkString(micros.as_bytes().into()),
        ])
    }

    #[test]
    fn the_servers_time_advances_from_the_last_reading() {
        let now = Instant::now();
        let clock = ServerClock::from_reply(&time("1700000000", "5999"), now).unwrap();
        assert_eq!(clock.time_at(now), 1_700_000_000_005);
        assert_eq!(clock.time_at(now + Duration::from_millis(20)), 1_700_000_000_025);
        assert_eq!(clock.instant_at(1_700_000_000_025), now + Duration::from_millis(20));
        assert_eq!(clock.instant_at(5), now);
        assert!(clock.instant_at(i64::MAX) > now);
    }

    #[test]
    fn an_invalid_time_is_rejected() {
        let now = Instant::now();
        for reply in [
            Value::Nil,
            time("soon", "0"),
            time("9223372036854775807", "0"),
            time("-5", "0"),
            Value::Array(vec![]),
        ] {
            assert!(ServerClock::from_reply(&reply, now).is_none(), "{reply:?}");
        }
    }
}
