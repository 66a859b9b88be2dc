//! Limits how many operations of each kind run concurrently.

use std::sync::Arc;

use tokio::sync::Semaphore;

/// The semaphores of one server. They are never closed.
pub(crate) struct OperationLimits {
    /// Concurrent saves would all pass the draft quota before the first one is applied.
    pub(crate) draft_saves: Arc<Semaphore>,
    /// An import, export, clone or comparison holds several copies of its configs in memory.
    pub(crate) transfers: Arc<Semaphore>,
    /// Keeps many Prometheus servers that poll a large registry from using more than one thread.
    pub(crate) target_listings: Arc<Semaphore>,
}

impl Default for OperationLimits {
    fn default() -> OperationLimits {
        OperationLimits {
            draft_saves: Arc::new(Semaphore::new(1)),
            transfers: Arc::new(Semaphore::new(2)),
            target_listings: Arc::new(Semaphore::new(1)),
        }
    }
}
