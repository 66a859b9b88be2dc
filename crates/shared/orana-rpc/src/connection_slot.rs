//! The current connection to a provider, for both protocols: whether there is one, and whether a call should wait for the
//! next one. A task of the protocol opens the connections.
//!
//! ```text
//!   Connecting ─▶ Open ─ orderly close ─▶ Connecting ─ failed attempt ─▶ Down ─ later attempt ─▶ Open
//! ```

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orana_core::{CallOptions, ConnectionState, RpcError, RpcErrorCode};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::dubbo::TimeBudget;

/// A connection that has lasted this long was no failure, even if it has served no call. Idle timeouts can be one second.
pub(crate) const STABLE_TIME: Duration = Duration::from_millis(500);

/// A peer counts as down once it has closed this many connections in a row at once, without serving a call.
const MAX_USELESS_CONNECTIONS: usize = 2;

/// What the invokers share with the task that connects.
#[derive(Debug)]
pub(crate) struct ConnectionSlot<C> {
    state: watch::Sender<SlotState<C>>,
    /// Whether the first call opens the connection.
    is_lazy: bool,
    /// See [`MAX_USELESS_CONNECTIONS`]. One that accepts no more calls does not count while it is still running some.
    useless_connections: AtomicUsize,
    unused: CancellationToken,
}

/// Keeps the task of a slot running. Dropping it closes the connection.
#[derive(Debug)]
pub(crate) struct SlotOwner<C> {
    slot: Arc<ConnectionSlot<C>>,
    _in_use: DropGuard,
}

#[derive(Debug)]
struct SlotState<C> {
    phase: Phase<C>,
    /// The number of finished attempts.
    attempts: u64,
    /// Whether the next attempt starts without its delay.
    is_requested: bool,
}

#[derive(Debug)]
enum Phase<C> {
    /// Before the first attempt has ended, or the first one after an orderly close.
    Connecting(RpcError),
    Open {
        connection: Arc<C>,
        since: Instant,
    },
    Down(RpcError),
}

/// How a connection has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionEnd {
    /// The peer has closed it, as proxies and idle timeouts do.
    ClosedByPeer,
    /// The peer has stopped responding or has sent invalid data, or no reconnect follows.
    Failed,
}

impl<C> Phase<C> {
    fn connection(&self) -> Result<Arc<C>, RpcError> {
        match self {
            Phase::Open { connection, .. } => Ok(Arc::clone(connection)),
            Phase::Connecting(reason) | Phase::Down(reason) => Err(reason.clone()),
        }
    }

    /// When `wanted` was opened, if it is the current connection.
    fn opened_at(&self, wanted: &Arc<C>) -> Option<Instant> {
        match self {
            Phase::Open { connection, since } if Arc::ptr_eq(connection, wanted) => Some(*since),
            _ => None,
        }
    }
}

impl<C: Send + Sync + 'static> SlotOwner<C> {
    /// Starts the task that `connect_loop` returns. It must end when [`ConnectionSlot::while_in_use`] says so.
    pub(crate) fn spawn<F>(is_lazy: bool, connect_loop: impl FnOnce(Arc<ConnectionSlot<C>>) -> F) -> SlotOwner<C>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let slot = Arc::new(ConnectionSlot {
            state: watch::Sender::new(SlotState {
                phase: Phase::Connecting(RpcError::new(RpcErrorCode::Network, "not connected")),
                attempts: 0,
                is_requested: !is_lazy,
            }),
            is_lazy,
            useless_connections: AtomicUsize::new(0),
            unused: CancellationToken::new(),
        });
        tokio::spawn(connect_loop(Arc::clone(&slot)));
        SlotOwner {
            _in_use: slot.unused.clone().drop_guard(),
            slot,
        }
    }

    /// See [`orana_core::Invoker::connection_state`].
    pub(crate) fn connection_state(&self) -> ConnectionState {
        let state = self.state.borrow();
        let (slot, attempts) = (&self.slot, state.attempts);
        match state.phase {
            Phase::Open { .. } => ConnectionState::Open,
            Phase::Down(_) => ConnectionState::Down,
            Phase::Connecting(_) => {
                let slot = Arc::clone(slot);
                ConnectionState::Connecting(Box::pin(async move { slot.attempt_after(attempts).await }))
            }
        }
    }
}

impl<C> Deref for SlotOwner<C> {
    type Target = ConnectionSlot<C>;

    fn deref(&self) -> &ConnectionSlot<C> {
        &self.slot
    }
}

// The side of the invokers ------------------------------------------------------------------------

impl<C> ConnectionSlot<C> {
    /// Whether a call is likely to succeed. True for an unused lazy connection.
    pub(crate) fn is_available(&self, is_healthy: impl FnOnce(&C) -> bool) -> bool {
        let state = self.state.borrow();
        match &state.phase {
            Phase::Open { connection, .. } => is_healthy(connection),
            Phase::Connecting(_) | Phase::Down(_) => self.is_lazy && state.attempts == 0,
        }
    }

    /// Returns the connection, if necessary after an attempt without delay.
    pub(crate) async fn connect(&self) -> Result<Arc<C>, RpcError> {
        let attempts = {
            let state = self.state.borrow();
            if let Phase::Open { connection, .. } = &state.phase {
                return Ok(Arc::clone(connection));
            }
            state.attempts
        };
        self.attempt_after(attempts).await;
        self.state.borrow().phase.connection()
    }

    /// Returns the connection for a call. Only the first connection is awaited here, for at most the timeout of the call.
    /// Whether to wait for a later one depends on the other providers, so the cluster decides that.
    ///
    /// # Errors
    /// There is no connection. The error is [unsent](RpcError::is_unsent).
    pub(crate) async fn for_call(&self, options: &CallOptions, configured: Duration) -> Result<Arc<C>, RpcError> {
        {
            let state = self.state.borrow();
            if state.attempts > 0 {
                return state.phase.connection().map_err(|error| error.with_unsent(true));
            }
        }
        let limit = TimeBudget::new(options, configured)?.deadline;
        let timed_out = |_| {
            Err(RpcError::new(
                RpcErrorCode::Network,
                "no connection within the timeout of the call",
            ))
        };
        let connected = Box::pin(timeout_at(limit, self.connect())).await;
        connected
            .unwrap_or_else(timed_out)
            .map_err(|error| error.with_unsent(true))
    }

    /// Records the first response on a connection.
    pub(crate) fn note_first_response(&self) {
        self.useless_connections.store(0, Ordering::Relaxed);
    }

    /// Records that the socket of a connection is closed.
    pub(crate) fn note_end(&self, has_responded: bool, lifetime: Duration) {
        match has_responded || lifetime >= STABLE_TIME {
            true => self.useless_connections.store(0, Ordering::Relaxed),
            false => _ = self.useless_connections.fetch_add(1, Ordering::Relaxed),
        }
    }

    /// Ends the use of `connection`, unless that has happened already. A peer that closes its connections without serving a
    /// call counts as down, so that calls fail fast and do not bypass the backoff.
    pub(crate) fn close(&self, connection: &Arc<C>, end: ConnectionEnd, reason: RpcError) {
        self.state.send_if_modified(|state| {
            let Some(since) = state.phase.opened_at(connection) else {
                return false;
            };
            let useless = self.useless_connections.load(Ordering::Relaxed);
            let has_worked = useless < MAX_USELESS_CONNECTIONS || since.elapsed() >= STABLE_TIME;
            state.phase = match end {
                ConnectionEnd::ClosedByPeer if has_worked => Phase::Connecting(reason),
                ConnectionEnd::ClosedByPeer | ConnectionEnd::Failed => Phase::Down(reason),
            };
            true
        });
    }

    /// Waits until `connection` is no longer the current one.
    pub(crate) async fn closed(&self, connection: &Arc<C>) {
        self.wait_for(|state| state.phase.opened_at(connection).is_none()).await;
    }

    /// Waits until more than `attempts` attempts have ended, and spares the next one its delay.
    async fn attempt_after(&self, attempts: u64) {
        self.state
            .send_if_modified(|state| state.attempts == attempts && !std::mem::replace(&mut state.is_requested, true));
        self.wait_for(|state| state.attempts > attempts).await;
    }

    async fn wait_for(&self, condition: impl FnMut(&SlotState<C>) -> bool) {
        // The sender is a field of `self`, so the channel stays open.
        let _ = self.state.subscribe().wait_for(condition).await;
    }
}

// The side of the task ----------------------------------------------------------------------------

impl<C> ConnectionSlot<C> {
    /// Returns the output of `future`, or `None` if the owner is dropped first.
    pub(crate) async fn while_in_use<F: Future>(&self, future: F) -> Option<F::Output> {
        self.unused.run_until_cancelled(future).await
    }

    /// Waits until an attempt is wanted without delay.
    pub(crate) async fn attempt_requested(&self) {
        self.wait_for(|state| state.is_requested).await;
    }

    /// Records the end of an attempt.
    pub(crate) fn finish_attempt(&self, outcome: Result<Arc<C>, RpcError>) {
        let since = Instant::now();
        self.state.send_modify(|state| {
            state.phase = outcome.map_or_else(Phase::Down, |connection| Phase::Open { connection, since });
            state.attempts += 1;
            state.is_requested = false;
        });
    }

    /// Whether the last close was orderly, and no attempt has ended since.
    pub(crate) fn is_connecting(&self) -> bool {
        matches!(self.state.borrow().phase, Phase::Connecting(_))
    }
}

#[cfg(test)]
mod tests {
    use super::ConnectionEnd::{ClosedByPeer, Failed};
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn calls_wait_only_for_a_peer_that_has_served_or_stayed() {
        let reason = || RpcError::new(RpcErrorCode::Network, "closed");
        let slot = SlotOwner::spawn(false, |_| async {});
        for (has_responded, lifetime, end, is_awaited) in [
            (false, Duration::ZERO, ClosedByPeer, true),
            (false, Duration::ZERO, ClosedByPeer, false),
            (false, Duration::from_secs(1), ClosedByPeer, true),
            (false, Duration::from_secs(1), ClosedByPeer, true),
            (true, Duration::ZERO, ClosedByPeer, true),
            (true, STABLE_TIME, Failed, false),
        ] {
            let connection = Arc::new(());
            slot.finish_attempt(Ok(Arc::clone(&connection)));
            slot.close(&Arc::new(()), Failed, reason());
            assert!(slot.is_available(|()| true), "another connection has closed this one");
            tokio::time::advance(lifetime).await;
            slot.note_end(has_responded, lifetime);
            slot.close(&connection, end, reason());
            assert_eq!(slot.is_connecting(), is_awaited, "{has_responded} {lifetime:?} {end:?}");
            let error = slot.for_call(&CallOptions::default(), STABLE_TIME).await.unwrap_err();
            assert!(error.is_unsent());
            slot.finish_attempt(Err(reason()));
            assert!(matches!(slot.connection_state(), ConnectionState::Down));
        }
    }
}
