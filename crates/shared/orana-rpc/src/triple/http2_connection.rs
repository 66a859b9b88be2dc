//! The server's side of one HTTP/2 connection: its handshake, its limits and its pings. It knows no request.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use h2::server::{Builder, Connection, SendResponse};
use h2::{Ping, RecvStream};
use http::Request;
use orana_tls::AcceptedStream;
use tokio::time::{sleep, timeout};

use super::batched_socket::BatchedSocket;

/// Time for the first HTTP/2 frames, and for the answer to a ping.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum number of concurrent requests of one connection. Further requests wait at the caller.
const MAX_STREAMS: u32 = 1024;

/// Maximum number of running calls of one connection. A caller that cancels its requests can have more calls
/// than requests, because canceled calls are completed. Further requests are rejected.
pub(super) const MAX_RUNNING_CALLS: usize = 2 * MAX_STREAMS as usize;

/// Maximum size of the headers of a request.
const MAX_HEADER_BYTES: u32 = 32 << 10;

/// Maximum number of unsent bytes of one response, for responses that are not waiting in a task.
const MAX_SEND_BUFFER: usize = 1 << 20;

/// The bytes that a caller may send before its calls read them.
#[derive(Clone, Copy)]
pub(super) struct ReceiveWindows {
    pub(super) of_stream: u32,
    pub(super) of_connection: u32,
    /// For the overhead of small frames that wait. By default it shrinks with the window.
    pub(super) frame_budget: Option<usize>,
}

/// A connection after its handshake. Dropping it closes the socket.
pub(super) struct Http2Connection {
    streams: Connection<BatchedSocket<AcceptedStream>, Bytes>,
    socket: BatchedSocket<AcceptedStream>,
    peer: SocketAddr,
}

impl Http2Connection {
    /// `None` if the handshake fails or takes too long.
    pub(super) async fn open(stream: AcceptedStream, peer: SocketAddr, windows: ReceiveWindows) -> Option<Self> {
        let socket = BatchedSocket::new(stream);
        let mut builder = Builder::new();
        if let Some(budget) = windows.frame_budget {
            builder.data_frame_budget(budget);
        }
        let handshake = builder
            .initial_window_size(windows.of_stream)
            .initial_connection_window_size(windows.of_connection)
            .max_concurrent_streams(MAX_STREAMS)
            // All calls of a caller can expire while this process pauses.
            .max_pending_accept_reset_streams(MAX_STREAMS as usize)
            .max_header_list_size(MAX_HEADER_BYTES)
            .max_send_buffer_size(MAX_SEND_BUFFER)
            .handshake(socket.clone());
        match timeout(RESPONSE_TIMEOUT, socket.drive(handshake)).await {
            Ok(Ok(streams)) => return Some(Http2Connection { streams, socket, peer }),
            Ok(Err(error)) => tracing::debug!(%peer, %error, "HTTP/2 connection failed"),
            Err(_) => tracing::debug!(%peer, "the caller did not complete the HTTP/2 handshake"),
        }
        None
    }

    /// The next request; `None` when the connection has ended. Frames flow only during this call. Cancel safe.
    pub(super) async fn accept(&mut self) -> Option<(Request<RecvStream>, SendResponse<Bytes>)> {
        let accepted = self.socket.drive(self.streams.accept()).await?;
        accepted
            .inspect_err(|error| tracing::debug!(peer = %self.peer, %error, "HTTP/2 connection closed"))
            .ok()
    }

    /// Sends GOAWAY. The connection ends after its open requests.
    pub(super) fn close_gracefully(&mut self) {
        self.streams.graceful_shutdown();
    }

    /// Completes when the caller no longer answers pings. A caller may send no requests for a long time.
    pub(super) fn caller_gone(&mut self, interval: Duration) -> impl Future<Output = ()> + use<> {
        let (pings, peer) = (self.streams.ping_pong(), self.peer);
        async move {
            let Some(mut pings) = pings else {
                return std::future::pending().await;
            };
            loop {
                sleep(interval).await;
                if !matches!(timeout(RESPONSE_TIMEOUT, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
                    return tracing::debug!(%peer, "the caller does not respond to pings");
                }
            }
        }
    }
}
