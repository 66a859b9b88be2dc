//! The frames between members.
//!
//! ```text
//!  u32 length of the rest | u8 kind | u8 method | u64 number of the call | body
//! ```
//!
//! Numbers are big-endian. Bodies of some kilobytes are compressed if that makes them smaller.

use std::io::{Error, ErrorKind, Result};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::compression;

/// Length of the fields between the length and the body.
const FIELD_BYTES: usize = 10;
/// Bodies of at least this size are compressed.
const MIN_COMPRESSED_BYTES: usize = 4 << 10;
/// A body up to this size is read without reallocations.
const MAX_INITIAL_BYTES: usize = 256 << 10;
/// Set in the kind of a frame with a compressed body.
const COMPRESSED: u8 = 0x80;

/// The meaning of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FrameKind {
    /// Calls a method.
    Request,
    /// The result of a call.
    Response,
    /// The call failed. The body is a text with the reason.
    Failure,
    /// The sender stops in an orderly way.
    Goodbye,
}

const KINDS: [FrameKind; 4] = [
    FrameKind::Request,
    FrameKind::Response,
    FrameKind::Failure,
    FrameKind::Goodbye,
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) kind: FrameKind,
    pub(super) method: u8,
    pub(super) number: u64,
    pub(super) body: Vec<u8>,
}

impl Frame {
    pub(super) async fn write(&self, stream: &mut (impl AsyncWrite + Unpin)) -> Result<()> {
        let compressed = if self.body.len() < MIN_COMPRESSED_BYTES {
            None
        } else {
            compression::compress(&self.body)
        };
        let flag = if compressed.is_some() { COMPRESSED } else { 0 };
        let body = compressed.as_deref().unwrap_or(&self.body);
        let length = u32::try_from(FIELD_BYTES + body.len())
            .map_err(|_| Error::new(ErrorKind::InvalidInput, "a message to a member is longer than 4 GB"))?;
        let mut head = Vec::with_capacity(4 + FIELD_BYTES);
        head.extend_from_slice(&length.to_be_bytes());
        head.extend_from_slice(&[self.kind as u8 | flag, self.method]);
        head.extend_from_slice(&self.number.to_be_bytes());
        stream.write_all(&head).await?;
        stream.write_all(body).await
    }

    /// Reads the next frame. `None` at the end of the stream.
    ///
    /// # Errors
    /// The stream is broken, or the frame is invalid or has more than `max_bytes`, also after decompression.
    pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin), max_bytes: usize) -> Result<Option<Frame>> {
        let mut length = [0; 4];
        if stream.read(&mut length[..1]).await? == 0 {
            return Ok(None);
        }
        stream.read_exact(&mut length[1..]).await?;
        // A TLS record begins with its type and the version 3.
        if matches!(length, [0x14..=0x17, 3, ..]) {
            return Err(invalid(
                "a TLS message; this member has no `--certificates`, and the other one has them",
            ));
        }
        let length = u32::from_be_bytes(length) as usize;
        if length < FIELD_BYTES || length > max_bytes {
            return Err(invalid(format!(
                "a message of {length} bytes (the limit is {max_bytes})"
            )));
        }
        let (kind, method, number) = (
            stream.read_u8().await?,
            stream.read_u8().await?,
            stream.read_u64().await?,
        );
        let expected = length - FIELD_BYTES;
        // A longer body grows with the received bytes, so that a false length costs little memory.
        let mut body = Vec::with_capacity(expected.min(MAX_INITIAL_BYTES));
        stream.take(expected as u64).read_to_end(&mut body).await?;
        if body.len() < expected {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        if kind & COMPRESSED != 0 {
            body = decompress(&body, max_bytes)?;
        }
        let kind = KINDS
            .get(usize::from(kind & !COMPRESSED))
            .ok_or_else(|| invalid(format!("a message of the unknown kind {kind}")))?;
        Ok(Some(Frame {
            kind: *kind,
            method,
            number,
            body,
        }))
    }
}

fn decompress(packed: &[u8], max_bytes: usize) -> Result<Vec<u8>> {
    let size = compression::original_size(packed).unwrap_or_default();
    if size > max_bytes {
        return Err(invalid(format!("a message of {size} bytes (the limit is {max_bytes})")));
    }
    compression::decompress(packed).map_err(invalid)
}

fn invalid(found: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::InvalidData, format!("received {found}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn transfer(frame: &Frame, max_bytes: usize) -> Result<Option<Frame>> {
        let mut bytes = Vec::new();
        frame.write(&mut bytes).await?;
        Frame::read(&mut bytes.as_slice(), max_bytes).await
    }

    #[tokio::test]
    async fn frames_of_any_size_arrive_unchanged() {
        for size in [0, 1, MIN_COMPRESSED_BYTES - 1, MIN_COMPRESSED_BYTES, 100_000] {
            let frame = Frame {
                kind: FrameKind::Response,
                method: 7,
                number: u64::MAX,
                body: (0..size).map(|at| (at / 100) as u8).collect(),
            };
            assert_eq!(transfer(&frame, 1 << 20).await.unwrap(), Some(frame));
        }
    }

    #[tokio::test]
    async fn frames_over_the_limit_are_rejected_before_memory_is_allocated() {
        let zeros = Frame {
            kind: FrameKind::Request,
            method: 0,
            number: 1,
            body: vec![0; 1 << 20],
        };
        let error = transfer(&zeros, 1 << 16).await.unwrap_err().to_string();
        assert!(error.contains("1048576 bytes (the limit is 65536)"), "{error}");
        let mut claimed = &[0xff, 0xff, 0xff, 0xff, 0, 0][..];
        let error = Frame::read(&mut claimed, 1 << 16).await.unwrap_err().to_string();
        assert!(error.contains("the limit is 65536"), "{error}");
        let mut alert = &[0x15, 3, 3, 0, 2, 2, 42][..];
        let error = Frame::read(&mut alert, 1 << 16).await.unwrap_err().to_string();
        assert!(error.contains("`--certificates`"), "{error}");
        assert!(Frame::read(&mut &[][..], 16).await.unwrap().is_none());
    }
}
