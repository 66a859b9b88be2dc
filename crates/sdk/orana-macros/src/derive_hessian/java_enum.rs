//! An enum without data: a Java enum, whose constants are objects with the single field `name`.

use std::collections::HashSet;

use quote::quote;
use syn::{DataEnum, DeriveInput, Fields, LitStr, Result};

use super::attributes::{TypeAttributes, VariantAttributes};
use super::generics::GenericBounds;
use super::{GeneratedCode, impl_classed, impl_from_hessian, impl_to_hessian};
use crate::reject;

pub(crate) fn generate(
    input: &DeriveInput,
    type_attributes: &TypeAttributes,
    class: &LitStr,
    data: &DataEnum,
) -> Result<GeneratedCode> {
    let (mut to_arms, mut from_arms, mut other) = (Vec::new(), Vec::new(), None);
    let mut names = HashSet::new();
    for variant in &data.variants {
        let variant_attributes = VariantAttributes::parse(variant)?;
        let ident = &variant.ident;
        if variant_attributes.other {
            let unknown = match &variant.fields {
                Fields::Unit => {
                    let unknown = quote!(::core::stringify!(#ident));
                    let constant = quote!(return ::core::result::Result::Err(hessian::EncodeError::Constant(#unknown)));
                    to_arms.push(quote!(Self::#ident => #constant));
                    quote!(Self::#ident)
                }
                Fields::Unnamed(fields) if fields.unnamed.len() == 1 => {
                    to_arms.push(quote!(Self::#ident(name) => ::core::convert::AsRef::<str>::as_ref(name)));
                    quote!(Self::#ident(::core::convert::From::from(name)))
                }
                _ => {
                    let message = "a variant with `other` can only hold the name of the constant";
                    return reject(variant, message);
                }
            };
            if other.replace(quote!(::core::option::Option::Some(#unknown))).is_some() {
                return reject(variant, "only one variant can have `other`");
            }
            continue;
        }
        if !matches!(variant.fields, Fields::Unit) {
            let message = "a constant of a Java enum cannot have fields; remove `class` for an enum of classes";
            return reject(variant, message);
        }
        let constant = type_attributes.wire_name(variant_attributes.rename.as_ref(), ident);
        if !names.insert(constant.value()) {
            return reject(variant, &format!("duplicate constant `{}`", constant.value()));
        }
        to_arms.push(quote!(Self::#ident => #constant));
        from_arms.push(quote!(#constant => ::core::option::Option::Some(Self::#ident)));
    }
    if data.variants.is_empty() {
        return reject(&input.ident, "an enum needs at least one constant");
    }
    let other = other.unwrap_or_else(|| quote!(::core::option::Option::None));
    let bounds = GenericBounds::of(input);
    let write = quote! {
        static LAYOUT: hessian::ClassLayout = hessian::ClassLayout {
            class: #class,
            fields: &[hessian::ClassField::Named("name")],
        };
        let name: &str = match self {
            #(#to_arms,)*
        };
        out.start_declared_object(&LAYOUT)?;
        out.text(name);
        ::core::result::Result::Ok(())
    };
    let read = quote! {
        hessian::derive::constant(input, #class, |name| match name {
            #(#from_arms,)*
            _ => #other,
        })
    };
    let mut encoder = impl_classed(input, class);
    encoder.extend(impl_to_hessian(&bounds, &write));
    let decoder = impl_from_hessian(&bounds, &read, None);
    Ok(GeneratedCode { encoder, decoder })
}
