//! Limits the bytes of long response messages that wait for the caller of one connection. Knows no streams.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

/// A new request stops waiting if no message ends for this time. The caller may need its response before it
/// reads the others.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(1);

/// Above half of the limit, new requests wait. Above the limit, messages are rejected.
#[derive(Debug)]
pub(super) struct SendBudget {
    used: AtomicUsize,
    limit: usize,
    released: Notify,
}

/// The bytes of one message, until it is dropped.
pub(super) struct SendPermit<'a> {
    budget: &'a SendBudget,
    bytes: usize,
}

impl SendBudget {
    pub(super) fn new(limit: usize) -> SendBudget {
        SendBudget {
            used: AtomicUsize::new(0),
            limit,
            released: Notify::new(),
        }
    }

    /// Counts a message. `None` if it exceeds the limit; a single message never does.
    pub(super) fn try_acquire(&self, bytes: usize) -> Option<SendPermit<'_>> {
        let before = self.used.fetch_add(bytes, Ordering::Relaxed);
        let permit = SendPermit { budget: self, bytes };
        (before == 0 || before + bytes <= self.limit).then_some(permit)
    }

    /// Whether new requests should wait.
    pub(super) fn is_low(&self) -> bool {
        self.used.load(Ordering::Relaxed) > self.limit / 2
    }

    /// Delays a new request while the caller reads earlier responses.
    pub(super) async fn wait_for_room(&self) {
        loop {
            let released = self.released.notified();
            if !self.is_low() || timeout(PROGRESS_TIMEOUT, released).await.is_err() {
                return;
            }
        }
    }
}

impl Drop for SendPermit<'_> {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Ordering::Relaxed);
        self.budget.released.notify_waiters();
    }
}
