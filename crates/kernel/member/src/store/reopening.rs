//! What changes if a data directory is opened again after a failed write, while the process goes on.
//!
//! The system reports a failed flush once. Afterwards it may return data from its memory that the disk never
//! received, and call them flushed. Therefore all files are removed from that memory first, so that the
//! checks of a start see the content of the disk.
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::MemberStore;
use super::error::{ErrorContext, StoreError};
use super::identity::DirectoryIdentity;
use super::marker::MarkerContent;

/// Size of the file that proves that the disk accepts writes and has some space.
const PROBE_BYTES: usize = 4 << 20;
/// Interval between two checks whether others still use a store.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What a store has made durable. It must still exist when its directory is opened again.
#[derive(Clone, Debug)]
pub(crate) struct DurableContent(pub(super) MarkerContent);

impl MemberStore {
    /// What must still exist when this store is opened again.
    pub(super) fn durable_content(&self) -> DurableContent {
        DurableContent(self.marker.lock().content().clone())
    }

    /// Closes all files as soon as this is the last reference. The others end with the engine, but transfers
    /// and background threads may need a moment.
    pub(crate) async fn close(self: Arc<Self>) -> DurableContent {
        while Arc::strong_count(&self) > 1 {
            tokio::time::sleep(CLOSE_POLL_INTERVAL).await;
        }
        let content = self.durable_content();
        // The databases wait for their threads, which may wait for the disk.
        if let Err(error) = crate::runtime::blocking::spawn_blocking(move || drop(self)).await {
            tracing::warn!(%error, "the data directory was not closed cleanly");
        }
        content
    }
}

/// Checks that this is the same data directory as before.
pub(super) fn check_identity(directory: &Path, durable: &DurableContent) -> Result<DirectoryIdentity, StoreError> {
    let found = DirectoryIdentity::read(directory)?;
    let number = durable.0.directory;
    match found {
        Some(identity) if identity.number == number => Ok(identity),
        _ => Err(StoreError::corrupt(
            &DirectoryIdentity::path(directory),
            format!("the data directory {number:016x} of this member"),
            found.map_or_else(
                || "no such file".to_owned(),
                |found| format!("directory {:016x}", found.number),
            ),
        )),
    }
}

/// Checks that the disk accepts writes, and makes sure that the next reads return its content.
pub(super) fn check_disk(directory: &Path) -> Result<(), StoreError> {
    write_probe(directory)?;
    forget_cached_content(directory)
}

fn write_probe(directory: &Path) -> Result<(), StoreError> {
    let path = directory.join("probe");
    let written = File::create(&path).and_then(|mut file| {
        file.write_all(&vec![1; PROBE_BYTES])?;
        file.sync_all()
    });
    let removed = fs::remove_file(&path);
    written.and(removed).context("write", &path)
}

/// Flushes all files and removes their content from the memory of the system.
fn forget_cached_content(directory: &Path) -> Result<(), StoreError> {
    for entry in fs::read_dir(directory).context("list", directory)? {
        let entry = entry.context("list", directory)?;
        let path = entry.path();
        if entry.file_type().context("inspect", &path)?.is_dir() {
            forget_cached_content(&path)?;
            continue;
        }
        let file = File::open(&path).context("open", &path)?;
        file.sync_all().context("flush", &path)?;
        // Up to the end of the file. macOS lacks this call, and itself drops the pages that it could not write.
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).context("read again", &path)?;
    }
    Ok(())
}
