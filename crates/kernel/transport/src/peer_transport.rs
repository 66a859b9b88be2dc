//! Encrypted connections between the members of a cluster.

use std::io;
use std::pin::Pin;
use std::sync::Arc;

use orana_member::peer::{IncomingStream, PeerListener, PeerStream, PeerTransport};
use orana_tls::TlsIdentity;
use tokio::net::{TcpListener, TcpStream};

type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Connects to members that have a certificate of the same CA.
pub struct TlsTransport(pub Arc<TlsIdentity>);

/// Accepts members that have a certificate of the same CA.
pub struct TlsPeerListener {
    /// The bound peer port.
    pub listener: TcpListener,
    /// The certificates of this member.
    pub identity: Arc<TlsIdentity>,
}

impl PeerTransport for TlsTransport {
    fn dial<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn PeerStream>>> {
        Box::pin(async move {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(self.0.connect_member(stream).await?) as Box<dyn PeerStream>)
        })
    }
}

impl PeerListener for TlsPeerListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(IncomingStream, String)>> {
        Box::pin(async move {
            let (stream, address) = self.listener.accept().await?;
            let identity = self.identity.clone();
            let ready: IncomingStream = Box::pin(async move {
                stream.set_nodelay(true)?;
                Ok(Box::new(identity.accept_member(stream).await?) as Box<dyn PeerStream>)
            });
            Ok((ready, address.to_string()))
        })
    }
}
