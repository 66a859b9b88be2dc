//! Removes temporary files that were left by a crash. lsm-tree replaces the file `current` of a keyspace
//! by writing a temporary file and renaming it. If the process is killed before the renaming, the
//! temporary file is never used or removed again.
//!
//! The names of these files are `.tmp` and six letters or digits. Other files are not touched.
use std::fs;
use std::path::Path;

use super::error::{ErrorContext, StoreError};

const PREFIX: &str = ".tmp";
const RANDOM_SUFFIX_LEN: usize = 6;

/// Removes the temporary files from all keyspaces of a closed database. Returns the number of removed
/// files.
pub(super) fn remove_temp_files(database: &Path) -> Result<usize, StoreError> {
    let mut removed = 0;
    let keyspaces = database.join("keyspaces");
    for keyspace in fs::read_dir(&keyspaces).context("list", &keyspaces)? {
        let keyspace = keyspace.context("list", &keyspaces)?.path();
        if !keyspace.is_dir() {
            continue;
        }
        for entry in fs::read_dir(&keyspace).context("list", &keyspace)? {
            let entry = entry.context("list", &keyspace)?;
            let path = entry.path();
            let is_file = entry.file_type().context("inspect", &path)?.is_file();
            if is_file && entry.file_name().to_str().is_some_and(is_temporary) {
                fs::remove_file(&path).context("remove the temporary file", &path)?;
                removed += 1;
            }
        }
    }
    Ok(removed)
}

fn is_temporary(name: &str) -> bool {
    let random = name.strip_prefix(PREFIX).map(str::as_bytes);
    random.is_some_and(|random| random.len() == RANDOM_SUFFIX_LEN && random.iter().all(u8::is_ascii_alphanumeric))
}
