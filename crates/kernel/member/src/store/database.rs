//! Wraps a fjall database with small caches and one worker thread. All fjall settings are in this file.
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fjall::compaction::Leveled;
use fjall::config::{BlockSizePolicy, FilterPolicy};
use fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use super::error::{ErrorContext, StoreError};
use super::{StoreOptions, large_files};

/// Maximum number of open table files per database.
const MAX_OPEN_FILES: usize = 64;
/// The minimum that fjall accepts. Above it, fjall flushes the memtables that keep an old journal alive.
const JOURNAL_BYTES: u64 = 64 << 20;

/// Interval between two checks whether a memtable has been flushed.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// fjall recomputes its garbage collection watermark each time this many read snapshots have been closed.
const SNAPSHOTS_PER_WATERMARK_UPDATE: usize = 10_000;

/// A key for dummy writes. It sorts before all real keys and is never used by one.
const SCRATCH_KEY: [u8; 1] = [0];

/// A database with its path.
#[derive(Clone)]
pub(super) struct SmallDatabase {
    inner: Database,
    path: PathBuf,
}

impl SmallDatabase {
    /// Opens or creates the database. fjall silently creates missing files, so the caller must first
    /// check that an existing database is complete.
    pub(super) fn open(path: &Path, options: &StoreOptions) -> Result<Self, StoreError> {
        let inner = Database::builder(path)
            .cache_size(options.cache_bytes)
            .worker_threads(1)
            .manual_journal_persist(true)
            .max_cached_files(Some(MAX_OPEN_FILES))
            .max_journaling_size(JOURNAL_BYTES)
            .open()
            .context("open the database in", path)?;
        Ok(Self {
            inner,
            path: path.to_owned(),
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn inner(&self) -> &Database {
        &self.inner
    }

    pub(super) fn keyspace(
        &self,
        name: &str,
        options: impl FnOnce() -> KeyspaceCreateOptions,
    ) -> Result<Keyspace, StoreError> {
        self.inner
            .keyspace(name, options)
            .context("open a keyspace in", &self.path)
    }

    /// Makes all previous writes durable with one flush of the journal.
    pub(super) fn flush(&self) -> Result<(), StoreError> {
        self.inner
            .persist(PersistMode::SyncData)
            .context("flush the journal in", &self.path)
    }

    /// Deletes the files of dropped tables in all keyspaces, and the journals that `keyspace` no longer
    /// needs. fjall deletes such files only after a later manifest has replaced the one that named them,
    /// so a dummy value has to be written.
    pub(super) fn delete_dropped_files(&self, keyspace: &Keyspace) -> Result<(), StoreError> {
        keyspace
            .insert(SCRATCH_KEY, [])
            .context("write a scratch value in", &self.path)?;
        self.flush_memtable(keyspace)
    }

    /// Lets the next flush discard the values that have been overwritten so far, unless a reader still needs them.
    ///
    /// When fjall rotates a memtable, it wakes its worker first and advances the watermark second, so the worker may
    /// flush with the old watermark. fjall has no public call to advance it, but closing snapshots does so without I/O.
    pub(super) fn advance_gc_watermark(&self) {
        for _ in 0..SNAPSHOTS_PER_WATERMARK_UPDATE {
            drop(self.inner.snapshot());
        }
    }

    /// Flushes the memtable of `keyspace` into a table. fjall's own wait function never returns after its
    /// worker has hit a disk error, which would prevent the process from exiting.
    pub(super) fn flush_memtable(&self, keyspace: &Keyspace) -> Result<(), StoreError> {
        const ACTION: &str = "flush a memtable in";
        // Keep a reference, so that the memory is freed here and not by a thread that holds a lock.
        let memtable = keyspace.tree.active_memtable();
        if !keyspace.rotate_memtable().context(ACTION, &self.path)? {
            return Ok(());
        }
        while keyspace.tree.sealed_memtable_count() > 0 {
            // This flushes nothing, but fails if the worker has ended.
            self.inner.persist(PersistMode::Buffer).context(ACTION, &self.path)?;
            large_files::sync_newest_table(&self.path).context(ACTION, &self.path)?;
            std::thread::sleep(FLUSH_POLL_INTERVAL);
        }
        drop(memtable);
        Ok(())
    }

    /// Checks that the files of an existing fjall database are present.
    pub(super) fn check_present(path: &Path) -> Result<(), StoreError> {
        for name in ["version", "keyspaces"] {
            let file = path.join(name);
            if !file.try_exists().context("inspect", &file)? {
                return Err(StoreError::corrupt(&file, "a file of the database", "nothing"));
            }
        }
        Ok(())
    }
}

fn keyspace_options(block_bytes: u32, options: &StoreOptions) -> KeyspaceCreateOptions {
    KeyspaceCreateOptions::default()
        .max_memtable_size(options.memtable_bytes)
        .manual_journal_persist(true)
        // Keys are read in ranges and are known to exist, so filters are useless.
        .filter_policy(FilterPolicy::disabled())
        .data_block_size_policy(BlockSizePolicy::all(block_bytes))
}

/// Options for the log, which is written in order. Its end may be overwritten after a truncation.
pub(super) fn entry_options(options: &StoreOptions) -> KeyspaceCreateOptions {
    keyspace_options(64 << 10, options).compaction_strategy(Arc::new(Leveled::default()))
}

/// Options for a few small values.
pub(super) fn record_options(options: &StoreOptions) -> KeyspaceCreateOptions {
    keyspace_options(4 << 10, options)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fails if a new version of fjall no longer updates its watermark when snapshots are closed.
    #[test]
    fn the_gc_watermark_advances_past_overwritten_values() -> Result<(), Box<dyn std::error::Error>> {
        let directory = tempfile::tempdir()?;
        let database = SmallDatabase::open(directory.path(), &StoreOptions::default())?;
        let keyspace = database.keyspace("values", KeyspaceCreateOptions::default)?;
        let tracker = &database.inner.supervisor.snapshot_tracker;
        keyspace.insert("key", "old")?;
        let after_old_value = tracker.get();
        keyspace.insert("key", "new")?;
        database.advance_gc_watermark();
        assert!(tracker.get_seqno_safe_to_gc() >= after_old_value);
        Ok(())
    }
}
