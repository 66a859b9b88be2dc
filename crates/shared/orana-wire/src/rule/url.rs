//! Rules that are stored in the registry as URLs, as in Dubbo 2.6: `route://`, `override://` and
//! `absent://` (`RegistryDirectory.toRouters` and `toConfigurators`, `ConditionRouter` of 2.6 and 2.7).

use std::sync::Arc;

use orana_core::registry::RuleProtocol;
use orana_core::rule::{Condition, ConditionRule, OverrideRule, RuleError, RuleLocation, RuleScope};
use orana_core::{ServiceUrl, percent};

use super::clauses::{self, ConditionDialect};
use super::overrides::{has_parameters, parse_override_url};
use super::{RuleWarning, limits};

/// The meaning of a URL in the categories `routers` and `configurators`.
#[derive(Clone, Debug, PartialEq)]
pub enum UrlRule {
    /// `route://…&router=condition`.
    Condition(ConditionRule),
    /// `override://` or `absent://`: one override.
    Override(OverrideRule),
    /// `empty://`: the category contains no rules.
    Cleared,
    /// An override without parameters. Dubbo 2.6 drops the overrides before it; newer versions and
    /// Orana ignore it.
    WithoutParameters,
    /// A copy of a document that a console created for clients that do not read documents.
    CompatibilityCopy,
    /// A script or another unsupported router. It is never executed.
    Unsupported(RuleWarning),
}

/// Parses a URL of the categories `routers` and `configurators`.
///
/// # Errors
/// URLs that Dubbo would log and ignore. The other URLs of the list stay in force.
pub fn parse_url_rule(url: &ServiceUrl) -> Result<UrlRule, RuleError> {
    if url.is_empty_marker() {
        return Ok(UrlRule::Cleared);
    }
    if url.parameter("compatible_config").is_some_and(|mark| !mark.is_empty()) {
        return Ok(UrlRule::CompatibilityCopy);
    }
    let text: Arc<str> = url.full_text().into();
    let location = RuleLocation::new(Arc::clone(&text));
    if url.is_router() {
        return parse_router(url, location);
    }
    if !url.is_configurator() {
        return Err(RuleError::new(location, "the url is not a rule"));
    }
    if !has_parameters(url) {
        return Ok(UrlRule::WithoutParameters);
    }
    let one =
        parse_override_url(url, location.clone(), text).map_err(|reason| RuleError::new(location.clone(), reason))?;
    Ok(UrlRule::Override(OverrideRule {
        location,
        scope: RuleScope::Service,
        overrides: vec![one],
    }))
}

fn parse_router(url: &ServiceUrl, location: RuleLocation) -> Result<UrlRule, RuleError> {
    let named = url.parameter("router").filter(|name| !name.is_empty());
    let router = named.or(url.protocol()).unwrap_or(RuleProtocol::Route.name());
    match RuleProtocol::from_name(router) {
        Some(RuleProtocol::Condition) => parse_condition(url, location).map(UrlRule::Condition),
        Some(RuleProtocol::Route) => Err(RuleError::new(
            location,
            "the url has no parameter `router`; use `router=condition`",
        )),
        _ => Ok(UrlRule::Unsupported(RuleWarning {
            text: format!("routers of type `{router}` are not supported; the rule has no effect"),
            location,
        })),
    }
}

fn parse_condition(url: &ServiceUrl, location: RuleLocation) -> Result<ConditionRule, RuleError> {
    let fail = |reason: String| RuleError::new(location.clone(), reason);
    let enabled = url.flag_or("enabled", true);
    let mut conditions = Vec::new();
    if enabled {
        let written = url.parameter("rule").unwrap_or_default();
        if written.len() > limits::CONDITION_BYTES * 3 {
            return Err(fail(format!(
                "`rule` has {} bytes, the limit is {}",
                written.len(),
                limits::CONDITION_BYTES
            )));
        }
        let rule = percent::decode(written).map_err(|error| fail(format!("cannot decode `rule`: {error}")))?;
        let (when, then) = clauses::parse_condition(&rule, ConditionDialect::Url)
            .map_err(|error| fail(format!("`rule` at character {}: {}", error.offset + 1, error.reason)))?;
        conditions.push(Condition {
            location: location.clone(),
            text: rule.trim().into(),
            when,
            then,
            missing_passes_mismatch: true,
        });
    }
    let priority = url.try_number("priority").map_err(|none| fail(none.to_string()))?;
    Ok(ConditionRule {
        scope: Some(RuleScope::Service),
        enabled,
        force: url.flag_or("force", false),
        priority: priority.unwrap_or(0),
        conditions,
        location,
    })
}

#[cfg(test)]
mod tests;
