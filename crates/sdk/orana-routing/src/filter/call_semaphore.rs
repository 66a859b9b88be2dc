//! A FIFO semaphore that limits concurrent calls to one provider.
//!
//! The number of permits in use survives a change of the provider's URL, while the limit comes from the
//! URL and is an argument. A released permit is handed directly to the next waiting call. If that call is
//! not polled for some time, it blocks this one permit only.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::in_flight::InFlightCounter;

/// Permits in use under any limit, and the queue of waiting calls.
///
/// Invariant: while a call waits, no permit is free under its limit. So a free permit can be taken
/// without a look at the queue. To keep the invariant, permits are released under the lock of the
/// queue.
#[derive(Default)]
pub(super) struct CallSemaphore {
    calls: InFlightCounter,
    queue: Mutex<WaitQueue>,
}

/// Waiting calls in order of arrival.
#[derive(Default)]
struct WaitQueue {
    next_number: u64,
    waiters: BTreeMap<u64, PermitWaiter>,
}

/// A waiting call. It owns a permit as soon as it is removed from the queue.
struct PermitWaiter {
    /// The limit of the URL with which the call started.
    limit: u32,
    granted: oneshot::Sender<()>,
}

/// Permission for one call. Dropping it releases the permit.
pub(super) struct CallPermit<'a>(&'a CallSemaphore);

/// A call that waits, or that was granted a permit and has not noticed yet. Dropping this leaves the
/// queue, or releases the permit.
struct QueuedCaller<'a> {
    semaphore: &'a CallSemaphore,
    number: u64,
}

impl CallSemaphore {
    /// Number of permits in use.
    pub(super) fn in_use(&self) -> u32 {
        self.calls.count()
    }

    /// Takes a permit if fewer than `limit` are in use.
    pub(super) fn try_acquire(&self, limit: u32) -> Option<CallPermit<'_>> {
        self.calls.try_increment(limit).then(|| CallPermit(self))
    }

    /// Waits for a permit, in order of arrival. Dropping the future leaves the queue.
    pub(super) async fn acquire(&self, limit: u32) -> CallPermit<'_> {
        let (number, granted) = {
            let mut queue = self.queue.lock();
            // A permit may have been released since the first attempt, and the next release may be far
            // away.
            if let Some(permit) = self.try_acquire(limit) {
                return permit;
            }
            let number = queue.next_number;
            queue.next_number += 1;
            let (sender, granted) = oneshot::channel();
            queue.waiters.insert(number, PermitWaiter { limit, granted: sender });
            (number, granted)
        };
        let queued = QueuedCaller {
            semaphore: self,
            number,
        };
        // An error has the same meaning: a call is only removed from the queue when it is granted a
        // permit.
        let _ = granted.await;
        queued.into_permit()
    }

    /// Hands a released permit to the first waiting call whose limit allows it.
    fn release(&self) {
        let mut queue = self.queue.lock();
        let in_use = self.calls.count();
        let next = queue.waiters.iter().find(|(_, waiter)| in_use <= waiter.limit);
        let next = next.map(|(number, _)| *number);
        let Some(waiter) = next.and_then(|number| queue.waiters.remove(&number)) else {
            self.calls.decrement();
            return;
        };
        drop(queue);
        // If the receiver is gone, dropping its `QueuedCaller` releases the permit.
        let _ = waiter.granted.send(());
    }
}

impl Drop for CallPermit<'_> {
    fn drop(&mut self) {
        self.0.release();
    }
}

impl<'a> QueuedCaller<'a> {
    fn into_permit(self) -> CallPermit<'a> {
        let semaphore = self.semaphore;
        // From now on, `CallPermit` releases the permit.
        std::mem::forget(self);
        CallPermit(semaphore)
    }
}

impl Drop for QueuedCaller<'_> {
    fn drop(&mut self) {
        let removed = self.semaphore.queue.lock().waiters.remove(&self.number);
        if removed.is_none() {
            self.semaphore.release();
        }
    }
}
