//! Java's values in Rust. Dubbo sends them in the format Hessian 2.
//!
//! - Numbers, strings and collections are Rust's own types. `Option` allows null.
//! - A bean or an enum is a struct or an enum with [`#[derive(Hessian)]`](crate::Hessian).
//! - [`java`] has Java's other types: decimals, dates, times and exceptions.
//! - [`Value`](crate::Value) holds any value, for calls without a typed client.
//!
//! To encode a type in another way, implement [`ToHessian`], [`FromHessian`] and [`java::JavaType`].

pub use orana_wire::hessian::{
    BackReference, Class, ConvertError, DecodeError, Decoder, EncodeError, Encoder, FieldError, FromHessian,
    HasJavaClass, HessianKind, List, Map, NodeContent, Object, ToHessian, TypedList, UnknownName, ValueNode,
    from_bytes, from_value, java, to_bytes, to_value,
};
