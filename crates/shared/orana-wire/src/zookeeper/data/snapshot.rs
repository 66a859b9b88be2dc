//! Decodes and encodes a snapshot.
//!
//! ```text
//!  header · sessions · ACLs · nodes, parents first · "/" · seal · [digest · seal] · [zxid · seal]
//! ```
//!
//! A seal is the checksum of all bytes before it, and the string "/".

use std::collections::{BTreeMap, HashMap};

use bytes::{BufMut, BytesMut};

use super::database::{AclList, Database, StoredNode, open_list, owned_list};
use super::{DataError, FORMAT, FileHeader, checksum};
use crate::zookeeper::Acl;
use crate::zookeeper::record::{NullableBytes, Record, RecordReader, put_buffer, put_length, put_string, record};

const MAGIC: i32 = i32::from_be_bytes(*b"ZKSN");
/// Stands for the open list, which is not in the table.
const OPEN_LIST: i64 = -1;
/// No table has this id.
const UNKNOWN_LIST: i64 = 0;
/// Ends the nodes and each seal.
const END: &str = "/";
const SEAL_BYTES: usize = 13;

record! {
    struct SessionRecord {
        pub id: i64,
        pub timeout_ms: i32,
    }
}

record! {
    struct ListRecord<'a> {
        pub id: i64,
        pub entries: Option<Vec<Acl<'a>>>,
    }
}

record! {
    /// The digest of the tree when the snapshot was complete.
    struct DigestRecord {
        pub zxid: i64,
        pub version: i32,
        pub digest: i64,
    }
}

/// The content of a snapshot.
#[derive(Clone, Debug)]
pub struct DecodedSnapshot {
    /// A server goes on while it writes a snapshot, so some nodes may be newer than [`Database::zxid`].
    pub database: Database,
    /// The newest transaction of which the snapshot has a trace.
    pub reached_zxid: i64,
}

/// Decodes a snapshot. `zxid` is the number in the name of its file.
///
/// # Errors
/// If the snapshot is incomplete or corrupted.
pub fn decode_snapshot(file: &[u8], zxid: i64) -> Result<DecodedSnapshot, DataError> {
    let mut reader = RecordReader::new(file);
    reader.read::<FileHeader>()?.expect_magic(MAGIC)?;
    let sessions = reader.list::<SessionRecord>()?;
    let mut lists = HashMap::from([(OPEN_LIST, open_list())]);
    for list in reader.list::<ListRecord<'_>>()? {
        lists.insert(list.id, owned_list(&list.entries.unwrap_or_default()));
    }
    let nodes = read_nodes(&mut reader, &lists)?;
    check_seal(file, &mut reader)?;

    let changes = nodes.values().map(|node| node.stat.mzxid.max(node.stat.pzxid));
    let mut reached_zxid = changes.fold(zxid, i64::max);
    // Each of the two later parts can be disabled, and only the length tells which ones are there.
    if reader.rest().len() >= DigestRecord::MIN_LEN + SEAL_BYTES {
        reached_zxid = reached_zxid.max(reader.read::<DigestRecord>()?.zxid);
        check_seal(file, &mut reader)?;
    }
    if !reader.rest().is_empty() {
        reached_zxid = reached_zxid.max(reader.read()?);
        check_seal(file, &mut reader)?;
    }
    let sessions = sessions.iter().map(|session| (session.id, session.timeout_ms));
    let database = Database {
        zxid,
        sessions: sessions.collect(),
        nodes,
    };
    Ok(DecodedSnapshot { database, reached_zxid })
}

fn read_nodes(
    reader: &mut RecordReader<'_>,
    lists: &HashMap<i64, AclList>,
) -> Result<BTreeMap<String, StoredNode>, DataError> {
    let mut nodes = BTreeMap::new();
    loop {
        let path = reader.text()?.into_owned();
        let has_place = match path.rsplit_once('/') {
            Some((parent, _)) => nodes.contains_key(parent),
            None => path.is_empty(),
        };
        if !has_place || nodes.contains_key(&path) {
            return Err(DataError::MisplacedNode(path));
        }
        if path == END {
            return Ok(nodes);
        }
        let node = StoredNode {
            data: reader.read::<NullableBytes<'_>>()?.map(<[u8]>::to_vec),
            acl: lists.get(&reader.read::<i64>()?).cloned(),
            stat: reader.read()?,
        };
        nodes.insert(path, node);
    }
}

/// `reader` must be at a seal of `file`.
fn check_seal(file: &[u8], reader: &mut RecordReader<'_>) -> Result<(), DataError> {
    let sealed = file.get(..file.len() - reader.rest().len()).unwrap_or_default();
    if reader.read::<i64>()? != checksum(sealed) || reader.text()? != END {
        return Err(DataError::Checksum);
    }
    Ok(())
}

/// Encodes a snapshot in the form that all versions read: without the parts after the first seal. The name of its
/// file must have [`Database::zxid`].
pub fn encode_snapshot(database: &Database) -> BytesMut {
    let mut file = BytesMut::new();
    let header = FileHeader {
        magic: MAGIC,
        format: FORMAT,
        database: -1,
    };
    header.write(&mut file);
    put_length(&mut file, database.sessions.len());
    for (&id, &timeout_ms) in &database.sessions {
        SessionRecord { id, timeout_ms }.write(&mut file);
    }

    let open = open_list();
    let mut ids = HashMap::from([(&open, OPEN_LIST)]);
    let mut table = Vec::new();
    for list in database.nodes.values().filter_map(|node| node.acl.as_ref()) {
        ids.entry(list).or_insert_with(|| {
            let id = table.len() as i64 + 1;
            let entries = Some(list.to_vec());
            table.push(ListRecord { id, entries });
            id
        });
    }
    Some(table).write(&mut file);

    for (path, node) in &database.nodes {
        put_string(&mut file, path);
        put_buffer(&mut file, node.data.as_deref());
        let list = node.acl.as_ref().and_then(|list| ids.get(list));
        file.put_i64(list.copied().unwrap_or(UNKNOWN_LIST));
        node.stat.write(&mut file);
    }
    put_string(&mut file, END);
    let seal = checksum(&file);
    file.put_i64(seal);
    put_string(&mut file, END);
    file
}
