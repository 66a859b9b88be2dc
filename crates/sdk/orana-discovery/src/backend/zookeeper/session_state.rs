//! The states of a session, and the limit of watched paths. Shared by the registry and the configuration
//! center.

use zookeeper_client::SessionState;

use crate::backend::reconnect_loop::SessionError;

/// The maximum total length of the watched paths. The client restores watches in one request of 128 KiB.
const MAX_WATCHED_PATH_BYTES: usize = 120 * 1024;

/// Whether the client is connected in this state. While it is not, it reconnects.
///
/// # Errors
/// The session has ended.
pub(crate) fn is_connected(state: SessionState) -> Result<bool, SessionError> {
    match state {
        SessionState::SyncConnected | SessionState::ConnectedReadOnly => Ok(true),
        SessionState::Disconnected => Ok(false),
        SessionState::AuthFailed => Err(SessionError::Refused(
            "the server no longer accepts the credentials".into(),
        )),
        SessionState::Expired => Err(SessionError::Unreachable("the session expired".into())),
        SessionState::Closed => Err(SessionError::Unreachable("the session was closed".into())),
    }
}

/// Ends the session if the watched paths do not fit into one request when the client reconnects. The
/// client would send two requests with the same id, misinterpret the second response and disconnect,
/// repeatedly until the session expires. A new session is available at once and takes over the
/// registrations without a gap.
///
/// # Errors
/// There are too many watched paths.
pub(crate) fn check_watch_limit(path_bytes: usize) -> Result<(), SessionError> {
    if path_bytes <= MAX_WATCHED_PATH_BYTES {
        return Ok(());
    }
    let reason = "connection lost, and the session watches too many nodes to be resumed";
    Err(SessionError::Unreachable(reason.into()))
}
