//! Keeps a future that wakes itself from going through the runtime's scheduler.
//!
//! `h2` wakes the task of its connection for each response, even if that very task has written it. tokio treats this as a
//! yield, and wakes another thread with a system call, which costs more than a cheap request does.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use atomic_waker::AtomicWaker;

/// A future that still wakes itself after this many polls in a row yields to other tasks.
const MAX_POLLS: usize = 4;

const IDLE: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

#[derive(Default)]
struct AbsorbingWaker {
    task: AtomicWaker,
    state: AtomicU8,
}

impl Wake for AbsorbingWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, Ordering::AcqRel) == IDLE {
            self.task.wake();
        }
    }
}

/// Runs `future`, and polls it again at once if it is woken while it runs.
pub(super) async fn absorb_own_wakeups<F: Future>(mut future: Pin<&mut F>) -> F::Output {
    let shared = Arc::new(AbsorbingWaker::default());
    let waker = Waker::from(Arc::clone(&shared));
    poll_fn(|context| {
        shared.task.register(context.waker());
        for _ in 0..MAX_POLLS {
            // A swap, so that this poll sees what an earlier waker has done.
            shared.state.swap(POLLING, Ordering::AcqRel);
            let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
            if polled.is_ready() || shared.state.swap(IDLE, Ordering::AcqRel) == POLLING {
                return polled;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[derive(Default)]
    struct CountingWaker(AtomicUsize);

    impl Wake for CountingWaker {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn only_later_and_endless_wakeups_reach_the_task() {
        for (own_wakeups, expected_polls, expected_wakeups) in [(0, 1, 0), (2, 3, 0), (usize::MAX, MAX_POLLS, 1)] {
            let task = Arc::new(CountingWaker::default());
            let wakers = parking_lot::Mutex::new(Vec::new());
            let future = pin!(poll_fn(|context| {
                if wakers.lock().len() < own_wakeups {
                    context.waker().wake_by_ref();
                }
                wakers.lock().push(context.waker().clone());
                Poll::<()>::Pending
            }));
            let mut absorbing = pin!(absorb_own_wakeups(future));

            let polled = absorbing.as_mut().poll(&mut Context::from_waker(&task.clone().into()));

            assert!(polled.is_pending());
            assert_eq!(wakers.lock().len(), expected_polls);
            assert_eq!(task.0.load(Ordering::Relaxed), expected_wakeups);
            wakers.lock()[0].wake_by_ref();
            assert_eq!(task.0.load(Ordering::Relaxed), expected_wakeups + 1);
        }
    }
}
