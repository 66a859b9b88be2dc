//! The one history of configurations. The state records it; this file decodes it.

use std::sync::Arc;

use orana_core::{Revision, Timestamp};
use orana_state::audit::{AuditEntry, AuditHeader};
use orana_state::config_attributes::AttributeRecord;
use orana_state::history::{CONFIG_AREA_PATH, ConfigVersion};
use orana_state::system::SYSTEM_PREFIX;
use orana_state::{Record, State};

use super::stored::VersionRecord;
use super::{ConfigAttributes, ConfigId, Version};
use crate::CorruptRecord;

/// One change of a configuration.
#[derive(Clone, Debug)]
pub struct HistoryEntry {
    /// Counts the versions from 1. What the configuration was before its first recorded change has 0.
    pub number: u64,
    /// The command that has made the change.
    pub zxid: Revision,
    /// When the version was written.
    pub at: Timestamp,
    /// `None` if the change has deleted the configuration.
    pub version: Option<Version>,
    /// Which client has made it, and why; `None` if that is no longer known.
    pub audit: Option<AuditHeader>,
}

/// What one command has done to one configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordedWrite {
    /// The configuration.
    pub id: ConfigId,
    /// `None` if the command has created it.
    pub before: Option<Version>,
    /// `None` if the command has deleted it.
    pub after: Option<Version>,
}

/// The kept versions of a configuration, the newest one first. No permissions are checked.
///
/// # Errors
/// If a version cannot be read.
pub fn history(state: &State, id: &ConfigId) -> Result<Vec<HistoryEntry>, CorruptRecord> {
    let path = id.history_path(state);
    state
        .versions(&path)
        .map(|stored| read_entry(state, &path, &stored))
        .collect()
}

/// The first entry of [`history`], without the cost of the others.
///
/// # Errors
/// If the version cannot be read.
pub fn latest_change(state: &State, id: &ConfigId) -> Result<Option<HistoryEntry>, CorruptRecord> {
    let path = id.history_path(state);
    let newest = state.versions(&path).next();
    newest.map(|stored| read_entry(state, &path, &stored)).transpose()
}

/// The time and the attributes of the newest version, without the cost of its content. `None` if the history has no
/// such version, or if it cannot be read.
pub fn latest_attributes(state: &State, id: &ConfigId) -> Option<(Timestamp, ConfigAttributes)> {
    let path = id.history_path(state);
    let newest = state.versions(&path).next().filter(|newest| !newest.data.is_empty())?;
    let record = match newest.attributes {
        [] => AttributeRecord::default(),
        bytes => AttributeRecord::from_bytes(&[path.as_str()], bytes).ok()?,
    };
    Some((newest.at, record.attributes))
}

fn read_entry(state: &State, path: &str, stored: &ConfigVersion<'_>) -> Result<HistoryEntry, CorruptRecord> {
    Ok(HistoryEntry {
        number: stored.number,
        zxid: stored.zxid,
        at: stored.at,
        version: decode(path, stored)?,
        audit: state.audit_header(stored.zxid).filter(|_| stored.number > 0),
    })
}

/// The writes of an audited command. Leaves out those whose versions are no longer kept.
///
/// # Errors
/// If a version cannot be read.
pub fn recorded_writes(state: &State, entry: &AuditEntry) -> Result<Vec<RecordedWrite>, CorruptRecord> {
    recorded_writes_at(state, entry.zxid, &entry.configs)
}

/// Like [`recorded_writes`], for some of the [`AuditEntry::configs`] of the command `zxid`.
///
/// # Errors
/// If a version cannot be read.
pub fn recorded_writes_at(
    state: &State,
    zxid: Revision,
    paths: &[Arc<str>],
) -> Result<Vec<RecordedWrite>, CorruptRecord> {
    let mut writes = Vec::new();
    for path in paths {
        let mut versions = state.versions(path).skip_while(|version| version.zxid != zxid);
        let (Some(id), Some(after)) = (ConfigId::of_path(path), versions.next()) else {
            continue;
        };
        let previous = versions.next();
        let before = match previous {
            Some(before) => decode(path, &before)?,
            None if after.number == 1 => None,
            None => continue,
        };
        let after = decode(path, &after)?;
        writes.push(RecordedWrite { id, before, after });
    }
    Ok(writes)
}

pub(super) fn decode(path: &str, stored: &ConfigVersion<'_>) -> Result<Option<Version>, CorruptRecord> {
    if stored.data.is_empty() {
        return Ok(None);
    }
    let name = path.strip_prefix(CONFIG_AREA_PATH).unwrap_or(path);
    let names = [
        name.trim_start_matches(['\0', '/']),
        "versions",
        &stored.number.to_string(),
    ];
    let content = if path.starts_with(SYSTEM_PREFIX) {
        VersionRecord::from_bytes(&names, stored.data)?.content
    } else {
        stored.data.to_vec().into()
    };
    let attributes = if stored.attributes.is_empty() {
        AttributeRecord::default()
    } else {
        AttributeRecord::from_bytes(&names, stored.attributes)?
    };
    Ok(Some(Version::from_stored(content, attributes)))
}
