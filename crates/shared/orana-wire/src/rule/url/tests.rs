//! Rules as registered by Dubbo 2.6 and its consoles.

use orana_core::rule::{MatchClause, MatchKey, OverrideMode, ProviderSelection, ValuePattern};

use super::*;

fn read(text: &str) -> Result<UrlRule, RuleError> {
    parse_url_rule(&ServiceUrl::parse(text).unwrap())
}

fn rejected(text: &str) -> String {
    match read(text) {
        Ok(rule) => panic!("{rule:?}"),
        Err(error) => error.to_string(),
    }
}

fn condition_rule(text: &str) -> ConditionRule {
    match read(text) {
        Ok(UrlRule::Condition(rule)) => rule,
        other => panic!("{other:?}"),
    }
}

fn override_rule(text: &str) -> OverrideRule {
    match read(text) {
        Ok(UrlRule::Override(rule)) => rule,
        other => panic!("{other:?}"),
    }
}

/// A route of Dubbo 2.6 with this rule, escaped as usual.
fn route(rule: &str) -> String {
    format!(
        "route://0.0.0.0/com.foo.Bar?category=routers&router=condition&dynamic=false&enabled=true&runtime=false&force=true&priority=3&name=x&rule={}",
        percent::encode(rule)
    )
}

#[test]
fn a_route_of_2_6_is_one_condition() {
    let rule = condition_rule(&route(
        "consumer.host = 10.0.0.1 => provider.host != 10.0.0.2 & region = $region",
    ));
    assert_eq!(
        (rule.enabled, rule.force, rule.priority, rule.scope),
        (true, true, 3, Some(RuleScope::Service))
    );
    let condition = &rule.conditions[0];
    assert_eq!(
        &*condition.text,
        "consumer.host = 10.0.0.1 => provider.host != 10.0.0.2 & region = $region"
    );
    assert!(condition.missing_passes_mismatch);
    let clause = |subject, matches: &[ValuePattern], mismatches: &[ValuePattern]| MatchClause {
        key: subject,
        matches: matches.to_vec(),
        mismatches: mismatches.to_vec(),
    };
    assert_eq!(
        condition.when,
        [clause(MatchKey::Host, &[ValuePattern::Glob("10.0.0.1".into())], &[])]
    );
    assert_eq!(
        condition.then,
        ProviderSelection::Matching(vec![
            clause(MatchKey::Host, &[], &[ValuePattern::Glob("10.0.0.2".into())]),
            clause(
                MatchKey::Parameter("region".into()),
                &[ValuePattern::ConsumerValue("region".into())],
                &[]
            ),
        ])
    );
}

#[test]
fn a_route_of_2_6_has_neither_ranges_nor_attachments() {
    let condition = condition_rule(&route("attachments[a] = 1~5 & arguments[1] = b =>"))
        .conditions
        .remove(0);
    assert_eq!(condition.when[0].key, MatchKey::Parameter("attachments[a]".into()));
    assert_eq!(condition.when[0].matches, [ValuePattern::Glob("1~5".into())]);
    assert_eq!(condition.when[1].key, MatchKey::Argument(Some(1)));
    assert_eq!(condition.then, ProviderSelection::Empty);
}

#[test]
fn the_error_in_a_route_contains_the_position() {
    assert!(
        rejected(&route("host == a => b = c"))
            .ends_with("`rule` at character 6: `==` before `a` is not a separator; use `=`, `!=`, `,` or `&`")
    );
    assert!(rejected(&route(" ")).contains("the condition is empty"));
    assert!(rejected("route://0.0.0.0/a?router=condition").contains("the condition is empty"));
    assert!(rejected("route://0.0.0.0/a?router=condition&rule=%zz").contains("cannot decode `rule`"));
}

#[test]
fn a_disabled_route_is_not_parsed() {
    let rule = condition_rule("route://0.0.0.0/a?router=condition&enabled=false&rule=a==b");
    assert!(!rule.enabled && rule.conditions.is_empty());
}

#[test]
fn scripts_and_files_are_unsupported() {
    for text in [
        "route://0.0.0.0/a?category=routers&router=script&type=js&rule=x",
        "script://0.0.0.0/a?category=routers&type=js&rule=x",
        "file:///etc/rule.js?category=routers&router=script",
        "route://0.0.0.0/a?router=file&rule=x",
    ] {
        assert!(matches!(read(text), Ok(UrlRule::Unsupported(_))), "{text}");
    }
    assert!(rejected("route://0.0.0.0/a?category=routers&rule=x").contains("router=condition"));
}

#[test]
fn an_override_of_2_6_is_not_versioned() {
    let text = "override://10.0.0.1:20880/com.foo.Bar?category=configurators&dynamic=false&enabled=true&application=shop&side=consumer&group=g&version=1.0&timeout=1000&~env=gray&priority=4";
    let rule = override_rule(text);
    let [one] = &rule.overrides[..] else {
        panic!("{rule:?}");
    };
    assert_eq!(
        (one.mode, one.versioned, one.enabled, one.priority),
        (OverrideMode::Override, false, true, 4)
    );
    assert_eq!((&*one.host, one.port), ("10.0.0.1", Some(20880)));
    assert_eq!(&*one.service, "g/com.foo.Bar:1.0");
    assert_eq!(
        (one.side.as_deref(), one.application.as_deref()),
        (Some("consumer"), Some("shop"))
    );
    assert_eq!(one.parameters, [("timeout".into(), "1000".into())]);
    assert_eq!(one.conditions, [("env".into(), "gray".into())]);
    assert_eq!(one.provider_addresses, None);
    assert_eq!(*one.text, *ServiceUrl::parse(text).unwrap().full_text());
}

#[test]
fn an_absent_url_has_the_mode_absent() {
    assert_eq!(
        override_rule("absent://0.0.0.0/*?category=configurators&timeout=1").overrides[0].mode,
        OverrideMode::Absent
    );
}

#[test]
fn the_user_part_of_the_url_is_the_application() {
    let rule = override_rule("override://shop@0.0.0.0/com.foo.Bar?timeout=1");
    assert_eq!(rule.overrides[0].application.as_deref(), Some("shop"));
}

#[test]
fn only_an_override_without_any_parameter_is_ignored() {
    assert_eq!(
        override_rule("override://0.0.0.0/a?category=configurators&dynamic=false").overrides[0].parameters,
        []
    );
    assert_eq!(
        read("override://0.0.0.0/a?anyhost=true"),
        Ok(UrlRule::WithoutParameters)
    );
    assert_eq!(read("override://0.0.0.0/a"), Ok(UrlRule::WithoutParameters));
}

#[test]
fn copies_for_old_clients_are_recognized() {
    assert_eq!(
        read("override://0.0.0.0/a?timeout=1&compatible_config=true"),
        Ok(UrlRule::CompatibilityCopy)
    );
    assert_eq!(
        read(&format!("{}&compatible_config=true", route("=> a=b"))),
        Ok(UrlRule::CompatibilityCopy)
    );
}

#[test]
fn an_empty_url_clears_the_category() {
    assert_eq!(
        read("empty://10.0.0.9/com.foo.Bar?category=routers"),
        Ok(UrlRule::Cleared)
    );
}

#[test]
fn other_urls_are_rejected() {
    assert!(rejected("dubbo://10.0.0.1:20880/a?category=providers").contains("the url is not a rule"));
    assert!(rejected("dubbo://10.0.0.1:20880/a?category=configurators&b=c").contains("is not a configurator"));
    assert!(rejected("override://0.0.0.0/a?priority=high&b=c").contains("priority"));
    assert!(rejected("override://0.0.0.0?b=c").contains("has no service"));
}

#[test]
fn keys_that_could_run_code_are_ignored() {
    let rule =
        override_rule("override://0.0.0.0/a?router=script&rule=x&type=js&runtime=true&accesslog.fixed.path=false&b=c");
    assert_eq!(rule.overrides[0].parameters, [("b".into(), "c".into())]);
}
