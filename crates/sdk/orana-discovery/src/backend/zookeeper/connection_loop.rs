//! The protocol of a session with ZooKeeper: connects, and serves the session on a thread of its own.
//!
//! The ZooKeeper client requires the thread. Its internal task and ours wait for each other. At the
//! shutdown of a multi-threaded runtime, one of them can be dropped while the other still runs, and the
//! client then panics. Here one thread runs both. It also closes the session properly while the runtime
//! of the program shuts down.

use std::sync::Arc;
use std::time::Duration;

use orana_tls::TlsClientFiles;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use zookeeper_client::{Client, Error, SessionInfo};

use super::ensemble::{ClientTask, follow_members};
use super::settings::ZooKeeperSettings;
use super::tls_relay::{self, TlsRelay};
use crate::backend::reconnect_loop::{CloseSignal, SessionError, SessionHandle, SessionProtocol, SessionPublisher};
use crate::backend::server_address::{ServerAddress, join_servers};
use crate::error::{RegistryError, RegistryErrorKind};

/// The maximum silence of a server before the connection counts as lost, if the session timeout allows
/// it. The client sends a ping after three eighths of this time.
const MAX_SILENCE: Duration = Duration::from_secs(8);

/// Timeout for a TCP connection to one server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for closing a session.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The reason for calls after the end of a session.
const SESSION_CLOSED: &str = "the session is closed";

/// The minimum length of the server list given to the client; servers are repeated if necessary. The
/// client tries the list once without delay. Then it doubles its delay with every round, up to 30 s,
/// with hardly any delay within a round. With 16 entries it reconnects after at most about a third of
/// the downtime of the server, at the cost of up to 16 fast attempts at the beginning.
const MIN_SERVER_LIST_LENGTH: usize = 16;

/// Processes the requests of a session.
pub(crate) trait ZooKeeperSessionHandler: Send + Sync + 'static {
    /// The type of the requests.
    type WatchRequest: Send + 'static;

    /// Serves requests until the session ends. Calls `on_connection` at every change of the connection,
    /// and at the start if it is connected.
    fn serve(
        &self,
        client: Client,
        requests: mpsc::Receiver<Self::WatchRequest>,
        on_connection: impl FnMut(bool) + Send,
    ) -> impl Future<Output = SessionError> + Send;
}

struct ZooKeeperProtocol<H> {
    settings: Arc<ZooKeeperSettings>,
    handler: H,
    epoch: u64,
    /// The members of the ensemble, if it has named them.
    members: watch::Sender<Vec<ServerAddress>>,
    /// A session that another client shall continue, because the members have changed.
    interrupted: Option<SessionInfo>,
}

/// A client with the servers that it knows.
struct ZooKeeperConnection {
    client: Client,
    task: ClientTask,
    servers: Vec<ServerAddress>,
    /// Encrypts what the client sends, if the servers use TLS.
    tls_relay: Option<TlsRelay>,
}

/// Starts to connect on a new thread. `handler` processes the requests of each session.
///
/// # Errors
/// [`RegistryErrorKind::Failed`] if the operating system cannot create a thread.
pub(crate) fn start<H: ZooKeeperSessionHandler>(
    settings: &Arc<ZooKeeperSettings>,
    handler: H,
) -> Result<SessionHandle<Client, H::WatchRequest>, RegistryError> {
    let protocol = ZooKeeperProtocol {
        settings: Arc::clone(settings),
        handler,
        epoch: 0,
        members: watch::Sender::default(),
        interrupted: None,
    };
    let (session, connection_loop) =
        SessionHandle::new(Arc::clone(&settings.address), settings.request_timeout, protocol);
    let start_thread = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let thread = std::thread::Builder::new().name("zookeeper".into());
        thread.spawn(move || runtime.block_on(connection_loop))
    };
    match start_thread() {
        Ok(_) => Ok(session),
        Err(error) => {
            let message = "cannot create the thread for the connection";
            let address = Arc::clone(&settings.address);
            Err(RegistryError::new(RegistryErrorKind::Failed, address, message).with_source(error))
        }
    }
}

impl<H: ZooKeeperSessionHandler> SessionProtocol for ZooKeeperProtocol<H> {
    type Connection = ZooKeeperConnection;
    type Client = Client;
    type Request = H::WatchRequest;

    async fn connect(&mut self) -> Result<ZooKeeperConnection, SessionError> {
        // The configured servers are the last resort: the members may have addresses that this client cannot
        // reach.
        let tls = self.settings.tls.as_ref();
        let mut servers = self.members.borrow().clone();
        if servers.is_empty() || check_reachable(&servers, tls).await.is_err() {
            servers.clone_from(&self.settings.servers);
            // The client retries silently for a whole session timeout. This check reports an unreachable
            // server at once.
            check_reachable(&servers, tls).await?;
        }
        if let Some(session) = self.interrupted.clone() {
            match connect(&self.settings, &servers, Some(session)).await {
                Err(ConnectError::Client(Error::SessionExpired)) => {}
                connected => {
                    let connection = connected?;
                    self.interrupted = None;
                    return Ok(connection);
                }
            }
            self.interrupted = None;
        }
        Ok(connect(&self.settings, &servers, None).await?)
    }

    async fn serve(
        &mut self,
        connection: ZooKeeperConnection,
        requests: mpsc::Receiver<H::WatchRequest>,
        publisher: &SessionPublisher<Client, H::WatchRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        let ZooKeeperConnection {
            client,
            task,
            servers,
            tls_relay,
        } = connection;
        self.epoch += 1;
        let epoch = self.epoch;
        tracing::info!(registry = &*self.settings.address, epoch, "session started");
        let states = client.state_watcher();
        let published = client.clone();
        let on_connection = move |connected| match connected {
            true => publisher.set_connected(published.clone(), epoch),
            false => publisher.set_disconnected("connection lost"),
        };
        let session = client.session().clone();
        let following = {
            let (client, members, is_enabled) = (client.clone(), &self.members, self.settings.follows_members);
            async move {
                match is_enabled {
                    true => follow_members(&client, &servers, members).await,
                    false => std::future::pending().await,
                }
            }
        };
        let (end, is_closing) = tokio::select! {
            end = self.handler.serve(client, requests, on_connection) => (end, false),
            () = closing.wait() => (SessionError::Unreachable(SESSION_CLOSED.into()), true),
            () = following => {
                task.abort();
                self.interrupted = Some(session);
                let reason = "connection lost, and the members of the ensemble have changed; the session continues";
                return SessionError::Unreachable(reason.into());
            }
        };
        if is_closing || tls_relay.is_some() {
            // Dropping the last client closes the session, which removes its ephemeral nodes.
            publisher.set_disconnected(SESSION_CLOSED);
            wait_closed(states, &task, tls_relay).await;
        }
        end
    }

    async fn close(&mut self) {
        // The session would keep its nodes until it expires.
        if self.interrupted.is_some()
            && let Ok(Ok(connection)) = timeout(CLOSE_TIMEOUT, self.connect()).await
        {
            let states = connection.client.state_watcher();
            drop(connection.client);
            wait_closed(states, &connection.task, connection.tls_relay).await;
        }
    }
}

/// Why a client could not connect.
enum ConnectError {
    Client(Error),
    Relay(std::io::Error),
    Silent,
}

impl From<Error> for ConnectError {
    fn from(error: Error) -> ConnectError {
        ConnectError::Client(error)
    }
}

impl From<ConnectError> for SessionError {
    fn from(error: ConnectError) -> SessionError {
        match error {
            ConnectError::Client(error) => error.into(),
            ConnectError::Relay(error) => SessionError::Unreachable(format!("cannot use TLS: {error}")),
            ConnectError::Silent => {
                SessionError::Unreachable("the server accepts connections but does not respond".into())
            }
        }
    }
}

impl From<Error> for SessionError {
    fn from(error: Error) -> SessionError {
        match error {
            Error::AuthFailed => SessionError::Refused(error.to_string()),
            error => SessionError::Unreachable(error.to_string()),
        }
    }
}

/// Waits until the session is closed, or for [`CLOSE_TIMEOUT`].
async fn wait_closed(mut states: zookeeper_client::StateWatcher, task: &ClientTask, tls_relay: Option<TlsRelay>) {
    let ended = async {
        let mut state = states.state();
        while !state.is_terminated() {
            state = states.changed().await;
        }
    };
    if timeout(CLOSE_TIMEOUT, ended).await.is_err() {
        tracing::warn!("the session did not close within {CLOSE_TIMEOUT:?}, it will expire");
        // The client would go on to send its password to the port of the relay, which another process can
        // have by then.
        task.abort();
    }
    if let Some(relay) = tls_relay {
        relay.close().await;
    }
}

/// Opens a session, or continues `session`.
async fn connect(
    settings: &ZooKeeperSettings,
    servers: &[ServerAddress],
    session: Option<SessionInfo>,
) -> Result<ZooKeeperConnection, ConnectError> {
    let silence = MAX_SILENCE.min(settings.session_timeout * 2 / 5);
    let mut connector = Client::connector()
        .with_session_timeout(settings.session_timeout)
        .with_connection_timeout(silence)
        .with_fail_eagerly();
    if let Some(credentials) = &settings.credentials {
        connector = connector.with_auth("digest", credentials.as_bytes());
    }
    let is_resumed = session.is_some();
    if let Some(session) = session {
        connector = connector.with_session(session);
    }
    let tls_relay = match &settings.tls {
        Some(files) => Some(TlsRelay::start(servers, files).await.map_err(ConnectError::Relay)?),
        None => None,
    };
    let addresses = tls_relay
        .as_ref()
        .map_or_else(|| join_servers(servers), |relay| relay.addresses.clone());
    let rounds = MIN_SERVER_LIST_LENGTH.div_ceil(servers.len().max(1));
    let cluster = vec![addresses; rounds].join(",");
    let task = ClientTask::default();
    let connecting = async {
        let client = task.start(connector.connect(&cluster)).await?;
        if is_resumed {
            // The new client does not know what the previous one has seen, and this server may lack it.
            client.sync("/").await?;
        }
        Ok::<_, Error>(client)
    };
    let error = match timeout(silence * 2, connecting).await {
        Ok(Ok(client)) => {
            return Ok(ZooKeeperConnection {
                client,
                task,
                servers: servers.to_vec(),
                tls_relay,
            });
        }
        Ok(Err(error)) => error.into(),
        Err(_) => ConnectError::Silent,
    };
    // Without its client, the task would close the session, which the next attempt can still continue.
    task.abort();
    Err(error)
}

/// Succeeds if any server accepts a connection.
async fn check_reachable(servers: &[ServerAddress], tls: Option<&TlsClientFiles>) -> Result<(), SessionError> {
    let mut reasons = Vec::new();
    for server in servers {
        let connected = async {
            match tls {
                None => TcpStream::connect((&*server.host, server.port)).await.map(drop),
                Some(files) => tls_relay::check(server, files).await,
            }
        };
        let reason = match timeout(CONNECT_TIMEOUT, connected).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "no response".to_owned(),
        };
        reasons.push(format!("{server}: {reason}"));
    }
    Err(SessionError::Unreachable(reasons.join("; ")))
}
