//! Keeps disk space allocated behind the end of a journal, so that small entries can be appended while the
//! disk is full. Otherwise no client could open a session then, not even to read.
use std::fs::{File, OpenOptions};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

use super::error::{ErrorContext, StoreError};
use super::{free_bytes, journal};

/// Enough for more than ten thousand sessions.
const RESERVE_BYTES: u64 = 8 << 20;

/// Allocates space in the current journal of `database`, if half of it was used and the disk is not full.
/// Returns the allocated bytes behind the end of the journal.
pub(super) fn replenish(database: &Path) -> Result<u64, StoreError> {
    let Some(path) = journal::journals(database)?.pop() else {
        return Ok(0);
    };
    let file = OpenOptions::new().write(true).open(&path).context("open", &path)?;
    let end = match seek(&file, SeekFrom::Hole(0)) {
        // The file is empty.
        Err(Errno::NXIO) => 0,
        // A file system without holes, such as HFS+ of macOS.
        Err(Errno::NOTTY | Errno::NOTSUP) => return Ok(0),
        end => end.context("read", &path)?,
    };
    let allocated = file.metadata().context("inspect", &path)?.blocks() * 512;
    let reserved = allocated.saturating_sub(end);
    if reserved >= RESERVE_BYTES / 2 || free_bytes(database)? < 2 * RESERVE_BYTES {
        return Ok(reserved);
    }
    match allocate(&file, end) {
        Ok(()) => Ok(RESERVE_BYTES),
        // Not all file systems can do this.
        Err(error) => {
            tracing::debug!(%error, path = %path.display(), "cannot allocate a journal reserve");
            Ok(reserved)
        }
    }
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, from: u64) -> Result<(), Errno> {
    rustix::fs::fallocate(file, rustix::fs::FallocateFlags::KEEP_SIZE, from, RESERVE_BYTES)
}

/// The `fallocate` of other systems changes the length of the file. They have only the setting `disk-reserve`.
#[cfg(not(target_os = "linux"))]
fn allocate(_: &File, _: u64) -> Result<(), Errno> {
    Err(Errno::NOTSUP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_follows_the_end_of_the_journal() -> Result<(), Box<dyn std::error::Error>> {
        let database = tempfile::tempdir()?;
        assert_eq!(replenish(database.path())?, 0, "there is no journal");
        let journal = database.path().join("3.jnl");
        std::fs::write(&journal, vec![1; 100_000])?;
        assert_eq!(replenish(database.path())?, RESERVE_BYTES);
        assert_eq!(std::fs::metadata(&journal)?.len(), 100_000, "the length has changed");
        std::fs::write(database.path().join("12.jnl"), "")?;
        assert_eq!(replenish(database.path())?, RESERVE_BYTES);
        assert!(std::fs::metadata(database.path().join("12.jnl"))?.blocks() * 512 >= RESERVE_BYTES);
        Ok(())
    }
}
