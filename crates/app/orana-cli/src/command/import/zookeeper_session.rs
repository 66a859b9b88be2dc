//! The sessions of an import with its source and its destination: where they connect, how they log in, and what an
//! operator reads if they fail.

use std::net::SocketAddr;
use std::time::Duration;

use orana_core::ServiceUrl;
use orana_tls::TlsClient;
use orana_wire::zookeeper::ClientRequest;
use orana_wire::zookeeper::request::PathAndWatch;
use orana_zookeeper::{ConnectionError, ConnectionOptions, EventWatch, RawReply, ReplyError, ZooKeeperClient};
use tokio::time::timeout;

use crate::args::server_args::ServerArgs;
use crate::args::tls_args::client_of_url;
use crate::connection::server_target::Credentials;
use crate::discovery::registry::credentials;
use crate::failure::zookeeper_failure::{EXCHANGE_TIMEOUT, MAX_REPLY_BYTES, connection_failure, within};
use crate::failure::{CommandError, FailureKind};

/// The beginning of the session token that `orana login` saves for a user.
const SESSION_PREFIX: &str = "session.";

/// Time for opening a session at one address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A busy server can be silent for long, and an import has no other server to turn to.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
/// Time to wait for further events after the first one.
const EVENT_DELAY: Duration = Duration::from_millis(20);
const MAX_EVENTS: usize = 10_000;
const DEFAULT_PORT: u16 = 2181;
const ACCOUNT_REJECTION: &str = "the account; the session of `orana login` is not valid on the port for ZooKeeper \
    clients, so use `--user NAME` or ORANA_TOKEN; without TLS, the setting `plain-logins` must have `zookeeper`";

/// Where a server is, and how to connect.
pub(super) struct ServerEndpoints {
    /// `HOST:PORT`
    pub(super) addresses: Vec<String>,
    tls: Option<TlsClient>,
    /// `user:password`
    credentials: Option<String>,
    /// `user:password` of the account in Orana.
    account: Option<String>,
}

impl ServerEndpoints {
    /// The servers of a registry URL, with its parameters for TLS and its user.
    pub(super) fn from_url(url: &ServiceUrl) -> Result<ServerEndpoints, CommandError> {
        let tls = client_of_url(url)?;
        let addresses = url.addresses().into_iter().map(|address| {
            let has_port = address
                .rsplit_once(':')
                .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            if has_port {
                address
            } else {
                format!("{address}:{DEFAULT_PORT}")
            }
        });
        Ok(ServerEndpoints {
            addresses: addresses.collect(),
            tls,
            credentials: credentials(url).map(|(user, password)| format!("{user}:{password}")),
            account: None,
        })
    }

    /// The destination. It gets the credentials of the source, because nodes are copied with their
    /// ACLs, and the account of the command if no other host can read it.
    pub(super) fn destination(
        address: Option<&str>,
        server: &ServerArgs,
        source: &ServerEndpoints,
    ) -> Result<ServerEndpoints, CommandError> {
        let (address, tls) = match address {
            Some(address) => (address.to_owned(), server.tls().client_for(address)?),
            None => server.zookeeper_port()?,
        };
        let target = server.target()?;
        let is_loopback = address
            .parse()
            .is_ok_and(|address: SocketAddr| address.ip().is_loopback());
        let is_private = tls.is_some() || is_loopback || address.starts_with("localhost:");
        let account = match &target.credentials {
            _ if !is_private && !target.allows_plain => None,
            Credentials::Anonymous => None,
            Credentials::Password { user, password } => Some(format!("{user}:{}", password.expose())),
            // An open port would ignore it, and then reject single nodes for a reason that is hard to guess.
            Credentials::Token(token) if token.expose().starts_with(SESSION_PREFIX) => {
                let message = "the import also logs in on the port for ZooKeeper clients, where the session of `orana \
                               login` is not valid; add `--user NAME`, or set ORANA_TOKEN";
                return Err(CommandError::new(FailureKind::Forbidden, message));
            }
            // The server accepts a token as the password of any name.
            Credentials::Token(token) => Some(format!("token:{}", token.expose())),
        };
        Ok(ServerEndpoints {
            addresses: vec![address],
            tls,
            account,
            credentials: source.credentials.clone(),
        })
    }
}

/// An open session. Dropping it closes the connection.
pub(super) struct ImportSession {
    address: String,
    client: ZooKeeperClient,
    events: EventWatch,
}

/// The reason for an operator.
pub(super) fn describe(error: ReplyError) -> String {
    match error {
        ReplyError::NoAuth => {
            "its ACL does not permit it; give the user in the address, as in `zookeeper://USER:PASSWORD@HOST`"
                .to_owned()
        }
        ReplyError::InvalidAcl => "its ACL has a scheme that the server does not know".to_owned(),
        _ => error.to_string(),
    }
}

impl ImportSession {
    /// Opens a session with the first server that accepts it.
    pub(super) async fn open(endpoints: &ServerEndpoints) -> Result<ImportSession, CommandError> {
        let mut failure = CommandError::new(FailureKind::Usage, "the address of the registry is missing");
        for address in &endpoints.addresses {
            match ImportSession::open_at(address, endpoints).await {
                Ok(session) => return Ok(session),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    async fn open_at(address: &str, endpoints: &ServerEndpoints) -> Result<ImportSession, CommandError> {
        let options = ConnectionOptions {
            tls: endpoints.tls.clone(),
            // The first login of a connection selects its account. Later ones only count for ACLs.
            logins: endpoints
                .account
                .iter()
                .chain(&endpoints.credentials)
                .cloned()
                .collect(),
            session_timeout: SESSION_TIMEOUT,
            connect_timeout: CONNECT_TIMEOUT,
            idle_timeout: IDLE_TIMEOUT,
            fails_over: false,
            max_reply_bytes: MAX_REPLY_BYTES,
        };
        let connected = within(CONNECT_TIMEOUT, ZooKeeperClient::connect(address, &options, None)).await;
        let rejected = match connected {
            Ok(client) => {
                return Ok(ImportSession {
                    address: address.to_owned(),
                    events: client.observe_events(),
                    client,
                });
            }
            Err(ConnectionError::LoginRejected(0)) if endpoints.account.is_some() => ACCOUNT_REJECTION,
            Err(ConnectionError::LoginRejected(_)) => "the username or password",
            Err(error) => return Err(connection_failure(address, &error)),
        };
        let message = format!("`{address}` rejects {rejected}");
        Err(CommandError::new(FailureKind::Forbidden, message))
    }

    /// Sends all requests at once and returns one reply for each. So a tree with 100,000 nodes needs seconds and
    /// not minutes.
    pub(super) async fn exchange(&self, requests: &[ClientRequest<'_>]) -> Result<Vec<RawReply>, CommandError> {
        let replies = within(EXCHANGE_TIMEOUT, self.client.exchange(requests)).await;
        replies.map_err(|error| connection_failure(&self.address, &error))
    }

    /// Fails unless the server answers.
    pub(super) async fn ping(&self) -> Result<(), CommandError> {
        let root = PathAndWatch {
            path: Some("/".into()),
            watch: false,
        };
        self.exchange(&[ClientRequest::Exists(root)]).await.map(drop)
    }

    /// Waits until the server has all writes that any member of its cluster has acknowledged.
    pub(super) async fn synchronize(&self) -> Result<(), CommandError> {
        self.exchange(&[ClientRequest::Sync(Some("/".into()))]).await.map(drop)
    }

    /// The paths whose watches have fired, or nothing if there is no event within `limit`.
    pub(super) async fn wait_for_changes(&mut self, limit: Duration) -> Result<Vec<String>, CommandError> {
        let mut changed = Vec::new();
        let mut wait = limit;
        while changed.len() < MAX_EVENTS {
            match timeout(wait, self.events.next()).await {
                Err(_) => break,
                Ok(Some(event)) => changed.push(event.path),
                Ok(None) => return Err(self.lost_events().await),
            }
            wait = EVENT_DELAY;
        }
        changed.sort_unstable();
        changed.dedup();
        Ok(changed)
    }

    /// The caller connects again and copies everything.
    async fn lost_events(&self) -> CommandError {
        if self.client.is_closed() {
            return connection_failure(&self.address, &self.client.closed().await);
        }
        let message = format!("`{}` reports changes faster than they can be copied", self.address);
        CommandError::new(FailureKind::Unreachable, message)
    }
}
