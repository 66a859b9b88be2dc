//! Moves all data between the data directory of a ZooKeeper and that of Orana, while neither server runs. The formats
//! are in `orana_wire::zookeeper::data`; `docs/guides/migrate-from-zookeeper-in-place.md` describes the move.
//!
//! ```text
//!  files.rs ─▶ Database ─▶ import.rs ─▶ State ─▶ data directory
//!  files.rs ◀─ Database ◀─ export.rs ◀─ State ◀─ data directory or backup
//! ```

mod export;
mod files;
mod import;
mod open_files;
mod warning;

use std::io;
use std::path::PathBuf;

use orana_member::{BackupError, SkipError};
use orana_state::ImageError;
use orana_wire::zookeeper::data::{DataError, Database, NodeKind};

pub use export::{ExportedKinds, ZooKeeperExport};
pub use files::ZooKeeperDirectories;
pub use import::ZooKeeperImport;
pub use warning::{AffectedNodes, MigrationWarning};

/// What a move takes along.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrationReport {
    /// The last change in the source. Of several members, the one with the highest zxid has the most recent data.
    pub zxid: i64,
    /// All nodes.
    pub nodes: usize,
    /// The nodes that belong to a session.
    pub ephemeral_nodes: usize,
    /// The sessions.
    pub sessions: usize,
    /// The shortest timeout of a session, in milliseconds. It limits the time between the two servers.
    pub shortest_timeout_ms: Option<i32>,
    /// What is left behind, or needs a setting.
    pub warnings: Vec<MigrationWarning>,
}

/// Why the data cannot be moved.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MigrationError {
    /// A file or directory cannot be used.
    #[error("cannot {action} `{}`: {source}", path.display())]
    Io {
        /// A verb.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The directory has no files of ZooKeeper.
    #[error("`{}` has no snapshot and no transaction log; specify the `dataDir` of `zoo.cfg`", .0.display())]
    NoData(PathBuf),
    /// The logs are probably somewhere else.
    #[error(
        "`{}` has no transaction log, so the latest changes would be lost; specify the `dataLogDir` of `zoo.cfg` as \
         `--data-log-dir`, or the `dataDir` again if this server has never written a log",
        .0.display()
    )]
    NoLog(PathBuf),
    /// The files are in use.
    #[error(
        "ZooKeeper is still running: {0}; stop all its members first, because later changes would be lost, or add \
         `--dry-run` to rehearse"
    )]
    StillRunning(String),
    /// A file is corrupted, or the files do not fit together.
    #[error("cannot use `{}`: {source}; use the data of another member, or check `--data-log-dir`", path.display())]
    Corrupt {
        /// The file or directory.
        path: PathBuf,
        /// The reason.
        source: DataError,
    },
    /// A node cannot be stored.
    #[error("cannot import the node `{path}`: {source}; start ZooKeeper again and delete or replace the node")]
    Node {
        /// The node.
        path: String,
        /// The reason.
        source: ImageError,
    },
    /// The zxid leaves no room for further changes.
    #[error("the zxid {0:#x} is too high for Orana; import from the running ZooKeeper instead")]
    ZxidTooHigh(i64),
    /// The destination has data of a ZooKeeper.
    #[error("`{}` is not empty; move it away, and also the one in the `dataLogDir` of `zoo.cfg`", .0.display())]
    NotEmpty(PathBuf),
    /// The new data directory of Orana cannot be written, or the backup cannot be read.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The data directory of Orana cannot be read.
    #[error(transparent)]
    Member(#[from] SkipError),
}

impl MigrationReport {
    fn new(database: &Database, zxid: i64, warnings: Vec<MigrationWarning>) -> MigrationReport {
        let kinds = database.nodes.values().map(|node| database.kind_of(node));
        MigrationReport {
            zxid,
            nodes: database.nodes.len(),
            ephemeral_nodes: kinds.filter(|kind| matches!(kind, NodeKind::Ephemeral(_))).count(),
            sessions: database.sessions.len(),
            shortest_timeout_ms: database.sessions.values().copied().min(),
            warnings,
        }
    }
}
