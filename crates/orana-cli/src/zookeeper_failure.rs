//! The limits of the commands that speak ZooKeeper's protocol, and their errors for a failed connection.

use orana_zookeeper::ConnectionError;

use crate::failure::{CommandError, FailureKind};

/// The maximum length of a reply. It is far above the list of any real node.
pub(crate) const MAX_REPLY_BYTES: usize = 1 << 30;

/// The error for a connection to `address` that could not be opened, or has ended.
pub(crate) fn connection_failure(address: &str, error: &ConnectionError) -> CommandError {
    let kind = match error {
        ConnectionError::OtherProtocol | ConnectionError::InvalidFrame(_) => FailureKind::Failed,
        ConnectionError::LoginRefused(_) | ConnectionError::LoginRequired => FailureKind::Forbidden,
        _ => FailureKind::Unreachable,
    };
    CommandError::new(kind, format_args!("no connection to `{address}`: {error}"))
}
