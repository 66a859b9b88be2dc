//! Metadata of a node.

use orana_core::Timestamp;

use crate::id::Zxid;

/// Metadata of a node as ZooKeeper clients see it (`Stat` in `zookeeper.jute`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeStat {
    /// The command that created the node.
    pub czxid: Zxid,
    /// The command that last set the data, or created the node.
    pub mzxid: Zxid,
    /// The command that last created or deleted a direct child, or created the node.
    pub pzxid: Zxid,
    /// Time of `czxid`.
    pub ctime: Timestamp,
    /// Time of `mzxid`.
    pub mtime: Timestamp,
    /// Number of changes of the data.
    pub version: i32,
    /// Number of creations and deletions of direct children.
    pub cversion: i32,
    /// Number of changes of the access control list.
    pub aversion: i32,
    /// The lease that owns an ephemeral node, 0 for other nodes.
    pub ephemeral_owner: i64,
    /// Size of the data in bytes; 0 for null and for empty data.
    pub data_length: i32,
    /// Number of direct children.
    pub num_children: i32,
}
