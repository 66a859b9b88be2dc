//! One connection of a server: reads requests, runs calls, and writes responses as soon as they are ready.
//!
//! Each call runs on a task of its own, unless its method asks for another [`CallPlacement`].

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use orana_core::{Attachments, ReplyLayout, RpcReply};
use orana_tls::AcceptedStream;
use orana_wire::dubbo::event::put_heartbeat;
use orana_wire::dubbo::{FrameDirection, FrameHeader, ResponseStatus};
use tokio::task::JoinSet;
use tokio::time::{Instant, Sleep, sleep_until};

use super::connection_handle::{ActiveCallGuard, ConnectionHandle};
use super::exchange::handle_event;
use super::frame_reader::{FrameReader, IncomingFrame};
use super::frame_writer::{FlushMode, FrameWriter};
use super::idle_check::{IdleAction, check_interval, idle_action};
use super::pending_requests::{ResponseFailure, ResponseFrame};
use super::request_decoder::{self, RequestHeadCache, RequestRejection, RequestTarget};
use super::response_encoder::ResponseOptions;
use super::server::ServerState;
use crate::context::Context as CallContext;
use crate::request_task::{MethodCall, RequestTask};
use crate::service::CallPlacement;
use crate::supervision::{BufferClaim, ConnectionSupervisor, MessageDirection, SupervisedCall, count_message};

/// While more response bytes are unsent, no requests of this consumer are read or started.
const MAX_UNREAD_RESPONSES: usize = 8 << 20;

/// While this many calls wait for their first poll, no further request is started. Otherwise one read could start
/// thousands of calls before the first response shows that the consumer does not read.
const MAX_STARTING_CALLS: usize = 16;

/// Maximum number of reads per poll, so that other tasks can run.
const MAX_READS_PER_POLL: usize = 8;

/// How long a closing connection waits for the peer to close, or for its last calls.
pub(super) const LINGER_TIMEOUT: Duration = Duration::from_millis(500);

/// The task of a connection. Dropping it closes the connection and aborts its calls.
pub(super) struct ServerConnection {
    shared: Arc<ServerState>,
    id: u64,
    peer: SocketAddr,
    state: ConnectionPhase,
    reader: FrameReader,
    head_cache: RequestHeadCache,
    /// The calls that run as separate tasks.
    calls: JoinSet<()>,
    timer: Pin<Box<Sleep>>,
    /// When data was last read or written.
    last_activity: Instant,
    /// When data was last read. Also the arrival time of the requests in the buffer.
    last_read: Instant,
    /// Number of heartbeats sent since `last_read`.
    heartbeats_sent: u32,
    /// Total number of written bytes at the last check.
    last_sent: u64,
    /// Buffered requests wait while the connection is congested.
    paused: bool,
    /// Whether this connection is counted in `ServerState::partial_requests`.
    receiving: bool,
    yielded: bool,
    supervision: Option<SupervisedBuffers>,
}

/// The supervisor of a connection, and the claims for its two buffers.
struct SupervisedBuffers {
    supervisor: Arc<dyn ConnectionSupervisor>,
    received: Box<dyn BufferClaim>,
    unsent: Box<dyn BufferClaim>,
}

/// The phase of a connection.
enum ConnectionPhase {
    /// Requests are read and answered.
    Open(Arc<ConnectionHandle>),
    /// The peer sent invalid data. Calls that started earlier get a short time to respond.
    Draining(Arc<ConnectionHandle>),
    /// This side is closed. The peer has a short time to close its side.
    Closing,
    /// The peer is gone. Running calls are completed, as by a Java provider.
    Disconnected,
}

impl ServerConnection {
    /// Creates the task of a connection from `peer`.
    pub(super) fn new(shared: Arc<ServerState>, stream: AcceptedStream, peer: SocketAddr) -> ServerConnection {
        let certificate_name = stream.certificate_name();
        let (read, write) = stream.into_split();
        let writer = FrameWriter::new(write, shared.options.max_queued_bytes.max(MAX_UNREAD_RESPONSES));
        let handle = ConnectionHandle::new(writer, peer, shared.options.max_payload);
        if let Some(name) = certificate_name {
            handle.caller.set_certificate_name(name);
        }
        let id = handle.caller.id();
        shared.add_connection(id, &handle);
        let now = Instant::now();
        ServerConnection {
            reader: FrameReader::new(read, shared.options.max_payload),
            timer: Box::pin(sleep_until(now + check_interval(&shared.options))),
            head_cache: RequestHeadCache::default(),
            calls: JoinSet::new(),
            state: ConnectionPhase::Open(handle),
            last_activity: now,
            last_read: now,
            heartbeats_sent: 0,
            last_sent: 0,
            paused: false,
            receiving: false,
            yielded: false,
            supervision: None,
            shared,
            id,
            peer,
        }
    }

    /// Lets `supervisor` limit this connection.
    pub(super) fn supervised_by(mut self, supervisor: Arc<dyn ConnectionSupervisor>) -> ServerConnection {
        self.supervision = Some(SupervisedBuffers {
            received: supervisor.claim(MessageDirection::Incoming),
            unsent: supervisor.claim(MessageDirection::Outgoing),
            supervisor,
        });
        self
    }

    /// Reports the buffers to the supervisor. Ready if it closes the connection.
    fn poll_supervisor(&mut self, handle: &ConnectionHandle, cx: &mut Context<'_>) -> Poll<()> {
        let Some(supervision) = &mut self.supervision else {
            return Poll::Pending;
        };
        supervision.received.set(self.reader.buffered_bytes());
        supervision.unsent.set(handle.writer.len());
        supervision.supervisor.poll_closed(cx)
    }

    /// Reads and handles requests as long as the consumer reads its responses.
    fn read(&mut self, handle: &Arc<ConnectionHandle>, cx: &mut Context<'_>) -> ReadOutcome {
        for _ in 0..MAX_READS_PER_POLL {
            if self.paused || is_congested(handle) {
                match self.handle_buffered_frames(handle, cx) {
                    ReadOutcome::Drained => {}
                    step => return step,
                }
            }
            match self.reader.poll_read(cx) {
                Poll::Pending => return ReadOutcome::Drained,
                Poll::Ready(Ok(0)) => return ReadOutcome::Closed("closed by the consumer".into()),
                Poll::Ready(Err(error)) => return ReadOutcome::Closed(format!("broken: {error}")),
                Poll::Ready(Ok(_)) => {}
            }
            self.last_read = Instant::now();
            self.last_activity = self.last_read;
            self.heartbeats_sent = 0;
            handle.caller.mark_heard();
            if let Some(supervision) = &self.supervision {
                supervision.supervisor.note_input();
            }
            match self.handle_buffered_frames(handle, cx) {
                ReadOutcome::Drained => {}
                step => return step,
            }
            if let Poll::Ready(Err(error)) = handle.writer.poll_flush(cx) {
                return ReadOutcome::Closed(format!("broken: {error}"));
            }
        }
        cx.waker().wake_by_ref();
        ReadOutcome::Drained
    }

    /// Handles the buffered frames. Stops if the connection is congested.
    fn handle_buffered_frames(&mut self, handle: &Arc<ConnectionHandle>, cx: &mut Context<'_>) -> ReadOutcome {
        loop {
            self.paused = is_congested(handle);
            if self.paused {
                // Try to flush first: a consumer that reads need not wait.
                match handle.writer.poll_flush(cx) {
                    Poll::Ready(Err(error)) => return ReadOutcome::Closed(format!("broken: {error}")),
                    _ if is_congested(handle) => return ReadOutcome::Backpressure,
                    _ => {}
                }
            }
            match self.reader.next_frame(Instant::now) {
                Ok(Some(incoming)) => self.handle_frame(handle, incoming, cx),
                Ok(None) => {
                    self.paused = false;
                    return ReadOutcome::Drained;
                }
                Err(error) => return ReadOutcome::Invalid(error.to_string()),
            }
        }
    }

    fn handle_frame(&mut self, handle: &Arc<ConnectionHandle>, incoming: IncomingFrame, cx: &mut Context<'_>) {
        match incoming {
            IncomingFrame::Complete(header, body) if header.event => {
                handle_event(&handle.writer, &header, &body);
            }
            IncomingFrame::Complete(header, body) => match header.direction {
                FrameDirection::Request { .. } => self.handle_request(handle, &header, body, cx),
                FrameDirection::Response { .. } => {
                    complete_callback(handle, header.id, Ok(ResponseFrame { header, body }));
                }
            },
            IncomingFrame::Oversized(header) => {
                if let FrameDirection::Response { .. } = header.direction {
                    complete_callback(handle, header.id, Err(ResponseFailure::Oversized(header)));
                }
                let rejection = RequestRejection::oversized(&header, self.shared.options.max_payload);
                rejection.send(&header, &handle.writer);
            }
        }
    }

    fn handle_request(
        &mut self,
        handle: &Arc<ConnectionHandle>,
        header: &FrameHeader,
        body: Bytes,
        cx: &mut Context<'_>,
    ) {
        let shared = &self.shared;
        shared.requests_received.fetch_add(1, Ordering::Relaxed);
        let admitted = self
            .supervision
            .as_ref()
            .map(|supervision| SupervisedCall::admit(&supervision.supervisor, None));
        let supervised = match admitted.transpose() {
            Ok(supervised) => supervised,
            Err(refusal) => {
                let rejection = RequestRejection::new(ResponseStatus::SERVER_THREADPOOL_EXHAUSTED, refusal);
                return rejection.send(header, &handle.writer);
            }
        };
        let body = &count_message(supervised.as_ref(), MessageDirection::Incoming, body);
        let arrived = self.last_read.into_std();
        let request = request_decoder::decode_request(header, body, &shared.exporter, &mut self.head_cache, arrived);
        let request = match request {
            Ok(request) => request,
            Err(rejection) => {
                tracing::debug!(peer = %self.peer, rejection.text, "call rejected");
                return rejection.send(header, &handle.writer);
            }
        };
        let response_options = ResponseOptions {
            id: header.id,
            two_way: header.needs_response(),
            with_attachments: request.with_attachments,
            max_payload: shared.options.max_payload,
        };
        let call = match request.target {
            RequestTarget::Call(call) => call,
            RequestTarget::Echo(argument) => {
                let echo = match &argument[..] == b"N" {
                    true => RpcReply::null(),
                    false => RpcReply::new(ReplyLayout::Value, argument),
                };
                let outcome = (Ok(echo), Attachments::new());
                return handle.respond(response_options, outcome, FlushMode::Deferred);
            }
        };
        if shared.active_calls.load(Ordering::Relaxed) >= shared.options.max_calls {
            let text = format!("{} calls are running, which is the limit", shared.options.max_calls);
            let rejection = RequestRejection::new(ResponseStatus::SERVER_THREADPOOL_EXHAUSTED, text);
            return rejection.send(header, &handle.writer);
        }
        self.start_call(handle, call, supervised, response_options, cx);
    }

    /// Starts a call where its method asks for.
    fn start_call(
        &mut self,
        handle: &Arc<ConnectionHandle>,
        call: MethodCall,
        supervised: Option<SupervisedCall>,
        response_options: ResponseOptions,
        cx: &mut Context<'_>,
    ) {
        let mut task = RequestTask::new(call, response_options.max_payload, |invocation, export| {
            let permit = supervised.map(|call| call.permit);
            CallContext::for_export(invocation, handle.caller.clone(), Arc::clone(export), permit)
        });
        let placement = task.placement();
        if placement == CallPlacement::ConnectionTask {
            if let Some(expired) = task.expired(Instant::now().into_std()) {
                return handle.respond(response_options, expired, FlushMode::Deferred);
            }
            if let Poll::Ready(outcome) = Pin::new(&mut task).poll(cx) {
                return handle.respond(response_options, outcome, FlushMode::Deferred);
            }
        }
        let active = ActiveCallGuard::new(&self.shared, handle);
        handle.starting_calls.fetch_add(1, Ordering::AcqRel);
        self.calls.spawn(run_call(task, response_options, active));
    }

    /// Closes the connection and drops all unsent data.
    fn abort(&mut self, handle: &ConnectionHandle, cx: &mut Context<'_>) -> Poll<()> {
        handle.writer.abort();
        self.disconnect(handle, cx)
    }

    /// Ends the connection after the peer has left it. Running calls are completed.
    fn disconnect(&mut self, handle: &ConnectionHandle, cx: &mut Context<'_>) -> Poll<()> {
        handle.disconnect();
        self.state = ConnectionPhase::Disconnected;
        self.finish_calls(cx)
    }

    /// Updates the number of partially received requests, which a shutdown waits for.
    fn set_receiving(&mut self, arriving: bool) {
        if std::mem::replace(&mut self.receiving, arriving) != arriving {
            match arriving {
                true => self.shared.partial_requests.fetch_add(1, Ordering::AcqRel),
                false => self.shared.partial_requests.fetch_sub(1, Ordering::AcqRel),
            };
        }
    }

    /// Waits for the remaining calls.
    fn finish_calls(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.set_receiving(false);
        while let Some(_done) = ready!(self.calls.poll_join_next(cx)) {}
        Poll::Ready(())
    }

    /// Waits a short time for the running calls, sends the responses that are ready, and ends the connection.
    fn drain(&mut self, handle: &ConnectionHandle, cx: &mut Context<'_>) -> Poll<()> {
        if self.finish_calls(cx).is_pending() {
            ready!(self.timer.as_mut().poll(cx));
        }
        let _ = handle.writer.poll_flush(cx);
        self.disconnect(handle, cx)
    }

    /// Waits a short time for the peer to close its side.
    fn linger(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            match self.reader.poll_read(cx) {
                Poll::Pending => break,
                Poll::Ready(Ok(0) | Err(_)) => return Poll::Ready(()),
                Poll::Ready(Ok(_)) => {
                    // Late requests are read and dropped. Unread data would reset the connection and could
                    // destroy sent responses.
                    while let Ok(Some(_)) = self.reader.next_frame(Instant::now) {}
                }
            }
        }
        self.timer.as_mut().poll(cx)
    }
}

/// Whether further requests of the connection must wait.
fn is_congested(handle: &ConnectionHandle) -> bool {
    handle.starting_calls.load(Ordering::Acquire) >= MAX_STARTING_CALLS || handle.writer.len() > MAX_UNREAD_RESPONSES
}

/// The task of a call. The call counts as starting until it has answered or waits for the first time.
async fn run_call(task: RequestTask, response_options: ResponseOptions, active: ActiveCallGuard) {
    let handle = &active.handle;
    let mut call = pin!(async {
        let outcome = match task.placement() {
            // The call has begun already, so its deadline must not end it.
            CallPlacement::ConnectionTask => task.await,
            CallPlacement::OwnTask | CallPlacement::BlockingPool => task.run().await,
        };
        // The last running call need not wait for other responses.
        let flush_mode = match handle.active_calls() {
            1 => FlushMode::Now,
            _ => FlushMode::Batched,
        };
        handle.respond(response_options, outcome, flush_mode);
    });
    let first_poll = poll_fn(|cx| Poll::Ready(call.as_mut().poll(cx))).await;
    if handle.starting_calls.fetch_sub(1, Ordering::AcqRel) == MAX_STARTING_CALLS {
        handle.writer.task_waker().wake();
    }
    if first_poll.is_pending() {
        call.await;
    }
}

/// Assigns the response to a callback request.
fn complete_callback(handle: &ConnectionHandle, id: i64, response: Result<ResponseFrame, ResponseFailure>) {
    let mut wake = Vec::new();
    handle
        .pending_callbacks
        .complete(std::iter::once((id, response)), &mut wake);
    wake.into_iter().for_each(Waker::wake);
}

/// How reading ended.
enum ReadOutcome {
    /// All available requests are handled.
    Drained,
    /// The consumer must read responses first, or calls must start.
    Backpressure,
    /// The next bytes are not a valid frame.
    Invalid(String),
    Closed(String),
}

impl Future for ServerConnection {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = &mut *self;
        let handle = match &this.state {
            ConnectionPhase::Open(handle) => Arc::clone(handle),
            ConnectionPhase::Draining(handle) => return this.drain(&Arc::clone(handle), cx),
            ConnectionPhase::Closing => return this.linger(cx),
            ConnectionPhase::Disconnected => return this.finish_calls(cx),
        };
        handle.writer.task_waker().register(cx);
        while this.calls.try_join_next().is_some() {}
        // Yield once so that other ready calls can add their responses to the same write.
        if !this.yielded && handle.active_calls() > 0 && handle.writer.len() > 0 {
            this.yielded = true;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        this.yielded = false;
        if handle.has_overflowed() {
            this.shared.warn_slow_consumer(this.peer, handle.writer.len());
            return this.abort(&handle, cx);
        }
        let full = match this.read(&handle, cx) {
            ReadOutcome::Drained => false,
            ReadOutcome::Backpressure => true,
            ReadOutcome::Invalid(reason) => {
                tracing::debug!(peer = %this.peer, reason, "connection closed");
                this.state = ConnectionPhase::Draining(Arc::clone(&handle));
                this.timer.as_mut().reset(Instant::now() + LINGER_TIMEOUT);
                return this.drain(&handle, cx);
            }
            ReadOutcome::Closed(reason) => {
                tracing::debug!(peer = %this.peer, reason, "connection closed");
                return this.disconnect(&handle, cx);
            }
        };
        this.set_receiving(this.reader.has_partial_frame());
        let flushed = match handle.writer.poll_flush(cx) {
            Poll::Ready(Err(error)) => {
                tracing::debug!(peer = %this.peer, %error, "connection broke");
                return this.disconnect(&handle, cx);
            }
            Poll::Ready(Ok(())) => true,
            Poll::Pending => false,
        };
        if this.poll_supervisor(&handle, cx).is_ready() {
            return this.abort(&handle, cx);
        }
        let idle = handle.active_calls() == 0 && handle.writer.len() == 0;
        // Buffered and partially received requests were sent before the consumer could know about the
        // shutdown.
        let all_served = !full && !this.receiving;
        if flushed && idle && all_served && handle.is_closing() {
            handle.disconnect();
            this.state = ConnectionPhase::Closing;
            this.timer.as_mut().reset(Instant::now() + LINGER_TIMEOUT);
            drop(handle);
            return this.linger(cx);
        }
        if full && !is_congested(&handle) {
            // The consumer has read some responses. No other event would resume reading.
            cx.waker().wake_by_ref();
        }
        while this.timer.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            let limit = this.shared.options.idle_timeout;
            if full {
                this.reader.reset_stall_timer(now);
            }
            if this.reader.is_stalled(now) {
                tracing::debug!(peer = %this.peer, "connection closed: the consumer stalled in the middle of a message");
                return this.abort(&handle, cx);
            }
            let (sent, waiting) = (handle.writer.sent(), handle.writer.len());
            if sent != this.last_sent || (!idle && waiting == 0) {
                this.last_sent = sent;
                this.last_activity = now;
            }
            if now.saturating_duration_since(this.last_activity) >= limit {
                if waiting > 0 {
                    this.shared.warn_slow_consumer(this.peer, waiting);
                    return this.abort(&handle, cx);
                }
                tracing::debug!(peer = %this.peer, "connection closed: idle timeout");
                return Poll::Ready(());
            }
            let silence = now.saturating_duration_since(this.last_read);
            let options = &this.shared.options;
            match idle_action(
                silence,
                this.heartbeats_sent,
                check_interval(options),
                options.heartbeat_interval,
            ) {
                IdleAction::Ignore => {}
                IdleAction::Ping => {
                    this.heartbeats_sent = this.heartbeats_sent.saturating_add(1);
                    // The response is read like any other data.
                    let _ = handle.writer.write(FlushMode::Now, |out| put_heartbeat(0, out));
                }
                IdleAction::Close => {
                    tracing::debug!(peer = %this.peer, "connection closed: the consumer does not respond to \
                                                        heartbeats");
                    handle.caller.mark_silent();
                    return this.abort(&handle, cx);
                }
            }
            this.timer.as_mut().reset(now + check_interval(&this.shared.options));
        }
        Poll::Pending
    }
}

impl Drop for ServerConnection {
    fn drop(&mut self) {
        self.set_receiving(false);
        self.shared.remove_connection(self.id);
        if let ConnectionPhase::Open(handle) | ConnectionPhase::Draining(handle) = &self.state {
            handle.disconnect();
        }
    }
}
