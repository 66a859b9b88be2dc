//! Connections to wake after a batch of commands, so that each is woken once even if it received a
//! hundred events. If one change has very many receivers, they are passed to the fan-out pool early, in
//! parts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use atomic_waker::AtomicWaker;

use crate::watches::fan_out::FanOutPool;

/// A receiver of events or outcomes that has to be woken to process them.
pub trait WakeTarget: Send + Sync + 'static {
    /// Wakes the task of this target.
    fn wake(&self);

    /// Processes the queued output on the calling thread if that does not block; otherwise the same as
    /// [`WakeTarget::wake`]. Used when very many targets are woken at once, because waking a task for
    /// each would cost more than the work itself.
    fn run_inline(&self) {
        self.wake();
    }
}

/// Wakes the one task that waits for it, like [`tokio::sync::Notify`]. One notification is stored if no
/// task is waiting.
#[derive(Default)]
pub struct TaskNotify {
    notified: AtomicBool,
    waker: AtomicWaker,
}

/// Number of targets after which waking them is passed to the fan-out pool.
pub(crate) const FAN_OUT_BATCH_SIZE: usize = 64;

/// Collects the targets that have new output.
#[derive(Default)]
pub struct PendingWakeups {
    targets: Vec<Arc<dyn WakeTarget>>,
    /// The pool for large numbers of targets. Without it, every target is woken on its own task.
    fan_out: Option<FanOutPool>,
    /// True if some of the targets were already passed to the pool.
    fanned_out: bool,
}

impl TaskNotify {
    /// Wakes the waiting task.
    pub fn notify(&self) {
        self.notified.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Ready if there was a notification since the last time this was ready. Otherwise the task is woken
    /// by the next one.
    pub fn poll_notified(&self, context: &mut Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        if self.notified.swap(false, Ordering::Acquire) {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

impl PendingWakeups {
    pub(crate) fn new(pool: FanOutPool) -> PendingWakeups {
        PendingWakeups {
            fan_out: Some(pool),
            ..PendingWakeups::default()
        }
    }

    /// Adds a target. The caller avoids adding the same target twice in a row.
    pub fn push(&mut self, target: Arc<dyn WakeTarget>) {
        self.targets.push(target);
        // With a thousand watchers of one node, writing to the first ones starts while the others are
        // being notified.
        if self.targets.len() >= FAN_OUT_BATCH_SIZE {
            self.fanned_out = true;
            self.fan_out_targets();
        }
    }

    /// Wakes the remaining targets. Must be called without locks held.
    pub(crate) fn wake_all(&mut self) {
        if std::mem::take(&mut self.fanned_out) {
            self.fan_out_targets();
        }
        self.targets.drain(..).for_each(|target| target.wake());
    }

    fn fan_out_targets(&mut self) {
        let targets = std::mem::replace(&mut self.targets, Vec::with_capacity(FAN_OUT_BATCH_SIZE));
        let rejected = match &self.fan_out {
            Some(pool) => pool.try_submit(targets),
            None => targets,
        };
        rejected.into_iter().for_each(|target| target.wake());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notification_without_a_waiting_task_is_delivered_later_and_once() {
        let notify = TaskNotify::default();
        let mut context = Context::from_waker(std::task::Waker::noop());
        assert!(notify.poll_notified(&mut context).is_pending());
        notify.notify();
        notify.notify();
        assert!(notify.poll_notified(&mut context).is_ready());
        assert!(notify.poll_notified(&mut context).is_pending());
    }
}
