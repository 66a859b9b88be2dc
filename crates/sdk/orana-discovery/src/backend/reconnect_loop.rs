//! Keeps a backend connected to its product: connects, serves the session until it ends, and reconnects.
//! A [`SessionProtocol`] implements the product. The retry policy is the same for all products.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Backoff, jitter};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use super::ConnectionStatus;
use super::data_history::DataHistory;
use super::server_address::ServerAddress;
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay after the first failed attempt. It doubles up to [`SessionProtocol::max_retry_delay`].
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The longest delay after the server has rejected the client. An operator must change something first.
pub(crate) const REJECTED_RETRY_DELAY: Duration = Duration::from_secs(30);

/// How many times longer than other delays the delays after a rejection are.
const REJECTED_DELAY_FACTOR: u32 = 16;

/// A shorter session counts as a failed attempt, so the next one is delayed.
const MIN_SESSION_LIFETIME: Duration = Duration::from_secs(1);

/// The number of queued requests. Further callers wait.
const REQUEST_QUEUE_LENGTH: usize = 256;

/// Receives the response to a request. The caller may have stopped waiting.
pub(crate) type ResponseSender<T> = oneshot::Sender<Result<T, RegistryError>>;

/// Why there is no session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SessionError {
    /// The server rejects the client.
    Rejected(String),
    /// The server does not respond, or the session has ended.
    Unreachable(String),
}

/// The protocol of one product.
pub(crate) trait SessionProtocol: Send + 'static {
    /// A new connection.
    type Connection: Send;
    /// Sends requests to the server, independently of the task of the session.
    type Client: Clone + Send + Sync + 'static;
    /// A request to the task of the session.
    type Request: Send + 'static;

    /// The longest delay between two failed attempts, without jitter.
    fn max_retry_delay(&self) -> Duration {
        Duration::from_secs(2)
    }

    /// Where the protocol records the cluster ID of each connection, if Orana can be its server.
    fn data_history(&self) -> DataHistory {
        DataHistory::default()
    }

    /// Tries to connect once.
    fn connect(&mut self) -> impl Future<Output = Result<Self::Connection, SessionError>> + Send;

    /// Serves a session until it ends or `closing` is set, and reports changes of the connection.
    fn serve(
        &mut self,
        connection: Self::Connection,
        requests: mpsc::Receiver<Self::Request>,
        publisher: &SessionPublisher<Self::Client, Self::Request>,
        closing: &mut CloseSignal,
    ) -> impl Future<Output = SessionError> + Send;

    /// Removes what outlives a session. Called once, when the handle was closed or dropped.
    fn close(&mut self) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }
}

/// Uses the current session. Dropping the handle closes the session.
pub(crate) struct SessionHandle<C, R> {
    address: Arc<str>,
    request_timeout: Duration,
    status: watch::Receiver<ConnectionStatus>,
    session: watch::Receiver<Option<ActiveSession<C, R>>>,
    closing: watch::Sender<bool>,
    history: DataHistory,
}

/// Publishes the connection status and the current session.
pub(crate) struct SessionPublisher<C, R> {
    status: watch::Sender<ConnectionStatus>,
    session: watch::Sender<Option<ActiveSession<C, R>>>,
    requests: Option<mpsc::Sender<R>>,
}

/// Tells the loop to close the session.
pub(crate) struct CloseSignal(watch::Receiver<bool>);

struct ActiveSession<C, R> {
    client: C,
    requests: mpsc::Sender<R>,
}

/// Adds jitter, so that clients do not all return at the same moment.
pub(crate) fn with_jitter(delay: Duration) -> Duration {
    jitter(delay, 0.75..1.25, fastrand::f64())
}

/// The error of a request without a connection.
pub(crate) fn unreachable_error(address: &Arc<str>, reason: &str) -> RegistryError {
    let message = format!("not connected: {reason}");
    RegistryError::new(RegistryErrorKind::Unreachable, Arc::clone(address), message)
}

impl<C: Clone + Send + Sync + 'static, R: Send + 'static> SessionHandle<C, R> {
    /// Returns the handle, and the loop that maintains the session. The caller must spawn the loop.
    pub(crate) fn new<P: SessionProtocol<Client = C, Request = R>>(
        address: Arc<str>,
        request_timeout: Duration,
        protocol: P,
    ) -> (SessionHandle<C, R>, impl Future<Output = ()> + Send + 'static) {
        let (status_sender, status) = watch::channel(ConnectionStatus::Connecting);
        let (session_sender, session) = watch::channel(None);
        let (closing, close_receiver) = watch::channel(false);
        let publisher = SessionPublisher {
            status: status_sender,
            session: session_sender,
            requests: None,
        };
        let history = protocol.data_history();
        let connection_loop = run(protocol, Arc::clone(&address), publisher, CloseSignal(close_receiver));
        let handle = SessionHandle {
            address,
            request_timeout,
            status,
            session,
            closing,
            history,
        };
        (handle, connection_loop)
    }

    /// Runs a request with the client of the current session and the request timeout. `action` names the
    /// request in errors: `cannot …`.
    pub(crate) async fn with_client<T, F>(&self, action: &str, request: impl FnOnce(C) -> F) -> Result<T, RegistryError>
    where
        F: Future<Output = Result<T, RegistryError>>,
    {
        let response = async { request(self.session().await?.client).await };
        self.with_timeout(action, response).await
    }

    /// Sends a request to the task of the session and waits for the response.
    pub(crate) async fn send<T>(
        &self,
        action: &str,
        request: impl FnOnce(ResponseSender<T>) -> R,
    ) -> Result<T, RegistryError> {
        let response = async {
            let requests = self.session().await?.requests;
            let (sender, response) = oneshot::channel();
            let ended = || unreachable_error(&self.address, "the session ended before the response arrived");
            requests.send(request(sender)).await.map_err(|_| ended())?;
            response.await.map_err(|_| ended())?
        };
        self.with_timeout(action, response).await
    }

    /// As `RegistryBackend::has_kept_data`.
    pub(crate) fn has_kept_data(&self, period: Duration) -> bool {
        self.history.has_kept_data(period, Instant::now())
    }

    /// The connection status.
    pub(crate) fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status.clone()
    }

    /// Closes the session and waits for the end.
    pub(crate) async fn close(&self) {
        self.closing.send_replace(true);
        let mut status = self.status.clone();
        // The loop drops the sender after it has closed the session.
        while status.changed().await.is_ok() {}
    }

    /// Returns the current session. Waits for the result of the very first connection attempt.
    async fn session(&self) -> Result<ActiveSession<C, R>, RegistryError> {
        let mut status = self.status.clone();
        let error = |kind, reason| RegistryError::new(kind, Arc::clone(&self.address), reason);
        let status = match status.wait_for(|status| *status != ConnectionStatus::Connecting).await {
            Ok(status) if !*self.closing.borrow() => status.clone(),
            _ => {
                let reason = Arc::from("the registry was closed by this application");
                return Err(error(RegistryErrorKind::Closed, reason));
            }
        };
        match (self.session.borrow().clone(), status) {
            (Some(session), _) => Ok(session),
            (None, ConnectionStatus::Rejected { reason }) => Err(error(RegistryErrorKind::Rejected, reason)),
            (None, ConnectionStatus::Disconnected { reason }) => Err(unreachable_error(&self.address, &reason)),
            (None, _) => Err(unreachable_error(&self.address, "connection lost")),
        }
    }

    async fn with_timeout<T>(
        &self,
        action: &str,
        response: impl Future<Output = Result<T, RegistryError>>,
    ) -> Result<T, RegistryError> {
        let limit = self.request_timeout;
        timeout(limit, response).await.unwrap_or_else(|_| {
            let message = format!("{action}: no response within {limit:?}");
            Err(RegistryError::new(
                RegistryErrorKind::TimedOut,
                Arc::clone(&self.address),
                message,
            ))
        })
    }
}

impl<C, R> SessionPublisher<C, R> {
    /// The session can be used.
    pub(crate) fn set_connected(&self, client: C, epoch: u64) {
        // Publish the session first: a caller that sees `Connected` uses it.
        let session = self.requests.clone().map(|requests| ActiveSession { client, requests });
        self.session.send_replace(session);
        self.status.send_replace(ConnectionStatus::Connected { epoch });
    }

    /// The server rejects the client.
    pub(crate) fn set_rejected(&self, reason: String) {
        self.session.send_replace(None);
        let reason = reason.into();
        self.status.send_replace(ConnectionStatus::Rejected { reason });
    }

    /// The session cannot be used now.
    pub(crate) fn set_disconnected(&self, reason: impl Into<Arc<str>>) {
        self.session.send_replace(None);
        let reason = reason.into();
        self.status.send_replace(ConnectionStatus::Disconnected { reason });
    }
}

impl CloseSignal {
    /// Returns when the session must be closed.
    pub(crate) async fn wait(&mut self) {
        // An error means that the handle was dropped.
        let _ = self.0.wait_for(|closing| *closing).await;
    }
}

/// Connects and reconnects until the handle is closed or dropped.
async fn run<P: SessionProtocol>(
    mut protocol: P,
    address: Arc<str>,
    mut publisher: SessionPublisher<P::Client, P::Request>,
    mut closing: CloseSignal,
) {
    let registry = &*address;
    let mut backoff = Backoff::new(RETRY_DELAY, protocol.max_retry_delay());
    loop {
        let connected = tokio::select! {
            connected = protocol.connect() => connected,
            () = closing.wait() => break,
        };
        let mut lasted = false;
        let error = match connected {
            Ok(connection) => {
                let (sender, requests) = mpsc::channel(REQUEST_QUEUE_LENGTH);
                publisher.requests = Some(sender);
                let start = Instant::now();
                let error = protocol.serve(connection, requests, &publisher, &mut closing).await;
                if *closing.0.borrow() {
                    break;
                }
                tracing::warn!(registry, ?error, "session ended");
                lasted = start.elapsed() >= MIN_SESSION_LIFETIME;
                error
            }
            Err(error) => error,
        };
        let wait = match error {
            SessionError::Rejected(reason) => {
                tracing::error!(registry, reason, "the server rejects the client");
                publisher.set_rejected(reason);
                REJECTED_RETRY_DELAY.min(backoff.next_delay() * REJECTED_DELAY_FACTOR)
            }
            SessionError::Unreachable(reason) => {
                tracing::debug!(registry, reason, "not connected, retrying");
                publisher.set_disconnected(reason);
                if lasted {
                    backoff.reset();
                    Duration::ZERO
                } else {
                    backoff.next_delay()
                }
            }
        };
        tokio::select! {
            () = sleep(with_jitter(wait)) => {}
            () = closing.wait() => break,
        }
    }
    protocol.close().await;
    publisher.set_disconnected("the session is closed");
}

/// Connects to the first of `servers` that accepts the client, and returns its index. The client counts as
/// rejected only if all servers reject it.
pub(crate) async fn connect_first<'s, C, F: Future<Output = Result<C, SessionError>>>(
    servers: impl Iterator<Item = (usize, &'s ServerAddress)>,
    connect: impl Fn(&'s ServerAddress) -> F,
) -> Result<(usize, C), SessionError> {
    let mut reasons = Vec::new();
    let mut rejected = true;
    for (index, server) in servers {
        let reason = match connect(server).await {
            Ok(connection) => return Ok((index, connection)),
            Err(SessionError::Rejected(reason)) => reason,
            Err(SessionError::Unreachable(reason)) => {
                rejected = false;
                reason
            }
        };
        reasons.push(format!("{server}: {reason}"));
    }
    let reasons = reasons.join("; ");
    Err(match rejected {
        true => SessionError::Rejected(reasons),
        false => SessionError::Unreachable(reasons),
    })
}

impl<C: Clone, R> Clone for ActiveSession<C, R> {
    fn clone(&self) -> ActiveSession<C, R> {
        ActiveSession {
            client: self.client.clone(),
            requests: self.requests.clone(),
        }
    }
}

impl<C, R> Drop for SessionHandle<C, R> {
    fn drop(&mut self) {
        // The loop closes the session and ends.
        self.closing.send_replace(true);
    }
}
