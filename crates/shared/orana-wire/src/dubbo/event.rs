//! Event frames: heartbeats, and the announcement of a provider that it is about to shut down.

use bytes::{BufMut, BytesMut};

use super::fastjson2::fastjson2_text;
use super::frame::put_frame;
use super::header::{FrameDirection, FrameHeader, ResponseStatus, SerializationId};
use crate::hessian::{Decoder, HessianKind};

/// Maximum size of an event, as in Java.
const MAX_EVENT_BYTES: usize = 64;

/// The content of an event frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ControlEvent {
    /// A heartbeat request or response.
    Heartbeat,
    /// The sender accepts no new calls on this connection. Calls in progress are still answered.
    ReadOnly,
    /// The sender accepts calls again.
    Writeable,
    /// An unknown event of a newer version. It needs a response only if it requests one.
    Other,
}

impl ControlEvent {
    /// Decodes the body of an event frame. An unknown event is [`Other`](ControlEvent::Other).
    pub fn read(header: &FrameHeader, body: &[u8]) -> ControlEvent {
        let text = match header.serialization {
            _ if body.len() > MAX_EVENT_BYTES => return ControlEvent::Other,
            // A heartbeat has no text in any serialization, and every response to an event is a
            // response to a heartbeat.
            _ if matches!(header.direction, FrameDirection::Response { .. }) => return ControlEvent::Heartbeat,
            SerializationId::HESSIAN2 => {
                let mut decoder = Decoder::new(body);
                match decoder.peek() {
                    Ok(HessianKind::Text) => decoder.text().ok().map(|text| text.into_owned()),
                    Ok(HessianKind::Null) => None,
                    _ if body.is_empty() => None,
                    _ => return ControlEvent::Other,
                }
            }
            SerializationId::FASTJSON2 => fastjson2_text(body),
            // Announcements are one-way; only a heartbeat requests a response.
            _ if header.needs_response() => None,
            _ => return ControlEvent::Other,
        };
        match text.as_deref() {
            None => ControlEvent::Heartbeat,
            Some("R") => ControlEvent::ReadOnly,
            Some("W") => ControlEvent::Writeable,
            Some(_) => ControlEvent::Other,
        }
    }
}

/// Appends a heartbeat that requests a response.
pub fn put_heartbeat(id: i64, out: &mut BytesMut) {
    let header = FrameHeader {
        event: true,
        ..FrameHeader::request(id, true)
    };
    put_frame(&header, out, |out| out.null());
}

/// Appends the response to an event. The body is returned unchanged, in the serialization of the
/// request, which every peer accepts.
pub fn put_heartbeat_response(asked: &FrameHeader, body: &[u8], out: &mut BytesMut) {
    let header = FrameHeader {
        event: true,
        serialization: asked.serialization,
        length: asked.length,
        ..FrameHeader::response(asked.id, ResponseStatus::OK)
    };
    header.write(out);
    out.put_slice(body);
}

/// Appends the announcement that this side accepts no new calls, or accepts them again.
pub fn put_read_only(id: i64, read_only: bool, out: &mut BytesMut) {
    let header = FrameHeader {
        event: true,
        ..FrameHeader::request(id, false)
    };
    put_frame(&header, out, |out| out.text(if read_only { "R" } else { "W" }));
}
