//! Retries, health checks and reconnects, with the rules and the default timings of the Java client's `RpcClient`.
//!
//! A request that fails for good makes the client unhealthy: it sends no requests until a health check succeeds or a
//! new connection is open. The old connection closes only after that.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use orana_wire::nacos::setup::{ConnectionPurpose, HealthCheckRequest};
use orana_wire::nacos::{NacosRequest, PushRequest, ResultStatus, ServerPush};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::connection::{CallError, Connection, ConnectionId, ConnectionInfo, PushStream, encode};
use super::context::{ClientContext, ClientIdentity, Patience};
use super::counters::Incident;
use super::decoder::{LIST_PUSH, ListMessage, ServerMessage};
use super::login::LoginSession;

/// For a request, a health check, and the first connection.
const MAX_ATTEMPTS: usize = 4;

/// A client that has heard nothing for this long sends a health check.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// A health check starts after a random delay of up to this long.
const HEALTH_CHECK_JITTER: Duration = Duration::from_millis(500);

/// The pause before a retry that needs a new connection.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The pause between connection attempts grows by this step with each pass through the server list.
const BACKOFF_STEP: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(5);

/// The naming client or the config client of a process.
pub(crate) struct RpcClient {
    context: Arc<ClientContext>,
    identity: Arc<ClientIdentity>,
    purpose: ConnectionPurpose,
    listener: Arc<dyn ClientListener>,
    login: LoginSession,
    state: Mutex<ClientState>,
    /// Signals [`ClientState::pending_recovery`].
    recovery_requested: Notify,
}

/// Receives the events of a client.
pub(crate) trait ClientListener: Send + Sync {
    fn on_connected(&self) {}
    fn on_list_push(&self, _list: &ListMessage) {}
    fn on_config_change(&self) {}
}

/// A successful response.
pub(crate) struct Response {
    /// A registration or subscription lasts as long as this connection.
    pub(crate) connection: ConnectionId,
    pub(crate) message: ServerMessage,
}

struct ClientState {
    /// Stays in place after a failure, until a new connection replaces it.
    connection: Option<Arc<Connection>>,
    is_healthy: bool,
    last_active: Instant,
    pending_recovery: Option<Recovery>,
    /// The index of the server that was tried last.
    server_index: usize,
}

#[derive(Clone, Copy)]
enum Recovery {
    /// Reconnect only if a health check fails.
    CheckHealth,
    Reconnect {
        suggested: Option<SocketAddr>,
    },
}

const RECONNECT: Recovery = Recovery::Reconnect { suggested: None };

// Requests

impl RpcClient {
    pub(crate) fn new(
        context: &Arc<ClientContext>,
        identity: &Arc<ClientIdentity>,
        purpose: ConnectionPurpose,
        listener: Arc<dyn ClientListener>,
    ) -> Arc<RpcClient> {
        let state = ClientState {
            connection: None,
            is_healthy: false,
            last_active: Instant::now(),
            pending_recovery: None,
            // The Java client starts at a random server. This spreads the clients as evenly, and is repeatable.
            server_index: identity.ip.to_bits() as usize,
        };
        Arc::new(RpcClient {
            context: Arc::clone(context),
            identity: Arc::clone(identity),
            purpose,
            listener,
            login: LoginSession::new(Arc::clone(context), Arc::clone(identity), purpose),
            state: Mutex::new(state),
            recovery_requested: Notify::new(),
        })
    }

    pub(crate) fn context(&self) -> &ClientContext {
        &self.context
    }

    /// The latest connection, even if it has failed.
    pub(crate) fn latest_connection(&self) -> Option<ConnectionId> {
        self.state.lock().connection.as_ref().map(|open| open.info.id)
    }

    /// The connection on which requests are sent now.
    pub(crate) fn healthy_connection(&self) -> Option<ConnectionInfo> {
        self.usable_connection().map(|open| open.info)
    }

    /// Sends a request with the Java client's retries. A retry starts only within the timeout of the first attempt,
    /// so a request that has timed out is never repeated.
    pub(crate) async fn request<R: NacosRequest>(&self, request: &R) -> Result<Response, CallError> {
        let message = self.encode_with_token(request);
        let limit = self.context.patience.timeout();
        let started_at = Instant::now();
        let mut attempts = 0;
        loop {
            let error = match self.attempt(message.clone(), limit).await {
                outcome @ (Ok(_) | Err(CallError::Rejected { .. })) => return outcome,
                Err(error) => error,
            };
            if error == CallError::NotConnected || is_unregistered(error) {
                sleep(RETRY_PAUSE).await;
            }
            attempts += 1;
            if attempts == MAX_ATTEMPTS || started_at.elapsed() >= limit {
                self.mark_unhealthy(match (error, self.context.patience) {
                    (CallError::Timeout, Patience::Impatient) => RECONNECT,
                    _ => Recovery::CheckHealth,
                });
                return Err(error);
            }
        }
    }

    /// Sends a request without retries, for a load whose rate must not depend on the responses.
    pub(crate) async fn request_once<R: NacosRequest>(
        &self,
        request: &R,
        limit: Duration,
    ) -> Result<Response, CallError> {
        self.attempt(self.encode_with_token(request), limit).await
    }

    async fn attempt(&self, message: Bytes, limit: Duration) -> Result<Response, CallError> {
        let connection = self.usable_connection().ok_or(CallError::NotConnected)?;
        let outcome = connection.call(message, limit).await;
        if matches!(outcome, Ok(_) | Err(CallError::Rejected { .. })) {
            self.state.lock().last_active = Instant::now();
        }
        let message = outcome.inspect_err(|error| self.on_failed_attempt(*error))?;
        Ok(Response {
            connection: connection.info.id,
            message,
        })
    }

    fn on_failed_attempt(&self, error: CallError) {
        self.context.record(match error {
            CallError::Timeout => Incident::RequestTimeout,
            CallError::NotConnected | CallError::Broken => Incident::BrokenCall,
            CallError::ErrorResponse { code } | CallError::Rejected { code } => Incident::ErrorResponse { code },
        });
        if is_unregistered(error) {
            self.mark_unhealthy(RECONNECT);
        }
        if matches!(error, CallError::Rejected { code } if code == ResultStatus::DENIED) {
            self.login.distrust_token();
        }
    }

    fn encode_with_token<R: NacosRequest>(&self, request: &R) -> Bytes {
        let application_header = match self.purpose {
            ConnectionPurpose::Naming => "app",
            ConnectionPurpose::Config => "Client-AppName",
        };
        let mut headers = HashMap::from([(application_header.to_owned(), self.identity.application.clone())]);
        headers.extend(self.login.token().map(|token| ("accessToken".to_owned(), token)));
        encode(R::KIND, request, &self.identity, headers)
    }

    fn usable_connection(&self) -> Option<Arc<Connection>> {
        let state = self.state.lock();
        state.connection.clone().filter(|_| state.is_healthy)
    }

    fn mark_unhealthy(&self, recovery: Recovery) {
        let was_healthy = std::mem::replace(&mut self.state.lock().is_healthy, false);
        if was_healthy {
            self.request_recovery(recovery);
        }
    }

    fn request_recovery(&self, recovery: Recovery) {
        self.state.lock().pending_recovery.get_or_insert(recovery);
        self.recovery_requested.notify_one();
    }
}

// The life of the connection

impl RpcClient {
    /// Logs in and connects. The caller goes on even if both fail; [`RpcClient::maintain`] keeps trying.
    pub(crate) async fn start(self: &Arc<Self>) {
        self.login.refresh().await;
        for _ in 0..MAX_ATTEMPTS {
            if self.connect(self.next_server()).await {
                return;
            }
        }
        self.request_recovery(RECONNECT);
    }

    /// The background work of a started client. Never returns.
    pub(crate) async fn maintain(self: Arc<Self>) {
        tokio::join!(self.login.keep_fresh(), self.keep_connected());
    }

    async fn keep_connected(self: &Arc<Self>) {
        loop {
            let _ = timeout(KEEP_ALIVE, self.recovery_requested.notified()).await;
            let recovery = self.state.lock().pending_recovery.take();
            let is_idle = self.state.lock().last_active.elapsed() >= KEEP_ALIVE;
            match recovery {
                Some(Recovery::Reconnect { suggested }) => self.reconnect(suggested).await,
                Some(Recovery::CheckHealth) if self.passes_health_check().await => self.state.lock().is_healthy = true,
                Some(Recovery::CheckHealth) => self.reconnect(None).await,
                None if is_idle && !self.passes_health_check().await => {
                    self.state.lock().is_healthy = false;
                    self.reconnect(None).await;
                }
                None => {}
            }
        }
    }

    /// Any response decides the check; only a call without a response is repeated.
    async fn passes_health_check(&self) -> bool {
        let Some(connection) = self.state.lock().connection.clone() else {
            return false;
        };
        sleep(HEALTH_CHECK_JITTER.mul_f64(fastrand::f64())).await;
        let request = HealthCheckRequest {};
        let message = encode(HealthCheckRequest::KIND, &request, &self.identity, HashMap::new());
        for _ in 0..MAX_ATTEMPTS {
            match connection.call(message.clone(), self.context.patience.timeout()).await {
                Ok(_) => {
                    self.state.lock().last_active = Instant::now();
                    return true;
                }
                Err(CallError::ErrorResponse { code } | CallError::Rejected { code }) => {
                    self.context.record(Incident::ErrorResponse { code });
                    return false;
                }
                Err(CallError::Timeout) => {
                    self.context.record(Incident::HealthCheckTimeout);
                    if self.context.patience == Patience::Impatient {
                        return false;
                    }
                }
                Err(CallError::NotConnected | CallError::Broken) => {}
            }
        }
        false
    }

    async fn reconnect(self: &Arc<Self>, suggested: Option<SocketAddr>) {
        let servers = &self.context.servers;
        let mut suggested = suggested.filter(|server| servers.contains(server));
        let mut failures = 0;
        while !self
            .connect(suggested.take().unwrap_or_else(|| self.next_server()))
            .await
        {
            let passes = (failures / servers.len()) as u32;
            sleep((BACKOFF_STEP * (passes + 1)).min(MAX_BACKOFF)).await;
            failures += 1;
        }
        self.context.record(Incident::Reconnect);
    }

    /// Returns whether a new connection has replaced the old one.
    async fn connect(self: &Arc<Self>, server: SocketAddr) -> bool {
        let opened = Connection::open(&self.context, &self.identity, self.purpose, server).await;
        let Some((connection, pushes)) = opened else {
            return false;
        };
        let id = connection.info.id;
        {
            let mut state = self.state.lock();
            if let Some(replaced) = state.connection.replace(Arc::new(connection)) {
                replaced.close();
            }
            state.is_healthy = true;
            state.pending_recovery = None;
        }
        tokio::spawn(receive_pushes(Arc::downgrade(self), id, pushes));
        self.listener.on_connected();
        true
    }

    fn next_server(&self) -> SocketAddr {
        let mut state = self.state.lock();
        state.server_index = (state.server_index + 1) % self.context.servers.len();
        self.context.servers[state.server_index]
    }

    fn on_push(&self, message: ServerMessage, pushes: &mut PushStream) {
        self.state.lock().last_active = Instant::now();
        let payload = match message {
            ServerMessage::List(list) => {
                self.context.counters.lock().pushes += 1;
                self.listener.on_list_push(&list);
                return pushes.acknowledge(LIST_PUSH, &list.request_id);
            }
            ServerMessage::Other(payload) => payload,
        };
        let request = match PushRequest::read(&payload) {
            Ok(Some(request)) => request,
            Ok(None) => return,
            Err(error) => return self.context.fail(anyhow::Error::msg(error)),
        };
        match request.push {
            ServerPush::Text(_) => self.listener.on_config_change(),
            ServerPush::Reset { server } if self.healthy_connection().is_some() => {
                let suggested = server.and_then(|address| address.parse().ok());
                self.request_recovery(Recovery::Reconnect { suggested });
            }
            _ => {}
        }
        pushes.acknowledge(payload.kind(), &request.request_id);
    }
}

/// Ends with the connection. It holds the client weakly, because the client owns that connection.
async fn receive_pushes(client: Weak<RpcClient>, connection: ConnectionId, mut pushes: PushStream) {
    loop {
        let message = pushes.next().await;
        let is_current = |client: &Arc<RpcClient>| client.latest_connection() == Some(connection);
        let Some(client) = client.upgrade().filter(is_current) else {
            return;
        };
        match message {
            Some(message) => client.on_push(message, &mut pushes),
            None => return client.mark_unhealthy(RECONNECT),
        }
    }
}

fn is_unregistered(error: CallError) -> bool {
    matches!(error, CallError::ErrorResponse { code } if code == ResultStatus::UNREGISTERED)
}
