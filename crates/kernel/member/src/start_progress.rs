//! The steps of a member's startup, as the log and the health endpoint report them.

use std::fmt;

/// The current step of a start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum StartProgress {
    /// The files of the data directory are opened and checked.
    #[default]
    OpeningStore,
    /// The snapshot is read.
    ReadingSnapshot {
        /// Bytes that were read.
        bytes: u64,
        /// Size of the snapshot.
        total: u64,
    },
    /// The member does not belong to a cluster yet, for this reason.
    WaitingForMembers(String),
    /// Log entries after the snapshot are applied.
    ApplyingLog {
        /// Index of the last applied entry.
        applied: u64,
        /// Index of the last entry.
        last: u64,
    },
}

impl fmt::Display for StartProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartProgress::OpeningStore => f.write_str("checking the files of the data directory"),
            StartProgress::ReadingSnapshot { bytes, total } => {
                write!(
                    f,
                    "reading the snapshot, {} of {} MB",
                    bytes / 1_000_000,
                    total / 1_000_000
                )
            }
            StartProgress::WaitingForMembers(reason) => write!(f, "waiting for other members: {reason}"),
            StartProgress::ApplyingLog { applied, last } => write!(f, "applying the log, entry {applied} of {last}"),
        }
    }
}
