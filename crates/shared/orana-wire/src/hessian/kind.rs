//! The kinds of values and their opcodes.

use std::fmt;

/// The kind of a value, as determined by its first byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum HessianKind {
    Null,
    Bool,
    Int,
    Long,
    Double,
    Date,
    Text,
    Binary,
    List,
    Map,
    Object,
    Reference,
}

/// The kind of the value that starts with each byte.
#[allow(
    clippy::indexing_slicing,
    reason = "a byte cannot exceed the array, and this runs at compile time"
)]
static KINDS: [Option<HessianKind>; 256] = {
    let mut kinds = [None; 256];
    let mut byte = 0u8;
    loop {
        kinds[byte as usize] = HessianKind::classify(byte);
        if byte == u8::MAX {
            break kinds;
        }
        byte += 1;
    }
};

impl HessianKind {
    /// The kind of the value that starts with `byte`.
    #[inline]
    pub(super) fn from_opcode(byte: u8) -> Option<HessianKind> {
        KINDS.get(usize::from(byte)).copied().flatten()
    }

    const fn classify(byte: u8) -> Option<HessianKind> {
        Some(match byte {
            0x00..=0x1f | 0x30..=0x33 | 0x52 | 0x53 => HessianKind::Text,
            0x20..=0x2f | 0x34..=0x37 | 0x41 | 0x42 => HessianKind::Binary,
            0x49 | 0x80..=0xd7 => HessianKind::Int,
            0x38..=0x3f | 0x4c | 0x59 | 0xd8..=0xff => HessianKind::Long,
            0x44 | 0x5b..=0x5f => HessianKind::Double,
            0x46 | 0x54 => HessianKind::Bool,
            0x4e => HessianKind::Null,
            0x4a | 0x4b => HessianKind::Date,
            0x55..=0x58 | 0x70..=0x7f => HessianKind::List,
            0x48 | 0x4d => HessianKind::Map,
            0x43 | 0x4f | 0x60..=0x6f => HessianKind::Object,
            0x51 => HessianKind::Reference,
            0x40 | 0x45 | 0x47 | 0x50 | 0x5a => return None,
        })
    }
}

impl fmt::Display for HessianKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            HessianKind::Null => "null",
            HessianKind::Bool => "a boolean",
            HessianKind::Int => "an int",
            HessianKind::Long => "a long",
            HessianKind::Double => "a double",
            HessianKind::Date => "a date",
            HessianKind::Text => "a string",
            HessianKind::Binary => "a byte array",
            HessianKind::List => "a list",
            HessianKind::Map => "a map",
            HessianKind::Object => "an object",
            HessianKind::Reference => "a reference",
        })
    }
}
