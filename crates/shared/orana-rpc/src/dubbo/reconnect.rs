//! A connection to a provider that reconnects by itself until its last owner is dropped.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Backoff, LogThrottle, jitter};
use tokio::time::{Instant, timeout};

use super::client::ClientOptions;
use super::provider_connection::{ProbeState, ProviderConnection};
use super::provider_socket::ProviderSocket;
use crate::connection_slot::{ConnectionEnd, ConnectionSlot, SlotOwner};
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
pub(super) type ReconnectingConnection = SlotOwner<ProviderConnection>;

/// Starts connecting, unless the connection is lazy.
pub(super) fn start(options: ConnectionOptions, tls: Option<ProviderTls>) -> ReconnectingConnection {
    SlotOwner::spawn(options.lazy, |slot| reconnect_loop(options, tls, slot))
}

/// Connects and reconnects until the owner is dropped.
async fn reconnect_loop(
    options: ConnectionOptions,
    tls: Option<ProviderTls>,
    slot: Arc<ConnectionSlot<ProviderConnection>>,
) {
    let options = &options;
    let address = &*options.address;
    // Without a pause, only a request starts the next attempt.
    let mut pause = Duration::MAX;
    let mut failures = 0;
    let mut probe_state = ProbeState::Trusted;
    let mut log_throttle = LogThrottle::new(LOG_INTERVAL);
    loop {
        let attempt = async {
            let _ = timeout(pause, slot.attempt_requested()).await;
            ProviderSocket::connect(options, tls.as_ref()).await
        };
        let Some(connected) = slot.while_in_use(attempt).await else {
            return;
        };
        match connected {
            Ok(socket) => {
                tracing::debug!(address, "connected");
                let opened_at = Instant::now();
                let (connection, mut task) = ProviderConnection::open(socket, options, opened_at, probe_state);
                slot.finish_attempt(Ok(Arc::clone(&connection)));
                let Some(reason) = slot.while_in_use(&mut task).await else {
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
                slot.note_end(connection.has_responded(), opened_at.elapsed());
                let end = match options.reconnect && connection.is_proven() && !connection.is_suspect() {
                    true => ConnectionEnd::ClosedByPeer,
                    false => ConnectionEnd::Failed,
                };
                slot.close(&connection, end, reason);
            }
            Err(reason) => {
                if failures == 0 {
                    tracing::info!(address, %reason, "connection failed, retrying");
                }
                slot.finish_attempt(Err(reason));
            }
        }
        if !options.reconnect {
            continue;
        }
        let (first, most) = match probe_state {
            ProbeState::NeedsResponse => (UNRESPONSIVE_RETRY_DELAY, MAX_UNRESPONSIVE_RETRY_DELAY),
            ProbeState::Trusted | ProbeState::NeedsMessage => (RETRY_DELAY, MAX_RETRY_DELAY),
        };
        // Consumers must not reconnect to a restarted provider at the same time.
        pause = jitter(Backoff::new(first, most).delay(failures), 1.0..1.5, fastrand::f64());
        failures += 1;
    }
}
