//! Log entries in one keyspace, from index to bytes. Each value is framed with its index and a checksum.
//! This module tracks the first and last index; it does not use the marker and does not interpret the
//! payload.
use std::ops::Range;
use std::path::Path;

use fjall::Keyspace;
use parking_lot::Mutex;

use super::StoreOptions;
use super::database::{SmallDatabase, entry_options};
use super::entry_frame;
use super::error::{ErrorContext, StoreError};
use super::journal::JournalOp;
use super::log_sizes::LogSizes;
use super::reclaimer::SpaceReclaimer;

/// Limits the memory that a long truncation needs.
const MAX_REMOVALS_PER_BATCH: u64 = 4096;

/// Describes damage in the log.
pub(super) struct LogCorruption {
    /// The first corrupted or missing entry.
    pub(super) at: u64,
    /// Description of the data found instead.
    pub(super) found: String,
    /// True if intact entries follow. Then the damage is not just an incomplete last write.
    pub(super) intact_after: bool,
}

pub(super) struct LogEntries {
    database: SmallDatabase,
    keyspace: Keyspace,
    directory: u64,
    /// Indexes of the entries. An empty range defines the next index; with `None` any index may be next.
    bounds: Mutex<Option<Range<u64>>>,
    sizes: Mutex<LogSizes>,
    space: SpaceReclaimer,
}

impl LogEntries {
    pub(super) fn open(path: &Path, directory: u64, options: &StoreOptions) -> Result<Self, StoreError> {
        let database = SmallDatabase::open(path, options)?;
        let keyspace = database.keyspace("entries", || entry_options(options))?;
        Ok(Self {
            space: SpaceReclaimer::new(database.clone(), keyspace.clone()),
            database,
            keyspace,
            directory,
            bounds: Mutex::new(None),
            sizes: Mutex::default(),
        })
    }

    pub(super) fn bounds(&self) -> Range<u64> {
        self.bounds.lock().clone().unwrap_or_default()
    }

    /// Total size of the entries.
    pub(super) fn bytes(&self) -> u64 {
        self.sizes.lock().total()
    }

    /// Total size of the entries after `index`.
    pub(super) fn bytes_after(&self, index: u64) -> u64 {
        self.sizes.lock().after(index)
    }

    /// Checks all entries from `first` on and sets the bounds to the intact, gapless range. Returns the
    /// first damage, if any.
    pub(super) fn verify_from(&self, first: u64) -> Result<Option<LogCorruption>, StoreError> {
        let mut next = first;
        let mut corruption: Option<LogCorruption> = None;
        for guard in self.keyspace.range(first.to_be_bytes()..) {
            let (key, value) = match guard.into_inner() {
                Ok(pair) => pair,
                Err(error) => {
                    let found = format!("a table that cannot be read ({error})");
                    corruption.get_or_insert(LogCorruption {
                        at: next,
                        found,
                        intact_after: true,
                    });
                    break;
                }
            };
            let index = index_of(&key);
            let defect = match index {
                None => Some("an invalid key".to_owned()),
                // If the first entry is not the expected one, that is a gap, too.
                Some(index) if corruption.is_none() && index != next => Some(format!("entry {index}")),
                Some(index) => entry_frame::check(self.directory, index, &value)
                    .err()
                    .map(|defect| defect.to_string()),
            };
            match (defect, &mut corruption) {
                (None, None) => {
                    self.sizes.lock().add(next, entry_frame::uncompressed_bytes(&value));
                    next += 1;
                }
                (None, Some(corruption)) => corruption.intact_after = true,
                (Some(found), None) => {
                    let whole = index.is_some_and(|index| entry_frame::check(self.directory, index, &value).is_ok());
                    corruption = Some(LogCorruption {
                        at: next,
                        found,
                        intact_after: whole,
                    });
                }
                (Some(_), Some(_)) => {}
            }
        }
        *self.bounds.lock() = (next > 0).then_some(first..next);
        Ok(corruption)
    }

    /// Removes all entries from `index` on, intact or not. Durable on return.
    pub(super) fn truncate_corrupt_from(&self, index: u64) -> Result<(), StoreError> {
        let path = self.database.path();
        for guard in self.keyspace.range(index.to_be_bytes()..) {
            let key = guard.key().context("read the log in", path)?;
            self.keyspace.remove(key).context("truncate the log in", path)?;
        }
        self.database.flush()
    }

    /// Writes entries to the journal. They are durable after the next flush.
    pub(super) fn append(&self, entries: impl Iterator<Item = (u64, Vec<u8>)>) -> Result<(), StoreError> {
        let mut bounds = self.bounds.lock();
        let mut batch = self.database.inner().batch();
        let mut grown = bounds.clone();
        let mut bytes = 0;
        for (index, payload) in entries {
            let next = grown.get_or_insert(index..index);
            if next.end != index {
                return Err(StoreError::OutOfOrder {
                    expected: next.end,
                    found: index,
                });
            }
            next.end += 1;
            let framed = entry_frame::encode(self.directory, index, &payload);
            self.sizes.lock().add(index, entry_frame::uncompressed_bytes(&framed));
            bytes += framed.len() as u64;
            batch.insert(&self.keyspace, index.to_be_bytes(), framed);
        }
        batch.commit().context("append to the log in", self.database.path())?;
        self.space.appended(bytes);
        *bounds = grown;
        Ok(())
    }

    pub(super) fn flush(&self) -> Result<(), StoreError> {
        self.database.flush()
    }

    /// Returns the existing entries of `range` after checking them. Ends after the entry that exceeds
    /// `max_bytes`.
    pub(super) fn read(&self, range: Range<u64>, max_bytes: usize) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
        let present = self.bounds();
        let range = range.start.max(present.start)..range.end.min(present.end);
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let mut entries = Vec::with_capacity(usize::try_from(range.end - range.start).unwrap_or(0).min(1024));
        let (mut next, mut bytes) = (range.start, 0);
        for guard in self.keyspace.range(range.start.to_be_bytes()..range.end.to_be_bytes()) {
            let (key, value) = guard.into_inner().context("read the log in", self.database.path())?;
            let index = index_of(&key);
            if index != Some(next) {
                break;
            }
            match entry_frame::decode(self.directory, next, &value) {
                Ok(payload) => {
                    bytes += payload.len();
                    entries.push((next, payload.into_owned()));
                }
                // The entry was overwritten by a concurrent purge.
                Err(_) if !self.bounds().contains(&next) => break,
                Err(error) => return Err(self.corrupt(next, error.to_string())),
            }
            next += 1;
            if bytes > max_bytes {
                return Ok(entries);
            }
        }
        // A concurrent purge may have removed the first entries, which is not an error.
        let missing = next < range.end && self.bounds().contains(&next);
        if missing {
            Err(self.corrupt(next, "nothing".to_owned()))
        } else {
            Ok(entries)
        }
    }

    /// Removes all entries from `index` on. Durable on return.
    pub(super) fn truncate_from(&self, index: u64) -> Result<(), StoreError> {
        let mut bounds = self.bounds.lock();
        let Some(present) = bounds.as_mut() else { return Ok(()) };
        let index = index.max(present.start);
        let mut from = index;
        while from < present.end {
            let until = present.end.min(from + MAX_REMOVALS_PER_BATCH);
            let mut batch = self.database.inner().batch();
            for index in from..until {
                batch.remove(&self.keyspace, index.to_be_bytes());
            }
            batch.commit().context("truncate the log in", self.database.path())?;
            from = until;
        }
        present.end = present.end.min(index);
        self.sizes.lock().remove_from(index);
        self.database.flush()
    }

    /// Removes all entries up to `index` from the bounds. `reclaim_through` frees their disk space.
    pub(super) fn purge_through(&self, index: u64) {
        let mut bounds = self.bounds.lock();
        let present = bounds.get_or_insert_default();
        *present = present.start.max(index + 1)..present.end.max(index + 1);
        self.sizes.lock().remove_through(index);
    }

    /// Frees memory and disk space of the log.
    pub(super) fn space(&self) -> &SpaceReclaimer {
        &self.space
    }

    /// Folds over the items of a journal and returns the latest index after `op`.
    pub(super) fn newest_index_after(newest: Option<u64>, key: &[u8], op: JournalOp<'_>) -> Option<u64> {
        let Some(index) = index_of(key) else { return newest };
        match op {
            // A purged entry may be overwritten with an empty value.
            JournalOp::Put(_) => Some(index).max(newest),
            JournalOp::Remove => newest.and_then(|newest| {
                if newest < index {
                    Some(newest)
                } else {
                    index.checked_sub(1)
                }
            }),
        }
    }

    pub(super) fn path(&self) -> &Path {
        self.database.path()
    }

    fn corrupt(&self, index: u64, found: String) -> StoreError {
        StoreError::corrupt(self.database.path(), format!("log entry {index}"), found)
    }
}

pub(super) fn index_of(key: &[u8]) -> Option<u64> {
    key.try_into().ok().map(u64::from_be_bytes)
}
