//! Typed records. A type names its area and version, and gets encoding, decoding, reads and writes from [`Record`].
//!
//! A record is stored as one version byte followed by JSON. The state machine treats these bytes as opaque, so
//! changing a record type never changes what a log entry does. The exception is
//! [`AttributeRecord`](crate::config_attributes::AttributeRecord): the state machine merges writes into it, so
//! changing it needs a new log format.

use orana_core::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::id::Zxid;
use crate::records::area::Area;
use crate::records::system::RecordWrite;
use crate::state::State;

/// A decoded record with its revisions and times.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredRecord<R> {
    /// The content.
    pub value: R,
    /// The command that created the record.
    pub created: Zxid,
    /// The command that last changed the record.
    pub changed: Zxid,
    /// Time of creation.
    pub created_at: Timestamp,
    /// Time of the last change.
    pub changed_at: Timestamp,
}

/// A record that cannot be decoded. It must not be treated as missing, because a write would then replace it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the record `{name}` cannot be read: {reason}; a newer version may have written it, so upgrade this member")]
pub struct CorruptRecord {
    /// Area and key of the record, separated by slashes.
    pub name: String,
    /// The error of the decoder.
    pub reason: String,
}

/// The type of the records in an [`Area`]. It must be representable as JSON, so its maps need string keys.
pub trait Record: Serialize + DeserializeOwned {
    /// Where the records are stored. Each area documents its keys.
    const AREA: Area;
    /// Raise this when an older binary would misread the record. Adding an optional field needs no new version.
    const VERSION: u8;

    /// The stored form of this record.
    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = vec![Self::VERSION];
        serde_json::to_writer(&mut bytes, self).expect("records have string keys, and writing to memory cannot fail");
        bytes
    }

    /// Decodes the stored form. `key` only names the record in the error.
    ///
    /// # Errors
    /// If the bytes are malformed or have another version.
    fn from_bytes(key: &[&str], bytes: &[u8]) -> Result<Self, CorruptRecord> {
        let corrupt = |reason: String| CorruptRecord {
            name: format!("{}/{}", Self::AREA.name(), key.join("/").escape_debug()),
            reason,
        };
        let Some((&version, json)) = bytes.split_first() else {
            return Err(corrupt("it is empty".to_owned()));
        };
        if version != Self::VERSION {
            return Err(corrupt(format!("it has version {version}, expected {}", Self::VERSION)));
        }
        serde_json::from_slice(json).map_err(|error| corrupt(error.to_string()))
    }

    /// Reads the record at `key`. Returns `None` if there is none.
    ///
    /// # Errors
    /// If the record is malformed or has another version.
    fn load(state: &State, key: &[&str]) -> Result<Option<StoredRecord<Self>>, CorruptRecord> {
        let Some(record) = state.record(Self::AREA, key) else {
            return Ok(None);
        };
        Ok(Some(StoredRecord {
            value: Self::from_bytes(key, record.data)?,
            created: record.created,
            changed: record.changed,
            created_at: record.created_at,
            changed_at: record.changed_at,
        }))
    }

    /// The write that creates or replaces the record at `key`. [`RecordWrite::expecting`] makes it conditional.
    fn put(&self, key: &[&str]) -> RecordWrite {
        RecordWrite::new(Self::AREA, key, Some(self.to_bytes()))
    }

    /// The write that deletes the record at `key`.
    fn delete(key: &[&str]) -> RecordWrite {
        RecordWrite::new(Self::AREA, key, None)
    }
}

impl<R> StoredRecord<R> {
    /// Converts the content, and keeps the revisions and times.
    pub fn map<T>(self, convert: impl FnOnce(R) -> T) -> StoredRecord<T> {
        StoredRecord {
            value: convert(self.value),
            created: self.created,
            changed: self.changed,
            created_at: self.created_at,
            changed_at: self.changed_at,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;
    use crate::{Command, CommandAction};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Counter(u32);

    impl Record for Counter {
        const AREA: Area = Area::Drafts;
        const VERSION: u8 = 2;
    }

    fn apply(state: &mut State, write: RecordWrite) -> Zxid {
        let command = Command::of_server(CommandAction::WriteRecord(write));
        let outcome = state.apply_command(&command, &mut Vec::new());
        assert!(outcome.result.is_ok());
        outcome.zxid
    }

    #[test]
    fn a_record_is_read_back_until_it_is_deleted() {
        let mut state = State::new();
        let key = ["a", "b"];
        let created = apply(&mut state, Counter(1).put(&key));
        let changed = apply(&mut state, Counter(7).put(&key));

        let stored = Counter::load(&state, &key).expect("readable").expect("present");
        assert_eq!(stored.value, Counter(7));
        assert_eq!((stored.created, stored.changed), (created, changed));

        apply(&mut state, Counter::delete(&key));
        assert_eq!(Counter::load(&state, &key), Ok(None));
    }

    #[test]
    fn an_unreadable_record_is_an_error_that_names_it() {
        for (bytes, reason) in [
            (vec![], "it is empty"),
            (vec![3, b'7'], "it has version 3, expected 2"),
            (vec![2], "EOF"),
        ] {
            let error = Counter::from_bytes(&["a", "b"], &bytes).expect_err(reason);
            assert_eq!(error.name, "drafts/a/b");
            assert!(error.reason.contains(reason), "{error}");
        }
    }
}
