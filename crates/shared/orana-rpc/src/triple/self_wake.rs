//! Keeps a connection task on its thread when the task wakes itself.
//!
//! A quick call is answered inside the task of its connection, and `h2` wakes that same task to send the
//! response. tokio takes this for a yield and wakes another worker thread, which costs more than the call.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use atomic_waker::AtomicWaker;

/// After the second poll the task yields, so that a future that always wakes itself cannot block its thread.
const MAX_POLLS: usize = 2;

/// Passes a wake-up to the task only between two polls.
#[derive(Default)]
struct PollWaker {
    /// Empty during a poll.
    task: AtomicWaker,
    is_woken: AtomicBool,
}

impl Wake for PollWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.task.wake();
    }
}

/// Runs `future`, and polls it again at once if it was woken during a poll.
pub(super) async fn absorb_self_wakes<F: Future>(future: F) -> F::Output {
    let (mut future, state) = (pin!(future), Arc::<PollWaker>::default());
    let waker = Waker::from(Arc::clone(&state));
    poll_fn(|cx| {
        state.task.take();
        for _ in 0..MAX_POLLS {
            state.is_woken.swap(false, Ordering::AcqRel);
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
                return Poll::Ready(output);
            }
            if !state.is_woken.load(Ordering::Acquire) {
                break;
            }
        }
        // The waker comes first: a later wake-up finds it, and an earlier one has set the flag.
        state.task.register(cx.waker());
        if state.is_woken.load(Ordering::Acquire) {
            state.task.wake();
        }
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Polls once a future that wakes itself in its first polls. Returns the number of its polls, and whether
    /// the task was woken by then and after a later wake-up.
    fn poll_once(self_wakes: usize) -> (usize, bool, bool) {
        let (task, wakers) = (Arc::<PollWaker>::default(), std::cell::RefCell::new(Vec::new()));
        let future = pin!(absorb_self_wakes(poll_fn(|cx| {
            wakers.borrow_mut().push(cx.waker().clone());
            if wakers.borrow().len() <= self_wakes {
                cx.waker().wake_by_ref();
            }
            Poll::<()>::Pending
        })));
        let waker = Waker::from(Arc::clone(&task));
        assert!(future.poll(&mut Context::from_waker(&waker)).is_pending());
        let (wakers, is_woken) = (wakers.borrow(), || task.is_woken.load(Ordering::Acquire));
        let at_once = is_woken();
        wakers[0].wake_by_ref();
        (wakers.len(), at_once, is_woken())
    }

    #[test]
    fn one_own_wake_up_is_absorbed_and_no_other_is_lost() {
        assert_eq!(poll_once(0), (1, false, true));
        assert_eq!(poll_once(1), (2, false, true));
        assert_eq!(poll_once(100), (MAX_POLLS, true, true));
    }
}
