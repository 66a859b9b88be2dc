//! Error messages for invalid service traits, and the code generated for settings.

use quote::quote;

use super::*;

/// The error for a trait with these methods.
fn error(methods: TokenStream) -> String {
    let arguments = quote!(interface = "org.example.Shop");
    let rejected = expand(arguments, quote!(trait Shop { #methods }));
    rejected
        .map(|code| panic!("expected an error, got: {code}"))
        .unwrap_err()
        .to_string()
}

/// The code generated for a trait with these methods, without spaces.
fn generated(methods: TokenStream) -> String {
    let arguments = quote!(interface = "org.example.Shop");
    let code = expand(arguments, quote!(trait Shop { #methods })).unwrap();
    code.to_string().replace(' ', "")
}

#[test]
fn an_unknown_setting_is_an_error_that_lists_the_supported_ones() {
    let unknown = quote!(
        #[method(block)]
        async fn buy(&self) -> orana::Result<()>;
    );
    assert_eq!(
        error(unknown),
        "unknown setting; supported: `name`, `returns`, `one_way`, `blocking`, `inline`, `once`"
    );
    let no_flag = quote!(
        #[method(blocking = "yes")]
        async fn buy(&self) -> orana::Result<()>;
    );
    assert_eq!(error(no_flag), "expected boolean literal");
    let contradiction = quote!(
        #[method(blocking, inline)]
        async fn buy(&self) -> orana::Result<()>;
    );
    assert_eq!(error(contradiction), "a method is either `blocking` or `inline`");
    let whole = expand(
        quote!(interfaces = "org.example.Shop"),
        quote!(
            trait Shop {}
        ),
    );
    assert_eq!(
        whole.unwrap_err().to_string(),
        "unknown setting; supported: `interface`, `group`, `version`, `crate`, `protobuf`, `descriptors`"
    );
}

#[test]
fn method_settings_are_part_of_the_method_definition() {
    let method = |setting: TokenStream| {
        generated(quote!(
            #setting
            async fn buy(&self) -> orana::Result<()>;
        ))
    };
    for (setting, one_way, blocking) in [
        (quote!(), false, false),
        (quote!(#[method(one_way)]), true, false),
        (quote!(#[method(blocking)]), false, true),
        (quote!(#[method(blocking = true, one_way = true)]), true, true),
        (quote!(#[method(blocking = false)]), false, false),
        (quote!(#[method(one_way)] #[method(blocking)]), true, true),
    ] {
        let code = method(setting.clone());
        assert_eq!(
            (code.contains(".one_way()"), code.contains("BlockingPool")),
            (one_way, blocking),
            "{setting}"
        );
        assert!(!code.contains("#[method"), "{setting} must be removed");
    }
    assert!(method(quote!(#[method(inline)])).contains("ConnectionTask"));
}

#[test]
fn a_trait_that_java_cannot_call_is_rejected_with_the_reason() {
    for (methods, expected) in [
        (
            quote!(
                fn buy(&self) -> orana::Result<()>;
            ),
            "a service method must be an `async fn`",
        ),
        (
            quote!(
                async fn buy(&self) -> bool;
            ),
            "a service method must return `orana::Result<…>`",
        ),
        (
            quote!(
                async fn buy(&self, item: &str) -> orana::Result<()>;
            ),
            "a parameter of a service method must be owned, because the server decodes it from the request",
        ),
        (
            quote!(
                async fn buy<T>(&self, item: T) -> orana::Result<()>;
            ),
            "a service method cannot be generic",
        ),
        (
            quote!(
                async fn buy(&mut self) -> orana::Result<()>;
            ),
            "the first parameter of a service method must be `&self`",
        ),
    ] {
        assert_eq!(error(methods), expected);
    }
    let duplicate = error(quote!(
        async fn buy_it(&self, item: String) -> orana::Result<()>;
        #[method(name = "buyIt")]
        async fn buy(&self, item: String) -> orana::Result<()>;
    ));
    assert!(
        duplicate.starts_with("another method has the same Java name"),
        "{duplicate}"
    );
}
