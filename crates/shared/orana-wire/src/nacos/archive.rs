//! The ZIP file in which Nacos exports configurations. A directory has the same files.
//!
//! ```text
//!  ZIP ─▶ unzip ─▶ ArchiveFile ─▶ layout.rs: `GROUP/DATA_ID` and the metadata ─▶ ArchivedConfig, and back
//! ```
//!
//! The limits count the unpacked bytes, not the sizes that a file declares, so a ZIP bomb ends at them.

mod layout;
#[cfg(test)]
mod tests;

use std::io::{Cursor, Read, Write};

use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

pub use layout::{
    ArchiveContent, ArchiveForm, ArchivedConfig, ArchivedDataKey, FileDefect, is_portable_path, to_configs, to_files,
};

/// Maximum number of configurations.
pub const MAX_CONFIGS: usize = 5_000;
/// Maximum number of entries. Directories are entries, too.
pub const MAX_ENTRIES: usize = 2 * MAX_CONFIGS + 1;
/// Maximum size of all files in bytes: 10 MiB of texts, and their metadata.
pub const MAX_UNPACKED_BYTES: usize = 11 << 20;

/// A file in an archive or in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveFile {
    /// With `/` between its names.
    pub path: String,
    /// Its content.
    pub data: Vec<u8>,
}

/// Why an archive cannot be used at all.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveError {
    /// The bytes are no ZIP file, or one with a password or an unknown compression.
    #[error("cannot read the ZIP file: {0}")]
    Unreadable(String),
    /// It exceeds one of the limits.
    #[error("a transfer is limited to {MAX_CONFIGS} configurations and 10 MiB of content")]
    TooLarge,
    /// The file with the metadata is wrong.
    #[error("cannot read `.metadata.yml`: {0}")]
    Metadata(String),
}

fn unreadable(error: impl ToString) -> ArchiveError {
    ArchiveError::Unreadable(error.to_string())
}

/// The files of a ZIP file, without its directories.
///
/// # Errors
/// If it is no ZIP file, or exceeds the limits.
pub fn unzip(bytes: &[u8]) -> Result<Vec<ArchiveFile>, ArchiveError> {
    let mut archive = ZipArchive::new(Cursor::new(bytes)).map_err(unreadable)?;
    if archive.len() > MAX_ENTRIES {
        return Err(ArchiveError::TooLarge);
    }
    let names = archive.file_names_raw().map(String::from_utf8_lossy);
    // Tools of Windows write backslashes.
    let paths: Vec<String> = names.map(|name| name.replace('\\', "/")).collect();
    let mut files = Vec::new();
    let mut room = MAX_UNPACKED_BYTES;
    for (index, path) in paths.into_iter().enumerate() {
        if path.ends_with('/') {
            continue;
        }
        let entry = archive.by_index(index).map_err(unreadable)?;
        let mut data = Vec::new();
        entry.take(room as u64 + 1).read_to_end(&mut data).map_err(unreadable)?;
        room = room.checked_sub(data.len()).ok_or(ArchiveError::TooLarge)?;
        files.push(ArchiveFile { path, data });
    }
    Ok(files)
}

/// A ZIP file with these files.
///
/// # Errors
/// If two files have the same path.
pub fn zip(files: &[ArchiveFile]) -> Result<Vec<u8>, ArchiveError> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    for file in files {
        let started = writer.start_file(&file.path, SimpleFileOptions::default());
        started.map_err(unreadable)?;
        writer.write_all(&file.data).map_err(unreadable)?;
    }
    Ok(writer.finish().map_err(unreadable)?.into_inner())
}
