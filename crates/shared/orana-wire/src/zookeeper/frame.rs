//! Splits the byte stream into frames: a length of four bytes, followed by the body.

use bytes::{BufMut, BytesMut};

use super::record::patch_i32;

/// Size of the length field in front of a frame.
pub const LENGTH_BYTES: usize = 4;

/// Maximum request size of a ZooKeeper server with default settings (`jute.maxbuffer`).
pub const DEFAULT_MAX_FRAME_BYTES: usize = 0xf_ffff;

/// An invalid frame length. The frame boundaries are lost, so the connection must be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FrameLengthError {
    /// The length is below zero.
    #[error("frame length {0} is negative")]
    Negative(i32),
    /// The length is above the limit.
    #[error("frame of {length} bytes is over the limit of {limit}")]
    TooLong {
        /// The announced length.
        length: usize,
        /// The maximum length.
        limit: usize,
    },
}

/// Returns the body of the first frame and the bytes it occupies in `buf`, including the length field.
/// Returns `None` if the frame is incomplete.
///
/// An invalid length is reported as soon as its four bytes have arrived.
#[inline]
pub fn next_frame(buf: &[u8], limit: usize) -> Result<Option<(&[u8], usize)>, FrameLengthError> {
    let Some((length, rest)) = buf.split_first_chunk::<LENGTH_BYTES>() else {
        return Ok(None);
    };
    let length = i32::from_be_bytes(*length);
    let length = usize::try_from(length).map_err(|_| FrameLengthError::Negative(length))?;
    if length > limit {
        return Err(FrameLengthError::TooLong { length, limit });
    }
    Ok(rest.get(..length).map(|body| (body, LENGTH_BYTES + length)))
}

/// A frame whose length field is still to be filled in by [`finish_frame`].
#[derive(Debug)]
#[must_use = "a frame without its length cannot be read"]
pub struct UnfinishedFrame {
    start: usize,
}

/// Reserves the length field. The bytes appended after this call are the frame's body.
#[inline]
pub fn start_frame(out: &mut BytesMut) -> UnfinishedFrame {
    let start = out.len();
    out.put_i32(0);
    UnfinishedFrame { start }
}

/// Fills in the length of a frame that was started in the same buffer.
#[inline]
pub fn finish_frame(out: &mut BytesMut, frame: UnfinishedFrame) {
    let length = out.len().saturating_sub(frame.start + LENGTH_BYTES);
    debug_assert!(
        i32::try_from(length).is_ok(),
        "frame of {length} bytes has no wire form"
    );
    patch_i32(out, frame.start, i32::try_from(length).unwrap_or(i32::MAX));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_frames_are_returned() {
        let bytes = b"\0\0\0\x02abrest";
        for end in 0..6 {
            assert_eq!(next_frame(&bytes[..end], 10), Ok(None));
        }
        assert_eq!(next_frame(bytes, 10), Ok(Some((&b"ab"[..], 6))));
    }

    #[test]
    fn invalid_lengths_are_rejected_before_the_body_arrives() {
        assert_eq!(next_frame(&[0xff; 4], 10), Err(FrameLengthError::Negative(-1)));
        assert_eq!(
            next_frame(b"\0\0\0\x0b", 10),
            Err(FrameLengthError::TooLong { length: 11, limit: 10 })
        );
        assert_eq!(next_frame(b"\0\0\0\0", 0), Ok(Some((&b""[..], 4))));
    }

    #[test]
    fn finishing_a_frame_fills_in_its_own_length_field() {
        let mut out = BytesMut::from(&b"before"[..]);
        let frame = start_frame(&mut out);
        out.put_slice(b"body");
        finish_frame(&mut out, frame);
        assert_eq!(&out[..], b"before\0\0\0\x04body");
    }
}
