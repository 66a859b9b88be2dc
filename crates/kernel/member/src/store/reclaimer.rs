//! Frees memory after a burst of appends, and disk space after a purge, without blocking appends. Keeps the
//! journal reserve.
use std::sync::atomic::{AtomicU64, Ordering};

use fjall::{AbstractTree, Keyspace};
use parking_lot::Mutex;

use super::database::SmallDatabase;
use super::entries::index_of;
use super::error::{ErrorContext, StoreError};
use super::large_files::LargeFiles;
use super::{free_bytes, journal_reserve};
use crate::runtime::resident_memory;

/// Appends wait for at most one such batch.
const MAX_OVERWRITES_PER_BATCH: usize = 256;
/// A memtable up to this size stays in memory.
const IDLE_MEMTABLE_BYTES: u64 = 2 << 20;
/// More bytes than this between two calls of [`SpaceReclaimer::release_idle_memory`] are a burst.
const MIN_BURST_BYTES: u64 = 1 << 20;

pub(super) struct SpaceReclaimer {
    database: SmallDatabase,
    keyspace: Keyspace,
    /// Bytes appended since the log was opened.
    appended: AtomicU64,
    /// Size of the journal reserve at the last check.
    reserved: AtomicU64,
    /// Locked while space is being freed, so that only one thread does this.
    state: Mutex<ReclaimState>,
}

struct ReclaimState {
    /// Value of `SpaceReclaimer::appended` at the last check.
    appended: u64,
    /// True if all memory has been released.
    released: bool,
    large_files: LargeFiles,
}

impl SpaceReclaimer {
    pub(super) fn new(database: SmallDatabase, keyspace: Keyspace) -> SpaceReclaimer {
        let large_files = LargeFiles::new(database.path());
        SpaceReclaimer {
            database,
            keyspace,
            appended: AtomicU64::new(0),
            reserved: AtomicU64::new(0),
            state: Mutex::new(ReclaimState {
                appended: 0,
                released: false,
                large_files,
            }),
        }
    }

    pub(super) fn appended(&self, bytes: u64) {
        self.appended.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Bytes in memory that will be written into tables.
    pub(super) fn unwritten_bytes(&self) -> u64 {
        self.database.inner().write_buffer_size()
    }

    /// Allocated bytes behind the end of the journal.
    pub(super) fn reserved_bytes(&self) -> u64 {
        self.reserved.load(Ordering::Relaxed)
    }

    /// Allocates space behind the end of the journal again.
    pub(super) fn replenish_reserve(&self) -> Result<(), StoreError> {
        let reserved = journal_reserve::replenish(self.database.path())?;
        self.reserved.store(reserved, Ordering::Relaxed);
        Ok(())
    }

    /// Frees memory in two steps. If little was appended since the last call, flushes the memtable,
    /// unless it is small. If nothing was appended after that, returns the memory to the operating
    /// system; fjall has freed it by then.
    pub(super) fn release_idle_memory(&self) -> Result<(), StoreError> {
        let mut state = self.state.lock();
        let appended = self.appended.load(Ordering::Relaxed);
        let grown = appended - std::mem::replace(&mut state.appended, appended);
        // fjall may delete a file after the last check.
        if grown == 0 && state.released && !state.large_files.any_deleted() {
            return Ok(());
        }
        state.refresh_large_files(&self.database)?;
        if grown > MIN_BURST_BYTES {
            state.released = false;
        } else if self.unwritten_bytes() > IDLE_MEMTABLE_BYTES {
            state.released = false;
            // The database does not accept any write after a flush that failed because the disk was full.
            if free_bytes(self.database.path())? > 2 * self.unwritten_bytes() {
                self.database.flush_memtable(&self.keyspace)?;
            }
        } else if grown == 0 {
            state.released = true;
            resident_memory::trim_heap();
        }
        Ok(())
    }

    /// Frees the disk space of purged entries. Drops whole tables, and flushes the memtable so that the
    /// journals behind it can be deleted.
    pub(super) fn reclaim_through(&self, index: u64) -> Result<(), StoreError> {
        let mut state = self.state.lock();
        state.refresh_large_files(&self.database)?;
        self.overwrite_through(index)?;
        // A small memtable is cheap to write even with its overwritten values.
        if self.unwritten_bytes() > IDLE_MEMTABLE_BYTES {
            self.database.advance_gc_watermark();
        }
        self.database.flush_memtable(&self.keyspace)?;
        self.keyspace
            .tree
            .drop_range(..=index.to_be_bytes())
            .map_err(fjall::Error::from)
            .context("purge the log in", self.database.path())?;
        self.database.delete_dropped_files(&self.keyspace)?;
        state.refresh_large_files(&self.database)
    }

    /// Overwrites purged entries in the memtable with empty values, so that they are not written into a
    /// table.
    fn overwrite_through(&self, index: u64) -> Result<(), StoreError> {
        let memtable = self.keyspace.tree.active_memtable();
        let purged = memtable.iter().filter_map(|item| index_of(&item.key.user_key));
        let mut purged = purged.take_while(|found| *found <= index).peekable();
        while purged.peek().is_some() {
            let mut batch = self.database.inner().batch();
            for index in purged.by_ref().take(MAX_OVERWRITES_PER_BATCH) {
                batch.insert(&self.keyspace, index.to_be_bytes(), []);
            }
            batch
                .commit()
                .context("overwrite purged entries in", self.database.path())?;
        }
        Ok(())
    }
}

impl ReclaimState {
    fn refresh_large_files(&mut self, database: &SmallDatabase) -> Result<(), StoreError> {
        self.large_files
            .refresh()
            .context("check the files of", database.path())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::StoreOptions;
    use super::super::entries::LogEntries;

    #[test]
    fn a_file_deleted_while_the_log_is_idle_frees_its_space() -> Result<(), Box<dyn std::error::Error>> {
        let directory = tempfile::tempdir()?;
        let entries = LogEntries::open(directory.path(), 1, &StoreOptions::default())?;
        let journal = directory.path().join("99.jnl");
        fs::write(&journal, vec![1; 8 << 20])?;
        let space = entries.space();
        space.release_idle_memory()?;
        assert!(space.state.lock().released);
        fs::remove_file(&journal)?;
        assert!(space.state.lock().large_files.any_deleted());
        space.release_idle_memory()?;
        assert!(
            !space.state.lock().large_files.any_deleted(),
            "the deleted file still takes disk space"
        );
        Ok(())
    }
}
