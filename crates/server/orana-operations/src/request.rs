//! A request with its fields. Path, query, JSON body and some headers all become fields, so that a form of
//! the console and a script reach a handler in the same way.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::time::Duration;

use axum::http::StatusCode;
use orana_access::{Caller, Role, matches_wildcards};
use orana_core::percent;
use orana_member::unix_ms;
use serde_json::{Map, Value};

use crate::{ApiError, shorten};

const MAX_LIST_ITEMS: usize = 1_000;
const MAX_FORM_FIELDS: usize = 2_000;
const MAX_DURATION_MS: u64 = 3_650 * 86_400_000;

/// A request to the API.
#[derive(Clone)]
pub struct ApiRequest {
    pub(crate) caller: Caller,
    pub(crate) fields: Map<String, Value>,
    /// Whether a list is answered with all rows, as an array.
    pub(crate) wants_all_rows: bool,
}

/// Decodes a query or a form. The values of a repeated name are joined with commas.
///
/// # Errors
/// If an escape is invalid.
pub fn parse_form(text: &str) -> Result<Map<String, Value>, ApiError> {
    let mut fields = Map::new();
    for pair in text.split('&').filter(|pair| !pair.is_empty()).take(MAX_FORM_FIELDS) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, "true"));
        let (Ok(name), Ok(value)) = (percent::decode(name), percent::decode(value)) else {
            return Err(ApiError::new(
                StatusCode::BAD_REQUEST,
                format!("`{name}` is not encoded correctly"),
            ));
        };
        match fields.entry(name).or_insert(Value::Null) {
            Value::String(earlier) => earlier.extend([",", &value]),
            first => *first = value.into(),
        }
    }
    Ok(fields)
}

impl ApiRequest {
    /// A request with the fields of a JSON object. `-` and `_` in their names are the same.
    pub fn new(caller: Caller, fields: Value) -> ApiRequest {
        let mut request = ApiRequest {
            caller,
            fields: Map::new(),
            wants_all_rows: false,
        };
        if let Value::Object(fields) = fields {
            request.extend(fields);
        }
        request
    }

    pub(crate) fn extend(&mut self, fields: Map<String, Value>) {
        self.fields
            .extend(fields.into_iter().map(|(name, value)| (name.replace('-', "_"), value)));
    }

    pub(crate) fn is_administrator(&self) -> bool {
        self.caller.role() == Some(Role::Admin)
    }

    pub(crate) fn sees_secrets(&self) -> bool {
        self.caller.role() >= Some(Role::Operator)
    }

    /// `None` if the field is absent or empty. Other JSON values than texts appear as their JSON.
    pub(crate) fn text(&self, name: &str) -> Option<Cow<'_, str>> {
        match self.fields.get(name)? {
            Value::Null => None,
            Value::String(text) => (!text.is_empty()).then(|| text.into()),
            other => Some(other.to_string().into()),
        }
    }

    pub(crate) fn required(&self, name: &str) -> Result<Cow<'_, str>, ApiError> {
        self.text(name)
            .ok_or_else(|| ApiError::field(name, "this field is required"))
    }

    pub(crate) fn reason(&self) -> String {
        shorten(&self.text("reason").unwrap_or_default())
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool, ApiError> {
        match self.text(name).as_deref() {
            None | Some("false" | "0") => Ok(false),
            Some("true" | "1") => Ok(true),
            Some(_) => Err(ApiError::field(name, "expected `true` or `false`")),
        }
    }

    pub(crate) fn number(&self, name: &str, range: RangeInclusive<i64>) -> Result<Option<i64>, ApiError> {
        let invalid = || {
            ApiError::field(
                name,
                format_args!("expected a whole number from {} to {}", range.start(), range.end()),
            )
        };
        self.text(name)
            .map(|text| {
                text.trim()
                    .parse()
                    .ok()
                    .filter(|number| range.contains(number))
                    .ok_or_else(invalid)
            })
            .transpose()
    }

    pub(crate) fn required_number(&self, name: &str, range: RangeInclusive<i64>) -> Result<i64, ApiError> {
        self.required(name)?;
        Ok(self.number(name, range)?.unwrap_or_default())
    }

    /// An array, or a text with commas.
    pub(crate) fn list(&self, name: &str) -> Result<Vec<String>, ApiError> {
        let items: Option<Vec<&str>> = match self.fields.get(name) {
            None | Some(Value::Null) => Some(Vec::new()),
            Some(Value::String(text)) => Some(text.split(',').collect()),
            Some(other) => other
                .as_array()
                .and_then(|items| items.iter().map(Value::as_str).collect()),
        };
        let items = items.filter(|items| items.len() <= MAX_LIST_ITEMS);
        let items =
            items.ok_or_else(|| ApiError::field(name, format_args!("expected at most {MAX_LIST_ITEMS} texts")))?;
        Ok(items
            .into_iter()
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .map(str::to_owned)
            .collect())
    }

    pub(crate) fn duration(&self, name: &str) -> Result<Option<Duration>, ApiError> {
        let parse = |text: &str| {
            let (number, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
            let (_, factor) = [
                ("ms", 1),
                ("s", 1_000),
                ("m", 60_000),
                ("h", 3_600_000),
                ("d", 86_400_000),
            ]
            .into_iter()
            .find(|(known, _)| *known == unit)?;
            number
                .parse::<u64>()
                .ok()?
                .checked_mul(factor)
                .filter(|millis| *millis <= MAX_DURATION_MS)
                .map(Duration::from_millis)
        };
        let invalid = || ApiError::field(name, "expected a duration such as `90s`, `30m`, `12h` or `7d`");
        self.text(name).map(|text| parse(&text).ok_or_else(invalid)).transpose()
    }

    /// The end of a duration that starts now, in milliseconds since 1970.
    pub(crate) fn deadline(&self, name: &str) -> Result<Option<i64>, ApiError> {
        Ok(self.duration(name)?.map(|time| unix_ms() + time.as_millis() as i64))
    }

    /// Milliseconds since 1970. A duration stands for the time that long ago.
    pub(crate) fn time(&self, name: &str) -> Result<Option<i64>, ApiError> {
        self.number(name, 0..=1 << 46)
            .or_else(|_| Ok(self.duration(name)?.map(|ago| unix_ms() - ago.as_millis() as i64)))
    }

    /// The words of the field `q`.
    pub(crate) fn search(&self) -> SearchWords {
        SearchWords::new(&self.text("q").unwrap_or_default())
    }
}

/// Words that must all occur, in any case. Only `*` and `?` are special.
pub(crate) struct SearchWords(Vec<String>);

impl SearchWords {
    pub(crate) fn new(text: &str) -> SearchWords {
        let words = text
            .split_at(text.floor_char_boundary(500))
            .0
            .split_whitespace()
            .take(8)
            .map(str::to_lowercase);
        SearchWords(
            words
                .map(|word| {
                    if word.contains(['*', '?']) {
                        format!("*{word}*")
                    } else {
                        word
                    }
                })
                .collect(),
        )
    }

    pub(crate) fn occur_in(&self, text: &str) -> bool {
        self.0.is_empty() || self.occur_in_lowercase(&text.to_lowercase())
    }

    pub(crate) fn occur_in_lowercase(&self, text: &str) -> bool {
        self.0.iter().all(|word| match word.starts_with('*') {
            true => word.split(['*', '?']).all(|part| text.contains(part)) && matches_wildcards(word, text),
            false => text.contains(word),
        })
    }
}
