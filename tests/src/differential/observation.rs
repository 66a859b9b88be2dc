//! What a connection observes, without the values in which two correct servers may differ.

use std::collections::BTreeMap;

use orana_wire::zookeeper::{ClientRequest, ErrorCode, EventKind, MultiOp, MultiResult, OpCode, ServerReply, Stat};

use super::script::ScriptRequest;

/// One observation on a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Observation {
    /// The server accepted the session.
    Connected {
        /// The granted timeout.
        timeout_ms: i32,
        /// The `readOnly` byte.
        read_only: Option<bool>,
        /// The number of the session in the script.
        session: Option<usize>,
    },
    /// The server rejected the session with a reply of zeros.
    Rejected,
    /// A reply to a request.
    Reply {
        /// The operation.
        op: &'static str,
        /// The number of the request in the reply.
        xid: i32,
        /// The transaction in the reply, relative to the first one of the episode.
        zxid: String,
        /// The error.
        code: String,
        /// The rest of the reply.
        body: String,
        /// The parts of a multi: operation and error.
        parts: Vec<(&'static str, String)>,
    },
    /// A watch event.
    Event {
        /// The kind of event.
        kind: EventKind,
        /// The path.
        path: String,
    },
    /// The server closed the connection.
    Closed,
    /// The server did not reply in time.
    Silent,
    /// The server violated the protocol.
    Broken(String),
}

/// Replaces ids and absolute numbers in replies.
#[derive(Debug, Clone)]
pub struct ReplyNormalizer {
    /// The transaction that started the episode.
    pub base: i64,
    /// The numbers of sessions in the script.
    pub sessions: BTreeMap<i64, usize>,
}

/// The name of an error, or its number if it has no name.
pub fn code_name(err: i32) -> String {
    ErrorCode::from_i32(err).map_or_else(|| err.to_string(), |code| code.name().to_owned())
}

impl ReplyNormalizer {
    /// A transaction as a distance from the start of the episode.
    pub fn zxid(&self, zxid: i64) -> String {
        match zxid {
            0 | -1 => zxid.to_string(),
            _ if zxid < self.base => "before".to_owned(),
            _ => format!("+{}", zxid - self.base),
        }
    }

    fn owner(&self, id: i64) -> String {
        match (id, self.sessions.get(&id)) {
            (0, _) => "no owner".to_owned(),
            (_, Some(session)) => format!("session {session}"),
            (_, None) => "another session".to_owned(),
        }
    }

    /// A stat without ids and times. The relation between the times is checked.
    pub fn stat(&self, stat: &Stat) -> String {
        let times_fit = match (stat.czxid, stat.mzxid) {
            (0, 0) => (stat.ctime, stat.mtime) == (0, 0),
            (created, written) if created == written => stat.ctime > 0 && stat.ctime == stat.mtime,
            _ => stat.mtime >= stat.ctime,
        };
        let times = if times_fit {
            String::new()
        } else {
            format!(" TIMES {} {}", stat.ctime, stat.mtime)
        };
        format!(
            "{{c{} m{} p{} v{} cv{} av{} of {} len{} kids{}{times}}}",
            self.zxid(stat.czxid),
            self.zxid(stat.mzxid),
            self.zxid(stat.pzxid),
            stat.version,
            stat.cversion,
            stat.aversion,
            self.owner(stat.ephemeral_owner),
            stat.data_length,
            stat.num_children,
        )
    }

    /// The normalized reply to a request: its body and, for a multi, its parts.
    pub fn answer(&self, ask: &ScriptRequest, header: (i32, i64, i32), body: &[u8]) -> Observation {
        let (xid, zxid, err) = header;
        let (body, parts) = match (err, ask.op()) {
            (0, Some(op)) => match ServerReply::decode(op, body) {
                Ok(reply) => self.body(ask, &reply),
                Err(error) => return Observation::Broken(format!("answer to {}: {error}: {body:02x?}", ask.label())),
            },
            _ if body.is_empty() => (String::new(), Vec::new()),
            // The server replies to a truncated multi with the results up to the truncation.
            (_, Some(OpCode::Multi | OpCode::MultiRead)) => match ServerReply::decode(OpCode::Multi, body) {
                Ok(reply) => (format!("with results {:?}", self.body(ask, &reply).0), Vec::new()),
                Err(error) => (format!("with {error} {body:02x?}"), Vec::new()),
            },
            _ => (format!("{body:02x?}"), Vec::new()),
        };
        Observation::Reply {
            op: ask.label(),
            xid,
            zxid: self.zxid(zxid),
            code: code_name(err),
            body,
            parts,
        }
    }

    fn body(&self, ask: &ScriptRequest, reply: &ServerReply<'_>) -> (String, Vec<(&'static str, String)>) {
        let text = match reply {
            ServerReply::Empty => String::new(),
            ServerReply::Path(path) => format!("{path:?}"),
            ServerReply::PathStat(path, stat) => format!("{path:?} {}", self.stat(stat)),
            ServerReply::Stat(stat) => self.stat(stat),
            ServerReply::Data(data, stat) => format!("{data:02x?} {}", self.stat(stat)),
            ServerReply::Acl(acl, stat) => format!("{acl:?} {}", self.stat(stat)),
            ServerReply::Children(names) | ServerReply::Paths(names) => sorted(names),
            ServerReply::ChildrenStat(names, stat) => format!("{} {}", sorted(names), self.stat(stat)),
            ServerReply::Number(number) => number.to_string(),
            ServerReply::Identities(identities) => {
                let mut identities: Vec<String> = identities.iter().map(|one| format!("{one:?}")).collect();
                identities.sort();
                identities.join(" ")
            }
            ServerReply::Token(token) => format!("{token:02x?}"),
            ServerReply::Multi(results) => {
                let ops: &[MultiOp<'_>] = match ask.request() {
                    Some(ClientRequest::Multi(ops) | ClientRequest::MultiRead(ops)) => ops,
                    _ => &[],
                };
                let results: Vec<String> = results.iter().map(|result| self.result(result)).collect();
                let names = ops.iter().map(|op| part_name(op.op()));
                let codes = results.iter().map(|text| match text.strip_prefix("error ") {
                    Some(code) => code.to_owned(),
                    None => "OK".to_owned(),
                });
                return (results.join(" | "), names.zip(codes).collect());
            }
        };
        (text, Vec::new())
    }

    fn result(&self, result: &MultiResult<'_>) -> String {
        match result {
            MultiResult::Create { path } => format!("created {path:?}"),
            MultiResult::Create2 { path, stat } => format!("created {path:?} {}", self.stat(stat)),
            MultiResult::Delete => "deleted".to_owned(),
            MultiResult::Check => "checked".to_owned(),
            MultiResult::SetData(stat) => format!("written {}", self.stat(stat)),
            MultiResult::GetData { data, stat } => format!("{data:02x?} {}", self.stat(stat)),
            MultiResult::GetChildren(names) => sorted(names),
            MultiResult::Error(err) => format!("error {}", code_name(*err)),
        }
    }
}

/// Sorts names, because their order is undefined.
fn sorted<T: AsRef<str>>(names: &[T]) -> String {
    let mut names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    names.sort_unstable();
    format!("{names:?}")
}

fn part_name(op: OpCode) -> &'static str {
    match op {
        OpCode::Create => "multi:create",
        OpCode::Create2 => "multi:create2",
        OpCode::CreateContainer => "multi:createContainer",
        OpCode::CreateTtl => "multi:createTTL",
        OpCode::Delete => "multi:delete",
        OpCode::SetData => "multi:setData",
        OpCode::Check => "multi:check",
        OpCode::GetData => "multi:getData",
        OpCode::GetChildren => "multi:getChildren",
        _ => "multi:other",
    }
}
