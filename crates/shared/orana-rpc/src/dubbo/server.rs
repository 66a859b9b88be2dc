//! The server of `dubbo://`, Triple and gRPC: accepts connections and shuts down without losing calls.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::AHashMap;
use orana_core::{LogThrottle, RpcError, ServiceUrl};
use orana_tls::{AcceptedStream, TlsPolicy};
use orana_wire::dubbo::frame::DEFAULT_MAX_BODY_BYTES;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket, TcpStream, ToSocketAddrs, lookup_host};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::connection_server::ConnectionServer;
use super::server_connection::{LINGER_TIMEOUT, ServerConnection};
use crate::exporter::{ExportGuard, Exporter};
use crate::local::LocalInvoker;
use crate::service::Service;
use crate::triple::{self, BuiltinServices, ConnectionProtocol};

/// Maximum number of connections that wait to be accepted.
const ACCEPT_BACKLOG: u32 = 1024;

/// Interval of checks during the shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// During the shutdown: the time in which HTTP callers can learn from the registry that the provider leaves. That is safer
/// than GOAWAY, which fails the call of a Java consumer that has picked this provider and has not sent the call yet.
const REGISTRY_TIME: Duration = Duration::from_secs(1);

/// A connection without a first byte for this time has a consumer with `dubbo://`.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

/// Options for all connections of a server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ServerOptions {
    /// Maximum size of a request or response in bytes (URL parameter `payload`).
    pub max_payload: usize,
    /// Maximum number of concurrent calls. Further calls are rejected with status 100, as by a Java provider
    /// without a free thread.
    pub max_calls: usize,
    /// Maximum number of open connections. Further connections are closed at once (URL parameter `accepts`).
    pub max_connections: usize,
    /// Maximum number of unsent response bytes per consumer. A connection over the limit is closed. Over
    /// HTTP/2, only the call over the limit fails, and incomplete requests have the same limit.
    pub max_queued_bytes: usize,
    /// Time without traffic after which a connection is closed, even if responses are unsent.
    pub idle_timeout: Duration,
    /// Longest idle time before the server sends a heartbeat. A consumer that does not answer within three
    /// intervals is disconnected. `None`, the default, sends no heartbeats, like Java providers since 2.7.
    pub heartbeat_interval: Option<Duration>,
    /// Whether the port also accepts HTTP: Triple, gRPC and JSON. The first bytes of a connection decide.
    pub http: bool,
    /// During shutdown: time without new requests after which connections are closed.
    pub quiet_period: Duration,
}

/// Serves calls over `dubbo://`, Triple and gRPC on one port. Dropping it closes everything at once; see
/// [`RpcServer::stop`] for a graceful shutdown.
pub struct RpcServer {
    shared: Arc<ServerState>,
    address: SocketAddr,
    /// `None` if the program accepts the connections itself.
    _accept_task: Option<AbortOnDropHandle<()>>,
}

/// A bound port that does not accept connections yet, see [`RpcServer::reserve`].
pub struct ReservedPort {
    shared: Arc<ServerState>,
    socket: TcpSocket,
    address: SocketAddr,
    tls: Option<Arc<TlsPolicy>>,
}

/// The result of a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShutdownReport {
    /// Number of aborted calls: not completed in time, or received only in part.
    pub unfinished: usize,
}

/// The state shared by all connections of a server.
#[derive(Default)]
pub(crate) struct ServerState {
    pub(crate) exporter: Exporter,
    /// The gRPC services that every port with HTTP has.
    pub(crate) builtin_services: BuiltinServices,
    pub(crate) options: ServerOptions,
    /// Number of running calls that have reached their first `await`.
    pub(crate) active_calls: AtomicUsize,
    /// Total number of received requests.
    pub(crate) requests_received: AtomicU64,
    /// Number of connections with a partially received frame.
    pub(crate) partial_requests: AtomicUsize,
    /// The open connections, by the id of the caller's connection.
    connections: Mutex<AHashMap<u64, Weak<dyn ServerConnectionControl>>>,
    draining: AtomicBool,
    /// Set when the listener is closed, so that a caller that is sent away cannot come back.
    is_port_closed: AtomicBool,
    /// Time of the last warning about a slow consumer.
    slow_consumer_log: Mutex<LogThrottle>,
    /// Time of the last warning about a failed handshake.
    handshake_log: Mutex<LogThrottle>,
    /// Ends the accept loop.
    stop_accepting: Notify,
}

/// What the server does with an open connection of any protocol.
pub(crate) trait ServerConnectionControl: Send + Sync {
    /// Tells the consumer whether it may send calls, if the protocol can express it.
    fn send_read_only(&self, read_only: bool);

    /// Closes the connection as soon as it is idle.
    fn close(&self);
}

impl Default for ServerOptions {
    fn default() -> ServerOptions {
        ServerOptions {
            max_payload: DEFAULT_MAX_BODY_BYTES,
            max_calls: 16_384,
            max_connections: 16_384,
            max_queued_bytes: 128 << 20,
            idle_timeout: Duration::from_secs(180),
            heartbeat_interval: None,
            http: false,
            quiet_period: Duration::from_millis(300),
        }
    }
}

impl ReservedPort {
    /// The bound address.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// The services of this port.
    pub fn exporter(&self) -> &Exporter {
        &self.shared.exporter
    }

    /// Sets the use of TLS. `None`, the default, accepts plain text only. New connections get the new certificate
    /// when its files have changed.
    #[must_use]
    pub fn with_tls(mut self, tls: Option<TlsPolicy>) -> ReservedPort {
        self.tls = tls.map(Arc::new);
        self
    }

    /// Starts accepting connections.
    ///
    /// # Errors
    /// Another process has started listening on the port in the meantime.
    pub fn open(self) -> io::Result<RpcServer> {
        let ReservedPort {
            shared,
            socket,
            address,
            tls,
        } = self;
        let task = tokio::spawn(accept_loop(socket.listen(ACCEPT_BACKLOG)?, Arc::clone(&shared), tls));
        Ok(RpcServer {
            shared,
            address,
            _accept_task: Some(AbortOnDropHandle::new(task)),
        })
    }
}

impl RpcServer {
    /// Listens at `address`. Port 0 selects a free port.
    pub async fn bind(address: impl ToSocketAddrs, options: ServerOptions) -> io::Result<RpcServer> {
        RpcServer::reserve(address, options).await?.open()
    }

    /// Binds a port without accepting connections, so that services can be exported first. A consumer with an
    /// outdated provider list then finds either a complete server or none.
    pub async fn reserve(address: impl ToSocketAddrs, options: ServerOptions) -> io::Result<ReservedPort> {
        let mut failure = io::Error::new(io::ErrorKind::InvalidInput, "the address does not resolve");
        for address in lookup_host(address).await? {
            match bind_socket(address) {
                Ok(socket) => {
                    return Ok(ReservedPort {
                        address: socket.local_addr()?,
                        shared: ServerState::new(options)?,
                        socket,
                        tls: None,
                    });
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Creates a server for a program that listens at `address` itself, and passes its connections to
    /// [`RpcServer::connection_server`]. The option `max_connections` has no effect.
    ///
    /// # Errors
    /// The built-in services of a server with HTTP cannot be exported.
    pub fn without_port(address: SocketAddr, options: ServerOptions) -> io::Result<RpcServer> {
        Ok(RpcServer {
            shared: ServerState::new(options)?,
            address,
            _accept_task: None,
        })
    }

    /// Serves connections that this server has not accepted itself.
    pub fn connection_server(&self) -> ConnectionServer {
        ConnectionServer(Arc::clone(&self.shared))
    }

    /// The bound address.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// The services of this port.
    pub fn exporter(&self) -> &Exporter {
        &self.shared.exporter
    }

    /// Exports a service without filters.
    pub fn serve(&self, url: ServiceUrl, service: Arc<dyn Service>) -> Result<ExportGuard, RpcError> {
        let definition = service.definition().clone();
        let invoker = LocalInvoker::new(url, service);
        self.exporter().export(definition, Arc::new(invoker))
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.shared.connections.lock().len()
    }

    /// The number of running calls, without those that have not reached their first `await`.
    pub fn calls(&self) -> usize {
        self.shared.active_calls.load(Ordering::Acquire)
    }

    /// Tells all consumers whether they should send calls. Calls are served in any case.
    pub fn announce(&self, read_only: bool) {
        self.shared.draining.store(read_only, Ordering::Release);
        self.shared.exporter.set_accepts_calls(!read_only);
        self.shared
            .for_each_connection(|handle| handle.send_read_only(read_only));
    }

    /// Shuts down without losing calls, within `limit` if possible.
    ///
    /// The server tells all consumers to stop sending calls, serves running and late calls, and closes the
    /// connections after a quiet period. It also waits for partially received requests. After one second it closes its
    /// port, and tells each HTTP caller that still sends requests to open no more on its connection.
    ///
    /// Unregister the services before.
    pub async fn stop(self, limit: Duration) -> ShutdownReport {
        let (end, close_port_at) = (Instant::now() + limit, Instant::now() + REGISTRY_TIME.min(limit / 2));
        self.announce(true);
        let shared = &self.shared;
        let mut arrivals = shared.requests_received.load(Ordering::Relaxed);
        let mut last_request = Instant::now();
        while Instant::now() < end {
            let requests = shared.requests_received.load(Ordering::Relaxed);
            if requests != arrivals || shared.unfinished_calls() > 0 {
                arrivals = requests;
                last_request = Instant::now();
            }
            if self.connections() == 0 || last_request.elapsed() >= shared.options.quiet_period {
                break;
            }
            if Instant::now() >= close_port_at {
                shared.stop_accepting.notify_one();
            }
            sleep(POLL_INTERVAL).await;
        }
        // Stop accepting first, because consumers reconnect as soon as their connection is closed.
        shared.stop_accepting.notify_one();
        shared.for_each_connection(|connection| connection.close());
        // Connections without running calls close by themselves. Running calls have time until `end`.
        let close_deadline = end.max(Instant::now() + 2 * LINGER_TIMEOUT);
        while self.connections() > 0 && Instant::now() < close_deadline {
            if shared.unfinished_calls() > 0 && Instant::now() >= end {
                break;
            }
            sleep(POLL_INTERVAL).await;
            // Also closes connections that were accepted in the meantime.
            shared.for_each_connection(|connection| connection.close());
        }
        ShutdownReport {
            unfinished: shared.unfinished_calls(),
        }
    }
}

impl ServerState {
    fn new(options: ServerOptions) -> io::Result<Arc<ServerState>> {
        let exporter = Exporter::default();
        let builtin_services = if options.http {
            BuiltinServices::new(&exporter).map_err(io::Error::other)?
        } else {
            BuiltinServices::default()
        };
        Ok(Arc::new(ServerState {
            exporter,
            builtin_services,
            options,
            ..ServerState::default()
        }))
    }

    /// Adds a new connection.
    pub(crate) fn add_connection(&self, id: u64, handle: &Arc<impl ServerConnectionControl + 'static>) {
        let control: Weak<dyn ServerConnectionControl> = Arc::downgrade(handle) as _;
        self.connections.lock().insert(id, control);
        if self.draining.load(Ordering::Acquire) {
            handle.send_read_only(true);
        }
    }

    /// Whether an HTTP connection ends after the request that has just arrived. Connections without new requests are left
    /// alone, because Java consumers end their streams 10 seconds after GOAWAY.
    pub(crate) fn sends_callers_away(&self) -> bool {
        self.is_port_closed.load(Ordering::Acquire)
    }

    /// The number of running calls and partially received requests.
    fn unfinished_calls(&self) -> usize {
        // The order matters: a request is counted as running before it stops counting as partially received.
        let arriving = self.partial_requests.load(Ordering::Acquire);
        arriving + self.active_calls.load(Ordering::Acquire)
    }

    fn for_each_connection(&self, action: impl FnMut(&dyn ServerConnectionControl)) {
        let connections: Vec<_> = self.connections.lock().values().filter_map(Weak::upgrade).collect();
        connections.iter().map(|handle| &**handle).for_each(action);
    }

    /// Logs that `peer` does not read its responses, at most once per interval for all consumers.
    pub(crate) fn warn_slow_consumer(&self, peer: SocketAddr, waiting: usize) {
        let admitted = self.slow_consumer_log.lock().admit((), Instant::now().into_std());
        if let Some(suppressed) = admitted {
            tracing::warn!(%peer, waiting, suppressed, "connection closed: the consumer does not read its responses");
        }
    }

    /// Removes a closed connection.
    pub(crate) fn remove_connection(&self, id: u64) {
        self.connections.lock().remove(&id);
    }
}

/// Binds a socket. `SO_REUSEADDR` allows a restart while old connections are in `TIME_WAIT`.
fn bind_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    }?;
    #[cfg(unix)]
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Accepts connections and owns their tasks.
async fn accept_loop(listener: TcpListener, shared: Arc<ServerState>, tls: Option<Arc<TlsPolicy>>) {
    let _reload_task = tls.as_ref().map(|tls| {
        let identity = Arc::clone(&tls.identity);
        AbortOnDropHandle::new(tokio::spawn(async move { identity.reload_changes().await }))
    });
    let mut connections = JoinSet::new();
    let mut throttle = LogThrottle::default();
    let mut warn_rarely = |words: &str| {
        if let Some(suppressed) = throttle.admit((), Instant::now().into_std()) {
            tracing::warn!(suppressed, "{words}");
        }
    };
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = shared.stop_accepting.notified() => break,
            Some(ended) = connections.join_next() => {
                if let Err(error) = ended {
                    tracing::error!(%error, "connection task failed");
                }
                continue;
            }
        };
        match accepted {
            Ok((socket, peer)) => {
                if connections.len() >= shared.options.max_connections {
                    warn_rarely(&format!(
                        "{} connections are open, which is the limit; rejected {peer}",
                        connections.len()
                    ));
                    continue;
                }
                if let Err(error) = socket.set_nodelay(true) {
                    tracing::debug!(%peer, %error, "connection broke immediately");
                    continue;
                }
                let shared = Arc::clone(&shared);
                match tls.clone() {
                    Some(tls) => connections.spawn(serve_encrypted(shared, tls, socket, peer)),
                    None if shared.options.http => connections.spawn(serve_detected(shared, socket.into(), peer)),
                    None => connections.spawn(ServerConnection::new(shared, socket.into(), peer)),
                };
            }
            Err(error) => {
                // Usually the process has no free file descriptors. Retry after a short delay.
                warn_rarely(&format!("cannot accept connections: {error}"));
                sleep(Duration::from_millis(50)).await;
            }
        }
    }
    drop(listener);
    shared.is_port_closed.store(true, Ordering::Release);
    while connections.join_next().await.is_some() {}
}

/// Serves a connection after its handshake.
async fn serve_encrypted(shared: Arc<ServerState>, tls: Arc<TlsPolicy>, socket: TcpStream, peer: SocketAddr) {
    let protocols: &[&[u8]] = if shared.options.http {
        &[b"h2", b"http/1.1"]
    } else {
        &[]
    };
    // On the heap, because the handshake would enlarge the state of each open connection.
    match Box::pin(tls.accept_protocols(socket, protocols)).await {
        Ok(stream) => match stream.application_protocol() {
            Some(b"h2") => triple::serve_connection(shared, stream, peer).await,
            Some(_) => triple::serve_http1(shared, stream, peer).await,
            // The Triple client of Dubbo Java names no protocol in its handshake.
            None if shared.options.http => serve_detected(shared, stream, peer).await,
            None => ServerConnection::new(shared, stream, peer).await,
        },
        Err(error) => {
            if let Some(suppressed) = shared.handshake_log.lock().admit((), Instant::now().into_std()) {
                tracing::warn!(%peer, suppressed, "connection closed: {error}");
            }
        }
    }
}

/// Serves a connection with the protocol that its first bytes show. Only consumers with `dubbo://` stay
/// silent until their first call.
async fn serve_detected(shared: Arc<ServerState>, mut socket: AcceptedStream, peer: SocketAddr) {
    // The connection counts already. Otherwise a server that stops would not wait for its first call.
    let (id, control) = (
        super::next_connection_id(),
        Arc::<triple::HttpConnectionControl>::default(),
    );
    shared.add_connection(id, &control);
    let protocol = tokio::select! {
        detected = timeout(IDLE_TIMEOUT, triple::detect_protocol(&mut socket)) => detected.ok(),
        () = control.closing.notified() => None,
    };
    let state = Arc::clone(&shared);
    let connection: orana_core::BoxFuture<'_, ()> = match protocol.unwrap_or(ConnectionProtocol::Dubbo) {
        ConnectionProtocol::Dubbo => Box::pin(ServerConnection::new(state, socket, peer)),
        ConnectionProtocol::Http2 => Box::pin(triple::serve_connection(state, socket, peer)),
        ConnectionProtocol::Http1 => Box::pin(triple::serve_http1(state, socket, peer)),
    };
    shared.remove_connection(id);
    connection.await;
}

impl fmt::Debug for ReservedPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReservedPort")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for RpcServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RpcServer")
            .field("address", &self.address)
            .field("exporter", &self.shared.exporter)
            .finish_non_exhaustive()
    }
}
