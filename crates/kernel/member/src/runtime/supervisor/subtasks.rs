//! The tasks that a restarting task spawns, such as one for each health check or site link.
//!
//! A panic in a plain tokio task terminates the process. A panic in a subtask is passed on to its parent instead, so
//! the supervisor reports it and restarts the parent.

use std::panic::resume_unwind;
use std::thread;

use tokio::task::{AbortHandle, JoinSet};

use crate::runtime::panic_policy::isolate_task;

/// A set of tasks that fail together with their parent. Dropping it aborts them.
pub struct Subtasks<T>(JoinSet<thread::Result<T>>);

impl<T> Default for Subtasks<T> {
    fn default() -> Self {
        Subtasks(JoinSet::new())
    }
}

impl<T: Send + 'static> Subtasks<T> {
    /// Spawns a subtask. Aborting it through the returned handle does not affect the parent.
    pub fn spawn(&mut self, task: impl Future<Output = T> + Send + 'static) -> AbortHandle {
        self.0.spawn(isolate_task(Box::pin(task)))
    }

    /// The number of subtasks that have not been joined or reaped yet.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Waits for the output of the next subtask, skipping aborted ones. Returns `None` if none is left. Cancel safe.
    ///
    /// # Panics
    /// If that subtask panicked.
    pub async fn join_next(&mut self) -> Option<T> {
        loop {
            match self.0.join_next().await? {
                Ok(Ok(output)) => return Some(output),
                Ok(Err(panic)) => resume_unwind(panic),
                Err(_aborted) => {}
            }
        }
    }

    /// Removes the subtasks that have finished, and discards their outputs.
    ///
    /// # Panics
    /// If one of them panicked.
    pub fn reap(&mut self) {
        while let Some(joined) = self.0.try_join_next() {
            if let Ok(Err(panic)) = joined {
                resume_unwind(panic);
            }
        }
    }
}
