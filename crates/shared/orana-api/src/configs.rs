//! Configs with their versions, canary releases and drafts. A rule is a config that Dubbo reads, usually in the group
//! `dubbo`, so the same requests apply to it.

mod canary;
mod drafts;

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::changes::{ChangeResult, ValueChange};
use crate::rules::RuleClause;
use crate::{ContentBytes, Message, Page, PathField, PathValues, Problem, TimeSpan};

pub use orana_core::audit::ConfigName;

pub use self::canary::{
    CanaryEvent, CanaryEventKind, CanaryRelease, ConfigListener, ListListeners, ListenerCounts, ListenerList,
};
pub use self::drafts::{DeleteDraft, Draft, DraftStatus, GetDraft, PutDraft};

/// The largest content of a configuration, for all protocols.
pub const MAX_CONFIG_BYTES: usize = 10 << 20;

impl PathField for ConfigName {
    fn write(&self, _: &str, values: &mut PathValues) {
        self.namespace.write("namespace", values);
        self.group.write("group", values);
        self.data_id.write("data_id", values);
    }

    fn read(_: &str, values: &PathValues) -> Result<ConfigName, Box<Problem>> {
        Ok(ConfigName {
            namespace: NamespaceId::read("namespace", values)?,
            group: String::read("group", values)?,
            data_id: String::read("data_id", values)?,
        })
    }
}

/// What a version has besides its content.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigAttributes {
    /// Such as `text`, `yaml`, `json` or `properties`; Nacos calls it the type.
    pub format: String,
    /// Empty if it has none.
    pub description: String,
    /// For searches.
    pub tags: Vec<String>,
    /// The application that it belongs to; empty if none is named.
    pub application: String,
}

/// A version of a configuration, without its content. Fields are `null` if the history no longer has them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct VersionSummary {
    /// Its number, from 1.
    pub version: Option<u64>,
    /// When it was written, in milliseconds since the Unix epoch.
    pub at: Option<Timestamp>,
    /// The size of its content; 0 for a deletion.
    pub bytes: Option<usize>,
    /// Its attributes.
    #[serde(flatten)]
    pub attributes: ConfigAttributes,
    /// The id of the change that has written it.
    pub id: Option<String>,
    /// The action of that change, such as `write` or `undo`.
    pub action: Option<String>,
    /// How that change brought back earlier content; `null` if it wrote new content.
    pub reversal: Option<VersionReversal>,
    /// Its author.
    pub user: Option<String>,
    /// The protocol of the author.
    pub protocol: Option<String>,
    /// The address of the author.
    pub client: Option<String>,
    /// The reason that the author has given.
    pub reason: Option<String>,
    /// The changed values, as `OLD -> NEW` with masked secrets. Only the list of versions has them.
    pub change: Option<String>,
    /// The same values as in `change`, with structured fields.
    #[serde(default)]
    pub changed_values: Vec<ValueChange>,
}

/// How a version brought back earlier content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum VersionReversal {
    /// A deleted configuration was restored.
    Restore,
    /// The configuration was rolled back, or a change was undone.
    Rollback,
}

/// A configuration with its current version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigSummary {
    /// Its name.
    #[serde(flatten)]
    pub name: ConfigName,
    /// Its current version.
    #[serde(flatten)]
    pub current: VersionSummary,
    /// The start of its active canary release, in milliseconds since the Unix epoch.
    pub canary_since: Option<Timestamp>,
}

list_request! {
    /// Lists the configurations that are not rules. `q` also searches their contents.
    pub struct ListConfigs {
        /// Only this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
        /// Only this group. Without it, the mappings and metadata that Dubbo writes automatically are skipped.
        pub group: Option<String>,
        /// Only this format, such as `yaml`.
        #[serde(rename = "type")]
        pub config_type: Option<String>,
        /// Only those of this application.
        pub application: Option<String>,
        /// Only those with this tag.
        pub tag: Option<String>,
        /// Lists the deleted configurations and rules that can be restored instead.
        pub deleted: Option<bool>,
        /// Adds `details` to a page of at most 200 rows.
        pub details: Option<bool>,
    }
}
endpoint!(ListConfigs => ConfigList, GET "/v1/configs", Query);

/// A page of configurations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub configs: Vec<ConfigSummary>,
    /// False if the search timed out before it covered all configurations.
    pub complete: bool,
    /// Only if the request asks for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<ConfigListDetails>,
}

/// The values that the filters of a list can have, and what is going on with its rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigListDetails {
    /// The groups in the namespace, whatever the other filters are.
    pub groups: Vec<String>,
    /// Likewise, the formats.
    pub types: Vec<String>,
    /// Likewise, the applications.
    pub applications: Vec<String>,
    /// Likewise, the tags.
    pub tags: Vec<String>,
    /// The number of deleted configurations that can be restored.
    pub deleted: usize,
    /// The number of active canary releases.
    pub canary_releases: usize,
    /// One for each row, in the same order.
    pub activity: Vec<ConfigActivity>,
}

/// Who listens to and edits a configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigActivity {
    /// Its listeners.
    pub listeners: ListenerCounts,
    /// Whether the client has a draft of it.
    pub has_draft: bool,
}

/// Whether a rule has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RuleState {
    /// Registered processes read it.
    Active,
    /// It says `enabled: false`.
    Disabled,
    /// No registered service or application has its name.
    NoMatch,
    /// Its content has an error.
    Invalid,
    /// It is stored outside the group where Dubbo looks.
    Misplaced,
}
display_as_name!(RuleState);

/// A rule with its state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleSummary {
    /// The configuration.
    #[serde(flatten)]
    pub config: ConfigSummary,
    /// The suffix of its data ID, such as `configurators` or `tag-router`.
    pub kind: String,
    /// The application, or `INTERFACE:VERSION:GROUP`.
    pub subject: String,
    /// Whether it has an effect.
    pub state: RuleState,
    /// The number of services that it concerns.
    pub services: usize,
    /// What it says; at most 50 clauses. Only the list of rules has them.
    #[serde(default)]
    pub clauses: Vec<RuleClause>,
}

list_request! {
    /// Lists the rules.
    pub struct ListRules {
        /// Only this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
        /// Only the rules that concern this service.
        pub service: Option<String>,
        /// Only the rules that concern the services of this application.
        pub application: Option<String>,
    }
}
endpoint!(ListRules => RuleList, GET "/v1/rules", Query);

/// A page of rules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub rules: Vec<RuleSummary>,
}

/// Shows a configuration with its listeners.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetConfig {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
}
endpoint!(GetConfig => Config, GET "/v1/configs/{namespace}/{group}/{data_id}", Query, path(config));

/// A configuration with its content.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Config {
    /// Its name and its current version.
    #[serde(flatten)]
    pub summary: ConfigSummary,
    /// Its content. Viewers see no secrets.
    pub content: ContentBytes,
    /// The content as viewers see it, if it differs from `content`.
    pub masked_content: Option<ContentBytes>,
    /// The syntax that is checked: its format, or else the suffix of its data ID. That of a rule is `yaml`.
    #[serde(default)]
    pub syntax: String,
    /// The value for `If-Match`.
    pub etag: String,
    /// The number of the command that has written it.
    pub revision: Revision,
    /// Syntax errors and warnings.
    pub warnings: Vec<String>,
    /// The same with codes and arguments.
    #[serde(default)]
    pub validation_warnings: Vec<Message>,
    /// The clients of all members that listen to it.
    pub listeners: Vec<ConfigListener>,
    /// The state of its latest staged rollout.
    #[serde(default)]
    pub rollout: Option<crate::rollouts::RolloutState>,
    /// Its active canary release.
    pub canary: Option<CanaryRelease>,
    /// The clients that get the content of a canary release by address.
    pub canary_addresses: Option<Vec<String>>,
    /// The content of the canary release.
    pub canary_content: Option<String>,
}

/// Checks and writes a configuration. Absent attributes stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PutConfig {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The new content: at most 10 MiB, in any encoding.
    #[serde(skip)]
    pub content: ContentBytes,
    /// Such as `text`, `yaml`, `json` or `properties`.
    pub format: Option<String>,
    /// For people.
    pub description: Option<String>,
    /// Tags, with commas between them.
    pub tags: Option<String>,
    /// The application that it belongs to.
    pub application: Option<String>,
    /// The `etag` of the content that this one replaces, or `*` for any.
    pub if_match: Option<String>,
    /// `*` if the configuration must be new.
    pub if_none_match: Option<String>,
    /// Publishes a Dubbo rule even if it is invalid, and reports the error as a warning. Other configs never need this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// The server undoes the change after this time.
    pub revert_after: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    PutConfig => WrittenConfig, PUT "/v1/configs/{namespace}/{group}/{data_id}", Text,
    path(config), text(content), dry_run(dry_run)
);

/// The result of a write of one configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WrittenConfig {
    /// The change.
    #[serde(flatten)]
    pub change: ChangeResult,
    /// The value for the next `If-Match`.
    pub etag: String,
    /// Whether the configuration is new.
    pub created: bool,
}

/// Deletes a configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteConfig {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The `etag` that it must have.
    pub if_match: Option<String>,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// The server undoes the change after this time.
    pub revert_after: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    DeleteConfig => ChangeResult, DELETE "/v1/configs/{namespace}/{group}/{data_id}", Query,
    path(config), dry_run(dry_run)
);

/// Deletes several configurations of one namespace as one change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteConfigs {
    /// Their namespace.
    pub namespace: NamespaceId,
    /// From 1 to 1,000 names, as `GROUP/DATA_ID`.
    #[serde(default)]
    pub configs: Vec<String>,
    /// In place of `configs`, selects the Dubbo metadata revisions that no instance uses and that were published at least
    /// this long ago. Each application keeps its newest one. Repeat the request until it deletes nothing.
    pub unused_revisions_older_than: Option<TimeSpan>,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(DeleteConfigs => ChangeResult, POST "/v1/configs/delete", Json, dry_run(dry_run));

/// Publishes an earlier version again, with its attributes. This also restores a deleted configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RestoreVersion {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The version.
    #[serde(skip)]
    pub number: u64,
    /// The `etag` that the configuration must have.
    pub if_match: Option<String>,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    RestoreVersion => ChangeResult,
    POST "/v1/configs/{namespace}/{group}/{data_id}/versions/{number}/restore",
    Json, path(config, number), dry_run(dry_run)
);

list_request! {
    /// Lists the history of a configuration, the newest version first.
    pub struct ListVersions {
        /// The configuration.
        #[serde(skip)]
        pub config: ConfigName,
    }
}
endpoint!(
    ListVersions => VersionList, GET "/v1/configs/{namespace}/{group}/{data_id}/versions",
    Query, path(config)
);

/// A page of versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct VersionList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub versions: Vec<VersionSummary>,
    /// All retained changes of canary releases, newest first. They are not versions, and are not paged.
    #[serde(default)]
    pub canary_events: Vec<CanaryEvent>,
}

/// Shows one version of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetVersion {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The version.
    #[serde(skip)]
    pub number: u64,
}
endpoint!(
    GetVersion => ConfigVersion,
    GET "/v1/configs/{namespace}/{group}/{data_id}/versions/{number}", Query,
    path(config, number)
);

/// A version with its content.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigVersion {
    /// Its number, author and attributes.
    #[serde(flatten)]
    pub summary: VersionSummary,
    /// Its content; empty for a deletion. Viewers see no secrets.
    pub content: ContentBytes,
}

/// Shows the difference between two versions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DiffVersions {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The new version.
    #[serde(skip)]
    pub number: u64,
    /// The old version; the previous one if absent.
    pub with: Option<u64>,
}
endpoint!(
    DiffVersions => VersionDiff,
    GET "/v1/configs/{namespace}/{group}/{data_id}/versions/{number}/diff", Query,
    path(config, number)
);

/// The difference between two versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct VersionDiff {
    /// The new version.
    pub version: u64,
    /// The old version.
    pub with: u64,
    /// In the unified format.
    pub diff: String,
}
