//! The error text of a call that was not performed. The result of a performed call is one Hessian value,
//! which `orana-rpc` encodes and decodes.

use bytes::BytesMut;

use super::fastjson2::fastjson2_text;
use super::frame::put_frame;
use super::header::{FrameHeader, ResponseStatus, SerializationId};
use crate::hessian::Decoder;

/// Maximum length of an error text. Longer texts are truncated.
const MAX_ERROR_TEXT_BYTES: usize = 64 << 10;

/// Appends the response to a call that was not performed.
pub fn put_error(id: i64, status: ResponseStatus, text: &str, out: &mut BytesMut) {
    let end = text.floor_char_boundary(MAX_ERROR_TEXT_BYTES);
    put_frame(&FrameHeader::response(id, status), out, |out| {
        out.text(text.get(..end).unwrap_or(text))
    });
}

/// The text of a response whose status is not OK, in any supported serialization. `None` if there is no
/// text or it cannot be decoded.
pub fn error_text(header: &FrameHeader, body: &[u8]) -> Option<String> {
    match header.serialization {
        SerializationId::HESSIAN2 => Decoder::new(body).text().ok().map(|text| text.into_owned()),
        SerializationId::FASTJSON2 => fastjson2_text(body),
        _ => None,
    }
}
