//! The shared handle of a server connection: response queue, number of active calls, and close requests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use orana_wire::dubbo::event::put_read_only;

use super::caller_connection::CallerConnection;
use super::frame_writer::{FlushMode, FrameWriter, WriteRejected};
use super::pending_requests::PendingRequests;
use super::provider_connection::network_error;
use super::response_encoder::{self, ResponseOptions};
use super::server::{ServerConnectionControl, ServerState};
use crate::request_task::RequestOutcome;

/// Maximum number of callback requests that wait for a response on one connection.
const MAX_PENDING_CALLBACKS: usize = 4096;

/// The handle of the connection to one consumer.
#[derive(Debug)]
pub(super) struct ConnectionHandle {
    pub(super) writer: FrameWriter,
    /// Callback requests without a response.
    pub(super) pending_callbacks: Arc<PendingRequests>,
    /// Maximum size of a body in bytes.
    pub(super) max_payload: usize,
    /// The public view of the connection, for services.
    pub(super) caller: CallerConnection,
    /// Number of running calls.
    active_calls: AtomicUsize,
    /// The running calls whose task was not polled yet.
    pub(super) starting_calls: AtomicUsize,
    /// The connection closes as soon as it is idle.
    closing: AtomicBool,
    /// Too many responses are unsent. The connection closes at once.
    overflowed: AtomicBool,
}

/// Counts a running call until it is dropped.
pub(super) struct ActiveCallGuard {
    shared: Arc<ServerState>,
    pub(super) handle: Arc<ConnectionHandle>,
}

impl ConnectionHandle {
    /// Creates the handle of a new connection to `peer`.
    pub(super) fn new(writer: FrameWriter, peer: SocketAddr, payload: usize) -> Arc<ConnectionHandle> {
        Arc::new_cyclic(|handle| ConnectionHandle {
            writer,
            pending_callbacks: Arc::new(PendingRequests::new(MAX_PENDING_CALLBACKS)),
            max_payload: payload,
            caller: CallerConnection::new(peer, handle.clone()),
            active_calls: AtomicUsize::new(0),
            starting_calls: AtomicUsize::new(0),
            closing: AtomicBool::new(false),
            overflowed: AtomicBool::new(false),
        })
    }

    /// Marks the connection as closed and fails all waiting callbacks.
    pub(super) fn disconnect(&self) {
        // First, so that the owners of failed callbacks already see the connection as closed.
        self.caller.mark_closed();
        self.writer.close();
        self.pending_callbacks
            .close(&network_error("the connection of the caller is closed"));
    }

    /// The number of running calls.
    pub(super) fn active_calls(&self) -> usize {
        self.active_calls.load(Ordering::Acquire)
    }

    /// Whether the connection closes as soon as it is idle.
    pub(super) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Acquire)
    }

    /// Whether too many responses are unsent.
    pub(super) fn has_overflowed(&self) -> bool {
        self.overflowed.load(Ordering::Acquire)
    }

    /// Writes the response if the consumer expects one.
    pub(super) fn respond(&self, response_options: ResponseOptions, outcome: RequestOutcome, flush_mode: FlushMode) {
        let written = response_encoder::respond(&self.writer, response_options, &outcome, flush_mode);
        // A closed connection needs no handling.
        if written == Err(WriteRejected::Full) {
            self.overflowed.store(true, Ordering::Release);
            self.writer.task_waker().wake();
        }
    }
}

impl ServerConnectionControl for ConnectionHandle {
    fn send_read_only(&self, read_only: bool) {
        let _ = self
            .writer
            .write(FlushMode::Batched, |out| put_read_only(0, read_only, out));
    }

    fn close(&self) {
        self.closing.store(true, Ordering::Release);
        self.writer.task_waker().wake();
    }
}

impl ActiveCallGuard {
    /// Counts a new call on the connection `line`.
    pub(super) fn new(shared: &Arc<ServerState>, handle: &Arc<ConnectionHandle>) -> ActiveCallGuard {
        shared.active_calls.fetch_add(1, Ordering::AcqRel);
        handle.active_calls.fetch_add(1, Ordering::AcqRel);
        ActiveCallGuard {
            shared: Arc::clone(shared),
            handle: Arc::clone(handle),
        }
    }
}

impl Drop for ActiveCallGuard {
    fn drop(&mut self) {
        self.shared.active_calls.fetch_sub(1, Ordering::AcqRel);
        let others = self.handle.active_calls.fetch_sub(1, Ordering::AcqRel) - 1;
        if others == 0 && self.handle.is_closing() {
            self.handle.writer.task_waker().wake();
        }
    }
}
