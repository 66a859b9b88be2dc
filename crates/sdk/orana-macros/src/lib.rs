//! Procedural macros: `#[service]` for Dubbo services and `#[derive(Hessian)]` for values.
//!
//! Programs use them through the crate `orana`, whose documentation puts an introduction before the texts of this file.
//! The generated code refers to the runtime crates by path; this crate does not depend on them.

mod attribute_items;
mod case;
mod derive_hessian;
mod service;

use proc_macro::TokenStream;
use quote::ToTokens;

/// Settings of the trait, in the attribute:
///
/// | setting | meaning |
/// |---|---|
/// | `interface = "org.example.Greeter"` | the full name of the Java interface or of the gRPC service; required |
/// | `group = "east"`, `version = "1.0.0"` | providers and consumers must have the same ones |
/// | `protobuf` | all parameters and results are `prost` messages, and `say_hello` becomes `SayHello` |
/// | `descriptors = include_bytes!("…")` | an encoded `FileDescriptorSet`, for gRPC's reflection and for JSON |
/// | `crate = "path"` | the path of the crate `orana`, if it is renamed |
///
/// The only parameter, the result, or both can be `impl Stream<Item = orana::Result<T>>`. Such streams are
/// `Send + 'static`. Streams and protobuf messages need `tri://`.
///
/// Settings of a method, all optional, in `#[method(…)]` or `#[orana(…)]`:
///
/// | setting | meaning |
/// |---|---|
/// | `name = "sayHello"` | the Java name. By default `say_hello` becomes `sayHello`. Overloads share a name |
/// | `returns = "java.util.Set"` | the declared Java result type, if not the default of the Rust type |
/// | `one_way` | callers do not wait for a response. The call returns null once the request is queued |
/// | `once` | a call is sent to one provider and never again, whatever `retries` and `cluster` say |
/// | `blocking` | the method blocks its thread (long computation, file, lock, synchronous driver) |
/// | `inline` | the method is so short that a task would cost more than the call |
///
/// Each call runs on a task of its own. A call of a `blocking` method starts on the blocking thread pool. A
/// `dubbo://` call of an `inline` method starts on the task of its connection, which waits in the meantime.
///
/// A parameter can have `#[java("java.lang.Integer")]`, its declared Java type.
#[proc_macro_attribute]
pub fn service(arguments: TokenStream, item: TokenStream) -> TokenStream {
    service::expand(arguments.into(), item.into())
        .unwrap_or_else(syn::Error::into_compile_error)
        .into()
}

/// The same as [`HessianOfOrana`](macro@HessianOfOrana), for crates that use `orana_wire::hessian` directly.
/// The documentation of that module has an example.
#[proc_macro_derive(Hessian, attributes(hessian))]
pub fn hessian(input: TokenStream) -> TokenStream {
    derive_hessian::expand(input.into(), "::orana_wire::hessian").into()
}

/// What the declaration of a type means for Java:
///
/// | declaration | Java |
/// |---|---|
/// | struct with `class` | an object. Fields are matched by name, unknown fields are skipped |
/// | struct without `class` | a parent class. Its fields become fields of the struct that flattens it |
/// | tuple struct with one field | the same as that field |
/// | enum with `class` and variants without data | a Java enum |
/// | enum without `class`, variants hold types with `class` | one of these classes, selected by name |
///
/// Attributes of a type:
/// - `class = "org.example.Order"`: the Java class.
/// - `declared = "org.example.Shape"`: for an enum of classes, the type that Java methods declare for it. The
///   default is `java.lang.Object`.
/// - `rename_all = "camelCase"`, also `PascalCase`, `snake_case`, `SCREAMING_SNAKE_CASE`, `lowercase`,
///   `UPPERCASE`.
/// - `write_only`: generates no decoder, for types that borrow their content.
/// - `crate = "path"`: the path of the module with the traits, if the crate `orana` is renamed: `NAME::macros::hessian`.
///
/// Attributes of a field:
/// - `rename = "x"`.
/// - `default`: uses the default value for null and for a missing field. An `Option` does not need it.
/// - `skip`: the Java class does not have this field.
/// - `flatten`: the field is a parent class.
///
/// Attributes of a variant:
/// - `rename = "X"`.
/// - `other`: matches every value that no other variant matches. In a Java enum it has no field or one
///   `String`, in an enum of classes it has one field, for example a `Value`.
///
/// An exception is a struct that flattens `hessian::java::Exception`. The class name in a stream never causes
/// a type to be instantiated: an unexpected class is an error or, in a `Value`, plain data.
#[proc_macro_derive(HessianOfOrana, attributes(hessian))]
pub fn hessian_of_orana(input: TokenStream) -> TokenStream {
    derive_hessian::expand(input.into(), "::orana::macros::hessian").into()
}

/// A compile error that marks the tokens `at`.
fn reject<T>(at: impl ToTokens, reason: &str) -> syn::Result<T> {
    Err(syn::Error::new_spanned(at, reason))
}
