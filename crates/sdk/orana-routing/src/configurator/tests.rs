//! Tests write rules as override URLs and parse them here, without `orana-wire`.

mod explained;
mod filters;
mod golden;
mod many;
mod order;
mod properties;
mod side_and_host;
mod values;

use orana_core::rule::{Override, OverrideMode, OverrideRule, RuleLocation, RuleScope};

use super::*;

const HERE: &str = "10.0.0.9";
const CONSUMER: OverrideContext<'static> = OverrideContext {
    side: ServiceSide::Consumer,
    local_host: HERE,
};
const PROVIDER: OverrideContext<'static> = OverrideContext {
    side: ServiceSide::Provider,
    local_host: "10.0.0.1",
};
/// A provider URL merged by a consumer, and the same as the provider registers it.
const MERGED: &str = "dubbo://10.0.0.1:20880/com.foo.Bar?application=web&group=g&region=east&remote.application=shop&side=consumer&timeout=500&version=1.0";
const OWN: &str =
    "dubbo://10.0.0.1:20880/com.foo.Bar?application=shop&group=g&region=east&side=provider&timeout=500&version=1.0";

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).unwrap()
}

/// Parses `override://host:port/*?key=value`. The path `bar` stands for the service `g/com.foo.Bar:1.0`.
fn read(text: &str) -> Override {
    let url = url(text);
    let value = |key| url.parameter(key).map(Arc::from);
    let own = [
        "application",
        "configVersion",
        "enabled",
        "priority",
        "providerAddresses",
        "side",
    ];
    let (conditions, parameters): (Vec<_>, Vec<_>) = url
        .parameters()
        .filter(|(key, _)| !own.contains(key))
        .map(|(key, value)| (Arc::<str>::from(key), Arc::<str>::from(value)))
        .partition(|(key, _)| key.starts_with('~'));
    Override {
        location: RuleLocation::new(text),
        text: text.into(),
        mode: if url.protocol() == Some("absent") {
            OverrideMode::Absent
        } else {
            OverrideMode::Override
        },
        enabled: matches!(url.parameter("enabled"), None | Some("true")),
        priority: url.parameter("priority").map_or(0, |text| text.parse().unwrap()),
        host: url.host().unwrap_or_default().into(),
        port: url.port(),
        versioned: url
            .parameter("configVersion")
            .is_some_and(|version| !version.is_empty()),
        side: value("side"),
        application: value("application"),
        service: match url.path() {
            Some("bar") => "g/com.foo.Bar:1.0".into(),
            _ => url.service_key().map(|key| key.to_string()).unwrap_or_default().into(),
        },
        provider_addresses: value("providerAddresses").map(|list| list.split(',').map(Arc::from).collect()),
        conditions: conditions
            .into_iter()
            .map(|(key, value)| (key[1..].into(), value))
            .collect(),
        matching: None,
        parameters,
    }
}

fn rule(overrides: Vec<Override>) -> OverrideRule {
    OverrideRule {
        location: RuleLocation::new("test"),
        scope: RuleScope::Service,
        overrides,
    }
}

/// Configurators with a single layer.
fn one_layer(overrides: Vec<Override>) -> Configurators {
    layers([&rule(overrides)])
}

/// Configurators with one layer for each rule.
fn layers<'a>(rules: impl IntoIterator<Item = &'a OverrideRule>) -> Configurators {
    let mut configurators = Configurators::default();
    rules.into_iter().for_each(|rule| configurators.add_layer([rule]));
    configurators
}

fn of_texts(texts: &[&str]) -> Configurators {
    one_layer(texts.iter().map(|text| read(text)).collect())
}

/// The value of the parameter `x` after all overrides.
fn x(configurators: &Configurators, text: &str, context: &OverrideContext<'_>) -> Option<String> {
    let configured = configurators.apply(&url(text), context);
    configured.parameter("x").map(str::to_owned)
}

/// Whether an override of `x` applies at a consumer and at a provider.
fn applies(text: &str) -> (bool, bool) {
    let configurators = of_texts(&[text]);
    let applies = |url, context| x(&configurators, url, context).is_some();
    (applies(MERGED, &CONSUMER), applies(OWN, &PROVIDER))
}
