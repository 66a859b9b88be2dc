//! A connection to a Nacos server. It acknowledges server requests, sends health checks, renews the
//! login, and returns all other pushes.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use http::Method;
use orana_core::{Backoff, BoxFuture};
use orana_wire::nacos::setup::{ConnectionPurpose, ConnectionSetupRequest, HealthCheckRequest, ServerCheckRequest};
use orana_wire::nacos::{Payload, PushRequest, ServerPush, acknowledge, server_version};
use tokio::time::{Instant, sleep, sleep_until};

use super::access_token::{self, AccessToken};
use super::error::NacosRequestError;
use super::form_request;
use super::grpc_client::NacosGrpcClient;
use super::grpc_stream::GrpcStream;
use super::settings::NacosSettings;
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls_hint::with_hint_after_close;

/// Interval and timeout of the health checks.
const HEALTH_CHECK: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(3));

/// The number of failed health checks in a row after which the connection is lost.
const MAX_MISSED_HEALTH_CHECKS: u32 = 2;

/// Timeouts for the first request, and until the server accepts requests on a new connection.
const SERVER_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
const SETUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The first delay before a new connection is tested again.
const SETUP_POLL_DELAY: Duration = Duration::from_millis(10);

/// The time for the acknowledgment of a redirection to leave. The server waits for it before it redirects
/// the next client.
const REDIRECT_DELAY: Duration = Duration::from_millis(100);

/// The connection.
pub(crate) struct NacosConnection {
    /// Sends requests on this connection.
    pub(crate) client: NacosGrpcClient,
    /// The cluster ID, if the server is Orana and has quorum.
    pub(super) cluster: Option<String>,
    stream: GrpcStream,
    /// Health checks and logins. Returns when the connection is lost.
    maintenance: BoxFuture<'static, NacosSessionEnd>,
    /// If set, `maintenance` only waits for [`REDIRECT_DELAY`].
    is_redirected: bool,
    warned: bool,
}

/// Why a connection ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NacosSessionEnd {
    /// The connection was lost, or the server no longer knows it.
    #[error("{0}")]
    Lost(String),
    /// The server requests a reconnect, to the given `host:port` if any.
    #[error("the server requests a reconnect to {}", .0.as_deref().unwrap_or("any server"))]
    Redirected(Option<String>),
    /// This program has closed the connection.
    #[error("the session is closed")]
    Closed,
}

impl NacosConnection {
    /// Opens a connection: login, server check, stream, setup, and the proof that the server accepts
    /// requests. It skips the login if `token` is still good.
    pub(super) async fn open(
        settings: &Arc<NacosSettings>,
        purpose: ConnectionPurpose,
        server: &ServerAddress,
        token: AccessToken,
    ) -> Result<NacosConnection, SessionError> {
        let renewal = match token.renewal() {
            Some(delay) if !delay.is_zero() => Some(delay),
            _ => token.login(settings, server).await?,
        };
        let client = match NacosGrpcClient::connect(settings, server, &token).await {
            Ok(client) => client,
            Err(why) => return Err(diagnose(settings, server, why).await),
        };
        let (check, cluster) = match client.check(&ServerCheckRequest::default(), SERVER_CHECK_TIMEOUT).await {
            Ok(check) => check,
            Err(failure) => {
                let cause = match failure {
                    NacosRequestError::Lost(cause) => with_hint_after_close(&cause, settings.tls.is_some()),
                    other => other.to_string(),
                };
                let why = format!("{server} does not respond over gRPC: {cause}");
                return Err(diagnose(settings, server, why).await);
            }
        };
        tracing::debug!(%server, connection = check.connection_id, "connected");
        let stream = client.open_stream();
        let mut connection = NacosConnection {
            maintenance: Box::pin(maintain(client.clone(), renewal)),
            client,
            cluster,
            stream,
            is_redirected: false,
            warned: false,
        };
        connection.set_up(purpose, check.support_ability_negotiation).await?;
        Ok(connection)
    }

    /// Sends the setup message. The server does not acknowledge it, so wait until it accepts requests.
    async fn set_up(&mut self, purpose: ConnectionPurpose, negotiates: bool) -> Result<(), SessionError> {
        let deadline = Instant::now() + SETUP_TIMEOUT;
        let unreachable = |why: String| SessionError::Unreachable(why);
        // The configuration service can call the empty namespace `public`. The naming service has no
        // empty namespace.
        let mut setup = ConnectionSetupRequest::new(purpose, &self.client.settings.namespace);
        setup.labels.extend(self.client.settings.labels.iter().cloned());
        let body = serde_json::to_vec(&setup).map_err(|error| unreachable(error.to_string()))?;
        let payload = Payload::new(ConnectionSetupRequest::KIND, body, self.client.token.headers());
        self.stream
            .send(payload)
            .map_err(|error| unreachable(error.to_string()))?;
        let client = self.client.clone();
        let mut known = std::pin::pin!(wait_registered(client));
        let (mut is_known, mut is_negotiated) = (false, !negotiates);
        while !is_known || !is_negotiated {
            tokio::select! {
                outcome = &mut known, if !is_known => {
                    outcome.map_err(|failure| unreachable(failure.to_string()))?;
                    is_known = true;
                }
                message = self.stream.receive() => match self.handle_message(message) {
                    Ok(Some(ServerPush::Abilities(abilities))) => {
                        self.client.grpc_persistence = abilities.get("supportPersistentInstanceByGrpc").is_some_and(|can| *can);
                        is_negotiated = true;
                    }
                    Ok(_) => {}
                    Err(end) => return Err(unreachable(format!("connection setup failed: {end}"))),
                },
                () = sleep_until(deadline) => {
                    if !is_known {
                        return Err(unreachable(format!("connection setup timed out after {SETUP_TIMEOUT:?}")));
                    }
                    // The server has announced abilities but not sent them: treat it as a server without
                    // abilities.
                    is_negotiated = true;
                }
            }
        }
        Ok(())
    }

    /// Returns the next push that is not about the connection itself. Cancel safe. The connection is
    /// unusable after an error.
    pub(crate) async fn next_push(&mut self) -> Result<ServerPush, NacosSessionEnd> {
        loop {
            tokio::select! {
                message = self.stream.receive(), if !self.is_redirected => {
                    if let Some(push @ (ServerPush::Service(_) | ServerPush::Text(_))) = self.handle_message(message)? {
                        return Ok(push);
                    }
                }
                end = &mut self.maintenance => return Err(end),
            }
        }
    }

    /// Acknowledges a message and returns its content, if it can be parsed.
    fn handle_message(
        &mut self,
        message: Result<Option<Payload>, NacosRequestError>,
    ) -> Result<Option<ServerPush>, NacosSessionEnd> {
        let lost = |failure: NacosRequestError| NacosSessionEnd::Lost(failure.to_string());
        let Some(payload) = message.map_err(lost)? else {
            return Err(NacosSessionEnd::Lost("the server closed the stream".into()));
        };
        let pushed = match PushRequest::read(&payload) {
            Ok(Some(pushed)) => pushed,
            Ok(None) => return Ok(None),
            Err(why) => {
                let registry = &*self.client.settings.address;
                if std::mem::replace(&mut self.warned, true) {
                    tracing::debug!(registry, why, "invalid server message skipped");
                } else {
                    tracing::warn!(
                        registry,
                        why,
                        "invalid server message skipped, further ones are logged at debug level"
                    );
                }
                return Ok(None);
            }
        };
        // If the server does not read the acknowledgments, the connection is unusable.
        if let Some(response) = acknowledge(payload.kind(), &pushed.request_id) {
            self.stream.send(response).map_err(lost)?;
        }
        match pushed.push {
            ServerPush::Reset { server } => {
                self.maintenance = Box::pin(sleep(REDIRECT_DELAY).map(|()| NacosSessionEnd::Redirected(server)));
                self.is_redirected = true;
                Ok(None)
            }
            push => Ok(Some(push)),
        }
    }
}

/// Checks the health of a connection and renews the login in time, until the connection is lost.
async fn maintain(client: NacosGrpcClient, renewal: Option<Duration>) -> NacosSessionEnd {
    tokio::select! {
        end = check_health(&client) => end,
        never = renew_login(&client, renewal) => match never {},
    }
}

async fn check_health(client: &NacosGrpcClient) -> NacosSessionEnd {
    let mut missed = 0;
    loop {
        if missed == 0 {
            sleep(HEALTH_CHECK.0).await;
        }
        match client.check(&HealthCheckRequest::default(), HEALTH_CHECK.1).await {
            Ok(_) => missed = 0,
            Err(NacosRequestError::Lost(why)) => return NacosSessionEnd::Lost(why),
            Err(failure) => {
                missed += 1;
                if missed == MAX_MISSED_HEALTH_CHECKS {
                    return NacosSessionEnd::Lost(format!("health checks failed: {failure}"));
                }
            }
        }
    }
}

/// Logs in again after `renewal` and whenever the token is about to expire. `None` if there is no login.
async fn renew_login(client: &NacosGrpcClient, mut renewal: Option<Duration>) -> Infallible {
    while let Some(delay) = renewal {
        sleep(delay).await;
        renewal = match client.token.login(&client.settings, &client.server).await {
            Ok(renewal) => renewal,
            Err(SessionError::Rejected(why) | SessionError::Unreachable(why)) => {
                let registry = &*client.settings.address;
                tracing::warn!(registry, why, "login renewal failed, retrying");
                Some(access_token::RENEWAL_RETRY_DELAY)
            }
        };
    }
    std::future::pending().await
}

/// Waits until the server accepts requests on the connection. Before that it rejects all except the
/// first.
async fn wait_registered(client: NacosGrpcClient) -> Result<(), NacosRequestError> {
    let mut backoff = Backoff::new(SETUP_POLL_DELAY, SETUP_POLL_DELAY * 32);
    loop {
        match client.check(&HealthCheckRequest::default(), SETUP_TIMEOUT).await {
            Ok(_) => return Ok(()),
            // The caller has its own deadline.
            Err(failure) if failure.is_connection_loss() => sleep(backoff.next_delay()).await,
            Err(failure) => return Err(failure),
        }
    }
}

/// Asks the server over HTTP why gRPC does not work.
async fn diagnose(settings: &NacosSettings, server: &ServerAddress, why: String) -> SessionError {
    let Ok(response) = form_request::send(settings, server, Method::GET, "v1/console/server/state", &[]).await else {
        return SessionError::Unreachable(why);
    };
    match server_version(response.body()) {
        Some(version) if version.starts_with(['0', '1']) => SessionError::Rejected(format!(
            "{server} is Nacos {version} without gRPC, Nacos 2.0 or newer is required"
        )),
        _ => SessionError::Unreachable(format!(
            "{why}; HTTP works at {server}: check that its gRPC port is open and that it is Nacos 2.0 or newer"
        )),
    }
}
