//! The history of a configuration, and how the API shows names and versions.

use std::borrow::Cow;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::ChangeResult;
use orana_api::configs::{
    CanaryEvent, CanaryEventKind, ConfigAttributes, ConfigName, ConfigSummary, ConfigVersion, DiffVersions, GetVersion,
    ListVersions, RestoreVersion, VersionDiff, VersionList, VersionReversal, VersionSummary,
};
use orana_api::{ContentBytes, TextList, message};
use orana_catalog::{
    Access, Audience, CanaryChange, CatalogError, Config, ConfigId, HistoryEntry, Version, View, text_of,
};
use orana_core::Revision;
use orana_core::audit::AuditEvent;
use orana_kernel::Blocking;
use orana_kernel::audit::unless_empty;
use orana_kernel::masking::{mask_content, mask_text, sees_config_secrets};
use orana_transport::{ApiError, ApiResult};

use crate::changed_lines::ChangedLines;
use crate::editing::Precondition;
use crate::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use crate::{Configs, canary};

/// The format of a text whose author has named none, as in Nacos.
const DEFAULT_FORMAT: &str = "text";
/// How much live content one request compares with canary content. Each event compares the whole live version
/// again, so hundreds of small canaries of one large config would otherwise occupy a thread for minutes.
const MAX_CANARY_COMPARISON_BYTES: usize = 16 << 20;

pub(crate) fn etag(changed: Revision) -> String {
    format!("\"{changed}\"")
}

/// The content for a response. Empty for a config that does not exist.
pub(crate) fn visible_content(version: Option<&Version>, sees_secrets: bool) -> ContentBytes {
    version
        .map(|version| mask_content(&version.content, sees_secrets))
        .unwrap_or_default()
}

/// In bytes; 0 for a config that does not exist.
pub(crate) fn content_size(version: Option<&Version>) -> usize {
    version.map_or(0, |version| version.content.len())
}

/// The content of a rule that the server is about to edit as text. Empty for a rule that does not exist.
pub(crate) fn editable_text<'v>(id: &ConfigId, version: Option<&'v Version>) -> ApiResult<&'v str> {
    let content = version.map_or(Some(""), |version| version.content.as_utf8());
    content.ok_or_else(|| {
        ApiError::conflict(message!(
            RuleNotUtf8,
            "cannot change `{data_id}` automatically, because it is not valid UTF-8; use `orana rule edit`",
            data_id = id.display_data_id()
        ))
    })
}

pub(crate) fn unified_diff(before: &str, after: &str, sees_secrets: bool) -> String {
    let [before, after] = [before, after].map(|content| mask_text(content, sees_secrets));
    orana_diff::unified_diff(&before, &after)
}

pub(crate) fn describe_attributes(attributes: &orana_catalog::ConfigAttributes) -> ConfigAttributes {
    ConfigAttributes {
        format: unless_empty(&attributes.format).unwrap_or_else(|| DEFAULT_FORMAT.to_owned()),
        description: attributes.description.clone(),
        tags: TextList::split(&attributes.tags).0,
        application: attributes.application.clone(),
    }
}

/// A version does not expose its whole event, which can name configurations that the reader may not see.
fn reversal_of(event: &AuditEvent) -> Option<VersionReversal> {
    match event {
        AuditEvent::ConfigRestored(_) => Some(VersionReversal::Restore),
        AuditEvent::ConfigRolledBack(_) | AuditEvent::ChangeUndone(_) | AuditEvent::ChangeReverted(_) => {
            Some(VersionReversal::Rollback)
        }
        _ => None,
    }
}

fn describe_entry(entry: &HistoryEntry) -> VersionSummary {
    let audit = entry.audit.as_ref();
    VersionSummary {
        version: Some(entry.number),
        at: Some(entry.at),
        bytes: Some(content_size(entry.version.as_ref())),
        attributes: entry
            .version
            .as_ref()
            .map(|version| describe_attributes(&version.attributes))
            .unwrap_or_default(),
        id: audit.map(|audit| audit.zxid.to_string()),
        action: audit.map(|audit| audit.note.event.action().to_owned()),
        reversal: audit.and_then(|audit| reversal_of(&audit.note.event)),
        user: audit.and_then(|audit| unless_empty(&audit.user)),
        protocol: audit.and_then(|audit| unless_empty(&audit.protocol)),
        client: audit.and_then(|audit| unless_empty(&audit.address)),
        reason: audit.and_then(|audit| unless_empty(&audit.note.reason)),
        change: None,
        changed_values: Vec::new(),
    }
}

/// The present version, with its number and author if the history has them.
pub(crate) fn describe_current(view: &View, config: &Config) -> Result<VersionSummary, CatalogError> {
    Ok(describe_with_change(config, view.latest_change(&config.id)?))
}

/// `latest` is the newest entry of the history of `config`.
pub(crate) fn describe_with_change(config: &Config, latest: Option<HistoryEntry>) -> VersionSummary {
    let mut summary = latest.as_ref().map(describe_entry).unwrap_or_default();
    if let Some(current) = &config.current {
        summary.at = summary.at.or(Some(current.modified_at));
        summary.bytes = Some(current.version.content.len());
        summary.attributes = describe_attributes(&current.version.attributes);
    }
    summary
}

/// A row of a list. A record that cannot be read must not hide the other rows, so its row reports it.
pub(crate) fn summarize_config(view: &View, id: &ConfigId) -> ConfigSummary {
    let mut current = VersionSummary::default();
    let config = view.config(id);
    let canary_since = config.as_ref().ok().and_then(canary::open_since);
    match config.and_then(|config| describe_current(view, &config)) {
        Ok(summary) => current = summary,
        Err(corrupt) => current.attributes.description = corrupt.to_string(),
    }
    if view.records().is_protected(id) {
        current.attributes = ConfigAttributes::default();
    }
    ConfigSummary {
        name: id.to_name(),
        current,
        canary_since,
    }
}

/// Version 0 of a configuration that was new is empty.
fn find_version<'h>(history: &'h [HistoryEntry], id: &ConfigId, number: u64) -> ApiResult<Option<&'h HistoryEntry>> {
    match history.iter().find(|entry| entry.number == number) {
        None if number > 0 => Err(ApiError::not_found(message!(
            UnknownVersion,
            "version {number} of `{data_id}` is not kept",
            number = number,
            data_id = id.display_data_id()
        ))),
        entry => Ok(entry),
    }
}

fn text_of_entry(entry: Option<&HistoryEntry>) -> Cow<'_, str> {
    text_of(entry.and_then(|entry| entry.version.as_ref()))
}

/// `None` if the previous version is no longer kept.
fn summarize_change(history: &[HistoryEntry], id: &ConfigId, number: u64) -> Option<ChangedLines> {
    let before = find_version(history, id, number.checked_sub(1)?).ok()?;
    let after = find_version(history, id, number).ok()?;
    let mut lines = ChangedLines::default();
    lines.add(id, &text_of_entry(before), &text_of_entry(after));
    Some(lines)
}

fn describe_canary_change(history: &[HistoryEntry], id: &ConfigId, change: CanaryChange) -> CanaryEvent {
    let has_new_content = matches!(change.kind, CanaryEventKind::Started | CanaryEventKind::Updated);
    let live = history.iter().find(|entry| entry.zxid < change.zxid);
    let mut lines = ChangedLines::default();
    if has_new_content && let Some(live) = live {
        lines.add(id, &text_of(live.version.as_ref()), &change.version.content.display());
    }
    let (addresses, label) = match change.audience {
        Audience::Addresses(addresses) => (addresses, None),
        Audience::Label(label) => (Vec::new(), Some(label)),
        Audience::Stage(stage) => (canary::stage_addresses(&stage), None),
        Audience::Tag(_) => (Vec::new(), None),
    };
    let audit = change.audit.as_ref();
    CanaryEvent {
        kind: change.kind,
        revision: change.zxid,
        at: change.at,
        addresses,
        label,
        user: audit.and_then(|audit| unless_empty(&audit.user)),
        client: audit.and_then(|audit| unless_empty(&audit.address)),
        reason: audit.and_then(|audit| unless_empty(&audit.note.reason)),
        change: lines.summary(),
        changed_values: lines.values(),
    }
}

/// Lists every change, but summarizes only the newest ones if the config is large.
fn describe_canary_changes(history: &[HistoryEntry], id: &ConfigId, changes: Vec<CanaryChange>) -> Vec<CanaryEvent> {
    let largest = history.iter().map(|entry| content_size(entry.version.as_ref())).max();
    let max_summaries = MAX_CANARY_COMPARISON_BYTES / largest.unwrap_or_default().max(1);
    let mut events = Vec::new();
    for change in changes {
        let compared = if events.len() < max_summaries { history } else { &[] };
        events.push(describe_canary_change(compared, id, change));
    }
    events
}

impl Configs {
    /// Lists the history of a configuration.
    pub async fn list_versions(self: &Arc<Self>, caller: &Caller, request: ListVersions) -> ApiResult<VersionList> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        self.run_job(caller, move |this, _| {
            let history = view.history(&id)?;
            let canary_changes = view.canary_history(&id)?;
            drop(view);
            let mut selected = this.kernel.pages(&request).describing(&history, describe_entry)?;
            for row in &mut selected.rows {
                if let Some(lines) = row.version.and_then(|number| summarize_change(&history, &id, number)) {
                    row.change = lines.summary();
                    row.changed_values = lines.values();
                }
            }
            Ok(VersionList {
                page: selected.page,
                versions: selected.rows,
                canary_events: describe_canary_changes(&history, &id, canary_changes),
            })
        })
        .await
    }

    /// Shows one version of a configuration.
    pub async fn get_version(self: &Arc<Self>, caller: &Caller, request: GetVersion) -> ApiResult<ConfigVersion> {
        let (id, history) = self.read_history(caller, &request.config).await?;
        self.run_job(caller, move |_, caller| {
            let entry = find_version(&history, &id, request.number)?;
            let version = entry.and_then(|entry| entry.version.as_ref());
            Ok(ConfigVersion {
                summary: entry.map(describe_entry).unwrap_or_default(),
                content: visible_content(version, sees_config_secrets(caller, &id)),
            })
        })
        .await
    }

    /// Shows the difference between two versions.
    pub async fn diff_versions(self: &Arc<Self>, caller: &Caller, request: DiffVersions) -> ApiResult<VersionDiff> {
        let (id, history) = self.read_history(caller, &request.config).await?;
        let with = request.with.unwrap_or(request.number.saturating_sub(1));
        self.run_job(caller, move |_, caller| {
            let before = text_of_entry(find_version(&history, &id, with)?);
            let after = text_of_entry(find_version(&history, &id, request.number)?);
            Ok(VersionDiff {
                version: request.number,
                with,
                diff: unified_diff(&before, &after, sees_config_secrets(caller, &id)),
            })
        })
        .await
    }

    /// Publishes an earlier version again, with its attributes.
    pub async fn restore_version(
        self: &Arc<Self>,
        caller: &Caller,
        request: RestoreVersion,
    ) -> ApiResult<ChangeResult> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let history = view.history(&id)?;
        let entry = find_version(&history, &id, request.number)?;
        let Some(version) = entry.and_then(|entry| entry.version.clone()) else {
            let cause = message!(
                VersionWithoutText,
                "version {number} has no content",
                number = request.number
            );
            return Err(ApiError::conflict(cause));
        };
        let config = view.config(&id)?;
        let write = PlannedWrite::new(&config, Some(version));
        if let Some(known) = &request.if_match {
            Precondition::Matches(known).check(&write, caller)?;
        }
        let event = if config.current.is_some() {
            AuditEvent::ConfigRolledBack(id.to_name())
        } else {
            AuditEvent::ConfigRestored(id.to_name())
        };
        let mut change = PlannedChange::new(event, vec![write]);
        change.allows_invalid_rules = true;
        change.end_canary_release(&config);
        let options = ChangeOptions::new(request.dry_run, None, request.reason);
        self.publish(view, caller, change, &options).await
    }

    async fn read_history(&self, caller: &Caller, path: &ConfigName) -> ApiResult<(ConfigId, Vec<HistoryEntry>)> {
        let (view, id) = self.open_config(caller, path, Access::Read).await?;
        let history = view.history(&id)?;
        Ok((id, history))
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{NamespaceId, Timestamp};

    use super::*;

    #[test]
    fn only_the_newest_canary_events_of_a_large_config_are_summarized() {
        let version = |content: &str| Version {
            content: content.into(),
            ..Version::default()
        };
        let entry = |zxid: i64, content: &str| HistoryEntry {
            number: zxid.unsigned_abs(),
            zxid: Revision(zxid),
            at: Timestamp::UNIX_EPOCH,
            version: Some(version(content)),
            audit: None,
        };
        let history = [entry(2, "a: 1"), entry(1, &"x".repeat(MAX_CANARY_COMPARISON_BYTES / 2))];
        let changes = [5, 4, 3].map(|zxid| CanaryChange {
            kind: CanaryEventKind::Updated,
            zxid: Revision(zxid),
            at: Timestamp::UNIX_EPOCH,
            audience: Audience::Label("zone=a".into()),
            version: version("a: 2"),
            audit: None,
        });
        let id = ConfigId::new(&NamespaceId::public(), "G", "a.yaml").unwrap();
        let events = describe_canary_changes(&history, &id, changes.into());
        let summarized: Vec<bool> = events.iter().map(|event| event.change.is_some()).collect();
        assert_eq!(summarized, [true, true, false]);
    }
}
