//! One HTTP/2 connection of a server: each request is a task.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::FutureExt;
use h2::Reason;
use orana_tls::AcceptedStream;
use tokio::sync::Notify;
use tokio::task::{JoinError, JoinSet};

use super::http2_connection::{Http2Connection, MAX_RUNNING_CALLS, ReceiveWindows};
use super::incoming_messages::ReceiveBudget;
use super::request_handler::handle_request;
use super::send_budget::SendBudget;
use crate::dubbo::next_connection_id;
use crate::dubbo::server::{ServerConnectionControl, ServerState};

const WINDOWS: ReceiveWindows = ReceiveWindows {
    of_stream: 1 << 20,
    of_connection: 8 << 20,
    frame_budget: None,
};

/// Lets the server close the connection.
#[derive(Debug, Default)]
pub(crate) struct HttpConnectionControl {
    pub(crate) closing: Notify,
}

impl ServerConnectionControl for HttpConnectionControl {
    /// HTTP has no such message. Callers learn from the registry that the provider leaves, or else from GOAWAY.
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
pub(crate) async fn serve_connection(shared: Arc<ServerState>, socket: AcceptedStream, peer: SocketAddr) {
    let certificate_name = socket.certificate_name().map(CertificateName);
    let Some(mut connection) = Http2Connection::open(socket, peer, WINDOWS).await else {
        return;
    };
    let control = Arc::new(HttpConnectionControl::default());
    let id = next_connection_id();
    shared.add_connection(id, &control);
    let mut caller_gone = pin!(connection.caller_gone(shared.options.idle_timeout));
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
            accepted = connection.accept() => match accepted {
                Some((_, mut respond)) if calls.len() >= MAX_RUNNING_CALLS => {
                    respond.send_reset(Reason::REFUSED_STREAM);
                }
                Some((mut request, respond)) => {
                    if let Some(name) = &certificate_name {
                        request.extensions_mut().insert(name.clone());
                    }
                    if shared.sends_callers_away() {
                        connection.close_gracefully();
                    }
                    let arriving = ArrivingRequest::new(&shared);
                    let send_budget = Arc::clone(&send_budget);
                    calls.spawn(handle_request(arriving, peer, request, respond, budget.clone(), send_budget));
                }
                None => break,
            },
            Some(ended) = calls.join_next() => log_failure(ended),
            () = &mut closing => connection.close_gracefully(),
            () = &mut caller_gone => break,
        }
    }
    drop(connection);
    while calls.join_next().await.is_some() {}
    shared.remove_connection(id);
}
