//! The sockets under the crate `redis`: TCP or TLS, with a limit for what a server may send.
//!
//! The crate accepts replies of any size, and its queue of Pub/Sub messages has no limit. So it gets no socket of
//! its own. Ours fails when its allowance is used up, and the user of the connection renews the allowance when it
//! has taken all replies.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::FutureExt;
use orana_tls::{FailureCause, HandshakeFailure, TlsClient};
use redis::RedisResult;
use redis::aio::AsyncStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::failure::RedisConnectionError;
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls_hint::{with_hint_after_close, with_tls_hint};

/// The allowance in bytes.
const MAX_REPLY_BYTES: usize = 64 * 1024 * 1024;

/// The allowance in lines, of which an entry of a hash has four. A decoded value takes much more memory than
/// its shortest line, so the limit for bytes is not enough.
const MAX_REPLY_LINES: usize = 1_000_000;

/// Timeout for opening a socket, with the handshake of TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A socket that reports to a [`SocketMonitor`].
pub(super) struct LimitedSocket {
    stream: Pin<Box<dyn AsyncStream + Send + Sync>>,
    monitor: Arc<SocketMonitor>,
    has_tls: bool,
    has_received: bool,
}

/// The allowance of a connection, and the first reason why it has failed.
#[derive(Default)]
pub(super) struct SocketMonitor {
    bytes: AtomicUsize,
    lines: AtomicUsize,
    failure: watch::Sender<Option<RedisConnectionError>>,
    /// The monitor of a whole cluster, which takes the place of this one.
    cluster: OnceLock<Arc<SocketMonitor>>,
}

impl LimitedSocket {
    pub(super) async fn open(
        server: &ServerAddress,
        tls: Option<&TlsClient>,
        monitor: Arc<SocketMonitor>,
    ) -> Result<LimitedSocket, SessionError> {
        match timeout(CONNECT_TIMEOUT, Box::pin(open_stream(server, tls))).await {
            Ok(stream) => stream.map(|stream| LimitedSocket {
                stream,
                monitor,
                has_tls: tls.is_some(),
                has_received: false,
            }),
            Err(_) => Err(SessionError::Unreachable(format!(
                "no connection {}within {CONNECT_TIMEOUT:?}",
                if tls.is_some() { "with TLS " } else { "" }
            ))),
        }
    }

    /// The crate reports only that a connection has ended, so the monitor keeps the reason.
    fn record<T>(&self, result: io::Result<T>) -> io::Result<T> {
        result.inspect_err(|error| self.monitor.fail(self.describe(FailureCause::of(error))))
    }

    /// Before the first reply, TLS may be why the connection has failed.
    fn describe(&self, cause: FailureCause) -> String {
        match cause.kind {
            _ if self.has_received => cause.message,
            HandshakeFailure::Closed => with_hint_after_close(&cause.message, self.has_tls),
            _ => with_tls_hint(&cause, self.has_tls),
        }
    }
}

async fn open_stream(
    server: &ServerAddress,
    tls: Option<&TlsClient>,
) -> Result<Pin<Box<dyn AsyncStream + Send + Sync>>, SessionError> {
    let describe = |error: io::Error| with_tls_hint(&FailureCause::of(&error), tls.is_some());
    let unreachable = |error| SessionError::Unreachable(describe(error));
    let connected = TcpStream::connect((&*server.host, server.port)).await;
    let stream = connected.map_err(unreachable)?;
    stream.set_nodelay(true).map_err(unreachable)?;
    let Some(tls) = tls else {
        return Ok(Box::pin(stream));
    };
    match tls.connect(&server.host, stream).await {
        Ok(stream) => Ok(Box::pin(stream)),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(SessionError::Rejected(format!(
            "the TLS handshake failed: {}",
            describe(error)
        ))),
        Err(error) => Err(unreachable(error)),
    }
}

impl AsyncRead for LimitedSocket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        let result = ready!(self.stream.as_mut().poll_read(cx, buffer));
        let received = buffer.filled().get(start..).unwrap_or_default();
        let result = result.and_then(|()| self.monitor.admit(received));
        self.has_received |= result.is_ok();
        if result.is_err() {
            buffer.set_filled(start);
        }
        Poll::Ready(self.record(result))
    }
}

impl AsyncWrite for LimitedSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let result = ready!(self.stream.as_mut().poll_write(cx, bytes));
        Poll::Ready(self.record(result))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = ready!(self.stream.as_mut().poll_flush(cx));
        Poll::Ready(self.record(result))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_shutdown(cx)
    }
}

impl SocketMonitor {
    /// Waits for the result of a request of the crate. The connection has failed if the request fails, or takes
    /// longer than `limit`.
    pub(super) async fn supervise<T>(
        &self,
        limit: Duration,
        request: impl Future<Output = RedisResult<T>>,
    ) -> Result<T, RedisConnectionError> {
        if let Some(error) = self.failed().now_or_never() {
            return Err(error);
        }
        let result = tokio::select! {
            // A server may close the connection after a reply that says why.
            biased;
            result = timeout(limit, Box::pin(request)) => result,
            error = self.failed() => return Err(error),
        };
        match result {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => self.fail(RedisConnectionError::from(error).0),
            Err(_) => self.fail(format!("no response within {limit:?}")),
        }
        Err(self.failed().await)
    }

    /// Renews the allowance. The crate must not hold any replies or messages.
    pub(super) fn renew(&self) {
        self.bytes.store(0, Ordering::Relaxed);
        self.lines.store(0, Ordering::Relaxed);
    }

    /// Whether the server has sent more than its allowance.
    pub(super) fn is_exceeded(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) > MAX_REPLY_BYTES || self.lines.load(Ordering::Relaxed) > MAX_REPLY_LINES
    }

    /// From now on, the socket uses the allowance of `cluster`, and its failure is one of the cluster.
    pub(super) fn join(&self, cluster: Arc<SocketMonitor>) {
        self.cluster.get_or_init(|| cluster);
    }

    /// Marks the connection as failed. The first reason counts.
    pub(super) fn fail(&self, reason: impl Into<Arc<str>>) {
        self.in_charge().failure.send_modify(|failure| {
            failure.get_or_insert_with(|| RedisConnectionError::new(reason));
        });
    }

    /// Waits until the connection has failed. Cancel-safe.
    pub(super) async fn failed(&self) -> RedisConnectionError {
        let mut changes = self.in_charge().failure.subscribe();
        loop {
            let failure = changes.borrow_and_update().clone();
            if let Some(failure) = failure {
                return failure;
            }
            // The monitor owns the sender, so the channel stays open.
            let _ = changes.changed().await;
        }
    }

    /// Takes the bytes of one read from the allowance.
    fn admit(&self, received: &[u8]) -> io::Result<()> {
        if received.is_empty() {
            let reason = "the server closed the connection";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, reason));
        }
        let monitor = self.in_charge();
        let lines = received.iter().filter(|byte| **byte == b'\n').count();
        monitor.bytes.fetch_add(received.len(), Ordering::Relaxed);
        monitor.lines.fetch_add(lines, Ordering::Relaxed);
        if monitor.is_exceeded() {
            let reason = format!(
                "the reply exceeds the limit of {} MiB or {} entries",
                MAX_REPLY_BYTES >> 20,
                MAX_REPLY_LINES / 4
            );
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, reason));
        }
        Ok(())
    }

    fn in_charge(&self) -> &SocketMonitor {
        self.cluster.get().map_or(self, |cluster| &**cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_short_values_use_up_the_allowance_until_it_is_renewed() {
        let monitor = SocketMonitor::default();
        assert!(monitor.admit(&b"_\r\n".repeat(MAX_REPLY_LINES)).is_ok());
        assert!(monitor.admit(b"_\r\n").is_err());
        monitor.renew();
        assert!(monitor.admit(b"_\r\n").is_ok());
    }

    #[tokio::test]
    async fn the_nodes_of_a_cluster_share_its_allowance_and_its_first_failure() {
        let cluster = Arc::new(SocketMonitor::default());
        let nodes = [SocketMonitor::default(), SocketMonitor::default()];
        for (index, node) in nodes.iter().enumerate() {
            node.join(Arc::clone(&cluster));
            let admitted = node.admit(&b"\n".repeat(MAX_REPLY_LINES));
            assert_eq!(admitted.is_ok(), index == 0);
            node.fail(format!("node {index}"));
        }
        assert_eq!(&*cluster.failed().await.0, "node 0");
    }
}
