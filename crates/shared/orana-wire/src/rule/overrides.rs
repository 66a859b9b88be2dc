//! Documents of configurators, `….configurators`: a mapping with `configs`, or a JSON array of override
//! URLs (`ConfigParser`, `ConfiguratorConfig`, `ConfigItem`).
//!
//! As in Dubbo, an item is first converted to URLs, one for each address and each application or
//! service. `override_url.rs` then parses all URLs. So a value with an `&` has the same meaning as in
//! Dubbo.

mod expand;
mod override_url;
#[cfg(test)]
mod tests;
mod warnings;

use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_core::rule::{OverrideMatch, OverrideRule, RuleError, RuleScope};

use super::document::{RuleDocument, truncate};
use super::yaml::{YamlNode, YamlScalar, YamlValue};
use super::{ParsedRule, RuleOutcome, RuleWarning, limits, matching};

pub(super) use override_url::{has_parameters, parse_override_url};

const KEY_SUFFIX: &str = ".configurators";
const ANYHOST: &str = "0.0.0.0";

/// Parses the document of configurators that is stored under `key`.
///
/// # Errors
/// Documents that Java would not install. The error contains the line. The previous rule stays in force.
pub fn parse_override_rule(key: &str, text: &str) -> Result<ParsedRule<OverrideRule>, RuleError> {
    let mut document = RuleDocument::read(key, text)?;
    let root = document.take_root();
    let outcome = match &root.value {
        YamlValue::Sequence(items)
            if text
                .trim_start_matches(['\u{feff}', ' ', '\t', '\r', '\n'])
                .starts_with('[') =>
        {
            parse_url_array(&document, &root, items)?
        }
        _ => parse_configs(&mut document, &root)?,
    };
    Ok(ParsedRule {
        outcome,
        warnings: document.warnings,
    })
}

// --- An array of URLs ---

fn parse_url_array(
    document: &RuleDocument<'_>,
    root: &YamlNode,
    items: &[YamlNode],
) -> Result<RuleOutcome<OverrideRule>, RuleError> {
    if items.is_empty() {
        return Err(document.error(root, "the array of override URLs is empty"));
    }
    let mut overrides = Vec::new();
    for item in items {
        if overrides.len() == limits::OVERRIDES {
            return Err(document.error(item, format!("too many overrides, the limit is {}", limits::OVERRIDES)));
        }
        let YamlValue::Scalar(YamlScalar::Text(text)) = &item.value else {
            return Err(document.error(
                item,
                format!("an entry of the array is {}; it must be an override URL", item.kind()),
            ));
        };
        let url = ServiceUrl::parse(text).map_err(|error| document.error(item, error.to_string()))?;
        if url.is_empty_marker() {
            overrides.clear();
            break;
        }
        if has_parameters(&url) {
            overrides.push(
                parse_override_url(&url, document.at(item.at), Arc::clone(text))
                    .map_err(|reason| document.error(item, reason))?,
            );
        }
    }
    let subject = document
        .location
        .key
        .strip_suffix(KEY_SUFFIX)
        .unwrap_or(&document.location.key);
    Ok(RuleOutcome::Rule(OverrideRule {
        location: document.location.clone(),
        scope: match subject.contains(':') {
            true => RuleScope::Service,
            false => RuleScope::Application,
        },
        overrides,
    }))
}

// --- A mapping with `configs` ---

/// The keys that all items of a document share.
struct OverrideHeader {
    /// The version as it is written into the URLs: `null` if it is missing.
    version: Arc<str>,
    scope: RuleScope,
    key: Arc<str>,
    enabled: bool,
}

/// A name and a value.
type ParameterEntry = (Arc<str>, Arc<str>);

/// An item of `configs`.
struct OverrideItem {
    side: Option<Arc<str>>,
    addresses: Vec<Arc<str>>,
    /// If it is empty, `addresses` is used for items of the provider side.
    provider_addresses: Vec<Arc<str>>,
    applications: Vec<Arc<str>>,
    services: Vec<Arc<str>>,
    parameters: Vec<ParameterEntry>,
    /// `true` or `false`, or `null` if the item has a `type` but no `enabled`.
    enabled: &'static str,
    matching: Option<OverrideMatch>,
}

fn parse_configs(document: &mut RuleDocument<'_>, root: &YamlNode) -> Result<RuleOutcome<OverrideRule>, RuleError> {
    document.expect_mapping(root)?;
    document.warn_about_unknown_keys(root, &[&["configVersion", "scope", "key", "enabled", "configs"]]);
    let config = parse_header(document, root)?;
    let Some(items) = document.list(root, "configs", limits::OVERRIDES)? else {
        return Err(document.error(root, "`configs` is missing; it must be the list of changes"));
    };
    if items.is_empty() {
        let node = root.get("configs").unwrap_or(root);
        return Ok(RuleOutcome::KeepPrevious(RuleWarning {
            location: document.at(node.at),
            text: "`configs` is empty; running programs keep their previous rule until the document is deleted".into(),
        }));
    }
    let mut overrides = Vec::new();
    let mut bytes = 0;
    for node in items {
        let earlier_bytes = document.comparison_bytes;
        let item = parse_item(document, node, &config)?;
        let match_bytes = document.comparison_bytes - earlier_bytes;
        warnings::warn_about_item(document, node, &config, &item);
        let earlier_overrides = overrides.len();
        expand::expand_item(document, node, &config, &item, &mut overrides, &mut bytes)?;
        // Each override compiles the `match` of its item again.
        let copies = (overrides.len() - earlier_overrides).saturating_sub(1);
        document.charge_comparisons(node, copies * match_bytes)?;
    }
    Ok(RuleOutcome::Rule(OverrideRule {
        location: document.location.clone(),
        scope: config.scope,
        overrides,
    }))
}

fn parse_header(document: &mut RuleDocument<'_>, root: &YamlNode) -> Result<OverrideHeader, RuleError> {
    let version = document.text_at(root, "configVersion")?;
    let scope = document.scope(root)?.unwrap_or(RuleScope::Service);
    let enabled = document.flag(root, "enabled")?.unwrap_or(true);
    let Some(key) = document.text_at(root, "key")?.filter(|key| !key.is_empty()) else {
        let wanted = match scope {
            RuleScope::Service => "it must be `group/interface:version` of the service",
            RuleScope::Application => "it must be the name of the application",
        };
        return Err(document.error(root, format!("`key` is missing; {wanted}")));
    };
    warnings::warn_about_key(document, root, scope, &key);
    Ok(OverrideHeader {
        version: version.unwrap_or_else(|| "null".into()),
        scope,
        key,
        enabled,
    })
}

const ITEM_KEYS: [&str; 9] = [
    "type",
    "enabled",
    "addresses",
    "providerAddresses",
    "services",
    "applications",
    "parameters",
    "match",
    "side",
];

fn parse_item(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    config: &OverrideHeader,
) -> Result<OverrideItem, RuleError> {
    document.expect_mapping(node)?;
    document.warn_about_unknown_keys(node, &[&ITEM_KEYS]);
    let side = document.text_at(node, "side")?;
    // A parameter `side` replaces the side of the item in its URLs.
    let has_side_parameter = node.get("parameters").is_some_and(|node| node.get("side").is_some());
    if !matches!(side.as_deref(), Some("consumer" | "provider")) && !has_side_parameter && !config.version.is_empty() {
        document.warn(
            node.at,
            "without `side: consumer` or `side: provider` the item has no effect".into(),
        );
    }
    let general = matches!(document.text_at(node, "type")?.as_deref(), None | Some("general"));
    let own = document.flag(node, "enabled")?;
    if general && own.is_some_and(|own| own != config.enabled) {
        let text = format!(
            "`enabled: {}` of an item has an effect only with a `type`, as in Dubbo; `enabled: {}` of the document \
             applies",
            !config.enabled, config.enabled
        );
        document.warn(node.at, text);
    }
    if !general && !config.enabled && own == Some(true) {
        let text = "an item with a `type` and `enabled: true` applies although the document is disabled, as in Dubbo";
        document.warn(node.at, text.into());
    }
    let counts = if general { Some(config.enabled) } else { own };
    let enabled = match counts {
        Some(true) => "true",
        Some(false) => "false",
        None => {
            document.warn(
                node.at,
                "an item with a `type` has no effect without its own `enabled: true`".into(),
            );
            "null"
        }
    };
    let mut addresses = document.text_list(node, "addresses")?.unwrap_or_default();
    if addresses.is_empty() {
        addresses.push(ANYHOST.into());
    }
    let provider_addresses = document.text_list(node, "providerAddresses")?.unwrap_or_default();
    Ok(OverrideItem {
        side,
        addresses,
        provider_addresses,
        applications: document.text_list(node, "applications")?.unwrap_or_default(),
        services: document.text_list(node, "services")?.unwrap_or_default(),
        parameters: parse_parameters(document, node)?,
        enabled,
        matching: parse_override_match(document, node, &config.version)?,
    })
}

fn parse_parameters(document: &RuleDocument<'_>, node: &YamlNode) -> Result<Vec<ParameterEntry>, RuleError> {
    let missing = "`parameters` is missing; it must contain at least one parameter to change";
    let Some(node) = node.get("parameters").filter(|node| !node.is_null()) else {
        return Err(document.error(node, missing));
    };
    let YamlValue::Mapping(entries) = &node.value else {
        return Err(document.error(node, format!("`parameters` is {}; it must be a mapping", node.kind())));
    };
    if entries.is_empty() {
        return Err(document.error(node, missing));
    }
    if entries.len() > ServiceUrl::MAX_PARAMETERS {
        return Err(document.error(
            node,
            format!("too many parameters, the limit is {}", ServiceUrl::MAX_PARAMETERS),
        ));
    }
    let mut parameters = Vec::with_capacity(entries.len());
    for entry in entries {
        let YamlScalar::Text(key) = &entry.key else {
            let reason = format!("the name of a parameter is {}; put it in quotes", entry.key.kind());
            return Err(RuleError::new(document.at(entry.at), reason));
        };
        let value = document.java_text(&entry.value, &format!("the parameter `{}`", truncate(key)))?;
        parameters.push((Arc::clone(key), value));
    }
    Ok(parameters)
}

fn parse_override_match(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    version: &str,
) -> Result<Option<OverrideMatch>, RuleError> {
    let Some(node) = node.get("match").filter(|node| !node.is_null()) else {
        return Ok(None);
    };
    if !version.starts_with("v3.0") {
        document.warn(node.at, "`match` requires `configVersion: v3.0`, ignored".into());
        return Ok(None);
    }
    document.expect_mapping(node)?;
    document.warn_about_unknown_keys(node, &[&["address", "providerAddress", "service", "app", "param"]]);
    warnings::warn_about_provider_network(document, node);
    Ok(Some(OverrideMatch {
        address: matching::parse_address_match(document, node, "address")?,
        provider_address: matching::parse_address_match(document, node, "providerAddress")?,
        services: matching::parse_one_of(document, node, "service")?,
        applications: matching::parse_one_of(document, node, "app")?,
        parameters: matching::parse_parameter_matches(document, node, "param")?.unwrap_or_default(),
    }))
}
