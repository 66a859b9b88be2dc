//! The HTTP/2 connection to a provider, which reconnects by itself until its last owner is dropped.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use h2::client::{Connection, SendRequest};
use h2::{Ping, PingPong};
use orana_core::{Backoff, RpcError, RpcErrorCode};
use orana_tls::TlsClientStream;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::either::Either;

use super::batched_socket::BatchedSocket;
use crate::connection_slot::{ConnectionEnd, ConnectionSlot, STABLE_TIME, SlotOwner};
use crate::dubbo::ClientOptions;
use crate::provider_tls::{ProviderTls, rejected_after_handshake};

/// A socket without or with TLS.
type ClientSocket = BatchedSocket<Either<TcpStream, Box<TlsClientStream>>>;

/// Initial and maximum delay between connection attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(3);

/// Bytes that the provider may send before a call reads them, for one response and for the connection.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 16 << 20;

/// A connection that is open or being opened. Dropping it closes the connection.
pub(super) type TripleChannel = SlotOwner<TripleConnection>;

/// What calls use of one connection.
#[derive(Debug)]
pub(super) struct TripleConnection {
    pub(super) sender: SendRequest<Bytes>,
    pub(super) responses: Arc<ResponseNote>,
}

/// Remembers whether a connection has served a call. Unlike a sender, it does not keep the connection open.
#[derive(Debug, Default)]
pub(super) struct ResponseNote(AtomicBool);

impl ResponseNote {
    pub(super) fn record(&self, channel: &TripleChannel) {
        if !self.has_any() {
            self.0.store(true, Ordering::Relaxed);
            channel.note_first_response();
        }
    }

    fn has_any(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// A connection whose task has not started yet.
struct OpenConnection {
    connection: Connection<ClientSocket>,
    socket: ClientSocket,
    pings: Option<PingPong>,
}

/// Starts connecting to `address`, unless the channel is lazy.
pub(super) fn start(address: Arc<str>, lazy: bool, options: ClientOptions, tls: Option<ProviderTls>) -> TripleChannel {
    SlotOwner::spawn(lazy, |slot| async move {
        slot.while_in_use(connect_loop(&address, &options, tls.as_ref(), &slot))
            .await;
    })
}

/// Connects and reconnects until it is dropped.
async fn connect_loop(
    address: &str,
    options: &ClientOptions,
    tls: Option<&ProviderTls>,
    slot: &Arc<ConnectionSlot<TripleConnection>>,
) {
    slot.attempt_requested().await;
    // Connections that no longer accept requests finish their calls.
    let mut connections = JoinSet::new();
    let mut backoff = Backoff::new(RETRY_DELAY, MAX_RETRY_DELAY);
    loop {
        match connect(address, options, tls).await {
            Ok((sender, open)) => {
                tracing::debug!(address, "connected");
                let (responses, connected_at) = (Arc::<ResponseNote>::default(), Instant::now());
                let driver = {
                    let (slot, responses) = (Arc::clone(slot), Arc::clone(&responses));
                    let driving = drive(open, options.heartbeat_interval);
                    driving.inspect(move |_| slot.note_end(responses.has_any(), connected_at.elapsed()))
                };
                let current = connections.spawn(driver).id();
                let connection = Arc::new(TripleConnection { sender, responses });
                slot.finish_attempt(Ok(Arc::clone(&connection)));
                let ended = async {
                    loop {
                        match connections.join_next_with_id().await {
                            Some(Ok((id, ended))) if id == current => break ended,
                            Some(_) => {}
                            None => break (ConnectionEnd::Failed, network_error("the connection task failed")),
                        }
                    }
                };
                tokio::select! {
                    (end, reason) = ended => {
                        tracing::debug!(address, %reason, "connection lost");
                        slot.close(&connection, end, reason);
                    }
                    // Only a call notices GOAWAY, while other calls keep the connection open.
                    () = slot.closed(&connection) => {}
                }
                if slot.is_connecting() || connected_at.elapsed() >= STABLE_TIME {
                    backoff.reset();
                    continue;
                }
            }
            Err(reason) => slot.finish_attempt(Err(reason)),
        }
        let _ = timeout(backoff.next_delay(), slot.attempt_requested()).await;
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
        open.wait_until_accepted().await.map_err(|reason| match tls {
            Some(_) => rejected_after_handshake(reason),
            None => network_error(format!(
                "the connection ended at once ({reason}), so the provider may require TLS or be stopping"
            )),
        })?;
        Ok::<_, RpcError>((sender, open))
    };
    timeout(limit, start_http2).await.map_err(timed_out)?
}

impl OpenConnection {
    /// Waits for the answer to a ping. It shows that a process has accepted the connection and the certificate of this
    /// consumer, and it follows the peer's limit for concurrent streams. A call that is sent earlier could be lost.
    async fn wait_until_accepted(&mut self) -> Result<(), String> {
        let Some(pings) = &mut self.pings else {
            return Ok(());
        };
        tokio::select! {
            ended = self.socket.drive(&mut self.connection) => Err(match ended {
                Ok(()) => "closed".to_owned(),
                Err(error) => error.to_string(),
            }),
            answered = pings.ping(Ping::opaque()) => answered.map(drop).map_err(|error| error.to_string()),
        }
    }
}

/// Drives a connection until it ends, and returns the reason.
async fn drive(open: OpenConnection, heartbeat: Duration) -> (ConnectionEnd, RpcError) {
    let OpenConnection {
        connection,
        socket,
        pings,
    } = open;
    tokio::select! {
        ended = socket.drive(connection) => match ended {
            Ok(()) => (ConnectionEnd::ClosedByPeer, network_error("the provider closed the connection")),
            Err(error) => (end_of(&error), network_error(format!("the connection broke: {error}")).with_source(error)),
        },
        () = provider_gone(pings, heartbeat) => {
            (ConnectionEnd::Failed, network_error("the provider does not respond to pings"))
        }
    }
}

/// An error that this side raises means that the peer has violated the protocol.
pub(super) fn end_of(error: &h2::Error) -> ConnectionEnd {
    match error.is_remote() || error.is_io() {
        true => ConnectionEnd::ClosedByPeer,
        false => ConnectionEnd::Failed,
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
