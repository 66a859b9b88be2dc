//! What the handles of a connection share with its task: the bytes to send, the requests that wait for a reply,
//! and the watches. Does no I/O. A server answers in the order of the requests, so they form a queue.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use orana_wire::zookeeper::header::{NOTIFICATION_XID, PING_XID};
use orana_wire::zookeeper::record::RecordReader;
use orana_wire::zookeeper::request::CheckWatchesRequest;
use orana_wire::zookeeper::{ClientRequest, ErrorCode, OpCode, ReplyHeader, ServerReply, WatchedEvent, WireError};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot, watch};

use crate::error::{ConnectionError, ReplyError};
use crate::handshake::ResumableSession;
use crate::watches::{ConnectionWatches, EventSink, WatchId, WatchScope};

/// In a request to remove watches: all kinds. Servers before 3.9 have no number for persistent watches alone.
const ANY_WATCH: i32 = 3;

/// The reply to a request, not decoded yet.
#[derive(Debug)]
pub struct RawReply {
    op: OpCode,
    code: i32,
    body: Bytes,
}

/// The shared part of a connection.
pub(crate) struct SharedConnection {
    state: Mutex<ConnectionState>,
    /// Wakes the writer.
    pub(crate) has_output: Notify,
    /// Why the connection has ended.
    end_reason: watch::Sender<Option<ConnectionError>>,
}

struct ConnectionState {
    has_ended: bool,
    last_xid: i32,
    session: ResumableSession,
    output: BytesMut,
    /// Each entry has a caller that waits, or a watch that was set before. That limits the queue. A server that
    /// stops answering ends the connection.
    unanswered: VecDeque<SentRequest>,
    watches: ConnectionWatches,
}

struct SentRequest {
    xid: i32,
    op: OpCode,
    /// The watch that the request sets.
    watch: Option<WatchId>,
    reply: oneshot::Sender<RawReply>,
}

impl RawReply {
    /// Decodes the reply.
    ///
    /// # Errors
    /// The error of the server, or [`ReplyError::InvalidReply`]. A failed multi is no error here, if it has a
    /// result for each operation.
    pub fn result(&self) -> Result<ServerReply<'_>, ReplyError> {
        let has_results = self.op == OpCode::Multi && !self.body.is_empty();
        if self.code != 0 && !has_results {
            return Err(ReplyError::from_code(self.code));
        }
        ServerReply::decode(self.op, &self.body).map_err(|_| ReplyError::InvalidReply)
    }

    /// Whether the server has set the watch that the request asked for.
    fn sets_watch(&self) -> bool {
        self.code == 0 || (self.op == OpCode::Exists && self.code == ErrorCode::NoNode.as_i32())
    }
}

impl SharedConnection {
    pub(crate) fn new(session: ResumableSession) -> SharedConnection {
        SharedConnection {
            state: Mutex::new(ConnectionState {
                has_ended: false,
                last_xid: 0,
                session,
                output: BytesMut::new(),
                unanswered: VecDeque::new(),
                watches: ConnectionWatches::default(),
            }),
            has_output: Notify::new(),
            end_reason: watch::Sender::new(None),
        }
    }

    /// Queues a request. The channel closes without a reply if the connection ends.
    pub(crate) fn send(&self, request: &ClientRequest<'_>) -> oneshot::Receiver<RawReply> {
        let reply = self.state.lock().push(request, None);
        self.has_output.notify_one();
        reply
    }

    /// Queues a request that sets a watch on `path`.
    pub(crate) fn send_with_watch(
        &self,
        request: &ClientRequest<'_>,
        path: &str,
        scope: WatchScope,
        sink: EventSink,
    ) -> (WatchId, oneshot::Receiver<RawReply>) {
        let mut state = self.state.lock();
        let id = state.watches.insert(path, scope, sink);
        let reply = state.push(request, Some(id.clone()));
        if state.has_ended {
            state.watches.remove(&id);
        }
        self.has_output.notify_one();
        (id, reply)
    }

    /// Passes all later events to `sink`.
    pub(crate) fn observe(&self, sink: EventSink) {
        let mut state = self.state.lock();
        if !state.has_ended {
            state.watches.observer = Some(sink);
        }
    }

    /// Removes a watch. The server learns of it if no other watch needs the path.
    pub(crate) fn remove_watch(&self, id: &WatchId) {
        let mut state = self.state.lock();
        if state.watches.remove(id) && !state.watches.is_watched(&id.path) && state.session.can_remove_watches {
            let request = ClientRequest::RemoveWatches(CheckWatchesRequest {
                path: Some((*id.path).into()),
                kind: ANY_WATCH,
            });
            drop(state.push(&request, None));
            self.has_output.notify_one();
        }
    }

    pub(crate) fn ping(&self) {
        ClientRequest::Ping.encode(PING_XID, &mut self.state.lock().output);
    }

    pub(crate) fn take_output(&self) -> BytesMut {
        std::mem::take(&mut self.state.lock().output)
    }

    /// Passes a frame to its request or its watches.
    ///
    /// # Errors
    /// The frame is invalid, or announces the end of the connection.
    pub(crate) fn receive(&self, frame: &Bytes) -> Result<(), ConnectionError> {
        let invalid = |error: WireError| ConnectionError::InvalidFrame(error.to_string().into());
        let mut reader = RecordReader::new(frame);
        let header: ReplyHeader = reader.read().map_err(invalid)?;
        if let Some(reason) = ConnectionError::from_code(header.err) {
            return Err(reason);
        }
        match header.xid {
            PING_XID => Ok(()),
            NOTIFICATION_XID => {
                let event: WatchedEvent<'_> = reader.read().map_err(invalid)?;
                self.state.lock().watches.dispatch(event.kind, &event.path);
                Ok(())
            }
            _ => self.state.lock().respond(header, frame.slice_ref(reader.rest())),
        }
    }

    /// Ends all requests and watches. The first reason counts.
    pub(crate) fn end(&self, reason: ConnectionError) {
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.has_ended, true) {
            return;
        }
        self.end_reason.send_replace(Some(reason));
        state.output = BytesMut::new();
        state.unanswered = VecDeque::new();
        state.watches.clear();
    }

    pub(crate) async fn ended(&self) -> ConnectionError {
        let mut receiver = self.end_reason.subscribe();
        let reason = receiver.wait_for(Option::is_some).await;
        let reason = reason.ok().and_then(|reason| reason.clone());
        reason.unwrap_or(ConnectionError::Dropped)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.state.lock().has_ended
    }

    pub(crate) fn session(&self) -> ResumableSession {
        self.state.lock().session
    }
}

impl ConnectionState {
    fn push(&mut self, request: &ClientRequest<'_>, watch: Option<WatchId>) -> oneshot::Receiver<RawReply> {
        let (reply, receiver) = oneshot::channel();
        if self.has_ended {
            return receiver;
        }
        // Negative numbers have special meanings.
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        request.encode(self.last_xid, &mut self.output);
        self.unanswered.push_back(SentRequest {
            xid: self.last_xid,
            op: request.op(),
            watch,
            reply,
        });
        receiver
    }

    fn respond(&mut self, header: ReplyHeader, body: Bytes) -> Result<(), ConnectionError> {
        let Some(request) = self.unanswered.pop_front_if(|request| request.xid == header.xid) else {
            let reason = format!("request {} is not the next one to be answered", header.xid);
            return Err(ConnectionError::InvalidFrame(reason.into()));
        };
        self.session.last_zxid = self.session.last_zxid.max(header.zxid);
        if request.op == OpCode::RemoveWatches && header.err == ErrorCode::Unimplemented.as_i32() {
            self.session.can_remove_watches = false;
        }
        let reply = RawReply {
            op: request.op,
            code: header.err,
            body,
        };
        if let Some(id) = &request.watch {
            if reply.sets_watch() {
                self.watches.arm(id);
            } else {
                self.watches.remove(id);
            }
        }
        // The caller may have stopped waiting.
        let _ = request.reply.send(reply);
        Ok(())
    }
}
