//! The files of a ZooKeeper server, 3.4 to 3.9: snapshots and transaction logs.
//! `docs/internals/zookeeper-files.md` describes them. The caller finds, reads and writes the files.
//!
//! ```text
//!  snapshot.ZXID ─▶ decompress ─▶ decode_snapshot ─▶ Database ─▶ encode_snapshot
//!  log.ZXID      ─▶ LogReader  ─▶ Transaction ─▶ Replay ──┘
//! ```

mod compression;
mod database;
mod log;
mod replay;
mod snapshot;
mod transaction;

pub use compression::SnapshotCompression;
pub use database::{AclList, Database, NodeKind, PersistedStat, StoredNode, session_password};
pub use log::LogReader;
pub use replay::{DigestCheck, Replay};
pub use snapshot::{DecodedSnapshot, decode_snapshot, encode_snapshot};
pub use transaction::{Transaction, TransactionHeader, TreeEdit};

use super::record::{WireError, record};

/// The format of both kinds of files since ZooKeeper 3.0.
const FORMAT: i32 = 2;

/// Why the files of a ZooKeeper cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DataError {
    /// The file starts with other bytes than its name promises.
    #[error("the file does not have the format of ZooKeeper 3.4 to 3.9")]
    Foreign,
    /// A record ends early or has an invalid value.
    #[error(transparent)]
    Record(#[from] WireError),
    /// A checksum of a snapshot is wrong.
    #[error("the checksum is wrong")]
    Checksum,
    /// A compressed snapshot is corrupted or too large.
    #[error("cannot decompress the file: {0}")]
    Compression(String),
    /// A snapshot has a node without its parent, or the same node twice.
    #[error("the node `{0}` has no place in the tree")]
    MisplacedNode(String),
    /// A record of a log is corrupted, and is not the incomplete last one.
    #[error("the transaction at byte {0} is corrupted")]
    CorruptRecord(usize),
    /// A transaction is of a kind that ZooKeeper 3.9 does not have.
    #[error("a transaction has the unknown type {0}")]
    UnknownTransaction(i32),
    /// The log lacks transactions.
    #[error("the transactions between zxid {after:#x} and zxid {next:#x} are missing")]
    Gap {
        /// The last transaction before the gap.
        after: i64,
        /// The first one after it.
        next: i64,
    },
    /// A snapshot shows that there were later transactions than those of the log.
    #[error("the log ends at zxid {end:#x}, but the server had reached zxid {reached:#x}")]
    ShortLog {
        /// The last transaction of the log.
        end: i64,
        /// The transaction that the snapshot names.
        reached: i64,
    },
}

record! {
    /// The beginning of a snapshot or log.
    struct FileHeader {
        pub magic: i32,
        pub format: i32,
        pub database: i64,
    }
}

impl FileHeader {
    fn expect_magic(self, magic: i32) -> Result<(), DataError> {
        if self.magic == magic && self.format == FORMAT {
            Ok(())
        } else {
            Err(DataError::Foreign)
        }
    }
}

/// The checksum of both kinds of files.
fn checksum(bytes: &[u8]) -> i64 {
    i64::from(adler2::adler32_slice(bytes))
}

/// The number of the leader that has written a transaction: the upper half of its zxid.
pub fn epoch_of(zxid: i64) -> i64 {
    zxid >> 32
}

/// The number of a transaction within its epoch. It is 0 for the beginning of the epoch, which is no transaction.
fn counter_of(zxid: i64) -> i64 {
    zxid & 0xffff_ffff
}
