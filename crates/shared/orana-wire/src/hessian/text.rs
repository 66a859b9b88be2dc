//! Strings in Java's format: the length counts UTF-16 code units, and each unit is encoded separately
//! in one to three bytes.
//!
//! A character above U+FFFF therefore consists of two units of three bytes, which is not valid UTF-8.
//! Java strings can contain unpaired surrogates, Rust strings cannot; they are replaced by U+FFFD.

use std::borrow::Cow;

use bytes::{BufMut, BytesMut};

use super::error::DecodeError;

/// Maximum number of units in a chunk, the same as in Java.
const MAX_CHUNK_UNITS: usize = 0x8000;
const MAX_DIRECT_UNITS: usize = 0x1f;
const MAX_SHORT_UNITS: usize = 0x3ff;

// ------------------------------------------------------------------------------------------------

/// Collects the chunks of a string. The text is borrowed as long as the bytes are valid UTF-8.
#[derive(Debug, Default)]
pub(super) struct TextReader<'a> {
    text: Cow<'a, str>,
    /// A high surrogate whose low surrogate may follow in the next chunk.
    high_surrogate: Option<u16>,
}

impl<'a> TextReader<'a> {
    /// Reads `units` units from the start of `bytes` and returns the number of consumed bytes.
    #[inline]
    pub(super) fn read_chunk(&mut self, bytes: &'a [u8], units: usize) -> Result<usize, DecodeError> {
        // Every unit has at least one byte, so `units` bytes of ASCII are exactly `units` units.
        if let Some(plain) = bytes.get(..units).and_then(ascii_str) {
            self.replace_lone_surrogate();
            self.push(plain);
            return Ok(units);
        }
        self.read_units(bytes, units)
    }

    /// The complete string.
    pub(super) fn finish(mut self) -> Cow<'a, str> {
        self.replace_lone_surrogate();
        self.text
    }

    fn read_units(&mut self, bytes: &'a [u8], units: usize) -> Result<usize, DecodeError> {
        if units > bytes.len() {
            return Err(DecodeError::Truncated);
        }
        let mut taken = 0;
        let mut plain_from = 0;
        for _ in 0..units {
            let (unit, length) = decode_unit(bytes.get(taken..).unwrap_or(&[]))?;
            let ordinary = !matches!(unit, 0xd800..=0xdfff) && length == utf8_length(unit);
            if !ordinary || self.high_surrogate.is_some() {
                self.push_bytes(bytes.get(plain_from..taken));
                self.push_unit(unit);
                plain_from = taken + length;
            }
            taken += length;
        }
        self.push_bytes(bytes.get(plain_from..taken));
        Ok(taken)
    }

    fn push_bytes(&mut self, bytes: Option<&'a [u8]>) {
        // Every unit was checked, so these bytes are valid UTF-8.
        if let Some(Ok(text)) = bytes.map(std::str::from_utf8) {
            self.push(text);
        }
    }

    fn push(&mut self, text: &'a str) {
        if self.text.is_empty() {
            self.text = Cow::Borrowed(text);
        } else if !text.is_empty() {
            self.text.to_mut().push_str(text);
        }
    }

    fn push_unit(&mut self, unit: u16) {
        let pair = self.high_surrogate.take().map(|high| [high, unit]);
        match (pair, unit) {
            (Some(pair), 0xdc00..=0xdfff) => {
                for character in char::decode_utf16(pair) {
                    self.text
                        .to_mut()
                        .push(character.unwrap_or(char::REPLACEMENT_CHARACTER));
                }
                return;
            }
            (Some(_), _) => self.text.to_mut().push(char::REPLACEMENT_CHARACTER),
            (None, _) => {}
        }
        match unit {
            0xd800..=0xdbff => self.high_surrogate = Some(unit),
            unit => {
                let character = char::from_u32(u32::from(unit)).unwrap_or(char::REPLACEMENT_CHARACTER);
                self.text.to_mut().push(character);
            }
        }
    }

    fn replace_lone_surrogate(&mut self) {
        if self.high_surrogate.take().is_some() {
            self.text.to_mut().push(char::REPLACEMENT_CHARACTER);
        }
    }
}

/// Decodes the first unit and returns its number of bytes.
fn decode_unit(bytes: &[u8]) -> Result<(u16, usize), DecodeError> {
    let low = |byte: u8| match byte {
        0x80..=0xbf => Ok(u16::from(byte & 0x3f)),
        _ => Err(DecodeError::Text),
    };
    match *bytes {
        [byte @ 0..=0x7f, ..] => Ok((u16::from(byte), 1)),
        [a @ 0xc0..=0xdf, b, ..] => Ok((u16::from(a & 0x1f) << 6 | low(b)?, 2)),
        [a @ 0xe0..=0xef, b, c, ..] => Ok((u16::from(a & 0x0f) << 12 | low(b)? << 6 | low(c)?, 3)),
        [] | [0xc0..=0xef, ..] => Err(DecodeError::Truncated),
        [..] => Err(DecodeError::Text),
    }
}

fn utf8_length(unit: u16) -> usize {
    match unit {
        0..=0x7f => 1,
        0x80..=0x7ff => 2,
        _ => 3,
    }
}

// ------------------------------------------------------------------------------------------------

/// Appends a string with the same chunks as Java.
#[inline]
pub(super) fn put_text(out: &mut BytesMut, text: &str) {
    if text.len() > MAX_SHORT_UNITS || !text.is_ascii() {
        return put_chunks(out, text);
    }
    match text.len() {
        length @ 0..=MAX_DIRECT_UNITS => out.put_u8(low_byte(length)),
        length => put_u16(out, 0x3000 | length),
    }
    out.put_slice(text.as_bytes());
}

fn put_chunks(out: &mut BytesMut, text: &str) {
    let ascii = text.is_ascii();
    let mut rest = text;
    // A text never has more units than bytes, so a text with few bytes need not be counted.
    while rest.len() > MAX_CHUNK_UNITS {
        let (units, length) = if ascii {
            (MAX_CHUNK_UNITS, MAX_CHUNK_UNITS)
        } else {
            first_chunk(rest)
        };
        if length == rest.len() {
            break;
        }
        let (chunk, tail) = rest.split_at_checked(length).unwrap_or((rest, ""));
        out.put_u8(0x52);
        put_u16(out, units);
        put_units(out, chunk);
        rest = tail;
    }
    let units = if ascii { rest.len() } else { count_units(rest) };
    if units <= MAX_DIRECT_UNITS {
        out.put_u8(low_byte(units));
    } else if units <= MAX_SHORT_UNITS {
        put_u16(out, 0x3000 | units);
    } else {
        out.put_u8(0x53);
        put_u16(out, units);
    }
    put_units(out, rest);
}

/// Units and bytes of the longest prefix that fits into a chunk and does not split a character.
fn first_chunk(text: &str) -> (usize, usize) {
    let mut units = 0;
    for (at, character) in text.char_indices() {
        if units + character.len_utf16() > MAX_CHUNK_UNITS {
            return (units, at);
        }
        units += character.len_utf16();
    }
    (units, text.len())
}

/// Number of UTF-16 units: one for each character, two for each character above U+FFFF.
fn count_units(text: &str) -> usize {
    let units = |byte: u8| usize::from(!matches!(byte, 0x80..=0xbf)) + usize::from(byte >= 0xf0);
    text.bytes().map(units).sum()
}

fn put_units(out: &mut BytesMut, text: &str) {
    let mut rest = text;
    if !text.bytes().any(|byte| byte >= 0xf0) {
        return out.put_slice(text.as_bytes());
    }
    while let Some(at) = rest.find(|character: char| character > '\u{ffff}') {
        let (plain, tail) = rest.split_at_checked(at).unwrap_or((rest, ""));
        out.put_slice(plain.as_bytes());
        let mut characters = tail.chars();
        for unit in characters.next().iter().flat_map(|character| {
            let mut pair = [0; 2];
            character.encode_utf16(&mut pair);
            pair
        }) {
            out.put_u8(0xe0 | low_byte(usize::from(unit >> 12)));
            out.put_u8(0x80 | low_byte(usize::from(unit >> 6 & 0x3f)));
            out.put_u8(0x80 | low_byte(usize::from(unit & 0x3f)));
        }
        rest = characters.as_str();
    }
    out.put_slice(rest.as_bytes());
}

/// Appends the low 16 bits, which are enough for the length of a chunk.
pub(super) fn put_u16(out: &mut BytesMut, value: usize) {
    out.put_slice(&[low_byte(value >> 8), low_byte(value)]);
}

/// The lowest eight bits.
pub(super) fn low_byte(value: usize) -> u8 {
    let [byte, ..] = value.to_le_bytes();
    byte
}

/// The bytes as text if they are ASCII, in which each byte is one of Java's characters.
pub(super) fn ascii_str(bytes: &[u8]) -> Option<&str> {
    if bytes.is_ascii() {
        str::from_utf8(bytes).ok()
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(chunks: &[(&[u8], usize)]) -> Result<String, DecodeError> {
        let mut reader = TextReader::default();
        for (bytes, units) in chunks {
            assert_eq!(reader.read_chunk(bytes, *units)?, bytes.len());
        }
        Ok(reader.finish().into_owned())
    }

    #[test]
    fn a_surrogate_pair_is_one_character_even_across_chunks() {
        let smile: &[u8] = b"\xed\xa0\xbd\xed\xb8\x80";
        assert_eq!(read(&[(smile, 2)]).unwrap(), "\u{1f600}");
        assert_eq!(read(&[(&smile[..3], 1), (&smile[3..], 1)]).unwrap(), "\u{1f600}");
        assert_eq!(read(&[(b"a\xed\xa0\xbd\xed\xb8\x80b", 4)]).unwrap(), "a\u{1f600}b");
    }

    #[test]
    fn an_unpaired_surrogate_is_replaced_and_nothing_else_is_lost() {
        assert_eq!(read(&[(b"a\xed\xa0\xbdb", 3)]).unwrap(), "a\u{fffd}b");
        assert_eq!(read(&[(b"\xed\xb8\x80b", 2)]).unwrap(), "\u{fffd}b");
        assert_eq!(
            read(&[(b"\xed\xa0\xbd\xed\xa0\xbd\xed\xb8\x80", 3)]).unwrap(),
            "\u{fffd}\u{1f600}"
        );
        assert_eq!(read(&[(b"\xed\xa0\xbd", 1), (b"ab", 2)]).unwrap(), "\u{fffd}ab");
        assert_eq!(read(&[(b"\xed\xa0\xbd", 1)]).unwrap(), "\u{fffd}");
    }

    #[test]
    fn valid_utf8_is_borrowed() {
        let mut reader = TextReader::default();
        reader.read_chunk("grüße 中".as_bytes(), 7).unwrap();
        assert!(matches!(reader.finish(), Cow::Borrowed("grüße 中")));
    }

    #[test]
    fn a_two_byte_nul_is_accepted_and_four_byte_characters_are_rejected() {
        assert_eq!(read(&[(b"a\xc0\x80b", 3)]).unwrap(), "a\0b");
        assert_eq!(read(&[("\u{1f600}".as_bytes(), 1)]), Err(DecodeError::Text));
        assert_eq!(read(&[(b"\xc3(", 1)]), Err(DecodeError::Text));
        assert_eq!(read(&[(b"\xe4\xb8", 1)]), Err(DecodeError::Truncated));
        assert_eq!(read(&[(b"ab", 3)]), Err(DecodeError::Truncated));
    }

    #[test]
    fn chunks_do_not_split_characters() {
        let mut out = BytesMut::new();
        put_text(&mut out, &format!("{}\u{1f600}", "x".repeat(32767)));
        assert_eq!(&out[..3], b"\x52\x7f\xff");
        assert_eq!(&out[3 + 32767..], b"\x02\xed\xa0\xbd\xed\xb8\x80");
    }
}
