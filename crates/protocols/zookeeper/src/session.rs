//! ZooKeeper sessions. A session is a lease in the replicated state. Opening one is a command; resuming
//! one only changes the connection that holds it. Without quorum, a new client gets its session before
//! the command is applied, so that it can read.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use orana_member::{LeaseDeadline, LeaseHolder, MemberHandle};
use orana_state::{CommandAction, LeaseId, State};
use orana_wire::zookeeper::{ConnectRequest, ConnectResponse};
use subtle::ConstantTimeEq;

use crate::settings::ZooKeeperSettings;

/// The session of a connection.
pub(crate) struct SessionLease {
    pub(crate) lease: LeaseId,
    pub(crate) deadline: Arc<LeaseDeadline>,
    pub(crate) timeout_ms: u32,
}

/// A session whose client waits for the connect response.
pub(crate) struct ResumedSession {
    pub(crate) session: SessionLease,
    /// The `readOnly` byte of the request.
    pub(crate) read_only: Option<bool>,
    pub(crate) since: Instant,
}

/// How to answer a connect request.
pub(crate) enum ConnectDecision {
    /// The client has seen a newer zxid than this server has. Closing the connection makes it try another
    /// server.
    ClientAhead,
    /// Propose this command to create a session.
    New { grant: CommandAction, timeout_ms: u32 },
    /// Resume an existing session.
    Resumed(SessionLease),
    /// The session is being revoked, but survives if the leader changes first.
    Ending,
    /// The session is unknown, has expired, or is older than a restore.
    SessionExpired,
    /// The password of the session is wrong.
    WrongPassword,
}

/// Decides how to answer a connect request.
pub(crate) fn decide_connect(
    member: &MemberHandle,
    config: &ZooKeeperSettings,
    request: &ConnectRequest<'_>,
) -> ConnectDecision {
    if request.last_zxid_seen > member.read(|state| state.zxid().0) {
        return ConnectDecision::ClientAhead;
    }
    let timeout_ms = clamp_timeout(
        request.timeout_ms,
        config.min_session_timeout,
        config.max_session_timeout,
    );
    if request.session_id == 0 {
        let mut secret = [0; 16];
        if let Err(error) = getrandom::fill(&mut secret) {
            tracing::error!(%error, "cannot create a session: the system provides no random numbers");
            return ConnectDecision::SessionExpired;
        }
        let period_ms = timeout_ms;
        // A cluster of one has no quorum while its disk is failing.
        let drawn = (member.has_other_members() || !member.has_quorum()).then(getrandom::u64);
        let grant = match drawn {
            // The client can have the session before the command is applied.
            Some(Ok(random)) => CommandAction::GrantWithId {
                lease: LeaseId::drawn(random),
                period_ms,
                secret,
                client: None,
            },
            Some(Err(_)) | None => CommandAction::Grant {
                period_ms,
                secret,
                client: None,
            },
        };
        return ConnectDecision::New { grant, timeout_ms };
    }
    let lease = LeaseId(request.session_id);
    let deadline = member.find_lease(lease);
    // The password is checked first, so a client with a wrong password cannot disturb the session.
    let secret = member.read(|state| find_secret(state, lease, deadline.as_deref()));
    let proved = match (&secret, request.password) {
        (Some(secret), Some(password)) => bool::from(secret.as_slice().ct_eq(password)),
        _ => false,
    };
    let is_orphaned = member.read(|state| state.lease(lease).is_some_and(|lease| lease.is_orphaned));
    match deadline {
        _ if proved && is_orphaned => ConnectDecision::SessionExpired,
        Some(deadline) if proved && deadline.is_revoking() => ConnectDecision::Ending,
        Some(deadline) if proved => ConnectDecision::Resumed(SessionLease {
            lease,
            deadline,
            timeout_ms,
        }),
        _ if secret.is_some() && !proved => ConnectDecision::WrongPassword,
        _ => ConnectDecision::SessionExpired,
    }
}

/// The secret of a lease, also if the command that creates it is not applied yet.
pub(crate) fn find_secret(state: &State, lease: LeaseId, deadline: Option<&LeaseDeadline>) -> Option<[u8; 16]> {
    let known = state.lease(lease).map(|lease| lease.secret);
    known.or_else(|| deadline?.unwritten_secret())
}

/// Makes `holder` the only connection of the session.
pub(crate) fn attach(session: &SessionLease, holder: std::sync::Weak<dyn LeaseHolder>) {
    session
        .deadline
        .set_period(Duration::from_millis(u64::from(session.timeout_ms)));
    session.deadline.attach(holder);
}

/// Encodes the connect response. It has the `readOnly` byte only if the client sent one.
pub(crate) fn connect_response(lease: LeaseId, secret: [u8; 16], timeout_ms: u32, read_only: Option<bool>) -> BytesMut {
    let mut frame = BytesMut::new();
    ConnectResponse {
        timeout_ms: timeout_ms as i32,
        session_id: lease.0,
        password: secret,
        read_only: read_only.map(|_| false),
    }
    .encode(&mut frame);
    frame
}

/// Encodes the connect response for an expired session.
pub(crate) fn rejected_response(read_only: Option<bool>) -> BytesMut {
    let mut frame = BytesMut::new();
    ConnectResponse::rejected(read_only.map(|_| false)).encode(&mut frame);
    frame
}

fn clamp_timeout(requested_ms: i32, min: Duration, max: Duration) -> u32 {
    let request = Duration::from_millis(u64::try_from(requested_ms).unwrap_or(0));
    request.max(min).min(max).as_millis() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_timeout_is_clamped_to_the_limits() {
        let (min, max) = (Duration::from_secs(4), Duration::from_secs(40));
        for (request, granted) in [(-5, 4000), (1, 4000), (10_000, 10_000), (100_000_000, 40_000)] {
            assert_eq!(clamp_timeout(request, min, max), granted);
        }
    }
}
