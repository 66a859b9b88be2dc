//! The two encodings of values, and streams in signatures.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{GenericArgument, LitStr, Path, PathArguments, Type, TypeParamBound, parse_quote};

use crate::reject;

/// The encoding of all parameters and results of a service.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MessageCodec {
    Hessian,
    Protobuf,
}

impl MessageCodec {
    /// The expression that yields the name of a type for the definition of a method.
    pub(super) fn type_name(self, root: &Path, ty: &Type, named: Option<&LitStr>) -> TokenStream {
        match (named, self) {
            (Some(name), _) => quote!(#root::macros::JavaTypeName::Borrowed(#name)),
            (None, MessageCodec::Hessian) => quote!(<#ty as #root::macros::JavaType>::java_type()),
            // The name of a protobuf message is never sent.
            (None, MessageCodec::Protobuf) => quote!("com.google.protobuf.Message"),
        }
    }

    /// The arguments of `EncodedArguments::stream` and `RpcReply::stream` for a stream of values.
    pub(super) fn encode_stream(self, root: &Path, values: impl quote::ToTokens) -> TokenStream {
        let (encoding, encode) = match self {
            MessageCodec::Hessian => (quote!(Hessian), quote!(encode_hessian_stream)),
            MessageCodec::Protobuf => (quote!(Protobuf), quote!(encode_protobuf_stream)),
        };
        quote!(#root::macros::ValueEncoding::#encoding, #root::macros::messages::#encode(#values))
    }

    /// The function that turns a `MessageStream` into a stream of values.
    pub(super) fn decode_stream(self, root: &Path, message: &Type) -> TokenStream {
        match self {
            MessageCodec::Hessian => quote!(#root::macros::messages::decode_hessian_stream::<#message>),
            MessageCodec::Protobuf => quote!(#root::macros::messages::decode_protobuf_stream::<#message>),
        }
    }
}

/// The `T` of `Result<T, …>`.
pub(super) fn ok_type(ty: &mut Type) -> Option<&mut Type> {
    let Type::Path(ty) = ty else { return None };
    match first_argument(&mut ty.path, "Result")? {
        GenericArgument::Type(value) => Some(value),
        _ => None,
    }
}

/// The `T` of `impl Stream<Item = Result<T>>`; `None` for a concrete type. A stream outlives its call and
/// moves between threads, so its bounds become `Send + 'static`.
pub(super) fn stream_item(ty: &mut Type) -> syn::Result<Option<Type>> {
    let Type::ImplTrait(bounds) = &*ty else { return Ok(None) };
    if let Some(TypeParamBound::Trait(mut stream)) = bounds.bounds.first().cloned()
        && let Some(GenericArgument::AssocType(item)) = first_argument(&mut stream.path, "Stream")
        && let Some(message) = ok_type(&mut item.ty).cloned()
    {
        *ty = parse_quote!(impl #stream + ::core::marker::Send + 'static);
        return Ok(Some(message));
    }
    reject(
        bounds,
        "a service method needs a concrete type here, or `impl Stream<Item = orana::Result<…>>`",
    )
}

fn first_argument<'p>(path: &'p mut Path, name: &str) -> Option<&'p mut GenericArgument> {
    match &mut path.segments.last_mut().filter(|last| last.ident == name)?.arguments {
        PathArguments::AngleBracketed(arguments) => arguments.args.first_mut(),
        _ => None,
    }
}
