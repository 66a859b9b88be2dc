//! Tests of the explanation of each override.

use orana_core::rule::{AddressMatch, OverrideMatch, ParameterMatch, TextMatch};

use super::*;

/// Returns why an override does not apply.
fn mismatch(text: &str, url_text: &str, context: &OverrideContext<'_>) -> String {
    let effects = of_texts(&[text]).index_for(context).effects(&url(url_text));
    let [effect] = &effects[..] else {
        panic!("{effects:?}");
    };
    assert!(!effect.applied() && effect.changes.is_empty());
    assert_eq!((&*effect.text, &effect.location), (text, &RuleLocation::new(text)));
    effect.mismatch.clone().unwrap()
}

#[test]
fn the_first_mismatch_is_described() {
    for (text, reason) in [
        ("override://0.0.0.0/bar?enabled=false&x=1", "it is disabled"),
        ("override://0.0.0.0/bar?side=consumer", "it sets no parameter"),
        (
            "override://0.0.0.0/bar?rule=1&type=js",
            "it only sets parameters that rules are not allowed to set: rule, type",
        ),
        ("override:///bar?x=1", "it has no host"),
        (
            "override://0.0.0.0/bar?configVersion=v2.7&x=1",
            "it has no `side`, which rules of Dubbo 2.7 and later require",
        ),
        (
            "override://0.0.0.0/bar?side=provider&x=1",
            "its side is provider, this is a consumer",
        ),
        (
            "override://10.0.0.8/bar?x=1",
            "its address is 10.0.0.8, this consumer is at 10.0.0.9",
        ),
        (
            "override://10.0.0.2:20880/bar?x=1",
            "its address is 10.0.0.2, the provider is at 10.0.0.1",
        ),
        (
            "override://10.0.0.1:20881/bar?x=1",
            "its port is 20881, the url has port 20880",
        ),
        (
            "override://0.0.0.0/bar?providerAddresses=10.0.0.2:1&x=1",
            "10.0.0.1:20880 is not in its `providerAddresses`",
        ),
        (
            "override://0.0.0.0/bar?application=a&x=1",
            "its application is a, this is web",
        ),
        (
            "override://0.0.0.0/com.foo.Bar?x=1",
            "its service is com.foo.Bar, this is g/com.foo.Bar:1.0",
        ),
        (
            "override://0.0.0.0/bar?~region=west&x=1",
            "it requires `region` to be west, but it is east",
        ),
        (
            "override://0.0.0.0/bar?~zone=a&x=1",
            "it requires `zone` to be a, but it is none",
        ),
    ] {
        assert_eq!(mismatch(text, MERGED, &CONSUMER), reason, "{text}");
    }
    assert_eq!(
        mismatch("override://10.0.0.1/bar?x=1", OWN, &PROVIDER),
        "its address 10.0.0.1 has no port and selects a consumer, this is a provider"
    );
    assert_eq!(
        mismatch("override://0.0.0.0/bar?x=1", "dubbo:///i", &PROVIDER),
        "the url has no host"
    );
}

#[test]
fn the_condition_of_a_match_block_that_does_not_hold_is_described() {
    let mismatch = |matching: OverrideMatch| {
        let mut rule = read("override://0.0.0.0/bar?configVersion=v3.0&side=consumer&x=1");
        rule.matching = Some(matching);
        let effects = one_layer(vec![rule]).index_for(&CONSUMER).effects(&url(MERGED));
        effects[0].mismatch.clone().unwrap()
    };
    let none = OverrideMatch::default;
    let exact = |text: &str| TextMatch::Exact(text.into());
    let region = |value| OverrideMatch {
        parameters: vec![ParameterMatch {
            key: "region".into(),
            value,
        }],
        ..none()
    };
    assert_eq!(
        mismatch(OverrideMatch {
            address: Some(AddressMatch::Cidr("10.1.0.0/16".into())),
            ..none()
        }),
        "its `match` block requires the address 10.1.0.0/16, but it is 10.0.0.9"
    );
    assert_eq!(
        mismatch(OverrideMatch {
            provider_address: Some(AddressMatch::Exact("10.0.0.2:1".into())),
            ..none()
        }),
        "its `match` block requires the provider 10.0.0.2:1, but it is 10.0.0.1:20880"
    );
    assert_eq!(
        mismatch(OverrideMatch {
            services: vec![exact("a")],
            ..none()
        }),
        "its `match` block excludes the service g/com.foo.Bar:1.0"
    );
    assert_eq!(
        mismatch(OverrideMatch {
            applications: vec![exact("a")],
            ..none()
        }),
        "its `match` block excludes the application web"
    );
    assert_eq!(
        mismatch(region(exact("west"))),
        "its `match` block does not accept `region` with value east"
    );
    let unreadable = mismatch(region(TextMatch::Regex("(".into())));
    assert!(
        unreadable.starts_with("its `match` block is invalid: regular expression `(`: "),
        "{unreadable}"
    );
}

#[test]
fn the_changes_of_each_override_are_listed_in_order() {
    let effects = of_texts(&[
        "override://10.0.0.9/bar?retries=0&timeout=2000",
        "override://0.0.0.0/bar?timeout=1000",
        "absent://0.0.0.0/bar?priority=1&timeout=7",
        "override://0.0.0.0/other?timeout=3",
    ])
    .index_for(&CONSUMER)
    .effects(&url(MERGED));
    let changes_by_override: Vec<_> = effects
        .iter()
        .map(|effect| {
            let changes = effect.changes.iter();
            let changes = changes.map(|change| (&*change.key, change.before.as_deref(), &*change.after));
            (effect.applied(), changes.collect::<Vec<_>>())
        })
        .collect();
    assert_eq!(
        changes_by_override,
        [
            (true, vec![("timeout", Some("500"), "1000")]),
            (false, vec![]),
            (true, vec![]),
            (true, vec![("retries", None, "0"), ("timeout", Some("1000"), "2000")]),
        ]
    );
}

#[test]
fn an_override_decides_a_value_even_if_it_was_the_same_before() {
    let effects = of_texts(&["override://0.0.0.0/bar?timeout=500&x=1"])
        .index_for(&CONSUMER)
        .effects(&url(MERGED));
    let [effect] = &effects[..] else {
        panic!("{effects:?}");
    };
    assert!(effect.applied() && effect.changes.iter().all(|change| &*change.key == "x"));
    assert!(effect.decides("timeout") && effect.decides("x") && !effect.decides("region"));
}
