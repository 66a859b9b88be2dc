//! Copies and writes files, with their paths in the errors. Missing directories are created.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// Creates a directory, or removes its content.
pub(super) fn empty_directory(path: PathBuf) -> Result<PathBuf> {
    if path.exists() {
        fs::remove_dir_all(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    fs::create_dir_all(&path).with_context(|| format!("cannot create {}", path.display()))?;
    Ok(path)
}

/// All files below `directory`, sorted, and relative to it.
pub(super) fn list(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).with_context(|| format!("cannot list {}", directory.display()))? {
        let entry = entry?;
        let name = PathBuf::from(entry.file_name());
        if entry.file_type()?.is_dir() {
            found.extend(list(&entry.path())?.into_iter().map(|inner| name.join(inner)));
        } else {
            found.push(name);
        }
    }
    found.sort();
    Ok(found)
}

pub(super) fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}

pub(super) fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let directory = path.parent().unwrap_or(path);
    fs::create_dir_all(directory)
        .and_then(|()| fs::write(path, content))
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Of the permissions, the copy keeps only whether the file is a program.
pub(super) fn copy(from: &Path, to: &Path) -> Result<()> {
    let content = fs::read(from).with_context(|| format!("cannot read {}", from.display()))?;
    write(to, content)?;
    if fs::metadata(from)?.permissions().mode() & 0o100 != 0 {
        fs::set_permissions(to, Permissions::from_mode(0o755))?;
    }
    Ok(())
}

/// Replaces a text in a file. Fails if it is missing, so that a change of the original is noticed.
pub(super) fn replace(path: &Path, old: &str, new: &str) -> Result<()> {
    let text = read(path)?;
    ensure!(text.contains(old), "{} does not contain `{old}`", path.display());
    write(path, text.replace(old, new))
}
