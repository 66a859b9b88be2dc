//! Connections, plain or encrypted, for code that does not care which of the two it has.
//!
//! The halves behave like those of a [`TcpStream`]: several threads may write, and a write either succeeds at
//! once or reports that the socket is full. An encrypted connection holds back at most one record
//! ([`MAX_RECORD_BYTES`]) that the socket has not accepted.

use std::io::{self, IoSlice, Read, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use rustls::Connection;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio_rustls::server::TlsStream;

use crate::client::TlsClientStream;
use crate::handshake::HandshakeStream;

/// Maximum number of bytes that are encrypted before the socket accepts them.
pub(crate) const MAX_RECORD_BYTES: usize = 16 * 1024;

/// A connection of a client.
#[derive(Debug)]
pub enum AcceptedStream {
    /// Without TLS.
    Plain(TcpStream),
    /// With TLS.
    Encrypted(Box<TlsStream<HandshakeStream>>),
}

/// The half of a connection that receives.
#[derive(Debug)]
pub enum StreamReadHalf {
    /// Without TLS.
    Plain(OwnedReadHalf),
    /// With TLS.
    Encrypted(EncryptedReadHalf),
}

/// The half of a connection that sends. Dropping it tells the peer that nothing follows.
#[derive(Debug)]
pub enum StreamWriteHalf {
    /// Without TLS.
    Plain(OwnedWriteHalf),
    /// With TLS.
    Encrypted(EncryptedWriteHalf),
}

/// Decrypts what the socket receives.
#[derive(Debug)]
pub struct EncryptedReadHalf {
    socket: OwnedReadHalf,
    session: Arc<Mutex<EncryptedSession>>,
}

/// Encrypts what the socket sends.
#[derive(Debug)]
pub struct EncryptedWriteHalf {
    socket: OwnedWriteHalf,
    session: Arc<Mutex<EncryptedSession>>,
}

/// The state that both halves share.
#[derive(Debug)]
struct EncryptedSession {
    connection: Connection,
    /// Number of bytes that are encrypted but not reported as written, because the socket has not accepted
    /// all of them.
    encrypted: usize,
}

// ---------------------------------------------------------------------------------------------------------

impl AcceptedStream {
    /// The application protocol that the client has chosen in its handshake.
    pub fn application_protocol(&self) -> Option<&[u8]> {
        match self {
            AcceptedStream::Plain(_) => None,
            AcceptedStream::Encrypted(stream) => stream.get_ref().1.alpn_protocol(),
        }
    }

    /// Separates the two directions.
    pub fn into_split(self) -> (StreamReadHalf, StreamWriteHalf) {
        match self {
            AcceptedStream::Plain(stream) => {
                let (read, write) = stream.into_split();
                (StreamReadHalf::Plain(read), StreamWriteHalf::Plain(write))
            }
            AcceptedStream::Encrypted(stream) => {
                let (stream, connection) = stream.into_inner();
                split_encrypted(stream.into_socket(), connection.into())
            }
        }
    }
}

/// Separates the two directions of a connection that this process has opened.
pub fn split_client_stream(stream: TlsClientStream) -> (StreamReadHalf, StreamWriteHalf) {
    let (socket, mut connection) = stream.into_inner();
    connection.set_buffer_limit(Some(MAX_RECORD_BYTES));
    split_encrypted(socket, connection.into())
}

fn split_encrypted(socket: TcpStream, connection: Connection) -> (StreamReadHalf, StreamWriteHalf) {
    let session = Arc::new(Mutex::new(EncryptedSession {
        connection,
        encrypted: 0,
    }));
    let (read, write) = socket.into_split();
    let read = EncryptedReadHalf {
        socket: read,
        session: session.clone(),
    };
    let write = EncryptedWriteHalf { socket: write, session };
    (StreamReadHalf::Encrypted(read), StreamWriteHalf::Encrypted(write))
}

impl AsRef<TcpStream> for AcceptedStream {
    fn as_ref(&self) -> &TcpStream {
        match self {
            AcceptedStream::Plain(socket) => socket,
            AcceptedStream::Encrypted(stream) => stream.get_ref().0.socket(),
        }
    }
}

impl From<TcpStream> for AcceptedStream {
    fn from(stream: TcpStream) -> AcceptedStream {
        AcceptedStream::Plain(stream)
    }
}

impl AsyncRead for AcceptedStream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            AcceptedStream::Plain(stream) => Pin::new(stream).poll_read(context, buffer),
            AcceptedStream::Encrypted(stream) => Pin::new(stream).poll_read(context, buffer),
        }
    }
}

impl AsyncWrite for AcceptedStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            AcceptedStream::Plain(stream) => Pin::new(stream).poll_write(context, bytes),
            AcceptedStream::Encrypted(stream) => Pin::new(stream).poll_write(context, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            AcceptedStream::Plain(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            AcceptedStream::Encrypted(stream) => Pin::new(stream).poll_write_vectored(context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            AcceptedStream::Plain(stream) => Pin::new(stream).poll_flush(context),
            AcceptedStream::Encrypted(stream) => Pin::new(stream).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            AcceptedStream::Plain(stream) => Pin::new(stream).poll_shutdown(context),
            AcceptedStream::Encrypted(stream) => Pin::new(stream).poll_shutdown(context),
        }
    }
}

// ---------------------------------------------------------------------------------------------------------

/// The socket, for its addresses and its readiness. What is read from it directly is not decrypted.
impl AsRef<TcpStream> for StreamReadHalf {
    fn as_ref(&self) -> &TcpStream {
        match self {
            StreamReadHalf::Plain(socket) => socket.as_ref(),
            StreamReadHalf::Encrypted(half) => half.socket.as_ref(),
        }
    }
}

impl AsyncRead for StreamReadHalf {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            StreamReadHalf::Plain(socket) => Pin::new(socket).poll_read(context, buffer),
            StreamReadHalf::Encrypted(half) => half.poll_read(context, buffer),
        }
    }
}

impl EncryptedReadHalf {
    fn poll_read(&mut self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let mut session = self.session.lock();
        let connection = &mut session.connection;
        // Ends after some reads even if each has only records without content, because tokio limits how often
        // a task may read before others run.
        loop {
            let room = buffer.remaining().min(MAX_RECORD_BYTES);
            match connection.reader().read(buffer.initialize_unfilled_to(room)) {
                Ok(read) => {
                    buffer.advance(read);
                    return Poll::Ready(Ok(()));
                }
                // The protocols inside know whether a message is complete, so a missing farewell of TLS is no
                // error.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Poll::Ready(Ok(())),
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Poll::Ready(Err(error)),
                Err(_) => {}
            }
            let mut socket = PolledSocket {
                socket: &mut self.socket,
                context,
            };
            match connection.read_tls(&mut socket) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Poll::Pending,
                Err(error) => return Poll::Ready(Err(error)),
            }
            if let Err(error) = connection.process_new_packets() {
                // Tells the peer the reason, if the socket accepts it.
                let _ = connection.write_tls(&mut ReadySocket(self.socket.as_ref()));
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, error)));
            }
        }
    }
}

/// Reads from a socket and registers the task if there is nothing to read.
struct PolledSocket<'a, 'c> {
    socket: &'a mut OwnedReadHalf,
    context: &'a mut Context<'c>,
}

impl Read for PolledSocket<'_, '_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(into);
        match Pin::new(&mut *self.socket).poll_read(self.context, &mut buffer) {
            Poll::Ready(read) => read.map(|()| buffer.filled().len()),
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }
}

// ---------------------------------------------------------------------------------------------------------

impl AsRef<TcpStream> for StreamWriteHalf {
    fn as_ref(&self) -> &TcpStream {
        match self {
            StreamWriteHalf::Plain(socket) => socket.as_ref(),
            StreamWriteHalf::Encrypted(half) => half.socket.as_ref(),
        }
    }
}

impl StreamWriteHalf {
    /// Writes a part of `bytes` if the socket accepts it at once. After
    /// [`WouldBlock`](io::ErrorKind::WouldBlock), the next call must begin with the same bytes, because some
    /// may be encrypted already.
    pub fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            StreamWriteHalf::Plain(socket) => socket.try_write(bytes),
            StreamWriteHalf::Encrypted(half) => half.try_write_vectored(&[IoSlice::new(bytes)]),
        }
    }

    /// Does the same for several slices.
    pub fn try_write_vectored(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            StreamWriteHalf::Plain(socket) => socket.try_write_vectored(slices),
            StreamWriteHalf::Encrypted(half) => half.try_write_vectored(slices),
        }
    }

    /// Drops this half without telling the peer that nothing follows.
    pub fn forget(self) {
        if let StreamWriteHalf::Plain(socket) = self {
            socket.forget();
        }
    }
}

impl EncryptedWriteHalf {
    fn try_write_vectored(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let session = &mut *self.session.lock();
        self.flush(&mut session.connection)?;
        if session.encrypted == 0 {
            session.encrypted = session.connection.writer().write_vectored(slices)?;
            self.flush(&mut session.connection)?;
        }
        Ok(std::mem::take(&mut session.encrypted))
    }

    fn flush(&self, connection: &mut Connection) -> io::Result<()> {
        while connection.wants_write() {
            connection.write_tls(&mut ReadySocket(self.socket.as_ref()))?;
        }
        Ok(())
    }
}

impl Drop for EncryptedWriteHalf {
    fn drop(&mut self) {
        let connection = &mut self.session.lock().connection;
        connection.send_close_notify();
        // The peer may be gone or may not read. Then it sees the end of the connection only.
        let _ = self.flush(connection);
    }
}

/// Writes to a socket if it accepts something at once.
struct ReadySocket<'a>(&'a TcpStream);

impl Write for ReadySocket<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
