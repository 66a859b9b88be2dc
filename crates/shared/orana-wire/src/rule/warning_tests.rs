//! Each part of a document that Dubbo accepts and then ignores gets one remark, and the parts that work get none.
//! The files below `tests/rules/` prove these effects with Dubbo Java.

use super::*;

/// Asserts that a document has exactly one remark with this part, or none if the part is empty.
fn assert_warning(key: &str, text: &str, part: &str) {
    let warnings = match key.rsplit_once('.').unwrap().1 {
        "configurators" => parse_override_rule(key, text).unwrap().warnings,
        "condition-router" => parse_condition_rule(key, text).unwrap().warnings,
        "tag-router" => parse_tag_rule(key, text).unwrap().warnings,
        _ => parse_migration_rule(key, text).unwrap().warnings,
    };
    assert_eq!(
        warnings.len(),
        usize::from(!part.is_empty()),
        "{key}: {text}: {warnings:?}"
    );
    assert!(
        warnings.iter().all(|warning| warning.text.contains(part)),
        "{key}: {text}: {warnings:?}"
    );
}

#[test]
fn only_an_override_that_no_reader_applies_is_said_to_have_no_effect() {
    for (subject, scope, key, part) in [
        ("a.B::", "service", "a.B", ""),
        ("a.B:1:g", "service", "g/a.B:1", ""),
        ("a.B:*:f,g", "service", "g/a.B:1", ""),
        ("a.B::", "service", "'*'", ""),
        ("a.B:1:g", "service", "a.B:1:g", "`g/a.B:1`, so it has no effect"),
        ("a.B::", "service", "a.C", "no effect"),
        ("a.B::", "application", "shop", "only for the service"),
        ("shop", "service", "a.B", "only in the application `shop`"),
        ("shop", "service", "shop", "without `scope: application`"),
        ("shop", "application", "shop", ""),
        ("shop", "application", "'*'", ""),
        ("shop", "application", "web", "no effect"),
    ] {
        let text = format!("scope: {scope}\nkey: {key}\nconfigs: [{{side: consumer, parameters: {{weight: 0}}}}]");
        assert_warning(&format!("{subject}.configurators"), &text, part);
    }
}

#[test]
fn every_ignored_field_of_an_override_has_a_warning() {
    for (fields, part) in [
        (
            "providerAddresses: [127.0.0.0/24]",
            "`127.0.0.0/24` in `providerAddresses` matches nothing",
        ),
        ("providerAddresses: ['10.0.0.*']", "matches nothing"),
        ("providerAddresses: [10.0.0.1-9]", "matches nothing"),
        ("providerAddresses: ['0.0.0.0:*', 'shop-1:20880', 10.0.0.1]", ""),
        ("addresses: [10.0.0.0/8]", "in `addresses` matches nothing"),
        ("addresses: ['10.0.0.1:20880']", "hosts of consumers"),
        ("addresses: [10.0.0.1]", ""),
        ("services: [a.C]", "`services` requires `scope: application`"),
        ("priority: 1", "unknown key `priority`"),
        ("match: {providerAddress: {cird: 10.0.0.0/8}}", "Dubbo Java"),
        ("match: {providerAddress: {wildcard: '10.*'}}", ""),
        ("match: {address: {cird: 10.0.0.0/8, exact: h}}", "`exact` is ignored"),
    ] {
        let text =
            format!("configVersion: v3.0\nkey: a.B\nconfigs: [{{side: consumer, parameters: {{a: b}}, {fields}}}]");
        assert_warning("a.B::.configurators", &text, part);
    }
    for (parameter, part) in [
        ("enabled: false", "cannot set the parameter `enabled`"),
        ("cluster: failfast", "cannot change `cluster`"),
        ("~zone: a", "use `match`"),
        ("priority: 5", ""),
    ] {
        let text = format!("configVersion: v3.0\nkey: a.B\nconfigs: [{{side: consumer, parameters: {{{parameter}}}}}]");
        assert_warning("a.B::.configurators", &text, part);
    }
    let item = "side: consumer, parameters: {a: b}";
    let text = format!("scope: application\nkey: shop\nconfigs: [{{{item}, applications: [web]}}]");
    assert_warning("shop.configurators", &text, "`applications` requires `scope: service`");
    let text = format!("key: a.B\nenabled: false\nconfigs: [{{{item}, type: weight, enabled: true}}]");
    assert_warning("a.B::.configurators", &text, "although the document is disabled");
}

#[test]
fn every_ignored_field_of_a_router_has_a_warning() {
    for (field, part) in [
        ("priority: 5", "`priority` is ignored"),
        ("priority: 0", ""),
        ("key: web", "the rule applies to `shop`"),
        ("key: shop", ""),
    ] {
        assert_warning(
            "shop.condition-router",
            &format!("{field}\nconditions: ['=> a=b']"),
            part,
        );
        assert_warning(
            "shop.tag-router",
            &format!("{field}\ntags: [{{name: a, addresses: [h]}}]"),
            part,
        );
    }
    assert_warning("a.B:1:g.condition-router", "key: g/a.B:1\nconditions: ['=> a=b']", "");
    assert_warning("shop.migration", "delay: 60", "ignore `delay`");
}

#[test]
fn a_clause_that_does_not_compare_what_it_names_has_a_warning() {
    for (condition, part) in [
        ("attachments[user.id] = 1 => a = b", "no dot"),
        ("arguments[x] = 1 => a = b", "without a position"),
        ("=> arguments[0] = 1", "cannot select providers"),
        ("=> region = new york", "without a value"),
        ("arguments[0] = 5~ => a = b", "`5~` is no range"),
        ("=> host = 10.*.*.1", "only the last `*`"),
        ("attachments[id] = 1~9 & method = get* => host != $host", ""),
    ] {
        assert_warning("shop.condition-router", &format!("conditions: ['{condition}']"), part);
    }
    for (destination, part) in [
        ("match: a=b, weight: 0", "counts as 100"),
        ("match: 'false'", "selects all providers"),
        ("match: 'a=5~'", "is no range"),
        ("match: a=b", ""),
    ] {
        let text = format!("configVersion: v3.1\nconditions: [{{to: [{{{destination}}}]}}]");
        assert_warning("shop.condition-router", &text, part);
    }
}
