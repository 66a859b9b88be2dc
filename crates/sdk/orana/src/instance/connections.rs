//! Serves a router over HTTP/1 and HTTP/2. It knows no registry.
//!
//! `axum::serve` does not own the tasks of its connections, so it cannot end them at a time limit.

use std::any::Any;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use axum::serve::Listener;
use http::Request;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// The open connections of a server. Dropping the set closes them at once.
#[derive(Default)]
pub(super) struct ConnectionSet {
    tasks: JoinSet<()>,
    closing: CancellationToken,
}

impl ConnectionSet {
    /// Accepts connections. Dropping the future closes the port.
    pub(super) async fn accept(
        &mut self,
        mut listener: impl Listener<Addr = SocketAddr>,
        router: Router,
    ) -> Infallible {
        loop {
            let (stream, peer) = listener.accept().await;
            while self.tasks.try_join_next().is_some() {}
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
        // The small frames of gRPC would wait for acknowledgements. The connection works without the option, too.
        let _ = socket.set_nodelay(true);
    }
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(peer));
        router.clone().oneshot(request)
    });
    let mut builder = Builder::new(TokioExecutor::new());
    // For WebSockets over HTTP/2.
    builder.http2().enable_connect_protocol();
    let mut connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
    let mut is_closing = false;
    loop {
        tokio::select! {
            result = connection.as_mut() => {
                if let Err(error) = result {
                    tracing::debug!(%peer, %error, "a connection has failed");
                }
                return;
            }
            () = closing.cancelled(), if !is_closing => {
                is_closing = true;
                connection.as_mut().graceful_shutdown();
            }
        }
    }
}
