//! Serves a router over HTTP/1 and HTTP/2. It knows no registry.
//!
//! `axum::serve` does not own the tasks of its connections, so it cannot end them at a time limit.

use std::any::Any;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::ConnectInfo;
use axum::serve::Listener;
use http::Request;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use orana_core::LogThrottle;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// How long a connection may take for the head of its first request, and with HTTP/1 also for each later one. Tomcat
/// allows the same time, so the pools of Spring's clients are used to it.
const HEAD_TIMEOUT: Duration = Duration::from_secs(60);
/// HTTP/2 connections may be idle for good, so pings find the peers that have vanished.
const PING_INTERVAL: Duration = Duration::from_secs(60);

/// The open connections of a server. Dropping the set closes them at once.
#[derive(Default)]
pub(super) struct ConnectionSet {
    tasks: JoinSet<()>,
    closing: CancellationToken,
}

impl ConnectionSet {
    /// Accepts connections while fewer than `limit` are open. Dropping the future closes the port.
    pub(super) async fn accept(
        &mut self,
        mut listener: impl Listener<Addr = SocketAddr>,
        router: Router,
        limit: NonZeroUsize,
    ) -> Infallible {
        let mut warnings = LogThrottle::<()>::default();
        loop {
            while self.tasks.try_join_next().is_some() {}
            if self.tasks.len() >= limit.get() {
                if warnings.admit((), Instant::now()).is_some() {
                    tracing::warn!(
                        limit,
                        "new connections wait until one closes; raise `max_connections` to serve more"
                    );
                }
                self.tasks.join_next().await;
            }
            let (stream, peer) = listener.accept().await;
            self.tasks
                .spawn(serve(stream, peer, router.clone(), self.closing.clone()));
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
        router.clone().oneshot(request)
    });
    let builder = connection_builder();
    let mut connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
    // hyper's own limit starts only when it knows that the peer speaks HTTP/1.
    let mut first_head_limit = pin!(sleep(HEAD_TIMEOUT));
    let mut is_closing = false;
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
            () = closing.cancelled(), if !is_closing => {
                is_closing = true;
                connection.as_mut().graceful_shutdown();
            }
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
    struct MemoryListener(mpsc::Receiver<DuplexStream>);

    impl Listener for MemoryListener {
        type Io = DuplexStream;
        type Addr = SocketAddr;

        async fn accept(&mut self) -> (DuplexStream, SocketAddr) {
            (self.0.recv().await.unwrap(), ADDRESS)
        }

        fn local_addr(&self) -> std::io::Result<SocketAddr> {
            Ok(ADDRESS)
        }
    }

    fn start_server(limit: usize) -> mpsc::Sender<DuplexStream> {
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

    async fn send(port: &mpsc::Sender<DuplexStream>, bytes: &str) -> DuplexStream {
        let (mut client, server) = duplex(4096);
        port.send(server).await.unwrap();
        client.write_all(bytes.as_bytes()).await.unwrap();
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
            "PRI * HTTP/2",
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
            "GET / HTTP/1.1\r\nHo",
            "GET / HTTP/1.1\r\n\r\nGET / HTTP/1.1\r\nHo",
        ] {
            let start = Instant::now();
            read_until_closed(send(&port, sent).await).await;
            assert_eq!(start.elapsed().as_secs(), HEAD_TIMEOUT.as_secs(), "{sent:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_handler_may_take_longer_than_a_head() {
        let port = start_server(8);
        let response = read_until_closed(send(&port, "GET /slow HTTP/1.1\r\n\r\n").await).await;
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_above_the_limit_is_served_when_another_one_ends() {
        let port = start_server(1);
        let first = send(&port, "").await;
        let mut second = send(&port, "GET / HTTP/1.0\r\n\r\n").await;
        assert!(timeout(HEAD_TIMEOUT / 2, second.read_u8()).await.is_err());
        drop(first);
        let response = read_until_closed(second).await;
        assert!(response.starts_with("HTTP/1.0 200"), "{response}");
    }
}
