//! Decodes the blocks of a snapshot one by one. `audit.rs` checks the consistency of the result.

use std::collections::BTreeMap;
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use crate::id::LeaseId;
use crate::leases::heartbeat_status::HeartbeatStatus;
use crate::leases::lease::Lease;
use crate::leases::lease_table::LeaseTable;
use crate::leases::members::Members;
use crate::registry::suspect::{HiddenEntries, Suspicion};
use crate::snapshot::record::{HeaderRecord, SnapshotRecord};
use crate::snapshot::{FORMAT, MAGIC, SnapshotError};
use crate::state::State;
use crate::tree::acl::{AclId, AclTable, InternedAcl};
use crate::tree::node::NodeSlot;
use crate::tree::{RecentData, SlabEntry, TreeBuilder};

/// The highest id of an access control list may exceed the number of slab entries by this value, because
/// a multi that replaces lists keeps the old ones until it ends.
const MAX_EXTRA_LISTS: u32 = 1 << 20;

/// The records decoded so far.
#[derive(Default)]
pub(super) struct SnapshotDecoder {
    header: Option<HeaderRecord>,
    leases: Vec<(LeaseId, Lease)>,
    silences: LeaseTable<HeartbeatStatus>,
    suspicions: BTreeMap<LeaseId, Suspicion>,
    hidden: HiddenEntries,
    members: Members,
    system_root: Option<NodeSlot>,
    lists: Vec<(AclId, InternedAcl)>,
    places: TreeBuilder,
    recent_data: RecentData,
    rank: u8,
    records: u64,
    hasher: Xxh3,
    started: bool,
    ended: bool,
}

impl SnapshotDecoder {
    pub(super) fn block(&mut self, number: usize, block: &[u8]) -> Result<(), SnapshotError> {
        let malformed = |what: String| SnapshotError::Malformed { block: number, what };
        let mut rest = if self.started { block } else { read_preamble(block)? };
        self.started = true;
        let mut hashed = block.len();
        while !rest.is_empty() {
            if self.ended {
                return Err(malformed("data after the end".into()));
            }
            let before = block.len() - rest.len();
            let (record, after) =
                postcard::take_from_bytes::<SnapshotRecord<'_>>(rest).map_err(|e| malformed(e.to_string()))?;
            rest = after;
            if record.rank() < self.rank || (self.header.is_none() && record.rank() > 0) {
                return Err(malformed("a record is out of order".into()));
            }
            self.rank = record.rank();
            if let SnapshotRecord::End { records, hash } = record {
                hashed = before;
                self.hasher.update(block.get(..before).unwrap_or_default());
                self.end(records, hash)?;
                continue;
            }
            self.records += 1;
            self.record(record);
        }
        if hashed == block.len() {
            self.hasher.update(block);
        }
        Ok(())
    }

    fn record(&mut self, record: SnapshotRecord<'_>) {
        match record {
            SnapshotRecord::Header(header) => {
                self.header = Some(header);
                // Only one header is allowed.
                self.rank = 1;
            }
            SnapshotRecord::Lease(id, lease) => self.leases.push((id, lease)),
            SnapshotRecord::Batch(member, batch) => _ = self.members.batches.insert(member, batch),
            SnapshotRecord::Attachment(lease, attachment) => {
                Arc::make_mut(&mut self.members.attachments).insert(lease, attachment);
            }
            SnapshotRecord::MissedHeartbeats(lease, heartbeat_status) => self.silences.insert(lease, heartbeat_status),
            SnapshotRecord::Suspicion(lease, suspicion) => _ = self.suspicions.insert(lease, suspicion),
            SnapshotRecord::Hidden(lease, directory) => self.hidden.insert(lease, directory),
            SnapshotRecord::SystemRoot(slot) => self.system_root = Some(slot),
            SnapshotRecord::Acl(id, list) => self.lists.push((id, list)),
            SnapshotRecord::NameTemplate(text) => self.places.templates.add(text),
            SnapshotRecord::Vacant(next) => self.places.push(SlabEntry::Vacant(next)),
            SnapshotRecord::Node(mut node) => {
                self.recent_data.share(&mut node.to_mut().data);
                self.places.push(SlabEntry::Node(node.into_owned()));
            }
            // After a wrong position, the audit finds another number of bytes.
            SnapshotRecord::NodeWithRecentData(mut node, position) => {
                node.data = self.recent_data.get(position);
                self.places.push(SlabEntry::Node(node));
            }
            SnapshotRecord::End { .. } => {}
        }
    }

    fn end(&mut self, records: u64, said: u64) -> Result<(), SnapshotError> {
        if records != self.records {
            let found = self.records;
            return Err(SnapshotError::Incomplete(format!(
                "found {found} records, expected {records}"
            )));
        }
        let found = self.hasher.digest();
        if found != said {
            return Err(SnapshotError::Corrupt { found, said });
        }
        self.ended = true;
        Ok(())
    }

    pub(super) fn finish(self) -> Result<State, SnapshotError> {
        let header = self
            .header
            .filter(|_| self.ended)
            .ok_or_else(|| SnapshotError::Incomplete("the end record is missing".into()))?;
        let most = self.places.len().saturating_add(MAX_EXTRA_LISTS);
        let acls = AclTable::restore(self.lists, most)
            .map_err(|id| SnapshotError::Inconsistent(format!("access control list {} is invalid", id.0)))?;
        if !self.leases.is_sorted_by(|(a, _), (b, _)| a < b) {
            return Err(SnapshotError::Inconsistent("leases are out of order".into()));
        }
        let system_root = self.system_root.unwrap_or(NodeSlot::NONE);
        let state = State {
            tree: self.places.build(header.free_head, system_root)?,
            system_root,
            acls,
            leases: self.leases.into_iter().collect(),
            silences: self.silences,
            suspicions: Arc::new(self.suspicions),
            hidden: Arc::new(self.hidden),
            members: self.members,
            zxid: header.zxid,
            index: header.index,
            at: header.at,
            retention_clock: header.retention_clock,
            term: 0,
            fork: None,
            ephemerals: header.ephemerals,
            bytes: header.bytes,
            ledger: header.ledger,
            reapable_nodes: header.reapable_nodes,
            decisions: Default::default(),
            log_format: header.log_format,
        };
        state.audit()?;
        Ok(state)
    }
}

/// Checks magic number and format, and returns the rest of the block.
fn read_preamble(block: &[u8]) -> Result<&[u8], SnapshotError> {
    let malformed = |what: &str| SnapshotError::Malformed {
        block: 0,
        what: what.into(),
    };
    let rest = block
        .strip_prefix(&MAGIC)
        .ok_or_else(|| malformed("the magic number is missing"))?;
    let (format, rest) = rest
        .split_first_chunk()
        .ok_or_else(|| malformed("the format version is missing"))?;
    match u32::from_le_bytes(*format) {
        FORMAT => Ok(rest),
        found if found > FORMAT => Err(SnapshotError::TooNew { found }),
        found => Err(SnapshotError::TooOld { found }),
    }
}
