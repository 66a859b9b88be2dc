//! Implements openraft's log storage on top of the member's store. This module encodes entries and caches
//! the latest ones. It does not interpret commands, and the file format is up to the store.
//!
//! ```text
//! append ─▶ EntryCache (readable at once) ─▶ channel ─▶ writer thread: encode, write, one flush ─▶ callbacks
//! read   ─▶ EntryCache, and the store for older entries
//! purge  ─▶ channel ─▶ writer thread: durable purge point ─▶ reclaim thread: disk space
//! ```
mod cache;
mod writer;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use tokio::sync::watch;

use self::cache::EntryCache;
use self::writer::{LogWriter, WriteJob};
use super::{BatchOrigin, LogId, RaftEntry, TypeConfig, Vote};
use crate::proposer::MAX_UNAPPLIED_BATCHES;
use crate::store::{MemberStore, StoreError};
use crate::timings::WriteTimings;

/// Maximum encoded size of the cached entries. The cache avoids disk reads when entries are applied or
/// replicated.
const MAX_CACHED_BYTES: usize = 4 << 20;
/// Bytes of older entries that stay cached after an append, for slightly lagging followers. With a larger value, an
/// entry's memory would drop out of the CPU cache before it is reused.
const RETAINED_BYTES: usize = 256 << 10;

/// Caps the entries that one request reads from the store for a member that is far behind.
const MAX_STORED_BYTES: usize = 4 << 20;

/// The log of one member. Dropping it ends its threads after they have written all queued jobs.
pub(super) struct RaftLog {
    shared: Arc<SharedLog>,
    writer: LogWriter,
}

/// State shared by readers and the writer thread.
struct SharedLog {
    store: Arc<MemberStore>,
    cache: Mutex<EntryCache>,
    bounds: Mutex<LogBounds>,
    /// The commit index, unless it has been passed to the store.
    committed: Mutex<Option<LogId>>,
    /// The latest durable batch since the start.
    durable_batch: watch::Sender<Option<BatchOrigin>>,
    has_other_members: Arc<AtomicBool>,
    timings: Arc<WriteTimings>,
}

/// Log ids at both ends of the log. The writer thread may still have to write the entries.
struct LogBounds {
    purged: Option<LogId>,
    last: Option<LogId>,
}

/// A read handle for one of openraft's tasks.
#[derive(Clone)]
pub(super) struct RaftLogView {
    shared: Arc<SharedLog>,
}

impl RaftLog {
    /// Opens the log in `store`. `durable_batch` is told the latest batch that was written and flushed.
    pub(super) fn open(
        store: Arc<MemberStore>,
        durable_batch: watch::Sender<Option<BatchOrigin>>,
        has_other_members: Arc<AtomicBool>,
        timings: Arc<WriteTimings>,
    ) -> Result<RaftLog, StoreError> {
        let purged = match store.purged()? {
            Some((index, name)) => Some(decode::<LogId>(&name).map_err(|error| store.corrupt_entry(index, error))?),
            None => None,
        };
        let present = store.indexes();
        let last = match present.end.checked_sub(1).filter(|_| !present.is_empty()) {
            Some(last) => read_from_store(&store, last..last + 1, usize::MAX)?
                .pop()
                .map(|entry| entry.log_id),
            None => None,
        };
        let bounds = LogBounds {
            purged,
            last: last.max(purged),
        };
        let shared = Arc::new(SharedLog {
            store,
            cache: Mutex::default(),
            bounds: Mutex::new(bounds),
            committed: Mutex::default(),
            durable_batch,
            has_other_members,
            timings,
        });
        let writer = LogWriter::start(shared.clone())?;
        Ok(RaftLog { shared, writer })
    }
}

impl SharedLog {
    /// See [`EntryCache::evict`].
    fn evict_entries(&self, entries: usize, bytes: usize) {
        let evicted = self.cache.lock().evict(entries, bytes);
        // Free the entries only after the cache is unlocked.
        drop(evicted);
    }
}

impl RaftLogView {
    /// Returns entries from the store until they exceed `max_bytes`, or all of them and the cached ones.
    async fn read(&self, range: impl RangeBounds<u64>, max_bytes: usize) -> io::Result<Vec<RaftEntry>> {
        let range = self.shared.bounds.lock().limit(&range);
        let (older, recent) = self.shared.cache.lock().split(&range);
        if older.is_empty() {
            return Ok(recent);
        }
        let (store, end) = (self.shared.store.clone(), older.end);
        let stored = crate::runtime::blocking::spawn_blocking(move || read_from_store(&store, older, max_bytes));
        let mut entries = stored.await??;
        if entries.last().is_none_or(|last| last.log_id.index + 1 == end) {
            entries.extend(recent);
        }
        Ok(entries)
    }
}

impl RaftLogReader<TypeConfig> for RaftLogView {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<RaftEntry>> {
        self.read(range, usize::MAX).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<RaftEntry>> {
        self.read(start..end, MAX_STORED_BYTES).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let vote = self.shared.store.vote()?;
        vote.map(|bytes| decode(&bytes)).transpose()
    }
}

/// Only a vote is durable when its method returns. All other changes are visible at once and written later,
/// in the same order, so the engine never waits for the disk.
impl RaftLogStorage<TypeConfig> for RaftLog {
    type LogReader = RaftLogView;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let bounds = self.shared.bounds.lock();
        Ok(LogState {
            last_purged_log_id: bounds.purged,
            last_log_id: bounds.last,
        })
    }

    async fn get_log_reader(&mut self) -> RaftLogView {
        RaftLogView {
            shared: self.shared.clone(),
        }
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.writer.save_vote(encode(vote)?).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        *self.shared.committed.lock() = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        let Some(bytes) = self.shared.store.committed() else {
            return Ok(None);
        };
        let committed: Option<LogId> = decode(&bytes)?;
        // Ignore a commit index whose entries were lost in a power failure.
        Ok(committed.filter(|committed| Some(*committed) <= self.shared.bounds.lock().last))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        // Entries up to the purge point are already part of the snapshot.
        let purged = self.shared.bounds.lock().purged.map(|purged| purged.index);
        let entries: Vec<RaftEntry> = entries
            .into_iter()
            .filter(|entry| Some(entry.log_id.index) > purged)
            .collect();
        if let Some(last) = entries.last() {
            let mut cache = self.shared.cache.lock();
            for entry in &entries {
                cache.push(entry.clone());
            }
            self.shared.bounds.lock().last = Some(last.log_id);
        }
        self.writer.send(WriteJob::Append { entries, callback }).await?;
        // This thread has decoded the entries, so it frees them faster than the writer thread.
        let is_replicated = self.shared.has_other_members.load(Ordering::Relaxed);
        let bytes = if is_replicated { RETAINED_BYTES } else { 0 };
        self.shared.evict_entries(MAX_UNAPPLIED_BATCHES, bytes);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let from = last.map_or(0, |last| last.index + 1);
        {
            let mut bounds = self.shared.bounds.lock();
            bounds.last = bounds.last.min(last).max(bounds.purged);
        }
        self.shared.cache.lock().truncate_from(from);
        self.writer.send(WriteJob::Truncate { from }).await
    }

    async fn purge(&mut self, through: LogId) -> io::Result<()> {
        {
            let mut bounds = self.shared.bounds.lock();
            bounds.purged = bounds.purged.max(Some(through));
            bounds.last = bounds.last.max(bounds.purged);
        }
        self.shared.cache.lock().purge_through(through.index);
        let name = encode(&through)?;
        let through = through.index;
        self.writer.send(WriteJob::Purge { through, name }).await
    }
}

impl LogBounds {
    /// Returns the part of `range` that exists.
    fn limit(&self, range: &impl RangeBounds<u64>) -> Range<u64> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let after = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        start.max(after(self.purged))..end.min(after(self.last))
    }
}

fn encode<T: serde::Serialize>(value: &T) -> io::Result<Vec<u8>> {
    postcard::to_vec(value).map_err(io::Error::other)
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}

/// Reads entries without the cache.
pub(super) fn read_from_store(
    store: &MemberStore,
    range: Range<u64>,
    max_bytes: usize,
) -> Result<Vec<RaftEntry>, StoreError> {
    let stored = store.read(range, max_bytes)?;
    stored
        .into_iter()
        .map(|(index, bytes)| match decode::<RaftEntry>(&bytes) {
            Ok(entry) if entry.log_id.index == index => Ok(entry),
            Ok(entry) => Err(store.corrupt_entry(index, format!("entry {}", entry.log_id))),
            Err(error) => Err(store.corrupt_entry(index, error)),
        })
        .collect()
}

#[cfg(test)]
mod tests;
