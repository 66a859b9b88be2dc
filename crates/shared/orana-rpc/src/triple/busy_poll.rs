//! Keeps the thread of a connection awake between sequential calls to a peer that answers at once.
//!
//! On a virtual machine, waking an idle processor takes longer than a whole call, and the slowest wake-ups
//! make up the p99. After it has sent something, the connection task therefore polls its socket for a moment.
//! It blocks its thread meanwhile, because each yield would make tokio wake a second thread. Two rules limit
//! the cost:
//!
//! - The last [`MIN_SEQUENCE`] Triple calls of the process were on this connection, one after the other.
//! - The time is taken from a credit. On average, a connection polls for at most [`ANSWER_CREDIT`] for each
//!   wake-up that it avoids, and for [`RETRY_CREDIT`] for each other call.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const MIN_SEQUENCE: usize = 8;
/// Longest polling for one answer; the default of Linux for an idle virtual processor (`guest_halt_poll_ns`).
const MAX_POLL_TIME: Duration = Duration::from_micros(200);
/// The credit in µs for an answer that arrived during the polling: about the time of a wake-up.
const ANSWER_CREDIT: i64 = 75;
/// The credit in µs for a wait without polling, so that the connection tries again.
const RETRY_CREDIT: i64 = 2;
/// Polling starts with this credit in µs. It lasts for several calls, in which the peer can start, too.
const START_CREDIT: i64 = 1000;
/// Limit of the credit and of the debt, in µs.
const MAX_CREDIT: i64 = 20_000;

/// The Triple calls that this process has made or received, and those of them that have not ended.
static STARTED_CALLS: AtomicUsize = AtomicUsize::new(0);
static RUNNING_CALLS: AtomicUsize = AtomicUsize::new(0);

/// Counts a call that the process makes or receives, until it is dropped.
pub(super) struct CountedCall(());

/// Decides whether a connection polls for the next bytes of its peer.
#[derive(Debug)]
pub(super) struct BusyPoller {
    /// [`STARTED_CALLS`] at the previous send.
    started_calls: usize,
    /// Number of sends in a row with exactly one new call and no other running one.
    sequence: usize,
    /// In µs. Negative if another thread has kept the processor for a long time.
    credit: i64,
    /// False from the end of the credit until it has reached [`START_CREDIT`].
    has_credit: bool,
}

impl CountedCall {
    pub(super) fn new() -> CountedCall {
        STARTED_CALLS.fetch_add(1, Ordering::Relaxed);
        RUNNING_CALLS.fetch_add(1, Ordering::Relaxed);
        CountedCall(())
    }
}

impl Drop for CountedCall {
    fn drop(&mut self) {
        RUNNING_CALLS.fetch_sub(1, Ordering::Relaxed);
    }
}

impl BusyPoller {
    pub(super) fn new() -> BusyPoller {
        BusyPoller {
            started_calls: 0,
            sequence: 0,
            credit: START_CREDIT,
            has_credit: true,
        }
    }

    /// Called after a send. If the rules allow it, waits until `is_readable` or for [`MAX_POLL_TIME`].
    pub(super) fn wait_for_answer(&mut self, is_readable: impl Fn() -> bool) {
        if !self.should_poll(
            STARTED_CALLS.load(Ordering::Relaxed),
            RUNNING_CALLS.load(Ordering::Relaxed),
        ) {
            return;
        }
        let start = Instant::now();
        while !is_readable() && start.elapsed() < MAX_POLL_TIME {
            // The peer can be a thread that waits for this processor.
            std::thread::yield_now();
        }
        self.record_polling(start.elapsed());
    }

    fn should_poll(&mut self, started_calls: usize, running_calls: usize) -> bool {
        self.sequence = match (started_calls.wrapping_sub(self.started_calls), running_calls) {
            (1, 0 | 1) => self.sequence.saturating_add(1),
            _ => 0,
        };
        self.started_calls = started_calls;
        if self.sequence < MIN_SEQUENCE {
            return false;
        }
        if !self.has_credit {
            self.credit += RETRY_CREDIT;
            self.has_credit = self.credit >= START_CREDIT;
        }
        self.has_credit
    }

    fn record_polling(&mut self, time: Duration) {
        let earned = if time < MAX_POLL_TIME { ANSWER_CREDIT } else { 0 };
        let spent = i64::try_from(time.as_micros()).unwrap_or(MAX_CREDIT);
        self.credit = (self.credit + earned - spent).clamp(-MAX_CREDIT, MAX_CREDIT);
        self.has_credit = self.credit > 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The average time of polling in µs. `calls` are the new and the running calls at each send, and the
    /// polling takes `delay` µs.
    fn polling_per_send(poller: &mut BusyPoller, calls: (usize, usize), delay: impl Fn(u32) -> u64) -> u128 {
        let mut polled = Duration::ZERO;
        for send in 0..10_000 {
            if poller.should_poll(poller.started_calls + calls.0, calls.1) {
                let time = Duration::from_micros(delay(send));
                poller.record_polling(time);
                polled += time;
            }
        }
        (polled / 10_000).as_micros()
    }

    #[test]
    fn a_connection_polls_only_for_a_quick_peer() {
        let mut poller = BusyPoller::new();
        assert_eq!(polling_per_send(&mut poller, (1, 1), |_| 30), 29);
        for slow in [3000, 200, 150] {
            assert!(polling_per_send(&mut poller, (1, 1), |_| slow) <= 4, "{slow}");
        }
        // The polling returns, and single slow answers do not end it.
        assert!(polling_per_send(&mut poller, (1, 1), |send| if send % 20 == 0 { 200 } else { 30 }) >= 35);
    }

    #[test]
    fn a_connection_does_not_poll_for_streams_or_beside_other_calls() {
        for calls in [(0, 1), (2, 1), (1, 2)] {
            assert_eq!(polling_per_send(&mut BusyPoller::new(), calls, |_| 30), 0);
        }
    }
}
