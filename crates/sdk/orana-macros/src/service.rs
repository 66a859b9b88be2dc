//! The attribute `#[service]`. From a trait with asynchronous methods it generates a client, a server and the
//! description of the Java interface.
//!
//! [`service_trait`] parses and validates the trait, [`client`] and [`server`] generate the two sides.

mod client;
mod messages;
mod names;
mod server;
mod service_trait;
#[cfg(test)]
mod tests;

use proc_macro2::TokenStream;
use quote::quote;

use self::service_trait::ServiceTrait;

/// Returns the trait with `async fn` replaced by functions that return futures, followed by the client and
/// the server.
pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> syn::Result<TokenStream> {
    let service = ServiceTrait::parse(arguments, item)?;
    let trait_item = service.trait_item();
    let client = client::generate(&service);
    let server = server::generate(&service);
    Ok(quote! {
        #trait_item
        #client
        #server
    })
}
