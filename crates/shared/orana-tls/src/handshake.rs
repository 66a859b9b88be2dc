//! Accepts the connections of clients on one listener, with TLS or without. Each handshake has a time limit
//! and a size limit, so that a client that stops halfway costs little.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::identity::{ClientAuthentication, TlsIdentity};
use crate::stream::{AcceptedStream, MAX_RECORD_BYTES};

/// The first byte of each TLS connection: a record with a part of the handshake. No other protocol of this
/// server begins with it.
const HANDSHAKE_RECORD: u8 = 0x16;

/// Maximum number of bytes that a client sends during the handshake. A certificate with its intermediates
/// takes a few thousand.
const MAX_HANDSHAKE_BYTES: usize = 32 * 1024;

/// Which clients one listener accepts.
#[derive(Clone, Debug)]
pub struct TlsPolicy {
    /// The certificates that clients see.
    pub identity: Arc<TlsIdentity>,
    /// Whether clients may do without TLS. Ignored if they need a certificate.
    pub accepts_plain_text: bool,
    /// Whether clients need a certificate.
    pub authentication: ClientAuthentication,
    /// Maximum duration of a handshake.
    pub timeout: Duration,
}

/// Why a client was rejected.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HandshakeError {
    /// The client does not use TLS. It can still be answered.
    #[error("this port requires TLS, but the client sends plain text")]
    PlainText(TcpStream),
    /// The handshake took too long.
    #[error("no complete TLS handshake within {0:?}")]
    TimedOut(Duration),
    /// The client disconnected or broke the protocol, or its certificate is missing or invalid.
    #[error("the TLS handshake failed: {0}")]
    Failed(#[from] io::Error),
}

impl TlsPolicy {
    /// Makes the handshake with a client.
    ///
    /// # Errors
    /// [`HandshakeError`] if the client must be disconnected.
    pub async fn accept(&self, stream: TcpStream) -> Result<AcceptedStream, HandshakeError> {
        self.accept_protocols(stream, &[]).await
    }

    /// Like [`TlsPolicy::accept`]. The client can choose one of the application `protocols` (ALPN).
    ///
    /// # Errors
    /// Also if the client offers only other protocols.
    pub async fn accept_protocols(
        &self,
        stream: TcpStream,
        protocols: &[&[u8]],
    ) -> Result<AcceptedStream, HandshakeError> {
        let accepted = timeout(self.timeout, self.accept_unlimited(stream, protocols)).await;
        accepted.unwrap_or(Err(HandshakeError::TimedOut(self.timeout)))
    }

    async fn accept_unlimited(&self, stream: TcpStream, protocols: &[&[u8]]) -> Result<AcceptedStream, HandshakeError> {
        let mut first = [0];
        if stream.peek(&mut first).await? == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        if first != [HANDSHAKE_RECORD] {
            return match self.accepts_plain_text && self.authentication == ClientAuthentication::Off {
                true => Ok(AcceptedStream::Plain(stream)),
                false => Err(HandshakeError::PlainText(stream)),
            };
        }
        let mut config = self.identity.client_port_config(self.authentication);
        if !protocols.is_empty() {
            Arc::make_mut(&mut config).alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        }
        let acceptor = TlsAcceptor::from(config);
        let stream = HandshakeStream {
            socket: stream,
            allowance: Some(MAX_HANDSHAKE_BYTES),
        };
        let limit_buffers = |connection: &mut rustls::ServerConnection| {
            connection.set_buffer_limit(Some(MAX_RECORD_BYTES));
        };
        let mut stream = acceptor.accept_with(stream, limit_buffers).await?;
        stream.get_mut().0.allowance = None;
        Ok(AcceptedStream::Encrypted(Box::new(stream)))
    }
}

/// A socket that limits how much is received during a handshake.
#[derive(Debug)]
pub struct HandshakeStream {
    socket: TcpStream,
    /// Number of bytes that may still be received; `None` after the handshake.
    allowance: Option<usize>,
}

impl HandshakeStream {
    pub(crate) fn socket(&self) -> &TcpStream {
        &self.socket
    }

    pub(crate) fn into_socket(self) -> TcpStream {
        self.socket
    }
}

impl AsyncRead for HandshakeStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        if let Some(allowance) = self.allowance {
            let left = allowance.checked_sub(buffer.filled().len() - before);
            let exceeded = || io::Error::new(io::ErrorKind::InvalidData, "the client sends too much");
            self.allowance = Some(left.ok_or_else(exceeded)?);
        }
        read
    }
}

impl AsyncWrite for HandshakeStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
