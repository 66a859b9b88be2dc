//! Decides where the calls of a method start: on the connection task, which is fast, or on the blocking
//! thread pool, so that long calls do not delay others.
//!
//! The decision is based on measured durations. This module neither measures time nor runs calls.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

/// Excess of short calls over long ones after which a blocking method is tried on the connection task again.
const QUICK_CALLS_TO_RETRY: u32 = 1000;

/// Number of short calls that one long call cancels.
const LONG_CALL_PENALTY: u32 = 50;

/// States of a method. Smaller values are the number of short calls still required.
const QUICK: u32 = 0;
const UNKNOWN: u32 = u32::MAX;
const LONG_ONCE: u32 = u32::MAX - 1;
const BLOCKING: u32 = u32::MAX - 2;

/// The state of one method.
#[derive(Debug)]
pub(crate) struct BlockingDetector {
    state: AtomicU32,
    /// A call that measures the method is running on a connection task.
    probing: AtomicBool,
}

/// Where a call starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallPlacement {
    /// On the connection task.
    ConnectionTask,
    /// On the connection task, as the only call until its duration is known.
    Probe,
    /// On the blocking thread pool.
    BlockingPool,
}

impl BlockingDetector {
    /// Creates a detector. A method that is declared `blocking` is never tried on the connection task.
    pub(crate) fn new(blocking: bool) -> BlockingDetector {
        BlockingDetector {
            state: AtomicU32::new(if blocking { BLOCKING } else { UNKNOWN }),
            probing: AtomicBool::new(false),
        }
    }

    /// Returns where to start the next call. Report its duration to [`BlockingDetector::record`].
    pub(crate) fn placement(&self) -> CallPlacement {
        match self.state.load(Ordering::Relaxed) {
            QUICK => CallPlacement::ConnectionTask,
            UNKNOWN | LONG_ONCE if !self.probing.swap(true, Ordering::Relaxed) => CallPlacement::Probe,
            _ => CallPlacement::BlockingPool,
        }
    }

    /// Records whether a call ran long before its first `await`. A single long call may be caused by other
    /// load on the machine, so only two in a row mark the method as blocking.
    pub(crate) fn record(&self, placement: CallPlacement, long: bool) {
        // Concurrent updates may be lost. The state is only an estimate.
        let before = self.state.load(Ordering::Relaxed);
        let after = match (before, long) {
            (QUICK | UNKNOWN, true) => LONG_ONCE,
            (LONG_ONCE, true) => QUICK_CALLS_TO_RETRY,
            (UNKNOWN | LONG_ONCE, false) if placement != CallPlacement::BlockingPool => QUICK,
            (BLOCKING | QUICK | UNKNOWN | LONG_ONCE, _) => before,
            (left, true) => left.saturating_add(LONG_CALL_PENALTY).min(QUICK_CALLS_TO_RETRY),
            (1, false) => LONG_ONCE,
            (left, false) => left - 1,
        };
        if after != before {
            self.state.store(after, Ordering::Relaxed);
        }
        if placement == CallPlacement::Probe {
            self.probing.store(false, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a call and records its duration.
    fn call(detector: &BlockingDetector, long: bool) -> CallPlacement {
        let placement = detector.placement();
        detector.record(placement, long);
        placement
    }

    #[test]
    fn a_new_method_is_measured_by_one_call_at_a_time() {
        let detector = BlockingDetector::new(false);
        assert_eq!(detector.placement(), CallPlacement::Probe);
        assert_eq!(
            [detector.placement(), detector.placement()],
            [CallPlacement::BlockingPool; 2]
        );
        detector.record(CallPlacement::Probe, false);
        assert_eq!(
            [detector.placement(), detector.placement()],
            [CallPlacement::ConnectionTask; 2]
        );
        // A long call must trigger a new measurement.
        detector.record(CallPlacement::ConnectionTask, true);
        assert_eq!(
            [detector.placement(), detector.placement()],
            [CallPlacement::Probe, CallPlacement::BlockingPool]
        );
    }

    #[test]
    fn a_blocking_method_returns_to_the_connection_task_after_many_short_calls() {
        let detector = BlockingDetector::new(false);
        assert_eq!(
            [call(&detector, true), call(&detector, true)],
            [CallPlacement::Probe; 2]
        );
        for _ in 0..10 * QUICK_CALLS_TO_RETRY {
            assert_eq!(call(&detector, true), CallPlacement::BlockingPool);
        }
        // One long call in twenty is enough to delay other calls.
        for number in 0..10 * QUICK_CALLS_TO_RETRY {
            assert_eq!(call(&detector, number % 20 == 0), CallPlacement::BlockingPool);
        }
        for _ in 0..QUICK_CALLS_TO_RETRY {
            if call(&detector, false) != CallPlacement::BlockingPool {
                break;
            }
        }
        assert_eq!(call(&detector, false), CallPlacement::ConnectionTask);
    }

    #[test]
    fn calls_on_the_blocking_pool_also_detect_a_blocking_method() {
        let detector = BlockingDetector::new(false);
        assert_eq!(detector.placement(), CallPlacement::Probe);
        assert_eq!(
            [call(&detector, true), call(&detector, true)],
            [CallPlacement::BlockingPool; 2]
        );
        detector.record(CallPlacement::Probe, true);
        assert_eq!(detector.placement(), CallPlacement::BlockingPool);
    }

    #[test]
    fn a_method_declared_as_blocking_never_runs_on_the_connection_task() {
        let detector = BlockingDetector::new(true);
        for _ in 0..2 * QUICK_CALLS_TO_RETRY {
            assert_eq!(call(&detector, false), CallPlacement::BlockingPool);
        }
    }
}
