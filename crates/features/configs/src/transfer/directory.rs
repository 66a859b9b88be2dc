//! Reads configurations from disk, for `load-configs` and for imports.
//!
//! Directories whose names begin with a dot are skipped: `.git`, and the `..data` of a Kubernetes volume. Such a volume
//! consists of links, so links are followed, but only within the directory: a link in a repository must not publish
//! the secrets of the host that imports it.

use std::collections::HashMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use orana_api::transfers::MAX_IMPORT_FILE_BYTES;
use orana_wire::nacos::archive::{ArchiveError, ArchiveFile, MAX_ENTRIES, MAX_UNPACKED_BYTES};

/// A file or a directory with its name.
pub struct NamedEntry {
    /// Its name, without the directory.
    pub name: String,
    /// Its path.
    pub path: PathBuf,
}

fn at(path: &Path, error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("`{}`: {error}", path.display()))
}

/// Whether a directory is hidden like `.git`, which can have credentials. Those of Kubernetes begin with two dots.
fn is_private(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    name.starts_with('.') && !name.starts_with("..")
}

fn check_link(link: &Path, root: &Path) -> io::Result<()> {
    let real_root = fs::canonicalize(root).map_err(|error| at(root, error))?;
    let target = fs::canonicalize(link).map_err(|error| at(link, error))?;
    let Ok(inside) = target.strip_prefix(&real_root) else {
        return Err(at(link, format_args!("this link leads out of `{}`", root.display())));
    };
    let directories = if target.is_dir() { Some(inside) } else { inside.parent() };
    if directories.is_some_and(|path| path.iter().any(is_private)) {
        return Err(at(link, "this link leads into a hidden directory"));
    }
    Ok(())
}

/// The entries of a directory without the hidden directories, sorted. Fails for a link that leaves `root`.
pub fn list_entries(directory: &Path, root: &Path) -> io::Result<Vec<NamedEntry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(directory).map_err(|error| at(directory, error))? {
        let entry = entry.map_err(|error| at(directory, error))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = entry.path();
        if name.starts_with('.') && path.is_dir() {
            continue;
        }
        if path.is_symlink() {
            check_link(&path, root)?;
        }
        entries.push(NamedEntry { name, path });
    }
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

/// The files `GROUP/DATA_ID` and the metadata of one namespace. What else the directory has is listed without content, so
/// that an import can report it.
///
/// # Errors
/// If a file cannot be read, a link leaves the directory, or the files exceed the limits of one import. The error
/// names the path.
pub fn read_config_directory(directory: &Path) -> io::Result<Vec<ArchiveFile>> {
    read_namespace_directory(directory, directory)
}

/// Like [`read_config_directory`], for a directory whose links may lead anywhere within `root`.
pub fn read_namespace_directory(directory: &Path, root: &Path) -> io::Result<Vec<ArchiveFile>> {
    read_entries(directory, list_two_levels(directory, root)?)
}

/// Reads files that are named after their data IDs, and returns them as `group/DATA_ID`. Projects often keep one folder per
/// service, so the files of direct subdirectories count too. Hidden files and READMEs are skipped.
///
/// # Errors
/// As [`read_config_directory`]. Also if two files have the same name, or the directory is an export.
pub fn read_flat_directory(directory: &Path, group: &str) -> io::Result<Vec<ArchiveFile>> {
    let mut entries = Vec::new();
    let mut seen = HashMap::new();
    for NamedEntry { name, path } in list_two_levels(directory, directory)? {
        if path.is_dir() {
            // The import reports it as left out.
            entries.push(NamedEntry { name, path });
            continue;
        }
        let key = name.rsplit('/').next().unwrap_or_default();
        if matches!(key, ".metadata.yml" | ".meta.yml") {
            return Err(at(
                directory,
                "this is an export, which names its own groups; import it without `--group`",
            ));
        }
        if key.starts_with('.') || key.to_ascii_uppercase().split('.').next() == Some("README") {
            continue;
        }
        if let Some(other) = seen.insert(key.to_owned(), name.clone()) {
            return Err(at(
                &path,
                format_args!("`{other}` has the same data ID; import one folder at a time"),
            ));
        }
        let name = format!("{group}/{key}");
        entries.push(NamedEntry { name, path });
    }
    read_entries(directory, entries)
}

/// Reads a ZIP file or a SQL dump.
///
/// # Errors
/// If the file cannot be read or exceeds [`MAX_IMPORT_FILE_BYTES`]. The error names the path.
pub fn read_import_file(path: &Path) -> io::Result<Vec<u8>> {
    let mut data = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_IMPORT_FILE_BYTES as u64 + 1).read_to_end(&mut data));
    if read.map_err(|error| at(path, error))? > MAX_IMPORT_FILE_BYTES {
        let limit = MAX_IMPORT_FILE_BYTES >> 20;
        let hint = "a SQL dump needs only the tables `config_info`, `tenant_info` and `config_tags_relation`";
        return Err(at(path, format_args!("the file exceeds {limit} MiB; {hint}")));
    }
    Ok(data)
}

/// The files of a directory and the entries of its subdirectories, named by their relative paths.
fn list_two_levels(directory: &Path, root: &Path) -> io::Result<Vec<NamedEntry>> {
    let mut entries = Vec::new();
    for outer in list_entries(directory, root)? {
        if !outer.path.is_dir() {
            entries.push(outer);
            continue;
        }
        for NamedEntry { name, path } in list_entries(&outer.path, root)? {
            let end = if path.is_dir() { "/…" } else { "" };
            let name = format!("{}/{name}{end}", outer.name);
            entries.push(NamedEntry { name, path });
        }
    }
    Ok(entries)
}

fn read_entries(directory: &Path, entries: Vec<NamedEntry>) -> io::Result<Vec<ArchiveFile>> {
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

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_link_is_only_followed_within_the_directory() {
        for (link, target, rejection) in [
            ("G/a", "../..data/G/a", None),
            ("H", "..data/G", None),
            ("G/a", "../../outside/a", Some("leads out of")),
            ("H", "../outside", Some("leads out of")),
            (".metadata.yml", "../outside/a", Some("leads out of")),
            ("G/a", "../.git/a", Some("hidden directory")),
            ("H", ".git", Some("hidden directory")),
        ] {
            let host = tempfile::tempdir().unwrap();
            for directory in ["outside", "root/.git", "root/..2026/G"] {
                let directory = host.path().join(directory);
                fs::create_dir_all(&directory).unwrap();
                fs::write(directory.join("a"), "text").unwrap();
            }
            let root = host.path().join("root");
            fs::create_dir(root.join("G")).unwrap();
            symlink("..2026", root.join("..data")).unwrap();
            symlink(target, root.join(link)).unwrap();

            let read = read_config_directory(&root);
            match rejection {
                Some(reason) => assert!(read.unwrap_err().to_string().contains(reason), "{target}"),
                None => assert_eq!(read.unwrap()[0].data, b"text", "{target}"),
            }
        }
    }
}
