//! Errors of decoding and encoding.

use std::sync::Arc;

use super::kind::HessianKind;

/// Why a value could not be decoded. After an error, the position of the decoder is undefined until it
/// is rewound to a mark.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The bytes end within the value, or a length exceeds the remaining bytes.
    #[error("value is truncated")]
    Truncated,
    /// A byte that does not start a value.
    #[error("unexpected byte {byte:#04x} at position {at}")]
    Opcode {
        /// The byte.
        byte: u8,
        /// Its position.
        at: usize,
    },
    /// A value of another kind than expected.
    #[error("expected {wanted}, found {found}")]
    Unexpected {
        /// The expected kind.
        wanted: &'static str,
        /// The kind of the value.
        found: HessianKind,
    },
    /// A negative length.
    #[error("invalid length {0}")]
    Length(i32),
    /// A string that is not in Java's modified UTF-8.
    #[error("string is not valid in Java's modified UTF-8")]
    Text,
    /// A reference to a container that does not exist yet.
    #[error("reference to unknown container {0}")]
    Reference(i32),
    /// An object of an undefined class.
    #[error("class {0} is not defined")]
    Class(i32),
    /// The number of an unknown type.
    #[error("type {0} is not defined")]
    Type(i32),
    /// A number outside the range of the expected type.
    #[error("number does not fit {0}")]
    Range(&'static str),
    /// Containers are nested deeper than the limit. This also happens if a cycle is read as a type
    /// without cycles.
    #[error("values are nested too deeply")]
    Depth,
    /// More values than the limit, including values that are read again through references.
    #[error("too many values")]
    Count,
    /// More bytes than the limit, including bytes that are read again through references.
    #[error("too many bytes")]
    Bytes,
    /// An object without a required field.
    #[error("field `{0}` is missing")]
    Missing(&'static str),
    /// The value of a field could not be decoded.
    #[error(transparent)]
    Field(Box<FieldError>),
    /// An enum constant that the Rust enum does not have.
    #[error("`{}` has no constant `{}`", .0.expected, .0.found)]
    Constant(Box<UnknownName>),
    /// An object of an unexpected class.
    #[error("class `{}` does not belong to `{}`", .0.found, .0.expected)]
    UnexpectedClass(Box<UnknownName>),
    /// An object with invalid content, for instance a date in month 13.
    #[error("not a {0}")]
    Invalid(&'static str),
}

/// The error in the value of a field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("field `{field}` of `{class}`: {error}")]
pub struct FieldError {
    /// The class of the object.
    pub class: &'static str,
    /// The field.
    pub field: &'static str,
    /// Why the value could not be decoded.
    pub error: DecodeError,
}

/// A name in the stream that the Rust type does not declare.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownName {
    /// The Rust enum.
    pub expected: &'static str,
    /// The name, truncated if it is long.
    pub found: String,
}

/// Maximum length of a received name in an error.
const MAX_NAME_BYTES: usize = 200;

impl DecodeError {
    /// The error for a value of another kind than expected.
    #[cold]
    pub(crate) fn unexpected(wanted: &'static str, found: HessianKind) -> Self {
        DecodeError::Unexpected { wanted, found }
    }

    /// Adds the field in which the error occurred.
    #[cold]
    pub fn in_field(self, class: &'static str, field: &'static str) -> Self {
        let error = self;
        DecodeError::Field(Box::new(FieldError { class, field, error }))
    }

    /// The original error without the surrounding fields.
    pub fn innermost(&self) -> &DecodeError {
        let mut inner = self;
        while let DecodeError::Field(field) = inner {
            inner = &field.error;
        }
        inner
    }
}

impl UnknownName {
    pub(super) fn new(expected: &'static str, found: &str) -> Box<Self> {
        let cut = found.get(..found.floor_char_boundary(MAX_NAME_BYTES)).unwrap_or(found);
        let found = cut.to_owned();
        Box::new(UnknownName { expected, found })
    }
}

/// Why a value could not be encoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EncodeError {
    /// More elements than a length on the wire can express.
    #[error("{0} elements are too many to encode")]
    Length(usize),
    /// A number outside the range of a Java `long`.
    #[error("number {0} does not fit a Java long")]
    Range(u64),
    /// A back reference to a container that was dropped.
    #[error("a value refers to an enclosing container that no longer exists")]
    DanglingReference,
    /// An object whose values do not match the fields of its class.
    #[error("an object of `{0}` must have exactly one value for each field")]
    Fields(Arc<str>),
    /// The variant for unknown constants, which has no name in Java.
    #[error("variant `{0}` represents unknown constants and cannot be encoded")]
    Constant(&'static str),
    /// A container that was created with [`ValueNode::unfilled`](super::ValueNode::unfilled) and never
    /// filled.
    #[error("a container was never filled")]
    Unfilled,
}
