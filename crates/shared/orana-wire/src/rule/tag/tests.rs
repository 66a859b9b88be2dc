//! Documents of tags as written by consoles and users.

use orana_core::rule::{ParameterMatch, TextMatch};

use super::*;

const KEY: &str = "shop.tag-router";

fn parsed(text: &str) -> ParsedRule<TagRule> {
    parse_tag_rule(KEY, text).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn rule(text: &str) -> TagRule {
    parsed(text).rule().unwrap().clone()
}

fn rejected(text: &str) -> String {
    match parse_tag_rule(KEY, text) {
        Ok(parsed) => panic!("{parsed:?}"),
        Err(error) => error.to_string(),
    }
}

fn warnings(text: &str) -> Vec<String> {
    parsed(text).warnings.iter().map(ToString::to_string).collect()
}

fn addresses(list: &[&str]) -> TagSource {
    TagSource::Addresses(list.iter().map(|address| Arc::from(*address)).collect())
}

#[test]
fn a_document_of_dubbo_admin_needs_no_config_version() {
    let text = "enabled: true\nforce: false\nkey: shop\npriority: 0\nruntime: true\ntags:\n- addresses: ['10.0.0.1:20880', 10.0.0.2, 10.1.0.0/16]\n  name: gray\n- {name: blue, addresses: [\"0.0.0.0:20881\"]}\n";
    let rule = rule(text);
    assert_eq!((rule.enabled, rule.force), (true, false));
    assert_eq!(rule.tags.len(), 2);
    assert_eq!(&*rule.tags[0].name, "gray");
    assert_eq!(
        rule.tags[0].source,
        addresses(&["10.0.0.1:20880", "10.0.0.2", "10.1.0.0/16"])
    );
    assert_eq!(rule.tags[1].location, rule.location.at(9, 3));
    assert_eq!(warnings(text), [""; 0]);
}

#[test]
fn a_tag_of_version_3_0_can_match_parameters() {
    let text = "configVersion: v3.0\nforce: true\ntags:\n- name: gray\n  match:\n  - key: env\n    value: {exact: gray}\n  - key: zone\n    value: {wildcard: '*'}\n";
    let rule = rule(text);
    assert!(rule.force);
    let of = |key: &str, value| ParameterMatch { key: key.into(), value };
    assert_eq!(
        rule.tags[0].source,
        TagSource::Match(vec![
            of("env", TextMatch::Exact("gray".into())),
            of("zone", TextMatch::Wildcard("*".into()))
        ])
    );
}

#[test]
fn a_comparison_value_may_be_a_number() {
    let text = "configVersion: v3.0\ntags: [{name: a, match: [{key: 1, value: {exact: 010}}]}]";
    let TagSource::Match(matches) = &rule(text).tags[0].source else {
        panic!();
    };
    assert_eq!(
        (&*matches[0].key, &matches[0].value),
        ("1", &TextMatch::Exact("8".into()))
    );
}

#[test]
fn addresses_take_precedence_over_a_match() {
    let text = "configVersion: v3.0\ntags:\n- {name: gray, addresses: [10.0.0.1], match: [{key: env, value: {exact: gray}}]}\n";
    assert_eq!(rule(text).tags[0].source, addresses(&["10.0.0.1"]));
    assert_eq!(
        warnings(text),
        [format!(
            "{KEY} line 3: `match` is ignored because `addresses` is present"
        )]
    );
}

#[test]
fn a_match_without_version_3_0_is_ignored() {
    for head in [
        "",
        "configVersion: v2.7\n",
        "configVersion: v3.1\n",
        "configVersion: V3.0\n",
    ] {
        let text = format!("{head}tags:\n- {{name: gray, match: [{{key: env, value: {{exact: gray}}}}]}}\n");
        assert_eq!(rule(&text).tags, [], "{text}");
        assert_eq!(warnings(&text).len(), 2);
    }
}

#[test]
fn an_empty_match_matches_all_providers() {
    assert_eq!(
        rule("configVersion: v3.0\ntags: [{name: a, match: []}]").tags[0].source,
        TagSource::Match(Vec::new())
    );
}

#[test]
fn of_several_comparisons_the_first_in_dubbos_order_is_used() {
    let text = "configVersion: v3.0\ntags: [{name: a, match: [{key: env, value: {empty: '', prefix: x, regex: y}}]}]";
    let TagSource::Match(matches) = &rule(text).tags[0].source else {
        panic!();
    };
    assert_eq!(matches[0].value, TextMatch::Prefix("x".into()));
    assert_eq!(warnings(text).len(), 2);
}

#[test]
fn a_document_without_valid_tags_is_a_rule_without_tags() {
    for text in [
        "force: true",
        "tags: []",
        "tags:",
        "tags: [{name: a}]",
        "tags: [{name: a, addresses: []}]",
        "valid: false\ntags: [{name: a, addresses: [b]}]",
    ] {
        assert_eq!(rule(text).tags, [], "{text}");
    }
    assert!(warnings("tags: [{name: a}]")[0].contains("gives no provider the tag `a`"));
}

#[test]
fn of_tags_with_the_same_name_the_last_is_used() {
    let text = "tags:\n- {name: a, addresses: [x]}\n- {name: b, addresses: [y]}\n- {name: a, addresses: [z]}\n";
    let rule = rule(text);
    assert_eq!(rule.tags.iter().map(|tag| &*tag.name).collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(rule.tags[0].source, addresses(&["z"]));
    assert_eq!(
        warnings(text),
        [format!("{KEY} line 4: duplicate tag `a`; only the last one is used")]
    );
}

#[test]
fn values_of_a_wrong_type_are_rejected_with_line_and_reason() {
    for (bad, wanted) in [
        (
            "tags: {a: b}",
            "line 1, column 7: `tags` is a mapping; it must be a list",
        ),
        (
            "tags:\n- a\n",
            "line 2, column 3: expected a mapping `key: value`, found a text",
        ),
        ("tags:\n- {addresses: [a]}\n", "line 2, column 3: a tag needs a `name`"),
        (
            "tags:\n- {name: 17, addresses: [a]}\n",
            "line 2, column 10: `name` is a number instead of a text; put it in quotes",
        ),
        (
            "tags:\n- {name: a, addresses: 10.0.0.1}\n",
            "`addresses` is a text; it must be a list",
        ),
        (
            "tags:\n- {name: a, addresses: [{b: c}]}\n",
            "an entry of `addresses` is a mapping",
        ),
        (
            "configVersion: v3.0\ntags: [{name: a, match: {key: b}}]",
            "`match` is a mapping; it must be a list",
        ),
        (
            "configVersion: v3.0\ntags: [{name: a, match: [{key: b, value: c}]}]",
            "expected a mapping `key: value`, found a text",
        ),
        (
            "priority: high\ntags: []",
            "`priority` is `high`, which is not a 32-bit integer",
        ),
        ("scope: [a]\ntags: []", "`scope` is a list; it must be a text"),
        ("tags: [", "invalid YAML"),
    ] {
        let error = rejected(bad);
        assert!(
            error.starts_with(&format!("{KEY} line ")) && error.contains(wanted),
            "{bad}: {error}"
        );
    }
}

#[test]
fn sizes_of_tag_documents_are_limited() {
    let many = |n: usize| format!("tags:\n{}", "- {name: a, addresses: [b]}\n".repeat(n));
    assert!(rejected(&many(limits::TAGS + 1)).contains("`tags` has 1001 entries"));
    let wide = format!("tags: [{{name: a, addresses: [{}]}}]", "b,".repeat(limits::NAMES + 1));
    assert!(rejected(&wide).contains("`addresses` has 10001 entries"));
}
