//! Outcomes of commands. A rejected command is replicated like any other and consumes a zxid.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::id::{LeaseId, Zxid};
use crate::tree::change::TreeChange;
use crate::tree::stat::NodeStat;

/// The result of applying one log entry.
#[derive(Debug, Default)]
pub struct AppliedEntry {
    /// One outcome per command, in the order of the commands.
    pub outcomes: Vec<CommandOutcome>,
    /// Changes of the tree, in order.
    pub changes: Vec<TreeChange>,
}

/// The outcome of one command.
#[derive(Clone, Debug, PartialEq)]
pub struct CommandOutcome {
    /// The id of the command. Rejected commands have one, too.
    pub zxid: Zxid,
    /// The effect, or the reason why there was none.
    pub result: Result<CommandEffect, RejectionReason>,
}

/// The effect of a successful command.
#[derive(Clone, Debug, PartialEq)]
pub enum CommandEffect {
    /// A lease was created.
    Granted(LeaseId),
    /// The lease was ended and its nodes were deleted.
    Revoked,
    /// The lease belongs to a connection of the member that has sent the command.
    Attached,
    /// The log may contain entries of a newer format from now on.
    LogFormatChanged,
    /// The state contains all writes that were acknowledged before the request. Not an effect of a command.
    Synchronized,
    /// The command has taken its place in the log, which is all that it is for.
    Logged,
    /// A node was created.
    Created {
        /// Full path, including the sequence number of a sequential node.
        path: Arc<str>,
        /// Metadata right after the creation.
        stat: NodeStat,
    },
    /// A node was deleted.
    Deleted,
    /// The data was set.
    DataSet(NodeStat),
    /// The access control list was set.
    AclSet(NodeStat),
    /// The version matches (only inside [`CommandEffect::Multi`]).
    Checked,
    /// The results of a multi, all with the same zxid. If one operation is rejected, no operation has an
    /// effect and all results are errors.
    Multi(Vec<Result<CommandEffect, RejectionReason>>),
    /// An instance was registered, or its registration was updated.
    Registered {
        /// The lease that owns the registration; `None` if it is persistent.
        lease: Option<LeaseId>,
        /// Whether the instance was not registered before through this protocol.
        is_new: bool,
    },
    /// A registration was removed.
    Deregistered {
        /// The lease that has ended with it.
        ended: Option<LeaseId>,
    },
    /// A record of the system part was written or removed.
    RecordWritten,
    /// The state knows whether the lease is silent.
    HeartbeatStatusReported,
    /// This suspect owns the registrations now. If it is a new lease, the expired one has ended.
    SelfPreservation(LeaseId),
    /// The state knows that this lease has lost its connection.
    Disconnected(LeaseId),
    /// Registrations were taken out of their lists.
    Hidden,
    /// For each node of a [`StatImport`](crate::tree::stat_import::StatImport), whether it has got all its metadata.
    StatsImported(Vec<Result<(), RejectionReason>>),
}

/// The reason why a command had no effect. Infrastructure errors are not included, because such commands
/// never reach the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum RejectionReason {
    /// The node or the parent does not exist.
    #[error("no such node")]
    NoNode,
    /// The node exists already.
    #[error("node exists")]
    NodeExists,
    /// The node has children.
    #[error("node has children")]
    NotEmpty,
    /// The expected version is not the current one.
    #[error("version does not match")]
    BadVersion,
    /// The access control list does not permit the operation.
    #[error("not permitted")]
    NoAuth,
    /// The parent is ephemeral.
    #[error("ephemeral nodes have no children")]
    NoChildrenForEphemerals,
    /// The requested access control list is invalid.
    #[error("invalid access control list")]
    InvalidAcl,
    /// A path, flag or time to live is invalid.
    #[error("bad arguments")]
    BadArguments,
    /// The request could not be decoded.
    #[error("malformed request")]
    Malformed,
    /// The lease of the client no longer exists.
    #[error("lease does not exist")]
    LeaseGone,
    /// In a multi: this operation was valid, but a later one was rejected.
    #[error("rolled back")]
    RolledBack,
    /// In a multi: an earlier operation was rejected, so this one was not attempted.
    #[error("not attempted")]
    NotAttempted,
    /// Another leader has renewed the lease since it expired.
    #[error("lease was renewed")]
    LeaseRenewed,
    /// The client has resumed the lease at another member.
    #[error("lease was resumed at another member")]
    LeaseMoved,
    /// The state is nearly full, and the account has used up its [share](crate::account_share).
    #[error("account has used up its share of the memory")]
    ShareExceeded {
        /// What the account has added above the threshold, in bytes.
        added: u64,
    },
}
