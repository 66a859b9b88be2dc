//! A tuple struct with one field, encoded as that field.

use quote::quote;
use syn::{DeriveInput, FieldsUnnamed, Result};

use super::attributes::{HESSIAN, TypeAttributes};
use super::generics::GenericBounds;
use super::{GeneratedCode, impl_from_hessian, impl_to_hessian};
use crate::reject;

pub(crate) fn generate(
    input: &DeriveInput,
    type_attributes: &TypeAttributes,
    fields: &FieldsUnnamed,
) -> Result<GeneratedCode> {
    let mut fields = fields.unnamed.iter();
    let (Some(field), None) = (fields.next(), fields.next()) else {
        let message = "a tuple struct must have exactly one field; name the fields of other structs";
        return reject(&input.ident, message);
    };
    if let Some(attribute) = field.attrs.iter().find(|attribute| attribute.path().is_ident(HESSIAN)) {
        let message = "this attribute has no effect here, because the field is the whole value";
        return reject(attribute, message);
    }
    if let Some(class) = &type_attributes.class {
        let message = "a tuple struct is encoded as its field and cannot have a `class`; name the field";
        return reject(class, message);
    }
    let held = &field.ty;
    let bounds = |wanted| {
        let mut bounds = GenericBounds::of(input);
        bounds.require_for_parameters(held, &wanted);
        bounds
    };
    let declared = quote!(hessian::java::JavaType);
    let declared = bounds(declared.clone()).impl_header(&declared);
    let to = impl_to_hessian(
        &bounds(quote!(hessian::ToHessian)),
        &quote!(hessian::ToHessian::to_hessian(&self.0, out)),
    );
    let absent = quote! {
        fn absent() -> ::core::option::Option<Self> {
            <#held as hessian::FromHessian>::absent().map(Self)
        }
    };
    Ok(GeneratedCode {
        encoder: quote! {
            #declared {
                fn java_type() -> ::std::borrow::Cow<'static, str> {
                    <#held as hessian::java::JavaType>::java_type()
                }

                fn nullable_java_type() -> ::std::borrow::Cow<'static, str> {
                    <#held as hessian::java::JavaType>::nullable_java_type()
                }
            }

            #to
        },
        decoder: impl_from_hessian(
            &bounds(quote!(hessian::FromHessian)),
            &quote!(<#held as hessian::FromHessian>::from_hessian(input).map(Self)),
            Some(absent),
        ),
    })
}
