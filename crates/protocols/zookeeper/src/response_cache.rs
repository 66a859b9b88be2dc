//! Caches encoded responses that many clients request: the children of large directories, and large data.
//! Each version is encoded once, and all readers share the bytes.

use std::collections::HashMap;
use std::sync::Arc;

use ahash::RandomState;
use bytes::{Bytes, BytesMut};
use orana_member::panic_policy::Mutex;
use orana_state::query::NodeRevision;

use crate::output_budget::{OutputBudget, SharedResponse};

/// Maximum bytes in the cache. A full cache is cleared; frequently used responses return immediately.
const MAX_CACHE_BYTES: usize = 32 << 20;

/// Which response about a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(usize)]
pub(crate) enum ResponseKind {
    Children = 0,
    ChildrenWithStat = 1,
    Data = 2,
}

pub(crate) struct ResponseCache {
    table: Mutex<CacheTable>,
    /// Accounts for dropped responses that clients have not read yet.
    output_budget: Arc<OutputBudget>,
}

/// The response for one version of a node.
struct CachedResponse {
    revision: NodeRevision,
    shared: Arc<SharedResponse>,
    body: Bytes,
}

#[derive(Default)]
struct CacheTable {
    by_path: HashMap<Box<str>, [Option<CachedResponse>; 3], RandomState>,
    bytes: usize,
}

impl ResponseCache {
    pub(crate) fn new(output_budget: Arc<OutputBudget>) -> ResponseCache {
        let table = Mutex::default();
        ResponseCache { table, output_budget }
    }

    /// Returns the response for this version, and encodes it if it is not in the cache.
    pub(crate) fn get(
        &self,
        path: &str,
        kind: ResponseKind,
        revision: NodeRevision,
        encode: impl FnOnce(&mut BytesMut),
    ) -> Bytes {
        let slot = kind as usize;
        if let Some(responses) = self.table.lock().by_path.get(path)
            && let Some(Some(cached)) = responses.get(slot)
            && cached.revision == revision
        {
            return cached.body.clone();
        }
        let mut bytes = BytesMut::new();
        encode(&mut bytes);
        let shared = SharedResponse::new(bytes, self.output_budget.clone());
        let body = shared.to_bytes();
        let mut table = self.table.lock();
        if table.bytes + body.len() > MAX_CACHE_BYTES {
            *table = CacheTable::default();
        }
        let mut freed = 0;
        let responses = match table.by_path.get_mut(path) {
            Some(responses) => responses,
            None => table.by_path.entry(path.into()).or_default(),
        };
        if let Some(entry) = responses.get_mut(slot) {
            let response = CachedResponse {
                revision,
                shared,
                body: body.clone(),
            };
            freed = entry.replace(response).map_or(0, |old| old.body.len());
        }
        table.bytes = table.bytes + body.len() - freed;
        body
    }
}

impl Drop for CachedResponse {
    fn drop(&mut self) {
        self.shared.mark_evicted();
    }
}
