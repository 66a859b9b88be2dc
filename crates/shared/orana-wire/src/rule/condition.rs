//! Documents with conditions, `….condition-router` (`ConditionRuleParser`, `ConditionRouterRule`,
//! `MultiDestConditionRouterRule`). `clauses.rs` parses the conditions themselves.

use orana_core::rule::{Condition, ConditionRule, ProviderSelection, RuleError, WeightedDestination};

use super::clauses::{self, ClauseSide, ConditionDialect, is_blank};
use super::document::{HEADER_KEYS, RouterHeader, RuleDocument};
use super::yaml::{YamlNode, YamlValue};
use super::{ParsedRule, RuleOutcome, RuleRemark, limits};

/// The weight of a destination without a positive weight.
const DEFAULT_WEIGHT: u32 = 100;

/// Parses the document with conditions that is stored under `key`.
///
/// # Errors
/// Documents that Java would not install. The error contains the line. The previous rule stays in force.
pub fn parse_condition_rule(key: &str, text: &str) -> Result<ParsedRule<ConditionRule>, RuleError> {
    let mut document = RuleDocument::read(key, text)?;
    let root = document.take_root();
    document.expect_mapping(&root)?;
    document.remark_unknown_keys(&root, &[&HEADER_KEYS, &["conditions"]]);
    let outcome = parse_outcome(&mut document, &root)?;
    Ok(ParsedRule {
        outcome,
        remarks: document.remarks,
    })
}

fn parse_outcome(document: &mut RuleDocument<'_>, root: &YamlNode) -> Result<RuleOutcome<ConditionRule>, RuleError> {
    let version = document
        .text_at(root, "configVersion")?
        .unwrap_or_default()
        .to_lowercase();
    let several = version.starts_with("v3.1");
    if !several && &*version > "v3.1" {
        let node = root.get("configVersion").unwrap_or(root);
        return Ok(RuleOutcome::Unsupported(RuleRemark {
            location: document.at(node.at),
            text: format!("conditions of configVersion `{version}` are not supported; use v3.1 or lower"),
        }));
    }
    let header = document.header(root)?;
    let items = document
        .list(root, "conditions", limits::CONDITIONS)?
        .unwrap_or_default();
    let keep = |text: &str| {
        let node = root.get("conditions").unwrap_or(root);
        Ok(RuleOutcome::KeepPrevious(RuleRemark {
            location: document.at(node.at),
            text: text.into(),
        }))
    };
    if items.is_empty() {
        return keep("`conditions` is empty; the previous conditions stay in force until the document is deleted");
    }
    if !header.valid {
        return keep("`valid` is false; the previous conditions stay in force until the document is deleted");
    }
    let conditions = match (several, header.enabled) {
        (true, _) => items
            .iter()
            .map(|item| parse_weighted_condition(document, item))
            .collect::<Result<_, _>>()?,
        (false, true) => items
            .iter()
            .map(|item| parse_string_condition(document, item))
            .collect::<Result<_, _>>()?,
        // Java does not parse them either, so that an invalid document can be disabled.
        (false, false) => Vec::new(),
    };
    Ok(RuleOutcome::Rule(build_rule(document, header, conditions)))
}

fn build_rule(document: &RuleDocument<'_>, header: RouterHeader, conditions: Vec<Condition>) -> ConditionRule {
    ConditionRule {
        location: document.location.clone(),
        scope: header.scope,
        enabled: header.enabled,
        force: header.force,
        priority: header.priority,
        conditions,
    }
}

/// Parses a condition in the form of a string.
fn parse_string_condition(document: &RuleDocument<'_>, item: &YamlNode) -> Result<Condition, RuleError> {
    if let YamlValue::Mapping(_) = item.value {
        return Err(document.error(item, "a condition is a mapping; this requires `configVersion: v3.1`"));
    }
    let text = document.java_text(item, "a condition")?;
    let (when, then) = clauses::parse_condition(&text, ConditionDialect::Text).map_err(|error| {
        RuleError::new(
            document.at(document.position_in_scalar(item, &text, error.offset)),
            error.reason,
        )
    })?;
    Ok(Condition {
        location: document.at(item.at),
        text: text.trim().into(),
        when,
        then,
        missing_passes_mismatch: false,
    })
}

/// Parses a condition of v3.1: `from: {match: …}`, `to: [{match: …, weight: …}, …]`.
fn parse_weighted_condition(document: &mut RuleDocument<'_>, item: &YamlNode) -> Result<Condition, RuleError> {
    if !matches!(item.value, YamlValue::Mapping(_)) {
        let reason = format!(
            "a condition of v3.1 is {}; it must be a mapping of `from` and `to`",
            item.kind()
        );
        return Err(document.error(item, reason));
    }
    document.remark_unknown_keys(item, &[&["from", "to"]]);
    let (from, when) = match item.get("from").filter(|from| !from.is_null()) {
        Some(from) => {
            document.expect_mapping(from)?;
            document.remark_unknown_keys(from, &[&["match"]]);
            parse_match(document, from, ClauseSide::When)?
        }
        None => (String::new(), Vec::new()),
    };
    let mut destinations = Vec::new();
    for to in document.list(item, "to", limits::DESTINATIONS)?.unwrap_or_default() {
        destinations.push(parse_destination(document, to)?);
    }
    Ok(Condition {
        location: document.at(item.at),
        text: display_text(&from, &destinations).into(),
        when,
        then: match destinations.is_empty() {
            true => ProviderSelection::Empty,
            false => ProviderSelection::Weighted(destinations),
        },
        missing_passes_mismatch: false,
    })
}

fn parse_destination(document: &mut RuleDocument<'_>, to: &YamlNode) -> Result<WeightedDestination, RuleError> {
    document.expect_mapping(to)?;
    document.remark_unknown_keys(to, &[&["match", "weight"]]);
    let weight = match to.get("weight").filter(|weight| !weight.is_null()) {
        Some(weight) => document.integer(weight, "weight")?,
        None => 0,
    };
    let (text, clauses) = parse_match(document, to, ClauseSide::Then)?;
    Ok(WeightedDestination {
        text: text.into(),
        clauses,
        weight: u32::try_from(weight)
            .ok()
            .filter(|weight| *weight > 0)
            .unwrap_or(DEFAULT_WEIGHT),
    })
}

/// The text of `match` and its clauses. Without clauses, everything matches.
fn parse_match(
    document: &RuleDocument<'_>,
    node: &YamlNode,
    side: ClauseSide,
) -> Result<(String, Vec<orana_core::rule::MatchClause>), RuleError> {
    let Some(node) = node.get("match").filter(|node| !node.is_null()) else {
        return Ok((String::new(), Vec::new()));
    };
    let text = document.java_text(node, "`match`")?;
    let always = match side {
        ClauseSide::When => "true",
        // This is intended: Dubbo treats a destination `false` as one without conditions.
        ClauseSide::Then => "false",
    };
    if is_blank(&text) || &*text == always {
        return Ok((text.trim().to_owned(), Vec::new()));
    }
    if text.len() > limits::CONDITION_BYTES {
        let reason = format!(
            "`match` has {} bytes, the limit is {}",
            text.len(),
            limits::CONDITION_BYTES
        );
        return Err(document.error(node, reason));
    }
    let clauses = clauses::parse_clauses(&text, side, ConditionDialect::Match).map_err(|error| {
        RuleError::new(
            document.at(document.position_in_scalar(node, &text, error.offset)),
            error.reason,
        )
    })?;
    Ok((text.trim().to_owned(), clauses))
}

/// The condition on one line, for display.
fn display_text(from: &str, destinations: &[WeightedDestination]) -> String {
    let mut text = format!("{from} =>");
    for (n, destination) in destinations.iter().enumerate() {
        let comma = if n > 0 { ";" } else { "" };
        text.push_str(&format!("{comma} {} (weight {})", destination.text, destination.weight));
    }
    text.trim_start().to_owned()
}

#[cfg(test)]
mod tests;
