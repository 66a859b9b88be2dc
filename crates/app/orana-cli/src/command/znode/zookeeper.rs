//! Sends one request to a ZooKeeper server, in a session of its own.

use std::time::Duration;

use orana_wire::zookeeper::{ClientRequest, ServerReply};
use orana_zookeeper::{ConnectionError, ConnectionOptions, ReplyError, SESSION_RETRY_DELAYS, ZooKeeperClient};
use tokio::time::timeout;

use crate::args::server_args::IDLE_TIMEOUT;
use crate::args::tls_args::TlsArgs;
use crate::discovery::registry::block_on;
use crate::failure::zookeeper_failure::{EXCHANGE_TIMEOUT, MAX_REPLY_BYTES, connection_failure, within};
use crate::failure::{CommandError, FailureKind};

/// The session of a command that was killed ends after this time.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// A ZooKeeper server.
pub(super) struct ZooKeeperSource<'a> {
    /// `HOST:PORT`.
    pub(super) address: String,
    pub(super) tls: &'a TlsArgs,
}

impl ZooKeeperSource<'_> {
    /// Opens a session, sends the request about `path` and closes the session. `read` extracts the result from the
    /// reply.
    pub(super) fn send_request<T>(
        &self,
        path: &str,
        request: &ClientRequest<'_>,
        read: impl FnOnce(ServerReply<'_>) -> Option<T>,
    ) -> Result<T, CommandError> {
        let address = &self.address;
        let port = address.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
        if !matches!(port, Some(Ok(_))) {
            let message = format!("invalid address `{address}`: expected `HOST:PORT`");
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let options = ConnectionOptions {
            tls: self.tls.client_for(address)?,
            logins: Vec::new(),
            session_timeout: SESSION_TIMEOUT,
            connect_timeout: IDLE_TIMEOUT,
            idle_timeout: IDLE_TIMEOUT,
            fails_over: false,
            max_reply_bytes: MAX_REPLY_BYTES,
        };
        let failure = |error| connection_failure(address, &error);
        let replies = block_on(async {
            let client = open_session(address, &options).await.map_err(failure)?;
            let replies = within(EXCHANGE_TIMEOUT, client.exchange(std::slice::from_ref(request))).await;
            let replies = replies.map_err(failure)?;
            // Without this request, the server keeps the session until it expires.
            let _ = timeout(IDLE_TIMEOUT, client.close_session()).await;
            Ok(replies)
        })?;
        let reply = replies.first().ok_or(ReplyError::InvalidReply);
        let result = reply.and_then(|reply| read(reply.result()?).ok_or(ReplyError::InvalidReply));
        result.map_err(|error| reply_failure(error, path))
    }
}

async fn open_session(address: &str, options: &ConnectionOptions) -> Result<ZooKeeperClient, ConnectionError> {
    let connect = || within(IDLE_TIMEOUT, ZooKeeperClient::connect(address, options, None));
    for delay in SESSION_RETRY_DELAYS {
        match connect().await {
            Err(ConnectionError::ClosedByServer) => tokio::time::sleep(delay).await,
            connected => return connected,
        }
    }
    connect().await
}

fn reply_failure(error: ReplyError, path: &str) -> CommandError {
    let (kind, message) = match error {
        ReplyError::NoNode => (FailureKind::NotFound, format!("node `{path}` does not exist")),
        ReplyError::NoAuth => (FailureKind::Forbidden, format!("no permission to read `{path}`")),
        ReplyError::BadArguments => (FailureKind::Usage, format!("invalid path `{path}`")),
        _ => (FailureKind::Failed, format!("cannot read `{path}`: {error}")),
    };
    CommandError::new(kind, message)
}
