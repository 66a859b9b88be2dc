//! The purge point of the log. It is saved before any entry is removed, so that missing entries can be
//! distinguished from lost ones.
use serde::{Deserialize, Serialize};

use super::error::{ErrorContext, StoreError};
use super::records::{RecordKind, RecordStore};

/// Describes how far the log was purged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PurgePoint {
    /// Index of the last purged entry.
    pub(super) through: u64,
    /// Number of the snapshot that was current at that time, or 0 if there was none. This snapshot or a
    /// later one must exist, because it contains the purged entries.
    pub(super) snapshot: u64,
    /// The caller's encoding of the log position.
    pub(super) name: Vec<u8>,
}

impl PurgePoint {
    pub(super) fn read(records: &RecordStore) -> Result<Option<Self>, StoreError> {
        let Some(bytes) = records.get(RecordKind::Purged)? else {
            return Ok(None);
        };
        match postcard::from_bytes(&bytes) {
            Ok(purge) => Ok(Some(purge)),
            Err(error) => Err(StoreError::corrupt(
                records.path(),
                "the purge point",
                error.to_string(),
            )),
        }
    }

    pub(super) fn write(&self, records: &RecordStore) -> Result<(), StoreError> {
        let bytes = postcard::to_vec(self)
            .map_err(std::io::Error::other)
            .context("encode the purge point in", records.path())?;
        records.put(RecordKind::Purged, &bytes)
    }
}
