//! One HTTP/2 connection of a server: each request is a task.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use h2::{Ping, PingPong, Reason};
use orana_core::{Attachments, GrpcStatus, RpcError};
use orana_tls::AcceptedStream;
use tokio::sync::Notify;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{sleep, timeout};

use super::batched_socket::BatchedSocket;
use super::incoming_messages::ReceiveBudget;
use super::request_handler::{handle_request, is_grpc};
use super::response::send_status;
use super::send_budget::SendBudget;
use crate::dubbo::next_connection_id;
use crate::dubbo::server::{ServerConnectionControl, ServerState};
use crate::supervision::{ConnectionSupervisor, SupervisedCall};

/// Time for the first HTTP/2 frames, and for the answer to a ping.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Bytes that a caller may send before the call reads them, for one request and for the connection.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 8 << 20;

/// The same for a supervised connection. Its supervisor does not see these bytes, so they must be few.
const SUPERVISED_STREAM_WINDOW: u32 = 128 << 10;
const SUPERVISED_CONNECTION_WINDOW: u32 = 256 << 10;
/// For the overhead of small frames that wait. By default it shrinks with the window, and a burst of
/// acknowledgments would end the connection.
const SUPERVISED_FRAME_BUDGET: usize = 1 << 20;

/// Maximum number of concurrent requests of one connection. Further requests wait at the caller.
const MAX_STREAMS: u32 = 1024;

/// Maximum number of running calls of one connection. A caller that cancels its requests can have more calls
/// than requests, because canceled calls are completed. Further requests are rejected.
const MAX_RUNNING_CALLS: usize = 2 * MAX_STREAMS as usize;

/// Maximum size of the headers of a request.
const MAX_HEADER_BYTES: u32 = 32 << 10;

/// Maximum number of unsent bytes of one response, for responses that are not waiting in a task.
const MAX_SEND_BUFFER: usize = 1 << 20;

/// Lets the server close the connection.
#[derive(Debug, Default)]
pub(crate) struct HttpConnectionControl {
    pub(crate) closing: Notify,
}

impl ServerConnectionControl for HttpConnectionControl {
    /// HTTP has no such message. Callers learn from the registry that the provider leaves.
    fn send_read_only(&self, _read_only: bool) {}

    fn close(&self) {
        self.closing.notify_one();
    }
}

/// Counts a request that is not complete yet.
pub(super) struct ArrivingRequest(Arc<ServerState>);

/// The extension of a request with the name in the certificate of its caller.
#[derive(Clone)]
pub(super) struct CertificateName(pub(super) Arc<str>);

/// Counts a running call until it is dropped.
pub(super) struct ActiveRequest(Arc<ServerState>);

impl ArrivingRequest {
    pub(super) fn new(shared: &Arc<ServerState>) -> ArrivingRequest {
        shared.requests_received.fetch_add(1, Ordering::Relaxed);
        shared.partial_requests.fetch_add(1, Ordering::AcqRel);
        ArrivingRequest(Arc::clone(shared))
    }

    pub(super) fn shared(&self) -> &Arc<ServerState> {
        &self.0
    }

    /// The request is complete. It is counted as running before it stops counting as arriving.
    pub(super) fn into_active(self) -> ActiveRequest {
        self.0.active_calls.fetch_add(1, Ordering::AcqRel);
        ActiveRequest(Arc::clone(&self.0))
    }
}

impl Drop for ArrivingRequest {
    fn drop(&mut self) {
        self.0.partial_requests.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.0.active_calls.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Serves a connection until the caller or the server closes it. Running calls are completed.
pub(crate) async fn serve_connection(
    shared: Arc<ServerState>,
    socket: AcceptedStream,
    peer: SocketAddr,
    supervisor: Option<Arc<dyn ConnectionSupervisor>>,
) {
    let (stream_window, connection_window) = match supervisor {
        Some(_) => (SUPERVISED_STREAM_WINDOW, SUPERVISED_CONNECTION_WINDOW),
        None => (STREAM_WINDOW, CONNECTION_WINDOW),
    };
    let mut closed_by_supervisor = poll_fn(|cx| match &supervisor {
        Some(supervisor) => supervisor.poll_closed(cx),
        None => Poll::Pending,
    });
    let certificate_name = socket.certificate_name().map(CertificateName);
    let socket = BatchedSocket::new(socket);
    let mut builder = h2::server::Builder::new();
    if supervisor.is_some() {
        builder.data_frame_budget(SUPERVISED_FRAME_BUDGET);
    }
    let handshake = builder
        .initial_window_size(stream_window)
        .initial_connection_window_size(connection_window)
        .max_concurrent_streams(MAX_STREAMS)
        // All calls of a caller can expire while this process pauses.
        .max_pending_accept_reset_streams(MAX_STREAMS as usize)
        .max_header_list_size(MAX_HEADER_BYTES)
        .max_send_buffer_size(MAX_SEND_BUFFER)
        .handshake::<_, Bytes>(socket.clone());
    let opened = tokio::select! {
        opened = timeout(RESPONSE_TIMEOUT, socket.drive(handshake)) => opened,
        () = &mut closed_by_supervisor => return,
    };
    let mut connection = match opened {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => return tracing::debug!(%peer, %error, "HTTP/2 connection failed"),
        Err(_) => return tracing::debug!(%peer, "the caller did not complete the HTTP/2 handshake"),
    };
    let control = Arc::new(HttpConnectionControl::default());
    let id = next_connection_id();
    shared.add_connection(id, &control);
    let mut caller_gone = pin!(caller_gone(connection.ping_pong(), shared.options.idle_timeout));
    let budget = ReceiveBudget::new(shared.options.max_queued_bytes);
    let send_budget = Arc::new(SendBudget::new(shared.options.max_queued_bytes));
    let mut closing = pin!(control.closing.notified().fuse());
    let mut calls = JoinSet::new();
    let log_failure = |ended: Result<(), JoinError>| {
        if let Err(error) = ended {
            tracing::error!(%peer, %error, "request task failed");
        }
    };
    loop {
        // On a busy connection `select!` accepts requests faster than it removes finished calls, and these
        // would count against the limit.
        while let Some(ended) = calls.try_join_next() {
            log_failure(ended);
        }
        tokio::select! {
            accepted = socket.drive(connection.accept()) => match accepted {
                Some(Ok((_, mut respond))) if calls.len() >= MAX_RUNNING_CALLS => {
                    respond.send_reset(Reason::REFUSED_STREAM);
                }
                Some(Ok((mut request, respond))) => {
                    if let Some(name) = &certificate_name {
                        request.extensions_mut().insert(name.clone());
                    }
                    if let Some(supervisor) = supervisor.as_ref().filter(|_| !is_grpc(request.headers())) {
                        calls.spawn(supervisor.serve_plain(request, respond));
                        continue;
                    }
                    let admit = |supervisor| SupervisedCall::admit(supervisor, Some(request.headers()));
                    match supervisor.as_ref().map(admit).transpose() {
                        Ok(supervised) => {
                            let arriving = ArrivingRequest::new(&shared);
                            let budget = budget.for_call(supervised);
                            let send_budget = Arc::clone(&send_budget);
                            calls.spawn(handle_request(arriving, peer, request, respond, budget, send_budget));
                        }
                        Err(rejection) => {
                            let error = RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, rejection);
                            // Fails only if the caller has gone.
                            let _ = send_status(respond, &error, &Attachments::new());
                        }
                    }
                }
                Some(Err(error)) => {
                    tracing::debug!(%peer, %error, "HTTP/2 connection closed");
                    break;
                }
                None => break,
            },
            Some(ended) = calls.join_next() => log_failure(ended),
            () = &mut closing => connection.graceful_shutdown(),
            () = &mut closed_by_supervisor => break,
            () = &mut caller_gone => {
                tracing::debug!(%peer, "the caller does not respond to pings");
                break;
            }
        }
    }
    drop((connection, socket));
    while calls.join_next().await.is_some() {}
    shared.remove_connection(id);
}

/// Completes when the caller no longer answers pings. A caller may send no requests for a long time.
async fn caller_gone(pings: Option<PingPong>, interval: Duration) {
    let Some(mut pings) = pings else {
        return std::future::pending().await;
    };
    loop {
        sleep(interval).await;
        if !matches!(timeout(RESPONSE_TIMEOUT, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
            return;
        }
    }
}
