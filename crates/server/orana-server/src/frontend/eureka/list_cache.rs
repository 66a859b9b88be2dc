//! The encoded lists, which thousands of clients poll. A list is encoded once per change.
//!
//! With many instances this takes longer than the changes leave time, for example while all applications of a
//! company start. Then clients get the same answer for a while, at most a second, so that encoding uses a
//! tenth of the time of one processor core.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use ahash::RandomState;
use bytes::Bytes;
use orana_member::MemberHandle;
use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_wire::eureka::{DocumentFormat, InstanceDetail};
use tokio::sync::{OwnedMutexGuard, watch};

use super::application_list::ApplicationList;
use super::error::EurekaError;
use super::service_index::ServiceIndex;
use crate::frontend::gzip::compress;

/// Answers that took less are never reused after a change, so that clients read what they have written.
const MIN_REUSED_COST: Duration = Duration::from_millis(5);
/// How long an answer is reused after a change, as a multiple of the time that it took.
const REUSE_FACTOR: u32 = 9;
const MAX_REUSE: Duration = Duration::from_secs(1);
/// Changes leave their list after a while, even if there are no further ones.
const MAX_CHANGES_AGE: Duration = Duration::from_secs(30);
/// Time after which a list that no client reads is forgotten.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);

/// Which list, and how it is encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ListKey {
    pub(super) only_changes: bool,
    pub(super) format: DocumentFormat,
    pub(super) detail: InstanceDetail,
    pub(super) is_compressed: bool,
}

/// The lists.
pub(super) struct ListCache {
    member: MemberHandle,
    index: Arc<ServiceIndex>,
    list: Arc<tokio::sync::Mutex<ApplicationList>>,
    encoded: Mutex<HashMap<ListKey, Arc<EncodedSlot>, RandomState>>,
    last_used: Mutex<Instant>,
}

/// Locked while the answer is encoded, so that other clients wait for it.
type EncodedSlot = tokio::sync::Mutex<Option<EncodedList>>;

struct EncodedList {
    /// [`ServiceIndex::generation`] before the list was read.
    generation: u64,
    encoded_at: Instant,
    cost: Duration,
    bytes: Bytes,
}

impl EncodedList {
    fn is_valid(&self, key: ListKey, generation: u64, now: Instant) -> bool {
        let age = now.saturating_duration_since(self.encoded_at);
        match self.generation == generation {
            true => !key.only_changes || age < MAX_CHANGES_AGE,
            false => self.cost >= MIN_REUSED_COST && age < (self.cost * REUSE_FACTOR).min(MAX_REUSE),
        }
    }
}

impl ListCache {
    pub(super) fn new(member: MemberHandle, index: Arc<ServiceIndex>) -> ListCache {
        ListCache {
            member,
            index,
            list: Arc::default(),
            encoded: Mutex::default(),
            last_used: Mutex::new(Instant::now()),
        }
    }

    /// The current list. Others wait while the caller uses it.
    pub(super) async fn current(&self) -> Result<OwnedMutexGuard<ApplicationList>, EurekaError> {
        *self.last_used.lock() = Instant::now();
        let mut list = self.list.clone().lock_owned().await;
        if list.is_current(&self.index) {
            return Ok(list);
        }
        let (member, index) = (self.member.clone(), self.index.clone());
        blocking(move || {
            list.update(&member, &index, unix_millis());
            list
        })
        .await
    }

    /// A whole list.
    pub(super) async fn encoded(&self, key: ListKey) -> Result<Bytes, EurekaError> {
        let slot = self.encoded.lock().entry(key).or_default().clone();
        let mut slot = slot.lock().await;
        let (generation, started) = (self.index.generation(), Instant::now());
        if let Some(encoded) = &*slot
            && encoded.is_valid(key, generation, started)
        {
            return Ok(encoded.bytes.clone());
        }
        // Its applications are shared, so the copy is cheap.
        let list = self.current().await?.clone();
        let bytes = blocking(move || key.encode(&list)).await?;
        *slot = Some(EncodedList {
            generation,
            encoded_at: Instant::now(),
            cost: started.elapsed(),
            bytes: bytes.clone(),
        });
        Ok(bytes)
    }

    /// Forgets the lists when no client reads them any more. Runs until the server stops.
    pub(super) async fn run(&self, mut stopping: watch::Receiver<bool>) {
        let mut sweep = tokio::time::interval(IDLE_TIMEOUT / 10);
        loop {
            tokio::select! {
                _ = sweep.tick() => {}
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
            if self.last_used.lock().elapsed() > IDLE_TIMEOUT {
                let mut list = self.list.lock().await;
                *list = ApplicationList::default();
                self.index.ignore_changes();
                self.encoded.lock().clear();
            }
        }
    }
}

impl ListKey {
    fn encode(self, list: &ApplicationList) -> Bytes {
        let text = match self.only_changes {
            true => list.encode_changes(self.format, self.detail, unix_millis()),
            false => list.encode_all(self.format, self.detail),
        };
        match self.is_compressed {
            true => compress(text.as_bytes()).into(),
            false => text.into(),
        }
    }
}

/// Runs a function that takes longer than a task may block its thread.
async fn blocking<T: Send + 'static>(run: impl FnOnce() -> T + Send + 'static) -> Result<T, EurekaError> {
    let result = spawn_blocking(run).await;
    result.map_err(|error| EurekaError::Failed(error.to_string()))
}

/// Milliseconds since 1970.
pub(super) fn unix_millis() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_reused_after_a_change_only_if_it_was_expensive() {
        let t0 = Instant::now();
        let key = |only_changes| ListKey {
            only_changes,
            format: DocumentFormat::Json,
            detail: InstanceDetail::Full,
            is_compressed: true,
        };
        let encoded = |cost| EncodedList {
            generation: 1,
            encoded_at: t0,
            cost: Duration::from_millis(cost),
            bytes: Bytes::new(),
        };
        let is_valid = |cost, only_changes, generation, age| {
            encoded(cost).is_valid(key(only_changes), generation, t0 + Duration::from_millis(age))
        };
        assert!(is_valid(1, false, 1, 1_000_000));
        assert!(is_valid(1, true, 1, 29_000) && !is_valid(1, true, 1, 31_000));
        assert!(!is_valid(1, false, 2, 0), "a client may read its own write");
        assert!(is_valid(20, false, 2, 179) && !is_valid(20, false, 2, 181));
        assert!(!is_valid(1000, false, 2, 1001));
    }
}
