//! Which URLs an override applies to, by provider, application, service and parameters.

use orana_core::rule::{AddressMatch, OverrideMatch, ParameterMatch, TextMatch};

use super::*;
use crate::cluster::check_setting;

#[test]
fn provider_addresses_are_compared_as_text() {
    let applies = |list: &str| applies(&format!("override://0.0.0.0/bar?providerAddresses={list}&x=1"));
    for list in [
        "10.0.0.1:20880",
        "10.0.0.1",
        "0.0.0.0",
        "0.0.0.0:*",
        "0.0.0.0:20880",
        "10.0.0.7,10.0.0.1",
    ] {
        assert_eq!(applies(list), (true, true), "{list}");
    }
    for list in ["10.0.0.1:2088", "10.0.0.1:*", "10.0.0.0/8", "0.0.0.0:1", "10.0.0.7"] {
        assert_eq!(applies(list), (false, false), "{list}");
    }
}

#[test]
fn the_application_is_that_of_the_process_that_applies_the_rule() {
    assert_eq!(applies("override://0.0.0.0/bar?application=web&x=1"), (true, false));
    assert_eq!(applies("override://0.0.0.0/bar?application=shop&x=1"), (false, true));
    assert_eq!(applies("override://0.0.0.0/bar?application=*&x=1"), (true, true));
    assert_eq!(
        applies("override://0.0.0.0/*?configVersion=v2.7&side=provider&application=shop&x=1"),
        (false, true)
    );
}

#[test]
fn the_user_name_of_a_url_is_not_an_application() {
    let of_user = "dubbo://web@10.0.0.1:20880/com.foo.Bar?group=g&version=1.0";
    let configurators = of_texts(&["override://0.0.0.0/bar?application=web&x=1"]);
    assert_eq!(x(&configurators, of_user, &CONSUMER), None);
}

#[test]
fn a_service_key_must_match_with_group_and_version() {
    for (service, expected) in [
        ("g/com.foo.Bar:1.0", true),
        ("*", true),
        ("com.foo.Bar", false),
        ("g/com.foo.Bar", false),
        ("com.foo.Bar:1.0", false),
        ("com.foo.Bar:1.0:g", false),
        ("g/com.foo.Bar:1.1", false),
        ("g/com.foo.Baz:1.0", false),
        // A star is only a wildcard if it is the whole text.
        ("*:1.0", false),
        ("g/*:1.0", false),
        ("g/com.foo.Bar:*", false),
    ] {
        let mut rule = read("override://0.0.0.0/bar?x=1");
        rule.service = service.into();
        let applied = x(&one_layer(vec![rule]), MERGED, &CONSUMER).is_some();
        assert_eq!(applied, expected, "{service}");
    }
}

#[test]
fn a_service_without_a_group_differs_from_one_with_a_group() {
    let configurators = of_texts(&["override://0.0.0.0/com.foo.Bar?x=1"]);
    assert!(x(&configurators, "dubbo://h:1/com.foo.Bar", &CONSUMER).is_some());
    assert!(x(&configurators, "dubbo://h:1/com.foo.Bar?group=&version=", &CONSUMER).is_some());
    assert!(x(&configurators, "dubbo://h:1/com.foo.Bar?version=0.0.0", &CONSUMER).is_none());
    assert!(
        x(
            &configurators,
            "dubbo://h:1/ctx/com.foo.Bar?interface=com.foo.Bar",
            &CONSUMER
        )
        .is_some()
    );
}

#[test]
fn a_tilde_key_is_a_condition_and_is_not_set() {
    assert_eq!(applies("override://0.0.0.0/bar?~region=east&x=1"), (true, true));
    assert_eq!(applies("override://0.0.0.0/bar?~region=west&x=1"), (false, false));
    assert_eq!(applies("override://0.0.0.0/bar?~region=*&x=1"), (true, true));
    assert_eq!(applies("override://0.0.0.0/bar?~nothing=a&x=1"), (false, false));
    assert_eq!(applies("override://0.0.0.0/bar?~nothing=*&x=1"), (true, true));
    let result = of_texts(&["override://0.0.0.0/bar?~region=east&x=1"]).apply(&url(MERGED), &CONSUMER);
    assert!(result.parameters().all(|(key, _)| !key.starts_with('~')));
}

#[test]
fn a_tilde_key_sees_the_values_of_earlier_overrides() {
    let texts = [
        "override://0.0.0.0/bar?region=west",
        "override://0.0.0.0/bar?priority=1&~region=west&x=1",
    ];
    assert_eq!(x(&of_texts(&texts), MERGED, &CONSUMER).as_deref(), Some("1"));
}

/// Whether an override with this `match` block applies at a consumer and at a provider.
fn admits(matching: OverrideMatch) -> (bool, bool) {
    let rule = |side: &str| {
        let mut rule = read("override://0.0.0.0/bar?configVersion=v3.0&x=1");
        rule.side = Some(side.into());
        rule.matching = Some(matching.clone());
        one_layer(vec![rule])
    };
    (
        x(&rule("consumer"), MERGED, &CONSUMER).is_some(),
        x(&rule("provider"), OWN, &PROVIDER).is_some(),
    )
}

#[test]
fn the_address_of_a_match_is_that_of_the_process() {
    let address = |address| {
        admits(OverrideMatch {
            address: Some(address),
            ..OverrideMatch::default()
        })
    };
    assert_eq!(address(AddressMatch::Cidr("10.0.0.8/30".into())), (true, false));
    assert_eq!(address(AddressMatch::Cidr("10.0.0.0/29".into())), (false, true));
    assert_eq!(address(AddressMatch::Cidr("10.0.0.1-5".into())), (false, true));
    assert_eq!(address(AddressMatch::Cidr("10.0.*.*".into())), (true, true));
    assert_eq!(address(AddressMatch::Wildcard("10.0.0.*".into())), (true, true));
    assert_eq!(address(AddressMatch::Wildcard("*.9".into())), (true, false));
    assert_eq!(address(AddressMatch::Wildcard("*".into())), (true, true));
    assert_eq!(address(AddressMatch::Wildcard("0.0.0.0".into())), (true, true));
    assert_eq!(address(AddressMatch::Exact("10.0.0.9".into())), (true, false));
    assert_eq!(address(AddressMatch::Exact("*".into())), (false, false));
    assert_eq!(address(AddressMatch::Exact("0.0.0.0".into())), (false, false));
    assert_eq!(address(AddressMatch::Cidr("nonsense".into())), (false, false));
}

#[test]
fn the_provider_address_of_a_match_is_host_and_port() {
    let address = |address| {
        admits(OverrideMatch {
            provider_address: Some(address),
            ..OverrideMatch::default()
        })
    };
    assert_eq!(address(AddressMatch::Exact("10.0.0.1:20880".into())), (true, true));
    assert_eq!(address(AddressMatch::Exact("10.0.0.1".into())), (false, false));
    assert_eq!(address(AddressMatch::Wildcard("10.0.0.1:*".into())), (true, true));
    assert_eq!(address(AddressMatch::Wildcard("*:20881".into())), (false, false));
    assert_eq!(address(AddressMatch::Cidr("10.0.0.1:20880".into())), (true, true));
    assert_eq!(address(AddressMatch::Cidr("10.0.0.1:20881".into())), (false, false));
    // Java does not support networks here.
    assert_eq!(address(AddressMatch::Cidr("10.0.0.0/30".into())), (true, true));
}

#[test]
fn services_and_applications_of_a_match_are_one_of_several() {
    let of = |services: &[TextMatch], applications: &[TextMatch]| {
        admits(OverrideMatch {
            services: services.to_vec(),
            applications: applications.to_vec(),
            ..OverrideMatch::default()
        })
    };
    let exact = |text: &str| TextMatch::Exact(text.into());
    assert_eq!(of(&[exact("a"), exact("g/com.foo.Bar:1.0")], &[]), (true, true));
    assert_eq!(of(&[exact("com.foo.Bar")], &[]), (false, false));
    assert_eq!(of(&[TextMatch::Regex("g/.*:1[.]0".into())], &[]), (true, true));
    assert_eq!(of(&[], &[exact("a"), TextMatch::Prefix("we".into())]), (true, false));
    assert_eq!(of(&[TextMatch::Wildcard("*".into())], &[exact("shop")]), (false, true));
}

#[test]
fn all_parameters_of_a_match_must_hold() {
    let of = |parameters: &[(&str, TextMatch)]| {
        let parameter = |(key, value): &(&str, TextMatch)| ParameterMatch {
            key: (*key).into(),
            value: value.clone(),
        };
        admits(OverrideMatch {
            parameters: parameters.iter().map(parameter).collect(),
            ..OverrideMatch::default()
        })
    };
    let east = ("region", TextMatch::Exact("east".into()));
    assert_eq!(of(std::slice::from_ref(&east)), (true, true));
    assert_eq!(
        of(&[east.clone(), ("timeout", TextMatch::Regex("[0-9]+".into()))]),
        (true, true)
    );
    assert_eq!(of(&[east.clone(), ("timeout", TextMatch::Empty)]), (false, false));
    assert_eq!(of(&[east.clone(), ("nothing", TextMatch::Empty)]), (true, true));
    assert_eq!(of(&[("nothing", TextMatch::NotEmpty)]), (false, false));
    assert_eq!(of(&[("side", TextMatch::Exact("consumer".into()))]), (true, false));
}

#[test]
fn a_match_block_does_not_replace_the_older_conditions() {
    let with = |text: &str| {
        let mut rule = read(text);
        rule.matching = Some(OverrideMatch::default());
        x(&one_layer(vec![rule]), MERGED, &CONSUMER).is_some()
    };
    assert!(with("override://0.0.0.0/bar?configVersion=v3.0&side=consumer&x=1"));
    assert!(!with("override://0.0.0.0/bar?configVersion=v3.0&side=provider&x=1"));
    assert!(!with("override://10.0.0.8/bar?configVersion=v3.0&side=consumer&x=1"));
    assert!(!with(
        "override://0.0.0.0/bar?configVersion=v3.0&side=consumer&application=a&x=1"
    ));
    assert!(!with(
        "override://0.0.0.0/bar?configVersion=v3.0&side=consumer&providerAddresses=10.0.0.2&x=1"
    ));
    // Only keys with a tilde are ignored if there is a `match` block.
    assert!(with(
        "override://0.0.0.0/bar?configVersion=v3.0&side=consumer&~region=west&x=1"
    ));
}

#[test]
fn an_invalid_match_block_never_applies_and_is_reported() {
    let mut rule = read("override://0.0.0.0/bar?configVersion=v3.0&side=consumer&x=1");
    rule.location = RuleLocation::new("bar.configurators").at(4, 2);
    rule.matching = Some(OverrideMatch {
        parameters: vec![ParameterMatch {
            key: "region".into(),
            value: TextMatch::Regex("(?=e)east".into()),
        }],
        ..OverrideMatch::default()
    });
    let configurators = one_layer(vec![rule]);
    assert_eq!(x(&configurators, MERGED, &CONSUMER), None);
    let problems = configurators.problems(check_setting);
    let [problem] = &problems[..] else {
        panic!("{problems:?}");
    };
    let text = problem.to_string();
    assert!(
        text.starts_with("bar.configurators line 4, column 2: regular expression `(?=e)east`:"),
        "{text}"
    );
}

#[test]
fn values_without_effect_are_reported_with_rule_and_line() {
    let mut rule = read("override://0.0.0.0/bar?cluster=nonsense&mock=nonsense&weight=heavy&x=1");
    rule.location = RuleLocation::new("bar.configurators").at(4, 2);
    let configurators = one_layer(vec![rule]);
    let problems: Vec<_> = configurators
        .problems(check_setting)
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(problems.len(), 3, "{problems:?}");
    for (problem, of) in problems
        .iter()
        .zip(["cluster `nonsense`", "`mock` is `nonsense`", "`weight` is `heavy`"])
    {
        assert!(problem.starts_with("bar.configurators line 4, column 2: "), "{problem}");
        assert!(problem.contains(of), "{problem}");
    }
    // The other parameters of the rule are applied.
    assert_eq!(x(&configurators, MERGED, &CONSUMER).as_deref(), Some("1"));
}
