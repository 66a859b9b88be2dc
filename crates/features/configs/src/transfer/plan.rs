//! Decides which of the arriving configurations are new, changed or the same, and which of them are written.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use orana_access::{Caller, Role};
use orana_api::transfers::{ConflictPolicy, PlannedConfig, SkipReason, SkippedFile, TransferStatus};
use orana_api::{Message, ProblemCode, message};
use orana_catalog::{
    Access, AttributePatch, Config, ConfigId, ConfigPatch, MAX_CONFIG_BYTES, NamespaceLabel, NewContent, Version, View,
    text_of,
};
use orana_core::{NamespaceId, Revision};
use orana_kernel::masking::{mask_content, sees_config_secrets};
use orana_transport::{ApiError, ApiResult};
use orana_wire::nacos::archive::ArchivedConfig;

use super::named_import::{NamedImport, set_import_tag};
use super::selection::skipped;
use super::too_large;
use crate::editing::next_version;
use crate::planned_change::PlannedWrite;
use crate::validation;
use crate::versions::{content_size, unified_diff};

/// A transfer whose differences take longer is rejected as too large.
const DIFF_TIME: Duration = Duration::from_secs(10);

/// The type that an export states for a config without one. Nacos requires a type, and has this word for none.
pub(super) const UNSET_FORMAT: &str = "unset";

/// What a transfer brings.
#[derive(Default)]
pub(super) struct TransferInput {
    pub(super) configs: Vec<IncomingConfig>,
    /// Namespaces to create unless they exist, by ID.
    pub(super) namespaces: BTreeMap<NamespaceId, NamespaceLabel>,
    pub(super) skipped: Vec<SkippedFile>,
    pub(super) named: Option<NamedImport>,
}

/// A configuration on its way to the name `id`.
pub(super) struct IncomingConfig {
    pub(super) id: ConfigId,
    pub(super) content: IncomingContent,
}

#[derive(Clone)]
pub(super) enum IncomingContent {
    /// The attributes about which it says nothing stay.
    File(ArchivedConfig),
    /// Like a file, with the further attributes that a SQL dump has.
    DumpRow {
        file: ArchivedConfig,
        attributes: Box<AttributePatch>,
    },
    /// With all attributes of the original, and the command that has written that.
    Copy { version: Version, changed: Revision },
}

#[derive(Clone, Copy)]
pub(super) struct TransferPolicy {
    pub(super) policy: ConflictPolicy,
    /// The revision of the plan that the operator has seen.
    pub(super) planned_at: Option<Revision>,
}

pub(super) struct PlannedTransfer {
    /// Sorted by status.
    pub(super) rows: Vec<PlannedConfig>,
    pub(super) writes: Vec<PlannedWrite>,
    pub(super) warnings: Vec<Message>,
    pub(super) new_namespaces: BTreeMap<NamespaceId, NamespaceLabel>,
    pub(super) skipped: Vec<SkippedFile>,
}

impl IncomingContent {
    pub(super) fn into_version(self, present: Option<&Version>) -> Version {
        let mut version = match self {
            IncomingContent::Copy { version, .. } => next_version(Some(&version), version.content.clone()),
            IncomingContent::File(file) => file_patch(file, AttributePatch::default(), present).apply(present),
            IncomingContent::DumpRow { file, attributes } => file_patch(file, *attributes, present).apply(present),
        };
        // Nacos clients are told `text` for a config without a format, so a Nacos export says so, too.
        let is_plain = |version: &Version| matches!(&*version.attributes.format, "" | "text");
        if let Some(present) = present
            && is_plain(present)
            && is_plain(&version)
        {
            version.attributes.format.clone_from(&present.attributes.format);
        }
        version
    }
}

/// What a file names, together with `further` attributes that files do not have.
fn file_patch(file: ArchivedConfig, further: AttributePatch, present: Option<&Version>) -> ConfigPatch {
    let data_key = file.matching_data_key().map(str::to_owned);
    let guessed = file.format_of_key().map(str::to_owned);
    let stated = file.format.filter(|format| format != UNSET_FORMAT);
    let format = stated.or(guessed.filter(|_| present.is_none()));
    ConfigPatch {
        content: Some(NewContent {
            bytes: file.content.into(),
            data_key,
        }),
        attributes: AttributePatch {
            format,
            application: file.application,
            description: file.description,
            ..further
        },
    }
}

/// A viewer compares masked texts. It could otherwise guess a secret, by trying texts until one is the same.
fn status_of(present: Option<&Version>, arriving: &Version, may_write: bool) -> TransferStatus {
    let shown = |version: &Version| Version {
        content: mask_content(&version.content, may_write),
        data_key: version.data_key.clone(),
        attributes: version.attributes.clone(),
    };
    match present {
        None => TransferStatus::New,
        Some(present) if shown(present).has_same_content(&shown(arriving)) => TransferStatus::Same,
        Some(_) => TransferStatus::Changed,
    }
}

fn is_written(status: TransferStatus, policy: ConflictPolicy, has_conflicts: bool) -> bool {
    match status {
        TransferStatus::New | TransferStatus::Absent => policy != ConflictPolicy::Abort || !has_conflicts,
        TransferStatus::Changed => policy == ConflictPolicy::Overwrite,
        TransferStatus::Same => false,
    }
}

fn error_line(id: &ConfigId, version: &Version) -> Option<u32> {
    match validation::check_version(id, version) {
        Ok(validation_warnings) => {
            let invalid = validation_warnings
                .iter()
                .find(|warning| warning.code.is_content_error())?;
            invalid.arguments.get("line")?.parse().ok()
        }
        Err(error) => Some(error.into_problem().errors.first().map_or(1, |error| error.line)),
    }
}

fn check_unchanged(id: &ConfigId, changed: Revision, planned_at: Option<Revision>) -> ApiResult<()> {
    if planned_at.is_none_or(|revision| changed <= revision) {
        return Ok(());
    }
    let cause = message!(
        TransferOutdated,
        "`{data_id}` was changed after the plan was made; load the plan again",
        data_id = id.display_data_id()
    );
    Err(ApiError::new(ProblemCode::PreconditionFailed, cause))
}

/// Those of `wanted` that do not exist yet. Creating a namespace takes permission on all namespaces.
fn new_namespaces(
    view: &View,
    caller: &Caller,
    mut wanted: BTreeMap<NamespaceId, NamespaceLabel>,
) -> ApiResult<BTreeMap<NamespaceId, NamespaceLabel>> {
    // A namespace outside the caller's scope counts as missing, so that the response does not reveal whether it exists.
    wanted.retain(|id, _| !caller.may_use_namespace(id) || !view.is_permanent_namespace(id));
    if !wanted.is_empty() {
        caller.check_path("*", "/")?;
    }
    Ok(wanted)
}

fn absent_row(config: &Config) -> PlannedConfig {
    PlannedConfig {
        name: config.id.to_name(),
        status: TransferStatus::Absent,
        written: false,
        lines: 0,
        diff: String::new(),
        error_line: None,
        // The deletion ends it, which has a warning of its own.
        has_canary_release: false,
        listeners: None,
    }
}

/// The caller must be allowed to write every configuration, also one that stays. Blocks.
pub(super) fn plan_transfer(
    view: &View,
    caller: &Caller,
    mut input: TransferInput,
    terms: TransferPolicy,
) -> ApiResult<PlannedTransfer> {
    let deadline = Instant::now() + DIFF_TIME;
    let mut seen = BTreeSet::new();
    let mut planned = Vec::new();
    // The undo writes the replaced texts in one command, too.
    let mut replaced_bytes = 0;
    let mut arriving_bytes = 0;
    for incoming in input.configs {
        let id = incoming.id.clone();
        view.check_config(caller, &id, Access::Write)?;
        if !seen.insert(id.clone()) {
            return Err(ApiError::conflict(message!(
                TransferDuplicate,
                "several configurations would get the name `{data_id}` in the group `{group}`",
                data_id = id.display_data_id(),
                group = id.group
            )));
        }
        let present = view.config(&id)?;
        if present.is_generated {
            input.skipped.push(skipped(&id, SkipReason::Generated));
            continue;
        }
        let changed = match incoming.content {
            IncomingContent::Copy { changed, .. } => changed.max(present.changed),
            IncomingContent::File(_) | IncomingContent::DumpRow { .. } => present.changed,
        };
        check_unchanged(&id, changed, terms.planned_at)?;
        let mut version = incoming.content.into_version(present.version());
        if let Some(named) = &input.named {
            set_import_tag(&mut version, Some(&named.tag));
        }
        let before = text_of(present.version());
        replaced_bytes += content_size(present.version());
        arriving_bytes += version.content.len();
        if replaced_bytes.max(arriving_bytes) > MAX_CONFIG_BYTES {
            return Err(too_large());
        }
        let status = status_of(present.version(), &version, caller.role() > Some(Role::Viewer));
        let mut row = PlannedConfig {
            name: id.to_name(),
            status,
            written: false,
            lines: version.content.display().lines().count(),
            diff: String::new(),
            error_line: error_line(&id, &version),
            // The write ends an automatic rollout, which has a warning of its own.
            has_canary_release: present.canary.len() > usize::from(present.staged().is_some()),
            listeners: None,
        };
        if status == TransferStatus::Changed {
            if Instant::now() > deadline {
                return Err(too_large());
            }
            row.diff = unified_diff(&before, &version.content.display(), sees_config_secrets(caller, &id));
        }
        planned.push((row, PlannedWrite::new(&present, Some(version))));
    }
    let absent = input
        .named
        .as_ref()
        .map(|named| named.absent_configs(view, &seen, &input.skipped));
    for config in absent.transpose()?.unwrap_or_default() {
        view.check_config(caller, &config.id, Access::Write)?;
        check_unchanged(&config.id, config.changed, terms.planned_at)?;
        replaced_bytes += content_size(config.version());
        if replaced_bytes > MAX_CONFIG_BYTES {
            return Err(too_large());
        }
        planned.push((absent_row(&config), PlannedWrite::new(&config, None)));
    }
    planned.sort_by(|(one, _), (other, _)| (one.status, &one.name).cmp(&(other.status, &other.name)));

    let has_conflicts = planned.iter().any(|(row, _)| row.status == TransferStatus::Changed);
    let mut decided = PlannedTransfer {
        rows: Vec::new(),
        writes: Vec::new(),
        warnings: Vec::new(),
        new_namespaces: new_namespaces(view, caller, input.namespaces)?,
        skipped: input.skipped,
    };
    for (mut row, write) in planned {
        row.written = is_written(row.status, terms.policy, has_conflicts);
        if row.written {
            decided
                .warnings
                .extend(input.named.as_ref().and_then(|named| named.check_takeover(&write)));
            decided.writes.push(write);
        }
        decided.rows.push(row);
    }
    Ok(decided)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(content: &str, format: &str, tags: &str) -> Version {
        let mut version = Version {
            content: content.into(),
            ..Version::default()
        };
        version.attributes.format = format.to_owned();
        version.attributes.tags = tags.to_owned();
        version
    }

    #[test]
    fn a_file_changes_only_the_attributes_that_it_has() {
        let file = |format: Option<&str>| {
            IncomingContent::File(ArchivedConfig {
                data_id: "a.yml".to_owned(),
                content: "new".into(),
                format: format.map(str::to_owned),
                ..ArchivedConfig::default()
            })
        };
        let present = version("old", "", "core");
        for (format, present, expected) in [
            (None, None, version("new", "yaml", "")),
            (None, Some(&present), version("new", "", "core")),
            (Some("text"), Some(&present), version("new", "", "core")),
            (Some("yaml"), Some(&present), version("new", "yaml", "core")),
            (Some("text"), None, version("new", "text", "")),
            (Some(UNSET_FORMAT), Some(&present), version("new", "", "core")),
            (Some(UNSET_FORMAT), None, version("new", "yaml", "")),
            (Some("json"), Some(&present), version("new", "json", "core")),
        ] {
            assert_eq!(file(format).into_version(present), expected);
        }
    }

    #[test]
    fn a_viewer_cannot_try_secrets() {
        let present = version("password: right\n", "", "");
        let guess = version("password: wrong\n", "", "");
        assert_eq!(status_of(Some(&present), &guess, true), TransferStatus::Changed);
        assert_eq!(status_of(Some(&present), &guess, false), TransferStatus::Same);
    }
}
