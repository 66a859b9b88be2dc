//! Stores each snapshot in a file of its own. A finished snapshot becomes current in one atomic step. The
//! previous one is kept: together with the log since then, it replaces a current snapshot that is corrupted.
//!
//! ```text
//! DIR/snapshots/7     blocks of snapshot 7, each with its length, its number and a checksum
//! record `Snapshot`   headers of the kept snapshots, newest first
//! ```
mod reader;
mod writer;

use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::error::{ErrorContext, StoreError};
use super::large_files;
use super::records::{RecordKind, RecordStore};

pub(crate) use reader::SnapshotReader;
pub(crate) use writer::{BLOCK_BYTES, SnapshotWriter};

/// The current snapshot and the previous one.
const MAX_KEPT: usize = 2;

/// Metadata of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotHeader {
    /// Sequence number of the snapshot in this data directory.
    pub(crate) number: u64,
    /// Number of blocks.
    pub(crate) blocks: u64,
    /// Total size of the blocks.
    pub(crate) bytes: u64,
    /// Description in the encoding of the caller.
    pub(crate) meta: Vec<u8>,
}

/// All snapshots of a data directory.
pub(super) struct SnapshotStore {
    directory: PathBuf,
    /// Number of the data directory, a part of each checksum.
    directory_number: u64,
    records: Arc<RecordStore>,
    /// Newest first.
    kept: Mutex<Vec<(SnapshotHeader, Arc<SnapshotFile>)>>,
    /// Number of the last snapshot that was started.
    last_started: Mutex<u64>,
}

/// The file of one snapshot. It is deleted when the last reader or writer drops it, unless it is kept.
struct SnapshotFile {
    path: PathBuf,
    is_kept: AtomicBool,
}

impl SnapshotStore {
    /// Opens the kept snapshots and deletes the files of all others.
    pub(super) fn open(
        data_directory: &Path,
        records: Arc<RecordStore>,
        directory_number: u64,
    ) -> Result<Arc<Self>, StoreError> {
        let directory = data_directory.join("snapshots");
        fs::create_dir_all(&directory).context("create", &directory)?;
        let headers = match records.get(RecordKind::Snapshot)? {
            None => Vec::new(),
            Some(bytes) => postcard::from_bytes::<Vec<SnapshotHeader>>(&bytes)
                .map_err(|error| StoreError::corrupt(records.path(), "valid snapshot metadata", error.to_string()))?,
        };
        let kept = headers.into_iter().map(|header| {
            let file = SnapshotFile::new(&directory, header.number, true);
            (header, Arc::new(file))
        });
        let kept: Vec<_> = kept.collect();
        let last_started = kept.first().map_or(0, |(header, _)| header.number);
        let snapshots = Arc::new(Self {
            directory,
            directory_number,
            records,
            kept: Mutex::new(kept),
            last_started: Mutex::new(last_started),
        });
        snapshots.remove_unfinished()?;
        Ok(snapshots)
    }

    /// Deletes files that were left by a killed process.
    fn remove_unfinished(&self) -> Result<(), StoreError> {
        let kept = self.kept.lock();
        for entry in fs::read_dir(&self.directory).context("list", &self.directory)? {
            let path = entry.context("list", &self.directory)?.path();
            if !kept.iter().any(|(_, file)| file.path == path) {
                fs::remove_file(&path).context("delete", &path)?;
            }
        }
        Ok(())
    }

    /// The kept snapshots, newest first.
    pub(super) fn readers(&self) -> Vec<SnapshotReader> {
        let kept = self.kept.lock();
        kept.iter()
            .map(|(header, file)| SnapshotReader::new(header.clone(), self.seed_of(header.number), file.clone()))
            .collect()
    }

    /// Header of the current snapshot.
    pub(super) fn current(&self) -> Option<SnapshotHeader> {
        self.kept.lock().first().map(|(header, _)| header.clone())
    }

    /// Seed for the checksums of blocks, so that a block of another snapshot is detected.
    fn seed_of(&self, snapshot: u64) -> u64 {
        self.directory_number ^ snapshot.rotate_left(32)
    }

    /// Number of the oldest kept snapshot, or 0 if there is none.
    pub(super) fn oldest_number(&self) -> u64 {
        self.kept.lock().last().map_or(0, |(header, _)| header.number)
    }

    pub(super) fn start(self: &Arc<Self>, meta: Vec<u8>) -> Result<SnapshotWriter, StoreError> {
        let mut last_started = self.last_started.lock();
        *last_started += 1;
        SnapshotWriter::create(self.clone(), *last_started, meta)
    }

    fn make_current(&self, header: SnapshotHeader, file: SnapshotFile) -> Result<(), StoreError> {
        let mut kept = self.kept.lock();
        if kept.first().is_some_and(|(current, _)| current.number > header.number) {
            // A snapshot that was started later is already current.
            return Ok(());
        }
        // Before the record is written: if that fails, the record may name the file nevertheless.
        file.is_kept.store(true, Ordering::Release);
        kept.insert(0, (header, Arc::new(file)));
        let number_kept = kept.len().min(MAX_KEPT);
        let replaced = kept.split_off(number_kept);
        self.write_record(&kept)?;
        drop(kept);
        release(replaced);
        Ok(())
    }

    /// Removes the newest `count` snapshots, because they are corrupted and were replaced.
    pub(super) fn remove_newest(&self, count: usize) -> Result<(), StoreError> {
        let mut kept = self.kept.lock();
        let newest = count.min(kept.len());
        let corrupt = kept.drain(..newest).collect();
        self.write_record(&kept)?;
        drop(kept);
        release(corrupt);
        Ok(())
    }

    fn write_record(&self, kept: &[(SnapshotHeader, Arc<SnapshotFile>)]) -> Result<(), StoreError> {
        let headers: Vec<&SnapshotHeader> = kept.iter().map(|(header, _)| header).collect();
        let described = postcard::to_vec(&headers)
            .map_err(std::io::Error::other)
            .context("encode the snapshot metadata in", &self.directory)?;
        self.records.put(RecordKind::Snapshot, &described)
    }
}

/// Allows the files to be deleted, which takes a while.
fn release(snapshots: Vec<(SnapshotHeader, Arc<SnapshotFile>)>) {
    for (_, file) in snapshots {
        file.is_kept.store(false, Ordering::Release);
    }
}

impl SnapshotFile {
    fn new(directory: &Path, number: u64, is_kept: bool) -> Self {
        Self {
            path: directory.join(number.to_string()),
            is_kept: AtomicBool::new(is_kept),
        }
    }
}

impl Drop for SnapshotFile {
    fn drop(&mut self) {
        if self.is_kept.load(Ordering::Acquire) {
            return;
        }
        // The last reader can be a task that has sent the snapshot to another member.
        let deleted = crate::runtime::blocking::block_in_place(|| {
            large_files::truncate_gradually(&OpenOptions::new().write(true).open(&self.path)?)?;
            fs::remove_file(&self.path)
        });
        match deleted {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                // The next start deletes it.
                tracing::warn!(%error, path = %self.path.display(), "cannot delete an old snapshot");
            }
            _ => {}
        }
    }
}
