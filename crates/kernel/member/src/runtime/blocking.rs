//! Runs work that takes long or waits for the disk, so that other tasks of the runtime continue. The engine
//! of a cluster has one thread, and its heartbeats must not wait.

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinHandle;

/// The same as [`tokio::task::spawn_blocking`], except in a simulation, which has only one thread.
pub(crate) fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    if crate::simulation::is_active() {
        let result = work();
        return tokio::spawn(async { result });
    }
    tokio::task::spawn_blocking(work)
}

/// Runs `work` on this thread, while another thread takes over the other tasks. A runtime that is bound to
/// its thread cannot do this, and waits for the work.
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}
