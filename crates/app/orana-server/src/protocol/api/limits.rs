//! Limits concurrent exports and operator streams. All HTTP ports of a server share these limits.

use std::sync::Arc;

use orana_access::{FairQueue, StreamLimit};

/// The limits of one server. Each is shared fairly among the accounts.
pub(crate) struct ApiLimits {
    /// An export can take hundreds of megabytes, so further exports wait.
    pub(super) exports: Arc<FairQueue>,
    /// Open streams of the audit log. Further requests get a 503.
    pub(super) audit_streams: Arc<StreamLimit>,
    /// Open streams of operator topics in `/v1/events`. Further requests get a 503.
    pub(super) topic_streams: Arc<StreamLimit>,
}

impl Default for ApiLimits {
    fn default() -> ApiLimits {
        ApiLimits {
            exports: Arc::new(FairQueue::new(1)),
            audit_streams: StreamLimit::new(32),
            topic_streams: StreamLimit::new(500),
        }
    }
}
