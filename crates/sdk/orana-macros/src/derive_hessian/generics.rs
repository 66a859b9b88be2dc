//! The headers of the generated implementations, with the trait bounds that they add to the type parameters.

use std::collections::HashSet;

use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::{DeriveInput, Type, WhereClause, parse_quote};

/// A type with the bounds that one implementation has collected so far.
pub(crate) struct GenericBounds<'a> {
    input: &'a DeriveInput,
    clause: WhereClause,
    bounded: HashSet<String>,
}

impl<'a> GenericBounds<'a> {
    /// Starts with the bounds of the declaration.
    pub(crate) fn of(input: &'a DeriveInput) -> Self {
        let clause = input.generics.where_clause.clone();
        GenericBounds {
            input,
            clause: clause.unwrap_or_else(|| parse_quote!(where)),
            bounded: HashSet::new(),
        }
    }

    /// Requires a trait for the type parameters used in `holder`. A bound on `holder` itself would be cyclic
    /// for recursive types.
    pub(crate) fn require_for_parameters(&mut self, holder: &Type, wanted: &TokenStream) {
        let used = identifiers(holder.to_token_stream());
        for parameter in self.input.generics.type_params().map(|parameter| &parameter.ident) {
            let named = format!("{parameter}: {wanted}");
            if used.contains(&parameter.to_string()) && self.bounded.insert(named) {
                self.clause.predicates.push(parse_quote!(#parameter: #wanted));
            }
        }
    }

    /// Requires a trait for `holder` itself if it uses type parameters.
    pub(crate) fn require_for_type(&mut self, holder: &Type, wanted: &TokenStream) {
        let used = identifiers(holder.to_token_stream());
        let mut parameters = self.input.generics.type_params();
        if parameters.any(|parameter| used.contains(&parameter.ident.to_string())) {
            self.clause.predicates.push(parse_quote!(#holder: #wanted));
        }
    }

    /// `impl<…> Trait for Type<…> where …`.
    pub(crate) fn impl_header(&self, of: &TokenStream) -> TokenStream {
        let (parameters, arguments, clause) = self.split();
        let name = &self.input.ident;
        quote!(impl #parameters #of for #name #arguments #clause)
    }

    /// The parameters as declared, the parameters as used, and the `where` clause.
    pub(crate) fn split(&self) -> (TokenStream, TokenStream, &WhereClause) {
        let (parameters, arguments, _) = self.input.generics.split_for_impl();
        (parameters.to_token_stream(), arguments.to_token_stream(), &self.clause)
    }

    /// A `PhantomData` that uses all parameters.
    pub(crate) fn phantom_data(&self) -> TokenStream {
        let generics = &self.input.generics;
        let lifetimes = generics.lifetimes().map(|parameter| &parameter.lifetime);
        let types = generics.type_params().map(|parameter| &parameter.ident);
        quote!(::core::marker::PhantomData<(#(&#lifetimes (),)* #(fn() -> #types,)*)>)
    }
}

fn identifiers(tokens: TokenStream) -> HashSet<String> {
    let mut found = HashSet::new();
    let mut open = vec![tokens];
    while let Some(tokens) = open.pop() {
        for token in tokens {
            match token {
                TokenTree::Ident(ident) => {
                    found.insert(ident.to_string());
                }
                TokenTree::Group(group) => open.push(group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }
    }
    found
}
