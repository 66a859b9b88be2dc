//! The ordered output of one connection: replies and watch events. The connection task takes output from
//! the queue, and the thread that applies commands adds to it. The queue decides the order and the zxid
//! of each header. It accesses neither the socket nor the state.
//!
//! ```text
//!  ready:     shared · shared · tail          bytes that can be sent now
//!  deferred:  write(pending) · read · write   requests that wait for an earlier write, in order
//!  held:      child events that may still be merged; sent before any header with the same or a higher zxid
//! ```

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use orana_member::{WatchEvent, WatchEventKind};
use orana_state::{ClientIdentities, CommandOutcome, Zxid, path};
use orana_wire::zookeeper::ErrorCode;
use orana_wire::zookeeper::event::{self, EventKind as WireEvent};
use orana_wire::zookeeper::frame::{finish_frame, start_frame};
use orana_wire::zookeeper::response::{frame_prefix, reply_header};

use crate::command::ReplyKind;
use crate::missing_directory::UnnoticedDirectories;
use crate::output_budget::{BudgetShare, OutputBudget};
use crate::stats::ResponseSizes;

/// Minimum size of a body that is shared instead of copied.
const MIN_SHARED_BYTES: usize = 2048;
/// Larger buffers are freed instead of reused, because a provider registers everything at startup and then idles.
const MAX_KEPT_BYTES: usize = 16 << 10;
/// If more bytes are queued for a client, the server stops reading and answering its requests.
pub(crate) const READ_PAUSE_BYTES: usize = 1 << 20;

/// Size of the length in front of each frame.
const LENGTH_PREFIX_BYTES: usize = 4;

/// A request that waits for earlier requests of the connection.
pub(crate) enum DeferredRequest {
    /// A submitted write.
    Write {
        xid: i32,
        reply_kind: ReplyKind,
        since: Instant,
        result: Option<WriteResult>,
    },
    /// A read that follows a pending write: the received frame with the identities at its arrival.
    Read {
        frame: Box<[u8]>,
        identities: ClientIdentities,
        since: Instant,
    },
    /// A reply that does not depend on the state. After a failed login or an unknown operation, the connection closes.
    Ready { xid: i32, zxid: i64, code: ErrorCode },
}

/// The result of a write.
pub(crate) enum WriteResult {
    Applied(CommandOutcome),
    Failed(Option<ErrorCode>),
}

/// Whether and when the connection closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CloseState {
    /// The connection stays open.
    Open,
    /// Close when all queued output is sent.
    AfterFlush,
    /// Close immediately.
    Now,
}

/// Encoded bytes to send.
pub(crate) struct OutputChunk {
    pub(crate) bytes: Bytes,
    /// Whether other connections or the response cache use the same memory.
    pub(crate) shared: bool,
}

pub(crate) struct ResponseQueue {
    ready: Vec<OutputChunk>,
    tail: BytesMut,
    /// Bytes not yet written to the socket, including those in the socket writer.
    pub(crate) queued_bytes: usize,
    /// The memory of the output that is not shared. Reported to the output budget.
    own_bytes: usize,
    budget_share: BudgetShare,
    pub(crate) deferred: VecDeque<DeferredRequest>,
    /// Tag of the first deferred request.
    pub(crate) first_tag: u64,
    /// Number of deferred reads.
    pub(crate) deferred_reads: usize,
    held: Vec<HeldEvent>,
    pub(crate) hold_until: Option<Instant>,
    last_zxid: i64,
    pub(crate) close_state: CloseState,
    /// Whether the connection task was or will be woken for the current content.
    pub(crate) wakeup_pending: bool,
    /// Whether the connection task waits for more than input: for its session, for room for further
    /// requests, or for the last reply before the server stops. The fan-out pool must then wake it.
    pub(crate) task_is_paused: bool,
    pub(crate) max_bytes: usize,
    pub(crate) overflowed: bool,
    pub(crate) identities: ClientIdentities,
    /// Sizes of the replies and events since the task last loaded output.
    pub(crate) response_sizes: ResponseSizes,
    /// Replies and events since the task last loaded output, and in total.
    pub(crate) sent: u64,
    pub(crate) total_sent: u64,
    /// The part of `sent` that reports a failure.
    pub(crate) errors: u64,
    /// When the oldest event in `sent` was caused.
    pub(crate) events_since: Option<Instant>,
    /// Like `events_since`, for the events in `held`.
    held_since: Option<Instant>,
    /// The connection task must continue the queue: a write failed where the state was not accessible, or
    /// the client had to read first.
    pub(crate) needs_advance: bool,
    /// The connection accepts no more requests and closes after the deferred ones are answered.
    pub(crate) close_when_drained: bool,
    /// Boxed, because few connections ever have any.
    pub(crate) unnoticed_directories: Option<Box<UnnoticedDirectories>>,
}

struct HeldEvent {
    path: Box<str>,
    zxid: Zxid,
}

impl ResponseQueue {
    pub(crate) fn new(
        identities: ClientIdentities,
        max_bytes: usize,
        output_budget: Arc<OutputBudget>,
    ) -> ResponseQueue {
        ResponseQueue {
            ready: Vec::new(),
            tail: BytesMut::new(),
            queued_bytes: 0,
            own_bytes: 0,
            budget_share: BudgetShare::of(output_budget),
            deferred: VecDeque::new(),
            first_tag: 0,
            deferred_reads: 0,
            held: Vec::new(),
            hold_until: None,
            last_zxid: 0,
            close_state: CloseState::Open,
            wakeup_pending: false,
            task_is_paused: false,
            max_bytes,
            overflowed: false,
            identities,
            response_sizes: ResponseSizes::default(),
            sent: 0,
            total_sent: 0,
            errors: 0,
            events_since: None,
            held_since: None,
            needs_advance: false,
            close_when_drained: false,
            unnoticed_directories: None,
        }
    }

    /// Appends a deferred request and returns its tag.
    pub(crate) fn defer(&mut self, request: DeferredRequest) -> u64 {
        self.deferred_reads += usize::from(matches!(request, DeferredRequest::Read { .. }));
        self.deferred.push_back(request);
        self.first_tag + self.deferred.len() as u64 - 1
    }

    /// Removes the first deferred request.
    pub(crate) fn pop_deferred(&mut self) -> Option<DeferredRequest> {
        let request = self.deferred.pop_front()?;
        self.first_tag += 1;
        self.deferred_reads -= usize::from(matches!(request, DeferredRequest::Read { .. }));
        Some(request)
    }

    /// Stores the result of a write.
    pub(crate) fn resolve(&mut self, tag: u64, with: WriteResult) {
        let at = tag.checked_sub(self.first_tag).and_then(|at| usize::try_from(at).ok());
        if let Some(DeferredRequest::Write { result, .. }) = at.and_then(|at| self.deferred.get_mut(at)) {
            *result = Some(with);
        }
    }

    /// Queues a reply whose body is encoded by `body`.
    pub(crate) fn reply(&mut self, xid: i32, zxid: i64, body: impl FnOnce(&mut BytesMut)) {
        self.reply_code_with(xid, zxid, ErrorCode::Ok, body);
    }

    /// Queues a reply with an error code and a body. Only multi requests have a body after an error.
    pub(crate) fn reply_code_with(&mut self, xid: i32, zxid: i64, code: ErrorCode, body: impl FnOnce(&mut BytesMut)) {
        self.release_events_before(zxid);
        self.errors += u64::from(is_failure(code));
        let before = self.tail.len();
        let frame = start_frame(&mut self.tail);
        reply_header(&mut self.tail, xid, zxid, code.as_i32());
        body(&mut self.tail);
        finish_frame(&mut self.tail, frame);
        self.record_response(self.tail.len() - before, 0);
    }

    /// Queues a reply without a body, or an error.
    pub(crate) fn reply_code(&mut self, xid: i32, zxid: i64, code: ErrorCode) {
        self.reply_code_with(xid, zxid, code, |_| {});
    }

    /// Queues a reply with a shared body.
    pub(crate) fn reply_shared(&mut self, xid: i32, zxid: i64, body: Bytes) {
        self.release_events_before(zxid);
        let prefix = frame_prefix(xid, zxid, ErrorCode::Ok.as_i32(), body.len());
        self.tail.extend_from_slice(&prefix);
        if body.len() < MIN_SHARED_BYTES {
            self.tail.extend_from_slice(&body);
            self.record_response(prefix.len() + body.len(), 0);
        } else {
            self.close_tail();
            self.record_response(prefix.len(), body.len());
            self.ready.push(OutputChunk {
                bytes: body,
                shared: true,
            });
        }
    }

    /// Queues an encoded frame, such as a connect response, or text.
    pub(crate) fn push_frame(&mut self, frame: &[u8]) {
        self.tail.extend_from_slice(frame);
        self.record_output(frame.len(), 0);
    }

    /// Queues a watch event. An event that may be merged is held; any other event is preceded by all held
    /// events.
    pub(crate) fn push_event(&mut self, event: &WatchEvent<'_>) {
        if let Some(until) = event.hold_until {
            self.held.push(HeldEvent {
                path: event.path.into(),
                zxid: event.zxid,
            });
            self.hold_until = Some(self.hold_until.map_or(until, |earlier| earlier.min(until)));
            self.held_since.get_or_insert_with(Instant::now);
            return;
        }
        self.release_held_events();
        self.events_since.get_or_insert_with(Instant::now);
        self.write_event(event.zxid, event.kind, event.path);
    }

    fn write_event(&mut self, zxid: Zxid, kind: WatchEventKind, path: &str) {
        let before = self.tail.len();
        event::put_event(&mut self.tail, zxid.0, to_wire_event_kind(kind), path);
        self.record_response(self.tail.len() - before, 0);
    }

    /// Queues an event that `setWatches` generates for a change the client has missed.
    pub(crate) fn push_catch_up_event(&mut self, zxid: Zxid, kind: WatchEventKind, path: &str) {
        self.release_held_events();
        self.write_event(zxid, kind, path);
    }

    /// Queues all held events.
    pub(crate) fn release_held_events(&mut self) {
        if self.held.is_empty() {
            return;
        }
        self.hold_until = None;
        self.events_since = self.events_since.or(self.held_since.take());
        for held in std::mem::take(&mut self.held) {
            self.write_event(held.zxid, WatchEventKind::ChildrenChanged, &held.path);
        }
    }

    /// Returns the zxid for the header of a reply about the node at `path` (`None`: about no node). While
    /// events are held, it stays below their zxids. If the reply reflects a held event, the held events
    /// are queued first.
    pub(crate) fn header_zxid(&mut self, current: Zxid, path: Option<&str>) -> i64 {
        let Some(first) = self.held.first() else {
            return current.0;
        };
        let below = first.zxid.0 - 1;
        let reflects_held_event = path.is_some_and(|path| {
            let parent = path::parent(path);
            self.held
                .iter()
                .any(|held| &*held.path == path || &*held.path == parent)
        });
        if reflects_held_event {
            self.release_held_events();
            return current.0;
        }
        below.max(self.last_zxid)
    }

    /// Queues held events before a header with the same or a higher zxid.
    fn release_events_before(&mut self, zxid: i64) {
        if self.held.first().is_some_and(|held| zxid >= held.zxid.0) {
            self.release_held_events();
        }
        self.last_zxid = self.last_zxid.max(zxid);
    }

    /// Records a framed reply or event.
    fn record_response(&mut self, own: usize, shared: usize) {
        self.response_sizes
            .record((own + shared).saturating_sub(LENGTH_PREFIX_BYTES));
        self.record_output(own, shared);
    }

    fn record_output(&mut self, own: usize, shared: usize) {
        self.sent += 1;
        self.total_sent += 1;
        self.queued_bytes += own + shared;
        self.own_bytes += own;
        self.budget_share.set(self.own_bytes);
        if self.queued_bytes > self.max_bytes {
            self.close_on_overflow();
        }
    }

    /// Closes the connection because its queue exceeds the limit.
    pub(crate) fn close_on_overflow(&mut self) {
        self.overflowed = true;
        self.close_state = CloseState::Now;
    }

    /// Whether a reply of this size may be built. A large one must fit into the limit for all clients, too.
    pub(crate) fn has_room_for(&self, bytes: usize) -> bool {
        bytes <= self.max_bytes && (bytes <= READ_PAUSE_BYTES || self.budget_share.has_room_for(bytes))
    }

    /// Whether the queue has more than [`READ_PAUSE_BYTES`], so that nothing should be added.
    pub(crate) fn is_backlogged(&self) -> bool {
        self.queued_bytes > READ_PAUSE_BYTES
    }

    /// A client pings when it is idle. A provider then stays so for days, and needs none of the room that its start has taken.
    pub(crate) fn release_unused_memory(&mut self) {
        if self.tail.is_empty() {
            self.tail = BytesMut::new();
        }
        self.deferred.shrink_to_fit();
        self.ready.shrink_to_fit();
    }

    fn close_tail(&mut self) {
        if !self.tail.is_empty() {
            let is_large = self.tail.capacity() > MAX_KEPT_BYTES;
            let bytes = if is_large {
                std::mem::take(&mut self.tail)
            } else {
                self.tail.split()
            };
            self.ready.push(OutputChunk {
                bytes: bytes.freeze(),
                shared: false,
            });
        }
    }

    /// Moves all sendable output to `into`.
    pub(crate) fn drain_output(&mut self, into: &mut VecDeque<OutputChunk>) {
        self.close_tail();
        into.extend(self.ready.drain(..));
    }

    /// Records that the socket accepted `bytes`, and that this has freed `own` unshared bytes.
    pub(crate) fn mark_written(&mut self, bytes: usize, own: usize) {
        self.queued_bytes = self.queued_bytes.saturating_sub(bytes);
        self.own_bytes = self.own_bytes.saturating_sub(own);
        self.budget_share.set(self.own_bytes);
    }

    /// Returns the queued bytes: unshared and shared.
    pub(crate) fn unread_bytes(&self) -> (usize, usize) {
        (self.own_bytes, self.queued_bytes.saturating_sub(self.own_bytes))
    }

    /// Drops all content when the connection closes.
    pub(crate) fn clear(&mut self) {
        self.close(CloseState::Now);
        self.deferred.clear();
        self.ready = Vec::new();
        self.tail = BytesMut::new();
        (self.queued_bytes, self.own_bytes) = (0, 0);
        self.budget_share.set(0);
    }

    /// Whether sending at most `at_most` bytes is the only pending work.
    pub(crate) fn has_only_output(&self, at_most: usize) -> bool {
        self.has_output()
            && self.queued_bytes <= at_most
            && self.close_state == CloseState::Open
            && self.hold_until.is_none()
            && !self.task_is_paused
            && !self.needs_advance
            && !self.close_when_drained
            && self.unnoticed_directories.is_none()
    }

    /// Whether there is output to send.
    pub(crate) fn has_output(&self) -> bool {
        !self.tail.is_empty() || !self.ready.is_empty()
    }

    pub(crate) fn close(&mut self, ending: CloseState) {
        self.close_state = self.close_state.max(ending);
    }

    /// Closes the connection after the requests that were received so far are answered.
    pub(crate) fn close_when_answered(&mut self) {
        if self.deferred.is_empty() {
            self.close(CloseState::AfterFlush);
        } else {
            self.close_when_drained = true;
        }
    }

    pub(crate) fn last_zxid(&self) -> i64 {
        self.last_zxid
    }
}

/// The other error codes are routine for recipes such as locks, so they do not count as failures.
fn is_failure(code: ErrorCode) -> bool {
    use ErrorCode as E;
    !matches!(
        code,
        E::Ok | E::NoNode | E::NodeExists | E::BadVersion | E::NotEmpty | E::NoWatcher
    )
}

fn to_wire_event_kind(kind: WatchEventKind) -> WireEvent {
    match kind {
        WatchEventKind::Created => WireEvent::NodeCreated,
        WatchEventKind::Deleted => WireEvent::NodeDeleted,
        WatchEventKind::DataChanged => WireEvent::NodeDataChanged,
        WatchEventKind::ChildrenChanged => WireEvent::NodeChildrenChanged,
    }
}

#[cfg(test)]
mod tests;
