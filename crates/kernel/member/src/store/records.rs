//! A few small values besides the log: the vote, the purge point, the current snapshot and the member's
//! identity. Each write gets the next number, so that a store that lost its latest writes is detected.
use std::path::Path;
use std::sync::Arc;

use fjall::Keyspace;
use parking_lot::Mutex;

use super::StoreOptions;
use super::database::{SmallDatabase, record_options};
use super::error::{ErrorContext, StoreError};
use super::frame;
use super::journal::JournalOp;
use super::marker::MarkerFile;

/// The kind of a record. Also the first byte of its value, so that a value under a wrong key is detected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum RecordKind {
    Vote = 1,
    Purged = 2,
    Snapshot = 3,
    Member = 4,
    Removal = 5,
    Fingerprint = 6,
}

impl RecordKind {
    const ALL: [Self; 6] = [
        Self::Vote,
        Self::Purged,
        Self::Snapshot,
        Self::Member,
        Self::Removal,
        Self::Fingerprint,
    ];

    fn key(self) -> [u8; 1] {
        [self as u8]
    }
}

pub(super) struct RecordStore {
    database: SmallDatabase,
    keyspace: Keyspace,
    directory: u64,
    marker: Arc<Mutex<MarkerFile>>,
    /// Number of the latest record.
    newest: Mutex<u64>,
}

impl RecordStore {
    pub(super) fn open(
        database: SmallDatabase,
        directory: u64,
        marker: Arc<Mutex<MarkerFile>>,
        options: &StoreOptions,
    ) -> Result<Self, StoreError> {
        let keyspace = database.keyspace("records", || record_options(options))?;
        let records = Self {
            database,
            keyspace,
            directory,
            marker,
            newest: Mutex::new(0),
        };
        let mut newest = 0;
        for kind in RecordKind::ALL {
            if let Some((number, _)) = records.read(kind)? {
                newest = newest.max(number);
            }
        }
        *records.newest.lock() = newest;
        Ok(records)
    }

    pub(super) fn newest(&self) -> u64 {
        *self.newest.lock()
    }

    pub(super) fn get(&self, kind: RecordKind) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.read(kind)?.map(|(_, payload)| payload))
    }

    /// Writes a record. Durable on return.
    pub(super) fn put(&self, kind: RecordKind, payload: &[u8]) -> Result<(), StoreError> {
        let mut newest = self.newest.lock();
        let number = *newest + 1;
        let mut marked = Vec::with_capacity(1 + payload.len());
        marked.push(kind as u8);
        marked.extend_from_slice(payload);
        self.keyspace
            .insert(kind.key(), frame::encode(self.directory, number, &marked))
            .context("write a record in", self.database.path())?;
        self.database.flush()?;
        *newest = number;
        let mut marker = self.marker.lock();
        marker.update(|mark| mark.records = number);
        marker.write()
    }

    /// Folds over the items of a journal and returns the number of the latest record.
    pub(super) fn newest_number_after(newest: Option<u64>, _key: &[u8], op: JournalOp<'_>) -> Option<u64> {
        match op {
            JournalOp::Put(value) => frame::stored_number(value).max(newest),
            JournalOp::Remove => newest,
        }
    }

    pub(super) fn path(&self) -> &Path {
        self.database.path()
    }

    fn read(&self, kind: RecordKind) -> Result<Option<(u64, Vec<u8>)>, StoreError> {
        let path = self.database.path();
        let Some(value) = self.keyspace.get(kind.key()).context("read a record in", path)? else {
            return Ok(None);
        };
        let expected = || format!("the record `{kind:?}`");
        let number = frame::stored_number(&value)
            .ok_or_else(|| StoreError::corrupt(path, expected(), frame::FrameCorruption::Short.to_string()))?;
        let marked = frame::decode(self.directory, number, &value)
            .map_err(|error| StoreError::corrupt(path, expected(), error.to_string()))?;
        match marked.split_first() {
            Some((mark, payload)) if *mark == kind as u8 => Ok(Some((number, payload.to_vec()))),
            _ => Err(StoreError::corrupt(path, expected(), "another record")),
        }
    }
}
