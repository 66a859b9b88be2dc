//! Verdicts and effects for the example service.

use std::sync::Arc;

use super::*;

const DISABLE_FIRST: &str = "side: consumer\n  providerAddresses: ['10.0.0.1:20880']\n  parameters: {disabled: true}";

/// A route if `item` is a condition, otherwise an override.
fn rule(item: &'static str) -> impl Fn(&str) -> Option<Arc<str>> + Sync {
    let (key, list) = if item.contains("=>") {
        ("a.B::.condition-router", "force: true\nconditions")
    } else {
        ("a.B::.configurators", "configs")
    };
    let text = format!("configVersion: v2.7\nscope: service\nkey: a.B\nenabled: true\n{list}:\n- {item}\n");
    move |wanted| (wanted == key).then(|| text.as_str().into())
}

fn far_deadline() -> Instant {
    Instant::now() + Duration::from_secs(3_600)
}

#[test]
fn the_decision_names_disabled_providers_and_blocked_consumers() {
    for (item, consumers, disabled, blocked) in [
        ("=> region=r1", 2, 0, 0),
        ("=> region=r9", 2, 0, 2),
        ("=> region=r9", 0, 0, 0),
        ("method=reserve => region=r9", 2, 0, 2),
        ("host=10.0.1.1 =>", 2, 0, 1),
        (DISABLE_FIRST, 2, 1, 0),
        (DISABLE_FIRST, 0, 1, 0),
        (
            "side: provider\n  addresses: ['10.0.0.1:20880']\n  parameters: {disabled: true}",
            2,
            1,
            0,
        ),
        (
            "side: consumer\n  addresses: ['10.0.1.1']\n  parameters: {disabled: true}",
            2,
            0,
            1,
        ),
    ] {
        let decision = evaluate(&RoutedService::example(3, consumers), &rule(item)).unwrap();
        let found = (decision.disabled.len(), decision.blocked.values().flatten().count());
        assert_eq!(found, (disabled, blocked), "{item}: {decision:?}");
    }
}

#[test]
fn a_drain_strands_consumers_only_if_rules_exclude_the_other_providers() {
    let drained = RoutedService::example(1, 1);
    for (item, expected) in [
        ("=> region=r1", false),
        ("=> region=r2", true),
        ("=> region=r9", false),
        (DISABLE_FIRST, true),
        (
            "side: consumer\n  providerAddresses: ['10.0.0.1:20880']\n  parameters: {weight: 0}",
            true,
        ),
        (
            "side: provider\n  addresses: ['10.0.0.1:20880']\n  parameters: {weight: 0}",
            true,
        ),
        (
            "side: provider\n  addresses: ['10.0.0.1:20880']\n  parameters: {weight: 1}",
            false,
        ),
        ("side: consumer\n  parameters: {weight: 0}", false),
    ] {
        let service = RoutedService::example(2, 1);
        let strands = strands_consumers(&service, &drained, &rule(item), far_deadline());
        assert_eq!(strands, Ok(expected), "{item}");
    }
}

#[test]
fn the_effect_counts_instances_and_consumers() {
    for (item, remain, affected, without_provider) in [
        ("=> region=r1", 1, 2, 0),
        ("=> region=r9", 0, 2, 2),
        ("host=10.0.1.1 =>", 3, 1, 1),
        ("host=10.9.9.9 =>", 3, 0, 0),
        ("side: consumer\n  parameters: {timeout: 5}", 3, 2, 0),
    ] {
        let mut comparison = RuleComparison::new(None, far_deadline());
        comparison
            .add(&RoutedService::example(3, 2), &|_| None, &rule(item))
            .unwrap();
        let ChangeEffect {
            instances, consumers, ..
        } = comparison.into_effect();
        assert_eq!((instances.of, consumers.evaluated), (3, 2), "{item}");
        assert_eq!(
            (instances.remain, consumers.affected, consumers.without_provider),
            (remain, affected, without_provider),
            "{item}"
        );
    }
}

#[test]
fn the_effect_has_a_row_for_each_kind_of_caller() {
    let mut comparison = RuleComparison::new(None, far_deadline());
    let planned = rule("host=10.0.1.1 & method=reserve => region=r9");
    let service = RoutedService::example(3, 3);
    comparison.add(&service, &|_| None, &planned).unwrap();
    let callers = comparison.into_effect().callers;
    let rows = callers
        .iter()
        .map(|row| (row.consumers, row.method.as_deref(), row.after.providers));
    assert_eq!(Vec::from_iter(rows), [(1, Some("reserve"), 0), (2, None, 3)]);
}

#[test]
fn a_subscriber_without_an_application_is_evaluated_unless_a_route_asks_for_it() {
    let service = RoutedService::example(2, 0).with_consumers(&BTreeSet::from(["@10.0.1.1".to_owned()]));
    for (item, blocked) in [("=> region=r9", 1), ("application!=web =>", 0)] {
        let decision = evaluate(&service, &rule(item)).unwrap();
        assert_eq!(decision.blocked.len(), blocked, "{item}");
    }
}

#[test]
fn a_decision_names_the_clause_of_a_rule_that_is_a_url() {
    for url in [
        "route://0.0.0.0/a.B?category=routers&router=condition&force=true&rule=%3D%3E+region+%3D+r9",
        "override://0.0.0.0/a.B?category=configurators&disabled=true",
    ] {
        let mut service = RoutedService::example(2, 1);
        service.rule_urls.push(ServiceUrl::parse(url).unwrap());
        let decision = evaluate(&service, &|_| None).unwrap();
        let clauses = super::super::clauses::of_urls(&service.rule_urls);
        assert!(
            decision.blocked.keys().any(|rule| clauses[0].is_named_in(rule)),
            "{decision:?}"
        );
    }
}

#[test]
fn a_wildcard_consumer_is_evaluated_with_the_rules_of_its_selector_and_of_the_service() {
    let mut service = RoutedService::example(2, 2);
    service.consumers[0].url = service.consumers[0].url.edit().set("group", "*").build();
    let text = rule("=> region=r9")("a.B::.condition-router");
    for (key, blocked) in [
        ("a.B::*.condition-router", 1),
        ("a.B::.condition-router", 2),
        ("a.B:*:.condition-router", 0),
    ] {
        let rules = |wanted: &str| text.clone().filter(|_| wanted == key);
        let decision = evaluate(&service, &rules).unwrap();
        assert_eq!(decision.blocked.values().flatten().count(), blocked, "{key}");
    }
}

fn add_parameter(service: &mut RoutedService, name: &str, value: &str) {
    for provider in &mut service.providers {
        provider.url = provider.url.edit().set(name, value).build();
    }
}

#[test]
fn thousands_of_methods_under_one_wildcard_are_tried_once() {
    let mut service = RoutedService::example(2, 1);
    let methods = Vec::from_iter((0..20_000).map(|number| format!("m{number}")));
    add_parameter(&mut service, "methods", &methods.join(","));
    let conditions = "- method=m* => region=r1\n".repeat(999) + "- method=m* => region=r9\n";
    let text: Arc<str> = format!("force: true\nconditions:\n{conditions}").into();
    let rules = |key: &str| (key == "a.B::.condition-router").then(|| text.clone());
    let decision = evaluate(&service, &rules).unwrap();
    assert_eq!((decision.is_unknown, decision.blocked.len()), (false, 1));
}

#[test]
fn a_valid_rule_on_oversized_providers_has_an_unknown_effect() {
    let text = "{configVersion: v3.0, tags: [{name: a, match: [{key: region, value: {regex: '(?:.*a){100}'}}]}]}";
    let rules = |key: &str| (key == "shop.tag-router").then(|| text.into());
    let mut service = RoutedService::example(2, 1);
    assert_eq!(evaluate(&service, &rules), Ok(RuleEvaluation::default()));

    add_parameter(&mut service, "region", &"a".repeat(200_000));
    let unknown = RuleEvaluation {
        is_unknown: true,
        ..RuleEvaluation::default()
    };
    assert_eq!(evaluate(&service, &rules), Ok(unknown));
    let mut comparison = RuleComparison::new(None, far_deadline());
    comparison.add(&service, &|_| None, &rules).unwrap();
    assert!(!comparison.is_complete());
}

#[test]
fn applications_conflict_only_if_their_rules_route_differently() {
    let mut service = RoutedService::example(4, 1);
    for provider in &mut service.providers[2..] {
        provider.url = provider.url.edit().set("application", "store").build();
    }
    let gray = |hosts: &str| format!("{{force: true, tags: [{{name: gray, addresses: [{hosts}]}}]}}");
    let (own, other, both) = (gray("10.0.0.1"), gray("10.0.0.3"), gray("10.0.0.3, 10.0.0.1"));
    let (east, idle) = (
        "conditions: ['=> region=r1']",
        "conditions: ['host=10.9.9.9 => region=r1']",
    );
    for (kind, of_shop, of_store, conflicts) in [
        ("tag-router", &*own, &*other, true),
        ("tag-router", &own, "", true),
        ("tag-router", &both, &gray("10.0.0.1, 10.0.0.3"), false),
        ("tag-router", "", "", false),
        ("condition-router", east, "", true),
        ("condition-router", east, east, false),
        ("condition-router", idle, "", false),
    ] {
        let rules = |key: &str| {
            let text = match rule_subject_of(key) {
                ("shop", wanted) if wanted == kind => of_shop,
                ("store", wanted) if wanted == kind => of_store,
                _ => "",
            };
            (!text.is_empty()).then(|| text.into())
        };
        let groups = evaluate(&service, &rules).unwrap().conflicting_applications;
        assert_eq!(groups == [["shop"], ["store"]], conflicts, "{of_shop} and {of_store}");
    }
}
