//! The meaning of the keys and values of a condition: where a value is looked up and how it is
//! compared.

use std::sync::Arc;

use orana_core::rule::{MatchKey, ValuePattern};

use super::{ClauseSide, ConditionDialect};

/// The attribute that a key selects.
pub(super) fn match_key(key: &str, side: ClauseSide, dialect: ConditionDialect) -> MatchKey {
    // Java cuts the key at its first dot before it looks for the brackets.
    let head = key.split('.').next().unwrap_or_default();
    if key.starts_with("attachments") && dialect != ConditionDialect::Url {
        return MatchKey::Attachment(bracketed(head, "attachments[").map(Arc::from));
    }
    if key.starts_with("arguments") {
        return MatchKey::Argument(argument_index(head));
    }
    match (key, side) {
        ("method" | "methods", ClauseSide::When) => MatchKey::Method,
        ("host", _) => MatchKey::Host,
        ("address", _) => MatchKey::Address,
        ("port", _) => MatchKey::Port,
        ("protocol", _) => MatchKey::Protocol,
        ("path", _) => MatchKey::Path,
        ("username", _) => MatchKey::User,
        ("password", _) => MatchKey::Password,
        _ => MatchKey::Parameter(key.into()),
    }
}

/// The text between `open` and the last `]`.
fn bracketed<'t>(text: &'t str, open: &str) -> Option<&'t str> {
    let (_, rest) = text.split_once(open)?;
    let (inside, _) = rest.rsplit_once(']')?;
    (!inside.is_empty()).then_some(inside)
}

/// The number in the first `arguments[number]`.
fn argument_index(text: &str) -> Option<usize> {
    text.split("arguments[")
        .skip(1)
        .find_map(|rest| {
            let (number, _) = rest.split_once(']')?;
            is_digits(number).then_some(number)
        })
        .and_then(|number| number.parse::<i32>().ok())
        .and_then(|number| usize::try_from(number).ok())
}

/// The pattern that a value is compared with.
pub(super) fn value_pattern(word: &str, side: ClauseSide, dialect: ConditionDialect) -> ValuePattern {
    if word.contains('~') && dialect != ConditionDialect::Url {
        return parse_range(word).unwrap_or_else(|| ValuePattern::InvalidRange(word.into()));
    }
    match (word.strip_prefix('$'), side) {
        (Some(name), ClauseSide::Then) => ValuePattern::ConsumerValue(name.into()),
        _ => ValuePattern::Glob(word.into()),
    }
}

/// Parses a range `low~high` like Java's `RangeValuePattern`.
fn parse_range(word: &str) -> Option<ValuePattern> {
    // Java drops empty parts at the end, so `5~` has only one part.
    let mut parts = word.trim_end_matches('~').split('~');
    let (low, high) = (parts.next()?, parts.next()?);
    let low = if low.is_empty() { None } else { Some(parse_number(low)?) };
    let high = match (high.is_empty(), low) {
        (false, _) => parse_number(high)?,
        // `5~~9` has an empty upper bound, so it is unlimited.
        (true, Some(_)) => i64::MAX,
        (true, None) => return None,
    };
    Some(ValuePattern::Range { low, high })
}

/// Like `StringUtils.parseInteger`: a text with other characters than digits is 0, a number out of
/// range is an error.
fn parse_number(text: &str) -> Option<i64> {
    if is_digits(text) {
        text.parse::<i32>().ok().map(i64::from)
    } else {
        Some(0)
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
