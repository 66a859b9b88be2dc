//! Messages with gRPC's prefix: one byte of flags and the length (`u32`).

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Length of the prefix.
pub const PREFIX_BYTES: usize = 5;

/// The buffer of a longer message is not used again.
const MAX_KEPT_BYTES: usize = 64 << 10;

/// The only defined flag.
const COMPRESSED: u8 = 1;

/// One message as received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TripleMessage {
    /// Whether the body is compressed with the encoding of the header `grpc-encoding`.
    pub compressed: bool,
    /// The body without the prefix.
    pub body: Bytes,
}

/// Splits a stream of bytes into messages. The parts of the stream can end anywhere.
#[derive(Debug)]
pub struct MessageDecoder {
    buffer: BytesMut,
    /// A part that holds whole messages only is not copied into `buffer`.
    part: Bytes,
    max_bytes: usize,
}

/// An invalid prefix. The stream cannot be read any further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MessageError {
    /// The message is too long.
    #[error("a message has {bytes} bytes, the limit is {limit}")]
    TooLong {
        /// The announced length.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// Unknown flags are set.
    #[error("the prefix of a message has unknown flags: {0:#04x}")]
    Flags(u8),
    /// The stream ended within a message.
    #[error("the stream ended within a message")]
    Incomplete,
}

impl MessageDecoder {
    /// Creates a decoder for messages of up to `max_bytes`.
    pub fn new(max_bytes: usize) -> MessageDecoder {
        MessageDecoder {
            buffer: BytesMut::new(),
            part: Bytes::new(),
            max_bytes,
        }
    }

    /// Adds the next part of the stream. Call [`MessageDecoder::next`] until it returns `None` before the
    /// next part is added; memory is then bounded by one message and one part.
    pub fn push(&mut self, part: Bytes) {
        if self.buffer.is_empty() && self.part.is_empty() {
            self.part = part;
        } else {
            self.buffer.extend_from_slice(&part);
        }
    }

    /// The next complete message.
    ///
    /// # Errors
    /// [`MessageError`] if the prefix is invalid.
    #[allow(
        clippy::should_implement_trait,
        reason = "the end is not final, and there are errors"
    )]
    pub fn next(&mut self) -> Result<Option<TripleMessage>, MessageError> {
        if self.buffer.is_empty() {
            match self.split(&self.part)? {
                Some((compressed, length)) => {
                    self.part.advance(PREFIX_BYTES);
                    let body = self.part.split_to(length);
                    return Ok(Some(TripleMessage { compressed, body }));
                }
                None => self.buffer.extend_from_slice(&std::mem::take(&mut self.part)),
            }
            return Ok(None);
        }
        let Some((compressed, length)) = self.split(&self.buffer)? else {
            return Ok(None);
        };
        self.buffer.advance(PREFIX_BYTES);
        let body = self.buffer.split_to(length).freeze();
        // Otherwise an idle stream keeps the memory of its longest message.
        if length > MAX_KEPT_BYTES {
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        Ok(Some(TripleMessage { compressed, body }))
    }

    /// Checks that the stream did not end within a message.
    ///
    /// # Errors
    /// [`MessageError::Incomplete`] if it did.
    pub fn finish(&self) -> Result<(), MessageError> {
        match self.buffer.is_empty() && self.part.is_empty() {
            true => Ok(()),
            false => Err(MessageError::Incomplete),
        }
    }

    /// Flag and length of the first message in `bytes`, if it is complete.
    fn split(&self, bytes: &[u8]) -> Result<Option<(bool, usize)>, MessageError> {
        let [flags, length @ ..] = match bytes.first_chunk::<PREFIX_BYTES>() {
            Some(prefix) => *prefix,
            None => return Ok(None),
        };
        if flags & !COMPRESSED != 0 {
            return Err(MessageError::Flags(flags));
        }
        let length = u32::from_be_bytes(length) as usize;
        if length > self.max_bytes {
            return Err(MessageError::TooLong {
                bytes: length,
                limit: self.max_bytes,
            });
        }
        Ok((bytes.len() >= PREFIX_BYTES + length).then_some((flags == COMPRESSED, length)))
    }
}

/// Appends a message with its prefix. `write` appends the body.
pub fn write_message<E>(
    out: &mut BytesMut,
    compressed: bool,
    write: impl FnOnce(&mut BytesMut) -> Result<(), E>,
) -> Result<(), E> {
    let start = out.len();
    out.put_u8(if compressed { COMPRESSED } else { 0 });
    out.put_u32(0);
    if let Err(error) = write(out) {
        out.truncate(start);
        return Err(error);
    }
    // A body of 4 GiB does not fit in memory limits; the receiver would reject it anyway.
    let length = u32::try_from(out.len() - start - PREFIX_BYTES).unwrap_or(u32::MAX);
    if let Some(position) = out.get_mut(start + 1..start + PREFIX_BYTES) {
        position.copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;

    fn stream(bodies: &[&[u8]]) -> Bytes {
        let mut out = BytesMut::new();
        for body in bodies {
            let write = |out: &mut BytesMut| {
                out.extend_from_slice(body);
                Ok::<_, Infallible>(())
            };
            write_message(&mut out, body.len() % 2 == 1, write).unwrap();
        }
        out.freeze()
    }

    #[test]
    fn messages_are_found_wherever_the_parts_end() {
        let bodies: [&[u8]; 4] = [b"one", b"", b"four", b"a longer message"];
        let stream = stream(&bodies);
        for length in 1..=stream.len() {
            let mut decoder = MessageDecoder::new(100);
            let mut found = Vec::new();
            for part in stream.chunks(length) {
                decoder.push(Bytes::copy_from_slice(part));
                while let Some(message) = decoder.next().unwrap() {
                    assert_eq!(message.compressed, message.body.len() % 2 == 1);
                    found.push(message.body);
                }
            }
            assert_eq!(found, bodies, "parts of {length} bytes");
            decoder.finish().unwrap();
        }
    }

    #[test]
    fn invalid_prefixes_are_rejected() {
        let next = |bytes: &'static [u8]| {
            let mut decoder = MessageDecoder::new(16);
            decoder.push(Bytes::from_static(bytes));
            decoder.next().map(|message| (message, decoder.finish()))
        };
        assert_eq!(next(&[2, 0, 0, 0, 0]), Err(MessageError::Flags(2)));
        let limit = MessageError::TooLong { bytes: 17, limit: 16 };
        assert_eq!(next(&[0, 0, 0, 0, 17]), Err(limit));
        assert_eq!(next(&[0, 0, 0]), Ok((None, Err(MessageError::Incomplete))));
        assert_eq!(next(&[0, 0, 0, 0, 2, 1]), Ok((None, Err(MessageError::Incomplete))));
    }
}
