//! The tree that ZooKeeper clients see. Grants and ACLs apply as for a ZooKeeper client without a password;
//! an administrator overrides the lists. Below the role `operator`, secrets in names and data are masked.

use orana_core::{Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::Page;
use crate::clients::Client;
use crate::configs::ConfigName;

list_request! {
    /// Lists the children of a node, by name. `q` searches the decoded names.
    pub struct ListNodes {
        /// The path of the parent; `/` if absent.
        pub path: Option<String>,
    }
}
endpoint!(ListNodes => NodeList, GET "/v1/tree/children", Query);

/// A page of the children of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NodeList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The number of additional children that ZooKeeper clients do not see, such as drained instances.
    pub hidden: usize,
    /// The rows.
    pub nodes: Vec<ChildNode>,
}

/// A child of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChildNode {
    /// Its name as stored. A masked name is accepted in paths, too.
    pub name: String,
    /// The number of its children; `null` if its ACL hides them.
    pub children: Option<usize>,
    /// Whether it is ephemeral.
    pub ephemeral: bool,
}

/// Shows a node with its data, its ACL, its owner and its watchers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetNode {
    /// Its path; `/` if absent.
    pub path: Option<String>,
}
endpoint!(GetNode => Node, GET "/v1/tree/node", Query);

/// One node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Node {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Its path.
    pub path: String,
    /// Its data, in the form that `encoding` names.
    pub data: String,
    /// The form of `data`.
    pub encoding: NodeEncoding,
    /// Its metadata.
    pub stat: NodeStat,
    /// Its ACL.
    pub acl: Vec<NodeAclEntry>,
    /// The client whose lease owns the node, if it is known.
    pub owner: Option<Client>,
    /// The clients of all members that watch the node.
    pub watchers: NodeWatchers,
    /// Those that watch its parent.
    pub parent_watchers: NodeWatchers,
    /// The addresses of the members that did not respond. Their clients are missing.
    pub unresponsive_members: Vec<String>,
    /// The id of the service that the node lists or belongs to.
    pub service: Option<String>,
    /// The address of the instance that the node stands for.
    pub instance: Option<String>,
    /// The configuration or the rule that the node stores.
    pub config: Option<ConfigName>,
}

/// The form of the data of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum NodeEncoding {
    /// UTF-8.
    Text,
    /// Two hexadecimal digits for each byte.
    Hex,
    /// The caller may not see the data. Binary data cannot be masked, so they need the role `operator`.
    Redacted,
}
display_as_name!(NodeEncoding);

/// ZooKeeper's `Stat`. The ids are hexadecimal text.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NodeStat {
    /// The command that has created the node.
    pub czxid: String,
    /// The command that has last set its data.
    pub mzxid: String,
    /// The command that has last created or deleted a child.
    pub pzxid: String,
    /// The time of `czxid`, in milliseconds since the Unix epoch.
    pub ctime: Timestamp,
    /// The time of `mzxid`.
    pub mtime: Timestamp,
    /// The number of changes of the data.
    pub version: i32,
    /// The number of creations and deletions of children.
    pub cversion: i32,
    /// The number of changes of the ACL.
    pub aversion: i32,
    /// The lease that owns an ephemeral node.
    pub ephemeral_owner: Option<String>,
    /// The size of the data in bytes.
    pub data_length: usize,
    /// The number of children.
    pub children: usize,
}

/// An entry of an ACL.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NodeAclEntry {
    /// Such as `world` or `digest`.
    pub scheme: String,
    /// The identity. That of a digest is only the name, without the hash.
    pub id: String,
    /// Letters of `cdrwa`: create, delete, read, write, administer.
    pub permissions: String,
}

/// The ZooKeeper clients with a watch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NodeWatchers {
    /// Their number.
    pub total: usize,
    /// The first 50, by address. Their counts do not include their subscriptions.
    pub clients: Vec<Client>,
}
