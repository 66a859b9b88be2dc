//! The network between two sites: it delays all data, and counts them.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Result;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep_until};

/// The largest piece that is read at once.
const CHUNK_BYTES: usize = 64 << 10;
/// The pieces on their way in one direction. The sender waits while there are that many.
const MAX_DELAYED_CHUNKS: usize = 256;

/// A relay to one server. Dropping it closes its connections.
pub(super) struct DelayRelay {
    pub(super) address: SocketAddr,
    bytes: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

impl DelayRelay {
    /// `delay` holds in each direction.
    pub(super) async fn start(server: SocketAddr, delay: Duration) -> Result<DelayRelay> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let bytes = Arc::new(AtomicUsize::new(0));
        Ok(DelayRelay {
            address: listener.local_addr()?,
            bytes: bytes.clone(),
            task: tokio::spawn(accept(listener, server, delay, bytes)),
        })
    }

    /// The bytes of both directions since the previous call, without the headers of TCP.
    pub(super) fn take_bytes(&self) -> usize {
        self.bytes.swap(0, Ordering::Relaxed)
    }
}

impl Drop for DelayRelay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept(listener: TcpListener, server: SocketAddr, delay: Duration, bytes: Arc<AtomicUsize>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        // The client notices a failure as the end of its connection.
        connections.spawn(relay(client, server, delay, bytes.clone()));
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, delay: Duration, bytes: Arc<AtomicUsize>) -> Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.split();
    let (from_server, to_server) = server.split();
    tokio::try_join!(
        copy(from_client, to_server, delay, &bytes),
        copy(from_server, to_client, delay, &bytes)
    )?;
    Ok(())
}

/// Reading goes on while data wait, so that the delay does not limit the throughput.
async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    delay: Duration,
    bytes: &AtomicUsize,
) -> Result<()> {
    let (sender, mut chunks) = mpsc::channel(MAX_DELAYED_CHUNKS);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let length = from.read(&mut buffer).await?;
            if length == 0 {
                return anyhow::Ok(());
            }
            bytes.fetch_add(length, Ordering::Relaxed);
            sender.send((Instant::now() + delay, buffer[..length].to_vec())).await?;
        }
    };
    let write = async move {
        while let Some((due_at, chunk)) = chunks.recv().await {
            sleep_until(due_at).await;
            to.write_all(&chunk).await?;
        }
        to.shutdown().await?;
        anyhow::Ok(())
    };
    tokio::try_join!(read, write)?;
    Ok(())
}
