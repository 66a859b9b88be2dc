//! Reads and writes the directories of a ZooKeeper server: chooses the snapshot and the logs as the server does at its
//! start. Unlike the server, it rejects every sign that transactions are missing.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use orana_wire::zookeeper::data::{
    DataError, Database, DigestCheck, LogReader, Replay, SnapshotCompression, decode_snapshot, encode_snapshot,
    epoch_of,
};

use super::open_files::find_log_writer;
use super::{MigrationError, MigrationWarning};

/// The files are in this subdirectory of `dataDir` and of `dataLogDir`.
const VERSION_DIRECTORY: &str = "version-2";
/// Limits the memory for a compressed snapshot. ZooKeeper keeps all data in its heap, so real ones are smaller.
const MAX_SNAPSHOT_BYTES: u64 = 8 << 30;

/// The directories of one ZooKeeper server.
#[derive(Clone, Debug)]
pub struct ZooKeeperDirectories {
    snapshots: PathBuf,
    logs: PathBuf,
    /// Whether the user has said where the logs are.
    has_log_directory: bool,
}

/// A snapshot or log.
#[derive(Debug, PartialEq, Eq)]
struct DataFile {
    /// The last transaction before a snapshot, or the first one of a log.
    zxid: i64,
    path: PathBuf,
    compression: SnapshotCompression,
    modified: SystemTime,
}

/// The files of a server, each kind sorted by zxid.
#[derive(Debug, PartialEq, Eq)]
struct DataFiles {
    snapshots: Vec<DataFile>,
    logs: Vec<DataFile>,
}

/// The content of a server.
pub(super) struct LoadedDatabase {
    pub(super) database: Database,
    pub(super) digest: DigestCheck,
    pub(super) warnings: Vec<MigrationWarning>,
}

impl ZooKeeperDirectories {
    /// The settings `dataDir` and `dataLogDir` of the server. Each may also be its subdirectory `version-2`.
    pub fn new(data_dir: &Path, data_log_dir: Option<&Path>) -> ZooKeeperDirectories {
        ZooKeeperDirectories {
            snapshots: version_directory(data_dir),
            logs: version_directory(data_log_dir.unwrap_or(data_dir)),
            has_log_directory: data_log_dir.is_some(),
        }
    }

    /// Like [`ZooKeeperDirectories::load`], but fails if the server seems to run.
    pub(super) fn load_stopped(&self) -> Result<LoadedDatabase, MigrationError> {
        if let Some(writer) = find_log_writer(&self.logs) {
            let evidence = format!("the process {} has `{}` open", writer.process, writer.file.display());
            return Err(MigrationError::StillRunning(evidence));
        }
        let before = self.list()?;
        let loaded = self.load();
        if self.list()? != before {
            let evidence = format!("the files in `{}` change", self.logs.display());
            return Err(MigrationError::StillRunning(evidence));
        }
        loaded
    }

    /// Reads the newest valid snapshot, and applies the transactions after it.
    pub(super) fn load(&self) -> Result<LoadedDatabase, MigrationError> {
        let files = self.list()?;
        if files.logs.is_empty() && files.snapshots.is_empty() {
            return Err(MigrationError::NoData(self.snapshots.clone()));
        }
        if files.logs.is_empty() && !self.has_log_directory {
            return Err(MigrationError::NoLog(self.logs.clone()));
        }
        let mut warnings = Vec::new();
        let mut replay = start_replay(&files, &mut warnings)?;
        // The last log that starts before the next transaction may contain it.
        let earlier_logs = files
            .logs
            .partition_point(|log| log.zxid <= replay.zxid().saturating_add(1));
        for log in files.logs.iter().skip(earlier_logs.saturating_sub(1)) {
            let is_incomplete = apply_log(&read(&log.path)?, &mut replay).map_err(corrupt(&log.path))?;
            if is_incomplete {
                warnings.push(MigrationWarning::IncompleteTransaction(log.path.clone()));
            }
        }
        let (database, digest) = replay.finish().map_err(corrupt(&self.logs))?;
        Ok(LoadedDatabase {
            database,
            digest,
            warnings,
        })
    }

    fn list(&self) -> Result<DataFiles, MigrationError> {
        Ok(DataFiles {
            snapshots: list_files(&self.snapshots, "snapshot.").map_err(failure("list", &self.snapshots))?,
            logs: list_files(&self.logs, "log.").map_err(failure("list", &self.logs))?,
        })
    }
}

fn version_directory(directory: &Path) -> PathBuf {
    let below = directory.join(VERSION_DIRECTORY);
    if below.is_dir() { below } else { directory.to_owned() }
}

fn list_files(directory: &Path, prefix: &str) -> io::Result<Vec<DataFile>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if let Some((zxid, compression)) = parse_name(&entry.file_name().to_string_lossy(), prefix) {
            files.push(DataFile {
                zxid,
                path: entry.path(),
                compression,
                modified: entry.metadata()?.modified()?,
            });
        }
    }
    files.sort_by(|a, b| (a.zxid, &a.path).cmp(&(b.zxid, &b.path)));
    Ok(files)
}

/// `None` for other files, such as `snapshot.1a.tmp`.
fn parse_name(name: &str, prefix: &str) -> Option<(i64, SnapshotCompression)> {
    let rest = name.strip_prefix(prefix)?;
    let (digits, suffix) = rest.split_once('.').unwrap_or((rest, ""));
    let zxid = i64::from_str_radix(digits, 16).ok()?;
    Some((zxid, SnapshotCompression::of_suffix(suffix)?))
}

/// A server that is stopped while it writes a snapshot leaves an invalid one behind.
fn start_replay(files: &DataFiles, warnings: &mut Vec<MigrationWarning>) -> Result<Replay, MigrationError> {
    let mut replay = Replay::without_snapshot();
    for (older_files, file) in files.snapshots.iter().enumerate().rev() {
        let content = file.compression.decompress(read(&file.path)?, MAX_SNAPSHOT_BYTES);
        match content.and_then(|content| decode_snapshot(&content, file.zxid)) {
            Ok(snapshot) => {
                replay = Replay::new(snapshot);
                break;
            }
            Err(error) if older_files == 0 && files.logs.is_empty() => return Err(corrupt(&file.path)(error)),
            Err(error) => warnings.push(MigrationWarning::SkippedSnapshot(file.path.clone(), error)),
        }
    }
    if let Some(newest) = files.snapshots.last() {
        replay.expect_zxid(newest.zxid);
    }
    Ok(replay)
}

/// Returns whether the last record is incomplete.
fn apply_log(file: &[u8], replay: &mut Replay) -> Result<bool, DataError> {
    let mut log = LogReader::new(file)?;
    while let Some(transaction) = log.next_transaction()? {
        replay.apply(&transaction)?;
    }
    Ok(log.has_incomplete_record())
}

/// Creates `version-2` in `data_dir`, with the snapshot and the epoch that the member of an ensemble needs. The
/// directory appears in one step, because a ZooKeeper would start from a part of it without an error.
pub(super) fn write_database(database: &Database, data_dir: &Path) -> Result<(), MigrationError> {
    let target = data_dir.join(VERSION_DIRECTORY);
    if fs::read_dir(&target).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(MigrationError::NotEmpty(target));
    }
    let partial = data_dir.join(format!("{VERSION_DIRECTORY}.{}.part", std::process::id()));
    let write = || {
        fs::create_dir_all(&partial)?;
        let snapshot = partial.join(format!("snapshot.{:x}", database.zxid));
        write_durably(&snapshot, &encode_snapshot(database))?;
        for name in ["acceptedEpoch", "currentEpoch"] {
            write_durably(&partial.join(name), epoch_of(database.zxid).to_string().as_bytes())?;
        }
        File::open(&partial)?.sync_all()?;
        fs::rename(&partial, &target)?;
        File::open(data_dir)?.sync_all()
    };
    let written = write();
    if written.is_err() {
        // The first error is more useful than this one.
        let _ = fs::remove_dir_all(&partial);
    }
    written.map_err(failure("write", &target))
}

fn write_durably(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(content)?;
    file.sync_all()
}

fn read(path: &Path) -> Result<Vec<u8>, MigrationError> {
    fs::read(path).map_err(failure("read", path))
}

fn failure(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> MigrationError {
    let path = path.to_owned();
    move |source| MigrationError::Io { action, path, source }
}

fn corrupt(path: &Path) -> impl FnOnce(DataError) -> MigrationError {
    let path = path.to_owned();
    move |source| MigrationError::Corrupt { path, source }
}
