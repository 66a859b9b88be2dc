//! Finds a server for a session: tries each one once. Only the first session gets retries here, because a caller
//! that reads once does not wait for the reconnect loop.
//!
//! A server closes the connection without a reply if the session has seen a transaction that the server lacks.
//! That protects the client from a member that lags. But a server that has lost its data lacks the transaction for
//! good, and would never say that it does not know the session. So if no server accepts the session, the connector
//! asks again without naming a transaction. It uses only the answer, not that connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use orana_core::registry::CLUSTER_ID_PATH;
use orana_tls::{TlsClient, TlsClientFiles};
use orana_zookeeper::{
    ConnectionError, ConnectionOptions, ReplyError, ResumableSession, SESSION_RETRY_DELAYS, ZooKeeperClient,
};
use tokio::time::Instant;

use super::settings::ZooKeeperSettings;
use crate::backend::data_history::DataHistory;
use crate::backend::reconnect_loop::{SessionError, connect_first};
use crate::backend::server_address::ServerAddress;
use crate::backend::tls_hint::{with_hint_after_close, with_tls_hint};

/// The maximum silence of a server before the connection counts as lost, if the session timeout allows it.
const MAX_IDLE_TIME: Duration = Duration::from_secs(8);

/// Timeout for the connection to one server, if the session timeout allows it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum length of a reply: the names of 100,000 providers with 2 KB each fit.
const MAX_REPLY_BYTES: usize = 256 << 20;

/// The protocol has no reply for a client that is locked out, so the server only closes the connection.
const AFTER_FAILED_LOGINS: &str = "after failed logins, a server may also reject this address for a while: see its log";

/// The servers that a backend knows.
pub(super) struct SessionConnector {
    pub(super) settings: Arc<ZooKeeperSettings>,
    /// The members of the ensemble, if it has named them.
    pub(super) members: Vec<ServerAddress>,
    /// The server of the last connection.
    last_server: Option<ServerAddress>,
    pub(super) history: DataHistory,
}

/// The result of one attempt to continue a session.
pub(super) enum ResumeOutcome {
    Resumed(ZooKeeperClient),
    /// The session cannot be continued.
    Ended(SessionError),
    /// No server has decided; with the reason of each.
    Failed(String),
}

impl SessionConnector {
    pub(super) fn new(settings: Arc<ZooKeeperSettings>) -> SessionConnector {
        SessionConnector {
            settings,
            members: Vec::new(),
            last_server: None,
            history: DataHistory::default(),
        }
    }

    /// Opens a new session.
    pub(super) async fn open(&mut self) -> Result<ZooKeeperClient, SessionError> {
        let options = &self.options().map_err(SessionError::Unreachable)?;
        let tls = self.settings.tls.as_ref();
        let servers = self.candidates();
        let was_closed = &AtomicBool::new(false);
        let connect = |server: &ServerAddress| {
            let address = server.to_string();
            async move {
                let connected = ZooKeeperClient::connect(&address, options, None).await;
                if matches!(connected, Err(ConnectionError::ClosedByServer)) {
                    was_closed.store(true, Ordering::Relaxed);
                }
                connected.map_err(|error| session_error(&error, tls, !options.logins.is_empty()))
            }
        };
        let mut connected = connect_first(servers.iter().enumerate(), connect).await;
        for delay in SESSION_RETRY_DELAYS {
            if connected.is_ok() || self.last_server.is_some() || !was_closed.swap(false, Ordering::Relaxed) {
                break;
            }
            tokio::time::sleep(delay).await;
            connected = connect_first(servers.iter().enumerate(), connect).await;
        }
        let (index, client) = connected?;
        self.last_server = servers.get(index).cloned();
        Ok(client)
    }

    /// Continues a session at the first server that accepts it.
    pub(super) async fn resume(&mut self, session: &ResumableSession) -> ResumeOutcome {
        let options = match self.options() {
            Ok(options) => options,
            Err(reason) => return ResumeOutcome::Failed(reason),
        };
        let mut reasons = Vec::new();
        let mut rejecting = Vec::new();
        for server in self.candidates() {
            // A former member does not know the session, so it is asked only if no member runs.
            if !self.members.contains(&server) && rejecting.iter().any(|other| self.members.contains(other)) {
                break;
            }
            let error = match ZooKeeperClient::connect(&server.to_string(), &options, Some(session)).await {
                Ok(client) => {
                    self.last_server = Some(server);
                    return ResumeOutcome::Resumed(client);
                }
                Err(error) => error,
            };
            reasons.push(format!("{server}: {error}"));
            match error {
                ConnectionError::SessionRejected => {
                    return ResumeOutcome::Ended(SessionError::Unreachable("the session expired".into()));
                }
                ConnectionError::LoginRejected(_) | ConnectionError::LoginRequired => {
                    return ResumeOutcome::Ended(SessionError::Rejected(error.to_string()));
                }
                ConnectionError::ClosedByServer => rejecting.push(server),
                _ => {}
            }
        }
        if is_forgotten(&rejecting, options, session).await {
            let reason = "the server has lost its data, and the session with it";
            return ResumeOutcome::Ended(SessionError::Unreachable(reason.into()));
        }
        ResumeOutcome::Failed(reasons.join("; "))
    }

    /// Records which cluster a new connection has reached.
    pub(super) async fn read_cluster_id(&self, client: &ZooKeeperClient) {
        let cluster = match client.data(CLUSTER_ID_PATH).await {
            // No list will come from this connection.
            Err(ReplyError::ConnectionLost) => return,
            read => read.ok().and_then(|(id, _)| String::from_utf8(id).ok()),
        };
        self.history.record_connection(cluster, Instant::now());
    }

    /// The servers in the order in which they are tried. A random order distributes the clients. The configured
    /// servers follow the members, which may have addresses that this client cannot reach.
    fn candidates(&self) -> Vec<ServerAddress> {
        let mut servers = self.members.clone();
        let configured = self.settings.servers.iter();
        servers.extend(configured.filter(|server| !self.members.contains(server)).cloned());
        fastrand::shuffle(&mut servers);
        servers.sort_by_key(|server| {
            (
                !self.members.contains(server),
                self.last_server.as_ref() == Some(server),
            )
        });
        servers
    }

    /// Reads the files for TLS each time, so that renewed certificates are used.
    fn options(&self) -> Result<ConnectionOptions, String> {
        let settings = &self.settings;
        let tls = settings.tls.as_ref().map(TlsClient::load).transpose();
        let idle_timeout = MAX_IDLE_TIME.min(settings.session_timeout * 2 / 5);
        Ok(ConnectionOptions {
            tls: tls.map_err(|error| format!("cannot use TLS: {error}"))?,
            logins: settings.credentials.iter().map(|login| login.to_string()).collect(),
            session_timeout: settings.session_timeout,
            connect_timeout: CONNECT_TIMEOUT.min(idle_timeout),
            idle_timeout,
            fails_over: true,
            max_reply_bytes: MAX_REPLY_BYTES,
        })
    }
}

/// Whether one of `servers` says that it does not know the session, and none knows it.
async fn is_forgotten(servers: &[ServerAddress], mut options: ConnectionOptions, session: &ResumableSession) -> bool {
    let mut session = *session;
    session.last_zxid = 0;
    options.logins.clear();
    let mut is_rejected = false;
    for server in servers {
        match ZooKeeperClient::connect(&server.to_string(), &options, Some(&session)).await {
            Ok(_) | Err(ConnectionError::LoginRequired) => return false,
            Err(ConnectionError::SessionRejected) => is_rejected = true,
            Err(_) => {}
        }
    }
    is_rejected
}

/// Why a server has granted no new session.
fn session_error(error: &ConnectionError, tls: Option<&TlsClientFiles>, has_login: bool) -> SessionError {
    let cause = error.to_string();
    match error {
        ConnectionError::LoginRejected(_) | ConnectionError::LoginRequired => SessionError::Rejected(cause),
        ConnectionError::ClosedByServer if has_login => {
            let cause = with_hint_after_close(&cause, tls.is_some());
            SessionError::Unreachable(format!("{cause}; {AFTER_FAILED_LOGINS}"))
        }
        ConnectionError::ClosedByServer | ConnectionError::OtherProtocol => {
            SessionError::Unreachable(with_hint_after_close(&cause, tls.is_some()))
        }
        ConnectionError::Io(cause) => SessionError::Unreachable(with_tls_hint(cause, tls.is_some())),
        _ => SessionError::Unreachable(cause),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_client_with_a_login_is_told_of_a_lock_out() {
        for has_login in [true, false] {
            let error = session_error(&ConnectionError::ClosedByServer, None, has_login);
            let (SessionError::Rejected(reason) | SessionError::Unreachable(reason)) = error;
            assert_eq!(reason.contains(AFTER_FAILED_LOGINS), has_login, "{reason}");
        }
    }
}
