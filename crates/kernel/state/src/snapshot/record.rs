//! The records of a snapshot. Fields and variants are encoded by position, so any change of these types
//! needs a new format version.

use std::borrow::Cow;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::clock::RetentionClock;
use crate::growth_ledger::GrowthLedger;
use crate::id::{LeaseId, Zxid};
use crate::leases::heartbeat_status::HeartbeatStatus;
use crate::leases::lease::Lease;
use crate::leases::members::{LeaseAttachment, MemberBatch};
use crate::registry::suspect::Suspicion;
use crate::tree::acl::{AclId, InternedAcl};
use crate::tree::node::{ArcBytes, NodeSlot, TreeNode};
use crate::tree::owner_list::OwnerList;

#[derive(Serialize, Deserialize)]
pub(super) enum SnapshotRecord<'a> {
    Header(HeaderRecord),
    Lease(LeaseId, Lease),
    Acl(AclId, InternedAcl),
    Vacant(NodeSlot),
    Node(Cow<'a, TreeNode>),
    /// Number of the records and hash of all bytes before this record.
    End {
        records: u64,
        hash: u64,
    },
    Batch(u64, MemberBatch),
    Attachment(LeaseId, LeaseAttachment),
    /// Missing if the system part is empty.
    SystemRoot(NodeSlot),
    MissedHeartbeats(LeaseId, HeartbeatStatus),
    NameTemplate(ArcBytes),
    /// A node without its data, and their position in `RecentData` after the nodes before it.
    NodeWithRecentData(TreeNode, u8),
    Suspicion(LeaseId, Suspicion),
    /// The directory in which the entries of the lease are hidden.
    Hidden(LeaseId, NodeSlot),
}

#[derive(Serialize, Deserialize)]
pub(super) struct HeaderRecord {
    pub(super) index: u64,
    pub(super) zxid: Zxid,
    pub(super) at: Timestamp,
    pub(super) retention_clock: RetentionClock,
    pub(super) free_head: NodeSlot,
    pub(super) ephemerals: usize,
    pub(super) bytes: u64,
    pub(super) ledger: GrowthLedger,
    pub(super) reapable_nodes: OwnerList,
    pub(super) log_format: u32,
}

impl SnapshotRecord<'_> {
    /// Position of this kind of record in a snapshot.
    pub(super) fn rank(&self) -> u8 {
        match self {
            SnapshotRecord::Header(_) => 0,
            SnapshotRecord::Lease(..) | SnapshotRecord::Batch(..) | SnapshotRecord::Attachment(..) => 1,
            SnapshotRecord::MissedHeartbeats(..) | SnapshotRecord::SystemRoot(_) => 1,
            SnapshotRecord::Suspicion(..) | SnapshotRecord::Hidden(..) => 1,
            SnapshotRecord::Acl(..) | SnapshotRecord::NameTemplate(_) => 2,
            SnapshotRecord::Vacant(_) | SnapshotRecord::Node(_) | SnapshotRecord::NodeWithRecentData(..) => 3,
            SnapshotRecord::End { .. } => 4,
        }
    }
}
