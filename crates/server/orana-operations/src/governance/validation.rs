//! Checks a text before it is written, with the parsers that the consumers of the SDK use.

use axum::http::StatusCode;
use orana_core::rule::RuleError;
use orana_wire::rule::{self, ParsedRule, RuleOutcome, yaml};
use serde_json::json;

use super::TextPlace;
use crate::ApiError;

/// ZooKeeper clients refuse answers of a mebibyte.
const MAX_TEXT_BYTES: usize = 1_000_000;

pub(super) fn invalid_text(place: &TextPlace, line: u32, column: u32, message: &str) -> ApiError {
    ApiError::new(
        StatusCode::UNPROCESSABLE_ENTITY,
        format!("`{}` line {line}: {message}", place.key),
    )
    .with("errors", json!([{"line": line, "column": column, "message": message}]))
}

fn remarks<T>(parsed: ParsedRule<T>) -> Result<Vec<String>, RuleError> {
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

/// Returns the warnings about a valid text.
pub(super) fn check(place: &TextPlace, text: &str) -> Result<Vec<String>, ApiError> {
    if text.len() > MAX_TEXT_BYTES {
        return Err(ApiError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!("the text exceeds {MAX_TEXT_BYTES} bytes"),
        ));
    }
    let checked = match place.subject_and_kind().1 {
        _ if text.is_empty() => Ok(Vec::new()),
        "configurators" => rule::parse_override_rule(&place.key, text).and_then(remarks),
        "condition-router" => rule::parse_condition_rule(&place.key, text).and_then(remarks),
        "tag-router" => rule::parse_tag_rule(&place.key, text).and_then(remarks),
        "migration" => rule::parse_migration_rule(&place.key, text).and_then(remarks),
        "json" => match serde_json::from_str::<serde::de::IgnoredAny>(text) {
            Ok(_) => Ok(Vec::new()),
            Err(error) => {
                return Err(invalid_text(
                    place,
                    error.line() as u32,
                    error.column() as u32,
                    &error.to_string(),
                ));
            }
        },
        // Only a warning, because Spring also reads several documents and tags.
        "yaml" | "yml" => Ok(Vec::from_iter(
            yaml::parse(text)
                .err()
                .map(|error| format!("line {}: {}", error.at.line, error.reason)),
        )),
        _ => Ok(Vec::new()),
    };
    checked.map_err(|error| invalid_text(place, error.location.line, error.location.column, &error.reason))
}
