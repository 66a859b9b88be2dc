//! Divides a file of the event log into blocks, and remembers which services, hosts and kinds of events each block
//! has. A search for one service then reads only the blocks that mention it.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use orana_core::{Revision, Timestamp};
use orana_state::InstanceEvent;

use super::record::{LogRecord, decode_records};

/// A block ends with the first entry that reaches this size.
const BLOCK_BYTES: usize = 16 << 10;

/// Takes at most eight bytes for each entry, so the size limit of the log bounds the blocks, too.
pub(super) struct EventBlock {
    /// Its place in the file.
    pub(super) bytes: Range<usize>,
    /// The time of its first entry.
    pub(super) starts_at: Timestamp,
    events: Vec<InstanceEvent>,
    /// The [`subject_hash`] of each subject, sorted.
    subjects: Box<[u32]>,
}

/// What a search can look for in a block.
#[derive(Hash)]
pub(super) enum Subject<'s> {
    /// The name of a service, or a host.
    Name(&'s str),
    /// The delivery of the change with this revision.
    Delivery(Revision),
    /// Any event of the member itself.
    Member,
}

pub(super) fn subject_hash(subject: Subject<'_>) -> u32 {
    let mut hasher = DefaultHasher::new();
    subject.hash(&mut hasher);
    hasher.finish() as u32
}

impl EventBlock {
    /// The blocks of the part of a file that starts at `offset`.
    pub(super) fn split(bytes: &[u8], offset: usize) -> Vec<EventBlock> {
        let mut blocks = Vec::new();
        let mut start = 0;
        while let Some(block) = EventBlock::first_of(&bytes[start..], offset + start) {
            start += block.bytes.len();
            blocks.push(block);
        }
        blocks
    }

    fn first_of(bytes: &[u8], offset: usize) -> Option<EventBlock> {
        let mut starts_at = None;
        let mut events = Vec::new();
        let mut subjects = Vec::new();
        let mut length = 0;
        for (record, end) in decode_records(bytes) {
            starts_at.get_or_insert(record.at());
            match record {
                LogRecord::Instance(entry) => {
                    if !events.contains(&entry.event) {
                        events.push(entry.event);
                    }
                    let names = [entry.service_name(), &entry.address().host]
                        .map(Subject::Name)
                        .map(subject_hash);
                    subjects.extend(names);
                }
                LogRecord::Member { .. } => subjects.push(subject_hash(Subject::Member)),
                LogRecord::Delivery(record) => subjects.push(subject_hash(Subject::Delivery(record.revision))),
            }
            length = end;
            if length >= BLOCK_BYTES {
                break;
            }
        }
        subjects.sort_unstable();
        subjects.dedup();
        Some(EventBlock {
            bytes: offset..offset + length,
            starts_at: starts_at?,
            events,
            subjects: subjects.into(),
        })
    }

    /// Whether the block may have one of these events of one of these subjects. An empty list stands for all.
    pub(super) fn may_have(&self, events: &[InstanceEvent], subjects: &[u32]) -> bool {
        let has_event = events.is_empty() || events.iter().any(|event| self.events.contains(event));
        let has_subject = |subject| self.subjects.binary_search(subject).is_ok();
        has_event && (subjects.is_empty() || subjects.iter().any(has_subject))
    }
}
