//! Errors of the data directory. Each message names the file, the expected and the actual content, and
//! the next step for the operator.
use std::io;
use std::path::{Path, PathBuf};

use crate::obsolete_format::EXPORT_AND_IMPORT;

/// Advice for a corrupted data directory.
const REMEDY: &str = "restore the data directory from a backup, or move it away to start empty (a member of a cluster then \
     fetches all data from the others)";

/// An error of the store. After a failed write the content of the disk is unknown, so the store must be
/// opened again.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// An I/O operation failed.
    #[error("cannot {action} `{path}`: {source}", path = path.display())]
    Io {
        /// The operation, as in "cannot {action} `{path}`".
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The data directory is used by another process.
    #[error("data directory `{directory}` is in use by process {owner}; stop it or choose another directory", directory = directory.display())]
    Locked {
        /// The data directory.
        directory: PathBuf,
        /// Process id from the lock file.
        owner: String,
    },
    /// A backup was not restored completely.
    #[error("`{directory}` contains the rest of an interrupted `orana backup restore`; delete its content and restore the backup again", directory = directory.display())]
    HalfRestored {
        /// The data directory.
        directory: PathBuf,
    },
    /// A file is missing or its content is not what was written.
    #[error("`{path}` is corrupted: expected {expected}, found {found}; {REMEDY}", path = path.display())]
    Corrupt {
        /// The file or directory.
        path: PathBuf,
        /// The expected content.
        expected: String,
        /// The actual content.
        found: String,
    },
    /// The data directory has a format that this version no longer reads. Nothing in it was changed.
    #[error("data directory `{directory}` has format {found}, which this version no longer reads; it was left \
             unchanged. To keep its data, export and import it. {EXPORT_AND_IMPORT}", directory = directory.display())]
    ObsoleteFormat {
        /// The data directory.
        directory: PathBuf,
        /// The format of the data directory.
        found: u32,
    },
    /// The data directory was written by a newer version.
    #[error("`{path}` has format {found}, but this version supports only formats up to {known}; use the version that wrote it or a newer one", path = path.display())]
    UnknownFormat {
        /// The identity file.
        path: PathBuf,
        /// The format of the data directory.
        found: u32,
        /// The newest supported format.
        known: u32,
    },
    /// A background write of the underlying database failed. The cause is in the log output.
    #[error("the database in `{path}` rejects writes after an earlier write failed ({free}; see the log for the \
             cause)", path = path.display())]
    Poisoned {
        /// Directory of the database.
        path: PathBuf,
        /// Free disk space, for the message.
        free: String,
    },
    /// The underlying database reported an error.
    #[error("the database in `{path}` failed: {source}", path = path.display())]
    Database {
        /// Directory of the database.
        path: PathBuf,
        /// The cause.
        source: fjall::Error,
    },
    /// The store was closed after a failed write and is not open again yet.
    #[error("the data directory is closed until its disk works again")]
    Closed,
    /// An entry was appended out of order. This is a bug in the caller.
    #[error("log entry {found} is out of order: expected index {expected}")]
    OutOfOrder {
        /// The next valid index.
        expected: u64,
        /// The index of the appended entry.
        found: u64,
    },
}

impl StoreError {
    /// Adds a sentence to the description of the actual content.
    pub(crate) fn add_detail(&mut self, detail: std::fmt::Arguments<'_>) {
        if let Self::Corrupt { found, .. } = self {
            *found = format!("{found}; {detail}");
        }
    }

    pub(super) fn corrupt(path: &Path, expected: impl Into<String>, found: impl Into<String>) -> Self {
        Self::Corrupt {
            path: path.to_owned(),
            expected: expected.into(),
            found: found.into(),
        }
    }
}

/// Adds the action and the path to an error.
pub(super) trait ErrorContext<T> {
    fn context(self, action: &'static str, path: &Path) -> Result<T, StoreError>;
}

impl<T> ErrorContext<T> for io::Result<T> {
    fn context(self, action: &'static str, path: &Path) -> Result<T, StoreError> {
        self.map_err(|source| StoreError::Io {
            action,
            path: path.to_owned(),
            source,
        })
    }
}

impl<T> ErrorContext<T> for Result<T, rustix::io::Errno> {
    fn context(self, action: &'static str, path: &Path) -> Result<T, StoreError> {
        self.map_err(io::Error::from).context(action, path)
    }
}

impl<T> ErrorContext<T> for fjall::Result<T> {
    fn context(self, action: &'static str, path: &Path) -> Result<T, StoreError> {
        use io::ErrorKind::{InvalidData, InvalidInput, NotFound, UnexpectedEof};
        self.map_err(|source| match source {
            fjall::Error::Io(source) | fjall::Error::Storage(fjall::LsmError::Io(source)) => match source.kind() {
                // Files written by fjall are missing or incomplete.
                InvalidData | InvalidInput | NotFound | UnexpectedEof => {
                    StoreError::corrupt(path, "valid database files", format!("{source} (cannot {action} it)"))
                }
                _ => StoreError::Io {
                    action,
                    path: path.to_owned(),
                    source,
                },
            },
            fjall::Error::Poisoned => StoreError::Poisoned {
                path: path.to_owned(),
                free: match rustix::fs::statvfs(path) {
                    Ok(found) => format!("{} bytes are free", found.f_bavail.saturating_mul(found.f_frsize)),
                    Err(error) => error.to_string(),
                },
            },
            source @ (fjall::Error::KeyspaceDeleted | fjall::Error::Locked) => StoreError::Database {
                path: path.to_owned(),
                source,
            },
            source => StoreError::corrupt(path, "valid database files", format!("{source} (cannot {action} it)")),
        })
    }
}
