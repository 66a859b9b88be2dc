//! The error that a member sends back when it cannot execute a call.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

/// Why a member could not execute a call. The peer protocol encodes variants by position, so add new ones last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CallError {
    /// The member does not know the method with this number.
    #[error("unknown method {0}")]
    UnknownMethod(u8),
    /// A request or response could not be encoded or decoded.
    #[error("invalid message: {detail}")]
    InvalidMessage {
        /// The message of the underlying error, for display only.
        detail: String,
    },
    /// The handler for the call is not registered yet.
    #[error("the member is starting")]
    Starting,
    /// The Raft engine stopped before the call completed.
    #[error("the raft engine has stopped")]
    Stopped,
    /// The leader's queue is full or closed.
    #[error("the leader is busy or shutting down")]
    Busy,
    /// The call was meant for another leader, or for another term.
    #[error("this member is not the leader")]
    NotLeader,
    /// The response would be unreliable without quorum.
    #[error("the member has lost quorum")]
    NoQuorum,
    /// The member has not applied the revision that the caller asked about.
    #[error("the member is behind")]
    Behind,
    /// Forwarded writes were delayed for too long.
    #[error("the permit of the batch has expired")]
    PermitExpired,
    /// The member does not agree to form the proposed cluster.
    #[error("this member belongs to a cluster or sees other members")]
    FormationConflict,
    /// A snapshot transfer was superseded.
    #[error("another snapshot has replaced this one; send it again")]
    SnapshotReplaced,
    /// The member's store failed.
    #[error("{detail}")]
    Storage {
        /// The message of the underlying error, for display only.
        detail: String,
    },
    /// The Raft engine or the operating system reported an error.
    #[error("{detail}")]
    Internal {
        /// The message of the underlying error, for display only.
        detail: String,
    },
}

impl CallError {
    /// Wraps the error of an encoder or decoder.
    pub fn invalid_message(error: impl Display) -> CallError {
        CallError::InvalidMessage {
            detail: error.to_string(),
        }
    }

    /// Wraps an error of the store.
    pub(crate) fn storage(error: impl Display) -> CallError {
        CallError::Storage {
            detail: error.to_string(),
        }
    }

    /// Wraps an error of the Raft engine or the operating system.
    pub(crate) fn internal(error: impl Display) -> CallError {
        CallError::Internal {
            detail: error.to_string(),
        }
    }
}
