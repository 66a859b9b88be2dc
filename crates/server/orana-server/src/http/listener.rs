//! Accepts the connections of the HTTP API, with TLS or without. Handshakes run beside each other, so that a
//! slow client delays no other. Idle connections close, so that they do not use up the file descriptors that
//! the other ports need.

use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use orana_core::LogThrottle;
use orana_tls::{AcceptedStream, HandshakeError, TlsPolicy};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;
use tokio::time::Sleep;

/// Maximum number of connections, with their handshakes. Further ones are closed immediately. Each client
/// that waits for changes has one.
const MAX_CONNECTIONS: usize = 20_000;

/// Time after which a connection without traffic is closed. Longer than each request takes, and than the
/// minute between two requests of Prometheus.
const IDLE_TIMEOUT: Duration = Duration::from_secs(150);

/// Delay after a failed `accept`, for example when no file descriptors are left.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The answer to a client without TLS on a port that requires it.
const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 33\r\n\
    Connection: close\r\n\r\nthis port requires TLS (https://)";

/// The answer to a client without TLS while all connections are in use.
const RETRY_LATER: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

/// The end of a handshake.
type HandshakeResult = Result<HttpStream, (HandshakeError, SocketAddr)>;

/// The listening socket of the HTTP API.
pub(crate) struct HttpListener {
    listener: TcpListener,
    /// `None` if clients do not use TLS.
    tls: Option<Arc<TlsPolicy>>,
    permits: Arc<Semaphore>,
    handshakes: JoinSet<HandshakeResult>,
    log_throttle: LogThrottle,
}

/// The two ends of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HttpConnection {
    pub(crate) client: SocketAddr,
    pub(super) server: SocketAddr,
}

/// An accepted connection. It fails if the server has sent nothing for [`IDLE_TIMEOUT`]. Received bytes do
/// not count, so a client cannot keep the connection with an endless request.
pub(crate) struct HttpStream {
    stream: AcceptedStream,
    pub(super) ends: HttpConnection,
    /// Moved only when it expires, because most connections send far more often.
    idle: Pin<Box<Sleep>>,
    last_write: tokio::time::Instant,
    _permit: OwnedSemaphorePermit,
}

impl HttpListener {
    pub(crate) fn new(listener: TcpListener, tls: Option<Arc<TlsPolicy>>) -> HttpListener {
        HttpListener {
            listener,
            tls,
            permits: Arc::new(Semaphore::new(MAX_CONNECTIONS)),
            handshakes: JoinSet::new(),
            log_throttle: LogThrottle::default(),
        }
    }

    /// Returns the connection if it needs no handshake.
    fn open(&mut self, stream: TcpStream, client: SocketAddr) -> io::Result<Option<HttpStream>> {
        let Ok(permit) = self.permits.clone().try_acquire_owned() else {
            self.log_refusal(client, format_args!("{MAX_CONNECTIONS} connections are open"));
            if self.tls.is_none() {
                // Only a hint: the socket does not block, and the client may have gone.
                let _ = io::Write::write(&mut stream.into_std()?, RETRY_LATER);
            }
            return Ok(None);
        };
        let server = stream.local_addr()?;
        stream.set_nodelay(true)?;
        let accepted = move |stream| HttpStream {
            stream,
            ends: HttpConnection { client, server },
            last_write: tokio::time::Instant::now(),
            idle: Box::pin(tokio::time::sleep(IDLE_TIMEOUT)),
            _permit: permit,
        };
        let Some(tls) = self.tls.clone() else {
            return Ok(Some(accepted(stream.into())));
        };
        self.handshakes.spawn(async move {
            match tls.accept(stream).await {
                Ok(stream) => Ok(accepted(stream)),
                Err(HandshakeError::PlainText(mut stream)) => {
                    // Short enough for the buffer of the socket, so this does not wait.
                    let _ = stream.write_all(TLS_REQUIRED).await;
                    // If the request is left unread, the system resets the connection, and the answer can be
                    // lost.
                    let _ = stream.try_read(&mut [0; 4096]);
                    Err((HandshakeError::PlainText(stream), client))
                }
                Err(error) => Err((error, client)),
            }
        });
        Ok(None)
    }

    fn log_refusal(&mut self, client: SocketAddr, reason: impl std::fmt::Display) {
        if let Some(withheld) = self.log_throttle.admit((), Instant::now()) {
            tracing::warn!(%client, withheld, "HTTP client disconnected: {reason}");
        }
    }

    /// Waits for the next connection. Cancel safe.
    pub(super) async fn accept(&mut self) -> HttpStream {
        loop {
            let opened = tokio::select! {
                accepted = self.listener.accept() => {
                    accepted.and_then(|(stream, client)| self.open(stream, client))
                }
                Some(completed) = self.handshakes.join_next() => match completed {
                    Ok(Ok(stream)) => Ok(Some(stream)),
                    Ok(Err((error, client))) => {
                        self.log_refusal(client, error);
                        continue;
                    }
                    Err(error) => {
                        tracing::error!(%error, "TLS handshake failed");
                        continue;
                    }
                },
            };
            match opened {
                Ok(Some(stream)) => return stream,
                Ok(None) => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot accept an HTTP connection; retrying");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
    }
}

impl HttpStream {
    pub(super) fn is_encrypted(&self) -> bool {
        matches!(self.stream, AcceptedStream::Encrypted(_))
    }

    pub(super) fn certificate_name(&self) -> Option<Arc<str>> {
        self.stream.certificate_name()
    }

    fn or_timeout<T>(&mut self, context: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            return polled;
        }
        // Without a budget, the timer would not register the waker.
        while pin!(unconstrained(self.idle.as_mut())).poll(context).is_ready() {
            let deadline = self.last_write + IDLE_TIMEOUT;
            if deadline <= self.idle.deadline() {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.idle.as_mut().reset(deadline);
        }
        Poll::Pending
    }
}

impl AsyncRead for HttpStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.or_timeout(context, read)
    }
}

impl AsyncWrite for HttpStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[io::IoSlice::new(bytes)])
    }

    /// Otherwise hyper copies each shared list into a buffer of the connection.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        if written.is_ready() {
            self.last_write = tokio::time::Instant::now();
        }
        self.or_timeout(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.or_timeout(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed = Pin::new(&mut self.stream).poll_shutdown(context);
        self.or_timeout(context, closed)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn a_connection_ends_after_the_idle_time_since_its_last_answer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut stream = HttpListener::new(listener, None).accept().await;
        stream.write_all(b"first").await.unwrap();
        tokio::time::pause();
        let mut byte = [0];
        let waited = tokio::time::timeout(IDLE_TIMEOUT / 2, stream.read(&mut byte)).await;
        assert!(waited.is_err());
        stream.write_all(b"second").await.unwrap();
        let answered = tokio::time::Instant::now();
        assert_eq!(
            stream.read(&mut byte).await.unwrap_err().kind(),
            io::ErrorKind::TimedOut
        );
        assert_eq!(answered.elapsed().as_secs(), IDLE_TIMEOUT.as_secs());
    }
}
