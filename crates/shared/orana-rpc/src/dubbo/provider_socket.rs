//! Opens the socket to a provider, with TLS or without.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::BytesMut;
use orana_core::RpcError;
use orana_tls::{AcceptedStream, StreamReadHalf, StreamWriteHalf, TlsClientStream, split_client_stream};
use orana_wire::dubbo::event::put_heartbeat;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::provider_connection::network_error;
use super::reconnect::ConnectionOptions;
use crate::provider_tls::{ProviderTls, rejected_after_handshake};

/// A connected socket.
pub(super) struct ProviderSocket {
    pub(super) read: StreamReadHalf,
    pub(super) write: StreamWriteHalf,
    pub(super) peer: Option<SocketAddr>,
}

impl ProviderSocket {
    /// Connects. Each step has the whole `connect.timeout`.
    pub(super) async fn connect(
        options: &ConnectionOptions,
        tls: Option<&ProviderTls>,
    ) -> Result<ProviderSocket, RpcError> {
        let limit = options.client.connect_timeout;
        let socket = connect_tcp(&options.address, limit).await?;
        let peer = socket.peer_addr().ok();
        let (read, write) = match tls {
            None => AcceptedStream::from(socket).into_split(),
            // On the heap, so that the task of a connection without TLS stays small.
            Some(tls) => Box::pin(encrypt(tls, &options.address, socket, limit)).await?,
        };
        Ok(ProviderSocket { read, write, peer })
    }
}

async fn connect_tcp(address: &str, limit: Duration) -> Result<TcpStream, RpcError> {
    let failed = |error: io::Error| network_error(format!("not connected: {error}")).with_source(error);
    let connected = timeout(limit, TcpStream::connect(address)).await;
    let connected = connected.map_err(|_| network_error(format!("not connected within {limit:?}")))?;
    let socket = connected.map_err(failed)?;
    socket.set_nodelay(true).map_err(failed)?;
    Ok(socket)
}

async fn encrypt(
    tls: &ProviderTls,
    address: &str,
    socket: TcpStream,
    limit: Duration,
) -> Result<(StreamReadHalf, StreamWriteHalf), RpcError> {
    let mut stream = tls.handshake(address, socket, limit).await?;
    let accepted = timeout(limit, wait_until_accepted(&mut stream)).await;
    accepted.map_err(|_| network_error(format!("no response within {limit:?} after the TLS handshake")))??;
    Ok(split_client_stream(stream))
}

/// Sends a heartbeat and waits for the first bytes of the provider, which stay in the stream. They show that the
/// provider accepts this consumer.
async fn wait_until_accepted(stream: &mut TlsClientStream) -> Result<(), RpcError> {
    let mut heartbeat = BytesMut::new();
    put_heartbeat(0, &mut heartbeat);
    stream.write_all(&heartbeat).await.map_err(rejected_after_handshake)?;
    stream.flush().await.map_err(rejected_after_handshake)?;
    if stream.fill_buf().await.map_err(rejected_after_handshake)?.is_empty() {
        return Err(rejected_after_handshake("closed"));
    }
    Ok(())
}
