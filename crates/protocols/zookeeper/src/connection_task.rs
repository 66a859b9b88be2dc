//! The task of one connection. It reads and writes the socket, enforces timeouts and decides when the
//! connection closes. It does not interpret requests.

use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::{Buf, BytesMut};
use orana_tls::StreamReadHalf;
use orana_transport::admission::{ByteClaim, OpenedConnection};
use orana_wire::zookeeper::frame::next_frame;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

use crate::adapter::ZooKeeperAdapter;
use crate::client_connection::ClientConnection;
use crate::four_letter;
use crate::login_progress::LoginProgress;
use crate::request::ProtocolError;
use crate::response_queue::{CloseState, READ_PAUSE_BYTES};
use crate::socket_writer::SocketWriter;

/// Maximum bytes per read. There is one read buffer per thread, so idle connections need none.
const READ_BUFFER_BYTES: usize = 64 * 1024;
/// Time after which a client that reads nothing is disconnected, if more than [`READ_PAUSE_BYTES`] are
/// queued for it.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time from the first to the last byte of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Time after which a busy connection yields to other tasks of its thread. Other threads may not take
/// over those tasks.
const TIME_SLICE: Duration = Duration::from_millis(1);
/// Time for which a closing connection waits for the client to read its last replies.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for which a closed connection waits for the client to close its side, too.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);
/// During shutdown, a client counts as idle once it has had no reply for this long.
const DRAIN_IDLE_TIMEOUT: Duration = Duration::from_millis(200);
/// Time after which a new client can get its session although there is no quorum. Most elections take less.
const MAX_GRANT_WAIT: Duration = Duration::from_millis(500);
/// The same wait if a quorum is connected but commits nothing. Longer than it takes to detect a partition, and shorter
/// than the SDK's connect timeout of 3 s.
const MAX_SESSION_WAIT: Duration = Duration::from_millis(2700);
/// How often a connection that is waiting for its session checks for quorum.
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Time for which a client that may hold a lock waits for a quorum. Then it tries another member.
const CLAIM_TIMEOUT: Duration = Duration::from_millis(1500);

thread_local! {
    static READ_BUFFER: RefCell<Box<[u8]>> = RefCell::new(vec![0; READ_BUFFER_BYTES].into_boxed_slice());
}

/// Why a connection closed.
enum CloseReason {
    /// The client closed it, or the network failed.
    Disconnected,
    /// All replies were sent, and no more will follow.
    Finished,
    /// The connection had to close at once, for example because another one has taken over its session.
    Aborted,
    /// The session may hold a lock, and no quorum confirms it.
    Unconfirmed,
    /// The client violated the protocol.
    Protocol(ProtocolError),
    /// A timeout or a limit of the client was exceeded.
    LimitExceeded(&'static str),
    /// The queued output of all clients exceeded its limit, and this connection had the most.
    UnreadOutput,
    /// The server stops.
    Stopping,
}

/// State of the response queue when the task last locked it.
struct QueueStatus {
    close_state: CloseState,
    hold_until: Option<Instant>,
    /// When the client is disconnected so that it subscribes again.
    disconnect_at: Option<Instant>,
    /// More requests may be read.
    has_capacity: bool,
    no_deferred: bool,
    /// So many bytes are queued that [`STALL_TIMEOUT`] applies.
    backlogged: bool,
}

struct ConnectionTask {
    stream: StreamReadHalf,
    connection: Arc<ClientConnection>,
    adapter: Arc<ZooKeeperAdapter>,
    /// Received bytes that are not processed yet.
    partial: BytesMut,
    partial_claim: ByteClaim,
    login: LoginProgress,
    /// When the first bytes of an incomplete request arrived.
    partial_since: Option<Instant>,
    handshake_done: bool,
    /// The next check whether a new client gets its session without quorum.
    session_due: Instant,
    accepted: Instant,
    /// Whether the socket accepted all output at the last write.
    flushed: bool,
    /// When the socket last accepted output.
    progress: Instant,
    /// Since when the task has run without waiting.
    busy_since: Option<Instant>,
    /// When the connection began to close.
    closing_since: Option<Instant>,
    timer: Option<Pin<Box<Sleep>>>,
}

/// Serves one client until it disconnects, violates the protocol, or the server stops.
pub(crate) async fn serve(opened: OpenedConnection, adapter: Arc<ZooKeeperAdapter>) {
    let accepted = opened.client.accepted;
    let partial_claim = opened.client.claim_received();
    let certificate = opened.stream.certificate_name();
    let (stream, socket) = opened.stream.into_split();
    let writer = SocketWriter::new(socket, accepted);
    let client = ClientConnection::new(adapter.clone(), opened.client, certificate.as_deref(), writer);
    adapter.connections.lock().insert(client.id, client.clone());
    let mut task = ConnectionTask {
        stream,
        connection: client,
        adapter,
        partial: BytesMut::new(),
        partial_claim,
        login: LoginProgress::default(),
        partial_since: None,
        handshake_done: false,
        session_due: accepted,
        accepted,
        flushed: true,
        progress: accepted,
        busy_since: None,
        closing_since: None,
        timer: None,
    };
    let reason = task.run().await;
    // Whether to close gracefully, so that the client receives everything already written to the socket.
    let end_stream = matches!(
        reason,
        CloseReason::Finished | CloseReason::Protocol(_) | CloseReason::Stopping
    );
    let stream = task.finish(reason, end_stream);
    if end_stream {
        // Boxed, because this future would otherwise enlarge the state of every open connection.
        let _ = tokio::time::timeout(LINGER_TIMEOUT, Box::pin(discard_input(stream.as_ref()))).await;
    }
}

/// Reads and drops what the client still sends until it closes the connection. If a socket with unread or
/// late input is closed, the system resets the connection, and the client may lose its last replies.
async fn discard_input(stream: &TcpStream) {
    while stream.readable().await.is_ok() {
        match stream.try_read(&mut [0; 4096]) {
            Ok(0) => return,
            Err(error) if error.kind() != std::io::ErrorKind::WouldBlock => return,
            _ => {}
        }
    }
}

impl ConnectionTask {
    async fn run(&mut self) -> CloseReason {
        loop {
            if self.busy_since.is_some_and(|since| since.elapsed() > TIME_SLICE) {
                tokio::task::yield_now().await;
                self.busy_since = None;
            }
            let status = self.load_output();
            if self.handshake_done {
                self.login.update(&self.connection);
            }
            if let Err(_gone) = self.write() {
                return CloseReason::Disconnected;
            }
            let flushed = self.flushed;
            match status.close_state {
                CloseState::Now if self.connection.is_evicted.load(Relaxed) => return CloseReason::UnreadOutput,
                CloseState::Now => return CloseReason::Aborted,
                CloseState::AfterFlush if flushed => return CloseReason::Finished,
                CloseState::AfterFlush => _ = self.closing_since.get_or_insert_with(Instant::now),
                CloseState::Open => {}
            }
            // The client has read enough. Continue with the requests that waited for this.
            if status.backlogged && self.connection.queue.lock().queued_bytes <= READ_PAUSE_BYTES {
                continue;
            }
            let stopping = self.stop_time().is_some_and(|time| time <= Instant::now());
            if stopping && flushed && status.no_deferred {
                return CloseReason::Stopping;
            }
            // A buffered request may already be complete and only have waited for capacity.
            if status.has_capacity && !stopping && !self.partial.is_empty() {
                match self.process_partial() {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => return self.close_after_error(error),
                }
            }
            if let Some(reason) = self.wait(&status, stopping).await {
                return reason;
            }
        }
    }

    /// When a stopping server stops reading requests. The protocol has no shutdown message, so a request in flight at
    /// the close fails. The safest moment to close is while the client is idle.
    fn stop_time(&self) -> Option<Instant> {
        let deadline = self.adapter.stop_deadline()?;
        Some(deadline.min(self.progress + DRAIN_IDLE_TIMEOUT))
    }

    /// Sends the replies to the valid requests that came before the error, as far as the socket accepts
    /// them.
    fn close_after_error(&mut self, error: ProtocolError) -> CloseReason {
        self.load_output();
        match self.write() {
            Ok(()) => CloseReason::Protocol(error),
            Err(_gone) => CloseReason::Disconnected,
        }
    }

    /// Moves queued output to the socket writer and returns the state of the queue.
    fn load_output(&mut self) -> QueueStatus {
        self.adapter.enforce_output_budget();
        // Some replies need access to the state, which only this task has.
        let needs_advance = std::mem::take(&mut self.connection.queue.lock().needs_advance);
        if needs_advance {
            self.busy_since.get_or_insert_with(Instant::now);
            self.connection.advance_queue();
        }
        let mut writer = self.connection.writer.lock();
        let mut queue = self.connection.queue.lock();
        if queue.hold_until.is_some_and(|until| until <= Instant::now()) {
            queue.release_held_events();
        }
        self.connection.close_for_unnoticed_directories(&mut queue);
        writer.load_output(&mut queue, &self.adapter.stats);
        drop(writer);
        let has_session = self.connection.session.get().is_some();
        let has_capacity = (has_session || !self.handshake_done) && self.connection.request_capacity(&queue) > 0;
        queue.task_is_paused = !has_capacity || self.adapter.stop_deadline().is_some();
        QueueStatus {
            close_state: queue.close_state,
            hold_until: queue.hold_until,
            disconnect_at: queue
                .unnoticed_directories
                .as_ref()
                .map(|unnoticed| unnoticed.disconnect_at),
            has_capacity,
            no_deferred: queue.deferred.is_empty(),
            backlogged: queue.queued_bytes > READ_PAUSE_BYTES,
        }
    }

    /// Waits until there is work. Returns the reason if the connection must close.
    async fn wait(&mut self, status: &QueueStatus, stopping: bool) -> Option<CloseReason> {
        let has_capacity = status.has_capacity && !stopping;
        let member = self.adapter.member.clone();
        let mut capacity =
            (has_capacity && !member.has_capacity()).then(|| Box::pin(async move { member.wait_for_capacity().await }));
        let reading = has_capacity && capacity.is_none() && status.close_state == CloseState::Open;
        let stop_time = self.stop_time().filter(|_| !stopping);
        self.set_timer(self.deadline(status).into_iter().chain(stop_time).min());
        std::future::poll_fn(|context| {
            if self.connection.admitted.poll_closed(context).is_ready() {
                return Poll::Ready(Some(CloseReason::Aborted));
            }
            if self.connection.wakeup.poll_notified(context).is_ready() {
                return Poll::Ready(None);
            }
            if reading && let Poll::Ready(read) = self.poll_read(context) {
                return Poll::Ready(match read {
                    Ok(()) => None,
                    Err(CloseReason::Protocol(error)) => Some(self.close_after_error(error)),
                    Err(reason) => Some(reason),
                });
            }
            if !self.flushed && self.stream.as_ref().poll_write_ready(context).is_ready() {
                return Poll::Ready(None);
            }
            if capacity
                .as_mut()
                .is_some_and(|has_capacity| has_capacity.as_mut().poll(context).is_ready())
            {
                return Poll::Ready(None);
            }
            let timer_elapsed = self
                .timer
                .as_mut()
                .is_some_and(|timer| timer.as_mut().poll(context).is_ready());
            if timer_elapsed {
                Poll::Ready(self.check_timeouts(status))
            } else {
                self.busy_since = None;
                Poll::Pending
            }
        })
        .await
    }

    fn set_timer(&mut self, deadline: Option<Instant>) {
        match (deadline, &mut self.timer) {
            (None, timer) => *timer = None,
            (Some(deadline), Some(timer)) if timer.deadline() == deadline.into() && !timer.is_elapsed() => {}
            (Some(deadline), Some(timer)) => timer.as_mut().reset(deadline.into()),
            (Some(deadline), timer) => *timer = Some(Box::pin(tokio::time::sleep_until(deadline.into()))),
        }
    }

    /// The next time at which a timeout expires or a delayed event is due.
    fn deadline(&self, status: &QueueStatus) -> Option<Instant> {
        let handshake = (!self.handshake_done).then(|| self.accepted + self.adapter.config.transport.handshake_timeout);
        let stalled = (status.backlogged && !self.flushed).then_some(self.progress + STALL_TIMEOUT);
        let flush = (status.close_state == CloseState::AfterFlush).then_some(self.flush_deadline());
        // This applies only while the server itself is ready to read.
        let unfinished = self
            .partial_since
            .filter(|_| status.has_capacity)
            .map(|since| since + REQUEST_TIMEOUT);
        let session = self.waits_for_session(status).then_some(self.session_due);
        [
            handshake,
            stalled,
            flush,
            unfinished,
            session,
            status.hold_until,
            status.disconnect_at,
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn waits_for_session(&self, status: &QueueStatus) -> bool {
        self.handshake_done && status.close_state == CloseState::Open && self.connection.session.get().is_none()
    }

    /// The deadline of a closing connection, which is extended as long as the client keeps reading.
    fn flush_deadline(&self) -> Instant {
        self.closing_since
            .map_or(self.progress, |closing| closing.max(self.progress))
            + FLUSH_TIMEOUT
    }

    fn check_timeouts(&mut self, status: &QueueStatus) -> Option<CloseReason> {
        let now = Instant::now();
        if self.waits_for_session(status) && now >= self.session_due {
            self.session_due = now + QUORUM_CHECK_INTERVAL;
            if let Some(reason) = self.stop_waiting_for_quorum(now) {
                return Some(reason);
            }
        }
        if !self.handshake_done && now >= self.accepted + self.adapter.config.transport.handshake_timeout {
            return Some(CloseReason::LimitExceeded(
                "no complete request within `handshake-timeout`",
            ));
        }
        if status.close_state == CloseState::AfterFlush && now >= self.flush_deadline() {
            return Some(CloseReason::LimitExceeded("the client did not read the last replies"));
        }
        if status.has_capacity && self.partial_since.is_some_and(|since| now >= since + REQUEST_TIMEOUT) {
            return Some(CloseReason::LimitExceeded(
                "a request was incomplete for more than 30 s",
            ));
        }
        let backlogged = self.connection.queue.lock().queued_bytes > READ_PAUSE_BYTES;
        (backlogged && !self.flushed && now >= self.progress + STALL_TIMEOUT)
            .then_some(CloseReason::LimitExceeded("the client has not read replies for 30 s"))
    }

    /// Gives the client its session if no quorum answers, unless the session may hold a lock.
    fn stop_waiting_for_quorum(&self, now: Instant) -> Option<CloseReason> {
        let member = &self.adapter.member;
        let unclaimed = self.connection.unclaimed.lock();
        let claim = unclaimed.as_ref().map(|resumed| (resumed.session.lease, resumed.since));
        drop(unclaimed);
        let Some((lease, since)) = claim else {
            return self.stop_waiting_for_grant(now);
        };
        if member.lease_needs_claim(lease) {
            return (now >= since + CLAIM_TIMEOUT).then_some(CloseReason::Unconfirmed);
        }
        if !member.has_quorum() {
            self.connection.resume_without_quorum();
            return None;
        }
        (now >= since + self.adapter.config.write_timeout).then_some(CloseReason::Aborted)
    }

    /// Opens a new session that the log does not have yet. This is the last resort: other members would report the
    /// session as expired, so its client could not fail over to them.
    fn stop_waiting_for_grant(&self, now: Instant) -> Option<CloseReason> {
        let member = &self.adapter.member;
        if (member.has_quorum() && now < self.accepted + MAX_SESSION_WAIT) || member.may_be_isolated() {
            return None;
        }
        if !member.admit_session(self.connection.peer.ip(), now) {
            return Some(CloseReason::Aborted);
        }
        self.connection.open_without_quorum();
        None
    }

    /// Reads available bytes and processes them.
    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Result<(), CloseReason>> {
        READ_BUFFER.with_borrow_mut(|scratch| {
            let mut buffer = ReadBuf::new(scratch);
            match Pin::new(&mut self.stream).poll_read(context, &mut buffer) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Ok(())) if buffer.filled().is_empty() => {
                    return Poll::Ready(Err(CloseReason::Disconnected));
                }
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(_gone)) => return Poll::Ready(Err(CloseReason::Disconnected)),
            }
            Poll::Ready(self.received(buffer.filled()))
        })
    }

    fn received(&mut self, fresh: &[u8]) -> Result<(), CloseReason> {
        let now = Instant::now();
        self.busy_since.get_or_insert(now);
        self.adapter.stats.bytes_received.fetch_add(fresh.len() as u64, Relaxed);
        if let Some(session) = self.connection.session.get() {
            let member = &self.adapter.member;
            if !member.may_serve_lease(session.lease, &session.deadline, now) {
                return Err(CloseReason::Unconfirmed);
            }
            if self.connection.permissions.has_role() {
                session.deadline.touch(now);
            }
        }
        if self.partial.is_empty() {
            let used = self.process(fresh, now).map_err(CloseReason::Protocol)?;
            self.partial.extend_from_slice(fresh.get(used..).unwrap_or_default());
            self.update_partial_since(true);
            Ok(())
        } else {
            self.partial.extend_from_slice(fresh);
            self.process_partial().map(drop).map_err(CloseReason::Protocol)
        }
    }

    /// Updates the time since which an incomplete request is buffered, and the count of the buffered bytes.
    /// `fresh` means that earlier requests were processed.
    fn update_partial_since(&mut self, fresh: bool) {
        let waits = !self.partial.is_empty()
            && matches!(
                next_frame(&self.partial, self.adapter.config.transport.max_request_bytes),
                Ok(None)
            );
        self.partial_since = match self.partial_since {
            _ if !waits => None,
            Some(since) if !fresh => Some(since),
            _ => Some(Instant::now()),
        };
        self.partial_claim.set(self.partial.len());
    }

    /// Processes buffered bytes. Returns whether a request was complete.
    fn process_partial(&mut self) -> Result<bool, ProtocolError> {
        let bytes = std::mem::take(&mut self.partial);
        let result = self.process(&bytes, Instant::now());
        let used = *result.as_ref().unwrap_or(&0);
        self.partial = bytes;
        self.partial.advance(used);
        if self.partial.len() < used {
            // An idle connection holds no buffer, and a few leftover bytes must not keep a large request's buffer
            // alive.
            self.partial = BytesMut::from(&self.partial[..]);
        }
        self.update_partial_since(used > 0);
        result.map(|used| used > 0)
    }

    /// Processes as many requests as allowed and returns the number of bytes used.
    fn process(&mut self, bytes: &[u8], now: Instant) -> Result<usize, ProtocolError> {
        let mut used = 0;
        if !self.handshake_done {
            if let Some(word) = four_letter::parse_word(bytes) {
                self.handshake_done = true;
                four_letter::respond(&self.connection, word);
                return Ok(bytes.len());
            }
            if !self.login.admit_connect(&self.connection, bytes) {
                return Ok(0);
            }
            used = self.connection.handle_connect(bytes, now)?;
            self.handshake_done = used > 0;
            self.session_due = now + MAX_GRANT_WAIT;
        }
        if self.handshake_done && self.connection.session.get().is_some() {
            used += self
                .connection
                .handle_requests(bytes.get(used..).unwrap_or_default(), now)?;
        }
        Ok(used)
    }

    /// Writes as much as the socket accepts.
    fn write(&mut self) -> std::io::Result<()> {
        let mut writer = self.connection.writer.lock();
        let result = writer.write(&self.connection.queue, &self.adapter.stats);
        self.flushed = writer.is_drained();
        self.progress = writer.last_progress();
        result
    }

    /// Releases what the connection holds and logs why it has closed, if that is unusual.
    fn finish(self, close_reason: CloseReason, end_stream: bool) -> StreamReadHalf {
        let (adapter, connection) = (self.adapter, self.connection);
        adapter.connections.lock().remove(&connection.id);
        connection.disconnect(end_stream);
        adapter.on_connection_closed(&connection);
        if let (CloseReason::Disconnected, Some(session)) = (&close_reason, connection.session.get()) {
            let loss = orana_member::ConnectionLoss {
                host: connection.peer.ip(),
                proxy: connection.proxy(),
                is_clean: false,
                may_be_replaced: false,
                lease: Some(orana_member::LostLease::Resumable {
                    id: session.lease,
                    holder: connection.weak_self.clone(),
                }),
            };
            adapter.member.report_lost_connection(loss, Instant::now());
        }
        let overflowed = connection.queue.lock().overflowed;
        let reason = match close_reason {
            CloseReason::Protocol(error) => {
                adapter.stats.malformed.fetch_add(1, Relaxed);
                error.to_string()
            }
            CloseReason::LimitExceeded(what) => what.to_owned(),
            CloseReason::Unconfirmed => "its session may hold a lock, and no quorum confirms it".to_owned(),
            CloseReason::Aborted if overflowed => {
                format!(
                    "more than {} bytes (`max-out-queue-bytes`) were queued for it, or its reply did not fit into \
                     `max-unread-bytes`",
                    adapter.config.transport.max_out_queue_bytes
                )
            }
            CloseReason::UnreadOutput => {
                let limit = adapter.output_budget.limit();
                format!(
                    "more than {limit} bytes (`max-unread-bytes`) were queued for all clients, most of them for \
                     this one"
                )
            }
            CloseReason::Disconnected | CloseReason::Finished | CloseReason::Aborted | CloseReason::Stopping => {
                return self.stream;
            }
        };
        adapter.stats.connections_dropped.fetch_add(1, Relaxed);
        adapter.log_client_error(connection.peer, format_args!("client disconnected: {reason}"));
        self.stream
    }
}
