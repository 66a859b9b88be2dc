//! Remarks on the parts of a document of configurators that Dubbo accepts and then ignores, or applies to fewer
//! programs than the author may expect. They change nothing in the rule.

use orana_core::rule::RuleScope;
use orana_core::{ServiceKey, ServiceSelector};

use super::override_url::is_control_key;
use super::{KEY_SUFFIX, OverrideHeader, OverrideItem};
use crate::rule::document::{RuleDocument, truncate};
use crate::rule::yaml::{YamlNode, YamlValue};

/// The settings that a consumer reads only when it creates a reference.
const FIXED_SETTINGS: [&str; 4] = ["cluster", "failbacktasks", "outlier", "retry.budget"];

/// Compares `key` with the name under which the document is stored.
pub(super) fn warn_about_key(document: &mut RuleDocument<'_>, root: &YamlNode, scope: RuleScope, key: &str) {
    let subject = document.location.key.strip_suffix(KEY_SUFFIX);
    let text = subject.and_then(|subject| key_warning(subject, scope, key));
    if let (Some(text), Some(node)) = (text, root.get("key")) {
        document.warn(node.at, text);
    }
}

/// `subject` selects the programs that read the document, and `key` selects among their URLs.
fn key_warning(subject: &str, scope: RuleScope, key: &str) -> Option<String> {
    if key == "*" {
        return None;
    }
    let shown = truncate(key);
    let Some((interface, rest)) = subject.split_once(':') else {
        let application = truncate(subject);
        return match (scope, key == subject) {
            (RuleScope::Application, true) => None,
            (RuleScope::Application, false) => Some(format!(
                "`key` is `{shown}`, but only the application `{application}` reads this document, so it has no effect"
            )),
            (RuleScope::Service, true) => Some(format!(
                "without `scope: application`, `key` means a service named `{shown}`; other services are not changed"
            )),
            (RuleScope::Service, false) => Some(format!(
                "the rule changes the service `{shown}` only in the application `{application}`, which alone reads this document"
            )),
        };
    };
    if scope == RuleScope::Application {
        return Some(format!(
            "the rule changes the application `{shown}` only for the service under whose name this document is stored"
        ));
    }
    let (version, group) = rest.split_once(':').unwrap_or((rest, ""));
    // A consumer can ask for several groups or any version.
    let selector = ServiceSelector::new(ServiceKey::new(interface, Some(group), Some(version)));
    if selector.matches(&ServiceKey::parse(key)) {
        return None;
    }
    let reader = truncate(&selector.as_key().to_string());
    Some(format!(
        "`key` is `{shown}`, but this document is read for the service `{reader}`, so it has no effect"
    ))
}

/// Adds the remarks on one item of `configs`.
pub(super) fn warn_about_item(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    config: &OverrideHeader,
    item: &OverrideItem,
) {
    let mut warning = |field: &str, text: String| document.warn(node.get(field).unwrap_or(node).at, text);
    let (unused, values, scope) = match config.scope {
        RuleScope::Service => ("services", &item.services, "application"),
        RuleScope::Application => ("applications", &item.applications, "service"),
    };
    if !values.is_empty() {
        warning(
            unused,
            format!("`{unused}` requires `scope: {scope}`, ignored; the item is not limited by it"),
        );
    }
    let lists = [
        ("addresses", &item.addresses, "address"),
        ("providerAddresses", &item.provider_addresses, "providerAddress"),
    ];
    for (field, addresses, comparison) in lists {
        if let Some(pattern) = addresses.iter().find(|address| is_pattern(address)) {
            let text = format!(
                "`{}` in `{field}` matches nothing, as in Dubbo, which compares these addresses as strings; list each \
                 address, or use `match: {{{comparison}: {{wildcard: '10.0.0.*'}}}}` with `configVersion: v3.0`",
                truncate(pattern)
            );
            warning(field, text);
        }
    }
    let is_for_consumers = item.side.as_deref() == Some("consumer") && !config.version.is_empty();
    if is_for_consumers && item.addresses.iter().any(|address| has_port(address)) {
        let text = "with `side: consumer`, `addresses` are hosts of consumers and their ports are ignored; \
                    `providerAddresses` selects providers";
        warning("addresses", text.to_owned());
    }
    for (key, _) in &item.parameters {
        let shown = truncate(key);
        // `priority` orders the items, and is written there on purpose.
        if is_control_key(key) && &**key != "priority" {
            warning(
                "parameters",
                format!("a rule cannot set the parameter `{shown}`; Dubbo uses the name for the rule itself"),
            );
        } else if key.starts_with('~') && config.version.starts_with("v3.0") {
            warning(
                "parameters",
                format!("the condition `{shown}` is ignored with `configVersion: v3.0`; use `match`"),
            );
        } else if is_for_consumers && FIXED_SETTINGS.contains(&&**key) {
            warning(
                "parameters",
                format!("a rule cannot change `{shown}`; set it in the consumer's own configuration"),
            );
        }
    }
}

/// Adds a remark if Java and Rust would disagree on a block `match`.
pub(super) fn warn_about_provider_network(document: &mut RuleDocument<'_>, matching: &YamlNode) {
    let network = matching.get("providerAddress").and_then(|address| address.get("cird"));
    let Some(YamlNode {
        at,
        value: YamlValue::Scalar(scalar),
    }) = network
    else {
        return;
    };
    if scalar.to_text().is_some_and(|text| text.contains('/')) {
        let text = "a network in `providerAddress` matches no provider in Dubbo Java; `wildcard` works everywhere";
        document.warn(*at, text.to_owned());
    }
}

/// Whether an address is a network, a range or has a `*`. Dubbo knows only `0.0.0.0:*` of these.
fn is_pattern(address: &str) -> bool {
    let is_range = address.contains('-') && !address.contains(|one: char| one.is_ascii_alphabetic());
    (address.contains(['/', '*']) || is_range) && address != "0.0.0.0:*"
}

fn has_port(address: &str) -> bool {
    address
        .rsplit_once(':')
        .is_some_and(|(host, port)| port != "0" && (!host.contains(':') || host.ends_with(']')))
}
