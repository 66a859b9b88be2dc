//! Sends the HTTP/2 frames of many calls with one system call.
//!
//! `h2` flushes its socket after each data frame of 256 bytes or more. This socket ignores these flushes. The
//! connection task sends the collected bytes when it has no other work.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A write waits for the socket if this many bytes are collected. The peer can then start with them.
const BATCH_BYTES: usize = 16 << 10;

thread_local! {
    /// The buffer of the last batch that this thread has sent. So an idle connection has no buffer, and a
    /// message to thousands of connections does not touch new memory for each one.
    static SPARE_BUFFER: Cell<BytesMut> = Cell::default();
}

/// One handle belongs to `h2`, and a clone to the task that drives the connection.
pub(super) struct BatchedSocket<S>(Arc<Mutex<SocketBatch<S>>>);

struct SocketBatch<S> {
    socket: S,
    unsent: BytesMut,
}

impl<S: AsyncWrite + Unpin> BatchedSocket<S> {
    pub(super) fn new(socket: S) -> BatchedSocket<S> {
        BatchedSocket(Arc::new(Mutex::new(SocketBatch {
            socket,
            unsent: BytesMut::new(),
        })))
    }

    /// Runs a future of the connection, and sends the collected bytes each time the future waits.
    pub(super) async fn drive<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|cx| {
            let polled = future.as_mut().poll(cx);
            if polled.is_pending() {
                // The next read reports a broken socket to `h2`.
                let _ = self.0.lock().poll_send(cx);
            }
            polled
        })
        .await
    }
}

impl<S> Clone for BatchedSocket<S> {
    fn clone(&self) -> BatchedSocket<S> {
        BatchedSocket(Arc::clone(&self.0))
    }
}

impl<S: AsyncWrite + Unpin> SocketBatch<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent if sent < self.unsent.len() => self.unsent.advance(sent),
                _ => {
                    self.unsent.clear();
                    SPARE_BUFFER.set(std::mem::take(&mut self.unsent));
                }
            }
        }
        Pin::new(&mut self.socket).poll_flush(cx)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for BatchedSocket<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().socket).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for BatchedSocket<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut batch = self.0.lock();
        if batch.unsent.len() >= BATCH_BYTES {
            ready!(batch.poll_send(cx))?;
        }
        if batch.unsent.is_empty() && bytes.len() >= BATCH_BYTES {
            return Pin::new(&mut batch.socket).poll_write(cx, bytes);
        }
        if batch.unsent.is_empty() {
            batch.unsent = SPARE_BUFFER.take();
        }
        let accepted = bytes.get(..BATCH_BYTES).unwrap_or(bytes);
        batch.unsent.extend_from_slice(accepted);
        Poll::Ready(Ok(accepted.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut batch = self.0.lock();
        ready!(batch.poll_send(cx))?;
        Pin::new(&mut batch.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn bytes_leave_when_the_task_waits_and_a_slow_peer_stops_the_writer() {
        let (near, mut far) = tokio::io::duplex(64);
        let mut socket = BatchedSocket::new(near);
        socket.write_u8(7).await.unwrap();
        socket.flush().await.unwrap();
        assert!(far.read_u8().now_or_never().is_none());
        assert_eq!(socket.drive(far.read_u8()).await.unwrap(), 7);

        let accepted = (0..1000).take_while(|_| socket.write_all(&[0; 1024]).now_or_never().is_some());
        assert_eq!(accepted.count(), BATCH_BYTES / 1024);
    }
}
