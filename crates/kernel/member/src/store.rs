//! Durable storage of one member: log, vote and snapshots in one data directory. The store handles bytes
//! and indexes; it does not interpret them and does not depend on Raft.
//!
//! ```text
//! DIR/identity   marks the directory as used; format and random number
//! DIR/lock       one process at a time
//! DIR/marker     last flushed index and record, outside the databases that they describe
//! DIR/log        database of the log entries
//! DIR/keep       database of the vote, the purge point and the headers of the snapshots
//! DIR/snapshots  the current snapshot and the previous one
//! DIR/restoring  exists until a backup is restored completely
//! ```
//!
//! A corrupted or incomplete directory is never opened. All entries up to the index in the marker must
//! exist with a valid checksum. Only an incomplete tail after that index, left by a power failure, is
//! removed and reported.
//!
//! After a failed write the content of the disk is unknown. The caller must close the store and can open it
//! again with [`MemberStore::reopen`].
mod database;
mod entries;
mod entry_frame;
mod error;
mod frame;
mod identity;
mod journal;
mod journal_reserve;
mod large_files;
mod lock;
mod log_sizes;
mod manifest;
mod marker;
mod purge;
mod reclaimer;
mod records;
mod recovery;
mod reopening;
pub(crate) mod resync;
mod snapshots;
mod temp_files;

use crate::cluster::fingerprint::MemberFingerprint;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub use error::StoreError;
pub(crate) use recovery::RecoveryReport;
pub(crate) use reopening::DurableContent;
pub(crate) use snapshots::{BLOCK_BYTES, SnapshotReader, SnapshotWriter};

use entries::LogEntries;
use error::ErrorContext;
use lock::DirectoryLock;
use marker::MarkerFile;
use purge::PurgePoint;
use records::{RecordKind, RecordStore};
use snapshots::SnapshotStore;

/// Memory limits of the store.
#[derive(Debug, Clone)]
pub(crate) struct StoreOptions {
    /// Size of the block cache, per database.
    pub(crate) cache_bytes: u64,
    /// Size of the log entries kept in memory before they are written into a table; briefly up to twice
    /// this size. Larger than the log between two snapshots, so that no table is written under load:
    /// writing one delays the flushes of the log, and the next snapshot makes it superfluous.
    pub(crate) memtable_bytes: u64,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            cache_bytes: 1 << 20,
            memtable_bytes: 128 << 20,
        }
    }
}

/// Exists while a backup is being restored. Without it, a server could take the rest of an interrupted
/// restoration for a new, empty data directory.
const RESTORING: &str = "restoring";

/// The ids of a member and its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberIdentity {
    pub(crate) member: u64,
    /// `None` until the member belongs to a cluster.
    pub(crate) cluster: Option<u64>,
}

/// Disk usage of a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskUsage {
    /// Size of the existing log entries. The files are larger until purged entries are reclaimed.
    pub log_bytes: u64,
    /// Size of the current snapshot.
    pub snapshot_bytes: u64,
    /// Allocated size of all files in the data directory. `None` if the files could not be read.
    pub file_bytes: Option<u64>,
    /// Free bytes on the file system. `None` if the file system could not be queried.
    pub free_bytes: Option<u64>,
}

/// The durable log, records and snapshots of one member. All methods are thread-safe and may block on disk
/// I/O.
pub(crate) struct MemberStore {
    directory: PathBuf,
    entries: LogEntries,
    records: Arc<RecordStore>,
    snapshots: Arc<SnapshotStore>,
    marker: Arc<Mutex<MarkerFile>>,
    /// Lets a test see how a member behaves after a failed flush.
    #[cfg(test)]
    pub(crate) fails_to_flush: std::sync::atomic::AtomicBool,
    /// The last field, so that the lock is released after all files are closed.
    _lock: DirectoryLock,
}

impl MemberStore {
    /// Opens the data directory, or creates it if it does not exist. Fails if a file is missing or
    /// corrupted.
    pub(crate) fn open(directory: &Path, options: StoreOptions) -> Result<(Self, RecoveryReport), StoreError> {
        let restoring = directory.join(RESTORING);
        if restoring.try_exists().context("inspect", &restoring)? {
            return Err(StoreError::HalfRestored {
                directory: directory.to_owned(),
            });
        }
        recovery::open(directory, &options, None)
    }

    /// Opens the data directory again after a failed write. Fails if the disk does not work yet, or if it has
    /// lost some of the durable content.
    pub(crate) fn reopen(
        directory: &Path,
        options: StoreOptions,
        durable: &DurableContent,
    ) -> Result<(Self, RecoveryReport), StoreError> {
        recovery::open(directory, &options, Some(durable))
    }

    /// Whether a directory contains the data of a member.
    pub(crate) fn exists(directory: &Path) -> bool {
        identity::DirectoryIdentity::path(directory).exists()
    }

    /// Creates a data directory that cannot be opened until
    /// [`complete_restoration`](Self::complete_restoration). `directory` must be empty or missing.
    pub(crate) fn start_restoration(directory: &Path) -> Result<Self, StoreError> {
        std::fs::create_dir_all(directory).context("create the data directory", directory)?;
        let restoring = directory.join(RESTORING);
        std::fs::File::create_new(&restoring).context("create", &restoring)?;
        identity::sync_directory(directory)?;
        Ok(recovery::open(directory, &StoreOptions::default(), None)?.0)
    }

    /// Allows a server to start with this directory.
    pub(crate) fn complete_restoration(self) -> Result<(), StoreError> {
        let (directory, restoring) = (self.directory.clone(), self.directory.join(RESTORING));
        // Writes the last bytes and releases the lock.
        drop(self);
        std::fs::remove_file(&restoring).context("remove", &restoring)?;
        identity::sync_directory(&directory)
    }

    /// Appends entries to the log. They are durable after the next [`flush`](Self::flush).
    pub(crate) fn append(&self, entries: impl Iterator<Item = (u64, Vec<u8>)>) -> Result<(), StoreError> {
        self.entries.append(entries)
    }

    /// Makes all appended entries durable with one flush, then updates the marker.
    pub(crate) fn flush(&self) -> Result<(), StoreError> {
        let present = self.entries.bounds();
        #[cfg(test)]
        if self.fails_to_flush.load(std::sync::atomic::Ordering::Relaxed) {
            return Err(std::io::Error::from(std::io::ErrorKind::StorageFull)).context("flush", &self.directory);
        }
        self.entries.flush()?;
        let mut marker = self.marker.lock();
        marker.update(|content| content.flushed = last_index(&present).max(content.flushed));
        marker.write()
    }

    /// Makes the marker durable. This is not required for safety. But the older the marker is after a
    /// power failure, the larger is the part of the log whose damage is taken for an incomplete write.
    pub(crate) fn flush_marker(&self) -> Result<(), StoreError> {
        self.marker.lock().flush()
    }

    /// Indexes of the existing entries.
    pub(crate) fn indexes(&self) -> Range<u64> {
        self.entries.bounds()
    }

    /// Returns the existing entries of `range` after checking them. Ends after the entry that exceeds
    /// `max_bytes`.
    pub(crate) fn read(&self, range: Range<u64>, max_bytes: usize) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
        self.entries.read(range, max_bytes)
    }

    /// Removes all entries from `index` on. Durable on return.
    pub(crate) fn truncate_from(&self, index: u64) -> Result<(), StoreError> {
        // Update the marker first, because it must never include an entry that is being removed.
        {
            let mut marker = self.marker.lock();
            marker.update(|content| content.flushed = content.flushed.min(index.checked_sub(1)));
            marker.flush()?;
        }
        self.entries.truncate_from(index)
    }

    /// Removes all entries up to `index`, which every kept snapshot must contain. `name` is the caller's
    /// encoding of that log position. Durable on return; [`reclaim`](Self::reclaim) frees the disk space.
    pub(crate) fn purge_through(&self, index: u64, name: &[u8]) -> Result<(), StoreError> {
        let purge = PurgePoint {
            through: index,
            snapshot: self.snapshots.oldest_number(),
            name: name.to_vec(),
        };
        purge.write(&self.records)?;
        self.entries.purge_through(index);
        Ok(())
    }

    /// Frees memory of past appends if little was appended since the last call. This may take some
    /// milliseconds and does not block appends.
    pub(crate) fn release_idle_memory(&self) -> Result<(), StoreError> {
        self.entries.space().release_idle_memory()
    }

    /// Bytes in memory and journal that will be written into tables later, even if no more entries are
    /// appended.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.entries.space().unwritten_bytes()
    }

    /// Keeps space for small entries allocated, see [`MemberStore::reserved_bytes`].
    pub(crate) fn replenish_reserve(&self) -> Result<(), StoreError> {
        self.entries.space().replenish_reserve()
    }

    /// Allocated bytes in which small entries can be written even if the disk is full.
    pub(crate) fn reserved_bytes(&self) -> u64 {
        self.entries.space().reserved_bytes()
    }

    /// Frees the disk space of purged entries. This takes some milliseconds and does not block appends.
    pub(crate) fn reclaim(&self) -> Result<(), StoreError> {
        match PurgePoint::read(&self.records)? {
            Some(purge) => self.entries.space().reclaim_through(purge.through),
            None => Ok(()),
        }
    }

    /// The last purged index, with the caller's name for that log position.
    pub(crate) fn purged(&self) -> Result<Option<(u64, Vec<u8>)>, StoreError> {
        Ok(PurgePoint::read(&self.records)?.map(|purge| (purge.through, purge.name)))
    }

    /// Whether there are log entries, or a snapshot has replaced them.
    pub(crate) fn has_log(&self) -> Result<bool, StoreError> {
        Ok(!self.indexes().is_empty() || self.purged()?.is_some())
    }

    /// Saves the identity of this member. Durable on return.
    pub(crate) fn save_member(&self, identity: MemberIdentity) -> Result<(), StoreError> {
        let bytes = postcard::to_vec(&identity).map_err(std::io::Error::other);
        self.records.put(
            RecordKind::Member,
            &bytes.context("encode the identity in", &self.directory)?,
        )
    }

    /// The identity of this member. `None` if it has always been a cluster of one.
    pub(crate) fn member(&self) -> Result<Option<MemberIdentity>, StoreError> {
        let Some(bytes) = self.records.get(RecordKind::Member)? else {
            return Ok(None);
        };
        let identity = postcard::from_bytes(&bytes);
        identity
            .map(Some)
            .map_err(|error| StoreError::corrupt(self.records.path(), "the identity of the member", error.to_string()))
    }

    /// Saves that this member was removed from `cluster`, and the position of the list of members without it.
    /// Durable on return.
    pub(crate) fn save_removal(&self, cluster: u64, since: u64) -> Result<(), StoreError> {
        let mut bytes = cluster.to_be_bytes().to_vec();
        bytes.extend_from_slice(&since.to_be_bytes());
        self.records.put(RecordKind::Removal, &bytes)
    }

    /// The cluster from which this member was removed, and the position of the list of members without it.
    pub(crate) fn removal(&self) -> Result<Option<(u64, u64)>, StoreError> {
        let saved = self.records.get(RecordKind::Removal)?;
        let numbers = saved.as_deref().and_then(<[u8]>::split_first_chunk);
        Ok(numbers.and_then(|(cluster, since)| {
            let since = u64::from_be_bytes(since.try_into().ok()?);
            Some((u64::from_be_bytes(*cluster), since))
        }))
    }

    /// Saves the fingerprint with which this member has had quorum. Durable on return.
    pub(crate) fn save_fingerprint(&self, fingerprint: MemberFingerprint) -> Result<(), StoreError> {
        let bytes = postcard::to_vec(&fingerprint).map_err(std::io::Error::other);
        let bytes = bytes.context("encode the fingerprint in", &self.directory)?;
        self.records.put(RecordKind::Fingerprint, &bytes)
    }

    /// `None` if this member has never had quorum, or another version has saved the fingerprint in another format.
    pub(crate) fn fingerprint(&self) -> Result<Option<MemberFingerprint>, StoreError> {
        let saved = self.records.get(RecordKind::Fingerprint)?;
        Ok(saved.and_then(|bytes| postcard::from_bytes(&bytes).ok()))
    }

    /// Makes the next start set this store aside and begin with an empty one. Durable on return.
    pub(crate) fn mark_for_resync(&self) -> Result<(), StoreError> {
        resync::mark(&self.directory)
    }

    /// Saves the Raft vote. Durable on return.
    pub(crate) fn save_vote(&self, vote: &[u8]) -> Result<(), StoreError> {
        self.records.put(RecordKind::Vote, vote)
    }

    /// The saved Raft vote.
    pub(crate) fn vote(&self) -> Result<Option<Vec<u8>>, StoreError> {
        self.records.get(RecordKind::Vote)
    }

    /// Saves the commit index (at most 64 bytes). It is written with the next flush, so after a restart
    /// an older value may be returned.
    pub(crate) fn save_committed(&self, committed: &[u8]) {
        self.marker.lock().update(|content| {
            content.committed.clear();
            content.committed.extend_from_slice(committed);
        });
    }

    /// The saved commit index, if any.
    pub(crate) fn committed(&self) -> Option<Vec<u8>> {
        Some(self.marker.lock().content().committed.clone()).filter(|committed| !committed.is_empty())
    }

    /// Starts a new snapshot. `meta` is a description in the encoding of the caller. The snapshot must
    /// contain all entries that will be purged after it.
    pub(crate) fn start_snapshot(&self, meta: Vec<u8>) -> Result<SnapshotWriter, StoreError> {
        self.snapshots.start(meta)
    }

    /// The current snapshot, followed by the previous one.
    pub(crate) fn snapshots(&self) -> Vec<SnapshotReader> {
        self.snapshots.readers()
    }

    /// Deletes the newest `count` snapshots, because they are corrupted. The next one becomes current.
    pub(crate) fn remove_newest_snapshots(&self, count: usize) -> Result<(), StoreError> {
        self.snapshots.remove_newest(count)
    }

    /// Creates the error for a log entry with a valid checksum that the caller cannot decode.
    pub(crate) fn corrupt_entry(&self, index: u64, found: impl std::fmt::Display) -> StoreError {
        StoreError::corrupt(self.entries.path(), format!("log entry {index}"), found.to_string())
    }

    /// Size of the log entries after `index`.
    pub(crate) fn log_bytes_after(&self, index: u64) -> u64 {
        self.entries.bytes_after(index)
    }

    /// Returns the disk usage. Reads the metadata of every file.
    pub(crate) fn disk_usage(&self) -> DiskUsage {
        DiskUsage {
            log_bytes: self.entries.bytes(),
            snapshot_bytes: self.snapshots.current().map_or(0, |header| header.bytes),
            file_bytes: allocated_bytes(&self.directory).ok(),
            free_bytes: self.free_bytes().ok(),
        }
    }

    /// Free bytes on the file system. Costs one system call.
    pub(crate) fn free_bytes(&self) -> Result<u64, StoreError> {
        free_bytes(&self.directory)
    }
}

impl Drop for MemberStore {
    fn drop(&mut self) {
        if let Err(error) = self.flush_marker() {
            tracing::warn!(%error, "cannot flush the marker file on shutdown");
        }
    }
}

fn last_index(present: &Range<u64>) -> Option<u64> {
    present.end.checked_sub(1)
}

/// The free space on the file system of `path`, in bytes.
pub(crate) fn free_bytes(path: &Path) -> Result<u64, StoreError> {
    if let Some(simulator) = crate::simulation::simulator() {
        return Ok(simulator.free_disk_bytes());
    }
    let found = rustix::fs::statvfs(path).context("query the file system of", path)?;
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}

/// Allocated bytes of all files in a directory. Files that are deleted meanwhile are ignored.
fn allocated_bytes(path: &Path) -> Result<u64, StoreError> {
    use std::os::unix::fs::MetadataExt;
    let entries = match std::fs::read_dir(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(0),
        other => other.context("list", path)?,
    };
    let mut sum = 0;
    for entry in entries {
        let entry = entry.context("list", path)?;
        match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => sum += allocated_bytes(&entry.path())?,
            Ok(metadata) => sum += metadata.blocks() * 512,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).context("inspect", &entry.path()),
        }
    }
    Ok(sum)
}

#[cfg(test)]
mod tests;
