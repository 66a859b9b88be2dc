//! Keeps large database files open and deletes them gradually. A file system needs tens of milliseconds
//! to free 64 MiB, and the thread that closes the last handle waits for it. In fjall this thread may hold
//! a lock that appends need, or delay their flush. Therefore this module holds the last handle and
//! truncates deleted files step by step. For the same reason a new table is synced while it grows, not
//! only at its end.
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Smaller files are closed and deleted by fjall alone.
const MIN_LARGE_FILE_BYTES: u64 = 4 << 20;
/// Number of bytes that a deleted file is truncated by in one step.
const TRUNCATE_STEP_BYTES: u64 = 4 << 20;
/// Pause between two truncation steps, so that other threads can use the disk.
const TRUNCATE_INTERVAL: Duration = Duration::from_millis(2);

/// Handles of the large files of one database.
pub(super) struct LargeFiles {
    database: PathBuf,
    files: Vec<(PathBuf, File)>,
}

impl LargeFiles {
    pub(super) fn new(database: &Path) -> LargeFiles {
        LargeFiles {
            database: database.to_owned(),
            files: Vec::new(),
        }
    }

    /// Returns true if a file was deleted and its space is still taken because of the handle here.
    pub(super) fn any_deleted(&self) -> bool {
        let deleted = |file: &File| file.metadata().is_ok_and(|found| found.nlink() == 0);
        self.files.iter().any(|(_, file)| deleted(file))
    }

    /// Closes the files that were deleted and opens new ones. Call it before and after files are deleted.
    pub(super) fn refresh(&mut self) -> io::Result<()> {
        let mut present = Vec::with_capacity(self.files.len());
        for (path, file) in self.files.drain(..) {
            if file.metadata()?.nlink() == 0 {
                truncate_gradually(&file)?;
            } else {
                present.push((path, file));
            }
        }
        self.files = present;
        for path in list_files(&self.database)? {
            if self.files.iter().any(|(held, _)| *held == path) {
                continue;
            }
            // The file may have been deleted since it was listed.
            let Ok(file) = OpenOptions::new().write(true).open(&path) else {
                continue;
            };
            if allocated(&file)? >= MIN_LARGE_FILE_BYTES {
                self.files.push((path, file));
            }
        }
        Ok(())
    }
}

/// Syncs the table that is being written, so that little work is left at its end.
pub(super) fn sync_newest_table(database: &Path) -> io::Result<()> {
    let newest = list_files(database)?
        .into_iter()
        .filter(|path| path.extension().is_none());
    let newest = newest.max_by_key(|path| path.file_name().and_then(|name| name.to_str()?.parse::<u64>().ok()));
    match newest.map(File::open) {
        Some(Ok(file)) => file.sync_data(),
        _ => Ok(()),
    }
}

/// Shortens a file step by step, so that deleting it afterwards takes no time.
pub(super) fn truncate_gradually(file: &File) -> io::Result<()> {
    while allocated(file)? > TRUNCATE_STEP_BYTES {
        let length = file.metadata()?.len();
        file.set_len(length.saturating_sub(TRUNCATE_STEP_BYTES))?;
        std::thread::sleep(TRUNCATE_INTERVAL);
    }
    Ok(())
}

fn allocated(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.blocks() * 512)
}

/// Lists the journals and tables of a database.
fn list_files(database: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(database)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "jnl") {
            found.push(path);
        }
    }
    for keyspace in fs::read_dir(database.join("keyspaces"))? {
        for table in fs::read_dir(keyspace?.path().join("tables"))? {
            found.push(table?.path());
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::{LargeFiles, MIN_LARGE_FILE_BYTES};

    #[test]
    fn only_large_files_are_kept_open_and_only_until_they_are_deleted() -> std::io::Result<()> {
        let database = tempfile::tempdir()?;
        let tables = database.path().join("keyspaces/1/tables");
        fs::create_dir_all(&tables)?;
        let (journal, table) = (database.path().join("0.jnl"), tables.join("7"));
        let bytes = vec![1; 3 * MIN_LARGE_FILE_BYTES as usize];
        for large in [&journal, &table] {
            fs::write(large, &bytes)?;
        }
        fs::write(tables.join("8"), "small")?;
        let mut files = LargeFiles::new(database.path());
        files.refresh()?;
        assert_eq!(files.files.len(), 2);
        fs::remove_file(&table)?;
        files.refresh()?;
        assert_eq!(files.files.iter().map(|(path, _)| path).collect::<Vec<_>>(), [&journal]);
        assert_eq!(fs::read(&journal)?, bytes, "a file that is still there was changed");
        Ok(())
    }
}
