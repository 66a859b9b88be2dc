//! The socket of an HTTP connection. It closes an idle connection, and counts the bytes that hyper has read and not
//! passed on yet, such as an endless head.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use orana_tls::AcceptedStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::coop::unconstrained;
use tokio::time::Sleep;

use crate::admission::ByteClaim;
use crate::http::timeouts::IDLE_TIMEOUT;

/// An accepted connection. It fails if the server has sent nothing for [`IDLE_TIMEOUT`]. Received bytes do
/// not count, so a client cannot keep the connection with an endless request.
pub(super) struct HttpStream {
    stream: AcceptedStream,
    /// Moved only when it expires, because most connections send far more often.
    idle: Pin<Box<Sleep>>,
    last_write: tokio::time::Instant,
    /// Received since the last progress or write.
    unparsed_bytes: usize,
    claim: ByteClaim,
    progress: ReadProgress,
}

/// Tells the stream that hyper has passed on a head or a part of a body.
#[derive(Clone, Default)]
pub(super) struct ReadProgress(Arc<AtomicBool>);

impl ReadProgress {
    pub(super) fn report(&self) {
        self.0.store(true, Relaxed);
    }
}

impl HttpStream {
    pub(super) fn new(stream: AcceptedStream, claim: ByteClaim, progress: ReadProgress) -> HttpStream {
        HttpStream {
            stream,
            idle: Box::pin(tokio::time::sleep(IDLE_TIMEOUT)),
            last_write: tokio::time::Instant::now(),
            unparsed_bytes: 0,
            claim,
            progress,
        }
    }

    fn count_unparsed(&mut self, received: usize) {
        if self.progress.0.swap(false, Relaxed) {
            self.unparsed_bytes = 0;
        }
        self.unparsed_bytes += received;
        self.claim.set(self.unparsed_bytes);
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
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.count_unparsed(buffer.filled().len() - before);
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
            // Otherwise the pings and window updates of HTTP/2 would add up.
            self.progress.report();
            self.count_unparsed(0);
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
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::admission::AdmittedClient;

    #[tokio::test]
    async fn a_connection_ends_after_the_idle_time_since_its_last_response() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (socket, _) = listener.accept().await.unwrap();
        let claim = AdmittedClient::for_test().claim_received();
        let mut stream = HttpStream::new(socket.into(), claim, ReadProgress::default());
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
