//! A struct with named fields: an object of a Java class or, without a class, a parent class.

use std::collections::HashSet;

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{DeriveInput, Fields, Ident, LitStr, Result, Type};

use super::attributes::{FieldAttributes, TypeAttributes};
use super::generics::GenericBounds;
use super::{GeneratedCode, impl_classed, impl_from_hessian, impl_to_hessian};
use crate::reject;

/// A field and its encoding.
struct StructField<'a> {
    ident: &'a Ident,
    held: &'a Type,
    encoding: FieldEncoding,
}

enum FieldEncoding {
    /// A field of the Java class.
    Named { name: LitStr, default: bool },
    /// A parent class (`flatten`).
    Inherited,
    /// Not a field in Java (`skip`).
    Skipped,
}

pub(crate) fn generate(
    input: &DeriveInput,
    type_attributes: &TypeAttributes,
    fields: &Fields,
) -> Result<GeneratedCode> {
    let fields = parse_fields(type_attributes, fields)?;
    Ok(GeneratedCode {
        encoder: generate_encoder(input, type_attributes, &fields),
        decoder: generate_decoder(input, type_attributes, &fields),
    })
}

fn parse_fields<'a>(type_attributes: &TypeAttributes, fields: &'a Fields) -> Result<Vec<StructField<'a>>> {
    let mut names = HashSet::new();
    let mut read = Vec::new();
    for field in fields {
        let field_attributes = FieldAttributes::parse(field)?;
        let Some(ident) = &field.ident else {
            return reject(field, "the fields must have names");
        };
        let encoding = if field_attributes.skip {
            FieldEncoding::Skipped
        } else if field_attributes.flatten {
            FieldEncoding::Inherited
        } else {
            let name = type_attributes.wire_name(field_attributes.rename.as_ref(), ident);
            if !names.insert(name.value()) {
                return reject(ident, &format!("duplicate field `{}`", name.value()));
            }
            let default = field_attributes.default;
            FieldEncoding::Named { name, default }
        };
        let held = &field.ty;
        read.push(StructField { ident, held, encoding });
    }
    Ok(read)
}

/// Implements `ToFields`, and `HasJavaClass` and `ToHessian` if there is a class.
fn generate_encoder(input: &DeriveInput, type_attributes: &TypeAttributes, fields: &[StructField<'_>]) -> TokenStream {
    let mut bounds = GenericBounds::of(input);
    let (mut names, mut values) = (Vec::new(), Vec::new());
    for StructField { ident, held, encoding } in fields {
        match encoding {
            FieldEncoding::Named { name, .. } => {
                bounds.require_for_parameters(held, &quote!(hessian::ToHessian));
                names.push(quote!(hessian::ClassField::Named(#name)));
                values.push(quote_spanned!(held.span()=> hessian::ToHessian::to_hessian(&self.#ident, out)?;));
            }
            FieldEncoding::Inherited => {
                bounds.require_for_type(held, &quote!(hessian::ToFields));
                names.push(quote!(hessian::ClassField::Inherited(<#held as hessian::ToFields>::FIELDS)));
                values.push(quote_spanned!(held.span()=> hessian::ToFields::to_fields(&self.#ident, out)?;));
            }
            FieldEncoding::Skipped => {}
        }
    }
    let to_fields = bounds.impl_header(&quote!(hessian::ToFields));
    let mut code = quote! {
        #to_fields {
            const FIELDS: &'static [hessian::ClassField] = &[#(#names),*];

            fn to_fields(&self, out: &mut hessian::Encoder<'_>) -> ::core::result::Result<(), hessian::EncodeError> {
                #(#values)*
                ::core::result::Result::Ok(())
            }
        }
    };
    if let Some(class) = &type_attributes.class {
        let write = quote! {
            out.start_declared_object(const {
                &hessian::ClassLayout {
                    class: #class,
                    fields: <Self as hessian::ToFields>::FIELDS,
                }
            })?;
            hessian::ToFields::to_fields(self, out)
        };
        code.extend(impl_classed(input, class));
        code.extend(impl_to_hessian(&bounds, &write));
    }
    code
}

/// Implements `FromFields`, and `FromHessian` if there is a class.
fn generate_decoder(input: &DeriveInput, type_attributes: &TypeAttributes, fields: &[StructField<'_>]) -> TokenStream {
    let name = &input.ident;
    let class = match &type_attributes.class {
        Some(class) => class.clone(),
        None => LitStr::new(&name.to_string(), name.span()),
    };
    let mut bounds = GenericBounds::of(input);
    let (mut kept, mut empty, mut arms, mut parents, mut complete) = (vec![], vec![], vec![], vec![], vec![]);
    for StructField { ident, held, encoding } in fields {
        match encoding {
            FieldEncoding::Named { name, default } => {
                let at = held.span();
                bounds.require_for_parameters(held, &quote!(hessian::FromHessian));
                kept.push(quote!(#ident: ::core::option::Option<#held>));
                empty.push(quote!(#ident: ::core::option::Option::None));
                if *default {
                    bounds.require_for_type(held, &quote!(::core::default::Default));
                    arms.push(
                        quote_spanned!(at=> #name => read.#ident = hessian::derive::nullable(input, #class, #name)?),
                    );
                    complete.push(quote!(#ident: read.#ident.unwrap_or_default()));
                } else {
                    arms.push(
                        quote_spanned!(at=> #name => read.#ident = hessian::derive::field(input, #class, #name)?),
                    );
                    complete.push(quote_spanned!(at=> #ident: hessian::derive::required(read.#ident, #name)?));
                }
            }
            FieldEncoding::Inherited => {
                bounds.require_for_type(held, &quote!(hessian::FromFields));
                kept.push(quote!(#ident: <#held as hessian::FromFields>::Read));
                empty.push(quote!(#ident: ::core::default::Default::default()));
                parents.push(quote!(<#held as hessian::FromFields>::read_field(&mut read.#ident, name, input)?));
                complete.push(quote!(#ident: <#held as hessian::FromFields>::complete(read.#ident)?));
            }
            FieldEncoding::Skipped => {
                bounds.require_for_type(held, &quote!(::core::default::Default));
                complete.push(quote!(#ident: ::core::default::Default::default()));
            }
        }
    }
    let (parameters, arguments, clause) = bounds.split();
    let marker = bounds.phantom_data();
    let from_fields = bounds.impl_header(&quote!(hessian::FromFields));
    let mut code = quote! {
        pub struct PartialFields #parameters #clause {
            #(#kept,)*
            parameters: #marker,
        }

        impl #parameters ::core::default::Default for PartialFields #arguments #clause {
            fn default() -> Self {
                PartialFields {
                    #(#empty,)*
                    parameters: ::core::marker::PhantomData,
                }
            }
        }

        #from_fields {
            type Read = PartialFields #arguments;

            #[allow(unused_variables, reason = "there may be no fields")]
            fn read_field(
                read: &mut Self::Read,
                name: &str,
                input: &mut hessian::Decoder<'_>,
            ) -> ::core::result::Result<bool, hessian::DecodeError> {
                match name {
                    #(#arms,)*
                    _ => return ::core::result::Result::Ok(false #(|| #parents)*),
                }
                #[allow(unreachable_code, reason = "there may be no fields")]
                ::core::result::Result::Ok(true)
            }

            fn complete(read: Self::Read) -> ::core::result::Result<Self, hessian::DecodeError> {
                ::core::result::Result::Ok(#name {
                    #(#complete,)*
                })
            }
        }
    };
    if type_attributes.class.is_some() {
        code.extend(impl_from_hessian(
            &bounds,
            &quote!(hessian::derive::object(input)),
            None,
        ));
    }
    code
}
