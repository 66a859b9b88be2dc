//! Known pitfalls of other implementations, one test for each.

use orana_core::ServiceUrl;
use orana_core::rule::{MatchKey, ProviderSelection, RuleScope, ValuePattern};

use super::*;

fn condition_of(text: &str) -> orana_core::rule::Condition {
    let document = format!("conditions:\n- \"{text}\"\n");
    parse_condition_rule("a::.condition-router", &document)
        .unwrap()
        .rule()
        .unwrap()
        .conditions[0]
        .clone()
}

#[test]
fn the_words_consumer_and_provider_are_removed_even_inside_values() {
    let condition = condition_of("consumer.host = my.provider.example => provider.zone = b");
    assert_eq!(condition.when[0].key, MatchKey::Host);
    assert_eq!(condition.when[0].matches, [ValuePattern::Glob("my.example".into())]);
    assert_eq!(
        &*condition.text,
        "consumer.host = my.provider.example => provider.zone = b"
    );
}

#[test]
fn a_range_without_an_upper_bound_is_invalid() {
    assert_eq!(
        condition_of("level = 5~ =>").when[0].matches,
        [ValuePattern::InvalidRange("5~".into())]
    );
}

#[test]
fn an_attachment_with_a_dot_in_its_name_is_never_found() {
    assert_eq!(
        condition_of("attachments[user.id] = 1 =>").when[0].key,
        MatchKey::Attachment(None)
    );
}

#[test]
fn a_space_inside_a_value_starts_a_new_key() {
    let condition = condition_of("city = new york =>");
    assert_eq!(condition.when.len(), 2);
    assert_eq!(condition.when[1].key, MatchKey::Parameter("york".into()));
    assert_eq!(condition.when[1].matches, []);
}

#[test]
fn two_equals_signs_are_an_error_and_not_a_comparison() {
    let error = parse_condition_rule("a::.condition-router", "conditions: ['host == a => b=c']").unwrap_err();
    assert!(error.reason.contains("`==` before `a` is not a separator"));
}

#[test]
fn an_empty_then_or_false_blocks_all_calls() {
    for text in ["host = a => false", "host = a =>", "=>", "false"] {
        assert_eq!(condition_of(text).then, ProviderSelection::Empty, "{text}");
    }
}

#[test]
fn a_destination_without_conditions_matches_everything_and_an_empty_then_nothing() {
    let text = "configVersion: v3.1\nconditions:\n- to: [{match: 'false'}]\n- {}\n";
    let parsed = parse_condition_rule("a::.condition-router", text).unwrap();
    let conditions = &parsed.rule().unwrap().conditions;
    let ProviderSelection::Weighted(destinations) = &conditions[0].then else {
        panic!("{conditions:?}");
    };
    assert_eq!(destinations[0].clauses, []);
    assert_eq!(conditions[1].then, ProviderSelection::Empty);
}

#[test]
fn empty_conditions_and_future_versions_keep_the_previous_rule() {
    let empty = parse_condition_rule("a::.condition-router", "conditions: []").unwrap();
    assert!(matches!(empty.outcome, RuleOutcome::KeepPrevious(_)));
    let newer = parse_condition_rule("a::.condition-router", "configVersion: v3.2\nconditions: ['=> a=b']").unwrap();
    assert!(matches!(newer.outcome, RuleOutcome::Unsupported(_)));
}

#[test]
fn a_missing_value_passes_a_mismatch_in_2_6_only() {
    let url = ServiceUrl::parse("route://0.0.0.0/a?router=condition&rule=%3D%3E%20a%20!%3D%20b").unwrap();
    let Ok(UrlRule::Condition(rule)) = super::parse_url_rule(&url) else {
        panic!("{url}");
    };
    assert!(rule.conditions[0].missing_passes_mismatch);
    assert!(!condition_of("=> a != b").missing_passes_mismatch);
}

#[test]
fn the_key_in_a_router_document_is_ignored() {
    // dubbo-admin writes the name without a version, and `*` instead of `/`.
    let text = "key: g*com.foo.Bar\nscope: service\nconditions: ['=> a=b']\n";
    let parsed = parse_condition_rule("com.foo.Bar:1.0.0:g.condition-router", text).unwrap();
    assert_eq!(parsed.warnings, []);
    assert_eq!(parsed.rule().unwrap().scope, Some(RuleScope::Service));
}

#[test]
fn numbers_and_booleans_may_be_texts() {
    let text = "priority: '5'\nforce: 'true'\nenabled: \"TRUE\"\nconditions: ['=> a=b']\n";
    let parsed = parse_condition_rule("a::.condition-router", text).unwrap();
    let rule = parsed.rule().unwrap();
    assert_eq!((rule.priority, rule.force, rule.enabled), (5, true, true));
    assert_eq!(parsed.warnings.len(), 1, "only `priority` is ignored");
}

#[test]
fn an_unquoted_text_with_a_colon_can_be_a_number_in_yaml() {
    // SnakeYAML reads 10:30 as 630, so Dubbo uses this as the address. In quotes it stays as written.
    let parsed = parse_tag_rule("a.tag-router", "tags: [{name: x, addresses: [10:30, '10:30']}]").unwrap();
    let orana_core::rule::TagSource::Addresses(addresses) = &parsed.rule().unwrap().tags[0].source else {
        panic!("{parsed:?}");
    };
    assert_eq!(
        addresses.iter().map(|address| &**address).collect::<Vec<_>>(),
        ["630", "10:30"]
    );
}

#[test]
fn a_rule_whose_comparisons_need_too_much_memory_is_rejected() {
    let tags = |count: usize, regex: &str| {
        let tag = |number| format!("- {{name: t{number}, match: [{{key: k, value: {{regex: '{regex}'}}}}]}}\n");
        let text = format!("configVersion: v3.0\ntags:\n{}", String::from_iter((0..count).map(tag)));
        super::parse_tag_rule("shop.tag-router", &text).err()
    };
    let overrides = |count: usize, regex: &str| {
        let addresses = Vec::from_iter((0..count).map(|number| format!("10.0.{}.{}", number / 250, number % 250)));
        let text = format!(
            "{{configVersion: v3.0, key: a.B, configs: [{{side: consumer, addresses: {addresses:?}, parameters: {{timeout: 1}}, \
             match: {{param: [{{key: k, value: {{regex: '{regex}'}}}}]}}}}]}}"
        );
        super::parse_override_rule("a.B::.configurators", &text).err()
    };
    for (count, regex, is_rejected) in [
        (1_000, r"\w{4}", false),
        (1_000, r"(?i)[\x00-\x{10FFFF}]", false),
        (100, ".{1,255}", false),
        (1_000, ".{1,255}", true),
        (1_000, "((a{100}){100}){100}", true),
        (1, "()".repeat(200).as_str(), true),
    ] {
        for error in [tags(count, regex), overrides(count, regex)] {
            let is_expensive = error.as_ref().map(|error| error.reason.contains("too expensive"));
            assert_eq!(
                is_expensive,
                is_rejected.then_some(true),
                "{count} × {regex}: {error:?}"
            );
        }
    }
}
