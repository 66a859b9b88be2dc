//! Transactions: several operations in one request and several results in one reply, each with a small
//! header.

use std::borrow::Cow;

use bytes::BytesMut;

use super::op::OpCode;
use super::record::{NullableBytes, Record, RecordReader, WireError, put_buffer, put_string, put_strings, record};
use super::request::{
    CreateRequest, PathAndVersion, PathAndWatch, RequestDecodeError, RequestRecord, SetDataRequest, operation_records,
};
use super::stat::Stat;

record! {
    /// Precedes each operation and each result. `done` marks the end of the list.
    struct MultiHeader {
        pub kind: i32,
        pub done: bool,
        pub err: i32,
    }
}

/// The type of an error result and of the end marker.
const NO_OPERATION: i32 = -1;
const END_OF_LIST: MultiHeader = MultiHeader {
    kind: NO_OPERATION,
    done: true,
    err: -1,
};

/// Whether an operation reads or writes. All operations of a multi have the same kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MultiOpKind {
    /// Changes the tree or checks a version.
    Write,
    /// Only reads.
    Read,
}

operation_records! {
    /// One operation of a multi (writes and checks) or multiRead (reads).
    pub enum MultiOp<'a> {
        /// Create a node; the result is its path.
        Create(CreateRequest<'a>),
        /// Create a node; the result is its path and stat.
        Create2(CreateRequest<'a>),
        /// Create a container.
        CreateContainer(CreateRequest<'a>),
        /// Create a node with a time to live.
        CreateTtl(CreateRequest<'a>),
        /// Delete.
        Delete(PathAndVersion<'a>),
        /// Write data.
        SetData(SetDataRequest<'a>),
        /// Compare a version.
        Check(PathAndVersion<'a>),
        /// Read data.
        GetData(PathAndWatch<'a>),
        /// List children.
        GetChildren(PathAndWatch<'a>),
    }
}

impl MultiOp<'_> {
    /// Whether the operation reads or writes.
    pub fn kind(&self) -> MultiOpKind {
        match self {
            MultiOp::GetData(_) | MultiOp::GetChildren(_) => MultiOpKind::Read,
            _ => MultiOpKind::Write,
        }
    }

    /// The path. As in any request, it may be null.
    pub fn path(&self) -> Option<&str> {
        match self {
            MultiOp::Create(create)
            | MultiOp::Create2(create)
            | MultiOp::CreateContainer(create)
            | MultiOp::CreateTtl(create) => create.path.as_deref(),
            MultiOp::Delete(request) | MultiOp::Check(request) => request.path.as_deref(),
            MultiOp::SetData(request) => request.path.as_deref(),
            MultiOp::GetData(request) | MultiOp::GetChildren(request) => request.path.as_deref(),
        }
    }
}

/// The operations of a multi or multiRead.
///
/// An operation that is not allowed in a multi, or a mix of reads and writes, has no result for each
/// operation, so it is an error. Writes in a multiRead, reads in a multi and null paths are returned as
/// they are, because ZooKeeper reports other errors for them.
impl<'a> RequestRecord<'a> for Vec<MultiOp<'a>> {
    fn read_record(_: OpCode, reader: &mut RecordReader<'a>) -> Result<Self, RequestDecodeError> {
        let mut ops: Vec<MultiOp<'a>> = Vec::new();
        loop {
            let header = reader.read::<MultiHeader>()?;
            if header.done {
                return Ok(ops);
            }
            let op = OpCode::try_from(header.kind).map_err(|_| RequestDecodeError::ForeignOp(header.kind))?;
            let op = MultiOp::read_record(op, reader)?;
            if ops.first().is_some_and(|first| first.kind() != op.kind()) {
                return Err(RequestDecodeError::MixedOps);
            }
            ops.push(op);
        }
    }

    fn write_record(&self, out: &mut BytesMut) {
        for op in self {
            MultiHeader {
                kind: op.op().as_i32(),
                done: false,
                err: -1,
            }
            .write(out);
            op.write_record(out);
        }
        END_OF_LIST.write(out);
    }
}

// ------------------------------------------------------------------------------------------------

/// One result of a multi or multiRead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MultiResult<'a> {
    /// A node was created.
    Create {
        /// Its path, including the sequence number of a sequential node.
        path: Cow<'a, str>,
    },
    /// A node was created by create2, createContainer or createTTL.
    Create2 {
        /// Its path.
        path: Cow<'a, str>,
        /// Its stat.
        stat: Stat,
    },
    /// The node was deleted.
    Delete,
    /// The data was written.
    SetData(Stat),
    /// The version matches.
    Check,
    /// The data was read.
    GetData {
        /// The data, or null.
        data: NullableBytes<'a>,
        /// The stat.
        stat: Stat,
    },
    /// The names of the children.
    GetChildren(Vec<Cow<'a, str>>),
    /// The error code of a failed operation. If another operation of the multi failed, 0 for the
    /// operations before that one, and another code for those after it.
    Error(i32),
}

impl<'a> MultiResult<'a> {
    fn kind(&self) -> i32 {
        match self {
            MultiResult::Create { .. } => OpCode::Create.as_i32(),
            MultiResult::Create2 { .. } => OpCode::Create2.as_i32(),
            MultiResult::Delete => OpCode::Delete.as_i32(),
            MultiResult::SetData(_) => OpCode::SetData.as_i32(),
            MultiResult::Check => OpCode::Check.as_i32(),
            MultiResult::GetData { .. } => OpCode::GetData.as_i32(),
            MultiResult::GetChildren(_) => OpCode::GetChildren.as_i32(),
            MultiResult::Error(_) => NO_OPERATION,
        }
    }

    fn read(kind: i32, reader: &mut RecordReader<'a>) -> Result<Self, WireError> {
        if kind == NO_OPERATION {
            return Ok(MultiResult::Error(reader.read()?));
        }
        Ok(match OpCode::try_from(kind) {
            Ok(OpCode::Create) => MultiResult::Create { path: reader.text()? },
            Ok(OpCode::Create2) => MultiResult::Create2 {
                path: reader.text()?,
                stat: reader.read()?,
            },
            Ok(OpCode::Delete) => MultiResult::Delete,
            Ok(OpCode::SetData) => MultiResult::SetData(reader.read()?),
            Ok(OpCode::Check) => MultiResult::Check,
            Ok(OpCode::GetData) => MultiResult::GetData {
                data: reader.read()?,
                stat: reader.read()?,
            },
            Ok(OpCode::GetChildren) => MultiResult::GetChildren(reader.list()?),
            _ => return Err(WireError::Value(kind)),
        })
    }
}

/// Appends one result with its header.
pub fn put_result(out: &mut BytesMut, result: &MultiResult<'_>) {
    let err = if let MultiResult::Error(err) = result { *err } else { 0 };
    MultiHeader {
        kind: result.kind(),
        done: false,
        err,
    }
    .write(out);
    match result {
        MultiResult::Create { path } => put_string(out, path),
        MultiResult::Create2 { path, stat } => {
            put_string(out, path);
            stat.write(out);
        }
        MultiResult::Delete | MultiResult::Check => {}
        MultiResult::SetData(stat) => stat.write(out),
        MultiResult::GetData { data, stat } => {
            put_buffer(out, *data);
            stat.write(out);
        }
        MultiResult::GetChildren(names) => put_strings(out, names.iter().map(|name| name.as_bytes())),
        MultiResult::Error(err) => err.write(out),
    }
}

/// Appends the end marker after the last result.
pub fn put_end_of_results(out: &mut BytesMut) {
    END_OF_LIST.write(out);
}

/// Reads the results of a multi or multiRead.
pub(crate) fn read_results<'a>(reader: &mut RecordReader<'a>) -> Result<Vec<MultiResult<'a>>, WireError> {
    let mut results = Vec::new();
    loop {
        let header = reader.read::<MultiHeader>()?;
        if header.done {
            return Ok(results);
        }
        results.push(MultiResult::read(header.kind, reader)?);
    }
}
