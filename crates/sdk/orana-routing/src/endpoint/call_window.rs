//! Results of recent calls for a circuit breaker, in a window sized by number of calls or by time.
//!
//! Recording a call takes constant time and allocates nothing. The time is an argument.

use std::cell::Cell;
use std::time::{Duration, Instant};

use crate::sliding_window::SlidingWindow;

/// Maximum size of a window by calls.
const MAX_CALLS: u32 = 10_000;

/// A window by time consists of this many slots.
const TIME_SLOTS: u32 = 10;

/// Size of the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WindowSize {
    /// The last calls, at most 10,000.
    Calls(u32),
    /// The calls of the last period, with an accuracy of a tenth.
    Time(Duration),
}

/// Number of calls by result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CallCounts {
    pub(super) calls: u32,
    pub(super) faulty: u32,
    pub(super) slow: u32,
}

/// Results of recent calls.
#[derive(Debug)]
pub(super) struct CallWindow {
    /// One slot per call, or one per tenth of the time.
    slots: SlidingWindow<Box<[Cell<CallCounts>]>>,
    /// Sum of all slots.
    total: CallCounts,
    /// Length of a time slot. `None` for a window by calls.
    slot_time: Option<Duration>,
    started_at: Instant,
    /// Number of calls so far.
    calls: u64,
}

impl CallCounts {
    /// The counts of a single call.
    pub(super) fn of_call(faulty: bool, slow: bool) -> CallCounts {
        CallCounts {
            calls: 1,
            faulty: faulty.into(),
            slow: slow.into(),
        }
    }

    pub(super) fn plus(self, other: CallCounts) -> CallCounts {
        CallCounts {
            calls: self.calls.saturating_add(other.calls),
            faulty: self.faulty.saturating_add(other.faulty),
            slow: self.slow.saturating_add(other.slow),
        }
    }

    fn minus(self, other: CallCounts) -> CallCounts {
        CallCounts {
            calls: self.calls.saturating_sub(other.calls),
            faulty: self.faulty.saturating_sub(other.faulty),
            slow: self.slow.saturating_sub(other.slow),
        }
    }
}

impl CallWindow {
    pub(super) fn new(size: WindowSize, now: Instant) -> CallWindow {
        let (slots, slot_time) = match size {
            WindowSize::Calls(calls) => (calls.clamp(1, MAX_CALLS), None),
            WindowSize::Time(time) => (TIME_SLOTS, Some((time / TIME_SLOTS).max(Duration::from_millis(1)))),
        };
        CallWindow {
            slots: SlidingWindow::new((0..slots).map(|_| Cell::default()).collect()),
            total: CallCounts::default(),
            slot_time,
            started_at: now,
            calls: 0,
        }
    }

    /// Counts a call that ended at `now`. Returns the counts of the window including this call.
    pub(super) fn add(&mut self, faulty: bool, slow: bool, now: Instant) -> CallCounts {
        let call = CallCounts::of_call(faulty, slow);
        self.calls += 1;
        let step = match self.slot_time {
            None => self.calls,
            Some(time) => {
                let passed = now.saturating_duration_since(self.started_at).as_nanos() / time.as_nanos().max(1);
                u64::try_from(passed).unwrap_or(u64::MAX)
            }
        };
        let mut total = self.total;
        let slot = self
            .slots
            .advance(step, |slot: &Cell<CallCounts>| total = total.minus(slot.take()));
        slot.into_iter().for_each(|slot| slot.set(slot.get().plus(call)));
        self.total = total.plus(call);
        self.total
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(calls: u32, faulty: u32, slow: u32) -> CallCounts {
        CallCounts { calls, faulty, slow }
    }

    #[test]
    fn a_window_by_calls_holds_the_last_calls() {
        let now = Instant::now();
        let mut window = CallWindow::new(WindowSize::Calls(3), now);
        assert_eq!(window.add(true, false, now), counts(1, 1, 0));
        assert_eq!(window.add(false, true, now), counts(2, 1, 1));
        assert_eq!(window.add(true, true, now), counts(3, 2, 2));
        assert_eq!(window.add(false, false, now), counts(3, 1, 2), "the first is gone");
    }

    #[test]
    fn a_window_by_time_expires_in_tenths() {
        let start = Instant::now();
        let mut window = CallWindow::new(WindowSize::Time(Duration::from_secs(10)), start);
        let at = |millis| start + Duration::from_millis(millis);
        for second in 0..10 {
            assert_eq!(window.add(true, false, at(second * 1_000)).calls, second as u32 + 1);
        }
        assert_eq!(window.add(false, false, at(9_999)), counts(11, 10, 0));
        assert_eq!(window.add(false, false, at(10_000)), counts(11, 9, 0));
        assert_eq!(window.add(false, false, at(12_500)), counts(10, 7, 0));
        assert_eq!(window.add(false, true, at(60_000)), counts(1, 0, 1));
        assert_eq!(
            window.add(false, false, at(59_000)),
            counts(2, 0, 1),
            "a time read late"
        );
    }
}
