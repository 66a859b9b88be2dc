//! An enum of classes: the class of a value selects the variant.

use quote::quote;
use syn::{DataEnum, DeriveInput, Fields, LitStr, Result};

use super::attributes::{TypeAttributes, VariantAttributes};
use super::generics::GenericBounds;
use super::{GeneratedCode, impl_from_hessian, impl_java_type, impl_to_hessian};
use crate::reject;

pub(crate) fn generate(
    input: &DeriveInput,
    type_attributes: &TypeAttributes,
    data: &DataEnum,
) -> Result<GeneratedCode> {
    let name = &input.ident;
    let (mut to_arms, mut from_arms, mut other) = (Vec::new(), Vec::new(), None);
    let (mut to_bounds, mut from_bounds) = (GenericBounds::of(input), GenericBounds::of(input));
    let mut variants = data.variants.iter();
    if variants.all(|variant| matches!(variant.fields, Fields::Unit)) {
        let message = "a Java enum needs a class: add #[hessian(class = \"org.example.Name\")]";
        return reject(name, message);
    }
    for variant in &data.variants {
        let variant_attributes = VariantAttributes::parse(variant)?;
        let ident = &variant.ident;
        let held = match &variant.fields {
            Fields::Unnamed(fields) if fields.unnamed.len() == 1 => fields.unnamed.first().map(|field| &field.ty),
            _ => None,
        };
        let Some(held) = held else {
            let message = "a variant must hold exactly one type; move its fields into a struct";
            return reject(variant, message);
        };
        if let Some(rename) = &variant_attributes.rename {
            let message = "`rename` has no effect here, because the held class determines the name";
            return reject(rename, message);
        }
        to_bounds.require_for_parameters(held, &quote!(hessian::ToHessian));
        to_arms.push(quote!(Self::#ident(held) => hessian::ToHessian::to_hessian(held, out)));
        from_bounds.require_for_parameters(held, &quote!(hessian::FromHessian));
        let read = quote!(<#held as hessian::FromHessian>::from_hessian(input).map(Self::#ident));
        if !variant_attributes.other {
            from_bounds.require_for_type(held, &quote!(hessian::HasJavaClass));
            from_arms.push(quote! {
                if class == <#held as hessian::HasJavaClass>::CLASS {
                    return #read;
                }
            });
        } else if other.replace(read).is_some() {
            return reject(variant, "only one variant can have `other`");
        }
    }
    let unexpected_class = quote!(hessian::derive::unexpected_class(input, ::core::stringify!(#name)));
    let other = other.unwrap_or(unexpected_class);
    let declared = type_attributes.declared.clone();
    let declared = declared.unwrap_or_else(|| LitStr::new("java.lang.Object", name.span()));
    let mut encoder = impl_java_type(input, &declared);
    encoder.extend(impl_to_hessian(&to_bounds, &quote!(match self { #(#to_arms,)* })));
    let read = quote! {
        if let ::core::option::Option::Some(class) = input.peek_type()? {
            #(#from_arms)*
        }
        #other
    };
    let decoder = impl_from_hessian(&from_bounds, &read, None);
    Ok(GeneratedCode { encoder, decoder })
}
