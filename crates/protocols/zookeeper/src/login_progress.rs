//! Tells the admission how far a connection has got: its connect request, its session, its login.

use std::time::Duration;

use orana_state::LeaseId;
use orana_transport::admission::UnauthenticatedSession;
use orana_wire::zookeeper::ConnectRequest;
use orana_wire::zookeeper::frame::next_frame;

use crate::client_connection::ClientConnection;

/// The state of one connection before its login.
#[derive(Default)]
pub(crate) struct LoginProgress {
    session: Option<UnauthenticatedSession>,
}

impl LoginProgress {
    /// Checks the connect request at the start of `bytes`. Returns false if the connection must close.
    pub(crate) fn admit_connect(&mut self, connection: &ClientConnection, bytes: &[u8]) -> bool {
        if self.session.is_some() || connection.permissions.has_role() {
            return true;
        }
        let config = &connection.adapter.config;
        let frame = next_frame(bytes, config.transport.max_request_bytes).ok().flatten();
        // The handshake waits for the rest, or reports the error.
        let Some(request) = frame.and_then(|(body, _)| ConnectRequest::decode(body).ok()) else {
            return true;
        };
        let wanted = Duration::from_millis(request.timeout_ms.try_into().unwrap_or(0));
        let timeout = wanted.max(config.min_session_timeout).min(config.max_session_timeout);
        let lease = LeaseId(request.session_id);
        let member = &connection.adapter.member;
        // A resumption that writes nothing must not count, or the retries during an outage would use up the limit.
        let may_write = member.has_other_members() && member.has_quorum() && member.find_lease(lease).is_some();
        if request.session_id != 0 && !may_write {
            return true;
        }
        let owns_nodes = member.read_instances(|state| state.owned_paths(lease).next().is_some());
        match connection.admitted.admit_session(owns_nodes, timeout) {
            Ok(session) => {
                self.session = session;
                true
            }
            Err(limit) => {
                connection.admitted.close(limit);
                false
            }
        }
    }

    /// Called after the handshake, whenever the connection has done some work.
    pub(crate) fn update(&mut self, connection: &ClientConnection) {
        let admitted = &connection.admitted;
        if admitted.is_logged_in() {
            return;
        }
        admitted.note_request();
        if connection.session.get().is_some() && connection.permissions.has_role() {
            admitted.note_login();
            self.session = None;
        }
    }
}
