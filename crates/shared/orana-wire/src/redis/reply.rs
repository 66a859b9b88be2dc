//! Decodes the replies of a server from a stream that arrives in pieces of any size. Data beyond the
//! limits is skipped without being stored, so that one oversized entry costs neither memory nor the
//! rest of the reply.

use bytes::{Buf, Bytes, BytesMut};

/// Maximum length of a line: an error, a status, a number or a length.
const MAX_LINE_BYTES: usize = 16 * 1024;

/// Maximum depth of nested arrays; real replies use three.
const MAX_ARRAY_DEPTH: usize = 8;

/// Maximum number of elements for which memory is reserved before they arrive.
const MAX_PREALLOCATED_ELEMENTS: usize = 1024;

/// Limits on the stored data of a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyLimits {
    /// Maximum bytes of one text. A longer text becomes [`RedisReply::TooLong`].
    pub text: usize,
    /// Maximum bytes of all texts of a reply. Further texts become [`RedisReply::TooLong`].
    pub total: usize,
    /// Maximum number of elements in all arrays of a reply. Further elements are skipped.
    pub elements: usize,
}

/// A decoded reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RedisReply {
    /// A simple string, usually `OK`.
    Status(String),
    /// An error message. Its first word is the kind of the error.
    Error(String),
    /// An integer.
    Number(i64),
    /// A bulk string.
    Text(Bytes),
    /// A text above the limits, which was skipped, and its length.
    TooLong(u64),
    /// Null: the key or field does not exist, or a transaction was aborted.
    Null,
    /// An array with as many elements as the limits allow.
    Array(Vec<RedisReply>),
}

/// Why the bytes are not a reply. The rest of the stream cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReplyDecodeError {
    /// The first byte is not one of the type markers.
    #[error("unexpected first byte {0:#04x}; the peer is not a Redis server")]
    Kind(u8),
    /// An invalid number or length.
    #[error("invalid number in a reply")]
    Number,
    /// A line that is too long or does not end with `\r\n`.
    #[error("a line of a reply is too long or has no valid end")]
    Line,
    /// The bytes after a text are not `\r\n`.
    #[error("a text in a reply is longer than announced")]
    Unterminated,
    /// Arrays are nested too deeply.
    #[error("arrays in a reply are nested more than {MAX_ARRAY_DEPTH} levels deep")]
    TooDeep,
}

/// Decodes replies from a stream.
#[derive(Debug, Default)]
pub struct ReplyDecoder {
    limits: ReplyLimits,
    /// The arrays that are not complete, the innermost last.
    unfinished: Vec<UnfinishedArray>,
    /// Remaining bytes to skip, including the line break after the text.
    bytes_to_skip: u64,
    /// Length of the text that is being skipped.
    skipped_length: Option<u64>,
    kept_bytes: usize,
    kept_elements: usize,
}

#[derive(Debug)]
struct UnfinishedArray {
    missing: u64,
    elements: Vec<RedisReply>,
}

impl Default for ReplyLimits {
    fn default() -> ReplyLimits {
        ReplyLimits {
            text: 1024 * 1024,
            total: 64 * 1024 * 1024,
            elements: 1_000_000,
        }
    }
}

impl ReplyDecoder {
    /// Starts at the beginning of a stream.
    pub fn new(limits: ReplyLimits) -> ReplyDecoder {
        ReplyDecoder {
            limits,
            ..ReplyDecoder::default()
        }
    }

    /// Consumes the bytes of the next reply from `input` and returns the reply once it is complete.
    /// Returns `None` if more bytes are needed. `input` never has to hold more than one text of maximum
    /// length.
    ///
    /// # Errors
    /// The bytes are not a reply. The rest of the stream cannot be decoded.
    pub fn next(&mut self, input: &mut BytesMut) -> Result<Option<RedisReply>, ReplyDecodeError> {
        loop {
            let Some(step) = self.read_element(input)? else {
                return Ok(None);
            };
            if let Some(reply) = step.and_then(|reply| self.complete(reply)) {
                self.kept_bytes = 0;
                self.kept_elements = 0;
                return Ok(Some(reply));
            }
        }
    }

    /// Reads one element. `None` if it is incomplete, `Some(None)` if it was the start of an array.
    fn read_element(&mut self, input: &mut BytesMut) -> Result<Option<Option<RedisReply>>, ReplyDecodeError> {
        if let Some(length) = self.skipped_length {
            let now = usize::try_from(self.bytes_to_skip)
                .unwrap_or(usize::MAX)
                .min(input.len());
            input.advance(now);
            self.bytes_to_skip -= now as u64;
            if self.bytes_to_skip > 0 {
                return Ok(None);
            }
            self.skipped_length = None;
            return Ok(Some(Some(RedisReply::TooLong(length))));
        }
        let Some(end) = input.iter().take(MAX_LINE_BYTES).position(|byte| *byte == b'\n') else {
            return match input.first() {
                Some(kind) if !b"+-:$*".contains(kind) => Err(ReplyDecodeError::Kind(*kind)),
                _ if input.len() >= MAX_LINE_BYTES => Err(ReplyDecodeError::Line),
                _ => Ok(None),
            };
        };
        let line = input.get(..end).unwrap_or_default();
        let Some((kind, line)) = line.split_first() else {
            return Err(ReplyDecodeError::Kind(b'\n'));
        };
        if !b"+-:$*".contains(kind) {
            return Err(ReplyDecodeError::Kind(*kind));
        }
        let line = line.strip_suffix(b"\r").ok_or(ReplyDecodeError::Line)?;
        let reply = match kind {
            b'+' => RedisReply::Status(String::from_utf8_lossy(line).into_owned()),
            b'-' => RedisReply::Error(String::from_utf8_lossy(line).into_owned()),
            b':' => RedisReply::Number(parse_number(line)?),
            b'$' => match parse_length(line)? {
                None => RedisReply::Null,
                Some(length) => return self.read_text(input, end + 1, length),
            },
            _ => match parse_length(line)? {
                None => RedisReply::Null,
                Some(0) => RedisReply::Array(Vec::new()),
                Some(left) => {
                    if self.unfinished.len() == MAX_ARRAY_DEPTH {
                        return Err(ReplyDecodeError::TooDeep);
                    }
                    let room = usize::try_from(left)
                        .unwrap_or(usize::MAX)
                        .min(MAX_PREALLOCATED_ELEMENTS);
                    let elements = Vec::with_capacity(room);
                    self.unfinished.push(UnfinishedArray {
                        missing: left,
                        elements,
                    });
                    input.advance(end + 1);
                    return Ok(Some(None));
                }
            },
        };
        input.advance(end + 1);
        Ok(Some(Some(reply)))
    }

    /// Reads a text that begins at `start` of the input.
    fn read_text(
        &mut self,
        input: &mut BytesMut,
        start: usize,
        length: u64,
    ) -> Result<Option<Option<RedisReply>>, ReplyDecodeError> {
        let room = self.limits.text.min(self.limits.total.saturating_sub(self.kept_bytes));
        let short = usize::try_from(length).ok().filter(|length| *length <= room);
        let Some(length) = short else {
            input.advance(start);
            self.bytes_to_skip = length.saturating_add(2);
            self.skipped_length = Some(length);
            return self.read_element(input);
        };
        if input.len() < start + length + 2 {
            return Ok(None);
        }
        input.advance(start);
        let text = input.split_to(length).freeze();
        if !input.starts_with(b"\r\n") {
            return Err(ReplyDecodeError::Unterminated);
        }
        input.advance(2);
        self.kept_bytes += length;
        Ok(Some(Some(RedisReply::Text(text))))
    }

    /// Adds an element to the innermost array. Returns the reply if this completes it.
    fn complete(&mut self, mut reply: RedisReply) -> Option<RedisReply> {
        while let Some(mut open) = self.unfinished.pop() {
            if self.kept_elements < self.limits.elements {
                self.kept_elements += 1;
                open.elements.push(reply);
            }
            open.missing -= 1;
            if open.missing > 0 {
                self.unfinished.push(open);
                return None;
            }
            reply = RedisReply::Array(open.elements);
        }
        Some(reply)
    }
}

fn parse_number(digits: &[u8]) -> Result<i64, ReplyDecodeError> {
    let digits = std::str::from_utf8(digits).map_err(|_| ReplyDecodeError::Number)?;
    digits.parse().map_err(|_| ReplyDecodeError::Number)
}

/// Parses a length; -1 means null.
fn parse_length(digits: &[u8]) -> Result<Option<u64>, ReplyDecodeError> {
    match parse_number(digits)? {
        -1 => Ok(None),
        length => u64::try_from(length).map(Some).map_err(|_| ReplyDecodeError::Number),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(bytes: &[u8], limits: ReplyLimits) -> Result<Vec<RedisReply>, ReplyDecodeError> {
        let mut decoder = ReplyDecoder::new(limits);
        let mut input = BytesMut::from(bytes);
        std::iter::from_fn(|| decoder.next(&mut input).transpose()).collect()
    }

    fn text(text: &'static str) -> RedisReply {
        RedisReply::Text(Bytes::from_static(text.as_bytes()))
    }

    #[test]
    fn every_kind_of_reply_is_read() {
        let bytes =
            b"+OK\r\n-WRONGTYPE no\r\n:-7\r\n$2\r\na\n\r\n$-1\r\n*-1\r\n*0\r\n*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n";
        assert_eq!(
            read(bytes, ReplyLimits::default()).unwrap(),
            [
                RedisReply::Status("OK".into()),
                RedisReply::Error("WRONGTYPE no".into()),
                RedisReply::Number(-7),
                text("a\n"),
                RedisReply::Null,
                RedisReply::Null,
                RedisReply::Array(vec![]),
                RedisReply::Array(vec![text("0"), RedisReply::Array(vec![text("k")])]),
            ]
        );
    }

    #[test]
    fn oversized_texts_are_skipped_and_the_rest_is_decoded() {
        let limits = ReplyLimits {
            text: 3,
            total: 5,
            elements: 4,
        };
        let bytes = b"*6\r\n$3\r\nabc\r\n$4\r\nabcd\r\n$2\r\nde\r\n$1\r\nf\r\n$1\r\ng\r\n:1\r\n$3\r\nxyz\r\n";
        assert_eq!(
            read(bytes, limits).unwrap(),
            [
                RedisReply::Array(vec![
                    text("abc"),
                    RedisReply::TooLong(4),
                    text("de"),
                    RedisReply::TooLong(1)
                ]),
                text("xyz"),
            ]
        );
    }

    #[test]
    fn invalid_replies_are_reported_at_once() {
        for (bytes, error) in [
            (&b"HTTP/1.1 400"[..], ReplyDecodeError::Kind(b'H')),
            (b"\n", ReplyDecodeError::Kind(b'\n')),
            (b"$x\r\n", ReplyDecodeError::Number),
            (b"$-2\r\n", ReplyDecodeError::Number),
            (b"*99999999999999999999\r\n", ReplyDecodeError::Number),
            (b"+OK\n", ReplyDecodeError::Line),
            (b"$1\r\nabc", ReplyDecodeError::Unterminated),
            (&b"*1\r\n".repeat(9), ReplyDecodeError::TooDeep),
            (&b"+".repeat(MAX_LINE_BYTES), ReplyDecodeError::Line),
        ] {
            assert_eq!(
                read(bytes, ReplyLimits::default()),
                Err(error),
                "{:?}",
                String::from_utf8_lossy(bytes)
            );
        }
    }

    #[test]
    fn a_huge_announced_length_reserves_no_memory() {
        let bytes = b"*9223372036854775807\r\n$9223372036854775807\r\nabc";
        assert_eq!(read(bytes, ReplyLimits::default()).unwrap(), []);
    }

    fn any_reply() -> impl Strategy<Value = Vec<u8>> {
        let leaf = prop_oneof![
            "[a-z ]{0,8}".prop_map(|text| format!("+{text}\r\n").into_bytes()),
            any::<i64>().prop_map(|number| format!(":{number}\r\n").into_bytes()),
            proptest::collection::vec(any::<u8>(), 0..12).prop_map(|text| {
                let mut bytes = format!("${}\r\n", text.len()).into_bytes();
                bytes.extend(text);
                bytes.extend(b"\r\n");
                bytes
            }),
        ];
        leaf.prop_recursive(3, 16, 4, |inner| {
            proptest::collection::vec(inner, 0..4).prop_map(|elements| {
                let mut bytes = format!("*{}\r\n", elements.len()).into_bytes();
                elements.iter().for_each(|element| bytes.extend(element));
                bytes
            })
        })
    }

    proptest! {
        #[test]
        fn replies_may_arrive_in_pieces_of_any_size(
            replies in proptest::collection::vec(any_reply(), 0..4),
            piece in 1usize..7,
        ) {
            let bytes = replies.concat();
            let limits = ReplyLimits { text: 8, ..ReplyLimits::default() };
            let whole = read(&bytes, limits).unwrap();
            prop_assert_eq!(whole.len(), replies.len());
            let mut decoder = ReplyDecoder::new(limits);
            let mut input = BytesMut::new();
            let mut pieces = Vec::new();
            for piece in bytes.chunks(piece) {
                input.extend_from_slice(piece);
                while let Some(reply) = decoder.next(&mut input).unwrap() {
                    pieces.push(reply);
                }
            }
            prop_assert_eq!(whole, pieces);
            prop_assert!(input.is_empty());
        }

        #[test]
        fn decoding_any_bytes_terminates(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            let _ = read(&bytes, ReplyLimits::default());
        }
    }
}
