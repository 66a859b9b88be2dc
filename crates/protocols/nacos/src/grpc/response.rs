//! Responses and pushes as gRPC messages with their prefix.
//!
//! A list of instances is encoded and compressed once for each change. Each message puts its own few bytes around that
//! shared part, such as its type and the time of sending.

use std::convert::Infallible;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Bytes, BytesMut};
use orana_catalog::ServiceId;
use orana_wire::nacos::Payload;
use orana_wire::nacos::server_response::{FieldEnvelope, NoFields, encode_push, encode_success, is_error};
use orana_wire::triple::{PREFIX_BYTES, write_message};
use serde::Serialize;

use crate::config::EncodedContent;
use crate::naming::EncodedList;

/// At a message above 10 MiB, the Java client ends its stream, and so its own registrations. The rest is for the other
/// fields.
const MAX_LIST_BYTES: usize = (10 << 20) - (16 << 10);
/// A shorter list fits into a few packets, and compressing it would only cost both sides time.
const MIN_COMPRESSED_BYTES: usize = 4 << 10;
/// The instances of a service repeat their keys and most of their values.
const TYPICAL_COMPRESSION_RATIO: usize = 10;

/// What a client has named in its header `grpc-accept-encoding`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AcceptedEncoding {
    Identity,
    Gzip,
}

/// The response to a request.
pub(super) enum Response {
    Plain(Payload),
    List(ListMessage),
    /// A successful `ConfigQueryResponse` without its content, and that content.
    Config(Payload, EncodedContent),
}

/// A response or push with the instances of a service.
pub(super) struct ListMessage {
    envelope: FieldEnvelope,
    list: EncodedList,
    plain: OnceLock<Bytes>,
    compressed: OnceLock<Bytes>,
}

/// A request of the server with its ID.
#[derive(Clone, Debug)]
pub(super) struct PushMessage {
    pub(super) id: u64,
    pub(super) message: Bytes,
}

/// A list that clients would not accept.
#[derive(Debug, thiserror::Error)]
#[error(
    "the list of `{service}` has {bytes} bytes, and Nacos clients accept {MAX_LIST_BYTES}; reduce the metadata of its \
     instances"
)]
pub(super) struct ListTooLarge {
    service: String,
    bytes: usize,
}

impl Response {
    pub(super) fn is_error(&self) -> bool {
        matches!(self, Response::Plain(payload) if is_error(payload))
    }

    pub(super) fn frame(self, encoding: AcceptedEncoding) -> Bytes {
        match self {
            Response::Plain(payload) => frame(false, &[&payload.write()]),
            Response::List(message) => message.frame(encoding),
            Response::Config(payload, content) => {
                let envelope = FieldEnvelope::new(payload, "content", content.json().len());
                frame(false, &[&envelope.head, content.json(), FieldEnvelope::TAIL])
            }
        }
    }
}

impl From<Payload> for Response {
    fn from(payload: Payload) -> Response {
        Response::Plain(payload)
    }
}

impl ListMessage {
    /// A successful response of the class `kind`.
    pub(super) fn response(kind: &str, service: &ServiceId, list: EncodedList) -> Result<ListMessage, ListTooLarge> {
        ListMessage::new(encode_success(kind, NoFields {}), service, list)
    }

    /// A push with an ID from [`next_push_id`].
    pub(super) fn push(id: u64, service: &ServiceId, list: EncodedList) -> Result<ListMessage, ListTooLarge> {
        let message = encode_push("NotifySubscriberRequest", "naming", &id.to_string(), NoFields {});
        ListMessage::new(message, service, list)
    }

    fn new(message: Payload, service: &ServiceId, list: EncodedList) -> Result<ListMessage, ListTooLarge> {
        if list.len() > MAX_LIST_BYTES {
            return Err(ListTooLarge {
                service: service.to_string(),
                bytes: list.len(),
            });
        }
        Ok(ListMessage {
            envelope: FieldEnvelope::new(message, "serviceInfo", list.len()),
            list,
            plain: OnceLock::new(),
            compressed: OnceLock::new(),
        })
    }

    /// The message for one client. All clients with the same encoding share its memory.
    pub(super) fn frame(&self, encoding: AcceptedEncoding) -> Bytes {
        let head = &self.envelope.head;
        let message = if self.is_compressed_for(encoding) {
            self.compressed
                .get_or_init(|| frame(true, &[&self.list.gzip_between(head, FieldEnvelope::TAIL)]))
        } else {
            let [instances, end] = self.list.parts();
            self.plain
                .get_or_init(|| frame(false, &[head, instances, end, FieldEnvelope::TAIL]))
        };
        message.clone()
    }

    /// About the length of [`ListMessage::frame`], without compressing anything.
    pub(super) fn estimated_bytes(&self, encoding: AcceptedEncoding) -> usize {
        if self.is_compressed_for(encoding) {
            self.list.len() / TYPICAL_COMPRESSION_RATIO
        } else {
            self.list.len()
        }
    }

    fn is_compressed_for(&self, encoding: AcceptedEncoding) -> bool {
        encoding == AcceptedEncoding::Gzip && self.list.len() >= MIN_COMPRESSED_BYTES
    }
}

impl PushMessage {
    /// Encodes a request of the server.
    pub(super) fn new(kind: &str, module: &'static str, fields: impl Serialize) -> PushMessage {
        let id = next_push_id();
        let payload = encode_push(kind, module, &id.to_string(), fields);
        PushMessage {
            id,
            message: frame(false, &[&payload.write()]),
        }
    }
}

/// An ID is unique in this process, so that one message can have many receivers.
pub(super) fn next_push_id() -> u64 {
    static NEXT_ID: AtomicU64 = AtomicU64::new(1);
    NEXT_ID.fetch_add(1, Ordering::Relaxed)
}

fn frame(is_compressed: bool, parts: &[&[u8]]) -> Bytes {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    let mut message = BytesMut::with_capacity(PREFIX_BYTES + length);
    let Ok(()) = write_message(&mut message, is_compressed, |body| {
        parts.iter().for_each(|part| body.extend_from_slice(part));
        Ok::<_, Infallible>(())
    });
    message.freeze()
}

/// Reads a message as a client does.
#[cfg(test)]
pub(super) fn unframe(message: &[u8]) -> Payload {
    use std::io::Read;

    let (prefix, body) = message.split_at(PREFIX_BYTES);
    assert_eq!(prefix[1..], (body.len() as u32).to_be_bytes());
    let mut plain = Vec::new();
    match prefix[0] {
        0 => plain.extend_from_slice(body),
        _ => _ = flate2::read::GzDecoder::new(body).read_to_end(&mut plain).unwrap(),
    }
    Payload::read(&plain).unwrap()
}
