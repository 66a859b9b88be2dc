//! The JSON documents with which `orana import` copies live registrations, counters, versions and times to a server.

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Copies registrations, and removes earlier copies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CopyRequest {
    /// The path of the lease that owns the copies, as in [`GrantedLease`](crate::instances::GrantedLease).
    pub lease: String,
    /// Registrations in the other registry.
    pub copies: Vec<RegistrationCopy>,
    /// Earlier copies whose originals exist no longer.
    pub removed: Vec<RegistrationCopy>,
}

/// A registration in another registry, as its clients see it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "from", deny_unknown_fields)]
pub enum RegistrationCopy {
    /// An ephemeral node.
    #[serde(rename = "zookeeper")]
    ZooKeeper {
        /// Its path.
        path: String,
        /// Its data.
        data: String,
    },
    /// An ephemeral instance.
    #[serde(rename = "nacos")]
    Nacos {
        /// The id of its namespace; empty for `public`.
        namespace: String,
        /// `GROUP@@SERVICE`.
        service: String,
        /// The JSON object in the list of the service.
        instance: Value,
    },
    /// An instance.
    #[serde(rename = "eureka")]
    Eureka {
        /// The body of its registration.
        registration: String,
        /// Its application and its id.
        name: String,
    },
}

impl RegistrationCopy {
    /// Names the registration in messages.
    pub fn name(&self) -> String {
        match self {
            RegistrationCopy::ZooKeeper { path, .. } => path.clone(),
            RegistrationCopy::Eureka { name, .. } => name.clone(),
            RegistrationCopy::Nacos { service, instance, .. } => {
                let ip = instance.get("ip").and_then(Value::as_str).unwrap_or_default();
                let port = instance.get("port").and_then(Value::as_u64).unwrap_or_default();
                format!("{service} at {ip}:{port}")
            }
        }
    }
}

/// The response to a [`CopyRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CopyResponse {
    /// The number of copies. Instances that their clients have registered here need none.
    pub copied: usize,
    /// The registrations that were not copied for another reason.
    pub rejected: Vec<RejectedCopy>,
}

/// Something that was not copied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RejectedCopy {
    /// A path, or as in [`RegistrationCopy::name`].
    pub name: String,
    /// Why not.
    pub reason: String,
}

/// Gives copied nodes and configurations the sequence counters, versions and times of their originals.
///
/// One request has at most 1,000 of them. A request without any tells whether the server can do this.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ImportStats {
    /// The address of the other registry. The audit log has one entry in an hour for each address and client.
    pub source: String,
    /// Nodes of the tree.
    #[serde(default)]
    pub nodes: Vec<NodeStatCopy>,
    /// Configurations.
    #[serde(default)]
    pub configs: Vec<ConfigTimes>,
}
endpoint!(ImportStats => ImportedStats, POST "/v1/imports/stats", Json);

/// What a node takes over from its original in ZooKeeper.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NodeStatCopy {
    /// Its path.
    pub path: String,
    /// The number of the next sequential child. A higher one stays.
    pub counter: i32,
    /// Absent if the node keeps its own versions and times.
    pub original: Option<OriginalStat>,
}

/// Versions and times of a node in ZooKeeper.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginalStat {
    /// The `mzxid` of the copy. They are rejected if the copy was changed since.
    pub expected_mzxid: i64,
    /// Of the data. If it differs from that of the copy, watchers are notified as for new data.
    pub version: i32,
    /// Of the ACL.
    pub aversion: i32,
    /// The creation, in milliseconds since the Unix epoch.
    pub ctime: Timestamp,
    /// The last change of the data, in milliseconds since the Unix epoch.
    pub mtime: Timestamp,
}

/// The times of a configuration in Nacos.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ConfigTimes {
    /// The id of its namespace.
    pub namespace: String,
    /// Its group.
    pub group: String,
    /// Its key.
    pub data_id: String,
    /// The checksum of its content. The times are rejected if the copy has different content.
    pub md5: String,
    /// Milliseconds since the Unix epoch.
    pub created_at: Timestamp,
    /// Milliseconds since the Unix epoch.
    pub modified_at: Timestamp,
}

/// The result of an import of counters, versions and times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ImportedStats {
    /// The command, which is the `mzxid` of each node with a new version; `null` if there was nothing to write.
    pub zxid: Option<i64>,
    /// The nodes and configurations that have not got everything.
    pub rejected: Vec<RejectedCopy>,
}
