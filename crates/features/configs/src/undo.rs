//! Decides what the undo of a change writes. The id of a change is the revision of its command.

use orana_api::message;
use orana_catalog::{RecordedWrite, Version, View};
use orana_core::Revision;
use orana_core::audit::{AuditEvent, UndoAction, UndoneChange};
use orana_state::audit::AuditEntry;
use orana_traffic::revert_items;
use orana_transport::{ApiError, ApiResult};

use crate::editing::next_version;
use crate::expiry::DueRevert;
use crate::planned_change::{PlannedChange, PlannedWrite};
use crate::versions::editable_text;

/// A later change concerns the same part of the configuration.
#[derive(Debug, PartialEq, Eq)]
struct ChangedAgain;

pub(crate) fn unknown_change(id: impl std::fmt::Display) -> ApiError {
    ApiError::not_found(message!(UnknownChange, "there is no change {id}", id = id))
}

pub(crate) fn find_change(view: &View, id: Revision) -> ApiResult<AuditEntry> {
    view.change(id)?.ok_or_else(|| unknown_change(id.0))
}

fn is_same(one: Option<&Version>, other: Option<&Version>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => one.has_same_content(other),
        (one, other) => one.is_none() && other.is_none(),
    }
}

/// Whether each configuration is as it was before the change.
fn is_undone(view: &View, recorded: &[RecordedWrite]) -> ApiResult<bool> {
    for made in recorded {
        if !is_same(view.config(&made.id)?.version(), made.before.as_ref()) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The version that undoes `made`: the whole previous one, or else the present rule without the items of `made`.
fn reverse(made: &RecordedWrite, present: Option<&Version>) -> Result<Option<Version>, ChangedAgain> {
    if is_same(present, made.after.as_ref()) {
        return Ok(made.before.clone());
    }
    if !made.id.is_rule() {
        return Err(ChangedAgain);
    }
    let editable = |version| editable_text(&made.id, version).map_err(|_| ChangedAgain);
    let reverted = revert_items(
        editable(made.before.as_ref())?,
        editable(made.after.as_ref())?,
        editable(present)?,
    );
    let content = reverted.ok_or(ChangedAgain)?;
    Ok((!content.is_empty()).then(|| next_version(present, content.into())))
}

/// The writes that undo a change, and that end its timer. `event` tells a manual undo from an automatic one.
pub(crate) fn plan_undo(view: &View, id: Revision, event: fn(UndoneChange) -> AuditEvent) -> ApiResult<PlannedChange> {
    let entry = find_change(view, id)?;
    let recorded = match entry.note.event.undo() {
        Some(UndoAction::RestoreVersions) => view.records().recorded_writes(&entry, entry.configs.len())?,
        // Ending a drain is a separate operation with its own permission checks.
        Some(UndoAction::EndDrain(_)) | None => Vec::new(),
    };
    if recorded.is_empty() || recorded.len() < entry.configs.len() {
        return Err(ApiError::conflict(message!(
            UndoWithoutVersions,
            "this change did not write any content, or its versions are no longer kept"
        )));
    }
    let undone = UndoneChange {
        revision: id,
        configs: recorded.iter().map(|made| made.id.to_name()).collect(),
    };
    let mut change = PlannedChange::new(event(undone), Vec::new());
    for made in &recorded {
        let present = view.config(&made.id)?;
        let Ok(after) = reverse(made, present.version()) else {
            if is_undone(view, &recorded)? {
                return Err(ApiError::conflict(message!(
                    UndoAlreadyUndone,
                    "this change is already undone"
                )));
            }
            return Err(ApiError::conflict(message!(
                UndoChangedAgain,
                "`{data_id}` was changed again; undo the later changes first, or edit the content",
                data_id = made.id.display_data_id()
            )));
        };
        change.writes.push(PlannedWrite::new(&present, after));
    }
    change.allows_invalid_rules = true;
    let timers = DueRevert::all(view.records())
        .into_iter()
        .filter(|timer| timer.created == id);
    change.records.extend(timers.map(|timer| timer.removal));
    Ok(change)
}

#[cfg(test)]
mod tests {
    use orana_catalog::{ConfigAttributes, ConfigId};
    use orana_core::NamespaceId;

    use super::*;

    fn version(content: &str, tags: &str) -> Option<Version> {
        let attributes = ConfigAttributes {
            tags: tags.to_owned(),
            ..ConfigAttributes::default()
        };
        Some(Version {
            content: content.into(),
            data_key: String::new(),
            attributes,
        })
    }

    fn rule(items: &[&str]) -> Option<Version> {
        let items = items
            .iter()
            .map(|item| format!("  - side: consumer\n    parameters: {{{item}}}\n"));
        version(&format!("configs:\n{}", String::from_iter(items)), "")
    }

    #[test]
    fn an_undo_restores_the_whole_version_unless_it_was_changed_again() {
        let (old, new) = (version("a: 1", "x"), version("a: 2", "y"));
        for (data_id, before, after, present, expected) in [
            ("a.yaml", old.clone(), new.clone(), new.clone(), Ok(old.clone())),
            ("a.yaml", old.clone(), None, None, Ok(old.clone())),
            ("a.yaml", None, new.clone(), new.clone(), Ok(None)),
            (
                "a.yaml",
                old.clone(),
                new.clone(),
                version("a: 2", "z"),
                Err(ChangedAgain),
            ),
            ("a.yaml", old.clone(), new.clone(), None, Err(ChangedAgain)),
            ("a.yaml", old.clone(), None, new.clone(), Err(ChangedAgain)),
            (
                "a.configurators",
                None,
                rule(&["a: 1"]),
                rule(&["a: 1", "b: 1"]),
                Ok(rule(&["b: 1"])),
            ),
            (
                "a.configurators",
                rule(&["a: 1"]),
                rule(&["a: 2"]),
                rule(&["a: 3"]),
                Err(ChangedAgain),
            ),
        ] {
            let made = RecordedWrite {
                id: ConfigId::new(&NamespaceId::public(), "dubbo", data_id).unwrap(),
                before,
                after,
            };
            assert_eq!(reverse(&made, present.as_ref()), expected, "{made:?}");
        }
    }
}
