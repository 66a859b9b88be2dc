//! The payload of a log entry: the batches of all members that were waiting when the entry was created.

use std::fmt;
use std::sync::Arc;

use orana_core::Timestamp;
use orana_state::Command;
use serde::{Deserialize, Serialize};

/// Batches that share one timestamp and one flush.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CommandEntry {
    pub(crate) at: Timestamp,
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

impl CommandEntry {
    pub(crate) fn batches(&self) -> impl Iterator<Item = &CommandBatch> {
        std::iter::once(&self.first).chain(&self.others)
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
