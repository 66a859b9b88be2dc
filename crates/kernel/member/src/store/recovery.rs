//! Checks a data directory at start and refuses to open it if anything is missing or corrupted.
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::database::SmallDatabase;
use super::entries::{LogCorruption, LogEntries};
use super::error::{ErrorContext, StoreError};
use super::identity::{DirectoryIdentity, sync_directory};
use super::journal::{self, JournalOp};
use super::lock::{DirectoryLock, LOCK_TIMEOUT};
use super::manifest;
use super::marker::{MarkerContent, MarkerFile};
use super::purge::PurgePoint;
use super::records::RecordStore;
use super::reopening::{self, DurableContent};
use super::snapshots::{SnapshotHeader, SnapshotStore};
use super::temp_files;
use super::{MemberStore, StoreOptions};

/// Exists while a directory is being created. Databases beside it have never been used.
const CREATING: &str = "creating";
const LOG: &str = "log";
const KEEP: &str = "keep";
/// The databases with the number of their keyspaces, which never changes after creation.
const DATABASES: [(&str, usize); 2] = [(LOG, 1), (KEEP, 1)];

/// The result of opening a data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecoveryReport {
    /// True if the directory was created.
    pub(crate) created: bool,
    /// Index of the first log entry.
    pub(crate) first_index: Option<u64>,
    /// Index of the last log entry.
    pub(crate) last_index: Option<u64>,
    /// The last flushed index according to the marker.
    pub(crate) flushed: Option<u64>,
    /// The current snapshot.
    pub(crate) snapshot: Option<SnapshotHeader>,
    /// Incomplete tails that were removed after a power failure.
    pub(crate) truncated: Vec<TruncatedTail>,
}

impl RecoveryReport {
    /// Messages for the operator.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> + '_ {
        self.truncated.iter().map(|cut| {
            format!(
                "`{}`: removed an incomplete write after a power failure: {}",
                cut.path.display(),
                cut.what
            )
        })
    }
}

/// An incomplete tail that was removed. None of its writes had been acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TruncatedTail {
    /// The file or database.
    pub(crate) path: PathBuf,
    /// Position and reason, for the message.
    pub(crate) what: String,
}

/// Opens a data directory. Creates it, unless `durable` describes its content after a failed write.
pub(super) fn open(
    directory: &Path,
    options: &StoreOptions,
    durable: Option<&DurableContent>,
) -> Result<(MemberStore, RecoveryReport), StoreError> {
    match durable {
        None => {
            fs::create_dir_all(directory).context("create the data directory", directory)?;
            // Taking the lock writes a file, and a directory in another format must stay untouched.
            DirectoryIdentity::read(directory)?;
        }
        // Before anything is created: this may be the directory where the disk is mounted otherwise.
        Some(durable) => _ = reopening::check_identity(directory, durable)?,
    }
    let lock = DirectoryLock::acquire(directory, LOCK_TIMEOUT)?;
    let found = match durable {
        Some(durable) => {
            reopening::check_disk(directory)?;
            Some(reopening::check_identity(directory, durable)?)
        }
        None => DirectoryIdentity::read(directory)?,
    };
    let (identity, created) = match found {
        Some(identity) => {
            check_files_exist(directory)?;
            (identity, false)
        }
        None => (create(directory, options)?, true),
    };
    let mut marker = MarkerFile::open(directory, identity.number)?;
    if let Some(DurableContent(durable)) = durable {
        // The file may have lost its latest content.
        marker.update(|content| {
            content.flushed = content.flushed.max(durable.flushed);
            content.records = content.records.max(durable.records);
        });
    }
    let marked = marker.content().clone();
    let mut cut = Vec::new();
    check_journals(
        &directory.join(LOG),
        "log entry",
        marked.flushed,
        LogEntries::newest_index_after,
        &mut cut,
    )?;
    check_journals(
        &directory.join(KEEP),
        "record",
        Some(marked.records),
        RecordStore::newest_number_after,
        &mut cut,
    )?;
    // Only after the checks, so that a rejected directory is left unchanged.
    for (name, _) in DATABASES {
        let removed = temp_files::remove_temp_files(&directory.join(name))?;
        if removed > 0 {
            tracing::debug!(removed, database = name, "removed temporary files of a previous run");
        }
    }

    let marker = Arc::new(Mutex::new(marker));
    let keep = SmallDatabase::open(&directory.join(KEEP), options)?;
    let records = Arc::new(RecordStore::open(keep, identity.number, marker.clone(), options)?);
    if records.newest() < marked.records {
        return Err(StoreError::corrupt(
            records.path(),
            format!("record {}", marked.records),
            format!("only records up to {}", records.newest()),
        ));
    }
    let snapshots = SnapshotStore::open(directory, records.clone(), identity.number)?;
    let snapshot = snapshots.current();
    let purge = PurgePoint::read(&records)?;
    if let Some(purge) = &purge {
        check_purge_is_covered(records.path(), purge, snapshot.as_ref())?;
    }

    let entries = LogEntries::open(&directory.join(LOG), identity.number, options)?;
    let corruption = entries.verify_from(purge.map_or(0, |purge| purge.through + 1))?;
    check_flushed_entries(&entries, corruption, &marked, &mut cut)?;

    let present = entries.bounds();
    let opened = RecoveryReport {
        created,
        first_index: (!present.is_empty()).then_some(present.start),
        last_index: (!present.is_empty()).then(|| present.end - 1),
        flushed: marked.flushed,
        snapshot,
        truncated: cut,
    };
    let store = MemberStore {
        directory: directory.to_owned(),
        entries,
        records,
        snapshots,
        marker,
        #[cfg(test)]
        fails_to_flush: std::sync::atomic::AtomicBool::default(),
        _lock: lock,
    };
    Ok((store, opened))
}

/// Creates a new data directory. The identity file is written last: without it, an interrupted creation
/// is started over. A used directory that lost its identity file is rejected.
fn create(directory: &Path, options: &StoreOptions) -> Result<DirectoryIdentity, StoreError> {
    let creating = directory.join(CREATING);
    let parts = DATABASES.map(|(name, _)| directory.join(name));
    let half_made = creating.try_exists().context("inspect", &creating)?;
    for part in parts.iter().chain([&MarkerFile::path(directory)]) {
        if !part.try_exists().context("inspect", part)? {
            continue;
        }
        if !half_made {
            let expected = format!("the identity file that belongs to `{}`", part.display());
            return Err(StoreError::corrupt(
                &DirectoryIdentity::path(directory),
                expected,
                "no such file",
            ));
        }
        let removed = if part.is_dir() {
            fs::remove_dir_all(part)
        } else {
            fs::remove_file(part)
        };
        removed.context("remove the incomplete", part)?;
    }
    fs::write(&creating, "").context("create", &creating)?;
    sync_directory(directory)?;
    let identity = DirectoryIdentity::generate()?;
    MarkerFile::create(directory, identity.number)?;
    let marker = Arc::new(Mutex::new(MarkerFile::open(directory, identity.number)?));
    drop(LogEntries::open(&directory.join(LOG), identity.number, options)?);
    let keep = SmallDatabase::open(&directory.join(KEEP), options)?;
    let records = Arc::new(RecordStore::open(keep, identity.number, marker, options)?);
    drop(SnapshotStore::open(directory, records, identity.number)?);
    identity.write(directory)?;
    fs::remove_file(&creating).context("remove", &creating)?;
    sync_directory(directory)?;
    Ok(identity)
}

/// Checks that all files of a used directory exist. fjall would silently create missing ones.
fn check_files_exist(directory: &Path) -> Result<(), StoreError> {
    for (name, keyspaces) in DATABASES {
        let database = directory.join(name);
        if !database.is_dir() {
            return Err(StoreError::corrupt(
                &database,
                "the database of a used data directory",
                "nothing",
            ));
        }
        SmallDatabase::check_present(&database)?;
        if journal::journals(&database)?.is_empty() {
            return Err(StoreError::corrupt(&database, "at least one journal (*.jnl)", "none"));
        }
        manifest::check(&database, keyspaces)?;
    }
    Ok(())
}

/// Checks the journals before fjall truncates them. Damage up to the index in the marker is an error, and
/// the file is left unchanged. An incomplete tail after that index is removed.
fn check_journals(
    database: &Path,
    what: &str,
    flushed: Option<u64>,
    newest_after: fn(Option<u64>, &[u8], JournalOp<'_>) -> Option<u64>,
    cut: &mut Vec<TruncatedTail>,
) -> Result<(), StoreError> {
    let mut newest = None;
    let journals = journal::journals(database)?;
    for (place, path) in journals.iter().enumerate() {
        let scan = journal::scan(path, |key, step| newest = newest_after(newest, key, step))?;
        if !scan.has_torn_tail {
            continue;
        }
        let found = format!("invalid data after offset {}", scan.intact_bytes);
        if place + 1 < journals.len() {
            return Err(StoreError::corrupt(
                path,
                "an intact journal, because a later journal exists",
                found,
            ));
        }
        if let (Some(flushed), Some(newest)) = (flushed, newest)
            && newest < flushed
        {
            let found = format!("{found}; the last valid {what} is {newest}");
            return Err(StoreError::corrupt(
                path,
                format!("{what} {flushed}, which was flushed before"),
                found,
            ));
        }
        journal::truncate_torn_tail(&scan)?;
        cut.push(TruncatedTail {
            path: path.clone(),
            what: format!("{found}, after {what} {}", format_index(newest)),
        });
    }
    Ok(())
}

/// Entries that were purged from the log must be part of the snapshot.
fn check_purge_is_covered(
    path: &Path,
    purge: &PurgePoint,
    snapshot: Option<&SnapshotHeader>,
) -> Result<(), StoreError> {
    let number = snapshot.map_or(0, |head| head.number);
    if purge.snapshot <= number {
        return Ok(());
    }
    let expected = format!(
        "snapshot {}, because the log was purged up to entry {}",
        purge.snapshot, purge.through
    );
    Err(StoreError::corrupt(path, expected, format!("snapshot {number}")))
}

/// Checks that all flushed entries exist. An incomplete tail after them is removed.
fn check_flushed_entries(
    entries: &LogEntries,
    corruption: Option<LogCorruption>,
    marked: &MarkerContent,
    cut: &mut Vec<TruncatedTail>,
) -> Result<(), StoreError> {
    let present = entries.bounds();
    let Some(flushed) = marked.flushed else {
        return truncate_torn_tail(entries, corruption, cut);
    };
    if present.end <= flushed {
        let expected = format!("log entries up to {flushed}, which were flushed before");
        let found = match corruption {
            Some(corruption) => format!("{} instead of entry {}", corruption.found, corruption.at),
            None if present.is_empty() => format!("no entry from {} on", present.start),
            None => format!("entries {} to {}", present.start, present.end - 1),
        };
        return Err(StoreError::corrupt(entries.path(), expected, found));
    }
    truncate_torn_tail(entries, corruption, cut)
}

fn truncate_torn_tail(
    entries: &LogEntries,
    corruption: Option<LogCorruption>,
    cut: &mut Vec<TruncatedTail>,
) -> Result<(), StoreError> {
    let Some(corruption) = corruption else { return Ok(()) };
    let what = format!("{} instead of log entry {}", corruption.found, corruption.at);
    if corruption.intact_after {
        // A power failure leaves an incomplete tail, not a hole.
        return Err(StoreError::corrupt(
            entries.path(),
            format!("log entry {}", corruption.at),
            corruption.found,
        ));
    }
    entries.truncate_corrupt_from(corruption.at)?;
    cut.push(TruncatedTail {
        path: entries.path().to_owned(),
        what,
    });
    Ok(())
}

fn format_index(index: Option<u64>) -> String {
    index.map_or_else(|| "none".to_owned(), |index| index.to_string())
}
