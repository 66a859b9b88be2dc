//! Splits the byte stream into frames. A body above the limit is skipped, so that the stream stays in
//! sync.

use bytes::BytesMut;

use super::header::{FrameHeader, HEADER_BYTES, MAGIC};
use crate::hessian::Encoder;

/// Maximum body size of a Dubbo peer with default settings (`payload`): 8 MiB.
pub const DEFAULT_MAX_BODY_BYTES: usize = 8 << 20;

/// Maximum size of a body that is skipped. The connection is closed if a body is larger.
pub const MAX_SKIPPED_BYTES: usize = 256 << 20;

/// The stream cannot be decoded any further, so the connection must be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FrameError {
    /// The bytes are not a Dubbo frame: the peer uses another protocol, or is a terminal.
    #[error("not a dubbo frame: unexpected first byte {0:#04x}")]
    Magic(u8),
    /// The body length is negative.
    #[error("body length {0} is negative")]
    Negative(i32),
    /// The body is too large to be skipped.
    #[error("body length {0} is above the limit of {MAX_SKIPPED_BYTES}")]
    TooLong(u32),
}

/// The next element of the stream. In each case, `consumed` bytes of the buffer are processed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrameStep<'b> {
    /// The frame is incomplete.
    More {
        /// Bytes of a body that is being skipped. May be zero.
        consumed: usize,
    },
    /// A complete frame.
    Frame {
        /// The header.
        header: FrameHeader,
        /// The body.
        body: &'b [u8],
        /// The whole frame, including skipped bytes in front of it.
        consumed: usize,
    },
    /// The header of a frame whose body is above the limit. The body is skipped as it arrives. If the
    /// frame requests a response, Java sends [`BAD_REQUEST`](super::ResponseStatus::BAD_REQUEST) with
    /// [`oversized_body_message`] as text.
    Oversized {
        /// The header.
        header: FrameHeader,
        /// Only the header and skipped bytes in front of it.
        consumed: usize,
    },
}

/// Decodes one direction of a connection.
#[derive(Debug, Clone, Copy)]
pub struct FrameDecoder {
    limit: usize,
    /// Remaining bytes of an oversized body.
    skipping: usize,
}

impl FrameDecoder {
    /// Creates a decoder for bodies of at most `limit` bytes.
    pub fn new(limit: usize) -> Self {
        FrameDecoder { limit, skipping: 0 }
    }

    /// Whether the stream is within an oversized body.
    pub fn is_skipping(&self) -> bool {
        self.skipping > 0
    }

    /// Decodes the next element at the start of `buf`, which must follow the bytes that were consumed
    /// before.
    pub fn next<'b>(&mut self, buf: &'b [u8]) -> Result<FrameStep<'b>, FrameError> {
        let skipped = self.skipping.min(buf.len());
        let rest = buf.get(skipped..).unwrap_or(&[]);
        self.skipping -= skipped;
        let more = Ok(FrameStep::More { consumed: skipped });
        // Check the first bytes before a whole header has arrived: a terminal may never send sixteen
        // bytes.
        let strange = rest.iter().zip(MAGIC).find(|(byte, magic)| **byte != *magic);
        if let Some((byte, _)) = strange {
            return Err(FrameError::Magic(*byte));
        }
        let Some((header, rest)) = rest.split_first_chunk::<HEADER_BYTES>() else {
            return more;
        };
        let header = FrameHeader::read(header).map_err(FrameError::Negative)?;
        let length = usize::try_from(header.length).unwrap_or(usize::MAX);
        if length > self.limit {
            if length > MAX_SKIPPED_BYTES.max(self.limit) {
                return Err(FrameError::TooLong(header.length));
            }
            self.skipping = length;
            return Ok(FrameStep::Oversized {
                header,
                consumed: skipped + HEADER_BYTES,
            });
        }
        match rest.get(..length) {
            Some(body) => Ok(FrameStep::Frame {
                header,
                body,
                consumed: skipped + HEADER_BYTES + length,
            }),
            None => more,
        }
    }
}

/// The error text for a body above the limit, as in Java.
pub fn oversized_body_message(length: u32, limit: usize) -> String {
    format!("Data length too large: {length}, max payload: {limit}")
}

/// A frame whose length field is still to be filled in by [`finish_frame`].
#[derive(Debug)]
#[must_use = "a frame without its length cannot be read"]
pub struct OpenFrame {
    start: usize,
}

/// Appends a header. The bytes appended after this call are the frame's body.
pub fn start_frame(header: &FrameHeader, out: &mut BytesMut) -> OpenFrame {
    let start = out.len();
    header.write(out);
    OpenFrame { start }
}

/// Fills in the length of a frame that was started in the same buffer, and returns it.
///
/// If the body is longer than `limit`, the whole frame is removed from the buffer and its length is
/// returned as the error.
pub fn finish_frame(out: &mut BytesMut, frame: OpenFrame, limit: usize) -> Result<usize, usize> {
    let length = out.len().saturating_sub(frame.start + HEADER_BYTES);
    let position = out
        .get_mut(frame.start..)
        .and_then(|tail| tail.get_mut(HEADER_BYTES - 4..HEADER_BYTES));
    match (position, i32::try_from(length)) {
        (Some(position), Ok(value)) if length <= limit => {
            position.copy_from_slice(&value.to_be_bytes());
            Ok(length)
        }
        _ => {
            out.truncate(frame.start);
            Err(length)
        }
    }
}

/// Appends a frame with the body that `body` writes. The body must be short, since its length is not checked.
pub fn put_frame(header: &FrameHeader, out: &mut BytesMut, body: impl FnOnce(&mut Encoder<'_>)) {
    let frame = start_frame(header, out);
    body(&mut Encoder::new(out));
    let finished = finish_frame(out, frame, usize::MAX);
    debug_assert!(finished.is_ok(), "the body exceeds the length field");
}

#[cfg(test)]
mod tests {
    use super::super::header::{FrameDirection, ResponseStatus};
    use super::*;

    fn frame(length: usize) -> BytesMut {
        let mut out = BytesMut::new();
        let open = start_frame(&FrameHeader::request(-7, true), &mut out);
        out.resize(HEADER_BYTES + length, 0x4e);
        assert_eq!(finish_frame(&mut out, open, usize::MAX), Ok(length));
        out
    }

    #[test]
    fn only_complete_frames_are_returned() {
        let bytes = frame(3);
        let mut frames = FrameDecoder::new(10);
        for end in 0..bytes.len() {
            assert_eq!(frames.next(&bytes[..end]), Ok(FrameStep::More { consumed: 0 }));
        }
        let Ok(FrameStep::Frame { header, body, consumed }) = frames.next(&bytes) else {
            panic!("no frame");
        };
        assert_eq!((header.id, header.length, body, consumed), (-7, 3, &b"NNN"[..], 19));
    }

    #[test]
    fn a_body_over_the_limit_is_skipped_and_the_next_frame_is_found() {
        let stream = [frame(1000), frame(1)].concat();
        for piece in [1, 7, 16, 500, stream.len()] {
            let mut frames = FrameDecoder::new(10);
            let (mut held, mut seen) = (Vec::new(), Vec::new());
            for bytes in stream.chunks(piece) {
                held.extend_from_slice(bytes);
                loop {
                    let (length, consumed) = match frames.next(&held).unwrap() {
                        FrameStep::More { consumed } => (None, consumed),
                        FrameStep::Frame { header, consumed, .. } | FrameStep::Oversized { header, consumed } => {
                            (Some(header.length), consumed)
                        }
                    };
                    held.drain(..consumed);
                    seen.extend(length);
                    assert!(held.len() <= piece.max(HEADER_BYTES + 10));
                    if length.is_none() {
                        break;
                    }
                }
            }
            assert_eq!(seen, [1000, 1], "in pieces of {piece}");
        }
    }

    #[test]
    fn other_protocols_are_detected_at_the_first_byte() {
        let mut frames = FrameDecoder::new(10);
        assert_eq!(frames.next(b"G"), Err(FrameError::Magic(b'G')));
        assert_eq!(frames.next(b"\xda\x00"), Err(FrameError::Magic(0)));
        assert_eq!(frames.next(b"\xda"), Ok(FrameStep::More { consumed: 0 }));
        let mut bytes = frame(0);
        bytes[12] = 0xff;
        assert!(matches!(frames.next(&bytes), Err(FrameError::Negative(_))));
        bytes[12] = 0x7f;
        assert_eq!(frames.next(&bytes), Err(FrameError::TooLong(0x7f00_0000)));
    }

    #[test]
    fn an_oversized_frame_is_removed_from_the_buffer() {
        let mut out = BytesMut::from(&b"before"[..]);
        let open = start_frame(&FrameHeader::response(1, ResponseStatus::OK), &mut out);
        out.extend_from_slice(&[0; 11]);
        assert_eq!(finish_frame(&mut out, open, 10), Err(11));
        assert_eq!(&out[..], b"before");
    }

    #[test]
    fn statuses_and_flags_have_the_same_position_as_in_java() {
        let mut out = BytesMut::new();
        for (header, flags, status) in [
            (FrameHeader::request(1, true), 0xc2, 0),
            (FrameHeader::request(1, false), 0x82, 0),
            (FrameHeader::response(1, ResponseStatus::BAD_REQUEST), 0x02, 40),
        ] {
            out.clear();
            header.write(&mut out);
            assert_eq!(out[..4], [0xda, 0xbb, flags, status]);
            assert_eq!(FrameHeader::read(out.first_chunk().unwrap()), Ok(header));
        }
        let unknown = FrameHeader::response(1, ResponseStatus(99));
        assert_eq!(
            unknown.direction,
            FrameDirection::Response {
                status: ResponseStatus(99)
            }
        );
        assert_eq!(ResponseStatus(99).to_string(), "status 99");
    }
}
