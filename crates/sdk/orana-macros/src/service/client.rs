//! Generates the client: a struct that implements the trait with remote calls.

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote};

use super::messages::MessageCodec;
use super::service_trait::{ServiceTrait, TraitMethod};

pub(super) fn generate(input: &ServiceTrait) -> TokenStream {
    let ServiceTrait { root, item, .. } = input;
    let (vis, trait_name, client) = (&item.vis, &item.ident, input.client_name());
    let definition = input.definition();
    let doc = format!(
        "Client of `{}`: implements [`{trait_name}`] with remote calls through a reference.",
        input.interface.value()
    );
    let methods = input
        .methods
        .iter()
        .enumerate()
        .map(|(index, method)| client_method(root, input.codec, index, method));
    quote! {
        #[doc = #doc]
        #[derive(Clone, Debug)]
        #vis struct #client(#root::Reference);

        impl #root::Client for #client {
            fn definition() -> &'static #root::macros::ServiceDefinition {
                static DEFINITION: ::std::sync::LazyLock<#root::macros::ServiceDefinition> =
                    ::std::sync::LazyLock::new(|| #definition);
                &DEFINITION
            }

            fn over(reference: #root::Reference) -> Self {
                #client(reference)
            }

            fn reference(&self) -> &#root::Reference {
                &self.0
            }
        }

        // The error type of the trait may be one that `orana::Error` converts into.
        #[allow(clippy::needless_question_mark)]
        impl #trait_name for #client {
            #(#methods)*
        }
    }
}

fn client_method(root: &syn::Path, codec: MessageCodec, index: usize, method: &TraitMethod) -> TokenStream {
    let TraitMethod { name, output, .. } = method;
    let parameters = method.typed_parameters();
    let names = method.parameters.iter().map(|parameter| &parameter.name);
    // Hygienic names, which cannot clash with parameters of the user.
    let encoded = format_ident!("encoded", span = Span::mixed_site());
    let out = format_ident!("out", span = Span::mixed_site());
    let encode = match (method.request_stream(), codec) {
        (Some((name, _)), _) => {
            let stream = codec.encode_stream(root, name);
            quote!(#root::macros::EncodedArguments::stream(#stream))
        }
        (None, MessageCodec::Protobuf) => quote!(#root::macros::messages::encode_message(#(&#names)*)),
        (None, MessageCodec::Hessian) => quote! {
            #root::macros::encode_arguments(|#out| {
                #(#out.push(&#names)?;)*
                ::core::result::Result::Ok(())
            })?
        },
    };
    let call = |decode| quote!(self.0.call_method(#index, #encoded, #root::macros::#decode).await?);
    let value = match (method.returns_stream, codec) {
        (true, _) => {
            let (decode, messages) = (
                codec.decode_stream(root, &method.value),
                call(quote!(messages::response_messages)),
            );
            quote!(#decode(#messages))
        }
        (false, MessageCodec::Protobuf) => call(quote!(messages::decode_message_reply)),
        (false, MessageCodec::Hessian) => call(quote!(decode_reply)),
    };
    quote! {
        async fn #name(&self, #parameters) -> #output {
            let #encoded = #encode;
            ::core::result::Result::Ok(#value)
        }
    }
}
