//! Moves many configurations at once: import, export, clone, and the comparison of two namespaces.
//!
//! Files have the layout of Nacos' ZIP file: `GROUP/DATA_ID` for each text, and `.metadata.yml` for types, applications
//! and descriptions. One transfer has at most 5,000 configurations and 10 MiB of text. Rules are among them.

use std::collections::BTreeMap;

use orana_core::{NamespaceId, Revision};
use serde::{Deserialize, Serialize};

use crate::changes::ChangeResult;
use crate::configs::ConfigName;

/// The largest body of an import, in bytes. JSON and Base64 make contents larger.
pub const MAX_IMPORT_BYTES: usize = 24 << 20;
/// The largest ZIP file or SQL dump, in bytes.
pub const MAX_IMPORT_FILE_BYTES: usize = 16 << 20;

/// A file of an import or an export.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TransferFile {
    /// `GROUP/DATA_ID`, or `.metadata.yml`.
    pub path: String,
    /// Its content.
    pub content: crate::ContentBytes,
}

/// What happens if a configuration exists with different content or other attributes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ConflictPolicy {
    /// Nothing at all is written.
    #[default]
    Abort,
    /// It stays as it is. The new ones are created.
    Skip,
    /// It gets a new version.
    Overwrite,
}
display_as_name!(ConflictPolicy);

/// Writes the configurations of a ZIP file, a SQL dump or a directory as one change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ImportConfigs {
    /// The namespace that gets them.
    pub namespace: NamespaceId,
    /// Imports every namespace of a SQL dump, and creates the missing ones; `namespace` must then be `public`. Otherwise
    /// only `namespace` is written: it gets its own configs from the dump, or those of the dump's only namespace.
    #[serde(default)]
    pub all_namespaces: bool,
    /// A ZIP file exported by Nacos, or a SQL dump of its database, in Base64. Send either this or `files`.
    pub archive: Option<String>,
    /// The files of a directory.
    #[serde(default)]
    pub files: Vec<TransferFile>,
    /// Names the source, such as a Git repository, with up to 64 letters, digits and `-_./`. Each config that the import
    /// writes gets the tag `import:NAME`, in place of that of another import.
    pub name: Option<String>,
    /// Also deletes the configs in `namespace` that have this tag and are absent now. An empty import is refused.
    #[serde(default)]
    pub prune: bool,
    /// `abort` if absent.
    #[serde(default)]
    pub policy: ConflictPolicy,
    /// The `revision` of a dry run. Nothing is written if one of the configurations has changed since.
    pub planned_at: Option<Revision>,
    /// Only shows the plan.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ImportConfigs => TransferPlan, POST "/v1/transfers/import", Json, dry_run(dry_run));

/// Copies configurations with their attributes as one change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CloneConfigs {
    /// The namespace that has them.
    pub namespace: NamespaceId,
    /// Only this group.
    pub group: Option<String>,
    /// Only these, each as `GROUP/DATA_ID`.
    #[serde(default)]
    pub configs: Vec<String>,
    /// The namespace that gets the copies.
    pub to: NamespaceId,
    /// The group of all copies. Each keeps its group if absent.
    pub to_group: Option<String>,
    /// Other names for single copies, from `GROUP/DATA_ID` to `GROUP/DATA_ID`.
    #[serde(default)]
    pub renames: BTreeMap<String, String>,
    /// `abort` if absent.
    #[serde(default)]
    pub policy: ConflictPolicy,
    /// The `revision` of a dry run. Nothing is written if one of the configurations has changed since.
    pub planned_at: Option<Revision>,
    /// Only shows the plan.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(CloneConfigs => TransferPlan, POST "/v1/transfers/clone", Json, dry_run(dry_run));

/// What an import or a clone does, or has done.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TransferPlan {
    /// The change, with the id for its undo.
    #[serde(flatten)]
    pub change: ChangeResult,
    /// The new configurations, then the changed ones, then the others.
    pub configs: Vec<PlannedConfig>,
    /// The IDs of the namespaces that the import of a SQL dump creates. An undo does not delete them.
    pub new_namespaces: Vec<NamespaceId>,
    /// What is not transferred, whatever the policy is.
    pub skipped: Vec<SkippedFile>,
}

impl TransferPlan {
    /// The number of configurations with this status.
    pub fn count(&self, status: TransferStatus) -> usize {
        self.configs.iter().filter(|config| config.status == status).count()
    }
}

/// How an arriving configuration relates to the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum TransferStatus {
    /// There is none.
    New,
    /// Content or attributes differ.
    Changed,
    /// An earlier import of the same name wrote it, and this one prunes it.
    Absent,
    /// Nothing differs.
    Same,
}
display_as_name!(TransferStatus);

/// One configuration of a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PlannedConfig {
    /// Its name in the target.
    #[serde(flatten)]
    pub name: ConfigName,
    /// How it relates to the current one.
    pub status: TransferStatus,
    /// Whether the policy lets it be written.
    pub written: bool,
    /// The number of lines of the arriving content.
    pub lines: usize,
    /// Of a changed one: the difference in the unified format. Empty if only attributes differ.
    pub diff: String,
    /// The line of the first syntax error. Such content is transferred as it is.
    pub error_line: Option<u32>,
    /// Whether the target has a canary release, whose clients keep its content.
    pub has_canary_release: bool,
    /// The number of clients that listen to it. A dry run counts them for the first 200 new and changed ones.
    pub listeners: Option<usize>,
}

/// Why a file or a configuration is not transferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SkipReason {
    /// Its name is not `GROUP/DATA_ID`, or cannot be the name of a file.
    Name,
    /// It is a hidden binary file, such as `.DS_Store`.
    Binary,
    /// It has no content.
    Empty,
    /// `.metadata.yml` names it, but there is no such file.
    Missing,
    /// A ZooKeeper ACL protects it.
    Protected,
    /// Dubbo applications write it automatically.
    Generated,
    /// A SQL dump has it with different content under the empty tenant and under `public`. The latter is imported.
    Superseded,
}
display_as_name!(SkipReason);

/// A file or a configuration that is not transferred.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SkippedFile {
    /// Usually `GROUP/DATA_ID`.
    pub path: String,
    /// Why.
    pub reason: SkipReason,
}

/// Reads configurations as files. Only operators may, because a file with masked secrets would destroy them in its
/// import.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ExportConfigs {
    /// The namespace that has them.
    pub namespace: NamespaceId,
    /// Only this group.
    pub group: Option<String>,
    /// Only these, each as `GROUP/DATA_ID`.
    #[serde(default)]
    pub configs: Vec<String>,
    /// Responds with `archive` instead of `files`.
    #[serde(default)]
    pub zip: bool,
    /// Responds with the names only. Viewers may ask for that.
    #[serde(default)]
    pub dry_run: bool,
}
endpoint!(ExportConfigs => ExportedConfigs, POST "/v1/transfers/export", Json, dry_run(dry_run));

/// The result of an export.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ExportedConfigs {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The configurations that it has, each as `GROUP/DATA_ID`.
    pub configs: Vec<String>,
    /// The files of a directory.
    pub files: Vec<TransferFile>,
    /// The ZIP file, in Base64.
    pub archive: Option<String>,
    /// What it does not have.
    pub skipped: Vec<SkippedFile>,
}

/// Compares the contents of two namespaces.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CompareNamespaces {
    /// The first namespace.
    pub namespace: NamespaceId,
    /// The second namespace.
    pub with: NamespaceId,
    /// Only this group.
    pub group: Option<String>,
    /// Only this configuration, as `GROUP/DATA_ID`.
    pub config: Option<String>,
}
endpoint!(CompareNamespaces => NamespaceComparison, GET "/v1/transfers/compare", Query);

/// The configurations of two namespaces.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NamespaceComparison {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Sorted by `state`, then by name.
    pub configs: Vec<ComparedConfig>,
}

/// Where a configuration is, and whether its contents are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ComparisonState {
    /// The contents differ.
    Different,
    /// Only the first namespace has it.
    OnlyFirst,
    /// Only the second namespace has it.
    OnlySecond,
    /// The contents are equal.
    Same,
}
display_as_name!(ComparisonState);

/// One row of a comparison.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ComparedConfig {
    /// Its group.
    pub group: String,
    /// Its key.
    pub data_id: String,
    /// The result.
    pub state: ComparisonState,
    /// From the first content to the second one, in the unified format. Viewers see no secrets. `null` unless the
    /// contents differ, or if the request had no time for it; ask for this `config` alone then.
    pub diff: Option<String>,
}
