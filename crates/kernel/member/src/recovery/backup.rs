//! Backups: the whole state in one file, which does not depend on the format of data directories.
//!
//! ```text
//! Orana backup                  the first lines are text: `head -10 FILE` shows what the file contains
//! format = 6
//! …
//! (an empty line)
//! block*                        of the state, each after its length (4 bytes, little-endian)
//! 0                             as the last length
//! checksum                      XXH3 of all bytes before it (8 bytes, little-endian)
//! ```
//!
//! A file without a valid checksum at its end is never restored, so a backup that was truncated is not taken
//! for a complete one.

mod checker;
mod restoration;

use std::fmt::Write;
use std::io;
use std::path::PathBuf;
use std::str::FromStr;

use orana_core::Timestamp;
use orana_state::{State, Zxid};
use xxhash_rust::xxh3::Xxh3;

pub use checker::BackupChecker;
pub use restoration::{RestorePurpose, RestoredBackup, create_data_directory, read_backup, restore_backup};

use crate::obsolete_format::EXPORT_AND_IMPORT;
use crate::peer::ClusterId;
use crate::runtime::clock::wall_time;
use crate::store::StoreError;

const FIRST_LINE: &str = "Orana backup";
/// Increment this when older versions cannot read the new format. They ignore lines that they do not know.
const FORMAT: u32 = 9;

/// A copy of the state at one moment. It shares memory with the state of the member, and later writes do not
/// change it.
#[derive(Clone)]
pub struct Backup {
    header: BackupHeader,
    state: State,
}

/// Describes a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupHeader {
    /// Version of the binary that has written the backup.
    pub version: String,
    /// When the copy was made, rounded down to whole seconds.
    pub created: Timestamp,
    /// The cluster. `None` for a server that was never a member of one.
    pub cluster: Option<ClusterId>,
    /// Index of the last log entry with a change that the backup contains.
    pub index: u64,
    /// The last change that the backup contains.
    pub zxid: Zxid,
    /// Number of nodes in the tree.
    pub nodes: u64,
    /// Number of sessions and other leases.
    pub leases: u64,
    /// Whether the backup contains all writes that were acknowledged before its start. Without quorum, a
    /// member cannot know this.
    pub is_current: bool,
}

/// Why a file cannot be used as a backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The file cannot be read.
    #[error("cannot read the backup: {0}")]
    Read(#[from] io::Error),
    /// The file is something else.
    #[error("this is not a backup that `orana backup create` has written")]
    Foreign,
    /// The file has a format that this version no longer reads.
    #[error(
        "the backup has format {found}, which this version no longer reads. Run `orana backup restore` with the \
         version that wrote it, start that version, then export and import the data. {EXPORT_AND_IMPORT}"
    )]
    TooOld {
        /// The format of the backup.
        found: u32,
    },
    /// The file was written by a newer version.
    #[error(
        "the backup has format {found}, and this version supports only formats up to {FORMAT}; use a newer version"
    )]
    TooNew {
        /// The format of the backup.
        found: u32,
    },
    /// The file is not complete, or was changed.
    #[error("the backup is corrupted: {0}; use another one")]
    Corrupt(String),
    /// The data directory contains files.
    #[error("the data directory `{}` is not empty; choose another one, or move its content away", .0.display())]
    NotEmpty(PathBuf),
    /// The data directory cannot be written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Backup {
    pub(crate) fn new(state: State, cluster: Option<ClusterId>, is_current: bool) -> Backup {
        let stats = state.stats();
        let header = BackupHeader {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            created: Timestamp::from_secs(wall_time().as_secs()),
            cluster,
            index: stats.index,
            zxid: stats.zxid,
            nodes: stats.nodes as u64,
            leases: stats.leases as u64,
            is_current,
        };
        Backup { header, state }
    }

    /// The description of this backup.
    pub fn header(&self) -> &BackupHeader {
        &self.header
    }

    /// The content of the file, in parts of about 256 KiB. Encoding takes time, so call it on a thread that
    /// may block.
    pub fn encode(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        let blocks = self.state.encode().map(|block| {
            let mut framed = Vec::with_capacity(4 + block.len());
            // A block exceeds 256 KiB by at most one node.
            framed.extend_from_slice(&(block.len() as u32).to_le_bytes());
            framed.extend_from_slice(&block);
            framed
        });
        let end = 0_u32.to_le_bytes().to_vec();
        let header = self.header.to_string().into_bytes();
        let mut parts = std::iter::once(header).chain(blocks).chain([end]);
        let mut hasher = Some(Xxh3::new());
        std::iter::from_fn(move || match parts.next() {
            Some(part) => {
                hasher.as_mut()?.update(&part);
                Some(part)
            }
            None => Some(hasher.take()?.digest().to_le_bytes().to_vec()),
        })
    }
}

impl std::fmt::Display for BackupHeader {
    /// Writes the text at the beginning of the file.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "{FIRST_LINE}\nformat = {FORMAT}\nversion = {}", self.version)?;
        writeln!(f, "created = {}", self.created.as_secs())?;
        if let Some(cluster) = self.cluster {
            writeln!(f, "cluster = {cluster}")?;
        }
        writeln!(f, "index = {}\nzxid = {:#x}", self.index, self.zxid)?;
        writeln!(f, "nodes = {}\nleases = {}", self.nodes, self.leases)?;
        writeln!(f, "current = {}", self.is_current)?;
        f.write_char('\n')
    }
}

impl FromStr for BackupHeader {
    type Err = BackupError;

    /// Parses the text before the empty line.
    fn from_str(text: &str) -> Result<BackupHeader, BackupError> {
        let lines = text.strip_prefix(FIRST_LINE).ok_or(BackupError::Foreign)?.lines();
        let values: Vec<(&str, &str)> = lines.filter_map(|line| line.split_once(" = ")).collect();
        let find = |key: &str| values.iter().find(|(name, _)| *name == key).map(|(_, value)| *value);
        match number(find("format"), "format")? {
            FORMAT => {}
            found @ 1..FORMAT => return Err(BackupError::TooOld { found }),
            found if found > FORMAT => return Err(BackupError::TooNew { found }),
            found => return Err(BackupError::Corrupt(format!("it has the unknown format {found}"))),
        }
        let cluster = find("cluster").map(|id| u64::from_str_radix(id, 16));
        let cluster = cluster.transpose();
        let zxid = find("zxid").and_then(|text| text.strip_prefix("0x"));
        let zxid = zxid.and_then(|digits| i64::from_str_radix(digits, 16).ok()).map(Zxid);
        Ok(BackupHeader {
            version: find("version").unwrap_or_default().to_owned(),
            created: Timestamp::from_secs(number(find("created"), "created")?),
            cluster: cluster.map_err(|_| invalid("cluster"))?.map(ClusterId),
            index: number(find("index"), "index")?,
            zxid: zxid.ok_or_else(|| invalid("zxid"))?,
            nodes: number(find("nodes"), "nodes")?,
            leases: number(find("leases"), "leases")?,
            is_current: number(find("current"), "current")?,
        })
    }
}

fn number<T: FromStr>(value: Option<&str>, key: &str) -> Result<T, BackupError> {
    value.and_then(|value| value.parse().ok()).ok_or_else(|| invalid(key))
}

fn invalid(key: &str) -> BackupError {
    BackupError::Corrupt(format!("`{key}` in its first lines is missing or invalid"))
}

/// A random id for a member or a cluster.
pub(crate) fn random_id() -> Result<u64, StoreError> {
    let number = getrandom::u64().map_err(|error| StoreError::Io {
        action: "read",
        path: "/dev/urandom".into(),
        source: io::Error::other(error.to_string()),
    })?;
    // Small numbers have a meaning of their own.
    Ok(number | 1 << 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn backup() -> Vec<u8> {
        let mut state = State::new();
        state.start_entry(7, Timestamp::from_millis(42));
        let backup = Backup::new(state, Some(ClusterId(0xa7)), true);
        backup.encode().flatten().collect()
    }

    #[test]
    fn an_older_backup_is_rejected_with_advice_to_export_it() {
        let parent = tempfile::tempdir().expect("a directory");
        let directory = parent.path().join("data");
        let mut older = io::Cursor::new("Orana backup\nformat = 1\n\nblocks in another layout");

        let error = restore_backup(&mut older, &directory, RestorePurpose::Recovery).expect_err("an older format");

        assert!(matches!(error, BackupError::TooOld { found: 1 }), "{error}");
        assert!(error.to_string().ends_with(EXPORT_AND_IMPORT), "{error}");
        assert!(!directory.exists());
    }

    #[test]
    fn the_first_lines_describe_the_backup() {
        let bytes = backup();
        let end = bytes
            .windows(2)
            .position(|pair| pair == b"\n\n")
            .expect("an empty line");
        let text = std::str::from_utf8(&bytes[..end]).expect("text");
        assert!(
            text.starts_with(&format!("Orana backup\nformat = {FORMAT}\nversion = ")),
            "{text}"
        );
        assert!(
            text.contains("\ncluster = 00000000000000a7\nindex = 7\nzxid = "),
            "{text}"
        );
        let header: BackupHeader = text.parse().expect("a header");
        assert_eq!((header.cluster, header.index), (Some(ClusterId(0xa7)), 7));
        assert_eq!(header.to_string(), format!("{text}\n\n"));

        let later = text.replace(&format!("format = {FORMAT}"), "format = 99");
        let rejected = later.parse::<BackupHeader>().expect_err("a newer format").to_string();
        assert!(
            rejected.contains("format 99") && rejected.ends_with("use a newer version"),
            "{rejected}"
        );
        assert!(matches!(
            "PK\u{3}\u{4}".parse::<BackupHeader>(),
            Err(BackupError::Foreign)
        ));
        for key in ["format", "created", "index", "zxid", "nodes", "leases", "current"] {
            let missing = text.replace(&format!("\n{key} = "), "\nother = ");
            assert!(
                matches!(missing.parse::<BackupHeader>(), Err(BackupError::Corrupt(_))),
                "{key}"
            );
        }
    }
}
