//! The steps of a test script. They are plain values, so that a script can be repeated, reduced and
//! printed.

use std::fmt;

use bytes::BytesMut;
use orana_wire::zookeeper::{ClientRequest, OpCode, request::SetWatchesRequest};

use super::random_values::LARGE_DATA;

/// Placeholder for the node of the episode at the start of a path. The real path has the same length.
pub const ROOT: &str = "/episode";

/// Number of connections that a script may have at once.
pub const SLOTS: usize = 4;

/// One step. The next step starts when every connection has received all effects of this one.
#[derive(Debug, Clone, PartialEq)]
pub enum ScriptStep {
    /// Opens a connection in a slot and closes the previous one.
    Connect {
        /// The slot.
        random_slot: usize,
        /// New or existing session.
        how: SessionStart,
    },
    /// Sends requests in one write and waits for all replies.
    Send {
        /// The slot.
        slot: usize,
        /// The requests.
        asks: Vec<ScriptRequest>,
    },
    /// Closes the connection without closing the session.
    Disconnect {
        /// The slot.
        slot: usize,
    },
    /// Closes the connection and waits until the session has expired.
    Expire {
        /// The slot.
        slot: usize,
    },
}

/// How a connection is opened. The script numbers its sessions, because their ids differ between
/// servers.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum SessionStart {
    /// A new session.
    New {
        /// Its number in the script.
        session: usize,
        /// The requested timeout.
        timeout_ms: i32,
        /// The `readOnly` byte, or `None` to omit it.
        read_only: Option<bool>,
    },
    /// An existing session.
    Resume {
        /// Its number in the script.
        session: usize,
        /// Whether the password is right.
        password: bool,
        /// Whether the client claims to have seen a later transaction than the server.
        ahead: bool,
        /// The requested timeout.
        timeout_ms: i32,
    },
}

/// One request, valid or not.
#[derive(Debug, Clone, PartialEq)]
pub struct ScriptRequest {
    /// Its number.
    pub xid: i32,
    /// Its content.
    pub form: RequestForm,
}

/// The content of a request.
#[derive(Debug, Clone, PartialEq)]
pub enum RequestForm {
    /// A valid request.
    Valid(ClientRequest<'static>),
    /// A request without its last bytes.
    Truncated(ClientRequest<'static>, usize),
    /// A request with extra bytes at its end.
    TrailingBytes(ClientRequest<'static>),
    /// An unknown operation, or one that clients must not send.
    UnknownOperation(i32, &'static [u8]),
    /// Bytes that are not a request.
    Malformed(&'static [u8]),
}

impl ScriptStep {
    /// The slot of the step.
    pub fn slot(&self) -> usize {
        match self {
            ScriptStep::Connect { random_slot: slot, .. }
            | ScriptStep::Send { slot, .. }
            | ScriptStep::Disconnect { slot }
            | ScriptStep::Expire { slot } => *slot,
        }
    }

    /// Whether a session ends. That removes several nodes in an undefined order.
    pub fn closes_session(&self) -> bool {
        match self {
            ScriptStep::Expire { .. } => true,
            ScriptStep::Send { asks, .. } => asks.iter().any(|ask| ask.op() == Some(OpCode::CloseSession)),
            ScriptStep::Connect { .. } | ScriptStep::Disconnect { .. } => false,
        }
    }
}

impl ScriptRequest {
    /// A valid request with a number.
    pub fn whole(xid: i32, request: ClientRequest<'static>) -> ScriptRequest {
        ScriptRequest {
            xid,
            form: RequestForm::Valid(request),
        }
    }

    /// The request, if the content is one, complete or not.
    pub fn request(&self) -> Option<&ClientRequest<'static>> {
        match &self.form {
            RequestForm::Valid(request) | RequestForm::Truncated(request, _) | RequestForm::TrailingBytes(request) => {
                Some(request)
            }
            RequestForm::UnknownOperation(..) | RequestForm::Malformed(_) => None,
        }
    }

    /// The operation, if there is one.
    pub fn op(&self) -> Option<OpCode> {
        self.request().map(ClientRequest::op)
    }

    /// The name of the operation in the coverage.
    pub fn label(&self) -> &'static str {
        self.op().map_or("unknown", OpCode::name)
    }

    /// Whether the server closes the connection after the request, whatever it replies.
    pub fn closes_connection(&self) -> bool {
        match &self.form {
            RequestForm::UnknownOperation(..) | RequestForm::Malformed(_) => true,
            _ => self.op() == Some(OpCode::CloseSession),
        }
    }

    /// Appends the encoded request. The zxid in a `setWatches` counts backwards from `newest`: -1 is
    /// the newest transaction, -3 is two before it, and 0 stays 0.
    pub fn encode(&self, newest: i64, out: &mut BytesMut) {
        let start = out.len();
        let since = |relative: i64| if relative == 0 { 0 } else { newest + 1 + relative };
        match &self.form {
            RequestForm::Valid(ClientRequest::SetWatches(watches)) => {
                let relative_zxid = since(watches.relative_zxid);
                ClientRequest::SetWatches(SetWatchesRequest {
                    relative_zxid,
                    ..watches.clone()
                })
                .encode(self.xid, out);
            }
            RequestForm::Valid(ClientRequest::SetWatches2(watches)) => {
                let mut watches = watches.clone();
                watches.one_shot.relative_zxid = since(watches.one_shot.relative_zxid);
                ClientRequest::SetWatches2(watches).encode(self.xid, out);
            }
            RequestForm::Valid(request) => request.encode(self.xid, out),
            RequestForm::Truncated(request, missing) => {
                request.encode(self.xid, out);
                let record = out.len() - start - 12;
                out.truncate(out.len() - (*missing).min(record));
            }
            RequestForm::TrailingBytes(request) => {
                request.encode(self.xid, out);
                out.extend_from_slice(b"bytes after the record");
            }
            RequestForm::UnknownOperation(op, body) => {
                out.extend_from_slice(&[0; 4]);
                out.extend_from_slice(&self.xid.to_be_bytes());
                out.extend_from_slice(&op.to_be_bytes());
                out.extend_from_slice(body);
            }
            RequestForm::Malformed(bytes) => {
                out.extend_from_slice(bytes);
                return;
            }
        }
        let length = u32::try_from(out.len() - start - 4).unwrap_or(u32::MAX);
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }
}

impl fmt::Display for ScriptStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ScriptStep::Connect { random_slot: slot, how } => write!(out, "[{slot}] open {how:?}"),
            ScriptStep::Disconnect { slot } => write!(out, "[{slot}] hang up"),
            ScriptStep::Expire { slot } => write!(out, "[{slot}] expire"),
            ScriptStep::Send { slot, asks } => {
                let together = if asks.len() > 1 { "burst " } else { "" };
                for ask in asks {
                    let what = format!("{:?}", ask.form).replace(&format!("{LARGE_DATA:?}"), "large data");
                    writeln!(out, "[{slot}] {together}#{} {what}", ask.xid)?;
                }
                Ok(())
            }
        }
    }
}
