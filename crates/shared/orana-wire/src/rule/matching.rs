//! The comparisons in documents of v3.0: `{exact: …}`, `{key: …, value: {…}}`, `{oneof: […]}` and
//! `{cird: …}` (`StringMatch`, `ParamMatch`, `ListStringMatch`, `AddressMatch`).
//!
//! A comparison that never matches in Java, or fails when it is evaluated, is an error here, since it
//! must be a mistake.

use std::sync::Arc;

use orana_core::rule::{AddressMatch, ParameterMatch, RuleError, RuleRegex, TextMatch};

use super::document::RuleDocument;
use super::limits;
use super::yaml::{YamlNode, YamlValue};

/// Creates a comparison from its value.
type TextMatchConstructor = fn(Arc<str>) -> TextMatch;

/// In Java's order. The first one that is present is used.
const TEXT_MATCHES: [(&str, TextMatchConstructor); 6] = [
    ("exact", TextMatch::Exact),
    ("prefix", TextMatch::Prefix),
    ("regex", TextMatch::Regex),
    ("wildcard", TextMatch::Wildcard),
    ("empty", |_| TextMatch::Empty),
    ("noempty", |_| TextMatch::NotEmpty),
];

/// The memory of a compiled comparison without a regular expression.
const COMPARISON_BYTES: usize = 64;

fn compiled_bytes(comparison: &TextMatch) -> usize {
    match comparison {
        // Finding out that an expression is too large takes as long as compiling the largest one.
        TextMatch::Regex(pattern) => RuleRegex::new(pattern).map_or(RuleRegex::MAX_BYTES, |regex| regex.bytes()),
        _ => COMPARISON_BYTES,
    }
}

/// Parses `{exact: gray}`.
fn parse_text_match(document: &mut RuleDocument<'_>, node: &YamlNode) -> Result<TextMatch, RuleError> {
    document.expect_mapping(node)?;
    document.warn_about_unknown_keys(node, &[&TEXT_MATCHES.map(|(name, _)| name)]);
    let mut found = None;
    for (name, make) in TEXT_MATCHES {
        let (Some(value), Some(text)) = (node.get(name), document.java_text_at(node, name)?) else {
            continue;
        };
        if name == "regex" && text.len() > limits::REGEX_BYTES {
            let reason = format!(
                "the regular expression has {} bytes, the limit is {}",
                text.len(),
                limits::REGEX_BYTES
            );
            return Err(document.error(value, reason));
        }
        match &found {
            None => found = Some((name, make(text))),
            Some((first, _)) => {
                let text = format!("`{name}` is ignored because `{first}` is present");
                document.warn(value.at, text);
            }
        }
    }
    let Some((_, comparison)) = found else {
        let names = TEXT_MATCHES.map(|(name, _)| name).join("`, `");
        return Err(document.error(node, format!("the comparison is empty; use one of `{names}`")));
    };
    document.charge_comparisons(node, compiled_bytes(&comparison))?;
    Ok(comparison)
}

/// Parses a list of `{key: env, value: {exact: gray}}`.
pub(super) fn parse_parameter_matches(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    key: &str,
) -> Result<Option<Vec<ParameterMatch>>, RuleError> {
    let Some(items) = document.list(node, key, limits::MATCHES)? else {
        return Ok(None);
    };
    let mut matches = Vec::with_capacity(items.len());
    for item in items {
        document.expect_mapping(item)?;
        document.warn_about_unknown_keys(item, &[&["key", "value"]]);
        let Some(key) = document.java_text_at(item, "key")? else {
            return Err(document.error(item, "a comparison needs a `key`, the name of a parameter"));
        };
        let Some(value) = item.get("value").filter(|value| !value.is_null()) else {
            return Err(document.error(item, format!("the comparison of `{key}` needs a `value`")));
        };
        matches.push(ParameterMatch {
            key,
            value: parse_text_match(document, value)?,
        });
    }
    Ok(Some(matches))
}

/// Parses `{oneof: [{exact: a}, {prefix: b}]}`. Empty if it is missing.
pub(super) fn parse_one_of(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    key: &str,
) -> Result<Vec<TextMatch>, RuleError> {
    let Some(node) = node.get(key).filter(|node| !node.is_null()) else {
        return Ok(Vec::new());
    };
    document.expect_mapping(node)?;
    document.warn_about_unknown_keys(node, &[&["oneof"]]);
    let items = document.list(node, "oneof", limits::MATCHES)?.unwrap_or_default();
    if items.is_empty() {
        return Err(document.error(node, format!("`{key}` needs `oneof`, a list of comparisons")));
    }
    items.iter().map(|item| parse_text_match(document, item)).collect()
}

/// Parses `{cird: 10.0.0.0/8}`.
pub(super) fn parse_address_match(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    key: &str,
) -> Result<Option<AddressMatch>, RuleError> {
    let Some(node) = node.get(key).filter(|node| !node.is_null()) else {
        return Ok(None);
    };
    if !matches!(node.value, YamlValue::Mapping(_)) {
        let reason = format!(
            "`{key}` is {}; it must be a mapping of `cird`, `wildcard` or `exact`",
            node.kind()
        );
        return Err(document.error(node, reason));
    }
    // `cird` is Dubbo's spelling; `cidr` has no effect there.
    document.warn_about_unknown_keys(node, &[&["cird", "wildcard", "exact"]]);
    let cidr = document.java_text_at(node, "cird")?.map(AddressMatch::Cidr);
    let wildcard = document.java_text_at(node, "wildcard")?.map(AddressMatch::Wildcard);
    let exact = document.java_text_at(node, "exact")?.map(AddressMatch::Exact);
    let mut present = ["cird", "wildcard", "exact"]
        .into_iter()
        .filter(|name| node.get(name).is_some_and(|value| !value.is_null()));
    if let (Some(first), Some(second)) = (present.next(), present.next()) {
        document.warn(node.at, format!("`{second}` is ignored because `{first}` is present"));
    }
    match cidr.or(wildcard).or(exact) {
        Some(address) => Ok(Some(address)),
        None => Err(document.error(
            node,
            format!("`{key}` is empty; use one of `cird`, `wildcard`, `exact`"),
        )),
    }
}
