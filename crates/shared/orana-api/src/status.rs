//! The state of one member as one document. New versions add fields but never remove or rename them.

use serde::{Deserialize, Serialize};

/// Shows the state of this member.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetStatus {}
endpoint!(GetStatus => ServerStatus, GET "/v1/status", Query);

/// The state of a member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServerStatus {
    /// Its version of Orana.
    pub version: String,
    /// Its state in Raft: `leader`, `follower`, `candidate`, `learner` or `shutdown`.
    pub role: String,
    /// The Raft term.
    pub term: u64,
    /// Its cluster.
    pub cluster: ClusterStatus,
    /// What it keeps in its memory, because it has lost quorum; absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provisional: Option<ProvisionalChanges>,
    /// The time since its start.
    pub uptime_ms: u64,
    /// The latest command, as ZooKeeper shows it.
    pub zxid: String,
    /// Its log.
    pub index: LogStatus,
    /// The number of leases.
    pub leases: usize,
    /// Leases kept by self-preservation, because many clients missed heartbeats at the same time. Without quorum, also
    /// those that are not renewed at this member.
    pub suspects: usize,
    /// The number of nodes in the tree.
    pub nodes: usize,
    /// The number of nodes that a lease owns.
    pub ephemerals: usize,
    /// Its watches.
    pub watches: WatchStatus,
    /// The connections of the ZooKeeper protocol.
    pub connections: usize,
    /// Its port for ZooKeeper clients; `null` if that is off.
    #[serde(default)]
    pub zookeeper: Option<PortStatus>,
    /// The Dubbo registry port.
    pub dubbo: DubboStatus,
    /// Its memory.
    pub bytes: MemoryStatus,
    /// Its disk.
    pub disk: DiskStatus,
}

/// The cluster of a member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ClusterStatus {
    /// The number of members.
    pub members: usize,
    /// Whether the cluster has quorum. Without quorum, only leased instances can change, and provisionally.
    pub quorum: bool,
    /// What the operator must do, if this member was removed. It serves no clients then.
    pub removed: Option<String>,
    /// Committed log entries that this member has not applied yet.
    pub lag: u64,
}

/// The changes of leased instances that a member without quorum has accepted, or has got from the members that it
/// reaches. They are written to the log when quorum is restored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProvisionalChanges {
    /// The time since the member began to accept them.
    pub duration_ms: u64,
    /// New and changed registrations.
    pub registrations: usize,
    /// Registrations and leases that their clients have removed.
    pub deregistrations: usize,
    /// Whether the other members may have quorum. Clients are sent there first.
    pub others_may_lead: bool,
    /// Whether quorum has been restored, and the member writes the changes to the log.
    pub merging: bool,
}

/// A port for clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PortStatus {
    /// Its number.
    pub port: u16,
    /// Whether it offers TLS.
    pub tls: bool,
}

/// Positions in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LogStatus {
    /// The last entry.
    pub log: u64,
    /// The last applied entry.
    pub applied: u64,
    /// The last entry in a snapshot.
    pub snapshot: u64,
}

/// The watches of a member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WatchStatus {
    /// The number of clients with watches.
    pub observers: usize,
    /// The number of watched paths.
    pub paths: usize,
    /// The number of watches.
    pub watches: usize,
}

/// The Dubbo registry port.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DubboStatus {
    /// Its clients.
    pub connections: usize,
    /// Their registrations.
    pub registrations: u64,
    /// Their subscriptions.
    pub subscriptions: u64,
}

/// Sizes in memory, in bytes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MemoryStatus {
    /// Paths and data.
    pub tree: u64,
    /// Accepted commands that are not applied yet.
    pub outstanding: usize,
}

/// The disk of a member. Sizes are bytes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DiskStatus {
    /// The log.
    pub log: u64,
    /// The snapshot.
    pub snapshot: u64,
    /// All files.
    pub files: Option<u64>,
    /// The free space.
    pub free: Option<u64>,
    /// Whether the free space is below the reserve.
    pub writes_rejected: bool,
    /// Why the disk is failing. The server only serves reads then, and tries again automatically.
    pub failure: Option<String>,
}
