//! The encoded lists, which thousands of clients poll. A list is encoded once per change.
//!
//! With many instances this takes longer than the changes leave time, for example while all applications of a
//! company start. Then clients get the same response for as long as the member's pacing policy would hold back
//! a push of that cost.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use ahash::RandomState;
use bytes::Bytes;
use orana_catalog::Catalog;
use orana_core::Revision;
use orana_member::panic_policy::Mutex;
use orana_member::{PushCost, PushPacer, TopicPace, wall_time};
use orana_transport::gzip::compress;

use crate::application_list::{ApplicationList, DocumentStyle, sees_all};
use crate::error::EurekaError;

/// Answers that took less are never reused after a change, so that clients read what they have written.
const MIN_REUSED_COST: Duration = Duration::from_millis(5);
/// Changes leave their list after a while, even if there are no further ones.
const MAX_CHANGES_AGE: Duration = Duration::from_secs(30);
/// Time after which a list that no client reads is forgotten.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);

static NEXT_SERIAL: AtomicU64 = AtomicU64::new(0);

/// Which list, and how it is encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ListKey {
    pub(crate) only_changes: bool,
    pub(crate) style: DocumentStyle,
    pub(crate) is_compressed: bool,
}

/// The lists.
pub(crate) struct ListCache {
    catalog: Arc<Catalog>,
    list: Arc<tokio::sync::Mutex<ApplicationList>>,
    encoded: Mutex<HashMap<ListKey, Arc<EncodedSlot>, RandomState>>,
    last_used: Mutex<Instant>,
}

/// Locked while the answer is encoded, so that other clients wait for it.
type EncodedSlot = tokio::sync::Mutex<Option<EncodedList>>;

/// Describes an answer. Its bytes are in the cache of the catalog, as long as that has room.
#[derive(Clone, Copy)]
struct EncodedList {
    serial: u64,
    /// [`Catalog::generation`] before the list was read.
    generation: u64,
    /// The answer contains all changes up to this revision.
    revision: Revision,
    encoded_at: Instant,
    pace: TopicPace,
}

/// An answer.
pub(crate) struct ListDocument {
    pub(crate) bytes: Bytes,
    /// It contains all changes up to this revision.
    pub(crate) revision: Revision,
}

impl EncodedList {
    fn is_valid(&self, key: ListKey, generation: u64, pacer: &PushPacer, now: Instant) -> bool {
        let age = now.saturating_duration_since(self.encoded_at);
        if self.generation == generation {
            !key.only_changes || age < MAX_CHANGES_AGE
        } else {
            pacer.is_within_window(&self.pace, now)
        }
    }
}

/// Decides for how long a response that took `cost` is reused after a change.
fn pace_after(cost: Duration, pacer: &PushPacer, now: Instant) -> TopicPace {
    let mut pace = TopicPace::default();
    if cost >= MIN_REUSED_COST {
        pacer.record(&mut pace, PushCost::measured(cost), now, now);
    }
    pace
}

impl ListCache {
    pub(crate) fn new(catalog: Arc<Catalog>) -> ListCache {
        ListCache {
            catalog,
            list: Arc::default(),
            encoded: Mutex::default(),
            last_used: Mutex::new(Instant::now()),
        }
    }

    /// The list with all changes up to this call.
    pub(crate) async fn current(&self) -> Result<ApplicationList, EurekaError> {
        *self.last_used.lock() = Instant::now();
        let mut list = self.list.clone().lock_owned().await;
        if list.is_current(&self.catalog) {
            return Ok(list.clone());
        }
        let updated = self.catalog.blocking(move |catalog| {
            list.update(catalog, wall_time());
            list.clone()
        });
        Ok(updated.await?)
    }

    /// A whole list.
    pub(crate) async fn encoded(&self, key: ListKey) -> Result<ListDocument, EurekaError> {
        *self.last_used.lock() = Instant::now();
        let slot = self.encoded.lock().entry(key).or_default().clone();
        let mut slot = slot.lock().await;
        let name = format!("eureka {key:?}");
        let revision = self.catalog.revision();
        let generation = self.catalog.generation();
        let pacer = self.catalog.member().push_pacer();
        let started = Instant::now();
        if let Some(encoded) = slot.filter(|encoded| encoded.is_valid(key, generation, pacer, started))
            && let Some(bytes) = self.catalog.cached_document(&name, encoded.serial)
        {
            let is_current = encoded.generation == generation;
            let revision = if is_current { revision } else { encoded.revision };
            return Ok(ListDocument { bytes, revision });
        }
        let serial = NEXT_SERIAL.fetch_add(1, Ordering::Relaxed);
        let list = self.current().await?;
        let encode = move |catalog: &Catalog| catalog.encoded_document(&name, serial, || key.encode(catalog, &list));
        let bytes = self.catalog.blocking(encode).await?;
        let encoded_at = Instant::now();
        *slot = Some(EncodedList {
            serial,
            generation,
            revision,
            encoded_at,
            pace: pace_after(encoded_at - started, pacer, encoded_at),
        });
        Ok(ListDocument { bytes, revision })
    }

    /// Forgets the lists when no client reads them any more. Runs until the server stops.
    pub(crate) async fn run(&self) {
        let mut sweep = tokio::time::interval(IDLE_TIMEOUT / 10);
        loop {
            sweep.tick().await;
            if self.last_used.lock().elapsed() > IDLE_TIMEOUT {
                let mut list = self.list.lock().await;
                *list = ApplicationList::default();
                self.encoded.lock().clear();
            }
        }
    }
}

impl ListKey {
    fn encode(self, catalog: &Catalog, list: &ApplicationList) -> Vec<u8> {
        let text = if self.only_changes {
            list.encode_changes(self.style, wall_time(), &sees_all)
        } else {
            list.encode_all(catalog, self.style)
        };
        if self.is_compressed {
            compress(text.as_bytes())
        } else {
            text.into_bytes()
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_wire::eureka::{DocumentFormat, InstanceDetail};

    use super::*;

    #[test]
    fn a_response_is_reused_after_a_change_only_if_it_was_expensive() {
        let t0 = Instant::now();
        let key = |only_changes| ListKey {
            only_changes,
            style: DocumentStyle {
                format: DocumentFormat::Json,
                detail: InstanceDetail::Full,
            },
            is_compressed: true,
        };
        let encoded = |cost, pacer: &PushPacer| EncodedList {
            generation: 1,
            encoded_at: t0,
            pace: pace_after(Duration::from_millis(cost), pacer, t0),
            serial: 0,
            revision: Revision::ZERO,
        };
        let is_valid = |cost, only_changes, generation, age| {
            let pacer = PushPacer::new(Duration::from_secs(1));
            encoded(cost, &pacer).is_valid(key(only_changes), generation, &pacer, t0 + Duration::from_millis(age))
        };
        assert!(is_valid(1, false, 1, 1_000_000));
        assert!(is_valid(1, true, 1, 29_000) && !is_valid(1, true, 1, 31_000));
        assert!(!is_valid(1, false, 2, 0), "a client may read its own write");
        assert!(is_valid(20, false, 2, 99) && !is_valid(20, false, 2, 101));
        assert!(!is_valid(1000, false, 2, 1001));
    }
}
