//! State that the connection task and the thread that applies commands share. Through it, a connection
//! receives the results of its writes, watch events and the end of its session.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use orana_core::Timestamp;
use orana_member::panic_policy::{Mutex, isolate};
use orana_member::{
    ClientShare, Completion, LeaseHolder, MemberError, PendingWakeups, TaskNotify, TrackedConnection, WakeTarget,
    WatchEvent, WatchHandle, WatchObserver,
};
use orana_state::acl::permits;
use orana_state::ensemble::CONFIG_PATH;
use orana_state::{ClientIdentities, CommandEffect, CommandOutcome, Permission, RejectionReason, State};
use orana_transport::admission::AdmittedClient;
use orana_wire::zookeeper::request::decode_request;
use orana_wire::zookeeper::response::data_body;
use orana_wire::zookeeper::{ClientRequest, ErrorCode};

use crate::adapter::ZooKeeperAdapter;
use crate::auth;
use crate::command::{self, ReplyKind};
use crate::error::failure_code;
use crate::read::ReadContext;
use crate::response_queue::{CloseState, DeferredRequest, ResponseQueue, WriteResult};
use crate::session::{self, ResumedSession, SessionLease};
use crate::socket_writer::SocketWriter;
use crate::stats::LatencyStats;

pub(crate) struct ClientConnection {
    /// Reference to itself, to register as the holder of its session.
    pub(crate) weak_self: Weak<ClientConnection>,
    pub(crate) id: u64,
    /// Behind a trusted proxy, the address that the proxy has named.
    pub(crate) peer: SocketAddr,
    pub(crate) admitted: Arc<AdmittedClient>,
    pub(crate) adapter: Arc<ZooKeeperAdapter>,
    pub(crate) queue: Mutex<ResponseQueue>,
    /// If both locks are needed, this one is locked before the queue.
    pub(crate) writer: Mutex<SocketWriter>,
    pub(crate) wakeup: TaskNotify,
    pub(crate) session: OnceLock<SessionLease>,
    /// For its watches.
    pub(crate) share: ClientShare,
    /// Set together with `session`.
    tracked: OnceLock<TrackedConnection>,
    /// A resumed session, until a quorum has committed its claim.
    pub(crate) unclaimed: Mutex<Option<ResumedSession>>,
    /// Set when the client has to wait for the latest writes before it can have a session.
    pub(crate) catches_up: AtomicBool,
    /// Set when this member has applied them.
    pub(crate) is_caught_up: AtomicBool,
    /// Removed when the connection closes, which removes its watches.
    pub(crate) watcher: Mutex<Option<WatchHandle>>,
    pub(crate) permissions: crate::access::ConnectionPermissions,
    pub(crate) watched_lists: Mutex<crate::subscribers::WatchedLists>,
    /// Watches on directories that the client could not list; see `missing_directory.rs`. Removed like
    /// `watcher`.
    pub(crate) missing_directories: Mutex<Option<WatchHandle>>,
    pub(crate) connected_at: Timestamp,
    pub(crate) stats: ConnectionStats,
    /// Set if the queued output of all clients takes too many bytes, and this connection has the most.
    pub(crate) is_evicted: AtomicBool,
    /// Set once the client has sent a write that depends on an ACL. Its later writes may depend on the nodes of that one.
    pub(crate) uses_acls: AtomicBool,
    /// The port to which the client connected.
    pub(crate) local_port: u16,
}

/// Statistics of a connection for the four-letter words.
#[derive(Default)]
pub(crate) struct ConnectionStats {
    pub(crate) received: AtomicU64,
    pub(crate) last_op: AtomicI32,
    pub(crate) last_xid: AtomicI64,
    pub(crate) latency: LatencyStats,
    pub(crate) last_latency_us: AtomicU64,
    pub(crate) last_reply_at_ms: AtomicU64,
}

impl ClientConnection {
    pub(crate) fn new(
        adapter: Arc<ZooKeeperAdapter>,
        admitted: Arc<AdmittedClient>,
        certificate: Option<&str>,
        writer: SocketWriter,
    ) -> Arc<ClientConnection> {
        let route = admitted.route();
        let peer = route.client;
        let identities = auth::address_identity(peer.ip());
        let (limit, output_budget) = (
            adapter.config.transport.max_out_queue_bytes,
            adapter.output_budget.clone(),
        );
        let connection = Arc::new_cyclic(|me| ClientConnection {
            weak_self: me.clone(),
            id: adapter.next_connection_id(),
            peer,
            admitted,
            queue: Mutex::new(ResponseQueue::new(identities, limit, output_budget)),
            writer: Mutex::new(writer),
            wakeup: TaskNotify::default(),
            session: OnceLock::new(),
            share: adapter.member.subscription_budget().share(peer.ip()),
            tracked: OnceLock::new(),
            unclaimed: Mutex::new(None),
            catches_up: AtomicBool::new(false),
            is_caught_up: AtomicBool::new(false),
            watcher: Mutex::new(None),
            permissions: crate::access::ConnectionPermissions::new(&adapter, route, certificate),
            watched_lists: Mutex::default(),
            missing_directories: Mutex::new(None),
            connected_at: orana_member::wall_time(),
            stats: ConnectionStats::default(),
            is_evicted: AtomicBool::new(false),
            uses_acls: AtomicBool::new(false),
            local_port: route.server.port(),
            adapter,
        });
        let watcher = connection.adapter.member.register_observer(connection.clone());
        *connection.watcher.lock() = Some(watcher);
        connection
    }

    /// Removes the watches and closes the writing side of the socket. The connection task calls it once, at
    /// its end. `end_stream` is explained at [`SocketWriter::close`].
    pub(crate) fn disconnect(&self, end_stream: bool) {
        self.writer.lock().close(end_stream);
        if let Some(tracked) = self.tracked.get() {
            tracked.note_closed();
        }
        let watcher = self.watcher.lock().take();
        let missing_directories = self.missing_directories.lock().take();
        drop((watcher, missing_directories));
        self.forget_list_reads();
        self.queue.lock().clear();
    }

    /// Whether the connection comes from a trusted proxy. Its end then says nothing about the client.
    pub(crate) fn proxy(&self) -> Option<std::net::IpAddr> {
        self.admitted.route().proxy
    }

    /// Closes the connection to free memory for others. Returns false if it is closing already.
    pub(crate) fn evict(&self) -> bool {
        let mut queue = self.queue.lock();
        if queue.close_state == CloseState::Now {
            return false;
        }
        self.is_evicted.store(true, Relaxed);
        queue.close(CloseState::Now);
        drop(queue);
        self.wakeup.notify();
        true
    }

    /// The number of watches.
    pub(crate) fn watch_count(&self) -> usize {
        self.watcher.lock().as_ref().map_or(0, WatchHandle::len)
    }

    /// The watched paths, sorted.
    pub(crate) fn watched(&self) -> Vec<Arc<str>> {
        self.watcher.lock().as_ref().map(WatchHandle::paths).unwrap_or_default()
    }

    /// Answers the deferred requests that are next in order and ready. Stops while too much output is
    /// queued; the connection task continues when the client has read it.
    pub(crate) fn process_queue(&self, state: &State, queue: &mut ResponseQueue) {
        while queue.close_state == CloseState::Open {
            match queue.deferred.front() {
                None => {
                    if queue.close_when_drained {
                        queue.close(CloseState::AfterFlush);
                    }
                    return;
                }
                Some(DeferredRequest::Write { result: None, .. }) => return,
                // The reply to a read can be large, the reply to a write cannot.
                Some(DeferredRequest::Read { .. }) if queue.is_backlogged() => {
                    queue.needs_advance = true;
                    return;
                }
                Some(_) => {}
            }
            match queue.pop_deferred() {
                Some(DeferredRequest::Write {
                    xid,
                    reply_kind,
                    since,
                    result: Some(result),
                }) => {
                    self.finish_write(state, queue, xid, &reply_kind, result);
                    self.record_latency(since.elapsed(), 1);
                }
                Some(DeferredRequest::Read {
                    frame,
                    identities,
                    since,
                }) => {
                    self.handle_deferred_read(state, queue, &frame, &identities);
                    self.record_latency(since.elapsed(), 1);
                }
                Some(DeferredRequest::Ready { xid, zxid, code }) => {
                    queue.release_held_events();
                    queue.reply_code(xid, zxid, code);
                    if matches!(code, ErrorCode::AuthFailed | ErrorCode::Unimplemented) {
                        queue.close(CloseState::AfterFlush);
                    }
                }
                Some(DeferredRequest::Write { result: None, .. }) | None => return,
            }
        }
    }

    fn finish_write(
        &self,
        state: &State,
        queue: &mut ResponseQueue,
        xid: i32,
        reply_kind: &ReplyKind,
        result: WriteResult,
    ) {
        let outcome = match result {
            WriteResult::Applied(outcome) => outcome,
            // A client that waits for its session expects no error code. Closing the connection makes it
            // retry.
            WriteResult::Failed(_) if matches!(reply_kind, ReplyKind::Session { .. }) => {
                return queue.close(CloseState::Now);
            }
            WriteResult::Failed(Some(code)) => {
                let zxid = queue.header_zxid(state.zxid(), None);
                return queue.reply_code(xid, zxid, code);
            }
            // The outcome is unknown, and only a closed connection tells this to the client.
            WriteResult::Failed(None) => return queue.close(CloseState::Now),
        };
        match (reply_kind, &outcome.result) {
            (
                ReplyKind::Session {
                    timeout_ms, read_only, ..
                },
                Ok(CommandEffect::Granted(lease)),
            ) => {
                let deadline = self.adapter.member.lease_deadline(*lease);
                let secret = session::find_secret(state, *lease, deadline.as_deref());
                let (Some(deadline), Some(secret)) = (deadline, secret) else {
                    return queue.close(CloseState::Now);
                };
                let session = SessionLease {
                    lease: *lease,
                    deadline,
                    timeout_ms: *timeout_ms,
                };
                session::attach(&session, self.weak_self.clone());
                session.deadline.touch(Instant::now());
                queue.push_frame(&session::connect_response(*lease, secret, *timeout_ms, *read_only));
                self.serve_session(session);
            }
            (ReplyKind::Session { .. }, _) => queue.close(CloseState::Now),
            (ReplyKind::Close, _) => {
                queue.reply_code(xid, outcome.zxid.0, ErrorCode::Ok);
                queue.close(CloseState::AfterFlush);
            }
            // The session ended or moved before the request was applied. ZooKeeper drops such a request and
            // closes the connection.
            (_, Err(RejectionReason::LeaseGone | RejectionReason::LeaseMoved)) => queue.close(CloseState::AfterFlush),
            (ReplyKind::Members, Ok(_)) => {
                if let Some(node) = state.node(CONFIG_PATH) {
                    let stat = command::wire_stat(&node.stat());
                    queue.reply(xid, state.zxid().0, |body| data_body(body, node.data(), &stat));
                }
            }
            _ => command::reply(queue, xid, reply_kind, &outcome),
        }
    }

    /// Queues the connect response for a resumed session.
    pub(crate) fn respond_resumed(&self, state: &State, resumed: ResumedSession, queue: &mut ResponseQueue) {
        let ResumedSession { session, read_only, .. } = resumed;
        match session::find_secret(state, session.lease, Some(&session.deadline)) {
            Some(secret) => {
                queue.push_frame(&session::connect_response(
                    session.lease,
                    secret,
                    session.timeout_ms,
                    read_only,
                ));
            }
            // The session ended in the meantime.
            None => {
                queue.push_frame(&session::rejected_response(read_only));
                queue.close(CloseState::AfterFlush);
            }
        }
        self.serve_session(session);
    }

    fn serve_session(&self, session: SessionLease) {
        let connection = self.weak_self.clone();
        let close = move || {
            if let Some(connection) = connection.upgrade() {
                connection.isolated();
            }
        };
        let period = Duration::from_millis(session.timeout_ms.into());
        let tracked = self
            .adapter
            .member
            .track_connection(session.lease, Some(period), self.proxy(), close);
        // Both are set once, because a connection has one session.
        let _ = self.tracked.set(tracked);
        let _ = self.session.set(session);
    }

    /// Answers a resumed session whose claim no quorum can commit now. Its client can read then.
    pub(crate) fn resume_without_quorum(&self) {
        self.adapter.member.read(|state| {
            let resumed = self.unclaimed.lock().take();
            if let Some(resumed) = resumed {
                self.respond_resumed(state, resumed, &mut self.queue.lock());
            }
        });
    }

    fn handle_deferred_read(
        &self,
        state: &State,
        queue: &mut ResponseQueue,
        frame: &[u8],
        identities: &ClientIdentities,
    ) {
        let Some((header, record)) = crate::request::split_header(frame) else {
            return;
        };
        let request = decode_request(header.op, record);
        let request = request.as_ref().map_err(|_| ErrorCode::MarshallingError);
        self.respond(state, queue, header.xid, request, identities);
    }

    /// Answers a read immediately.
    pub(crate) fn respond(
        &self,
        state: &State,
        queue: &mut ResponseQueue,
        xid: i32,
        request: Result<&ClientRequest<'_>, ErrorCode>,
        identities: &ClientIdentities,
    ) {
        let watcher = self.watcher.lock();
        let (Some(watcher), Some(session)) = (watcher.as_ref(), self.session.get()) else {
            return;
        };
        let reader = ReadContext {
            state,
            member: &self.adapter.member,
            response_cache: &self.adapter.response_cache,
            watcher,
            lease: session.lease,
            identities,
            share: &self.share,
            permissions: &self.permissions,
            max_data_bytes: self.adapter.config.transport.max_request_bytes,
        };
        match request {
            Ok(request) => {
                let answered = isolate("a read of a ZooKeeper client", || {
                    reader.respond(xid, request, queue);
                    self.record_list_read(state, request);
                    if self.adapter.config.dubbo_directories {
                        self.track_missing_directory(state, watcher, request, queue);
                    }
                });
                // The queue may end with a part of a reply. The client resumes its session on a new connection.
                if answered.is_err() {
                    queue.close(CloseState::Now);
                }
            }
            Err(code) => reader.reject(xid, code, queue),
        }
    }

    /// Rejects a deferred write that was not submitted.
    pub(crate) fn reject(&self, tag: u64, code: ErrorCode) {
        let mut queue = self.queue.lock();
        queue.resolve(tag, WriteResult::Failed(Some(code)));
        queue.needs_advance = true;
        drop(queue);
        self.wakeup.notify();
    }

    /// If no quorum answers in time, gives a new client its session before the command is applied. The
    /// client can read then. The command keeps waiting.
    pub(crate) fn open_without_quorum(&self) {
        self.adapter.member.read(|state| {
            let mut queue = self.queue.lock();
            let Some(DeferredRequest::Write {
                reply_kind: ReplyKind::Session { drawn: Some(lease), .. },
                result: None,
                ..
            }) = queue.deferred.front()
            else {
                return;
            };
            let outcome = CommandOutcome {
                zxid: state.zxid(),
                result: Ok(CommandEffect::Granted(*lease)),
            };
            let tag = queue.first_tag;
            queue.resolve(tag, WriteResult::Applied(outcome));
            self.process_queue(state, &mut queue);
        });
    }

    /// Sheds the client if another member could accept the write that failed here, and returns whether it did. Dubbo
    /// retries a registration once, after a second, and fails to start if the retry is rejected too.
    fn shed_after_failure(&self, error: &MemberError) -> bool {
        let (Some(session), Some(tracked)) = (self.session.get(), self.tracked.get()) else {
            return false;
        };
        let is_local_failure = matches!(
            error,
            MemberError::NoQuorum | MemberError::DiskReserve { .. } | MemberError::DiskFailure(_)
        );
        let can_move = session.deadline.unwritten_secret().is_none();
        is_local_failure && can_move && self.adapter.member.is_shedding() && tracked.shed_early(Instant::now())
    }

    pub(crate) fn record_latency(&self, took: Duration, requests: u64) {
        self.adapter.stats.latency.record(took, requests);
        self.stats.latency.record(took, requests);
        self.stats.last_latency_us.store(took.as_micros() as u64, Relaxed);
        let at = self.adapter.started.elapsed();
        self.stats.last_reply_at_ms.store(at.as_millis() as u64, Relaxed);
    }

    /// Wakes the connection task if the queue has work for it.
    pub(crate) fn notify_task(&self, queue: &mut ResponseQueue, wakeups: &mut PendingWakeups) {
        let news = queue.has_output()
            || queue.hold_until.is_some()
            || queue.unnoticed_directories.is_some()
            || queue.close_state != CloseState::Open;
        // The upgrade fails if the connection is being dropped. Then no task needs the wake-up.
        if news
            && !std::mem::replace(&mut queue.wakeup_pending, true)
            && let Some(me) = self.weak_self.upgrade()
        {
            wakeups.push(me);
        }
    }
}

impl WakeTarget for ClientConnection {
    fn wake(&self) {
        self.wakeup.notify();
    }

    fn run_inline(&self) {
        // If the writer is locked, its user may have read the queue already and must read it again.
        let passed_on = self
            .writer
            .try_lock()
            .is_some_and(|mut writer| writer.write_directly(&self.queue, &self.adapter.stats));
        if !passed_on {
            self.wake();
        }
    }
}

impl Completion for ClientConnection {
    fn applied(&self, tag: u64, state: &State, outcome: CommandOutcome, wakeups: &mut PendingWakeups) {
        let mut queue = self.queue.lock();
        queue.resolve(tag, WriteResult::Applied(outcome));
        self.process_queue(state, &mut queue);
        self.notify_task(&mut queue, wakeups);
    }

    fn failed(&self, tag: u64, error: &MemberError, _: &mut PendingWakeups) {
        if let (MemberError::NoQuorum, Some(tracked)) = (error, self.tracked.get()) {
            tracked.note_rejected_write();
        }
        // ZooKeeper's protocol has no place for the reason.
        if matches!(
            error,
            MemberError::TooLarge(_) | MemberError::AccountShareExceeded { .. } | MemberError::QuotaExceeded { .. }
        ) {
            self.log_client_error(format_args!("{error}"));
        }
        let is_shed = self.shed_after_failure(error);
        let mut queue = self.queue.lock();
        let code = failure_code(error);
        // The connection will close. Later requests must not take effect without this one.
        queue.close_when_drained |= code.is_none() || is_shed;
        queue.resolve(tag, WriteResult::Failed(code));
        // The reply may need the state, which is not accessible here. The connection task queues it.
        queue.needs_advance = true;
        // Not through `wakeup_pending`: the task may clear that flag after it has read `needs_advance`.
        self.wakeup.notify();
    }
}

impl WatchObserver for ClientConnection {
    fn notify(&self, event: &WatchEvent<'_>, wakeups: &mut PendingWakeups) {
        let mut queue = self.queue.lock();
        // Since 3.8.4 and 3.9.2, ZooKeeper sends no events about nodes that the client may not read.
        if queue.close_state != CloseState::Open
            || !self.permissions.may_see(event.path)
            || event
                .acl
                .is_some_and(|acl| !permits(acl, Permission::Read, &queue.identities))
        {
            return;
        }
        queue.push_event(event);
        self.adapter.stats.events.fetch_add(1, Relaxed);
        if event.hold_until.is_some() {
            self.adapter.stats.events_held.fetch_add(1, Relaxed);
        }
        self.notify_task(&mut queue, wakeups);
    }
}

impl LeaseHolder for ClientConnection {
    fn revoked(&self, wakeups: &mut PendingWakeups) {
        let mut queue = self.queue.lock();
        queue.close_when_answered();
        self.notify_task(&mut queue, wakeups);
    }

    fn replaced(&self) {
        self.queue.lock().close(CloseState::Now);
        self.wakeup.notify();
    }

    fn isolated(&self) {
        self.replaced();
    }

    fn claimed(&self, state: &State, wakeups: &mut PendingWakeups) {
        let Some(resumed) = self.unclaimed.lock().take() else {
            return;
        };
        let mut queue = self.queue.lock();
        if queue.close_state == CloseState::Open {
            self.respond_resumed(state, resumed, &mut queue);
            self.notify_task(&mut queue, wakeups);
        }
    }

    fn vouches_for_locks(&self) -> bool {
        self.session.get().is_some()
    }
}
