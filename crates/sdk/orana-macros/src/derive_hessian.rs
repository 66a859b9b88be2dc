//! `#[derive(Hessian)]`: generates the encoder and decoder of a type.
//!
//! One file for each kind of declaration: [`object`], [`newtype`], [`java_enum`] and [`class_enum`].

mod attributes;
mod class_enum;
mod generics;
mod java_enum;
mod newtype;
mod object;

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Data, DeriveInput, Error, Fields, LitStr, Path, Result};

use crate::reject;
use attributes::TypeAttributes;
use generics::GenericBounds;

/// The implementations for one type.
struct GeneratedCode {
    /// `ToHessian` and its supporting traits.
    encoder: TokenStream,
    /// `FromHessian` and its supporting traits, which `write_only` leaves out.
    decoder: TokenStream,
}

/// Returns the generated code, or a compile error. `runtime` is the path of the module `hessian` unless the
/// declaration sets `crate`.
pub(crate) fn expand(input: TokenStream, runtime: &str) -> TokenStream {
    let generated = syn::parse2(input).and_then(|input| generate(&input, runtime));
    generated.unwrap_or_else(Error::into_compile_error)
}

fn generate(input: &DeriveInput, runtime: &str) -> Result<TokenStream> {
    let mut type_attributes = TypeAttributes::parse(&input.attrs)?;
    let runtime: Path = match type_attributes.runtime.take() {
        Some(path) => path,
        None => syn::parse_str(runtime)?,
    };
    let GeneratedCode { encoder, decoder } = match &input.data {
        Data::Struct(data) => match &data.fields {
            Fields::Unnamed(fields) => newtype::generate(input, &type_attributes, fields)?,
            fields => object::generate(input, &type_attributes, fields)?,
        },
        Data::Enum(data) => match &type_attributes.class {
            Some(class) => java_enum::generate(input, &type_attributes, class, data)?,
            None => class_enum::generate(input, &type_attributes, data)?,
        },
        Data::Union(_) => return reject(&input.ident, "a union cannot be encoded in Hessian"),
    };
    let decoder = (!type_attributes.write_only).then_some(decoder);
    // A scope of its own lets the code use short names.
    Ok(quote! {
        #[automatically_derived]
        const _: () = {
            use #runtime as hessian;
            #encoder
            #decoder
        };
    })
}

/// Implements `HasJavaClass` and `JavaType` for a type with a class.
fn impl_classed(input: &DeriveInput, class: &LitStr) -> TokenStream {
    let classed = GenericBounds::of(input).impl_header(&quote!(hessian::HasJavaClass));
    let declared = impl_java_type(input, class);
    quote! {
        #classed {
            const CLASS: &'static str = #class;
        }

        #declared
    }
}

/// Implements `JavaType`: the name by which a Java interface declares the type.
fn impl_java_type(input: &DeriveInput, name: &LitStr) -> TokenStream {
    let declared = GenericBounds::of(input).impl_header(&quote!(hessian::java::JavaType));
    quote! {
        #declared {
            fn java_type() -> ::std::borrow::Cow<'static, str> {
                ::std::borrow::Cow::Borrowed(#name)
            }
        }
    }
}

/// Implements `ToHessian` with a `body` that writes `self` to `out`.
fn impl_to_hessian(bounds: &GenericBounds<'_>, body: &TokenStream) -> TokenStream {
    let header = bounds.impl_header(&quote!(hessian::ToHessian));
    quote! {
        #header {
            fn to_hessian(&self, out: &mut hessian::Encoder<'_>) -> ::core::result::Result<(), hessian::EncodeError> {
                #body
            }
        }
    }
}

/// Implements `FromHessian` with a `body` that reads a value from `input`. `others` are further methods.
fn impl_from_hessian(bounds: &GenericBounds<'_>, body: &TokenStream, others: Option<TokenStream>) -> TokenStream {
    let header = bounds.impl_header(&quote!(hessian::FromHessian));
    quote! {
        #header {
            fn from_hessian(input: &mut hessian::Decoder<'_>) -> ::core::result::Result<Self, hessian::DecodeError> {
                #body
            }

            #others
        }
    }
}

#[cfg(test)]
mod tests;
