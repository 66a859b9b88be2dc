//! Checks the syntax of a text before an operator writes it, with the parsers that the consumers of the SDK use.

use orana_api::{Problem, ProblemCode, TextError};
use orana_catalog::{ConfigId, Version};
use orana_core::rule::RuleError;
use orana_wire::rule::{self, ParsedRule, RuleOutcome, yaml};

use super::rule_subject_of;
use crate::OperationResult;

fn remarks<T>(parsed: Result<ParsedRule<T>, RuleError>) -> Result<Vec<String>, TextError> {
    let parsed = parsed.map_err(|error| TextError {
        line: error.location.line,
        column: error.location.column,
        message: error.reason.to_string(),
    })?;
    let unsupported = match parsed.outcome {
        RuleOutcome::KeepPrevious(remark) | RuleOutcome::Unsupported(remark) => Some(remark),
        RuleOutcome::Rule(_) => None,
    };
    Ok(parsed
        .remarks
        .iter()
        .chain(&unsupported)
        .map(ToString::to_string)
        .collect())
}

fn check_json(text: &str) -> Result<Vec<String>, TextError> {
    match serde_json::from_str::<serde::de::IgnoredAny>(text) {
        Ok(_) => Ok(Vec::new()),
        Err(error) => Err(TextError {
            line: error.line() as u32,
            column: error.column() as u32,
            message: error.to_string(),
        }),
    }
}

/// Only warns, because Spring also reads several documents and tags.
fn check_yaml(text: &str) -> Vec<String> {
    let error = yaml::parse(text).err();
    Vec::from_iter(error.map(|error| format!("line {}: {}", error.at.line, error.reason)))
}

/// Returns the warnings about a valid text. The end of the key tells its syntax, or else its format does.
pub(super) fn check(key: &str, format: &str, text: &str) -> OperationResult<Vec<String>> {
    let (_, kind) = rule_subject_of(key);
    let checked = match (kind, format) {
        ("configurators", _) => remarks(rule::parse_override_rule(key, text)),
        ("condition-router", _) => remarks(rule::parse_condition_rule(key, text)),
        ("tag-router", _) => remarks(rule::parse_tag_rule(key, text)),
        ("migration", _) => remarks(rule::parse_migration_rule(key, text)),
        ("yaml" | "yml", _) => Ok(check_yaml(text)),
        ("json", _) | (_, "json") => check_json(text),
        (_, "yaml") => Ok(check_yaml(text)),
        _ => Ok(Vec::new()),
    };
    checked.map_err(|error| {
        let detail = format!("`{key}` line {}: {}", error.line, error.message);
        Problem {
            errors: vec![error],
            ..Problem::new(ProblemCode::InvalidText, detail)
        }
        .into()
    })
}

pub(super) fn check_version(id: &ConfigId, version: &Version) -> OperationResult<Vec<String>> {
    check(&id.shown_key(), &version.attributes.format, &version.text)
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn rules_and_json_must_be_valid_and_yaml_only_gets_a_warning() {
        for (key, format, text, warnings) in [
            ("web.condition-router", "", "conditions: [", None),
            ("a.json", "", "{", None),
            ("a", "json", "{", None),
            ("a.json", "", "{}", Some(0)),
            ("a.yaml", "", "a: [", Some(1)),
            ("a", "yaml", "a: [", Some(1)),
            ("a.properties", "", "{", Some(0)),
        ] {
            assert_eq!(
                check(key, format, text).ok().map(|found| found.len()),
                warnings,
                "{key} {format}"
            );
        }
    }
}
