//! Limits the send rate. A receiver buffers one or two hundred datagrams and silently drops the rest,
//! and Dubbo processes them slowly. So a burst is sent at once and the rest at a steady rate.

use std::time::Duration;

use tokio::time::Instant;

/// A rate limit with a burst.
#[derive(Debug)]
pub(super) struct SendRateLimit {
    /// Number of datagrams that may be sent at once.
    burst: u32,
    /// Time between two datagrams at the steady rate.
    interval: Duration,
    /// When everything sent so far would have been sent at the steady rate.
    scheduled_until: Instant,
}

impl SendRateLimit {
    /// The limit for changes and subscriptions of the program: 20,000 per second, slightly faster than
    /// Dubbo. Some datagrams may be lost under load; they are repeated.
    pub(super) fn for_changes(now: Instant) -> SendRateLimit {
        SendRateLimit::new(64, Duration::from_micros(50), now)
    }

    /// The limit for responses and repetitions: 500 per second. Every receiver can follow, so these make
    /// up for losses.
    pub(super) fn for_repeats(now: Instant) -> SendRateLimit {
        SendRateLimit::new(32, Duration::from_millis(2), now)
    }

    /// A limit of which nothing is used yet.
    fn new(burst: u32, interval: Duration, now: Instant) -> SendRateLimit {
        let scheduled_until = now;
        SendRateLimit {
            burst,
            interval,
            scheduled_until,
        }
    }

    /// When the next datagram may be sent. This may be in the past.
    pub(super) fn next_send(&self) -> Instant {
        // `Instant` may not be able to represent an earlier time shortly after boot.
        self.scheduled_until
            .checked_sub(self.interval * self.burst)
            .unwrap_or(self.scheduled_until)
    }

    /// Records that a datagram was sent.
    pub(super) fn record_sent(&mut self, now: Instant) {
        self.scheduled_until = self.scheduled_until.max(now) + self.interval;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_sent_at_once_and_the_rest_at_a_steady_rate() {
        let start = Instant::now() + Duration::from_secs(10);
        for mut limit in [SendRateLimit::for_changes(start), SendRateLimit::for_repeats(start)] {
            let (burst, each) = (limit.burst, limit.interval);
            let mut sent = 0;
            while limit.next_send() <= start {
                limit.record_sent(start);
                sent += 1;
            }
            assert_eq!(sent, burst + 1);
            let mut now = start;
            for _ in 0..1000 {
                now = now.max(limit.next_send());
                limit.record_sent(now);
            }
            let took = now - start;
            assert!(took >= each * 1000 && took < each * 1010, "{took:?}");
        }
    }
}
