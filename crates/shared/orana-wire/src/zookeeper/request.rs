//! The record of each operation. Servers decode requests, clients encode them.
//!
//! Nothing is validated here. Paths, flags, versions and lists keep the received values, including
//! null, because the order of the server's checks decides which error a client receives.

use bytes::BytesMut;

use super::acl::Acl;
use super::frame::{finish_frame, start_frame};
use super::header::RequestHeader;
use super::multi::MultiOp;
use super::op::OpCode;
use super::record::{NullableBytes, NullableString, Record, RecordReader, WireError, record};

/// An Orana member without quorum fails a `sync` of this path at once with `OperationTimeout`, and serves the reads behind
/// it. Any other `sync` waits, because many clients read without checking its result. ZooKeeper ignores the path.
pub const SYNC_IF_QUORUM_PATH: &str = "/orana-sync-if-quorum";

/// Why a request could not be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestDecodeError {
    /// The operation code is unknown.
    #[error("unknown operation {0}")]
    UnknownOp(i32),
    /// The record is invalid.
    #[error(transparent)]
    Malformed(#[from] WireError),
    /// A multi contains an operation that is not allowed in it.
    #[error("operation {0} is not allowed in a multi")]
    ForeignOp(i32),
    /// A multi contains reads and writes.
    #[error("a multi must not contain both reads and writes")]
    MixedOps,
}

// ------------------------------------------------------------------------------------------------

/// The record of create, create2, createContainer and createTTL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreateRequest<'a> {
    /// The path; for a sequential node, the path without the sequence number.
    pub path: NullableString<'a>,
    /// The data, which may be null.
    pub data: NullableBytes<'a>,
    /// The access control list.
    pub acl: Option<Vec<Acl<'a>>>,
    /// The create mode, 0 to 6 if valid.
    pub flags: i32,
    /// Time to live in milliseconds; only in createTTL.
    pub ttl: Option<i64>,
}

record! {
    /// The record of delete and check.
    pub struct PathAndVersion<'a> {
        /// The path of the node.
        pub path: NullableString<'a>,
        /// The expected version, -1 for any.
        pub version: i32,
    }
}

record! {
    /// The record of exists, getData, getChildren and getChildren2.
    pub struct PathAndWatch<'a> {
        /// The path of the node.
        pub path: NullableString<'a>,
        /// Whether to set a watch for the next change.
        pub watch: bool,
    }
}

record! {
    /// The record of setData.
    pub struct SetDataRequest<'a> {
        /// The path of the node.
        pub path: NullableString<'a>,
        /// The new data.
        pub data: NullableBytes<'a>,
        /// The expected data version, -1 for any.
        pub version: i32,
    }
}

record! {
    /// The record of setACL.
    pub struct SetAclRequest<'a> {
        /// The path of the node.
        pub path: NullableString<'a>,
        /// The new list.
        pub acl: Option<Vec<Acl<'a>>>,
        /// The expected ACL version, -1 for any.
        pub version: i32,
    }
}

record! {
    /// The record of reconfig.
    pub struct ReconfigRequest<'a> {
        /// Members to add.
        pub joining: NullableString<'a>,
        /// Members to remove.
        pub leaving: NullableString<'a>,
        /// The complete list of members, as an alternative to `joining` and `leaving`.
        pub new_members: NullableString<'a>,
        /// The version of the configuration to change, -1 for any.
        pub current_config: i64,
    }
}

record! {
    /// The record of checkWatches and removeWatches.
    pub struct CheckWatchesRequest<'a> {
        /// The watched path.
        pub path: NullableString<'a>,
        /// 1 children, 2 data, 3 any, 4 persistent, 5 persistent recursive.
        pub kind: i32,
    }
}

record! {
    /// The record of auth.
    pub struct AuthRequest<'a> {
        /// Always 0 and ignored.
        pub kind: i32,
        /// The authentication scheme.
        pub scheme: NullableString<'a>,
        /// The credentials.
        pub auth: NullableBytes<'a>,
    }
}

record! {
    /// The record of setWatches.
    pub struct SetWatchesRequest<'a> {
        /// The last transaction that the client has seen. The server reports later changes at once.
        pub relative_zxid: i64,
        /// Watches of getData, and of exists on an existing node.
        pub data: Option<Vec<NullableString<'a>>>,
        /// Watches of exists on a missing node.
        pub exist: Option<Vec<NullableString<'a>>>,
        /// Watches of getChildren.
        pub child: Option<Vec<NullableString<'a>>>,
    }
}

record! {
    /// The record of setWatches2.
    pub struct SetWatches2Request<'a> {
        /// The one-shot watches.
        pub one_shot: SetWatchesRequest<'a>,
        /// Persistent watches on a single path.
        pub persistent: Option<Vec<NullableString<'a>>>,
        /// Persistent watches on a path and all its descendants.
        pub recursive: Option<Vec<NullableString<'a>>>,
    }
}

record! {
    /// The record of addWatch.
    pub struct AddWatchRequest<'a> {
        /// The path to watch; the node need not exist.
        pub path: NullableString<'a>,
        /// 0 persistent, 1 persistent recursive.
        pub mode: i32,
    }
}

// ------------------------------------------------------------------------------------------------

/// A type that describes an operation in a request.
pub(super) trait RequestRecord<'a>: Sized {
    /// Reads the record of `op`.
    fn read_record(op: OpCode, reader: &mut RecordReader<'a>) -> Result<Self, RequestDecodeError>;

    /// Appends the record.
    fn write_record(&self, out: &mut BytesMut);
}

impl<'a, T: Record<'a>> RequestRecord<'a> for T {
    #[inline]
    fn read_record(_: OpCode, reader: &mut RecordReader<'a>) -> Result<Self, RequestDecodeError> {
        Ok(reader.read()?)
    }

    #[inline]
    fn write_record(&self, out: &mut BytesMut) {
        self.write(out);
    }
}

impl<'a> RequestRecord<'a> for CreateRequest<'a> {
    #[inline]
    fn read_record(op: OpCode, reader: &mut RecordReader<'a>) -> Result<Self, RequestDecodeError> {
        Ok(CreateRequest {
            path: reader.read()?,
            data: reader.read()?,
            acl: reader.read()?,
            flags: reader.read()?,
            ttl: match op {
                OpCode::CreateTtl => Some(reader.read()?),
                _ => None,
            },
        })
    }

    fn write_record(&self, out: &mut BytesMut) {
        self.path.write(out);
        self.data.write(out);
        self.acl.write(out);
        self.flags.write(out);
        if let Some(ttl) = self.ttl {
            ttl.write(out);
        }
    }
}

/// Declares an enum of operations. Each variant has the name of its [`OpCode`], and the operations after the
/// semicolon have no record.
macro_rules! operation_records {
    ($(#[$enum_doc:meta])* pub enum $name:ident<$life:lifetime> {
        $($(#[$doc:meta])* $op:ident($record:ty),)*
        $(; $($(#[$empty_doc:meta])* $empty:ident,)*)?
    }) => {
        $(#[$enum_doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $name<$life> {
            $($(#[$doc])* $op($record),)*
            $($($(#[$empty_doc])* $empty,)*)?
        }

        impl $name<'_> {
            /// The operation code.
            pub fn op(&self) -> OpCode {
                match self {
                    $($name::$op(_) => OpCode::$op,)*
                    $($($name::$empty => OpCode::$empty,)*)?
                }
            }
        }

        impl<$life> RequestRecord<$life> for $name<$life> {
            #[inline]
            fn read_record(op: OpCode, reader: &mut RecordReader<$life>) -> Result<Self, RequestDecodeError> {
                Ok(match op {
                    $(OpCode::$op => $name::$op(RequestRecord::read_record(op, reader)?),)*
                    $($(OpCode::$empty => $name::$empty,)*)?
                    #[allow(unreachable_patterns, reason = "one of the enums has all operations")]
                    _ => return Err(RequestDecodeError::ForeignOp(op.as_i32())),
                })
            }

            fn write_record(&self, out: &mut BytesMut) {
                match self {
                    $($name::$op(record) => record.write_record(out),)*
                    $($($name::$empty => {})*)?
                }
            }
        }
    };
}
pub(super) use operation_records;

operation_records! {
    /// The request record of each operation, without the header.
    pub enum ClientRequest<'a> {
        /// Create a node; the reply is its path.
        Create(CreateRequest<'a>),
        /// Create a node; the reply is its path and stat.
        Create2(CreateRequest<'a>),
        /// Create a container.
        CreateContainer(CreateRequest<'a>),
        /// Create a node with a time to live.
        CreateTtl(CreateRequest<'a>),
        /// Delete a node.
        Delete(PathAndVersion<'a>),
        /// Return the stat of a node, if it exists.
        Exists(PathAndWatch<'a>),
        /// Return data and stat.
        GetData(PathAndWatch<'a>),
        /// Write data.
        SetData(SetDataRequest<'a>),
        /// Return ACL and stat.
        GetAcl(NullableString<'a>),
        /// Set the ACL.
        SetAcl(SetAclRequest<'a>),
        /// List the names of the children.
        GetChildren(PathAndWatch<'a>),
        /// List the names of the children and return the stat.
        GetChildren2(PathAndWatch<'a>),
        /// Wait until the server has applied everything that was committed before.
        Sync(NullableString<'a>),
        /// A check outside a multi. Current servers treat it as an unknown operation.
        Check(PathAndVersion<'a>),
        /// Several writes in one transaction.
        Multi(Vec<MultiOp<'a>>),
        /// Several reads.
        MultiRead(Vec<MultiOp<'a>>),
        /// Change the ensemble.
        Reconfig(ReconfigRequest<'a>),
        /// Check whether there is a watch.
        CheckWatches(CheckWatchesRequest<'a>),
        /// Remove watches.
        RemoveWatches(CheckWatchesRequest<'a>),
        /// Used only by servers.
        DeleteContainer(NullableString<'a>),
        /// Add an identity.
        Auth(AuthRequest<'a>),
        /// Restore watches after a reconnect.
        SetWatches(SetWatchesRequest<'a>),
        /// Restore watches after a reconnect, including persistent ones.
        SetWatches2(SetWatches2Request<'a>),
        /// A step of a SASL exchange.
        Sasl(NullableBytes<'a>),
        /// List the ephemeral nodes of this session whose path has this prefix.
        GetEphemerals(NullableString<'a>),
        /// Count all descendants.
        GetAllChildrenNumber(NullableString<'a>),
        /// Add a persistent watch.
        AddWatch(AddWatchRequest<'a>),
        /// Used only by servers: a session with this timeout.
        CreateSession(i32),
        ;
        /// Keep the session alive.
        Ping,
        /// List the identities of the connection.
        WhoAmI,
        /// Close the session.
        CloseSession,
    }
}

/// Decodes the record of operation `op`. Trailing bytes are ignored, as in ZooKeeper.
#[inline]
pub fn decode_request(op: i32, body: &[u8]) -> Result<ClientRequest<'_>, RequestDecodeError> {
    let op = OpCode::try_from(op).map_err(|unknown| RequestDecodeError::UnknownOp(unknown.0))?;
    ClientRequest::read_record(op, &mut RecordReader::new(body))
}

impl ClientRequest<'_> {
    /// Appends a complete frame: length, header and record.
    pub fn encode(&self, xid: i32, out: &mut BytesMut) {
        let frame = start_frame(out);
        RequestHeader {
            xid,
            op: self.op().as_i32(),
        }
        .write(out);
        self.write_record(out);
        finish_frame(out, frame);
    }
}
