//! Decodes the messages of the server, and each instance list only once for all clients.
//!
//! Real clients decode on their own hosts. Here they share the CPUs with the server, so that work would hide the
//! server's. Both caches are keyed by a hash of all bytes that they stand for, and never return a stale list.

use std::collections::HashMap;
use std::io::Read;
use std::sync::Arc;

use anyhow::{Context, Result};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use orana_wire::nacos::Payload;
use parking_lot::Mutex;
use prost::Message;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use super::framing::RawMessage;
use super::list_scan::{InstanceSet, ListJson};

/// The class of a pushed list.
pub(super) const LIST_PUSH: &str = "NotifySubscriberRequest";

const KINDS_WITH_LIST: [&str; 3] = [LIST_PUSH, "SubscribeServiceResponse", "QueryServiceResponse"];

/// A full cache is emptied. The lists that are still in use return with one miss each.
const MAX_CACHE_ENTRIES: usize = 16_384;

/// A push or a response.
pub(crate) enum ServerMessage {
    List(Arc<ListMessage>),
    Other(Payload),
}

/// A message with the instances of a service.
pub(crate) struct ListMessage {
    /// Empty in a response.
    pub(super) request_id: String,
    pub(crate) service: String,
    pub(crate) instances: Arc<InstanceSet>,
}

#[derive(Default)]
pub(super) struct MessageDecoder {
    /// For a server that sends the same bytes to all subscribers. A hit saves copying and decompressing.
    messages: HashCache<ListMessage>,
    /// For a server that encodes each message separately. A hit saves the scan.
    lists: HashCache<InstanceSet>,
}

struct HashCache<T>(Mutex<HashMap<u64, Arc<T>>>);

impl MessageDecoder {
    pub(super) fn decode(&self, message: &RawMessage) -> Result<ServerMessage> {
        let hash = hash_chunks(&message.chunks);
        if let Some(known) = self.messages.get(hash) {
            return Ok(ServerMessage::List(known));
        }
        let payload = Payload::decode(plain_bytes(message)?)?;
        if !KINDS_WITH_LIST.contains(&payload.kind()) {
            return Ok(ServerMessage::Other(payload));
        }
        let Some(json) = ListJson::split(payload.body()) else {
            return Ok(ServerMessage::Other(payload));
        };
        let list = ListMessage {
            request_id: json.request_id().unwrap_or_default().to_owned(),
            service: json.service().context("a list has no service name")?.to_owned(),
            instances: self.instances(json.hosts)?,
        };
        Ok(ServerMessage::List(self.messages.insert(hash, list)))
    }

    fn instances(&self, hosts: &[u8]) -> Result<Arc<InstanceSet>> {
        let hash = xxh3_64(hosts);
        match self.lists.get(hash) {
            Some(known) => Ok(known),
            None => Ok(self.lists.insert(hash, InstanceSet::scan(hosts)?)),
        }
    }
}

impl<T> HashCache<T> {
    fn get(&self, hash: u64) -> Option<Arc<T>> {
        self.0.lock().get(&hash).cloned()
    }

    fn insert(&self, hash: u64, value: T) -> Arc<T> {
        let value = Arc::new(value);
        let mut entries = self.0.lock();
        if entries.len() >= MAX_CACHE_ENTRIES {
            entries.clear();
        }
        entries.insert(hash, Arc::clone(&value));
        value
    }
}

impl<T> Default for HashCache<T> {
    fn default() -> Self {
        HashCache(Mutex::default())
    }
}

fn hash_chunks(chunks: &[Bytes]) -> u64 {
    let mut hasher = Xxh3Default::new();
    for chunk in chunks {
        hasher.update(chunk);
    }
    hasher.digest()
}

fn plain_bytes(message: &RawMessage) -> Result<Bytes> {
    let joined = message.chunks.concat();
    if !message.is_compressed {
        return Ok(joined.into());
    }
    let mut plain = Vec::new();
    let decompressed = MultiGzDecoder::new(joined.as_slice()).read_to_end(&mut plain);
    decompressed.context("a compressed message is not valid gzip")?;
    Ok(plain.into())
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::*;

    fn push(request_id: &str) -> Vec<u8> {
        let info = r#"{"name":"pay","hosts":[{"ip":"127.1.0.1","healthy":true}]}"#;
        let json = format!(r#"{{"requestId":"{request_id}","serviceInfo":{info}}}"#);
        Payload::new(LIST_PUSH, json, HashMap::new()).write()
    }

    fn decode(decoder: &MessageDecoder, bytes: &[u8], is_compressed: bool, chunk_bytes: usize) -> Arc<ListMessage> {
        let chunks = bytes.chunks(chunk_bytes).map(Bytes::copy_from_slice).collect();
        match decoder.decode(&RawMessage { is_compressed, chunks }).unwrap() {
            ServerMessage::List(list) => list,
            ServerMessage::Other(payload) => panic!("no list in {payload:?}"),
        }
    }

    #[test]
    fn equal_bytes_are_decompressed_once_however_they_are_split() {
        let mut compressed = Vec::new();
        let plain = push("1");
        let mut encoder = GzEncoder::new(plain.as_slice(), Compression::fast());
        encoder.read_to_end(&mut compressed).unwrap();
        let decoder = MessageDecoder::default();
        let first = decode(&decoder, &compressed, true, 7);
        assert!(Arc::ptr_eq(&first, &decode(&decoder, &compressed, true, 50)));
        assert_eq!(first.service, "pay");
    }

    #[test]
    fn pushes_with_their_own_request_ids_share_the_list() {
        let decoder = MessageDecoder::default();
        let first = decode(&decoder, &push("1"), false, 50);
        let second = decode(&decoder, &push("2"), false, 50);
        assert_eq!((&*first.request_id, &*second.request_id), ("1", "2"));
        assert!(Arc::ptr_eq(&first.instances, &second.instances));
    }
}
