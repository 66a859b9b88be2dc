//! The records of the catalog that are JSON. New fields need a default.

use orana_state::{Area, State, Zxid};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::CorruptRecord;

/// A decoded record.
pub(crate) struct JsonRecord<T> {
    pub(crate) value: T,
    pub(crate) created: Zxid,
    pub(crate) changed: Zxid,
    /// Milliseconds since 1970.
    pub(crate) created_at: i64,
    /// Milliseconds since 1970.
    pub(crate) changed_at: i64,
}

pub(crate) fn read<T: DeserializeOwned>(
    state: &State,
    area: Area,
    names: &[&str],
) -> Result<Option<JsonRecord<T>>, CorruptRecord> {
    let Some(record) = state.record(area, names) else {
        return Ok(None);
    };
    Ok(Some(JsonRecord {
        value: decode(area, names, record.data)?,
        created: record.created,
        changed: record.changed,
        created_at: record.created_at,
        changed_at: record.changed_at,
    }))
}

pub(crate) fn decode<T: DeserializeOwned>(area: Area, names: &[&str], data: &[u8]) -> Result<T, CorruptRecord> {
    serde_json::from_slice(data).map_err(|error| CorruptRecord {
        name: format!("{}/{}", area.name(), names.join("/")),
        reason: error.to_string(),
    })
}

pub(crate) fn encode(record: &impl Serialize) -> Vec<u8> {
    // All keys are texts, and writing to memory cannot fail.
    serde_json::to_vec(record).unwrap_or_default()
}
