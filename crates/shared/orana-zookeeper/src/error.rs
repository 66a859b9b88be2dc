//! Why a connection ends, and why a request fails.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use orana_wire::zookeeper::ErrorCode;

/// Why a connection could not be opened, or has ended. The text follows the address of the server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConnectionError {
    /// The socket or TLS has failed.
    #[error("{0}")]
    Io(orana_tls::FailureCause),
    /// The server has closed the connection. Before the first reply, this is how ZooKeeper rejects a client: it
    /// has no quorum, has too many clients, or lacks a transaction that the session has seen.
    #[error("the server closed the connection")]
    ClosedByServer,
    /// Nothing has arrived for this time.
    #[error("no response within {0:?}")]
    Unresponsive(Duration),
    /// The first bytes are those of another protocol.
    #[error("the server is not a ZooKeeper server, or it expects TLS")]
    OtherProtocol,
    /// A later frame is too long or makes no sense.
    #[error("invalid reply: {0}")]
    InvalidFrame(Arc<str>),
    /// The server does not know the session any more, or grants no new one.
    #[error("the server rejects the session")]
    SessionRejected,
    /// The server rejects the login with this index in [`ConnectionOptions::logins`](crate::ConnectionOptions).
    #[error("the server rejects the username or password")]
    LoginRejected(usize),
    /// The server serves no client without a valid login.
    #[error("the server requires a valid login")]
    LoginRequired,
    /// This process has dropped the client.
    #[error("the client is closed")]
    Dropped,
}

/// Why a request has failed. The codes on which callers decide have a variant of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplyError {
    /// The node or its parent does not exist.
    #[error("the node or its parent does not exist")]
    NoNode,
    /// The node exists already.
    #[error("the node already exists")]
    NodeExists,
    /// The node has children.
    #[error("the node has children")]
    NotEmpty,
    /// The node has another version than expected.
    #[error("the node has another version")]
    BadVersion,
    /// No login of the connection has the permission.
    #[error("not authorized")]
    NoAuth,
    /// The ACL has an unknown scheme, or needs a login that the connection lacks.
    #[error("the ACL is invalid")]
    InvalidAcl,
    /// The path or another argument is invalid.
    #[error("the path or another argument is invalid")]
    BadArguments,
    /// The server does not know the request. Apache ZooKeeper then closes the connection.
    #[error("the server does not support the request")]
    Unimplemented,
    /// Any other code of the protocol.
    #[error("the server returned {0}")]
    Other(ErrorCode),
    /// A code that the protocol does not have.
    #[error("the server responded with the unknown error code {0}")]
    UnknownCode(i32),
    /// The body of the reply does not fit the request.
    #[error("the reply of the server is invalid")]
    InvalidReply,
    /// The connection ended before the reply. The server may have executed the request.
    #[error("connection lost")]
    ConnectionLost,
}

impl From<io::Error> for ConnectionError {
    fn from(error: io::Error) -> ConnectionError {
        match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
                ConnectionError::ClosedByServer
            }
            _ => ConnectionError::Io(orana_tls::FailureCause::of(&error)),
        }
    }
}

impl ConnectionError {
    /// The end of the connection that the code in a reply announces, if it does.
    pub(crate) fn from_code(code: i32) -> Option<ConnectionError> {
        match ErrorCode::from_i32(code)? {
            ErrorCode::SessionExpired => Some(ConnectionError::SessionRejected),
            ErrorCode::AuthFailed | ErrorCode::SessionClosedRequireSaslAuth => Some(ConnectionError::LoginRequired),
            _ => None,
        }
    }
}

impl ReplyError {
    /// The error for a code of the protocol other than 0.
    pub fn from_code(code: i32) -> ReplyError {
        match ErrorCode::from_i32(code) {
            Some(ErrorCode::NoNode) => ReplyError::NoNode,
            Some(ErrorCode::NodeExists) => ReplyError::NodeExists,
            Some(ErrorCode::NotEmpty) => ReplyError::NotEmpty,
            Some(ErrorCode::BadVersion) => ReplyError::BadVersion,
            Some(ErrorCode::NoAuth) => ReplyError::NoAuth,
            Some(ErrorCode::InvalidAcl) => ReplyError::InvalidAcl,
            Some(ErrorCode::BadArguments) => ReplyError::BadArguments,
            Some(ErrorCode::Unimplemented) => ReplyError::Unimplemented,
            Some(other) => ReplyError::Other(other),
            None => ReplyError::UnknownCode(code),
        }
    }
}
