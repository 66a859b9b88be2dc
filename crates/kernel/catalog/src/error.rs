//! Why the catalog rejects a request. Each protocol adapter has one map from these errors to its codes.

use orana_access::{AccessDenied, JobError};
use orana_member::{MemberError, ShareExceeded};
use orana_state::{CorruptRecord, RejectionReason};

/// A rejection or a failure.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CatalogError {
    /// The caller lacks a role or a pattern.
    #[error(transparent)]
    Denied(#[from] AccessDenied),
    /// An ACL of a ZooKeeper client protects this path.
    #[error("a ZooKeeper ACL protects `{0}`; only ZooKeeper clients with its password and administrators can use it")]
    Protected(String),
    /// A value of the request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The text of a configuration has more than [`MAX_CONFIG_BYTES`](crate::MAX_CONFIG_BYTES).
    #[error("the content is {0} bytes, but the limit is {limit}", limit = crate::MAX_CONFIG_BYTES)]
    TooLarge(usize),
    /// The thing that the request names does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The thing exists already, or is in use.
    #[error("{0}")]
    Conflict(String),
    /// The text is not the one that the caller wants to replace.
    #[error("another client has changed `{0}` since it was read")]
    Replaced(String),
    /// Other clients were faster at every attempt.
    #[error("other clients keep changing `{0}`; try again")]
    Contested(String),
    /// A stored record cannot be read.
    #[error(transparent)]
    Corrupt(#[from] CorruptRecord),
    /// The state has rejected the command for another reason.
    #[error("the registry rejected the write: {0}")]
    Rejected(RejectionReason),
    /// This member cannot write now.
    #[error(transparent)]
    Unavailable(MemberError),
    /// The client has too many subscriptions.
    #[error(transparent)]
    OverShare(#[from] ShareExceeded),
    /// The request has not had its turn, or the member stops.
    #[error(transparent)]
    Overloaded(#[from] JobError),
}

impl From<MemberError> for CatalogError {
    fn from(error: MemberError) -> CatalogError {
        match error {
            // Another attempt would fail again.
            MemberError::TooLarge(_) => CatalogError::Invalid(error.to_string()),
            other => CatalogError::Unavailable(other),
        }
    }
}
