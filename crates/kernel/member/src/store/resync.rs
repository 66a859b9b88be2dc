//! Sets the data of a member aside, so that it starts with an empty store. The files stay inside the data directory,
//! which is often the only writable volume.
//!
//! A marker file names the subdirectory that receives them, and is removed last, so a crash only repeats the move.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use super::error::{ErrorContext, StoreError};
use super::identity::sync_directory;
use super::lock::{DirectoryLock, LOCK_TIMEOUT};
use crate::runtime::clock::wall_time;

const MARKER: &str = "resync";
/// Everything that belongs to the store. Events, statistics and the list of skipped commands stay where they are.
const STORE_FILES: [&str; 5] = ["identity", "marker", "log", "keep", "snapshots"];

/// Makes the next start set the store aside. Durable on return.
pub(super) fn mark(directory: &Path) -> Result<(), StoreError> {
    // A request that fails here, for example on a full disk, must not leave a marker.
    let path = directory.join(MARKER).with_extension("new");
    let mut file = File::create(&path).context("create", &path)?;
    write!(file, "{}", wall_time().as_secs()).context("write", &path)?;
    file.sync_all().context("flush", &path)?;
    fs::rename(&path, directory.join(MARKER)).context("rename", &path)?;
    sync_directory(directory)
}

/// Returns the new location of the store, or `None` if the directory is not marked.
pub(crate) fn set_aside_if_marked(directory: &Path) -> Result<Option<PathBuf>, StoreError> {
    let marker = directory.join(MARKER);
    if !marker.exists() {
        return Ok(None);
    }
    let _lock = DirectoryLock::acquire(directory, LOCK_TIMEOUT)?;
    let requested_at = fs::read_to_string(&marker).context("read", &marker)?;
    let requested_at: u64 = requested_at.trim().parse().unwrap_or_default();
    let target = directory.join(format!("before-resync-{requested_at}"));
    fs::create_dir_all(&target).context("create", &target)?;
    for name in STORE_FILES {
        match fs::rename(directory.join(name), target.join(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            moved => moved.context("move", &directory.join(name))?,
        }
    }
    sync_directory(&target)?;
    sync_directory(directory)?;
    fs::remove_file(&marker).context("remove", &marker)?;
    sync_directory(directory)?;
    Ok(Some(target))
}
