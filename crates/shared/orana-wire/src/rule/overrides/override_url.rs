//! Parses a single override URL (`AbstractConfigurator`).

use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_core::registry::RuleProtocol;
use orana_core::rule::{Override, OverrideMode, RuleLocation};

/// Keys that control where and how an override applies. They are not applied to the URL of a provider.
/// Java does not exclude the last three, where they have no effect.
const CONTROL_KEYS: [&str; 14] = [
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
    "providerAddresses",
    "priority",
    "anyhost",
];

/// Keys with which a rule could run code or write files in the application
/// (`AbstractConfiguratorListener.securityKey`).
pub(in crate::rule) const UNSAFE_KEYS: [&str; 5] = ["accesslog.fixed.path", "router", "rule", "runtime", "type"];

/// Whether a rule must not set this key.
pub(super) fn is_unsafe(key: &str) -> bool {
    UNSAFE_KEYS.contains(&key)
}

/// Whether a key describes the override, and is never set.
pub(super) fn is_control_key(key: &str) -> bool {
    CONTROL_KEYS.contains(&key)
}

/// Whether the URL has any parameter except `anyhost`, which is added automatically.
pub(in crate::rule) fn has_parameters(url: &ServiceUrl) -> bool {
    url.parameters().any(|(key, _)| key != "anyhost")
}

/// Parses an `override://` or `absent://` URL. The error is a message.
pub(in crate::rule) fn parse_override_url(
    url: &ServiceUrl,
    location: RuleLocation,
    text: Arc<str>,
) -> Result<Override, String> {
    let mode = match url.rule_protocol() {
        Some(RuleProtocol::Override) => OverrideMode::Override,
        Some(RuleProtocol::Absent) => OverrideMode::Absent,
        _ => {
            let other = url.protocol().unwrap_or_default();
            return Err(format!(
                "`{other}://` is not a configurator; use `override://` or `absent://`"
            ));
        }
    };
    let Some(host) = url.host() else {
        return Err("the url has no host; use `0.0.0.0` for all hosts".into());
    };
    let Some(service) = url.service_key() else {
        return Err("the url has no service; use `*` for all services".into());
    };
    let said = |key| url.parameter(key).filter(|value| !value.is_empty());
    let version = said("configVersion");
    // A document of v3.0 uses the `match` block instead.
    let by_match = version.is_some_and(|version| version.starts_with("v3.0"));
    let arc = |(key, value): (&str, &str)| (Arc::from(key), Arc::from(value));
    let (mut conditions, mut parameters) = (Vec::new(), Vec::new());
    for (key, value) in url.parameters() {
        match key.strip_prefix('~') {
            Some(_) if by_match => {}
            Some(key) => conditions.push(arc((key, value))),
            None if is_control_key(key) || is_unsafe(key) => {}
            None => parameters.push(arc((key, value))),
        }
    }
    Ok(Override {
        location,
        text,
        mode,
        enabled: url.flag_or("enabled", true),
        priority: url
            .try_number("priority")
            .map_err(|error| error.to_string())?
            .unwrap_or(0),
        host: host.into(),
        port: url.port(),
        versioned: version.is_some(),
        side: said("side").map(Arc::from),
        application: said("application").or(url.user()).map(Arc::from),
        service: service.to_string().into(),
        provider_addresses: said("providerAddresses").map(|list| list.split(',').map(Arc::from).collect()),
        conditions,
        matching: None,
        parameters,
    })
}
