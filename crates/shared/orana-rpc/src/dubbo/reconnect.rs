//! A connection to a provider that reconnects by itself until its last owner is dropped.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Backoff, LogThrottle, RpcError, jitter};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::client::ClientOptions;
use super::provider_connection::{ProbeState, ProviderConnection, network_error};
use super::provider_socket::ProviderSocket;
use crate::provider_tls::ProviderTls;

/// Initial and maximum delay between connection attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(3);

/// The same for a provider that accepts connections and sends messages but does not respond to calls.
const UNRESPONSIVE_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_UNRESPONSIVE_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Minimum interval between log messages about lost connections to one provider.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Time for sending queued data after the last owner is dropped.
pub(super) const FLUSH_TIMEOUT: Duration = Duration::from_millis(500);

/// Options of a reconnecting connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ConnectionOptions {
    /// `host:port`
    pub(super) address: Arc<str>,
    /// Whether the first call opens the connection.
    pub(super) lazy: bool,
    /// Whether a lost connection is reopened.
    pub(super) reconnect: bool,
    /// Idle time after which the connection counts as lost.
    pub(super) heartbeat_timeout: Duration,
    /// The options of the connector, adjusted by the URL of the provider.
    pub(super) client: ClientOptions,
}

/// A connection that is open or being opened. Dropping it closes the connection.
#[derive(Debug)]
pub(super) struct ReconnectingConnection {
    /// Dropping the receiver ends the task that owns the sender.
    state: watch::Receiver<ConnectStatus>,
    /// The number of the attempt that is requested without delay, by the first call of a lazy connection or
    /// by a check whether the provider is back.
    requested: watch::Sender<u64>,
    lazy: bool,
}

#[derive(Clone, Debug, Default)]
struct ConnectStatus {
    connection: Option<Arc<ProviderConnection>>,
    /// Number of finished attempts.
    attempts: u64,
    /// Why there is no connection.
    reason: Option<RpcError>,
}

impl ReconnectingConnection {
    /// Starts connecting, unless the connection is lazy.
    pub(super) fn new(options: ConnectionOptions, tls: Option<ProviderTls>) -> ReconnectingConnection {
        let (sender, state) = watch::channel(ConnectStatus::default());
        let (requested, requests) = watch::channel(0);
        let lazy = options.lazy;
        tokio::spawn(reconnect_loop(options, tls, requests, sender));
        ReconnectingConnection { state, requested, lazy }
    }

    /// Requests an attempt without delay and waits for the connection. Returns the error of the attempt.
    pub(super) async fn wait_connected(&self) -> Result<(), RpcError> {
        let seen = {
            let state = self.state.borrow();
            if state.connection.is_some() {
                return Ok(());
            }
            state.attempts
        };
        self.request_attempt(seen);
        let ended = |state: &ConnectStatus| state.connection.is_some() || state.attempts > seen;
        self.wait_for_status(ended).await.map(drop)
    }

    /// Returns the connection for a call. Waits until `deadline`, but only for the first attempt.
    pub(super) async fn connection(&self, deadline: Instant) -> Result<Arc<ProviderConnection>, RpcError> {
        let seen = {
            let state = self.state.borrow();
            if let Some(connection) = &state.connection {
                return Ok(Arc::clone(connection));
            }
            if let Some(reason) = &state.reason {
                return Err(reason.clone());
            }
            state.attempts
        };
        self.request_attempt(seen);
        let ended = |state: &ConnectStatus| state.connection.is_some() || state.reason.is_some();
        match timeout_at(deadline, self.wait_for_status(ended)).await {
            Ok(connection) => connection,
            Err(_) => Err(network_error("no connection within the timeout of the call")),
        }
    }

    async fn wait_for_status(
        &self,
        ended: impl FnMut(&ConnectStatus) -> bool,
    ) -> Result<Arc<ProviderConnection>, RpcError> {
        let mut state = self.state.clone();
        let state = state
            .wait_for(ended)
            .await
            .map_err(|_| network_error("the connection was dropped"))?;
        match (&state.connection, &state.reason) {
            (Some(connection), _) => Ok(Arc::clone(connection)),
            (None, Some(reason)) => Err(reason.clone()),
            (None, None) => Err(network_error("not connected")),
        }
    }

    /// Whether a call is likely to succeed. True for an unused lazy connection.
    pub(super) fn is_available(&self) -> bool {
        let state = self.state.borrow();
        match &state.connection {
            Some(connection) => connection.is_available(),
            None => self.lazy && state.attempts == 0,
        }
    }

    /// Requests another attempt after `ended` finished attempts.
    fn request_attempt(&self, ended: u64) {
        self.requested
            .send_modify(|requested| *requested = (*requested).max(ended + 1));
    }
}

// -------------------------------------------------------------------------------------------------

/// Connects and reconnects until all owners are dropped.
async fn reconnect_loop(
    options: ConnectionOptions,
    tls: Option<ProviderTls>,
    mut requests: watch::Receiver<u64>,
    state: watch::Sender<ConnectStatus>,
) {
    let options = &options;
    let address = &*options.address;
    if options.lazy
        && while_in_use(&state, attempt_requested(&mut requests, 0))
            .await
            .is_none()
    {
        return;
    }
    let mut attempts = 0;
    let mut failures = 0;
    let mut probe_state = ProbeState::Trusted;
    let mut log_throttle = LogThrottle::new(LOG_INTERVAL);
    loop {
        let Some(connected) = while_in_use(&state, ProviderSocket::connect(options, tls.as_ref())).await else {
            return;
        };
        attempts += 1;
        match connected {
            Ok(socket) => {
                tracing::debug!(address, "connected");
                let (connection, mut task) = ProviderConnection::open(socket, options, Instant::now(), probe_state);
                state.send_modify(|state| {
                    state.connection = Some(Arc::clone(&connection));
                    state.attempts = attempts;
                });
                let Some(reason) = while_in_use(&state, &mut task).await else {
                    // One-way calls have already been reported as sent.
                    let _ = timeout(FLUSH_TIMEOUT, task.flush()).await;
                    return;
                };
                let before = std::mem::replace(&mut probe_state, connection.next_probe_state());
                // Reset the delay only for a provider that responds. A process that accepts and closes
                // connections is not the provider, and for an unresponsive provider other endpoints are
                // preferred.
                if connection.has_received_message() && connection.is_proven() {
                    failures = 0;
                }
                let no_news = before != ProbeState::Trusted && before == probe_state;
                if no_news || log_throttle.admit((), Instant::now().into_std()).is_none() {
                    tracing::debug!(address, %reason, "connection lost");
                } else {
                    tracing::info!(address, %reason, "connection lost");
                }
                state.send_modify(|state| {
                    state.connection = None;
                    state.reason = Some(reason);
                });
            }
            Err(reason) => {
                if failures == 0 {
                    tracing::info!(address, %reason, "connection failed, retrying");
                }
                state.send_modify(|state| {
                    state.attempts = attempts;
                    state.reason = Some(reason);
                });
            }
        }
        if !options.reconnect {
            // An explicit request still triggers an attempt.
            match while_in_use(&state, attempt_requested(&mut requests, attempts)).await {
                Some(()) => continue,
                None => return,
            }
        }
        let (first, most) = match probe_state {
            ProbeState::NeedsResponse => (UNRESPONSIVE_RETRY_DELAY, MAX_UNRESPONSIVE_RETRY_DELAY),
            ProbeState::Trusted | ProbeState::NeedsMessage => (RETRY_DELAY, MAX_RETRY_DELAY),
        };
        // Consumers must not reconnect to a restarted provider at the same time.
        let pause = jitter(Backoff::new(first, most).delay(failures), 1.0..1.5, fastrand::f64());
        failures += 1;
        tokio::select! {
            () = state.closed() => return,
            () = sleep(pause) => {}
            () = attempt_requested(&mut requests, attempts) => {}
        }
    }
}

/// Waits until an attempt after the first `ended` ones is requested. Requests for earlier attempts are
/// already fulfilled.
async fn attempt_requested(requests: &mut watch::Receiver<u64>, ended: u64) {
    if requests.wait_for(|requested| *requested > ended).await.is_err() {
        // The owner is dropped, which ends the loop.
        std::future::pending().await
    }
}

/// Returns the output of `future`, or `None` if all owners are dropped first.
async fn while_in_use<F: Future>(state: &watch::Sender<ConnectStatus>, future: F) -> Option<F::Output> {
    tokio::select! {
        () = state.closed() => None,
        output = future => Some(output),
    }
}
