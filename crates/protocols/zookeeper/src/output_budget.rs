//! Accounts for the memory of output that clients have not read yet, over all connections. A shared
//! response counts once, and only after the response cache has dropped it. The protocol adapter decides which
//! connection to close.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use bytes::{Bytes, BytesMut};

/// Connections report changes of at least this size. Most replies are read immediately and never
/// reported.
const REPORT_STEP_BYTES: usize = 16 * 1024;

/// Totals over all connections, in bytes.
#[derive(Debug)]
pub struct OutputBudget {
    /// Output of single connections.
    own: AtomicUsize,
    /// Shared responses that only unread output still refers to.
    stale: AtomicUsize,
    limit: usize,
}

/// The share of one connection. Dropping it releases the bytes.
pub(crate) struct BudgetShare {
    all: Arc<OutputBudget>,
    counted: usize,
}

/// A response that several connections send.
pub(crate) struct SharedResponse {
    bytes: BytesMut,
    all: Arc<OutputBudget>,
    stale: AtomicBool,
}

/// Keeps a [`SharedResponse`] alive as long as its bytes are in use.
struct SharedBytes(Arc<SharedResponse>);

impl OutputBudget {
    pub(crate) fn new(limit: usize) -> Arc<OutputBudget> {
        Arc::new(OutputBudget {
            own: AtomicUsize::new(0),
            stale: AtomicUsize::new(0),
            limit,
        })
    }

    /// Total bytes.
    pub fn bytes(&self) -> usize {
        self.own.load(Relaxed).saturating_add(self.stale.load(Relaxed))
    }

    /// Whether the limit is exceeded.
    pub(crate) fn is_exceeded(&self) -> bool {
        self.bytes() > self.limit
    }

    /// Whether shared responses take the larger part.
    pub(crate) fn is_mostly_shared(&self) -> bool {
        self.stale.load(Relaxed) > self.own.load(Relaxed)
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }
}

impl BudgetShare {
    pub(crate) fn of(all: Arc<OutputBudget>) -> BudgetShare {
        BudgetShare { all, counted: 0 }
    }

    /// Whether so many further bytes fit into the limit for all connections.
    pub(crate) fn has_room_for(&self, bytes: usize) -> bool {
        self.all.bytes().saturating_add(bytes) <= self.all.limit
    }

    /// Sets the current number of unshared bytes of this connection.
    pub(crate) fn set(&mut self, bytes: usize) {
        if bytes > self.counted && bytes - self.counted >= REPORT_STEP_BYTES {
            self.all.own.fetch_add(bytes - self.counted, Relaxed);
            self.counted = bytes;
        } else if bytes < self.counted && (bytes == 0 || self.counted - bytes >= REPORT_STEP_BYTES) {
            self.all.own.fetch_sub(self.counted - bytes, Relaxed);
            self.counted = bytes;
        }
    }
}

impl Drop for BudgetShare {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl SharedResponse {
    pub(crate) fn new(bytes: BytesMut, all: Arc<OutputBudget>) -> Arc<SharedResponse> {
        let stale = AtomicBool::new(false);
        Arc::new(SharedResponse { bytes, all, stale })
    }

    /// The bytes of the response. All clones share the memory.
    pub(crate) fn to_bytes(self: &Arc<Self>) -> Bytes {
        Bytes::from_owner(SharedBytes(self.clone()))
    }

    /// Called when the cache drops the response: from now on only unread output keeps it in memory.
    pub(crate) fn mark_evicted(&self) {
        if !self.stale.swap(true, Relaxed) {
            self.all.stale.fetch_add(self.bytes.len(), Relaxed);
        }
    }
}

impl Drop for SharedResponse {
    fn drop(&mut self) {
        if *self.stale.get_mut() {
            self.all.stale.fetch_sub(self.bytes.len(), Relaxed);
        }
    }
}

impl AsRef<[u8]> for SharedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.0.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_reported_in_steps_and_released_on_drop() {
        let all = OutputBudget::new(100_000);
        let mut part = BudgetShare::of(all.clone());
        part.set(REPORT_STEP_BYTES - 1);
        assert_eq!(all.bytes(), 0);
        part.set(REPORT_STEP_BYTES + 5);
        part.set(REPORT_STEP_BYTES + 6);
        assert_eq!(all.bytes(), REPORT_STEP_BYTES + 5);
        part.set(200_000);
        assert!(all.is_exceeded() && !all.is_mostly_shared());
        part.set(0);
        assert_eq!(all.bytes(), 0);
        part.set(2 * REPORT_STEP_BYTES);
        drop(part);
        assert_eq!(all.bytes(), 0);
    }

    #[test]
    fn a_shared_response_counts_once_after_the_cache_dropped_it() {
        let all = OutputBudget::new(100);
        let shared = SharedResponse::new(BytesMut::zeroed(1000), all.clone());
        let (one, other) = (shared.to_bytes(), shared.to_bytes());
        assert_eq!(all.bytes(), 0);
        shared.mark_evicted();
        drop(shared);
        assert_eq!(all.bytes(), 1000);
        assert!(all.is_exceeded() && all.is_mostly_shared());
        drop(one);
        assert_eq!(all.bytes(), 1000);
        drop(other);
        assert_eq!(all.bytes(), 0);
    }
}
