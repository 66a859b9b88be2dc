//! The payload of a log entry: the batches of all members that were waiting when the entry was created.

use std::fmt;
use std::sync::Arc;

use orana_state::Command;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Batches that share one timestamp and one flush.
#[derive(Clone, Debug)]
pub(crate) struct CommandEntry {
    /// Milliseconds since 1970.
    pub(crate) at: i64,
    pub(crate) first: CommandBatch,
    /// Batches of other members.
    pub(crate) others: Vec<CommandBatch>,
}

/// Commands that one member has sent together.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CommandBatch {
    pub(crate) origin: BatchOrigin,
    /// The commands in the order of submission. Shared by the log, its cache and the state machine.
    pub(crate) commands: Arc<Vec<Command>>,
}

/// Identifies a batch, so that it takes effect once, and its member finds the callers that wait for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BatchOrigin {
    /// The member.
    pub(crate) member_id: u64,
    /// A random number, drawn at each start of the member.
    pub(crate) incarnation: u64,
    /// Sequence number of the batch in this run.
    pub(crate) number: u64,
}

impl BatchOrigin {
    /// Stands for a batch of a version that did not count its batches.
    const UNCOUNTED: u64 = 0;

    /// Whether the numbers of the batches tell if one is missing.
    pub(crate) fn is_counted(&self) -> bool {
        self.incarnation != BatchOrigin::UNCOUNTED
    }
}

impl CommandEntry {
    pub(crate) fn batches(&self) -> impl Iterator<Item = &CommandBatch> {
        std::iter::once(&self.first).chain(&self.others)
    }
}

// The first three fields are the complete entry of earlier versions. Their entries end after them.
impl Serialize for CommandEntry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.first.origin, self.at, &self.first.commands, &self.others).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for CommandEntry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<CommandEntry, D::Error> {
        deserializer.deserialize_tuple(4, EntryVisitor)
    }
}

struct EntryVisitor;

impl<'de> Visitor<'de> for EntryVisitor {
    type Value = CommandEntry;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a log entry with commands")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<CommandEntry, A::Error> {
        let missing = |field| A::Error::invalid_length(field, &"4 fields");
        let mut origin: BatchOrigin = fields.next_element()?.ok_or_else(|| missing(0))?;
        let at = fields.next_element()?.ok_or_else(|| missing(1))?;
        let commands = fields.next_element()?.ok_or_else(|| missing(2))?;
        // The store has checked the bytes, so only an entry of an earlier version can end here.
        let others = fields.next_element().ok().flatten().unwrap_or_else(|| {
            origin.incarnation = BatchOrigin::UNCOUNTED;
            Vec::new()
        });
        Ok(CommandEntry {
            at,
            first: CommandBatch { origin, commands },
            others,
        })
    }
}

impl fmt::Display for CommandEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} commands in {} batches",
            self.batches().map(|batch| batch.commands.len()).sum::<usize>(),
            1 + self.others.len()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_earlier_versions_are_readable() {
        let origin = BatchOrigin {
            member_id: 1,
            incarnation: 7,
            number: 3,
        };
        let commands: Arc<Vec<Command>> = Arc::default();
        let earlier = postcard::to_allocvec(&(origin, 42_i64, &commands)).unwrap();
        let entry: CommandEntry = postcard::from_bytes(&earlier).unwrap();
        assert_eq!((entry.at, entry.first.origin.number), (42, 3));
        assert!(!entry.first.origin.is_counted());
        let batch = CommandBatch { origin, commands };
        let entry = CommandEntry {
            at: 42,
            first: batch.clone(),
            others: vec![batch],
        };
        let bytes = postcard::to_allocvec(&entry).unwrap();
        assert!(bytes.starts_with(&earlier));
        let entry: CommandEntry = postcard::from_bytes(&bytes).unwrap();
        assert!(entry.batches().count() == 2 && entry.first.origin == origin);
    }
}
