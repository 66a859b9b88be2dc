//! Connections that can be cut without being closed, as if a host had lost its network.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use orana_member::peer::{IncomingStream, PeerListener, PeerStream, PeerTransport};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

const CHECK_INTERVAL: Duration = Duration::from_millis(10);

type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// All connections of one member.
#[derive(Clone, Default)]
pub(crate) struct TestLink(Arc<AtomicBool>);

pub(crate) struct TestLinkListener(pub(crate) TcpListener, pub(crate) TestLink);

struct TestLinkStream(TcpStream, TestLink);

impl TestLink {
    pub(crate) fn partition(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn repair(&self) {
        self.0.store(false, Ordering::Relaxed);
    }

    fn poll_repaired(&self, context: &Context<'_>) -> Poll<()> {
        if !self.0.load(Ordering::Relaxed) {
            return Poll::Ready(());
        }
        let waker = context.waker().clone();
        tokio::spawn(async move {
            tokio::time::sleep(CHECK_INTERVAL).await;
            waker.wake();
        });
        Poll::Pending
    }
}

impl PeerTransport for TestLink {
    fn dial<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn PeerStream>>> {
        Box::pin(async move {
            std::future::poll_fn(|context| self.poll_repaired(context)).await;
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(TestLinkStream(stream, self.clone())) as Box<dyn PeerStream>)
        })
    }
}

impl PeerListener for TestLinkListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(IncomingStream, String)>> {
        Box::pin(async move {
            let (stream, address) = self.0.accept().await?;
            stream.set_nodelay(true)?;
            let stream: Box<dyn PeerStream> = Box::new(TestLinkStream(stream, self.1.clone()));
            let ready: IncomingStream = Box::pin(std::future::ready(Ok(stream)));
            Ok((ready, address.to_string()))
        })
    }
}

impl AsyncRead for TestLinkStream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        std::task::ready!(self.1.poll_repaired(context));
        Pin::new(&mut self.get_mut().0).poll_read(context, buffer)
    }
}

impl AsyncWrite for TestLinkStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        std::task::ready!(self.1.poll_repaired(context));
        Pin::new(&mut self.get_mut().0).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().0).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().0).poll_shutdown(context)
    }
}
