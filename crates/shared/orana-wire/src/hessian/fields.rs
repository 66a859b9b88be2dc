//! The Java class and fields of a struct. `#[derive(Hessian)]` implements these traits. A manual
//! implementation is only needed for types with several wire formats.
//!
//! On the wire, an object contains the fields of its class and of all parent classes, without any
//! distinction. A Rust struct holds its parent in a field. Therefore the fields of a struct are written
//! and read separately from the object around them.

use super::class_layout::ClassField;
use super::decode::Decoder;
use super::encode::Encoder;
use super::error::{DecodeError, EncodeError};

/// A type with a Java class.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no Java class",
    note = "derive `Hessian` and name the class: `#[hessian(class = \"org.example.Order\")]`"
)]
pub trait HasJavaClass {
    /// The class name, for instance `org.example.Order$Item`.
    const CLASS: &'static str;
}

/// A struct that can be written as the fields of an object.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no Java fields",
    note = "only a struct that derives `Hessian` can be flattened into another"
)]
pub trait ToFields {
    /// The fields in wire order.
    const FIELDS: &'static [ClassField];

    /// Appends the value of each field.
    fn to_fields(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError>;
}

/// A struct that can be read from the fields of an object.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be read from the fields of an object",
    note = "only a struct that derives `Hessian` can be flattened into another"
)]
pub trait FromFields: Sized {
    /// The fields that have been read so far.
    type Read: Default;

    /// Reads the value of field `name` if the struct or a parent has such a field. Returns whether it
    /// has.
    fn read_field(read: &mut Self::Read, name: &str, input: &mut Decoder<'_>) -> Result<bool, DecodeError>;

    /// Builds the struct after all fields have been read.
    fn complete(read: Self::Read) -> Result<Self, DecodeError>;
}
