//! How overrides change values.

use super::*;

#[test]
fn an_override_replaces_a_value_and_an_absent_rule_adds_a_missing_one() {
    let url = url(MERGED);
    let result = of_texts(&["override://0.0.0.0/bar?retries=0&timeout=2000"]).apply(&url, &CONSUMER);
    assert_eq!(
        (result.parameter("timeout"), result.parameter("retries")),
        (Some("2000"), Some("0"))
    );
    let result = of_texts(&["absent://0.0.0.0/bar?retries=0&timeout=2000"]).apply(&url, &CONSUMER);
    assert_eq!(
        (result.parameter("timeout"), result.parameter("retries")),
        (Some("500"), Some("0"))
    );
}

#[test]
fn an_absent_rule_keeps_an_existing_value_even_if_empty_or_a_default() {
    let rule = of_texts(&["absent://0.0.0.0/*?x=1"]);
    assert_eq!(x(&rule, "dubbo://h:1/i?x=", &CONSUMER).as_deref(), Some(""));
    assert_eq!(x(&rule, "dubbo://h:1/i?default.x=7", &CONSUMER).as_deref(), Some("7"));
}

#[test]
fn a_value_may_become_empty() {
    let result = of_texts(&["override://0.0.0.0/bar?timeout="]).apply(&url(MERGED), &CONSUMER);
    assert_eq!(result.parameter("timeout"), Some(""));
}

#[test]
fn operators_disable_weigh_and_degrade_with_ordinary_parameters() {
    for (key, value) in [
        ("disabled", "true"),
        ("weight", "0"),
        ("loadbalance", "leastactive"),
        ("say.loadbalance", "random"),
        ("mock", "force:return null"),
    ] {
        let result = of_texts(&[&format!("override://0.0.0.0/bar?{key}={value}")]).apply(&url(MERGED), &CONSUMER);
        assert_eq!(result.parameter(key), Some(value));
    }
}

#[test]
fn keys_that_describe_a_rule_are_never_set() {
    let keys = [
        "category",
        "check",
        "dynamic",
        "enabled",
        "group",
        "version",
        "application",
        "side",
        "configVersion",
        "compatible_config",
        "interfaces",
        "~region",
        "",
    ];
    let mut rule = read("override://0.0.0.0/bar?x=1");
    rule.parameters.extend(keys.map(|key| (key.into(), "true".into())));
    let result = one_layer(vec![rule]).apply(&url(MERGED), &CONSUMER);
    assert_eq!(result, url(MERGED).edit().set("x", 1).build());
}

#[test]
fn no_rule_can_run_code_or_write_files() {
    let rejected = ["accesslog.fixed.path", "router", "rule", "runtime", "type"];
    let mut rule = read("override://0.0.0.0/bar?accesslog=true&x=1");
    rule.parameters.extend(rejected.map(|key| (key.into(), "false".into())));
    let configurators = one_layer(vec![rule]);
    let result = configurators.apply(&url(MERGED), &CONSUMER);
    assert_eq!(result, url(MERGED).edit().set("x", 1).set("accesslog", true).build());
    let [effect] = &configurators.index_for(&CONSUMER).effects(&url(MERGED))[..] else {
        panic!();
    };
    assert_eq!(effect.forbidden, rejected.map(Arc::from));
}

#[test]
fn the_last_value_of_a_repeated_key_wins() {
    let mut rule = read("absent://0.0.0.0/bar?x=1");
    rule.parameters.push(("x".into(), "2".into()));
    assert_eq!(
        x(&one_layer(vec![rule.clone()]), MERGED, &CONSUMER).as_deref(),
        Some("2")
    );
    rule.mode = OverrideMode::Override;
    assert_eq!(x(&one_layer(vec![rule]), MERGED, &CONSUMER).as_deref(), Some("2"));
}

#[test]
fn the_rest_of_a_url_does_not_change() {
    let original = url("dubbo://me:pw@10.0.0.1:20880/com.foo.Bar?a=1&group=g&pid=7&timestamp=8&version=1.0");
    let result = of_texts(&["override://0.0.0.0/bar?x=1"]).apply(&original, &CONSUMER);
    let text = "dubbo://me:pw@10.0.0.1:20880/com.foo.Bar?a=1&group=g&pid=7&timestamp=8&version=1.0&x=1";
    assert_eq!(result.full_text(), text);
}

#[test]
fn an_override_without_effect_returns_the_same_url() {
    let original = url(MERGED);
    for texts in [
        &[][..],
        &["override://0.0.0.0/bar?timeout=500"],
        &[
            "override://0.0.0.0/bar?timeout=1",
            "override://0.0.0.0/bar?priority=1&timeout=500",
        ],
        &["absent://0.0.0.0/bar?timeout=1"],
        &["override://0.0.0.0/other?timeout=1"],
        &["override://0.0.0.0/bar?enabled=true"],
    ] {
        let result = of_texts(texts).apply(&original, &CONSUMER);
        assert_eq!(result, original, "{texts:?}");
        // The same object, not only an equal one: the texts have the same address.
        let text = |url: &ServiceUrl| url.parameter("timeout").map(str::as_ptr);
        assert_eq!(text(&result), text(&original), "{texts:?}");
    }
}

#[test]
fn removing_the_last_rule_restores_the_original_exactly() {
    let original = url(OWN);
    let rules = of_texts(&[
        "override://0.0.0.0/bar?timeout=1&weight=0",
        "override://10.0.0.1:20880/bar?executes=5",
    ]);
    let changed = rules.apply(&original, &PROVIDER);
    assert_ne!(changed, original);
    let restored = Configurators::default().apply(&original, &PROVIDER);
    assert_eq!(restored.full_text(), OWN);
    assert!(layers([]).is_empty() && !rules.is_empty());
}

#[test]
fn an_item_with_its_own_type_applies_even_if_the_document_is_disabled() {
    // The weight page of the console writes `enabled: false` and no version; the item's own `enabled` counts.
    let page = "override://10.0.0.1:20880/bar?configVersion=null&enabled=true&providerAddresses=10.0.0.1:20880&side=provider&weight=0";
    let result = of_texts(&[page]).apply(&url(OWN), &PROVIDER);
    assert_eq!(result.parameter("weight"), Some("0"));
}
