//! The URL of a provider after overrides are applied.

use orana_discovery::Freshness;
use orana_discovery::config_center::ConfigValue;

use super::*;
use crate::governance::RuleDocumentKind;

fn original() -> ServiceUrl {
    url("dubbo://10.0.0.1:20880/demo.Hi?application=shop&interface=demo.Hi&side=provider&weight=50")
}

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).unwrap()
}

fn change(slot: RuleDocumentKind, text: Option<&str>) -> RuleChange {
    let key = match slot {
        RuleDocumentKind::ApplicationOverrides => "shop.configurators",
        _ => "demo.Hi::.configurators",
    };
    RuleChange {
        kind: slot,
        key: key.into(),
        value: ConfigValue {
            text: text.map(Into::into),
            freshness: Freshness::Fresh,
            problem: None,
            is_provisional: false,
        },
    }
}

fn service(parameters: &str) -> RuleChange {
    let text = format!(
        "configVersion: v3.0\nscope: service\nkey: demo.Hi\nconfigs:\n  - side: provider\n    parameters: {{ {parameters} }}\n"
    );
    change(RuleDocumentKind::ServiceOverrides, Some(&text))
}

fn application(parameters: &str) -> RuleChange {
    let text = format!(
        "configVersion: v3.0\nscope: application\nkey: shop\nconfigs:\n  - side: provider\n    parameters: {{ {parameters} }}\n"
    );
    change(RuleDocumentKind::ApplicationOverrides, Some(&text))
}

fn weight(rules: &ProviderRules) -> String {
    rules
        .apply(&original())
        .parameter("weight")
        .unwrap_or("none")
        .to_owned()
}

#[test]
fn service_overrides_beat_application_overrides_which_beat_registry_urls() {
    let mut rules = ProviderRules::default();
    let listed = url("override://0.0.0.0/demo.Hi?category=configurators&dynamic=false&enabled=true&weight=1");
    assert!(rules.update_urls(1, std::slice::from_ref(&listed)).is_empty());
    assert_eq!(weight(&rules), "1");
    assert!(rules.update(&application("weight: 2")).is_empty());
    assert_eq!(weight(&rules), "2");
    assert!(rules.update(&service("weight: 3")).is_empty());
    assert_eq!(weight(&rules), "3");

    rules.update(&change(RuleDocumentKind::ServiceOverrides, None));
    assert_eq!(weight(&rules), "2");
    rules.update(&change(RuleDocumentKind::ApplicationOverrides, None));
    assert_eq!(weight(&rules), "1");
    rules.update_urls(1, &[]);
    assert_eq!(rules.apply(&original()), original());
}

#[test]
fn rules_of_one_registry_stay_when_another_lists_none() {
    let mut rules = ProviderRules::default();
    rules.update_urls(0, &[url("override://0.0.0.0/demo.Hi?category=configurators&weight=1")]);
    rules.update_urls(1, &[]);
    assert_eq!(weight(&rules), "1");
}

#[test]
fn an_invalid_rule_is_reported_once_and_the_previous_rule_stays() {
    let mut rules = ProviderRules::default();
    rules.update(&service("weight: 3"));
    let notes = rules.update(&change(RuleDocumentKind::ServiceOverrides, Some("configs: [ nonsense")));
    assert_eq!(notes.len(), 1, "{notes:?}");
    assert!(
        notes[0].contains("demo.Hi::.configurators") && notes[0].contains("stays in effect"),
        "{notes:?}"
    );
    assert_eq!(weight(&rules), "3");

    let broken = [
        url("override://0.0.0.0/demo.Hi?category=mine&weight=1"),
        url("what://h/demo.Hi"),
    ];
    let notes = rules.update_urls(0, &broken);
    assert!(!notes.is_empty());
    assert!(rules.update_urls(0, &broken).is_empty(), "it was reported before");
    assert_eq!(weight(&rules), "3");
}

#[test]
fn a_rule_for_consumers_or_for_another_provider_changes_nothing() {
    let mut rules = ProviderRules::default();
    for text in [
        "configVersion: v3.0\nscope: service\nkey: demo.Hi\nconfigs: [ { side: consumer, parameters: { weight: 1 } } ]",
        "configVersion: v3.0\nscope: service\nkey: demo.Hi\nconfigs: [ { side: provider, addresses: ['10.0.0.1:1'], parameters: { weight: 1 } } ]",
        "configVersion: v3.0\nscope: service\nkey: g/demo.Hi\nconfigs: [ { side: provider, parameters: { weight: 1 } } ]",
        "configVersion: v3.0\nscope: service\nkey: demo.Hi\nenabled: false\nconfigs: [ { side: provider, parameters: { weight: 1 } } ]",
    ] {
        rules.update(&change(RuleDocumentKind::ServiceOverrides, Some(text)));
        assert_eq!(rules.apply(&original()), original(), "{text}");
    }
    let own = "configVersion: v3.0\nscope: service\nkey: demo.Hi\nconfigs: [ { side: provider, addresses: ['10.0.0.1:20880'], parameters: { weight: 1 } } ]";
    rules.update(&change(RuleDocumentKind::ServiceOverrides, Some(own)));
    assert_eq!(weight(&rules), "1");
}

#[test]
fn an_unreadable_document_leaves_the_previous_rule_active() {
    let mut rules = ProviderRules::default();
    rules.update(&service("weight: 3"));
    let mut long = service("weight: 3");
    long.value.problem = Some("it is too long".into());
    assert!(
        rules.update(&long).is_empty(),
        "the config center has already logged a warning"
    );
    assert_eq!(weight(&rules), "3");
}
