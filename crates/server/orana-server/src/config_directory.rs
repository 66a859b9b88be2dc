//! Reads configurations from a directory with the layout of Nacos' ZIP file, for `load-configs` and for imports.
//!
//! Directories whose names begin with a dot are skipped: `.git`, and the `..data` of a Kubernetes volume. Links are
//! followed, because such a volume consists of them.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use orana_wire::nacos::archive::{ArchiveError, ArchiveFile, MAX_ENTRIES, MAX_UNPACKED_BYTES};

/// A file or a directory with its name.
pub(crate) struct NamedEntry {
    pub(crate) name: String,
    pub(crate) path: PathBuf,
}

fn at(path: &Path, error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("`{}`: {error}", path.display()))
}

/// The entries of a directory without the hidden directories, sorted.
pub(crate) fn list_entries(directory: &Path) -> io::Result<Vec<NamedEntry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(directory).map_err(|error| at(directory, error))? {
        let entry = entry.map_err(|error| at(directory, error))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = entry.path();
        if !name.starts_with('.') || !path.is_dir() {
            entries.push(NamedEntry { name, path });
        }
    }
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

/// The files `GROUP/KEY` and the metadata of one namespace. What else the directory has is listed without content, so
/// that an import can report it.
///
/// # Errors
/// If a file cannot be read, or they exceed the limits of one import. The error names the path.
pub fn read_config_directory(directory: &Path) -> io::Result<Vec<ArchiveFile>> {
    let mut entries = Vec::new();
    for outer in list_entries(directory)? {
        if !outer.path.is_dir() {
            entries.push(outer);
            continue;
        }
        for NamedEntry { name, path } in list_entries(&outer.path)? {
            let end = if path.is_dir() { "/…" } else { "" };
            let name = format!("{}/{name}{end}", outer.name);
            entries.push(NamedEntry { name, path });
        }
    }
    if entries.len() > MAX_ENTRIES {
        return Err(at(directory, ArchiveError::TooLarge));
    }
    let mut files = Vec::new();
    let mut room = MAX_UNPACKED_BYTES;
    for NamedEntry { name, path } in entries {
        let mut data = Vec::new();
        if path.is_file() && (name.contains('/') || name.starts_with(".meta")) {
            let read = File::open(&path).and_then(|file| file.take(room as u64 + 1).read_to_end(&mut data));
            let bytes = read.map_err(|error| at(&path, error))?;
            room = room
                .checked_sub(bytes)
                .ok_or_else(|| at(directory, ArchiveError::TooLarge))?;
        }
        files.push(ArchiveFile { path: name, data });
    }
    Ok(files)
}
