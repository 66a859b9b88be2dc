//! Conversion between Rust types and Hessian.
//!
//! | Rust | Java |
//! |---|---|
//! | `bool`, `i8` `i16` `i32` `u8` `u16`, `i64` `u32`, `f32` `f64` | boolean, int, long, double |
//! | `char`, strings | String |
//! | `Vec<u8>` | byte[] |
//! | any other `Vec`, slice, set | a list without a type, which Java reads into any collection or array |
//! | maps | a HashMap |
//! | `Option` | null or the value |
//! | `Box`, `Arc` | the value they point to |
//!
//! Structs and enums use `#[derive(Hessian)]` from the crate `orana-macros`.

mod collection;
mod pointer;
mod scalar;

use super::decode::Decoder;
use super::encode::Encoder;
use super::error::{DecodeError, EncodeError};
use super::value::Value;

/// A type that can be sent to Java. Structs and enums get it from `#[derive(Hessian)]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be written as Hessian",
    note = "derive `Hessian` for your own type and name its Java class: `#[hessian(class = \"org.example.Order\")]`",
    note = "a struct without a class can only be used in a field with `#[hessian(flatten)]`"
)]
pub trait ToHessian {
    /// Appends exactly one value.
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError>;

    /// Appends a slice as one value: a list, unless the type overrides this, as `u8` does.
    fn slice_to_hessian(items: &[Self], out: &mut Encoder<'_>) -> Result<(), EncodeError>
    where
        Self: Sized,
    {
        out.start_list(None, items.len())?;
        items.iter().try_for_each(|item| item.to_hessian(out))
    }
}

/// A type that can be received from Java. Structs and enums get it from `#[derive(Hessian)]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be read from Hessian",
    note = "derive `Hessian` for your own type and name its Java class: `#[hessian(class = \"org.example.Order\")]`",
    note = "a struct without a class can only be used in a field with `#[hessian(flatten)]`"
)]
pub trait FromHessian: Sized {
    /// Reads exactly one value.
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError>;

    /// Reads several items from one value.
    fn vec_from_hessian(input: &mut Decoder<'_>) -> Result<Vec<Self>, DecodeError> {
        input.list(Self::from_hessian)
    }

    /// The default for a field that the sender's class does not have. `None` if the field is required.
    fn absent() -> Option<Self> {
        None
    }
}

/// A list with its Java type, for example `[int`, `[string` or `java.util.HashSet`. Java needs the type
/// if the method declares `Object`.
#[derive(Debug, Clone, Copy)]
pub struct TypedList<'a, T> {
    /// The Java type.
    pub kind: &'a str,
    /// The items in order.
    pub items: &'a [T],
}

impl<T: ToHessian> ToHessian for TypedList<'_, T> {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_list(Some(self.kind), self.items.len())?;
        self.items.iter().try_for_each(|item| item.to_hessian(out))
    }
}

// ------------------------------------------------------------------------------------------------

impl ToHessian for Value {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.value(self)
    }
}

impl FromHessian for Value {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        input.value()
    }
}
