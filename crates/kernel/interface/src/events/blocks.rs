//! Divides a file of the event log into blocks, and remembers which services, hosts and kinds of events each block
//! has. A search for one service then reads only the blocks that mention it.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use orana_core::Timestamp;
use orana_state::InstanceEvent;

use super::store::StoredEvent;

/// A block ends with the first entry that reaches this size.
const BLOCK_BYTES: usize = 16 << 10;

/// Takes at most eight bytes for each entry, so the size limit of the log bounds the blocks, too.
pub(super) struct EventBlock {
    /// Its place in the file.
    pub(super) bytes: Range<usize>,
    /// The time of its first entry.
    pub(super) starts_at: Timestamp,
    events: Vec<InstanceEvent>,
    /// The [`subject_hash`] of each service name and host, sorted.
    subjects: Box<[u32]>,
}

pub(super) fn subject_hash(subject: &str) -> u32 {
    let mut hasher = DefaultHasher::new();
    subject.hash(&mut hasher);
    hasher.finish() as u32
}

/// The entries at the start of `bytes`, up to the first torn one, each with the position of its end.
pub(super) fn decode_entries(bytes: &[u8]) -> impl Iterator<Item = (StoredEvent<&str>, usize)> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let (entry, after) = postcard::take_from_bytes(rest).ok()?;
        rest = after;
        Some((entry, bytes.len() - rest.len()))
    })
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
        for (entry, end) in decode_entries(bytes) {
            starts_at.get_or_insert(entry.at);
            if !events.contains(&entry.event) {
                events.push(entry.event);
            }
            subjects.extend([subject_hash(entry.service_name()), subject_hash(&entry.address().host)]);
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
