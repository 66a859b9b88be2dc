//! Encodes the state into a snapshot and decodes it. A snapshot is a sequence of blocks of limited size,
//! so that only one of them is in memory at a time. The first block starts with a magic number and the
//! format version. The last one ends with the number of records and a hash of all bytes.
//!
//! ```text
//!  "OranaSt\n" format · header · leases* · members* · lists* · templates* · slab entries* · end
//! ```
//!
//! Slab entries are written in their order in memory. So a restored state assigns the same slots, has the
//! same orders, and is encoded to the same bytes. The hash detects damage of the whole snapshot. The
//! storage may add a checksum to each block to locate the damage.

pub(crate) mod new_cluster;

use std::borrow::Cow;

use xxhash_rust::xxh3::Xxh3;

use crate::state::State;
use crate::tree::node::TreeNode;
use crate::tree::{RecentData, SlabEntry};

mod audit;
mod decoder;
mod record;

use record::{HeaderRecord, SnapshotRecord};

/// The only snapshot format that this version reads and writes.
const FORMAT: u32 = 13;

/// The first bytes of a snapshot. The format version follows (4 bytes, little-endian).
const MAGIC: [u8; 8] = *b"OranaSt\n";

/// Minimum size of a block, except for the last one. A block exceeds it by at most one record.
const BLOCK_BYTES: usize = 256 * 1024;

/// The reason why a snapshot cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SnapshotError {
    /// A block has an invalid format.
    #[error("snapshot block {block}: {what}")]
    Malformed {
        /// Number of the block, starting at 0.
        block: usize,
        /// Description of the problem.
        what: String,
    },
    /// The snapshot has a format that this version no longer reads.
    #[error("snapshot format {found} is older than the supported format ({FORMAT}); use the version that wrote it")]
    TooOld {
        /// The format of the snapshot.
        found: u32,
    },
    /// The snapshot was written by a newer version.
    #[error(
        "snapshot format {found} is newer than the latest supported format ({FORMAT}); use the version that wrote it"
    )]
    TooNew {
        /// The format of the snapshot.
        found: u32,
    },
    /// The last block is missing, or the number of records is wrong.
    #[error("snapshot is incomplete: {0}")]
    Incomplete(String),
    /// The hash does not match.
    #[error("snapshot is corrupted: the hash is {found:016x}, expected {said:016x}")]
    Corrupt {
        /// The hash of the data.
        found: u64,
        /// The hash in the last record.
        said: u64,
    },
    /// The records contradict each other.
    #[error("snapshot is inconsistent: {0}")]
    Inconsistent(String),
}

impl State {
    /// Encodes the state into blocks of about 256 KiB. Call it on a clone, which shares memory with the
    /// original and is not affected by later writes.
    pub fn encode(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        let mut recent = RecentData::default();
        let share_data = move |record| match record {
            SnapshotRecord::Node(node) => match recent.share(&mut node.data.clone()) {
                Some(position) => SnapshotRecord::NodeWithRecentData(
                    TreeNode {
                        data: None,
                        ..node.into_owned()
                    },
                    position,
                ),
                None => SnapshotRecord::Node(node),
            },
            other => other,
        };
        encode_blocks(self.snapshot_records().map(share_data))
    }

    fn snapshot_records(&self) -> impl Iterator<Item = SnapshotRecord<'_>> {
        let header = SnapshotRecord::Header(HeaderRecord {
            index: self.index,
            zxid: self.zxid,
            at: self.at,
            retention_clock: self.retention_clock,
            free_head: self.tree.first_free(),
            ephemerals: self.ephemerals,
            bytes: self.bytes,
            ledger: self.ledger.clone(),
            reapable_nodes: self.reapable_nodes,
            log_format: self.log_format,
        });
        let leases = self.leases.iter();
        let leases = leases.map(|(id, lease)| SnapshotRecord::Lease(*id, *lease));
        let silences = self.silences.iter();
        let silences =
            silences.map(|(lease, heartbeat_status)| SnapshotRecord::MissedHeartbeats(*lease, *heartbeat_status));
        let batches = self.members.batches.iter();
        let batches = batches.map(|(member, batch)| SnapshotRecord::Batch(*member, *batch));
        let attachments = self.members.attachments.iter();
        let attachments = attachments.map(|(lease, attachment)| SnapshotRecord::Attachment(*lease, *attachment));
        let members = batches.chain(attachments);
        let system_root = self.system_root.some().map(SnapshotRecord::SystemRoot);
        let lists = self.acls.iter();
        let lists = lists.map(|(id, interned)| SnapshotRecord::Acl(id, interned.clone()));
        let places = self.tree.slab_entries().map(|place| match place {
            SlabEntry::Vacant(next) => SnapshotRecord::Vacant(*next),
            SlabEntry::Node(node) => SnapshotRecord::Node(Cow::Borrowed(node)),
        });
        std::iter::once(header)
            .chain(system_root)
            .chain(leases)
            .chain(silences)
            .chain(
                self.suspicions()
                    .map(|(lease, suspicion)| SnapshotRecord::Suspicion(lease, suspicion)),
            )
            .chain(
                self.hidden
                    .iter()
                    .map(|(lease, directory)| SnapshotRecord::Hidden(lease, directory)),
            )
            .chain(members)
            .chain(lists)
            .chain(self.tree.templates.texts().cloned().map(SnapshotRecord::NameTemplate))
            .chain(places)
    }

    /// Decodes a snapshot.
    ///
    /// # Errors
    /// [`SnapshotError`] if a block is invalid, missing, corrupted or written in another format.
    pub fn decode<B: AsRef<[u8]>>(blocks: impl IntoIterator<Item = B>) -> Result<State, SnapshotError> {
        let mut reader = decoder::SnapshotDecoder::default();
        for (number, block) in blocks.into_iter().enumerate() {
            reader.block(number, block.as_ref())?;
        }
        reader.finish()
    }

    /// Returns a hash of the replicated state. Nodes that have applied the same log entries have equal
    /// digests.
    pub fn digest(&self) -> u128 {
        let mut hasher = Xxh3::new();
        for block in self.encode() {
            hasher.update(&block);
        }
        hasher.digest128()
    }
}

/// Encodes records into blocks, including magic number and end record.
fn encode_blocks<'r>(mut records: impl Iterator<Item = SnapshotRecord<'r>>) -> impl Iterator<Item = Vec<u8>> {
    let mut hasher = Xxh3::new();
    let mut written = 0u64;
    let mut ended = false;
    std::iter::from_fn(move || {
        if ended {
            return None;
        }
        let mut block = Vec::with_capacity(BLOCK_BYTES + BLOCK_BYTES / 8);
        if written == 0 {
            block.extend_from_slice(&MAGIC);
            block.extend_from_slice(&FORMAT.to_le_bytes());
        }
        while block.len() < BLOCK_BYTES {
            let Some(record) = records.next() else {
                ended = true;
                break;
            };
            append_record(&mut block, &record);
            written += 1;
        }
        hasher.update(&block);
        if ended {
            let hash = hasher.digest();
            append_record(&mut block, &SnapshotRecord::End { records: written, hash });
        }
        Some(block)
    })
}

fn append_record(block: &mut Vec<u8>, record: &SnapshotRecord<'_>) {
    // Writing to memory cannot fail, and all records have a known length.
    let _ = postcard::to_extend(record, block);
}

#[cfg(test)]
mod tests;
