//! Wakes one task from any thread. Repeated wake-ups are combined.

use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Context;

use atomic_waker::AtomicWaker;

/// The waker of one task.
#[derive(Debug, Default)]
pub(super) struct TaskWaker {
    task: AtomicWaker,
    woken: AtomicBool,
}

impl TaskWaker {
    /// Registers the current task. Returns whether it was woken since the last call.
    pub(super) fn register(&self, cx: &Context<'_>) -> bool {
        // The waker comes first: a wake-up in between reaches this task, which then runs again.
        self.task.register(cx.waker());
        self.woken.swap(false, Ordering::AcqRel)
    }

    /// Wakes the task. Further calls have no effect until the task registers again.
    pub(super) fn wake(&self) {
        if !self.woken.swap(true, Ordering::AcqRel) {
            self.task.wake();
        }
    }
}
