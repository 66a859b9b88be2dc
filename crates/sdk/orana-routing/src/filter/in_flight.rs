//! A counter of running calls that never exceeds a limit.
//!
//! Each running call holds a guard. The counter is decremented when the guard is dropped, whether the
//! call returned, failed or was canceled.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// Number of running calls.
#[derive(Debug, Default)]
pub(super) struct InFlightCounter(AtomicU32);

/// A running call. Dropping the guard decrements the counter.
#[derive(Debug)]
pub(super) struct InFlightGuard(Arc<InFlightCounter>);

impl InFlightCounter {
    /// The current number.
    pub(super) fn count(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    /// Increments the counter if it is below `limit`. Returns a guard that decrements it again.
    pub(super) fn try_start(self: &Arc<Self>, limit: u32) -> Option<InFlightGuard> {
        self.try_increment(limit).then(|| InFlightGuard(Arc::clone(self)))
    }

    /// Like [`InFlightCounter::try_start`], without a guard. The caller must call
    /// [`InFlightCounter::decrement`].
    pub(super) fn try_increment(&self, limit: u32) -> bool {
        let more = |count: u32| (count < limit).then_some(count.saturating_add(1));
        self.0.try_update(Ordering::AcqRel, Ordering::Relaxed, more).is_ok()
    }

    /// Ends a call that [`InFlightCounter::try_increment`] has counted.
    pub(super) fn decrement(&self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.decrement();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn eight_threads_never_exceed_the_limit_and_the_counter_returns_to_zero() {
        let calls = Arc::new(InFlightCounter::default());
        let (highest, rejected) = (AtomicU32::new(0), AtomicU32::new(0));
        let inside = AtomicU32::new(0);
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for _ in 0..20_000 {
                        match calls.try_start(5) {
                            Some(_guard) => {
                                highest.fetch_max(inside.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                                std::hint::spin_loop();
                                inside.fetch_sub(1, Ordering::SeqCst);
                            }
                            None => {
                                rejected.fetch_add(1, Ordering::Relaxed);
                            }
                        }
                    }
                });
            }
        });
        assert!(highest.into_inner() <= 5);
        assert_eq!(calls.count(), 0);
    }

    #[test]
    fn a_limit_of_zero_admits_no_call() {
        assert!(Arc::new(InFlightCounter::default()).try_start(0).is_none());
    }
}
