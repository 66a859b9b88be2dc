//! The limits of the commands that speak ZooKeeper's protocol, and their errors for a failed connection.

use std::time::Duration;

use orana_zookeeper::ConnectionError;
use tokio::time::timeout;

use crate::failure::{CommandError, FailureKind};

/// The maximum length of a reply. It is far above the list of any real node.
pub(crate) const MAX_REPLY_BYTES: usize = 1 << 30;

/// The time for the replies to the requests that were sent together.
pub(crate) const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Limits a step as a whole. The client notices only silence, and a server may answer nothing but pings.
pub(crate) async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, ConnectionError>>,
) -> Result<T, ConnectionError> {
    timeout(limit, step)
        .await
        .unwrap_or(Err(ConnectionError::Unresponsive(limit)))
}

/// The error for a connection to `address` that could not be opened, or has ended.
pub(crate) fn connection_failure(address: &str, error: &ConnectionError) -> CommandError {
    let kind = match error {
        ConnectionError::OtherProtocol | ConnectionError::InvalidFrame(_) => FailureKind::Failed,
        ConnectionError::LoginRejected(_) | ConnectionError::LoginRequired => FailureKind::Forbidden,
        _ => FailureKind::Unreachable,
    };
    CommandError::new(kind, format_args!("no connection to `{address}`: {error}"))
}
