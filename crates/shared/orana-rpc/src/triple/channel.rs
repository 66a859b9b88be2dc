//! The HTTP/2 connection to a provider, which reconnects by itself until its last owner is dropped.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::client::{Connection, SendRequest};
use h2::{Ping, PingPong};
use orana_core::{Backoff, RpcError, RpcErrorCode};
use orana_tls::TlsClientStream;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::either::Either;

use super::batched_socket::BatchedSocket;
use crate::dubbo::ClientOptions;
use crate::provider_tls::{ProviderTls, rejected_after_handshake};

/// A socket without or with TLS.
type ClientSocket = BatchedSocket<Either<TcpStream, Box<TlsClientStream>>>;

/// Initial and maximum delay between connection attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(3);

/// A port that rejects plain text ends the connection within this time.
const REJECTION_TIME: Duration = Duration::from_secs(1);

/// Bytes that the provider may send before a call reads them, for one response and for the connection.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 16 << 20;

/// A connection that is open or being opened. Dropping it closes the connection.
#[derive(Debug)]
pub(super) struct TripleChannel {
    /// Dropping the receiver ends the task that owns the sender.
    state: watch::Receiver<ChannelState>,
    /// The number of the attempt that is requested without delay: for the first call of a lazy channel, and
    /// after the provider has said that it closes the present connection.
    requested: watch::Sender<u64>,
    lazy: bool,
}

#[derive(Clone, Debug, Default)]
struct ChannelState {
    /// Sends requests, while there is a connection.
    sender: Option<SendRequest<Bytes>>,
    /// Number of finished attempts.
    attempts: u64,
    /// Why there is no connection.
    reason: Option<RpcError>,
}

/// A connection whose task has not started yet.
struct OpenConnection {
    connection: Connection<ClientSocket>,
    socket: ClientSocket,
    pings: Option<PingPong>,
}

impl TripleChannel {
    /// Starts connecting to `address`, unless the channel is lazy.
    pub(super) fn new(
        address: Arc<str>,
        lazy: bool,
        options: ClientOptions,
        tls: Option<ProviderTls>,
    ) -> TripleChannel {
        let (sender, state) = watch::channel(ChannelState::default());
        let (requested, requests) = watch::channel(0);
        tokio::spawn(connect_loop(address, lazy, options, tls, sender, requests));
        TripleChannel { state, requested, lazy }
    }

    /// Whether a call is likely to succeed. True for an unused lazy channel.
    pub(super) fn is_available(&self) -> bool {
        let state = self.state.borrow();
        state.sender.is_some() || (self.lazy && state.attempts == 0)
    }

    /// The sender of the open connection. Waits until `deadline` while the first attempt is under way.
    pub(super) async fn sender(&self, deadline: Instant) -> Result<SendRequest<Bytes>, RpcError> {
        let mut state = self.state.clone();
        {
            let state = state.borrow();
            match (&state.sender, &state.reason) {
                (Some(sender), _) => return Ok(sender.clone()),
                (None, Some(reason)) => return Err(reason.clone()),
                (None, None) => self.request_attempt(state.attempts),
            }
        }
        let ended = |state: &ChannelState| state.sender.is_some() || state.reason.is_some();
        match timeout_at(deadline, state.wait_for(ended)).await {
            Ok(Ok(state)) => match (&state.sender, &state.reason) {
                (Some(sender), _) => Ok(sender.clone()),
                (None, Some(reason)) => Err(reason.clone()),
                (None, None) => Err(network_error("not connected")),
            },
            Ok(Err(_)) => Err(network_error("the connection was dropped")),
            Err(_) => Err(network_error("no connection within the timeout of the call")),
        }
    }

    /// Requests another attempt after `ended` finished attempts.
    fn request_attempt(&self, ended: u64) {
        self.requested
            .send_modify(|requested| *requested = (*requested).max(ended + 1));
    }

    /// Waits for another connection than the one that no longer accepts requests.
    pub(super) async fn replace(&self, deadline: Instant) -> Result<SendRequest<Bytes>, RpcError> {
        let mut state = self.state.clone();
        let attempts = state.borrow().attempts;
        self.request_attempt(attempts);
        // Without an answer in time, the present state decides.
        let _ = timeout_at(deadline, state.wait_for(|state| state.attempts > attempts)).await;
        self.sender(deadline).await
    }
}

/// Waits until an attempt after the first `ended` ones is requested.
async fn attempt_requested(requests: &mut watch::Receiver<u64>, ended: u64) {
    if requests.wait_for(|requested| *requested > ended).await.is_err() {
        // The owner is gone, which the caller notices by itself.
        std::future::pending().await
    }
}

/// Connects and reconnects until all owners are dropped.
async fn connect_loop(
    address: Arc<str>,
    lazy: bool,
    options: ClientOptions,
    tls: Option<ProviderTls>,
    state: watch::Sender<ChannelState>,
    mut requests: watch::Receiver<u64>,
) {
    if lazy {
        tokio::select! {
            () = state.closed() => return,
            () = attempt_requested(&mut requests, 0) => {}
        }
    }
    // Connections that no longer accept requests finish their calls.
    let mut connections = JoinSet::new();
    let mut backoff = Backoff::new(RETRY_DELAY, MAX_RETRY_DELAY);
    let mut attempts = 0;
    loop {
        let connected = tokio::select! {
            () = state.closed() => return,
            connected = connect(&address, &options, tls.as_ref()) => connected,
        };
        attempts += 1;
        match connected {
            Ok((sender, open)) => {
                tracing::debug!(address = &*address, "connected");
                let connected_at = Instant::now();
                let interval = options.heartbeat_interval;
                let current = connections.spawn(drive(open, interval)).id();
                state.send_modify(|state| {
                    state.sender = Some(sender);
                    state.attempts = attempts;
                    state.reason = None;
                });
                let reason = loop {
                    tokio::select! {
                        () = state.closed() => return,
                        () = attempt_requested(&mut requests, attempts) => break network_error("the provider closes the connection"),
                        Some(ended) = connections.join_next_with_id() => match ended {
                            Ok((id, reason)) if id == current => break reason,
                            Err(error) if error.id() == current => break network_error("the connection task failed"),
                            _ => {}
                        },
                    }
                };
                let reason = if tls.is_none() && connected_at.elapsed() < REJECTION_TIME {
                    network_error(format!(
                        "{}; it ended at once, so the provider may require TLS",
                        reason.message()
                    ))
                    .with_source(reason)
                } else {
                    reason
                };
                tracing::debug!(address = &*address, %reason, "connection lost");
                state.send_modify(|state| {
                    state.sender = None;
                    state.reason = Some(reason);
                });
                // A port with another protocol accepts each connection and closes it at once.
                if connected_at.elapsed() >= MAX_RETRY_DELAY {
                    backoff.reset();
                    continue;
                }
            }
            Err(reason) => state.send_modify(|state| {
                state.attempts = attempts;
                state.reason = Some(reason);
            }),
        }
        tokio::select! {
            () = state.closed() => return,
            () = sleep(backoff.next_delay()) => {}
            () = attempt_requested(&mut requests, attempts) => {}
        }
    }
}

/// Connects. Each step has the whole `connect.timeout`.
async fn connect(
    address: &str,
    options: &ClientOptions,
    tls: Option<&ProviderTls>,
) -> Result<(SendRequest<Bytes>, OpenConnection), RpcError> {
    let limit = options.connect_timeout;
    let timed_out = |_: Elapsed| network_error(format!("no connection within {limit:?}"));
    let failed = |error: io::Error| network_error(format!("cannot connect: {error}")).with_source(error);
    let connected = timeout(limit, TcpStream::connect(address)).await.map_err(timed_out)?;
    let socket = connected.map_err(failed)?;
    socket.set_nodelay(true).map_err(failed)?;
    let socket = BatchedSocket::new(match tls {
        Some(tls) => Either::Right(Box::new(Box::pin(tls.handshake(address, socket, limit)).await?)),
        None => Either::Left(socket),
    });
    let start_http2 = async {
        let handshake = h2::client::Builder::new()
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .enable_push(false)
            .handshake(socket.clone());
        let started = socket.drive(handshake).await;
        let (sender, mut connection) = started.map_err(|error| failed(io::Error::other(error)))?;
        let mut open = OpenConnection {
            pings: connection.ping_pong(),
            connection,
            socket: socket.clone(),
        };
        if tls.is_some() {
            open.wait_until_accepted().await?;
        }
        Ok::<_, RpcError>((sender, open))
    };
    timeout(limit, start_http2).await.map_err(timed_out)?
}

impl OpenConnection {
    /// Waits for the answer to a ping, which shows that the provider accepts the certificate of this consumer.
    async fn wait_until_accepted(&mut self) -> Result<(), RpcError> {
        let Some(pings) = &mut self.pings else {
            return Ok(());
        };
        tokio::select! {
            ended = self.socket.drive(&mut self.connection) => Err(match ended {
                Ok(()) => rejected_after_handshake("closed"),
                Err(error) => rejected_after_handshake(error),
            }),
            answered = pings.ping(Ping::opaque()) => answered.map(drop).map_err(rejected_after_handshake),
        }
    }
}

/// Drives a connection until it ends, and returns the reason.
async fn drive(open: OpenConnection, heartbeat: Duration) -> RpcError {
    let OpenConnection {
        connection,
        socket,
        pings,
    } = open;
    tokio::select! {
        ended = socket.drive(connection) => match ended {
            Ok(()) => network_error("the provider closed the connection"),
            Err(error) => network_error(format!("the connection broke: {error}")).with_source(error),
        },
        () = provider_gone(pings, heartbeat) => network_error("the provider does not respond to pings"),
    }
}

/// Completes when the provider no longer answers pings.
async fn provider_gone(pings: Option<PingPong>, interval: Duration) {
    let Some(mut pings) = pings else {
        return std::future::pending().await;
    };
    loop {
        sleep(interval).await;
        if !matches!(timeout(interval, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
            return;
        }
    }
}

pub(super) fn network_error(message: impl Into<Box<str>>) -> RpcError {
    RpcError::new(RpcErrorCode::Network, message)
}
