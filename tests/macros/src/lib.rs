//! The attribute `#[tier(…)]`, with which a scenario says which commands run it.

use proc_macro::TokenStream;
use quote::{format_ident, quote};
use syn::punctuated::Punctuated;
use syn::{Ident, ItemFn, Token, parse_macro_input};

/// Makes a function a test of one or several tiers, in place of `#[test]`. The words are the variants of
/// `orana_tests::Tier` in lower case.
///
/// `#[tier(interop, upstream)] fn locks_work()` gives the tests `locks_work::interop` and
/// `locks_work::upstream`. `cargo test` runs the tests of the tier `basic`. For each other test, it prints the
/// command that runs it.
#[proc_macro_attribute]
pub fn tier(arguments: TokenStream, item: TokenStream) -> TokenStream {
    let tiers = parse_macro_input!(arguments with Punctuated::<Ident, Token![,]>::parse_separated_nonempty);
    let scenario = parse_macro_input!(item as ItemFn);
    let name = &scenario.sig.ident;
    let tests = tiers.iter().map(|tier| test_of(&scenario, tier));
    quote! {
        #scenario

        mod #name {
            #(#tests)*
        }
    }
    .into()
}

fn test_of(scenario: &ItemFn, tier: &Ident) -> proc_macro2::TokenStream {
    let word = tier.to_string();
    let (first, rest) = word.split_at(1);
    let variant = format_ident!("{}{rest}", first.to_uppercase(), span = tier.span());
    let ignore = other_command(&word).map(|command| quote!(#[ignore = #command]));
    let name = &scenario.sig.ident;
    quote! {
        #[test]
        #ignore
        fn #tier() -> impl ::std::process::Termination {
            ::orana_tests::Tier::#variant.enter(concat!(module_path!(), "::", #word));
            super::#name()
        }
    }
}

/// The command that runs a tier, if `cargo test` does not.
fn other_command(tier: &str) -> Option<String> {
    match tier {
        "basic" => None,
        "quick" | "interop" => Some("tier 2: cargo xtask interop".to_owned()),
        part => Some(format!("tier 3: cargo xtask nightly {part}")),
    }
}
