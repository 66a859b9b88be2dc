//! The protocol of a session with ZooKeeper: opens the session, and continues it after each lost connection.
//!
//! The session has a thread of its own. So its pings continue while the program keeps its runtime busy, and the
//! session is closed properly while that runtime shuts down.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use orana_core::Backoff;
use orana_zookeeper::{ResumableSession, ZooKeeperClient};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use super::ensemble::watch_members;
use super::session_connector::{ResumeOutcome, SessionConnector};
use super::settings::ZooKeeperSettings;
use crate::backend::data_history::DataHistory;
use crate::backend::reconnect_loop::{
    CloseSignal, SessionError, SessionHandle, SessionProtocol, SessionPublisher, with_jitter,
};
use crate::error::{RegistryError, RegistryErrorKind};

/// The delays between attempts to continue a session.
const RESUME_BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));

/// A shorter connection counts as a failed attempt, so the next one is delayed.
const MIN_CONNECTION_LIFETIME: Duration = Duration::from_secs(1);

/// Timeout for closing a session.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The reason for calls after the end of a session.
const SESSION_CLOSED: &str = "the session is closed";

/// Processes the requests of a session.
pub(crate) trait ZooKeeperSessionHandler: Send + Sync + 'static {
    /// The type of the requests.
    type WatchRequest: Send + 'static;

    /// Examines the server of a new session before any request is sent. The connection may end by it.
    fn prepare(&self, _client: &ZooKeeperClient) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Serves requests. The future is dropped when the session ends.
    fn serve(
        &self,
        connection: SessionConnection,
        requests: mpsc::Receiver<Self::WatchRequest>,
    ) -> impl Future<Output = Infallible> + Send;
}

/// The current connection of a session, if it has one. Watches end with their connection, so their owners set them
/// again with the next one.
#[derive(Clone)]
pub(crate) struct SessionConnection(watch::Receiver<Option<ZooKeeperClient>>);

struct ZooKeeperProtocol<H> {
    connector: SessionConnector,
    handler: H,
    epoch: u64,
}

impl SessionConnection {
    /// The client, if the session is connected now.
    pub(crate) fn current(&self) -> Option<ZooKeeperClient> {
        self.0.borrow().clone().filter(|client| !client.is_closed())
    }

    /// Waits until the session is connected.
    pub(crate) async fn client(&mut self) -> ZooKeeperClient {
        loop {
            if let Some(client) = self.current() {
                return client;
            }
            self.changed().await;
        }
    }

    /// Waits until the connection is lost or established.
    pub(crate) async fn changed(&mut self) {
        if self.0.changed().await.is_err() {
            // The session has ended, and the caller will be dropped.
            std::future::pending::<()>().await;
        }
    }
}

/// Starts to connect on a new thread. `handler` processes the requests of each session.
///
/// # Errors
/// [`RegistryErrorKind::Failed`] if the operating system cannot create a thread.
pub(crate) fn start<H: ZooKeeperSessionHandler>(
    settings: &Arc<ZooKeeperSettings>,
    handler: H,
) -> Result<SessionHandle<ZooKeeperClient, H::WatchRequest>, RegistryError> {
    let protocol = ZooKeeperProtocol {
        connector: SessionConnector::new(Arc::clone(settings)),
        handler,
        epoch: 0,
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
    type Connection = ZooKeeperClient;
    type Client = ZooKeeperClient;
    type Request = H::WatchRequest;

    fn data_history(&self) -> DataHistory {
        self.connector.history.clone()
    }

    async fn connect(&mut self) -> Result<ZooKeeperClient, SessionError> {
        let client = self.connector.open().await?;
        self.handler.prepare(&client).await;
        if !client.is_closed() {
            return Ok(client);
        }
        let mut backoff = RESUME_BACKOFF;
        resume(&mut self.connector, client.session(), &mut backoff, |_| {}).await
    }

    async fn serve(
        &mut self,
        mut client: ZooKeeperClient,
        requests: mpsc::Receiver<H::WatchRequest>,
        publisher: &SessionPublisher<ZooKeeperClient, H::WatchRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        self.epoch += 1;
        let epoch = self.epoch;
        tracing::info!(registry = &*self.connector.settings.address, epoch, "session started");
        let (clients, connection) = watch::channel(None);
        let publish = |state: Result<&ZooKeeperClient, String>| {
            clients.send_replace(state.as_ref().ok().copied().cloned());
            match state {
                Ok(client) => publisher.set_connected(client.clone(), epoch),
                Err(reason) => publisher.set_disconnected(reason),
            }
        };
        tokio::select! {
            end = keep_connected(&mut self.connector, &mut client, publish) => return end,
            never = self.handler.serve(SessionConnection(connection), requests) => match never {},
            () = closing.wait() => {}
        }
        publisher.set_disconnected(SESSION_CLOSED);
        if timeout(CLOSE_TIMEOUT, close_session(&mut self.connector, &client)).await != Ok(true) {
            let registry = &*self.connector.settings.address;
            tracing::warn!(registry, "cannot close the session; its nodes remain until it expires");
        }
        SessionError::Unreachable(SESSION_CLOSED.into())
    }
}

/// Replaces `client` after each lost connection, until the session has ended. `publish` gets each client, and the
/// reason while there is none.
async fn keep_connected(
    connector: &mut SessionConnector,
    client: &mut ZooKeeperClient,
    publish: impl Fn(Result<&ZooKeeperClient, String>),
) -> SessionError {
    let mut backoff = RESUME_BACKOFF;
    loop {
        connector.read_cluster_id(client).await;
        publish(Ok(&*client));
        let connected_at = Instant::now();
        if connector.settings.watches_members {
            watch_members(client, &mut connector.members).await;
        }
        let reason = client.closed().await;
        publish(Err(format!("connection lost: {reason}")));
        if connected_at.elapsed() >= MIN_CONNECTION_LIFETIME {
            backoff.reset();
        } else {
            sleep(with_jitter(backoff.next_delay())).await;
        }
        match resume(connector, client.session(), &mut backoff, |reason| publish(Err(reason))).await {
            Ok(next) => *client = next,
            Err(end) => return end,
        }
    }
}

/// Tries to continue a session until a server accepts or rejects it. `on_failure` gets the reason of each attempt.
async fn resume(
    connector: &mut SessionConnector,
    session: ResumableSession,
    backoff: &mut Backoff,
    on_failure: impl Fn(String),
) -> Result<ZooKeeperClient, SessionError> {
    // No server may be able to say that the session has expired, while one still grants new sessions.
    let deadline = Instant::now() + session.timeout * 7 / 5;
    loop {
        match connector.resume(&session).await {
            ResumeOutcome::Resumed(client) => return Ok(client),
            ResumeOutcome::Ended(end) => return Err(end),
            ResumeOutcome::Failed(reason) if Instant::now() >= deadline => {
                return Err(SessionError::Unreachable(format!("the session expired: {reason}")));
            }
            ResumeOutcome::Failed(reason) => on_failure(reason),
        }
        sleep(with_jitter(backoff.next_delay())).await;
    }
}

/// Closes the session, which removes its ephemeral nodes. Returns whether it has ended.
async fn close_session(connector: &mut SessionConnector, client: &ZooKeeperClient) -> bool {
    if client.close_session().await {
        return true;
    }
    match connector.resume(&client.session()).await {
        ResumeOutcome::Resumed(client) => client.close_session().await,
        ResumeOutcome::Ended(_) => true,
        ResumeOutcome::Failed(_) => false,
    }
}
