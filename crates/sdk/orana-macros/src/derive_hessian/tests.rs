//! Error messages for invalid declarations.

use quote::quote;

use super::*;

/// The error for a declaration.
fn error(declaration: TokenStream) -> String {
    let code = expand(declaration, "::orana_wire::hessian");
    let parsed: syn::ItemMacro = syn::parse2(code.clone()).unwrap_or_else(|_| panic!("expected an error, got: {code}"));
    let message: LitStr = parsed.mac.parse_body().unwrap();
    message.value()
}

#[test]
fn an_unknown_attribute_is_an_error_that_lists_the_supported_ones() {
    let type_attributes = quote!(
        #[hessian(clas = "X")]
        struct A {
            a: i32,
        }
    );
    assert_eq!(
        error(type_attributes),
        "unknown attribute; supported: class, declared, rename_all, write_only, crate"
    );
    let field_attributes = quote!(
        #[hessian(class = "X")]
        struct A {
            #[hessian(renamed = "b")]
            a: i32,
        }
    );
    assert_eq!(
        error(field_attributes),
        "unknown attribute; supported: rename, default, skip, flatten"
    );
    let variant_attributes = quote!(
        #[hessian(class = "X")]
        enum A {
            #[hessian(default)]
            B,
        }
    );
    assert_eq!(error(variant_attributes), "unknown attribute; supported: rename, other");
    let case = quote!(
        #[hessian(class = "X", rename_all = "Camel")]
        struct A {
            a: i32,
        }
    );
    let known = "camelCase, PascalCase, snake_case, SCREAMING_SNAKE_CASE, lowercase, UPPERCASE";
    assert_eq!(error(case), format!("unknown case; supported: {known}"));
}

#[test]
fn contradicting_attributes_are_rejected() {
    for (declaration, expected) in [
        (
            quote!(
                #[hessian(class = "")]
                struct A {
                    a: i32,
                }
            ),
            "the name must not be empty",
        ),
        (
            quote!(
                #[hessian(class = "X", class = "Y")]
                struct A {
                    a: i32,
                }
            ),
            "`class` is set twice",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                struct A {
                    #[hessian(rename = "b")]
                    a: i32,
                    b: i32,
                }
            ),
            "duplicate field `b`",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                struct A {
                    #[hessian(skip, rename = "b")]
                    a: i32,
                }
            ),
            "`skip` cannot be combined with other attributes",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                struct A {
                    #[hessian(flatten, default)]
                    a: B,
                }
            ),
            "`flatten` cannot be combined with `rename` or `default`; set them on the inner fields",
        ),
        (
            quote!(
                #[hessian(class = "X", rename_all = "lowercase")]
                enum A {
                    Bc,
                    BC,
                }
            ),
            "duplicate constant `bc`",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                enum A {
                    #[hessian(other)]
                    B,
                    #[hessian(other)]
                    C,
                }
            ),
            "only one variant can have `other`",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                enum A {
                    #[hessian(other, rename = "c")]
                    B,
                }
            ),
            "`other` cannot be combined with `rename`",
        ),
    ] {
        assert_eq!(error(declaration), expected);
    }
}

#[test]
fn a_declaration_without_a_java_equivalent_is_rejected_with_a_hint() {
    for (declaration, expected) in [
        (quote!(union A { a: i32 }), "a union cannot be encoded in Hessian"),
        (
            quote!(
                struct A(i32, i32);
            ),
            "a tuple struct must have exactly one field; name the fields of other structs",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                struct A(i32);
            ),
            "a tuple struct is encoded as its field and cannot have a `class`; name the field",
        ),
        (
            quote!(
                struct A(#[hessian(skip)] i32);
            ),
            "this attribute has no effect here, because the field is the whole value",
        ),
        (
            quote!(
                enum A {
                    B,
                    C,
                }
            ),
            "a Java enum needs a class: add #[hessian(class = \"org.example.Name\")]",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                enum A {}
            ),
            "an enum needs at least one constant",
        ),
        (
            quote!(
                #[hessian(class = "X")]
                enum A {
                    B(C),
                }
            ),
            "a constant of a Java enum cannot have fields; remove `class` for an enum of classes",
        ),
        (
            quote!(
                enum A {
                    B(C),
                    D { e: i32 },
                }
            ),
            "a variant must hold exactly one type; move its fields into a struct",
        ),
        (
            quote!(
                enum A {
                    #[hessian(rename = "X")]
                    B(C),
                }
            ),
            "`rename` has no effect here, because the held class determines the name",
        ),
    ] {
        assert_eq!(error(declaration), expected);
    }
}
