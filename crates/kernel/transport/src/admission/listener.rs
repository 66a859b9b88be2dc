//! Accepts the connections of one client port, and prepares each for its protocol adapter. Each connection has its own
//! task from the start, so a slow client delays no other.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use orana_core::LogThrottle;
use orana_tls::{AcceptedStream, HandshakeError, TlsPolicy};
use orana_wire::proxy::{self, ProxyHeader, ProxyPreamble};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::first_bytes::{DetectedProtocol, SIGNATURE_BYTES};
use super::ledger::ConnectionSlot;
use super::route::is_loopback;
use super::{Admission, AdmittedClient, ClientRoute, PortKind};
use crate::scheduler::TurnRequest;

/// Delay after a failed `accept`, for example when no file descriptors are left.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);
/// Time for displaced connections to close.
const DISPLACEMENT_DELAY: Duration = Duration::from_millis(1);
/// A socket stays readable while bytes wait in it, so more bytes can only be polled for.
const PEEK_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which a silent client of `dubbo://` is served, so that it gets a heartbeat to answer.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// The answer to an HTTP client without TLS on a port that requires it.
const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 33\r\n\
    Connection: close\r\n\r\nthis port requires TLS (https://)";

/// A listening socket for clients.
pub struct ClientListener {
    socket: TcpListener,
    port: Arc<ListeningPort>,
}

struct ListeningPort {
    admission: Arc<Admission>,
    kind: PortKind,
    address: SocketAddr,
    /// `None` if clients do not use TLS.
    tls: Option<Arc<TlsPolicy>>,
}

/// A connection whose next byte belongs to the protocol of its port.
pub struct OpenedConnection {
    /// The socket, after the PROXY header and the TLS handshake.
    pub stream: AcceptedStream,
    /// Its place in the limits, which is released on drop.
    pub client: Arc<AdmittedClient>,
    /// Whether the client has begun with HTTP/2, or has chosen it in its TLS handshake.
    pub(crate) is_http2: bool,
}

/// Why a connection does not reach its protocol adapter.
enum OpeningError {
    /// The client has gone, or the reason is in the log already.
    Ended,
    Rejected(String),
}

impl ClientListener {
    /// Wraps a bound socket. Fails if its address cannot be read.
    pub fn new(
        admission: Arc<Admission>,
        kind: PortKind,
        socket: TcpListener,
        tls: Option<Arc<TlsPolicy>>,
    ) -> io::Result<ClientListener> {
        let port = Arc::new(ListeningPort {
            admission,
            kind,
            address: socket.local_addr()?,
            tls,
        });
        Ok(ClientListener { socket, port })
    }

    /// The bound address. If port 0 was requested, it has the port that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.port.address
    }

    /// Like [`ClientListener::accept_until`], and then waits up to `limit` for the open connections to close.
    pub async fn serve_until<F: Future<Output = ()> + Send>(
        self,
        stopping: watch::Receiver<bool>,
        limit: Duration,
        serve: impl Fn(OpenedConnection) -> F + Send + Sync + 'static,
    ) {
        let port = self.port.kind.setting();
        let mut connections = self.accept_until(stopping, serve).await;
        // A client may send a part of a request and then nothing.
        let closed = async { while connections.join_next().await.is_some() {} };
        if timeout(limit, closed).await.is_err() {
            tracing::warn!(port, "some connections did not close in time; they are aborted");
        }
    }

    /// Passes connections to `serve` until the server stops. Returns the tasks of those that are still open.
    pub async fn accept_until<F: Future<Output = ()> + Send>(
        self,
        stopping: watch::Receiver<bool>,
        serve: impl Fn(OpenedConnection) -> F + Send + Sync + 'static,
    ) -> JoinSet<()> {
        let serve = Arc::new(serve);
        let mut connections = JoinSet::new();
        let mut failures = LogThrottle::default();
        let mut has_stopped = pin!(stopped(stopping.clone()));
        loop {
            let accepted = tokio::select! {
                accepted = self.socket.accept() => accepted,
                Some(_) = connections.join_next() => continue,
                () = &mut has_stopped => return connections,
            };
            let (socket, peer) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    if let Some(withheld) = failures.admit((), Instant::now()) {
                        let port = self.port.kind.setting();
                        tracing::warn!(%error, port, withheld, "cannot accept a connection; retrying");
                    }
                    sleep(ACCEPT_RETRY_DELAY).await;
                    continue;
                }
            };
            if self.port.admission.is_overdrawn() {
                sleep(DISPLACEMENT_DELAY).await;
            }
            let Some(slot) = self.port.admit(&socket, peer) else {
                continue;
            };
            // Boxed, because the handshake would otherwise enlarge the state of every open connection.
            let opening = Box::pin(self.port.clone().open(socket, slot, stopping.clone()));
            let serve = serve.clone();
            connections.spawn(async move {
                let Some((connection, _slot)) = opening.await else {
                    return;
                };
                serve(connection).await;
            });
        }
    }
}

impl ListeningPort {
    fn admit(&self, socket: &TcpStream, peer: SocketAddr) -> Option<ConnectionSlot> {
        // Both calls fail only if the client has disconnected.
        socket.set_nodelay(true).ok()?;
        let route = ClientRoute {
            client: peer,
            server: socket.local_addr().ok()?,
            is_loopback_port: is_loopback(self.address),
            is_encrypted: false,
            proxy: self.admission.proxies.contains(peer.ip()).then(|| peer.ip()),
            is_forwarded: false,
        };
        self.admission.admit(self.kind, route, Instant::now())
    }

    async fn open(
        self: Arc<Self>,
        mut socket: TcpStream,
        mut slot: ConnectionSlot,
        stopping: watch::Receiver<bool>,
    ) -> Option<(OpenedConnection, ConnectionSlot)> {
        // Before the first read, because a connection that never gets its turn should cost almost nothing.
        if self.kind == PortKind::NacosGrpc {
            supervise(&slot.0, &stopping, self.wait_for_turn()).await?;
        }
        let route = slot.0.route();
        if route.proxy.is_some()
            && let Some(header) = supervise(&slot.0, &stopping, self.read_proxy_header(&mut socket)).await?
        {
            // The connection was counted against the proxy's limit. Now it must fit within the client's own limit.
            drop(slot);
            slot = self.admission.admit(self.kind, route.follow(header), Instant::now())?;
        }
        let connection = supervise(&slot.0, &stopping, self.handshake(socket, &slot.0)).await?;
        if slot.0.rejection().is_none() {
            self.admission.counters(self.kind).accepted.fetch_add(1, Relaxed);
        }
        Some((connection, slot))
    }

    /// Waits for the first byte. Returns false if an idle `dubbo://` client sends none within [`IDLE_TIMEOUT`].
    async fn wait_for_input(&self, socket: &TcpStream) -> Result<bool, OpeningError> {
        let mut first = [0];
        let peeked = socket.peek(&mut first);
        let length = if self.kind.speaks_dubbo() {
            let Ok(length) = timeout(IDLE_TIMEOUT, peeked).await else {
                return Ok(false);
            };
            length?
        } else {
            peeked.await?
        };
        if length == 0 {
            Err(OpeningError::Ended)
        } else {
            Ok(true)
        }
    }

    /// A trusted proxy need not send a header: it may name its clients in HTTP instead.
    async fn read_proxy_header(&self, socket: &mut TcpStream) -> Result<Option<ProxyHeader>, OpeningError> {
        if !self.wait_for_input(socket).await? {
            return Ok(None);
        }
        let mut bytes = vec![0; proxy::MAX_HEADER_BYTES];
        loop {
            let length = socket.peek(&mut bytes).await?;
            match proxy::decode(&bytes[..length]) {
                Ok(ProxyPreamble::Absent) => return Ok(None),
                Ok(ProxyPreamble::Incomplete) => sleep(PEEK_INTERVAL).await,
                Ok(ProxyPreamble::Header(header)) => {
                    socket.read_exact(&mut bytes[..header.length]).await?;
                    return Ok(Some(header));
                }
                Err(error) => return Err(OpeningError::Rejected(error.to_string())),
            }
        }
    }

    async fn detect_protocol(&self, socket: &TcpStream) -> Result<Option<DetectedProtocol>, OpeningError> {
        let mut first = [0; SIGNATURE_BYTES];
        if self.kind.speaks_dubbo() && !self.wait_for_input(socket).await? {
            return Ok(None);
        }
        loop {
            let received = match socket.peek(&mut first).await? {
                0 => return Err(OpeningError::Ended),
                length => &first[..length],
            };
            // Only in this case does the detected protocol affect more than a log message.
            let may_be_http2 = self.kind == PortKind::Nacos && b"PRI".starts_with(received);
            if !may_be_http2 {
                return Ok(DetectedProtocol::of(received));
            }
            sleep(PEEK_INTERVAL).await;
        }
    }

    /// After a restart, all gRPC clients connect at once, and each repeats all its requests. Letting them in gradually
    /// gets each of them through. They back off and try again if their connection is closed. A ZooKeeper client does not
    /// wait here, because its session may be about to expire.
    async fn wait_for_turn(&self) -> Result<(), OpeningError> {
        let scheduler = &self.admission.scheduler;
        let turn = scheduler.wait_for_turn(TurnRequest::CONNECTION).await;
        turn.map(drop).map_err(|_| {
            scheduler.record_shed();
            OpeningError::Ended
        })
    }

    async fn handshake(
        &self,
        socket: TcpStream,
        client: &Arc<AdmittedClient>,
    ) -> Result<OpenedConnection, OpeningError> {
        let spoken = self.detect_protocol(&socket).await?;
        if let Some(spoken) = spoken {
            spoken
                .check(self.kind, self.tls.is_some())
                .map_err(OpeningError::Rejected)?;
        }
        if self.kind == PortKind::Nacos && spoken == Some(DetectedProtocol::Http2) {
            self.wait_for_turn().await?;
        }
        // The first entry wins, so clients that support both get HTTP/1.1. gRPC clients support only HTTP/2.
        let protocols: &[&[u8]] = match self.kind {
            PortKind::Nacos => &[b"http/1.1", b"http/1.0", b"h2"],
            PortKind::NacosGrpc => &[b"h2"],
            _ => &[],
        };
        let stream = match &self.tls {
            None => socket.into(),
            Some(tls) => match tls.accept_protocols(socket, protocols).await {
                Ok(stream) => stream,
                Err(mut error) => {
                    if let (HandshakeError::PlainText(socket), true) = (&mut error, self.kind.speaks_http1()) {
                        // The response fits into the socket buffer, so this does not block.
                        let _ = socket.write_all(TLS_REQUIRED).await;
                        // If the request is left unread, the kernel resets the connection, and the response can be
                        // lost.
                        let _ = socket.try_read(&mut [0; 4096]);
                    }
                    return Err(OpeningError::Rejected(error.to_string()));
                }
            },
        };
        if matches!(stream, AcceptedStream::Encrypted(_)) {
            client.note_tls();
        }
        Ok(OpenedConnection {
            is_http2: spoken == Some(DetectedProtocol::Http2) || stream.application_protocol() == Some(b"h2"),
            stream,
            client: client.clone(),
        })
    }
}

/// Runs one step of the connection setup, unless the connection must close or the server stops.
async fn supervise<T>(
    client: &AdmittedClient,
    stopping: &watch::Receiver<bool>,
    step: impl Future<Output = Result<T, OpeningError>>,
) -> Option<T> {
    let outcome = tokio::select! {
        biased;
        () = client.closed() => return None,
        outcome = step => outcome,
        () = stopped(stopping.clone()) => return None,
    };
    if let Err(OpeningError::Rejected(reason)) = &outcome {
        client.close(reason);
    }
    outcome.ok()
}

/// Completes when the server stops.
pub(crate) async fn stopped(mut stopping: watch::Receiver<bool>) {
    // An error means that the server has stopped, too.
    let _ = stopping.wait_for(|stop| *stop).await;
}

impl From<io::Error> for OpeningError {
    fn from(_: io::Error) -> OpeningError {
        OpeningError::Ended
    }
}
