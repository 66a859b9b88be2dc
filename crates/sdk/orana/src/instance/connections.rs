//! Serves a router over HTTP/1 and HTTP/2. It knows no registry.
//!
//! `axum::serve` does not own the tasks of its connections, so it cannot end them at a time limit.

use std::any::Any;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::ConnectInfo;
use axum::serve::Listener;
use futures_util::{FutureExt, TryFutureExt};
use http::header::CONNECTION;
use http::{HeaderValue, Request, Version};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use orana_core::LogThrottle;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::connection_shares::{ConnectionId, ConnectionShares};

/// How long a connection may take for the head of its first request, and with HTTP/1 also for each later one. Tomcat
/// allows the same time, so the pools of Spring's clients are used to it.
const HEAD_TIMEOUT: Duration = Duration::from_secs(60);
/// HTTP/2 connections may be idle for good, so pings find the peers that have vanished.
const PING_INTERVAL: Duration = Duration::from_secs(60);
/// Before a server closes an idle connection, the caller gets this time for another request, whose response announces the
/// close. A request that crosses an unannounced close is lost.
const LINGER_TIME: Duration = Duration::from_millis(300);

/// The open connections of a server. Dropping the set closes them at once.
#[derive(Default)]
pub(super) struct ConnectionSet {
    tasks: JoinSet<ConnectionId>,
    open: ConnectionShares<AbortHandle>,
    closing: CancellationToken,
}

impl ConnectionSet {
    /// Accepts connections, and keeps at most `limit` open. Dropping the future closes the port.
    pub(super) async fn accept(
        &mut self,
        mut listener: impl Listener<Addr = SocketAddr>,
        router: Router,
        limit: NonZeroUsize,
    ) -> Infallible {
        let mut warnings = LogThrottle::<()>::default();
        loop {
            let (stream, peer) = listener.accept().await;
            while let Some(ended) = self.tasks.try_join_next() {
                // An aborted connection has been removed already.
                ended.ok().and_then(|id| self.open.remove(id));
            }
            if self.open.len() >= limit.get() {
                if warnings.admit((), Instant::now()).is_some() {
                    tracing::warn!(
                        limit,
                        "closing connections of the caller with the most; raise `max_connections` to serve more"
                    );
                }
                match self.open.make_room_for(peer.ip()) {
                    Some(evicted) => evicted.abort(),
                    None => continue,
                }
            }
            // A connection whose handler panics must give its place back, too.
            let served = AssertUnwindSafe(serve(stream, peer, router.clone(), self.closing.clone())).catch_unwind();
            self.open
                .insert(peer.ip(), |id| self.tasks.spawn(served.map(move |_| id)));
        }
    }

    /// Closes each connection after its running requests, or else after `limit`. Returns the number of connections
    /// that the limit has ended.
    pub(super) async fn close(mut self, limit: Duration) -> usize {
        self.closing.cancel();
        let _ = timeout(limit, async { while self.tasks.join_next().await.is_some() {} }).await;
        let unfinished = self.tasks.len();
        self.tasks.shutdown().await;
        unfinished
    }
}

async fn serve<T>(stream: T, peer: SocketAddr, router: Router, closing: CancellationToken)
where
    T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    if let Some(socket) = (&stream as &dyn Any).downcast_ref::<TcpStream>() {
        // The small frames of gRPC would wait for acknowledgments. The connection works without the option, too.
        let _ = socket.set_nodelay(true);
    }
    let has_request = AtomicBool::new(false);
    let service = service_fn(|mut request: Request<Incoming>| {
        has_request.store(true, Ordering::Relaxed);
        request.extensions_mut().insert(ConnectInfo(peer));
        let (is_http1, closing) = (request.version() < Version::HTTP_2, closing.clone());
        router.clone().oneshot(request).map_ok(move |mut response| {
            if is_http1 && closing.is_cancelled() {
                let headers = response.headers_mut();
                // An upgrade has this header already.
                headers.entry(CONNECTION).or_insert(HeaderValue::from_static("close"));
            }
            response
        })
    });
    let builder = connection_builder();
    let mut connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
    // hyper's own limit ends with the preface of HTTP/2.
    let mut first_head_limit = pin!(sleep(HEAD_TIMEOUT));
    let mut lingered = pin!(closing.cancelled().then(|()| sleep(LINGER_TIME)).fuse());
    loop {
        tokio::select! {
            result = connection.as_mut() => {
                if let Err(error) = result {
                    tracing::debug!(%peer, %error, "a connection has failed");
                }
                return;
            }
            () = &mut first_head_limit, if !has_request.load(Ordering::Relaxed) => {
                // The first request may have arrived during this wait.
                if !has_request.load(Ordering::Relaxed) {
                    tracing::debug!(%peer, "closed a connection that has sent no request");
                    return;
                }
            }
            () = &mut lingered => connection.as_mut().graceful_shutdown(),
        }
    }
}

fn connection_builder() -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT);
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL);
    // For WebSockets over HTTP/2.
    builder.http2().enable_connect_protocol();
    builder
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::sync::mpsc;
    use tokio::time::Instant;

    use super::*;

    const ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 1);
    const SLOW_HANDLER: Duration = Duration::from_secs(300);

    /// Connections in memory, so that time can be simulated.
    struct MemoryListener(mpsc::Receiver<(DuplexStream, SocketAddr)>);

    impl Listener for MemoryListener {
        type Io = DuplexStream;
        type Addr = SocketAddr;

        async fn accept(&mut self) -> (DuplexStream, SocketAddr) {
            self.0.recv().await.unwrap()
        }

        fn local_addr(&self) -> std::io::Result<SocketAddr> {
            Ok(ADDRESS)
        }
    }

    fn start_server(limit: usize) -> mpsc::Sender<(DuplexStream, SocketAddr)> {
        let (port, backlog) = mpsc::channel(8);
        let router = Router::new()
            .route("/", get(|| async {}))
            .route("/slow", get(|| sleep(SLOW_HANDLER)));
        let limit = NonZeroUsize::new(limit).unwrap();
        tokio::spawn(async move {
            ConnectionSet::default()
                .accept(MemoryListener(backlog), router, limit)
                .await
        });
        port
    }

    async fn send(port: &mpsc::Sender<(DuplexStream, SocketAddr)>, bytes: &str) -> DuplexStream {
        send_from(ADDRESS, port, bytes).await
    }

    async fn send_from(peer: SocketAddr, port: &mpsc::Sender<(DuplexStream, SocketAddr)>, bytes: &str) -> DuplexStream {
        let (mut client, server) = duplex(4096);
        client.write_all(bytes.as_bytes()).await.unwrap();
        port.send((server, peer)).await.unwrap();
        client
    }

    /// All that the server sends before it closes the connection.
    async fn read_until_closed(mut client: DuplexStream) -> String {
        let mut bytes = Vec::new();
        let closed = timeout(2 * SLOW_HANDLER, client.read_to_end(&mut bytes)).await;
        closed.expect("the connection stays open").unwrap();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_completes_no_head_is_closed() {
        let port = start_server(8);
        for sent in [
            "",
            "PRI * HTTP/",
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
            "GET / HTTP/1.1\r\nHo",
            "GET / HTTP/1.1\r\n\r\nGET / HTTP/1.1\r\nHo",
        ] {
            let start = Instant::now();
            read_until_closed(send(&port, sent).await).await;
            assert_eq!(start.elapsed().as_secs(), HEAD_TIMEOUT.as_secs(), "{sent:?}");
        }
    }

    /// hyper takes it for an unknown version of HTTP/1.
    #[tokio::test(start_paused = true)]
    async fn a_preface_that_stops_after_its_version_is_rejected_at_once() {
        let port = start_server(8);
        let start = Instant::now();
        let response = read_until_closed(send(&port, "PRI * HTTP/2").await).await;
        assert!(response.starts_with("HTTP/1.1 400"), "{response}");
        assert_eq!(start.elapsed().as_secs(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_handler_may_take_longer_than_a_head() {
        let port = start_server(8);
        let response = read_until_closed(send(&port, "GET /slow HTTP/1.1\r\n\r\n").await).await;
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_that_holds_all_connections_does_not_block_a_health_probe() {
        const REQUEST: &str = "GET / HTTP/1.0\r\n\r\n";
        let port = start_server(2);
        let oldest = send(&port, "GET /slow HTTP/1.0\r\n\r\n").await;
        let _idle = send(&port, "").await;
        assert_eq!(read_until_closed(send(&port, REQUEST).await).await, "");

        let probe = send_from(([10, 0, 0, 9], 1).into(), &port, REQUEST).await;
        assert!(read_until_closed(probe).await.starts_with("HTTP/1.0 200"));
        assert_eq!(read_until_closed(oldest).await, "");
        assert!(
            read_until_closed(send(&port, REQUEST).await)
                .await
                .starts_with("HTTP/1.0 200")
        );
    }
}
