//! Documents with conditions, `….condition-router` (`ConditionRuleParser`, `ConditionRouterRule`,
//! `MultiDestConditionRouterRule`). `clauses.rs` parses the conditions themselves.

use orana_core::rule::{
    Condition, ConditionRule, MatchClause, MatchKey, ProviderSelection, RuleError, ValuePattern, WeightedDestination,
};

use super::clauses::{self, ClauseSide, ConditionDialect, is_blank};
use super::document::{HEADER_KEYS, RouterHeader, RuleDocument, truncate};
use super::yaml::{YamlNode, YamlValue};
use super::{ParsedRule, RuleOutcome, RuleWarning, limits};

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
    document.warn_about_unknown_keys(&root, &[&HEADER_KEYS, &["conditions"]]);
    let outcome = parse_outcome(&mut document, &root)?;
    Ok(ParsedRule {
        outcome,
        warnings: document.warnings,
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
        return Ok(RuleOutcome::Unsupported(RuleWarning {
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
        Ok(RuleOutcome::KeepPrevious(RuleWarning {
            location: document.at(node.at),
            text: text.into(),
        }))
    };
    if items.is_empty() {
        return keep(
            "`conditions` is empty; running programs keep their previous conditions until the document is deleted",
        );
    }
    if !header.valid {
        return keep("`valid` is false; running programs keep their previous conditions until the document is deleted");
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
fn parse_string_condition(document: &mut RuleDocument<'_>, item: &YamlNode) -> Result<Condition, RuleError> {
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
    warn_about_clauses(document, item, &when, ClauseSide::When);
    if let ProviderSelection::Matching(clauses) = &then {
        warn_about_clauses(document, item, clauses, ClauseSide::Then);
    }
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
    document.warn_about_unknown_keys(item, &[&["from", "to"]]);
    let (from, when) = match item.get("from").filter(|from| !from.is_null()) {
        Some(from) => {
            document.expect_mapping(from)?;
            document.warn_about_unknown_keys(from, &[&["match"]]);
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
    document.warn_about_unknown_keys(to, &[&["match", "weight"]]);
    let weight = match to.get("weight").filter(|weight| !weight.is_null()) {
        Some(node) => {
            let weight = document.integer(node, "weight")?;
            if weight < 1 {
                let text = format!(
                    "`weight: {weight}` counts as {DEFAULT_WEIGHT}, as in Dubbo; remove the destination instead"
                );
                document.warn(node.at, text);
            }
            weight
        }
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
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    side: ClauseSide,
) -> Result<(String, Vec<MatchClause>), RuleError> {
    let Some(node) = node.get("match").filter(|node| !node.is_null()) else {
        return Ok((String::new(), Vec::new()));
    };
    let text = document.java_text(node, "`match`")?;
    let always = match side {
        ClauseSide::When => "true",
        // This is intended: Dubbo treats a destination `false` as one without conditions.
        ClauseSide::Then => "false",
    };
    if side == ClauseSide::Then && &*text == always {
        document.warn(
            node.at,
            "the destination `false` selects all providers, as in Dubbo".into(),
        );
    }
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
    warn_about_clauses(document, node, &clauses, side);
    Ok((text.trim().to_owned(), clauses))
}

/// Adds a remark for each clause that Dubbo accepts, but that does not compare what it names.
fn warn_about_clauses(document: &mut RuleDocument<'_>, node: &YamlNode, clauses: &[MatchClause], side: ClauseSide) {
    for clause in clauses {
        let of_key = match &clause.key {
            MatchKey::Argument(_) | MatchKey::Attachment(_) if side == ClauseSide::Then => {
                Some("`arguments` and `attachments` cannot select providers; they belong in front of `=>` or in `from`")
            }
            MatchKey::Argument(None) => Some("an argument without a position is never found; write `arguments[0]`"),
            MatchKey::Attachment(None) => {
                Some("an attachment is found only as `attachments[name]`, with no dot in the name")
            }
            _ if clause.matches.is_empty() && clause.mismatches.is_empty() => {
                Some("a key without a value is never satisfied; a value cannot contain a space")
            }
            _ => None,
        };
        let values = clause.matches.iter().chain(&clause.mismatches);
        let of_values = values.filter_map(|value| match value {
            ValuePattern::InvalidRange(text) => Some(format!("`{}` is no range; write `1~9` or `~9`", truncate(text))),
            ValuePattern::Glob(text) if text.matches('*').count() > 1 => Some(format!(
                "only the last `*` of `{}` is a wildcard, as in Dubbo",
                truncate(text)
            )),
            _ => None,
        });
        for text in of_key.map(str::to_owned).into_iter().chain(of_values) {
            document.warn(node.at, text);
        }
    }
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
