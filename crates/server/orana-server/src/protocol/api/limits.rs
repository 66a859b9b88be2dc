//! Limits concurrent exports and operator streams. All HTTP ports of a server share these limits.

use std::sync::Arc;

use tokio::sync::Semaphore;

/// The semaphores of one server. They are never closed.
pub(crate) struct ApiLimits {
    /// An export can take hundreds of megabytes, so further exports wait.
    pub(super) exports: Arc<Semaphore>,
    /// Open streams of the audit log. Further requests get a 503.
    pub(super) audit_streams: Arc<Semaphore>,
    /// Open streams of operator topics in `/v1/events`. Further requests get a 503.
    pub(super) topic_streams: Arc<Semaphore>,
}

impl Default for ApiLimits {
    fn default() -> ApiLimits {
        ApiLimits {
            exports: Arc::new(Semaphore::new(1)),
            audit_streams: Arc::new(Semaphore::new(32)),
            topic_streams: Arc::new(Semaphore::new(500)),
        }
    }
}
