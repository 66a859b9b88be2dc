//! Opens and accepts the byte streams between members. The simulation of the tests has an implementation of
//! its own.

use std::io;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};

type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A stream that may need a handshake of its own before it can be used.
pub type IncomingStream = BoxFuture<'static, io::Result<Box<dyn PeerStream>>>;

/// A connection to another member.
pub trait PeerStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> PeerStream for S {}

/// Connects to other members.
pub trait PeerTransport: Send + Sync + 'static {
    /// Connects to `address`, a host name or IP address with a port.
    fn dial<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn PeerStream>>>;
}

/// Accepts connections of other members.
pub trait PeerListener: Send + 'static {
    /// Waits for the next connection. The text describes its other end.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(IncomingStream, String)>>;
}

/// Plain TCP.
pub struct TcpTransport;

impl PeerTransport for TcpTransport {
    fn dial<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn PeerStream>>> {
        Box::pin(async move {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Box<dyn PeerStream>)
        })
    }
}

impl PeerListener for TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(IncomingStream, String)>> {
        Box::pin(async move {
            let (stream, address) = TcpListener::accept(self).await?;
            let ready: IncomingStream = Box::pin(async move {
                stream.set_nodelay(true)?;
                Ok(Box::new(stream) as Box<dyn PeerStream>)
            });
            Ok((ready, address.to_string()))
        })
    }
}
