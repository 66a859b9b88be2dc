//! When the canary releases of a config were started, updated, stopped and promoted. These changes are not versions
//! of the config, so rollback and undo never see them.

use std::cmp::Reverse;

use orana_access::Caller;
use orana_api::configs::CanaryEventKind;
use orana_core::audit::AuditEvent;
use orana_core::{Revision, Timestamp};
use orana_state::audit::AuditHeader;
use orana_state::{Record, State};

use super::history::decode;
use super::stored::{BY_ADDRESS, BY_LABEL, VersionRecord};
use super::{Access, Audience, ConfigId, Version, check_permissions};
use crate::{Catalog, CatalogError, CorruptRecord};

/// One change of a canary release.
#[derive(Clone, Debug)]
pub struct CanaryChange {
    /// What happened.
    pub kind: CanaryEventKind,
    /// The command that made the change.
    pub zxid: Revision,
    /// When the change was made.
    pub at: Timestamp,
    /// The clients of the release after the change, or before it if the release ended.
    pub audience: Audience,
    /// Likewise, its content. It has only the attributes that the release named.
    pub version: Version,
    /// Who made the change, and why; `None` if that is no longer known.
    pub audit: Option<AuditHeader>,
}

/// The retained changes of a config's canary releases, newest first. No permissions are checked.
///
/// # Errors
/// If a record cannot be read.
pub fn canary_history(state: &State, id: &ConfigId) -> Result<Vec<CanaryChange>, CorruptRecord> {
    let mut changes = release_history(state, id, BY_ADDRESS)?;
    for mut change in release_history(state, id, BY_LABEL)? {
        // If both releases are active, a promotion publishes the one by address and stops the other.
        if change.kind == CanaryEventKind::Promoted && changes.iter().any(|other| other.zxid == change.zxid) {
            change.kind = CanaryEventKind::Stopped;
        }
        changes.push(change);
    }
    // A command that replaces a release stops the old one before it starts the new one.
    changes.sort_by_key(|change| (Reverse(change.zxid), change.kind == CanaryEventKind::Stopped));
    Ok(changes)
}

fn release_history(state: &State, id: &ConfigId, name: &str) -> Result<Vec<CanaryChange>, CorruptRecord> {
    let path = id.release_path(name);
    let mut changes = Vec::new();
    let mut versions = state.versions(&path).peekable();
    while let Some(after) = versions.next() {
        let before = match versions.peek() {
            Some(before) => Some(*before).filter(|before| !before.data.is_empty()),
            None if after.number == 1 => None,
            // The previous entry has expired, so the kind of this change is unknown.
            None => break,
        };
        let audit = state.audit_header(after.zxid);
        let is_promotion = audit
            .as_ref()
            .is_some_and(|audit| matches!(audit.note.event, AuditEvent::RolloutCompleted(_)));
        let (kind, shown) = match before {
            None => (CanaryEventKind::Started, after),
            Some(_) if !after.data.is_empty() => (CanaryEventKind::Updated, after),
            Some(before) if is_promotion => (CanaryEventKind::Promoted, before),
            Some(before) => (CanaryEventKind::Stopped, before),
        };
        let Some(version) = decode(&path, &shown)? else {
            continue;
        };
        let release = VersionRecord::from_bytes(&[path.as_str()], shown.data)?;
        changes.push(CanaryChange {
            kind,
            zxid: after.zxid,
            at: after.at,
            audience: release.audience(name),
            version,
            audit,
        });
    }
    Ok(changes)
}

impl Catalog {
    /// The changes of a config's canary releases, newest first.
    ///
    /// # Errors
    /// If the caller may not read the config, or a record cannot be read.
    pub fn canary_history(&self, caller: &Caller, id: &ConfigId) -> Result<Vec<CanaryChange>, CatalogError> {
        let state = self.member.clone_state();
        check_permissions(&state, &[], caller, id, Access::Read)?;
        Ok(canary_history(&state, id)?)
    }
}
