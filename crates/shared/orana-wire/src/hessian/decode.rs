//! Decodes scalar values and maintains the three tables of a stream: containers, classes and types.
//!
//! A reference on the wire contains the number of a container. When a typed reader finds a reference,
//! the decoder jumps to that container, reads it again and continues after the reference. A
//! [`StreamPosition`] records how many entries the tables had at that point.
//! [`containers`](super::containers) reads lists, maps and objects.

use std::borrow::Cow;

use smallvec::SmallVec;

use super::definitions::DefinitionTable;
use super::error::DecodeError;
use super::kind::HessianKind;
use super::limits::DecodeLimits;
use super::node::ValueNode;
use super::text::TextReader;
use super::text::ascii_str;

/// A position in the stream with the sizes of the tables at that point.
#[derive(Debug, Clone, Copy)]
pub(super) struct StreamPosition {
    pub(super) byte: usize,
    pub(super) containers: usize,
    pub(super) classes: usize,
    pub(super) types: usize,
}

/// A position to which a decoder can return, see [`Decoder::mark`].
#[derive(Debug, Clone, Copy)]
pub struct DecoderMark {
    at: StreamPosition,
    inside: usize,
    depth: usize,
}

/// Reads Hessian values, in an implementation of [`FromHessian`](super::FromHessian). Each method reads the next value.
#[derive(Debug)]
pub struct Decoder<'a> {
    input: &'a [u8],
    pub(super) at: StreamPosition,
    pub(super) limits: DecodeLimits,
    pub(super) depth: usize,
    values: usize,
    /// Number of bytes that were read again because of references.
    replayed: usize,
    /// The start of each container, by its number.
    pub(super) container_positions: SmallVec<StreamPosition, 12>,
    /// The containers that were read as [`Value`](super::Value)s, by their number.
    pub(super) nodes: Vec<Option<ValueNode>>,
    pub(super) definitions: DefinitionTable<'a>,
    /// The number of the container that is being read.
    pub(super) current_container: usize,
    /// Address of the stack when the outermost container was entered.
    pub(super) stack_base: usize,
}

// ------------------------------------------------------------------------------------------------

impl<'a> Decoder<'a> {
    /// Creates a decoder with the default limits.
    pub fn new(input: &'a [u8]) -> Self {
        Decoder::with_limits(input, DecodeLimits::DEFAULT)
    }

    /// Creates a decoder with other limits.
    #[doc(hidden)]
    pub fn with_limits(input: &'a [u8], limits: DecodeLimits) -> Self {
        Decoder {
            input,
            at: StreamPosition {
                byte: 0,
                containers: 0,
                classes: 0,
                types: 0,
            },
            limits,
            depth: 0,
            values: 0,
            replayed: 0,
            container_positions: SmallVec::new(),
            nodes: Vec::new(),
            definitions: DefinitionTable::default(),
            current_container: 0,
            stack_base: 0,
        }
    }

    /// The bytes that are not read yet.
    pub fn rest(&self) -> &'a [u8] {
        self.input.get(self.at.byte..).unwrap_or(&[])
    }

    /// The current position, for [`rewind`](Self::rewind).
    #[doc(hidden)]
    pub fn mark(&self) -> DecoderMark {
        DecoderMark {
            at: self.at,
            inside: self.current_container,
            depth: self.depth,
        }
    }

    /// The number of the container that is being read, or of the last one. It identifies the container
    /// within the stream.
    #[doc(hidden)]
    pub fn current_container(&self) -> usize {
        self.current_container
    }

    /// Returns to a mark of this decoder in the same container. This also works after an error.
    #[doc(hidden)]
    pub fn rewind(&mut self, mark: DecoderMark) -> Result<(), DecodeError> {
        self.charge_replay(mark.at.byte)?;
        self.at = mark.at;
        self.current_container = mark.inside;
        self.depth = mark.depth;
        // A container that was being built when an error occurred is never completed.
        self.nodes.truncate(mark.at.containers);
        Ok(())
    }

    /// The kind of the next value. A class definition counts as the object that follows it.
    #[inline]
    pub fn peek(&self) -> Result<HessianKind, DecodeError> {
        match self.kind() {
            Some(kind) => Ok(kind),
            None => Err(self.invalid_opcode()),
        }
    }

    #[inline]
    fn kind(&self) -> Option<HessianKind> {
        let byte = self
            .input
            .get(self.at.byte)
            .filter(|_| self.at.byte < self.limits.bytes)?;
        HessianKind::from_opcode(*byte)
    }

    /// The error for a byte that does not start a value.
    #[cold]
    fn invalid_opcode(&self) -> DecodeError {
        match self.peek_byte() {
            Ok(byte) => DecodeError::Opcode { byte, at: self.at.byte },
            Err(error) => error,
        }
    }

    /// Consumes a null, if it is next.
    #[inline]
    pub fn null(&mut self) -> Result<bool, DecodeError> {
        let null = self.peek_byte()? == 0x4e;
        if null {
            self.start_value()?;
        }
        Ok(null)
    }

    /// Reads a boolean.
    pub fn bool(&mut self) -> Result<bool, DecodeError> {
        match self.expect(HessianKind::Bool, "a boolean")? {
            0x54 => Ok(true),
            _ => Ok(false),
        }
    }

    /// Reads an integral number: an int, a long, or a double without a fraction. Java converts between
    /// them as well.
    #[inline]
    pub fn integer(&mut self) -> Result<i64, DecodeError> {
        match self.peek()? {
            HessianKind::Int | HessianKind::Long => {}
            HessianKind::Double => return self.integer_from_double(),
            found => return Err(DecodeError::unexpected("an integer", found)),
        }
        let first = self.start_value()?;
        let high = |base: u8| i64::from(first) - i64::from(base);
        Ok(match first {
            0x80..=0xbf => high(0x90),
            0xc0..=0xcf => (high(0xc8) << 8) + i64::from(self.byte()?),
            0xd0..=0xd7 => (high(0xd4) << 16) + i64::from(u16::from_be_bytes(self.read_array()?)),
            0xd8..=0xef => high(0xe0),
            0xf0..=0xff => (high(0xf8) << 8) + i64::from(self.byte()?),
            0x38..=0x3f => (high(0x3c) << 16) + i64::from(u16::from_be_bytes(self.read_array()?)),
            0x4c => i64::from_be_bytes(self.read_array()?),
            _ => i64::from(i32::from_be_bytes(self.read_array()?)),
        })
    }

    fn integer_from_double(&mut self) -> Result<i64, DecodeError> {
        let number = self.double()?;
        // Both bounds are exact doubles. -2^63 is within the range, 2^63 is not.
        if number.fract() == 0.0 && (-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&number) {
            #[allow(clippy::cast_possible_truncation, reason = "checked on the line above")]
            return Ok(number as i64);
        }
        Err(DecodeError::Range("an integer"))
    }

    /// Reads a number as a double.
    pub fn double(&mut self) -> Result<f64, DecodeError> {
        match self.peek()? {
            HessianKind::Double => {}
            HessianKind::Int | HessianKind::Long => {
                #[allow(clippy::cast_precision_loss, reason = "Java converts in the same way")]
                return Ok(self.integer()? as f64);
            }
            found => return Err(DecodeError::unexpected("a number", found)),
        }
        Ok(match self.start_value()? {
            0x5b => 0.0,
            0x5c => 1.0,
            0x5d => f64::from(i8::from_be_bytes(self.read_array()?)),
            0x5e => f64::from(i16::from_be_bytes(self.read_array()?)),
            0x5f => 0.001 * f64::from(i32::from_be_bytes(self.read_array()?)),
            _ => f64::from_be_bytes(self.read_array()?),
        })
    }

    /// Reads a date in milliseconds since 1970.
    pub fn date(&mut self) -> Result<i64, DecodeError> {
        match self.expect(HessianKind::Date, "a date")? {
            0x4b => Ok(i64::from(i32::from_be_bytes(self.read_array()?)) * 60_000),
            _ => Ok(i64::from_be_bytes(self.read_array()?)),
        }
    }

    /// Reads a string. It is borrowed if Java's encoding equals UTF-8.
    #[inline]
    pub fn text(&mut self) -> Result<Cow<'a, str>, DecodeError> {
        match self.ascii_text() {
            Some(plain) => Ok(Cow::Borrowed(plain)),
            None => self.any_text(),
        }
    }

    /// Reads a string if it is a single chunk of ASCII, as most strings are. Returns `None` otherwise,
    /// without consuming anything. The small return type fits into registers, which makes half of the
    /// speedup.
    #[inline]
    pub(super) fn ascii_text(&mut self) -> Option<&'a str> {
        let (start, units) = match *self.rest() {
            [first @ 0x00..=0x1f, ..] => (self.at.byte + 1, usize::from(first)),
            [first @ 0x30..=0x33, second, ..] => {
                let high = usize::from(first - 0x30) << 8;
                (self.at.byte + 2, high | usize::from(second))
            }
            _ => return None,
        };
        let end = start + units;
        let plain = self.input.get(start..end).and_then(ascii_str)?;
        if self.at.byte >= self.limits.bytes || self.values >= self.limits.values {
            return None;
        }
        self.values += 1;
        self.at.byte = end;
        Some(plain)
    }

    pub(super) fn any_text(&mut self) -> Result<Cow<'a, str>, DecodeError> {
        let first = self.expect(HessianKind::Text, "a string")?;
        let units = self.chunk_units(first)?;
        self.text_chunks(first, units)
    }

    /// Reads a string in chunks. The first byte and the length of the first chunk are already consumed.
    fn text_chunks(&mut self, mut first: u8, mut units: usize) -> Result<Cow<'a, str>, DecodeError> {
        let mut text = TextReader::default();
        loop {
            let taken = text.read_chunk(self.rest(), units)?;
            self.at.byte += taken;
            if first != 0x52 {
                return Ok(text.finish());
            }
            first = self.byte()?;
            units = self.chunk_units(first)?;
        }
    }

    /// Reads the length of a string chunk. Its first byte is already consumed.
    #[inline]
    fn chunk_units(&mut self, first: u8) -> Result<usize, DecodeError> {
        Ok(match first {
            0x00..=0x1f => usize::from(first),
            0x30..=0x33 => usize::from(first - 0x30) << 8 | usize::from(self.byte()?),
            0x52 | 0x53 => usize::from(u16::from_be_bytes(self.read_array()?)),
            byte => return Err(self.invalid_chunk_opcode(byte)),
        })
    }

    /// Reads a byte array. It is borrowed if it is a single chunk.
    pub fn binary(&mut self) -> Result<Cow<'a, [u8]>, DecodeError> {
        let mut first = self.expect(HessianKind::Binary, "a byte array")?;
        let mut bytes = Cow::Borrowed(&[][..]);
        loop {
            let length = match first {
                0x20..=0x2f => usize::from(first - 0x20),
                0x34..=0x37 => usize::from(first - 0x34) << 8 | usize::from(self.byte()?),
                0x41 | 0x42 => usize::from(u16::from_be_bytes(self.read_array()?)),
                byte => return Err(self.invalid_chunk_opcode(byte)),
            };
            let chunk = self.read_bytes(length)?;
            if bytes.is_empty() {
                bytes = Cow::Borrowed(chunk);
            } else {
                bytes.to_mut().extend_from_slice(chunk);
            }
            if first != 0x41 {
                return Ok(bytes);
            }
            first = self.byte()?;
        }
    }

    // --------------------------------------------------------------------------------------------

    /// Consumes the first byte of a value of this kind.
    #[inline]
    fn expect(&mut self, kind: HessianKind, wanted: &'static str) -> Result<u8, DecodeError> {
        let found = self.peek()?;
        if found == kind {
            self.start_value()
        } else {
            Err(DecodeError::unexpected(wanted, found))
        }
    }

    /// Consumes the first byte of a value and counts the value.
    #[inline]
    pub(super) fn start_value(&mut self) -> Result<u8, DecodeError> {
        self.count_value()?;
        self.byte()
    }

    #[inline]
    fn count_value(&mut self) -> Result<(), DecodeError> {
        self.values += 1;
        if self.values > self.limits.values {
            return Err(DecodeError::Count);
        }
        Ok(())
    }

    #[inline]
    pub(super) fn peek_byte(&self) -> Result<u8, DecodeError> {
        if self.at.byte >= self.limits.bytes {
            return Err(DecodeError::Bytes);
        }
        match self.input.get(self.at.byte) {
            Some(byte) => Ok(*byte),
            None => Err(DecodeError::Truncated),
        }
    }

    #[inline]
    pub(super) fn byte(&mut self) -> Result<u8, DecodeError> {
        let byte = self.peek_byte()?;
        self.at.byte += 1;
        Ok(byte)
    }

    #[inline]
    pub(super) fn read_array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let Some(chunk) = self.rest().first_chunk::<N>() else {
            return Err(DecodeError::Truncated);
        };
        self.at.byte += N;
        Ok(*chunk)
    }

    fn read_bytes(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let Some(taken) = self.rest().get(..length) else {
            return Err(DecodeError::Truncated);
        };
        self.at.byte += length;
        Ok(taken)
    }

    fn invalid_chunk_opcode(&self, byte: u8) -> DecodeError {
        DecodeError::Opcode {
            byte,
            at: self.at.byte.saturating_sub(1),
        }
    }

    /// Reads a length. Every element takes at least one byte, so the length cannot exceed the remaining
    /// bytes.
    pub(super) fn length(&mut self) -> Result<usize, DecodeError> {
        let length = self.index()?;
        let length = usize::try_from(length).map_err(|_| DecodeError::Length(length))?;
        if length > self.rest().len() {
            return Err(DecodeError::Truncated);
        }
        Ok(length)
    }

    /// Reads an index into one of the tables.
    pub(super) fn index(&mut self) -> Result<i32, DecodeError> {
        match self.peek()? {
            HessianKind::Int => i32::try_from(self.integer()?).map_err(|_| DecodeError::Range("an int")),
            found => Err(DecodeError::unexpected("an int", found)),
        }
    }

    /// Counts the bytes from `byte` to the current position as read again.
    pub(super) fn charge_replay(&mut self, byte: usize) -> Result<(), DecodeError> {
        self.replayed = self.replayed.saturating_add(self.at.byte.saturating_sub(byte));
        if self.replayed > self.limits.bytes {
            return Err(DecodeError::Bytes);
        }
        Ok(())
    }
}
