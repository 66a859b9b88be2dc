//! Decodes one transaction of a log into the edits that it makes.

use std::borrow::Cow;

use super::DataError;
use super::database::NodeKind;
use crate::zookeeper::record::{NullableBytes, Record, RecordReader, record};
use crate::zookeeper::{Acl, OpCode};

/// The type of a request that has failed. It only takes a zxid.
const FAILED: i32 = -1;
/// The only way to compute a digest that a released version has.
const DIGEST_VERSION: i32 = 2;

record! {
    /// The beginning of each transaction.
    pub struct TransactionHeader {
        /// The session of the client.
        pub session: i64,
        /// The number of the request in its connection.
        pub xid: i32,
        /// The id of the transaction.
        pub zxid: i64,
        /// The time in milliseconds since 1970.
        pub time: i64,
        /// An [`OpCode`], or -1 for a request that has failed.
        pub kind: i32,
    }
}

record! {
    struct MultiPart<'a> {
        pub kind: i32,
        pub body: NullableBytes<'a>,
    }
}

record! {
    struct TreeDigest {
        pub version: i32,
        pub digest: i64,
    }
}

/// A transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction<'a> {
    /// Its client, id and time.
    pub header: TransactionHeader,
    /// Several for a `multi`, and none for a request that has failed.
    pub edits: Vec<TreeEdit<'a>>,
    /// The digest of the tree after the transaction. Since ZooKeeper 3.6.
    pub digest: Option<i64>,
}

/// A change of the database. It names results instead of differences, so it can be applied twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TreeEdit<'a> {
    /// Opens the session of the header, with this timeout in milliseconds.
    OpenSession(i32),
    /// Closes the session of the header and deletes its nodes.
    CloseSession,
    /// Creates a node.
    Create {
        /// With the sequence number, if the node has one.
        path: Cow<'a, str>,
        /// The data.
        data: NullableBytes<'a>,
        /// The access control list.
        acl: Vec<Acl<'a>>,
        /// When the node is deleted.
        kind: NodeKind,
        /// The new number of creations below the parent. Versions before 3.4 do not write it.
        created_children: Option<i32>,
    },
    /// Deletes a node.
    Delete(Cow<'a, str>),
    /// Writes the data of a node.
    SetData {
        /// The node.
        path: Cow<'a, str>,
        /// The data.
        data: NullableBytes<'a>,
        /// The new version.
        version: i32,
    },
    /// Sets the access control list of a node.
    SetAcl {
        /// The node.
        path: Cow<'a, str>,
        /// The list.
        acl: Vec<Acl<'a>>,
        /// The new version of the list.
        version: i32,
    },
}

impl<'a> Transaction<'a> {
    /// Decodes the content of a record of a log.
    ///
    /// # Errors
    /// If the bytes are no transaction of a known type.
    pub fn decode(bytes: &'a [u8]) -> Result<Transaction<'a>, DataError> {
        let mut reader = RecordReader::new(bytes);
        let header: TransactionHeader = reader.read()?;
        let edits = match OpCode::try_from(header.kind) {
            Ok(OpCode::Multi) => read_multi(&mut reader, header.session)?,
            Ok(OpCode::CloseSession) => read_closing(&mut reader),
            _ => Vec::from_iter(read_edit(&mut reader, header.kind, header.session)?),
        };
        let digest = reader.read::<TreeDigest>().ok();
        let digest = digest.filter(|digest| digest.version == DIGEST_VERSION);
        Ok(Transaction {
            header,
            edits,
            digest: digest.map(|digest| digest.digest),
        })
    }
}

fn read_multi<'a>(reader: &mut RecordReader<'a>, session: i64) -> Result<Vec<TreeEdit<'a>>, DataError> {
    let parts = reader.list::<MultiPart<'a>>()?;
    let mut edits = Vec::new();
    // The parts before a failed one are logged as if they had succeeded.
    if parts.iter().any(|part| part.kind == FAILED) {
        return Ok(edits);
    }
    for part in parts {
        let mut body = RecordReader::new(part.body.unwrap_or_default());
        edits.extend(read_edit(&mut body, part.kind, session)?);
    }
    Ok(edits)
}

/// Since 3.6, the paths of the session's nodes follow. They can be disabled, and so can the digest after them.
fn read_closing<'a>(reader: &mut RecordReader<'a>) -> Vec<TreeEdit<'a>> {
    let mut edits = Vec::new();
    let mut after_paths = reader.clone();
    if let Ok(paths) = after_paths.list::<Cow<'a, str>>()
        && [0, TreeDigest::MIN_LEN].contains(&after_paths.rest().len())
    {
        edits.extend(paths.into_iter().map(TreeEdit::Delete));
        *reader = after_paths;
    }
    edits.push(TreeEdit::CloseSession);
    edits
}

/// `None` for a transaction that changes nothing.
fn read_edit<'a>(reader: &mut RecordReader<'a>, kind: i32, session: i64) -> Result<Option<TreeEdit<'a>>, DataError> {
    if kind == FAILED {
        let _error: i32 = reader.read()?;
        return Ok(None);
    }
    let edit = match OpCode::try_from(kind) {
        Ok(OpCode::CreateSession) => TreeEdit::OpenSession(reader.read()?),
        Ok(op @ (OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl)) => {
            read_creation(reader, op, session)?
        }
        Ok(OpCode::Delete | OpCode::DeleteContainer) => TreeEdit::Delete(reader.text()?),
        Ok(OpCode::SetData | OpCode::Reconfig) => TreeEdit::SetData {
            path: reader.text()?,
            data: reader.read()?,
            version: reader.read()?,
        },
        Ok(OpCode::SetAcl) => TreeEdit::SetAcl {
            path: reader.text()?,
            acl: reader.read::<Option<Vec<Acl<'a>>>>()?.unwrap_or_default(),
            version: reader.read()?,
        },
        Ok(OpCode::Check) => {
            let _path = reader.text()?;
            let _version: i32 = reader.read()?;
            return Ok(None);
        }
        _ => return Err(DataError::UnknownTransaction(kind)),
    };
    Ok(Some(edit))
}

fn read_creation<'a>(reader: &mut RecordReader<'a>, op: OpCode, session: i64) -> Result<TreeEdit<'a>, DataError> {
    let path = reader.text()?;
    let data = reader.read()?;
    let acl = reader.read::<Option<Vec<Acl<'a>>>>()?.unwrap_or_default();
    let is_ephemeral = matches!(op, OpCode::Create | OpCode::Create2) && reader.read::<bool>()?;
    let created_children = reader.read::<i32>().ok().filter(|count| *count != -1);
    let kind = match op {
        OpCode::CreateContainer => NodeKind::Container,
        OpCode::CreateTtl => NodeKind::Ttl(reader.read::<i64>()? as u64),
        _ if is_ephemeral => NodeKind::Ephemeral(session),
        _ => NodeKind::Persistent,
    };
    Ok(TreeEdit::Create {
        path,
        data,
        acl,
        kind,
        created_children,
    })
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;

    const DIGEST: &[u8] = b"\0\0\0\x02\0\0\0\0\0\0\0\x09";
    const ONE_PATH: &[u8] = b"\0\0\0\x01\0\0\0\x02/a";

    fn encode(kind: i32, parts: &[&[u8]]) -> BytesMut {
        let mut bytes = BytesMut::new();
        let header = TransactionHeader {
            session: 1,
            xid: 2,
            zxid: 3,
            time: 4,
            kind,
        };
        header.write(&mut bytes);
        bytes.extend_from_slice(&parts.concat());
        bytes
    }

    #[test]
    fn the_end_of_a_session_is_read_with_and_without_paths_and_digest() {
        let cases = [
            (vec![], 1, None),
            (vec![DIGEST], 1, Some(9)),
            (vec![ONE_PATH], 2, None),
            (vec![ONE_PATH, DIGEST], 2, Some(9)),
        ];
        for (parts, edits, digest) in cases {
            let bytes = encode(-11, &parts);
            let transaction = Transaction::decode(&bytes).unwrap();
            assert_eq!((transaction.edits.len(), transaction.digest), (edits, digest));
        }
    }

    #[test]
    fn a_reconfiguration_writes_data_and_an_unknown_type_is_rejected() {
        let bytes = encode(16, &[b"\0\0\0\x02/c", b"\0\0\0\x01x", b"\xff\xff\xff\xff"]);
        let expected = TreeEdit::SetData {
            path: "/c".into(),
            data: Some(&b"x"[..]),
            version: -1,
        };
        assert_eq!(Transaction::decode(&bytes).unwrap().edits, [expected]);
        let unknown = encode(99, &[]);
        assert_eq!(Transaction::decode(&unknown), Err(DataError::UnknownTransaction(99)));
    }
}
