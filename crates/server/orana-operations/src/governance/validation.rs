//! Checks the syntax of a text before an operator writes it, with the parsers that the consumers of the SDK use.

use orana_api::{Message, Problem, ProblemCode, TextError, message};
use orana_catalog::{ConfigId, Version};
use orana_core::rule::RuleError;
use orana_wire::rule::{self, ParsedRule, RuleOutcome};

use super::{rule_subject_of, syntax};
use crate::OperationResult;

fn remarks<T>(parsed: Result<ParsedRule<T>, RuleError>) -> Result<Vec<Message>, TextError> {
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
        .map(|remark| remark.to_string().into())
        .collect())
}

/// The format decides. Without one, the end of the key does.
pub(super) fn syntax_of<'a>(key: &'a str, format: &'a str) -> &'a str {
    let (_, ending) = rule_subject_of(key);
    match (ending, format) {
        ("configurators" | "condition-router" | "tag-router" | "migration", _) | (_, "yml") | ("yml", "") => "yaml",
        ("yaml" | "json" | "xml" | "html" | "toml" | "properties", "") => ending,
        (_, "") => "text",
        _ => format,
    }
}

/// Only warns, because clients may fill in placeholders before they parse a text.
fn warn(syntax: &str, checked: Result<(), TextError>) -> Vec<Message> {
    let finding = |error: TextError| {
        message!(
            "invalid-syntax",
            "line {line} is not valid {syntax}: {reason}",
            line = error.line,
            syntax = syntax,
            reason = error.message.replace('`', "'")
        )
    };
    Vec::from_iter(checked.err().map(finding))
}

/// Returns the findings about a text that may be written.
pub(super) fn check(key: &str, format: &str, text: &str) -> OperationResult<Vec<Message>> {
    let (_, kind) = rule_subject_of(key);
    let checked = match (kind, syntax_of(key, format)) {
        ("configurators", _) => remarks(rule::parse_override_rule(key, text)),
        ("condition-router", _) => remarks(rule::parse_condition_rule(key, text)),
        ("tag-router", _) => remarks(rule::parse_tag_rule(key, text)),
        ("migration", _) => remarks(rule::parse_migration_rule(key, text)),
        (_, "json") => syntax::check_json(text).map(|()| Vec::new()),
        (_, "yaml" | "xml" | "toml") if text.len() > syntax::MAX_CHECKED_BYTES => Ok(vec![message!(
            "syntax-not-checked",
            "the text is too large for a check of its syntax"
        )]),
        (_, "yaml") => Ok(warn("YAML", syntax::check_yaml(text))),
        (_, "xml") => Ok(warn("XML", syntax::check_xml(text))),
        (_, "toml") => Ok(warn("TOML", syntax::check_toml(text))),
        _ => Ok(Vec::new()),
    };
    checked.map_err(|error| {
        let cause = message!(
            "invalid-text",
            "`{key}` line {line}: {reason}",
            key = key,
            line = error.line,
            reason = error.message.replace('`', "'")
        );
        Problem {
            errors: vec![error],
            ..Problem::new(ProblemCode::InvalidText, cause)
        }
        .into()
    })
}

pub(super) fn check_version(id: &ConfigId, version: &Version) -> OperationResult<Vec<Message>> {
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
            ("a.json", "yaml", "a: 1", Some(0)),
            ("a.json", "text", "{", Some(0)),
            ("a.xml", "", "<a>", Some(1)),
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
