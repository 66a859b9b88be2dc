//! One connection of a client to a provider: sends requests, dispatches responses, and exchanges heartbeats.
//!
//! A lost connection is replaced by [`reconnect`](super::reconnect).

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use orana_core::{RpcError, RpcErrorCode};
use orana_wire::dubbo::event::put_heartbeat;
use orana_wire::dubbo::{ControlEvent, FrameDirection, FrameHeader};
use tokio::time::{Instant, Sleep, sleep_until};

use super::callback_queue::{CallbackQueue, CallbackRegistry};
use super::client::ClientOptions;
use super::exchange::handle_event;
use super::frame_reader::{FrameReader, IncomingFrame};
use super::frame_writer::{FlushMode, FrameWriter};
use super::pending_requests::{PendingRequests, ResponseFailure, ResponseFrame, UnansweredRequests};
use super::provider_socket::ProviderSocket;
use super::reconnect::ConnectionOptions;
use super::request_decoder::RequestRejection;

/// Time to answer a heartbeat that is sent after a timeout.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// What a provider has to prove on a new connection, depending on the end of the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProbeState {
    /// Nothing. Calls may start at once.
    Trusted,
    /// It must send a message first. The kernel accepts connections even if the process hangs.
    NeedsMessage,
    /// It must send a message and then respond to a single call. It answered heartbeats but no calls before.
    NeedsResponse,
}

/// The shared part of a connection.
#[derive(Debug)]
pub(super) struct ProviderConnection {
    pub(super) writer: FrameWriter,
    pub(super) calls: Arc<PendingRequests>,
    pub(super) options: ClientOptions,
    /// Idle time after which the connection counts as lost.
    heartbeat_timeout: Duration,
    /// The callbacks that the provider may use.
    pub(super) listeners: Arc<CallbackRegistry>,
    /// The provider has asked for no more calls.
    read_only: AtomicBool,
    /// A call has timed out, and it is not known yet whether the provider is alive.
    suspect: AtomicBool,
    /// The provider has sent a message.
    message_received: AtomicBool,
    /// The provider has responded to a call.
    response_received: AtomicBool,
    /// The provider still has to respond to a call, see [`ProbeState::NeedsResponse`].
    response_required: AtomicBool,
    /// The connection was given up because the provider sent messages but no responses.
    unresponsive: AtomicBool,
}

/// The task of a connection. It runs until the connection is lost and returns the reason. Dropping it closes
/// the connection and fails all pending calls.
pub(super) struct ProviderConnectionTask {
    connection: Arc<ProviderConnection>,
    reader: FrameReader,
    timer: Pin<Box<Sleep>>,
    /// When data was last received.
    last_read: Instant,
    /// When the last message was received. Only messages that require a working implementation of the
    /// protocol count: events, requests, and responses to calls of this connection.
    last_message: Instant,
    /// When the last heartbeat was sent, if no message has arrived since.
    last_heartbeat: Option<Instant>,
    /// The connection counts as lost at this time unless a message arrives.
    probe_deadline: Option<Instant>,
    /// The timers must be checked because their conditions have changed.
    timers_changed: bool,
    heartbeats: u32,
    /// The task has yielded once so that other ready tasks can add requests to the same write.
    yielded: bool,
    responses: Vec<(i64, Result<ResponseFrame, ResponseFailure>)>,
    wakers: Vec<Waker>,
    /// Callback requests of the provider.
    callback_queue: CallbackQueue,
}

impl ProviderConnection {
    /// Creates a connection on a connected socket. The task must be polled.
    pub(super) fn open(
        socket: ProviderSocket,
        options: &ConnectionOptions,
        now: Instant,
        probe_state: ProbeState,
    ) -> (Arc<ProviderConnection>, ProviderConnectionTask) {
        let ProviderSocket { read, write, peer } = socket;
        let (options, heartbeat_timeout) = (options.client.clone(), options.heartbeat_timeout);
        let listeners = Arc::new(CallbackRegistry::default());
        let callback_queue = CallbackQueue::new(Arc::clone(&listeners), peer, options.max_payload);
        let suspect = probe_state != ProbeState::Trusted;
        let connection = Arc::new(ProviderConnection {
            writer: FrameWriter::new(write, options.max_queued_bytes),
            calls: Arc::new(PendingRequests::new(options.max_pending_requests)),
            read_only: AtomicBool::new(false),
            suspect: AtomicBool::new(suspect),
            message_received: AtomicBool::new(false),
            response_received: AtomicBool::new(false),
            response_required: AtomicBool::new(probe_state == ProbeState::NeedsResponse),
            unresponsive: AtomicBool::new(false),
            listeners,
            options,
            heartbeat_timeout,
        });
        let first_check = if suspect {
            Duration::ZERO
        } else {
            connection.options.heartbeat_interval
        };
        let task = ProviderConnectionTask {
            reader: FrameReader::new(read, connection.options.max_payload),
            timer: Box::pin(sleep_until(now + first_check)),
            last_read: now,
            last_message: now,
            last_heartbeat: None,
            probe_deadline: None,
            timers_changed: false,
            heartbeats: 0,
            yielded: false,
            responses: Vec::new(),
            wakers: Vec::new(),
            callback_queue,
            connection: Arc::clone(&connection),
        };
        (connection, task)
    }

    /// Whether a call is likely to succeed.
    pub(super) fn is_available(&self) -> bool {
        let probing = self.response_required.load(Ordering::Relaxed) && self.calls.count() > 0;
        !self.read_only.load(Ordering::Relaxed) && !self.is_suspect() && !probing
    }

    /// Whether the provider still has to prove that it is alive.
    pub(super) fn is_suspect(&self) -> bool {
        self.suspect.load(Ordering::Relaxed)
    }

    /// Whether the provider has sent a valid message.
    pub(super) fn has_received_message(&self) -> bool {
        self.message_received.load(Ordering::Relaxed)
    }

    /// Whether the provider has responded to a call.
    pub(super) fn has_responded(&self) -> bool {
        self.response_received.load(Ordering::Relaxed)
    }

    /// Whether the provider responds to calls, or nothing contradicts it.
    pub(super) fn is_proven(&self) -> bool {
        !self.response_required.load(Ordering::Relaxed) && !self.unresponsive.load(Ordering::Relaxed)
    }

    /// What the provider has to prove on the next connection. Call it after this connection is lost.
    pub(super) fn next_probe_state(&self) -> ProbeState {
        // A process that accepts a connection and closes it may not be the provider.
        let silent = self.is_suspect() || !self.has_received_message();
        match self.is_proven() {
            true if silent => ProbeState::NeedsMessage,
            true => ProbeState::Trusted,
            false => ProbeState::NeedsResponse,
        }
    }
}

impl ProviderConnectionTask {
    /// Reads and dispatches all available frames. An error ends the connection.
    fn read(&mut self, cx: &mut Context<'_>) -> Result<(), RpcError> {
        loop {
            match self.reader.poll_read(cx) {
                Poll::Pending => return Ok(()),
                Poll::Ready(Ok(0)) => return Err(self.end_error("the provider closed the connection")),
                Poll::Ready(Err(error)) => {
                    return Err(self
                        .end_error(&format!("the connection broke: {error}"))
                        .with_source(error));
                }
                Poll::Ready(Ok(_)) => {}
            }
            self.last_read = Instant::now();
            let read_at = self.last_read;
            let mut is_message = false;
            let invalid = loop {
                match self.reader.next_frame(|| read_at) {
                    Ok(Some(incoming)) => is_message |= self.handle_frame(incoming),
                    Ok(None) => break None,
                    Err(error) => break Some(error),
                }
            };
            if !self.responses.is_empty() {
                let counts = self
                    .connection
                    .calls
                    .complete(self.responses.drain(..), &mut self.wakers);
                if counts.unexpected > 0 {
                    tracing::trace!(counts.unexpected, "unexpected responses");
                }
                if counts.known > 0 {
                    is_message = true;
                    self.connection.response_received.store(true, Ordering::Relaxed);
                    self.connection.response_required.store(false, Ordering::Relaxed);
                }
                self.wakers.drain(..).for_each(Waker::wake);
            }
            if is_message {
                self.last_message = read_at;
                self.last_heartbeat = None;
                // The provider is alive. Whether it responds to calls may still be open.
                self.timers_changed |= self.probe_deadline.take().is_some();
                self.connection.suspect.store(false, Ordering::Relaxed);
                self.connection.message_received.store(true, Ordering::Relaxed);
            } else if self.reader.has_partial_frame() {
                // The partial frame may become a message. `is_stalled` limits its duration.
                self.probe_deadline = self
                    .probe_deadline
                    .map(|deadline| deadline.max(read_at + PROBE_TIMEOUT));
            }
            if let Some(error) = invalid {
                // Invalid data is not a message.
                self.connection.suspect.store(true, Ordering::Relaxed);
                return Err(network_error(format!("invalid data from the provider: {error}")).with_source(error));
            }
        }
    }

    /// The error for a connection that the provider has ended. A port with TLS ends it at the first plain text.
    fn end_error(&self, what: &str) -> RpcError {
        if self.connection.has_received_message() || self.connection.writer.sent() == 0 {
            return network_error(what);
        }
        network_error(format!(
            "{what}; no response was ever received, so the provider may require TLS"
        ))
    }

    /// Handles a frame and returns whether it counts as a message. For a response this is decided later.
    fn handle_frame(&mut self, incoming: IncomingFrame) -> bool {
        let (header, response) = match incoming {
            IncomingFrame::Complete(header, body) if header.event => {
                self.handle_event(&header, &body);
                return true;
            }
            IncomingFrame::Complete(header, body) => match header.direction {
                FrameDirection::Request { .. } => {
                    self.callback_queue.push(header, body, &self.connection.writer);
                    return true;
                }
                FrameDirection::Response { .. } => (header, Ok(ResponseFrame { header, body })),
            },
            IncomingFrame::Oversized(header) => (header, Err(ResponseFailure::Oversized(header))),
        };
        match header.direction {
            FrameDirection::Response { .. } => {
                self.responses.push((header.id, response));
                false
            }
            FrameDirection::Request { .. } => {
                let rejection = RequestRejection::oversized(&header, self.connection.options.max_payload);
                rejection.send(&header, &self.connection.writer);
                true
            }
        }
    }

    fn handle_event(&mut self, header: &FrameHeader, body: &Bytes) {
        let read_only = match handle_event(&self.connection.writer, header, body) {
            ControlEvent::Heartbeat | ControlEvent::Other => return,
            ControlEvent::ReadOnly => true,
            ControlEvent::Writeable => false,
        };
        self.connection.read_only.store(read_only, Ordering::Relaxed);
    }

    /// Checks all time limits and returns when the next check is due.
    fn check_timers(&mut self, now: Instant) -> Result<Instant, RpcError> {
        let connection = Arc::clone(&self.connection);
        let options = &connection.options;
        let check = self.connection.calls.check_deadlines(now, &mut self.wakers);
        self.wakers.drain(..).for_each(Waker::wake);
        let silent = now.saturating_duration_since(self.last_read);
        if silent >= connection.heartbeat_timeout {
            self.connection.suspect.store(true, Ordering::Relaxed);
            return Err(network_error(format!("no data from the provider for {silent:.1?}")));
        }
        if self.reader.is_stalled(now) {
            return Err(network_error("the provider stalled in the middle of a message"));
        }
        if self.is_unresponsive(&check.unanswered, now) {
            connection.unresponsive.store(true, Ordering::Relaxed);
            let calls = check.unanswered.calls;
            return Err(network_error(format!(
                "the provider responds to heartbeats but not to calls, {calls} timeouts in a row"
            )));
        }
        // A call has timed out and there was no message since it started. Either the call is slow or the
        // provider is dead. A partial frame may still become a message.
        let receiving =
            self.reader.has_partial_frame() && now.saturating_duration_since(self.last_read) < PROBE_TIMEOUT;
        let last_sign = if receiving { self.last_read } else { self.last_message };
        let timed_out = check.timed_out_since.is_some_and(|since| since > last_sign);
        if (timed_out || connection.is_suspect()) && self.probe_deadline.is_none() {
            self.probe_deadline = Some(now + PROBE_TIMEOUT.min(connection.heartbeat_timeout));
            self.connection.suspect.store(true, Ordering::Relaxed);
            self.send_heartbeat(now);
        }
        if self.probe_deadline.is_some_and(|deadline| deadline <= now) {
            return Err(network_error("the provider responded to neither heartbeats nor calls"));
        }
        let quiet_since = self.last_heartbeat.unwrap_or(self.last_read);
        if now.saturating_duration_since(quiet_since) >= options.heartbeat_interval {
            self.send_heartbeat(now);
        }
        let quiet_since = self.last_heartbeat.unwrap_or(self.last_read);
        let due = [
            Some(quiet_since + options.heartbeat_interval),
            Some(self.last_read + connection.heartbeat_timeout),
            self.probe_deadline,
            check.next,
        ];
        Ok(due
            .into_iter()
            .flatten()
            .min()
            .unwrap_or(now + options.heartbeat_interval))
    }

    /// Whether the provider has sent messages but no responses since the oldest of these calls, and the
    /// limits for unanswered calls are exceeded.
    fn is_unresponsive(&self, unanswered: &UnansweredRequests, now: Instant) -> bool {
        let options = &self.connection.options;
        let (calls, time) = match self.connection.response_required.load(Ordering::Relaxed) {
            true => (1, Duration::ZERO),
            false => (options.max_unanswered, options.min_unanswered_time),
        };
        unanswered.since.is_some_and(|since| self.last_message > since) && unanswered.exceed(calls, time, now)
    }

    fn send_heartbeat(&mut self, now: Instant) {
        self.last_heartbeat = Some(now);
        self.heartbeats = self.heartbeats.wrapping_add(1);
        let id = i64::from(self.heartbeats);
        let _ = self
            .connection
            .writer
            .write(FlushMode::Deferred, |out| put_heartbeat(id, out));
    }
}

impl Future for ProviderConnectionTask {
    type Output = RpcError;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<RpcError> {
        let polled = self.poll_once(cx);
        if let Poll::Ready(reason) = &polled {
            // Fail pending calls with the actual reason, not with the one in `drop`.
            self.connection.writer.close();
            self.connection.calls.close(reason);
        }
        polled
    }
}

impl ProviderConnectionTask {
    /// Runs until all queued data is sent or the connection is lost.
    pub(super) async fn flush(mut self) {
        std::future::poll_fn(|cx| match Pin::new(&mut self).poll(cx) {
            Poll::Pending if self.connection.writer.len() > 0 => Poll::Pending,
            _ => Poll::Ready(()),
        })
        .await;
    }

    /// Does everything that is possible now.
    fn poll_once(&mut self, cx: &mut Context<'_>) -> Poll<RpcError> {
        let this = self;
        let woken = this.connection.writer.task_waker().register(cx);
        if let Err(reason) = this.read(cx) {
            return Poll::Ready(reason);
        }
        this.callback_queue.poll(&this.connection.writer, cx);
        // A new call may have an earlier deadline than the timer, or the timer has expired.
        if woken || std::mem::take(&mut this.timers_changed) || this.timer.is_elapsed() {
            let now = Instant::now();
            let due = match this.check_timers(now) {
                Ok(due) => due,
                Err(reason) => return Poll::Ready(reason),
            };
            if this.timer.is_elapsed() || due < this.timer.deadline() {
                this.timer.as_mut().reset(due);
            }
        }
        if this.timer.as_mut().poll(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
        if !this.yielded && this.connection.writer.len() > 0 && this.connection.calls.count() > 1 {
            this.yielded = true;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        this.yielded = false;
        match this.connection.writer.poll_flush(cx) {
            Poll::Ready(Err(error)) => {
                Poll::Ready(network_error(format!("the connection broke: {error}")).with_source(error))
            }
            _ => Poll::Pending,
        }
    }
}

/// Without the task, pending calls would wait forever.
impl Drop for ProviderConnectionTask {
    fn drop(&mut self) {
        self.connection.writer.close();
        self.connection.calls.close(&network_error("the connection was closed"));
    }
}

pub(super) fn network_error(message: impl Into<Box<str>>) -> RpcError {
    RpcError::new(RpcErrorCode::Network, message)
}
