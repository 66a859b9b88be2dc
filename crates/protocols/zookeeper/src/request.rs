//! Decodes and dispatches the requests of a connection. Consecutive reads are served together, writes are submitted
//! without waiting for one another, and responses keep the order of the requests.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::time::{Duration, Instant};

use orana_state::acl::limits;
use orana_state::audit::USER_SCHEME;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{Command, CommandAction, LeaseId, RejectionReason};
use orana_wire::zookeeper::frame::{FrameLengthError, next_frame};
use orana_wire::zookeeper::record::RecordReader;
use orana_wire::zookeeper::request::{RequestDecodeError, SYNC_IF_QUORUM_PATH, decode_request};
use orana_wire::zookeeper::{ClientRequest, ConnectRequest, ErrorCode, OpCode, RequestHeader};

use crate::acls;
use crate::client_connection::ClientConnection;
use crate::command::{self, ReplyKind};
use crate::response_queue::{CloseState, DeferredRequest, ResponseQueue};
use crate::session::{self, ConnectDecision, ResumedSession};

/// Maximum number of reads that wait for a write. They run while the state is locked.
const MAX_DEFERRED_READS: usize = 64;

/// Maximum time for which a new connection waits until this member has applied the latest writes. Then the
/// client tries another member. About the time of an election.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a reconnecting client waits for its session to reach the log, if it was opened without quorum.
const UNWRITTEN_SESSION_TIMEOUT: Duration = Duration::from_secs(4);

/// Interval at which a client that resumes an ending or unknown session is checked.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// A protocol violation after which the connection is closed without a reply.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProtocolError {
    #[error("{0}")]
    Frame(#[from] FrameLengthError),
    #[error("frame of {0} bytes is too short for a request header")]
    Short(usize),
    #[error("first frame is not a connect request: {0}")]
    NoConnect(String),
    #[error("incomplete authentication request")]
    Auth,
}

/// A read that waits to be answered together with its neighbors.
struct PendingRead<'b> {
    xid: i32,
    request: Result<ClientRequest<'b>, ErrorCode>,
    frame: &'b [u8],
}

/// Splits a frame into header and record. Returns `None` if it is too short.
pub(crate) fn split_header(frame: &[u8]) -> Option<(RequestHeader, &[u8])> {
    let mut reader = RecordReader::new(frame);
    let header = reader.read::<RequestHeader>().ok()?;
    Some((header, reader.rest()))
}

impl ClientConnection {
    /// How many more requests may be accepted now.
    pub(crate) fn request_capacity(&self, queue: &ResponseQueue) -> usize {
        if queue.close_state != CloseState::Open
            || queue.close_when_drained
            || self.permissions.is_checking()
            || queue.is_backlogged()
            || queue.deferred_reads >= MAX_DEFERRED_READS
        {
            return 0;
        }
        let in_flight = self
            .adapter
            .config
            .transport
            .max_requests_per_connection
            .saturating_sub(queue.deferred.len());
        // Reads are limited only while requests are deferred. Otherwise they are answered immediately.
        if queue.deferred.is_empty() {
            usize::MAX
        } else {
            in_flight.min(MAX_DEFERRED_READS - queue.deferred_reads)
        }
    }

    /// Handles the connect request and returns the number of bytes used. No further request may be read
    /// before the session exists.
    pub(crate) fn handle_connect(self: &Arc<Self>, bytes: &[u8], now: Instant) -> Result<usize, ProtocolError> {
        let Some((body, used)) = next_frame(bytes, self.adapter.config.transport.max_request_bytes)? else {
            return Ok(0);
        };
        let request = ConnectRequest::decode(body).map_err(|error| ProtocolError::NoConnect(error.to_string()))?;
        if let Some(removal) = self.adapter.member.removal() {
            self.log_client_error(format_args!("client rejected: {removal}"));
            self.queue.lock().close(CloseState::Now);
            return Ok(used);
        }
        let decision = session::decide_connect(&self.adapter.member, &self.adapter.config, &request);
        let needs_latest_state = match decision {
            ConnectDecision::ClientAhead | ConnectDecision::SessionExpired => true,
            // Catch up first: a claim is rejected if it misses one that another member has just committed.
            ConnectDecision::Resumed(_) => self.adapter.member.has_quorum(),
            _ => false,
        };
        if needs_latest_state && self.is_behind(LeaseId(request.session_id)) {
            return Ok(0);
        }
        if matches!(decision, ConnectDecision::Ending) {
            self.wait_for_revocation(LeaseId(request.session_id));
            return Ok(0);
        }
        self.adapter.stats.received.fetch_add(1, Relaxed);
        self.stats.received.fetch_add(1, Relaxed);
        match decision {
            // Handled above.
            ConnectDecision::Ending => {}
            ConnectDecision::ClientAhead => {
                self.log_client_error(format_args!(
                    "client has seen the zxid 0x{:x}, which is newer than that of this server; connection closed",
                    request.last_zxid_seen
                ));
                self.queue.lock().close(CloseState::Now);
            }
            rejected @ (ConnectDecision::SessionExpired | ConnectDecision::WrongPassword) => {
                if matches!(rejected, ConnectDecision::WrongPassword) {
                    self.log_client_error(format_args!("wrong password for session 0x{:x}", request.session_id));
                }
                let mut queue = self.queue.lock();
                queue.push_frame(&session::rejected_response(request.read_only));
                queue.close(CloseState::AfterFlush);
            }
            ConnectDecision::Resumed(session) => self.resume(ResumedSession {
                session,
                read_only: request.read_only,
                since: now,
            }),
            // ZooKeeper without quorum also closes the connection, which makes the client try its next server.
            ConnectDecision::New { .. } if !self.adapter.member.admit_session(self.peer.ip(), now) => {
                self.log_client_error(format_args!(
                    "new session rejected, so that the client tries a member that has quorum"
                ));
                self.queue.lock().close(CloseState::Now);
            }
            ConnectDecision::New { grant, timeout_ms } => {
                let drawn = match grant {
                    CommandAction::GrantWithId { lease, .. } => Some(lease),
                    _ => None,
                };
                let reply_kind = ReplyKind::Session {
                    timeout_ms,
                    read_only: request.read_only,
                    drawn,
                };
                self.submit(0, grant, reply_kind, used, now);
                if self.adapter.member.has_lost_quorum() && self.adapter.member.admit_session(self.peer.ip(), now) {
                    self.open_without_quorum();
                }
            }
        }
        Ok(used)
    }

    /// Takes over a session. The client gets its response after a quorum has committed the claim, so that its
    /// previous connection cannot write any more. Without quorum, only a session that may hold a lock waits.
    fn resume(&self, resumed: ResumedSession) {
        let member = &self.adapter.member;
        let lease = resumed.session.lease;
        // This closes the previous connection of the session before the client receives the response.
        session::attach(&resumed.session, self.weak_self.clone());
        if self.permissions.has_role() {
            resumed.session.deadline.touch(resumed.since);
        }
        if (member.has_other_members() && member.has_quorum()) || member.lease_needs_claim(lease) {
            *self.unclaimed.lock() = Some(resumed);
        } else {
            member.read(|state| self.respond_resumed(state, resumed, &mut self.queue.lock()));
        }
        member.claim_lease(lease);
    }

    /// Whether this member may be missing writes that another member has acknowledged. If so, it catches up in the
    /// background and then wakes the connection task.
    fn is_behind(self: &Arc<Self>, session: LeaseId) -> bool {
        if !self.adapter.member.has_other_members() || self.is_caught_up.load(Acquire) {
            return false;
        }
        if !self.catches_up.swap(true, Relaxed) {
            let connection = self.clone();
            tokio::spawn(async move {
                if !(connection.catch_up().await && connection.wait_for_unwritten(session).await) {
                    connection.queue.lock().close(CloseState::Now);
                }
                connection.is_caught_up.store(true, Release);
                connection.wakeup.notify();
            });
        }
        true
    }

    /// Returns false if no quorum has answered in time.
    async fn catch_up(&self) -> bool {
        let catching_up = self.adapter.member.catch_up();
        matches!(tokio::time::timeout(CATCH_UP_TIMEOUT, catching_up).await, Ok(Ok(())))
    }

    /// Waits for a session that was opened without quorum to reach the log, because a client treats "expired" as final.
    /// Returns false if it is still unknown whether the session exists.
    async fn wait_for_unwritten(&self, session: LeaseId) -> bool {
        let member = &self.adapter.member;
        let is_uncertain = || session.0 != 0 && member.find_lease(session).is_none() && !member.has_stable_quorum();
        if !is_uncertain() {
            return true;
        }
        let waiting = async {
            while is_uncertain() {
                tokio::time::sleep(SESSION_CHECK_INTERVAL).await;
            }
        };
        tokio::time::timeout(UNWRITTEN_SESSION_TIMEOUT, waiting).await.is_ok() && self.catch_up().await
    }

    /// Wakes the connection task once the lease has ended, or its revocation has failed.
    fn wait_for_revocation(self: &Arc<Self>, lease: LeaseId) {
        let connection = self.clone();
        tokio::spawn(async move {
            let deadline = Instant::now() + connection.adapter.config.transport.handshake_timeout;
            let is_ending = || {
                let lease = connection.adapter.member.find_lease(lease);
                lease.is_some_and(|lease| lease.is_revoking())
            };
            while is_ending() && Instant::now() < deadline {
                tokio::time::sleep(SESSION_CHECK_INTERVAL).await;
            }
            connection.wakeup.notify();
        });
    }

    /// Handles as many complete requests as allowed and returns the number of bytes used.
    pub(crate) fn handle_requests(self: &Arc<Self>, bytes: &[u8], now: Instant) -> Result<usize, ProtocolError> {
        let (mut used, mut taken) = (0, 0);
        let mut pending_reads: Vec<PendingRead<'_>> = Vec::new();
        let mut handle_frames = || {
            let mut capacity = self.request_capacity(&self.queue.lock());
            while capacity > 0 {
                let rest = bytes.get(used..).unwrap_or_default();
                let Some((frame, length)) = next_frame(rest, self.adapter.config.transport.max_request_bytes)? else {
                    break;
                };
                used += length;
                let (header, record) = split_header(frame).ok_or(ProtocolError::Short(frame.len()))?;
                taken += 1;
                capacity -= 1;
                self.stats.last_op.store(header.op, Relaxed);
                self.stats.last_xid.store(i64::from(header.xid), Relaxed);
                if self.handle_request(header, record, frame, &mut pending_reads, now)? {
                    // A write was submitted. All following requests are deferred.
                    capacity = capacity.min(self.request_capacity(&self.queue.lock()));
                }
            }
            Ok(())
        };
        let result = handle_frames();
        self.handle_reads(&mut pending_reads, now);
        self.adapter.stats.received.fetch_add(taken, Relaxed);
        self.stats.received.fetch_add(taken, Relaxed);
        result.map(|()| used)
    }

    /// Handles one request. Returns true if it was a submitted write.
    fn handle_request<'b>(
        self: &Arc<Self>,
        header: RequestHeader,
        record: &'b [u8],
        frame: &'b [u8],
        pending_reads: &mut Vec<PendingRead<'b>>,
        now: Instant,
    ) -> Result<bool, ProtocolError> {
        let RequestHeader { xid, op } = header;
        let known = OpCode::try_from(op).ok();
        let request = match decode_request(op, record) {
            Ok(ClientRequest::Auth(auth)) => {
                self.handle_reads(pending_reads, now);
                self.authenticate(xid, &auth);
                return Ok(true);
            }
            Ok(ClientRequest::Sasl(token)) if self.offers_sasl() => {
                self.handle_reads(pending_reads, now);
                self.continue_sasl(xid, token.unwrap_or_default());
                return Ok(true);
            }
            decoded if !self.permits(decoded.as_ref().ok()) => {
                self.handle_reads(pending_reads, now);
                self.queue.lock().defer(DeferredRequest::Ready {
                    xid,
                    zxid: 0,
                    code: ErrorCode::NoAuth,
                });
                self.advance_queue();
                return Ok(true);
            }
            Err(RequestDecodeError::Malformed(_)) if known == Some(OpCode::Auth) => return Err(ProtocolError::Auth),
            decoded
                if matches!(decoded, Err(RequestDecodeError::UnknownOp(_)))
                    // These operations are allowed only inside a multi or only between servers.
                    || matches!(known, Some(OpCode::Check | OpCode::DeleteContainer | OpCode::CreateSession)) =>
            {
                self.handle_reads(pending_reads, now);
                self.adapter.stats.malformed.fetch_add(1, Relaxed);
                self.log_client_error(format_args!("unknown operation {op}"));
                self.queue.lock().defer(DeferredRequest::Ready {
                    xid,
                    zxid: -1,
                    code: ErrorCode::Unimplemented,
                });
                self.advance_queue();
                return Ok(false);
            }
            Ok(request) => request,
            Err(_) => {
                let code = ErrorCode::MarshallingError;
                self.adapter.stats.malformed.fetch_add(1, Relaxed);
                self.log_client_error(format_args!("malformed request of operation {op}"));
                if known.is_some_and(command::consumes_zxid) {
                    self.handle_reads(pending_reads, now);
                    let action = CommandAction::Reject(RejectionReason::Malformed);
                    self.submit(xid, action, ReplyKind::Code(code), frame.len(), now);
                    return Ok(true);
                }
                let request = Err(code);
                pending_reads.push(PendingRead { xid, request, frame });
                return Ok(false);
            }
        };
        if let ClientRequest::Sync(path) = &request
            && self.adapter.member.has_other_members()
        {
            self.handle_reads(pending_reads, now);
            if path.as_deref() == Some(SYNC_IF_QUORUM_PATH) && !self.adapter.member.has_quorum() {
                let code = ErrorCode::OperationTimeout;
                self.queue.lock().defer(DeferredRequest::Ready { xid, zxid: 0, code });
                self.advance_queue();
                return Ok(true);
            }
            let reply_kind = ReplyKind::Sync(path.as_deref().map(Box::from));
            let tag = self.defer_write(xid, reply_kind, now);
            self.adapter.member.synchronize(self.clone(), tag);
            return Ok(true);
        }
        if let ClientRequest::Reconfig(reconfig) = &request
            && self.adapter.config.reconfig
        {
            self.handle_reads(pending_reads, now);
            self.reconfigure(xid, reconfig, now);
            return Ok(true);
        }
        if matches!(request, ClientRequest::CloseSession) && self.has_unwritten_session() {
            self.handle_reads(pending_reads, now);
            self.close_unwritten_session(xid);
            return Ok(false);
        }
        let write = match (&request, self.session.get()) {
            (ClientRequest::CloseSession, Some(session)) => {
                Some((CommandAction::Revoke(session.lease), ReplyKind::Close))
            }
            _ => command::to_action(&request, self.adapter.config.dubbo_directories),
        };
        let is_write = write.is_some();
        match write {
            Some((action, reply_kind)) => {
                self.handle_reads(pending_reads, now);
                self.submit(xid, action, reply_kind, frame.len(), now);
            }
            None => {
                let request = Ok(request);
                pending_reads.push(PendingRead { xid, request, frame });
            }
        }
        Ok(is_write)
    }

    /// Whether the session has no entry in the log, because there is no quorum.
    fn has_unwritten_session(&self) -> bool {
        let session = self.session.get();
        session.is_some_and(|session| session.deadline.unwritten_secret().is_some())
            && !self.adapter.member.has_quorum()
    }

    /// Closes the session without waiting for a quorum. It owns nothing, and expires after it was written.
    fn close_unwritten_session(&self, xid: i32) {
        let zxid = self.adapter.member.read(|state| state.zxid().0);
        let mut queue = self.queue.lock();
        queue.defer(DeferredRequest::Ready {
            xid,
            zxid,
            code: ErrorCode::Ok,
        });
        queue.close_when_drained = true;
        drop(queue);
        self.advance_queue();
    }

    /// Answers reads immediately, or defers them: behind earlier writes, or until the client has read its
    /// queued replies.
    fn handle_reads(&self, pending_reads: &mut Vec<PendingRead<'_>>, now: Instant) {
        if pending_reads.is_empty() {
            return;
        }
        self.adapter.member.read(|state| {
            let mut queue = self.queue.lock();
            let identities = queue.identities.clone();
            let mut answered = 0;
            for read in pending_reads.drain(..) {
                if queue.close_state != CloseState::Open {
                    break;
                }
                if queue.deferred.is_empty() && !queue.is_backlogged() {
                    self.respond(
                        state,
                        &mut queue,
                        read.xid,
                        read.request.as_ref().map_err(|code| *code),
                        &identities,
                    );
                    answered += 1;
                } else {
                    // No pending write will advance the queue, so the connection task has to.
                    queue.needs_advance |= queue.is_backlogged();
                    queue.defer(DeferredRequest::Read {
                        frame: read.frame.into(),
                        identities: identities.clone(),
                        since: now,
                    });
                }
            }
            drop(queue);
            if answered > 0 {
                self.record_latency(now.elapsed(), answered);
            }
        });
    }

    /// Submits a write of the session, or the request for a session.
    fn submit(self: &Arc<Self>, xid: i32, action: CommandAction, reply_kind: ReplyKind, bytes: usize, now: Instant) {
        let tag = self.defer_write(xid, reply_kind, now);
        let mut command = Command {
            issuer: self.session.get().map(|session| session.lease),
            identities: self.queue.lock().identities.clone(),
            received_at: None,
            payer: None,
            action,
        };
        acls::clear_foreign_groups(&mut command.action, |path| {
            self.permissions.caller().may_write(PUBLIC_NAMESPACE, path)
        });
        if acls::creates_protected_node(&mut command.action)
            && let Some(before) = acls::keep_shared_nodes_open(&self.permissions.caller(), &mut command.action)
        {
            self.adapter.member.submit_and_forget(before);
        }
        if let Some(limit) = limits::reject_oversized_lists(&mut command.action, &command.identities) {
            self.log_client_error(format_args!("write rejected: {limit}"));
        }
        self.omit_unneeded_digests(&mut command);
        command.action = acls::audited(command.action);
        self.adapter.member.submit(command, bytes, self.clone(), tag);
    }

    /// A digest identity is an unsalted SHA-1 of `user:password`. For the password of an account, it enters the log only
    /// if an ACL needs it.
    fn omit_unneeded_digests(&self, command: &mut Command) {
        let has_scheme = |scheme: &str| command.identities.iter().any(|identity| *identity.scheme == *scheme);
        if !has_scheme("digest") || !has_scheme(USER_SCHEME) || self.uses_acls.load(Relaxed) {
            return;
        }
        if self
            .adapter
            .member
            .read(|state| acls::depends_on_acls(state, &mut command.action))
        {
            self.uses_acls.store(true, Relaxed);
            return;
        }
        let others = command
            .identities
            .iter()
            .filter(|identity| &*identity.scheme != "digest");
        command.identities = others.cloned().collect();
    }

    /// Keeps a place in the queue for the reply, and returns its tag.
    pub(crate) fn defer_write(&self, xid: i32, reply_kind: ReplyKind, since: Instant) -> u64 {
        self.queue.lock().defer(DeferredRequest::Write {
            xid,
            reply_kind,
            since,
            result: None,
        })
    }

    pub(crate) fn log_client_error(&self, what: std::fmt::Arguments<'_>) {
        self.adapter.log_client_error(self.peer, what);
    }

    /// Answers the deferred requests that are ready.
    pub(crate) fn advance_queue(&self) {
        self.adapter
            .member
            .read(|state| self.process_queue(state, &mut self.queue.lock()));
    }
}
