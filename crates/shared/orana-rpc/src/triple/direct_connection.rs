//! Serves gRPC without services: the program gets each call as a [`DirectCall`], and all calls of a connection share its
//! task. A cheap call then costs neither a task nor a wakeup, and calls start in the order of their arrival.
//!
//! A call that waits delays no other. One that computes for long should do so [`in_own_task`].

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use http::Request;
use orana_core::{Attachments, BoxFuture, GrpcStatus, RpcError};
use orana_tls::AcceptedStream;
use tokio_util::task::AbortOnDropHandle;

use super::direct_call::DirectCall;
use super::http2_connection::{Http2Connection, MAX_RUNNING_CALLS, ReceiveWindows};
use super::incoming_messages::ReceiveBudget;
use super::own_wakeups::absorb_own_wakeups;
use super::request_handler::is_grpc;
use super::response::send_status;
use super::send_budget::SendBudget;
use crate::supervision::{ConnectionSupervisor, SupervisedCall};

/// The supervisor does not see these bytes, so they must be few. With the default budget for such a window, a burst of
/// acknowledgments would end the connection.
const WINDOWS: ReceiveWindows = ReceiveWindows {
    of_stream: 128 << 10,
    of_connection: 256 << 10,
    frame_budget: Some(1 << 20),
};

/// A connection lets other tasks run after it has handled this many bytes, which takes about a millisecond.
const BYTES_PER_TURN: usize = 256 << 10;
/// What each call counts toward a turn, in addition to its messages.
const BYTES_PER_CALL: usize = 4 << 10;

/// The limits of one connection.
#[derive(Clone, Copy, Debug)]
pub struct DirectLimits {
    /// Maximum size of a request message in bytes.
    pub max_message_bytes: usize,
    /// Maximum number of bytes in incomplete requests, and separately in long responses that wait for the caller.
    pub max_queued_bytes: usize,
    /// Time between two pings. A request must arrive within this time, and a caller must read some of its response.
    pub idle_timeout: Duration,
}

/// What the calls of one connection share.
pub(super) struct ConnectionResources {
    pub(super) limits: DirectLimits,
    pub(super) receive_budget: ReceiveBudget,
    pub(super) send_budget: Arc<SendBudget>,
    /// Since the task last yielded on purpose.
    pub(super) handled_bytes: AtomicUsize,
}

enum ConnectionEvent {
    Closing,
    CallerGone,
}

/// Serves a connection until the caller or the supervisor closes it. `serve` gets each admitted gRPC call, and the
/// supervisor all other requests. When `closing` completes, the caller is told to start no more calls.
///
/// The future ends after all calls, so a call that has started is completed even if its caller leaves.
pub fn serve_direct(
    stream: AcceptedStream,
    peer: SocketAddr,
    limits: DirectLimits,
    supervisor: Arc<dyn ConnectionSupervisor>,
    closing: BoxFuture<'static, ()>,
    mut serve: impl FnMut(DirectCall) -> BoxFuture<'static, ()> + Send + 'static,
) -> BoxFuture<'static, ()> {
    // Boxed, because the handshake would otherwise enlarge the state of every open connection.
    let opening = Box::pin(Http2Connection::open(stream, peer, WINDOWS).map(|opened| opened.map(Box::new)));
    Box::pin(async move {
        let mut closed = poll_fn(|context| supervisor.poll_closed(context));
        let opened = tokio::select! {
            biased;
            () = &mut closed => None,
            opened = opening => opened,
        };
        let Some(mut connection) = opened else { return };
        let resources = Arc::new(ConnectionResources {
            limits,
            receive_budget: ReceiveBudget::new(limits.max_queued_bytes),
            send_budget: Arc::new(SendBudget::new(limits.max_queued_bytes)),
            handled_bytes: AtomicUsize::new(0),
        });
        // These sets poll only the futures that were woken, so a request pays nothing for the others.
        let mut calls = FuturesUnordered::new();
        let mut events = FuturesUnordered::new();
        events.push(closing.map(|()| ConnectionEvent::Closing).boxed());
        let caller_gone = connection.caller_gone(limits.idle_timeout);
        events.push(caller_gone.map(|()| ConnectionEvent::CallerGone).boxed());
        absorb_own_wakeups(pin!(async {
            loop {
                if resources.handled_bytes.load(Relaxed) >= BYTES_PER_TURN {
                    resources.handled_bytes.store(0, Relaxed);
                    tokio::task::yield_now().await;
                }
                // Calls come before the socket, so that one write sends all their responses.
                let (request, mut respond) = tokio::select! {
                    biased;
                    () = &mut closed => break,
                    Some(event) = events.next() => match event {
                        ConnectionEvent::Closing => {
                            connection.close_gracefully();
                            continue;
                        }
                        ConnectionEvent::CallerGone => break,
                    },
                    Some(()) = calls.next() => continue,
                    accepted = connection.accept() => match accepted {
                        Some(accepted) => accepted,
                        None => break,
                    },
                };
                resources.handled_bytes.fetch_add(BYTES_PER_CALL, Relaxed);
                if calls.len() >= MAX_RUNNING_CALLS {
                    respond.send_reset(Reason::REFUSED_STREAM);
                } else if !is_grpc(request.headers()) {
                    calls.push(in_own_task(supervisor.serve_plain(request, respond)).map(drop).boxed());
                } else if let Some(call) = admit(&supervisor, &resources, request, respond) {
                    calls.push(serve(call));
                }
            }
        }))
        .await;
        drop(connection);
        while calls.next().await.is_some() {}
    })
}

/// Runs `work` in a task that the returned future owns. The output is `None` if that task fails.
pub fn in_own_task<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Option<T>> {
    AbortOnDropHandle::new(tokio::spawn(work)).map(|ended| {
        ended
            .inspect_err(|error| tracing::error!(%error, "request task failed"))
            .ok()
    })
}

/// Sends the rejection if there is no call.
fn admit(
    supervisor: &Arc<dyn ConnectionSupervisor>,
    resources: &Arc<ConnectionResources>,
    request: Request<RecvStream>,
    respond: SendResponse<Bytes>,
) -> Option<DirectCall> {
    match SupervisedCall::admit(supervisor, Some(request.headers())) {
        Ok(supervised) => DirectCall::read(request, respond, supervised, Arc::clone(resources)),
        Err(rejection) => {
            let error = RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, rejection);
            // Fails only if the caller has gone.
            let _ = send_status(respond, &error, &Attachments::new());
            None
        }
    }
}
