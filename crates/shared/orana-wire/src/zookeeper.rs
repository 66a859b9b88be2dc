//! The ZooKeeper client protocol, version 0: frames, records, requests, replies and watch events.
//!
//! The modules in the order in which a connection uses them: [`frame`] splits the stream, [`connect`]
//! opens a session, [`header`] and [`request`] describe what the client sends, [`response`] and
//! [`event`] what the server sends. [`record`] is the encoding of all messages. The semantics of the
//! operations are in the server.

pub mod acl;
pub mod code;
mod code_table;
pub mod connect;
#[cfg(feature = "zookeeper-data")]
pub mod data;
pub mod event;
pub mod frame;
pub mod header;
pub mod multi;
pub mod op;
pub mod record;
pub mod reply;
pub mod request;
pub mod response;
pub mod stat;

pub use acl::{Acl, AuthIdentity};
pub use code::ErrorCode;
pub use connect::{ConnectRequest, ConnectResponse};
pub use event::{EventKind, WatchedEvent};
pub use header::{ReplyHeader, RequestHeader};
pub use multi::{MultiOp, MultiResult};
pub use op::OpCode;
pub use record::{NullableString, WireError};
pub use reply::ServerReply;
pub use request::{ClientRequest, RequestDecodeError, decode_request};
pub use stat::Stat;
