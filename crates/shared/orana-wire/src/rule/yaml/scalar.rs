//! The meaning of plain scalars in YAML 1.1, and Java's textual form of them.
//!
//! The rules are those of SnakeYAML's `Resolver` and `SafeConstructor`: `yes` and `off` are booleans,
//! `010` is eight and `12:30` is 750. Quoted scalars are always texts.

use std::sync::{Arc, LazyLock};

use regex::Regex;

/// A scalar. Numbers are stored in the form of Java's `toString`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum YamlScalar {
    /// `~`, `null` or empty.
    Null,
    /// `true`, `yes`, `on`, `false`, `no` or `off`.
    Boolean(bool),
    /// An integer.
    Integer(Arc<str>),
    /// A number with a fraction or an exponent.
    Float(Arc<str>),
    /// A date as written. Java formats it in the time zone of the process, so it has no fixed textual
    /// form.
    Timestamp(Arc<str>),
    /// Any other plain scalar, and every quoted scalar.
    Text(Arc<str>),
}

impl YamlScalar {
    /// Determines the meaning of a scalar without quotes.
    pub(super) fn plain(text: &str) -> YamlScalar {
        match text {
            "" | "~" | "null" | "Null" | "NULL" => return YamlScalar::Null,
            "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => return YamlScalar::Boolean(true),
            "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
                return YamlScalar::Boolean(false);
            }
            _ => {}
        }
        // Most plain scalars are words. Only these characters can start a number or a date.
        if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '+' | '-' | '.'))
            || text.len() > 400
        {
            return YamlScalar::Text(text.into());
        }
        if let Some(number) = integer(text) {
            return YamlScalar::Integer(number.into());
        }
        if let Some(number) = float(text) {
            return YamlScalar::Float(number.into());
        }
        if is_timestamp(text) {
            return YamlScalar::Timestamp(text.into());
        }
        YamlScalar::Text(text.into())
    }

    /// The type of the scalar for messages.
    pub fn kind(&self) -> &'static str {
        match self {
            YamlScalar::Null => "null",
            YamlScalar::Boolean(_) => "a boolean",
            YamlScalar::Integer(_) | YamlScalar::Float(_) => "a number",
            YamlScalar::Timestamp(_) => "a date",
            YamlScalar::Text(_) => "a text",
        }
    }

    /// The result of Java's `String.valueOf`. `None` for a date.
    pub fn to_text(&self) -> Option<Arc<str>> {
        match self {
            YamlScalar::Null => Some("null".into()),
            YamlScalar::Boolean(true) => Some("true".into()),
            YamlScalar::Boolean(false) => Some("false".into()),
            YamlScalar::Integer(text) | YamlScalar::Float(text) | YamlScalar::Text(text) => Some(Arc::clone(text)),
            YamlScalar::Timestamp(_) => None,
        }
    }
}

/// Whether the number is negative, and the text without its sign.
fn signed(text: &str) -> (bool, &str) {
    match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    }
}

/// An integer in Java's textual form.
fn integer(text: &str) -> Option<String> {
    static INTEGER: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"0b[01_]+|0x[0-9a-fA-F_]+|0|0_*[0-7][0-7_]*|[1-9][0-9_]*(?::[0-5]?[0-9])*"));
    let (negative, digits) = signed(text);
    if !INTEGER.is_match(digits) {
        return None;
    }
    let digits = digits.replace('_', "");
    let number = if let Some(digits) = digits.strip_prefix("0b") {
        i128::from_str_radix(digits, 2).ok()?
    } else if let Some(digits) = digits.strip_prefix("0x") {
        i128::from_str_radix(digits, 16).ok()?
    } else if digits.starts_with('0') {
        i128::from_str_radix(&digits, 8).ok()?
    } else if digits.contains(':') {
        let add = |total: i128, part: &str| total.checked_mul(60)?.checked_add(part.parse().ok()?);
        digits.split(':').try_fold(0, add)?
    } else {
        // A decimal number can have any length.
        let sign = if negative { "-" } else { "" };
        return Some(format!("{sign}{digits}"));
    };
    Some(if negative { -number } else { number }.to_string())
}

/// A number with a fraction or an exponent in Java's textual form.
fn float(text: &str) -> Option<String> {
    static FLOAT: LazyLock<Regex> = LazyLock::new(|| {
        pattern(concat!(
            r"(?:\.[0-9][0-9_]*|[0-9][0-9_]*\.[0-9_]*)(?:[eE][-+]?[0-9]+)?",
            r"|[0-9][0-9_]*[eE][-+]?[0-9]+",
            r"|[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*",
        ))
    });
    let (negative, rest) = signed(text);
    let sign = if negative { -1.0 } else { 1.0 };
    match rest {
        ".inf" | ".Inf" | ".INF" => return Some(java_double(sign * f64::INFINITY)),
        ".nan" | ".NaN" | ".NAN" if rest == text => return Some(java_double(f64::NAN)),
        _ => {}
    }
    if !FLOAT.is_match(rest) {
        return None;
    }
    // The last part counts once, each part before it sixty times as much.
    let (mut number, mut weight) = (0.0, 1.0);
    for part in rest.replace('_', "").rsplit(':') {
        number += part.parse::<f64>().ok()? * weight;
        weight *= 60.0;
    }
    Some(java_double(sign * number))
}

/// `Double.toString`.
fn java_double(number: f64) -> String {
    if number.is_nan() {
        return "NaN".into();
    }
    if number.is_infinite() {
        return if number > 0.0 { "Infinity" } else { "-Infinity" }.into();
    }
    let size = number.abs();
    if number == 0.0 || (1e-3..1e7).contains(&size) {
        // The shortest digits that are read as the same number, with `.0` if there is no fraction.
        return format!("{number:?}");
    }
    let text = format!("{number:e}");
    match text.split_once('e') {
        Some((mantissa, exponent)) if mantissa.contains('.') => format!("{mantissa}E{exponent}"),
        Some((mantissa, exponent)) => format!("{mantissa}.0E{exponent}"),
        None => text,
    }
}

/// Whether the text is a date like `2024-01-31`, optionally with a time and a zone.
fn is_timestamp(text: &str) -> bool {
    static TIMESTAMP: LazyLock<Regex> = LazyLock::new(|| {
        pattern(concat!(
            r"[0-9]{4}-[0-9]{2}-[0-9]{2}",
            r"|[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[Tt]|[ \t]+)[0-9]{1,2}:[0-9]{2}:[0-9]{2}(?:\.[0-9]*)?",
            r"[ \t]*(?:Z|[-+][0-9]{1,2}(?::?[0-9]{2})?)?",
        ))
    });
    TIMESTAMP.is_match(text)
}

/// Compiles a pattern that must match a whole text.
#[allow(clippy::expect_used, reason = "the patterns are constants")]
fn pattern(alternatives: &str) -> Regex {
    Regex::new(&format!("^(?:{alternatives})$")).expect("the pattern is valid")
}
