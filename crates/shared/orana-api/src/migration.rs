//! The migration from a running Nacos server.

use orana_core::{NamespaceId, Secret, Timestamp};
use serde::{Deserialize, Serialize};

/// How Orana reaches Nacos.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NacosSource {
    /// Every node, as `HOST:PORT` or `https://HOST:PORT`. The address of a load balancer does not work.
    pub nodes: Vec<String>,
    /// An administrator of Nacos.
    pub username: Option<String>,
    /// The password of that user.
    #[serde(default, serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub password: Option<Secret>,
    /// The setting `token.secret.key` of Nacos. It is required if Nacos authenticates its clients.
    #[serde(default, serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub token_key: Option<Secret>,
    /// Accepts a `token_key` that Nacos has published as a default.
    #[serde(default)]
    pub allow_published_key: bool,
    /// The certificates that sign those of the nodes, as PEM. Those of the system if absent.
    pub ca: Option<String>,
    /// Namespaces that applications use but that were never created, which Nacos does not list.
    #[serde(default)]
    pub namespaces: Vec<NamespaceId>,
}

/// Reads what a migration would move, and changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CheckMigration {
    /// The source of the current migration if absent.
    pub source: Option<NacosSource>,
}
endpoint!(CheckMigration => MigrationCheck, POST "/v1/migration/check", Json);

/// What Nacos has.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MigrationCheck {
    /// The release of Nacos.
    pub version: String,
    /// With `public`.
    pub namespaces: Vec<NamespaceId>,
    /// With Dubbo's rules, mappings and metadata.
    pub config_count: usize,
    /// With those that have no instance.
    pub service_count: usize,
    /// Ephemeral and persistent ones.
    pub instance_count: usize,
    /// The users that Orana can import.
    pub user_count: usize,
    /// The gRPC connections of clients; `null` if this release cannot list and reset them.
    pub connection_count: Option<usize>,
    /// What will not move, or needs a change first.
    pub warnings: Vec<String>,
    /// The instances in Nacos that this cluster has registered there.
    pub copies: Vec<String>,
}

/// Checks Nacos, and starts to mirror it. Nothing is written to Nacos.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StartMigration {
    /// During a migration, it replaces the addresses and credentials.
    pub source: NacosSource,
}
endpoint!(StartMigration => MigrationCheck, POST "/v1/migration", Json);

/// How far a migration has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum MigrationStage {
    /// Orana copies from Nacos, and writes nothing to it.
    OneWay,
    /// Orana also registers its instances in Nacos, and forwards config writes.
    TwoWay,
    /// Orana is the writer, and no longer reads Nacos.
    Finished,
}
display_as_name!(MigrationStage);

/// What an operator asks the leader to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum MigrationStep {
    /// Lets Orana write to Nacos.
    TwoWay,
    /// Resets connections to Nacos in batches, until `percent` of all connections are to Orana.
    Move,
    /// Sends all clients back to Nacos, and returns to the stage `one_way`.
    Rollback,
    /// Makes Orana the writer.
    Finish,
    /// Removes Orana's instances from Nacos and the mirrored ones from Orana, and forgets the credentials.
    Cleanup,
}
display_as_name!(MigrationStep);

/// Starts a step. It replaces one that is running. `GET /v1/migration` shows its outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AdvanceMigration {
    /// The step.
    pub step: MigrationStep,
    /// For `move`: from 0 to 100.
    #[serde(default)]
    pub percent: u8,
    /// For `move`: the address that clients use, as `HOST:PORT` or `https://HOST:PORT`. Some clients, such as Go's, obey only
    /// a reset that names one.
    pub address: Option<String>,
    /// Goes on although the sides differ, clients are left behind, or Nacos does not respond.
    #[serde(default)]
    pub force: bool,
}
endpoint!(AdvanceMigration => crate::Written, POST "/v1/migration/steps", Json);

/// Shows the migration, and compares both sides.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetMigration {}
endpoint!(GetMigration => MigrationStatus, GET "/v1/migration", Query);

/// The migration. It never contains a secret.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MigrationStatus {
    /// `null` if there is no migration.
    pub stage: Option<MigrationStage>,
    /// The nodes of Nacos.
    pub nodes: Vec<String>,
    /// The step that the leader is working on.
    pub running: Option<AdvanceMigration>,
    /// Why the latest step has stopped.
    pub stopped: Option<String>,
    /// Why the mirror does not work now.
    pub error: Option<String>,
    /// `null` until the leader has read everything once, and while there is an `error`.
    pub comparison: Option<MigrationComparison>,
}

/// Whether clients get the same from both sides, and which side they are on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MigrationComparison {
    /// Whether Nacos pushes its changes. If not, Orana polls.
    pub is_subscribed: bool,
    /// The compared services.
    pub service_count: usize,
    /// The compared configs.
    pub config_count: usize,
    /// The ephemeral instances whose clients have registered them in Nacos.
    pub instances_on_nacos: usize,
    /// The ephemeral instances that Nacos clients have registered in Orana.
    pub instances_on_orana: usize,
    /// The gRPC connections by application; `null` if Nacos does not list them.
    pub connections: Option<Vec<ApplicationConnections>>,
    /// The number of differences that have lasted for ten seconds.
    pub difference_count: usize,
    /// The first 100 of them.
    pub differences: Vec<MigrationDifference>,
}

/// Where the connections of one application are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationConnections {
    /// The name that its clients report.
    pub application: String,
    /// The connections to Nacos.
    pub on_nacos: usize,
    /// The connections to Orana.
    pub on_orana: usize,
}

/// Something that a client would notice when it changes sides.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MigrationDifference {
    /// `service`, `config` or `user`, followed by its name.
    pub subject: String,
    /// What differs.
    pub detail: String,
    /// When the leader first saw it, in milliseconds since the Unix epoch.
    pub since: Timestamp,
}
