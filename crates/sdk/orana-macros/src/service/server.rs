//! Generates the server: a struct that decodes arguments, calls the implementation and encodes the result.

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote};

use super::messages::MessageCodec;
use super::service_trait::{ServiceTrait, TraitMethod};

pub(super) fn generate(input: &ServiceTrait) -> TokenStream {
    let ServiceTrait { root, item, .. } = input;
    let (vis, trait_name) = (&item.vis, &item.ident);
    let (client, service) = (input.client_name(), input.service_name());
    let doc = format!(
        "Service `{}` backed by an implementation of [`{trait_name}`]. Pass it to a provider to export it.",
        input.interface.value()
    );
    let methods = input
        .methods
        .iter()
        .enumerate()
        .map(|(index, method)| match_arm(input, index, method));
    quote! {
        #[doc = #doc]
        #vis struct #service<T>(T);

        impl<T: #trait_name> #service<T> {
            /// Creates a service that forwards calls to `implementation`.
            #vis fn new(implementation: T) -> Self {
                #service(implementation)
            }
        }

        impl<T: #trait_name> #root::macros::Service for #service<T> {
            fn definition(&self) -> &#root::macros::ServiceDefinition {
                <#client as #root::Client>::definition()
            }

            fn call<'a>(
                &'a self,
                method: usize,
                arguments: &'a #root::macros::EncodedArguments,
            ) -> #root::macros::BoxFuture<'a, ::core::result::Result<#root::macros::RpcReply, #root::Error>> {
                match method {
                    #(#methods)*
                    _ => ::std::boxed::Box::pin(::core::future::ready(::core::result::Result::Err(
                        #root::macros::no_such_method(method),
                    ))),
                }
            }
        }
    }
}

fn match_arm(input: &ServiceTrait, index: usize, method: &TraitMethod) -> TokenStream {
    let (root, trait_name, client) = (&input.root, &input.item.ident, input.client_name());
    let (name, codec) = (&method.name, input.codec);
    let names: Vec<_> = method.parameters.iter().map(|parameter| &parameter.name).collect();
    let types = method.parameters.iter().map(|parameter| &parameter.ty);
    // A hygienic name, which cannot clash with parameters of the user.
    let input = format_ident!("input", span = Span::mixed_site());
    let read = (!names.is_empty()).then(|| match (method.request_stream(), codec) {
        (Some((name, message)), _) => {
            let decode = codec.decode_stream(root, message);
            quote!(let #name = #decode(#root::macros::messages::request_stream(arguments)?);)
        }
        (None, MessageCodec::Protobuf) => quote!(#(let #names = #root::macros::messages::decode_message(arguments)?;)*),
        (None, MessageCodec::Hessian) => quote! {
            let mut #input = #root::macros::decode_arguments(
                arguments,
                <#client as #root::Client>::definition().methods.get(#index),
            );
            #(let #names: #types = #input.next()?;)*
            ::core::mem::drop(#input);
        },
    });
    let reply = match (method.returns_stream, codec) {
        (true, _) => {
            let stream = codec.encode_stream(root, quote!(value));
            quote!(::core::result::Result::Ok(#root::macros::RpcReply::stream(#stream)))
        }
        (false, MessageCodec::Protobuf) => {
            quote!(::core::result::Result::Ok(#root::macros::messages::encode_message_reply(&value)))
        }
        (false, MessageCodec::Hessian) => quote!(#root::macros::encode_reply(&value)),
    };
    quote! {
        #index => ::std::boxed::Box::pin(async move {
            #read
            let value = #trait_name::#name(&self.0, #(#names),*).await?;
            #reply
        }),
    }
}
