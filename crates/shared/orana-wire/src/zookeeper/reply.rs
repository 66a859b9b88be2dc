//! Replies of a server as values. Clients decode them; servers may encode them where speed does not
//! matter (see [`response`] for the fast way).

use std::borrow::Cow;

use bytes::BytesMut;

use super::acl::{Acl, AuthIdentity};
use super::frame::{finish_frame, start_frame};
use super::header::ReplyHeader;
use super::multi::{self, MultiResult};
use super::op::OpCode;
use super::record::{NullableBytes, Record, RecordReader, WireError};
use super::response;
use super::stat::Stat;

/// The body of a reply without an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerReply<'a> {
    /// No body: delete, ping, auth, setWatches, checkWatches, removeWatches, closeSession.
    Empty,
    /// create, sync. Null after a sync of a null path.
    Path(Option<Cow<'a, str>>),
    /// create2, createContainer, createTTL.
    PathStat(Cow<'a, str>, Stat),
    /// exists, setData, setACL.
    Stat(Stat),
    /// getData, reconfig.
    Data(NullableBytes<'a>, Stat),
    /// getACL.
    Acl(Vec<Acl<'a>>, Stat),
    /// getChildren.
    Children(Vec<Cow<'a, str>>),
    /// getChildren2.
    ChildrenStat(Vec<Cow<'a, str>>, Stat),
    /// multi, multiRead.
    Multi(Vec<MultiResult<'a>>),
    /// getEphemerals.
    Paths(Vec<Cow<'a, str>>),
    /// getAllChildrenNumber, and addWatch, where the number is an error code.
    Number(i32),
    /// whoAmI.
    Identities(Vec<AuthIdentity<'a>>),
    /// sasl.
    Token(NullableBytes<'a>),
}

impl<'a> ServerReply<'a> {
    /// Decodes the body of a successful reply to `op`.
    pub fn decode(op: OpCode, body: &'a [u8]) -> Result<Self, WireError> {
        let mut reader = RecordReader::new(body);
        let reader = &mut reader;
        Ok(match op {
            OpCode::Create | OpCode::Sync => ServerReply::Path(reader.read()?),
            OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
                ServerReply::PathStat(reader.text()?, reader.read()?)
            }
            OpCode::Exists | OpCode::SetData | OpCode::SetAcl => ServerReply::Stat(reader.read()?),
            OpCode::GetData | OpCode::Reconfig => ServerReply::Data(reader.read()?, reader.read()?),
            OpCode::GetAcl => ServerReply::Acl(reader.list()?, reader.read()?),
            OpCode::GetChildren => ServerReply::Children(reader.list()?),
            OpCode::GetChildren2 => ServerReply::ChildrenStat(reader.list()?, reader.read()?),
            OpCode::Multi | OpCode::MultiRead => ServerReply::Multi(multi::read_results(reader)?),
            OpCode::GetEphemerals => ServerReply::Paths(reader.list()?),
            OpCode::GetAllChildrenNumber | OpCode::AddWatch => ServerReply::Number(reader.read()?),
            OpCode::WhoAmI => ServerReply::Identities(reader.list()?),
            OpCode::Sasl => ServerReply::Token(reader.read()?),
            OpCode::Delete
            | OpCode::Ping
            | OpCode::Check
            | OpCode::CheckWatches
            | OpCode::RemoveWatches
            | OpCode::DeleteContainer
            | OpCode::Auth
            | OpCode::SetWatches
            | OpCode::SetWatches2
            | OpCode::CreateSession
            | OpCode::CloseSession => ServerReply::Empty,
        })
    }

    /// Appends a complete frame: length, header and body.
    pub fn encode(&self, xid: i32, zxid: i64, out: &mut BytesMut) {
        let frame = start_frame(out);
        ReplyHeader { xid, zxid, err: 0 }.write(out);
        self.write_body(out);
        finish_frame(out, frame);
    }

    fn write_body(&self, out: &mut BytesMut) {
        match self {
            ServerReply::Empty => {}
            ServerReply::Path(path) => path.write(out),
            ServerReply::PathStat(path, stat) => response::path_stat_body(out, path, stat),
            ServerReply::Stat(stat) => response::stat_body(out, stat),
            ServerReply::Data(data, stat) => response::data_body(out, *data, stat),
            ServerReply::Acl(acl, stat) => response::acl_body(out, acl.iter().cloned(), stat),
            ServerReply::Children(names) => {
                response::children_body(out, names.iter().map(|name| name.as_bytes()), None)
            }
            ServerReply::ChildrenStat(names, stat) => {
                response::children_body(out, names.iter().map(|name| name.as_bytes()), Some(stat))
            }
            ServerReply::Multi(results) => {
                for result in results {
                    multi::put_result(out, result);
                }
                multi::put_end_of_results(out);
            }
            ServerReply::Paths(paths) => response::paths_body(out, paths.iter().map(|name| name.as_bytes())),
            ServerReply::Number(number) => response::number_body(out, *number),
            ServerReply::Identities(identities) => response::identities_body(out, identities.iter().cloned()),
            ServerReply::Token(token) => response::token_body(out, *token),
        }
    }
}
