//! Hessian 2, the default serialization of Dubbo. Only values are implemented, not Hessian's own calls
//! and replies.
//!
//! A [`Decoder`] reads one stream of values and an [`Encoder`] writes one. Both maintain the stream's
//! tables of containers, classes and types. [`FromHessian`] and [`ToHessian`] convert Rust types,
//! [`Value`] holds any value, and [`java`] contains the Java types that are neither numbers, strings
//! nor collections. Class names are only data: nothing is instantiated because a stream names a class.
//!
//! `orana-macros` derives both conversions:
//!
//! ```
//! use orana_macros::Hessian;
//! use orana_wire::hessian::{Value, from_bytes, to_bytes, to_value};
//!
//! #[derive(Debug, PartialEq, Hessian)]
//! #[hessian(rename_all = "camelCase")]
//! struct Entity {
//!     id: i64,
//!     created_by: Option<String>,
//! }
//!
//! #[derive(Debug, PartialEq, Hessian)]
//! #[hessian(class = "org.example.Status", rename_all = "SCREAMING_SNAKE_CASE")]
//! enum Status {
//!     Open,
//!     InDelivery,
//! }
//!
//! #[derive(Debug, PartialEq, Hessian)]
//! #[hessian(class = "org.example.Order", rename_all = "camelCase")]
//! struct Order {
//!     #[hessian(flatten)]
//!     entity: Entity,
//!     order_status: Status,
//!     #[hessian(default)]
//!     lines: Vec<String>,
//! }
//!
//! let entity = Entity { id: 7, created_by: None };
//! let order = Order { entity, order_status: Status::InDelivery, lines: vec!["tea".into()] };
//! let value = to_value(&order)?;
//! assert_eq!(value.get("createdBy"), Some(&Value::Null));
//! assert_eq!(value.get("orderStatus").and_then(|status| status.get("name")), Some(&"IN_DELIVERY".into()));
//! assert_eq!(from_bytes::<Order>(&to_bytes(&order)?)?, order);
//! # Ok::<(), orana_wire::hessian::ConvertError>(())
//! ```

mod class_layout;
mod class_table;
mod containers;
mod convert;
mod decode;
mod definitions;
pub mod derive;
mod encode;
mod error;
mod fields;
pub mod java;
mod kind;
mod limits;
mod node;
mod ref_table;
mod text;
mod value;

use bytes::BytesMut;

pub use class_layout::{ClassField, ClassLayout};
pub use convert::{FromHessian, ToHessian, TypedList};
pub use decode::{Decoder, DecoderMark};
pub use encode::Encoder;
pub use error::{DecodeError, EncodeError, FieldError, UnknownName};
pub use fields::{FromFields, HasJavaClass, ToFields};
pub use kind::HessianKind;
pub use limits::DecodeLimits;
pub use node::{BackReference, NodeContent, ValueNode};
pub use value::{Class, List, Map, Object, Value};

/// Encodes a single value.
pub fn to_bytes<T: ToHessian + ?Sized>(value: &T) -> Result<BytesMut, EncodeError> {
    let mut out = BytesMut::new();
    value.to_hessian(&mut Encoder::new(&mut out))?;
    Ok(out)
}

/// Decodes the first value in `bytes`. The rest is ignored.
pub fn from_bytes<T: FromHessian>(bytes: &[u8]) -> Result<T, DecodeError> {
    T::from_hessian(&mut Decoder::new(bytes))
}

/// Converts a typed value to a [`Value`], as a peer without type information would decode it.
pub fn to_value<T: ToHessian + ?Sized>(value: &T) -> Result<Value, ConvertError> {
    Ok(from_bytes(&to_bytes(value)?)?)
}

/// Converts a [`Value`] to a typed value.
pub fn from_value<T: FromHessian>(value: &Value) -> Result<T, ConvertError> {
    Ok(from_bytes(&to_bytes(value)?)?)
}

/// Why a conversion between a typed value and a [`Value`] failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConvertError {
    /// The source cannot be encoded.
    #[error(transparent)]
    Encode(#[from] EncodeError),
    /// The source does not match the target type.
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

#[cfg(test)]
mod tests;
