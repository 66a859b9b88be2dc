//! Limits how many operations of each kind run concurrently. Accounts take turns, so none can keep the others waiting.

use std::sync::Arc;

use orana_access::{FairQueue, StreamLimit};

/// The queues of one server, each with one lane per [`Caller::name`].
pub(crate) struct OperationLimits {
    /// Describing an entry compares two versions line by line, which can take tens of megabytes.
    pub(crate) audit_reads: FairQueue,
    /// Open streams of operator topics in `/v1/events`. Further requests get a 503.
    pub(crate) topic_streams: Arc<StreamLimit>,
    /// A survey holds the subscriptions of all clients.
    pub(crate) surveys: FairQueue,
}

impl Default for OperationLimits {
    fn default() -> OperationLimits {
        OperationLimits {
            audit_reads: FairQueue::new(2),
            topic_streams: StreamLimit::new(500),
            surveys: FairQueue::new(2),
        }
    }
}
