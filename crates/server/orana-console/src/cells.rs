//! Shows single values of the API. The name of a field decides its form, so it looks the same on every page.

use askama::Template;
use chrono::DateTime;
use orana_api::encode_segment;
use serde_json::Value;

use crate::words::ConsoleWords;

const MAX_NAMES: usize = 2;

#[derive(Clone, Template)]
#[template(path = "inline.html", whitespace = "suppress")]
pub(crate) enum InlineItem {
    /// The link to a file, and its label.
    Download(String, &'static str),
    Text(String),
    Muted(String),
    /// Target and text.
    Link(String, String),
    /// A link that looks like a button: target, label and shortcut key.
    Action(String, &'static str, &'static str),
    /// A button that posts: target, action and label.
    Post(String, &'static str, &'static str),
    /// Level and label. Each level has its own shape and colour.
    State(&'static str, String),
    /// The time for machines, and in UTC.
    Time(String, String),
    /// A share from 0 to 1.
    Bar(f64),
}

/// A value without quotes; empty for `null`.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn text(text: &str) -> InlineItem {
    InlineItem::Text(text.to_owned())
}

pub(crate) fn path_of(section: &str, name: &Value) -> String {
    format!("/{section}/{}", encode_segment(&plain(name)))
}

/// A link to the page of a service, application, address or rule.
pub(crate) fn link(section: &str, name: &Value) -> InlineItem {
    InlineItem::Link(path_of(section, name), plain(name).trim_end_matches(':').to_owned())
}

/// A link to the text with this namespace, group and key.
pub(crate) fn text_link(place: &Value) -> InlineItem {
    let [namespace, group, key] = ["namespace", "group", "key"].map(|name| plain(&place[name]));
    match (&*namespace, &*group) {
        ("public", "dubbo") if orana_access::subject_of_key(&key) != key => link("rules", &place["key"]),
        _ => InlineItem::Link(
            format!("/configs/{}", [&*namespace, &group, &key].map(encode_segment).join("/")),
            key,
        ),
    }
}

pub(crate) fn state(words: &ConsoleWords, term: &Value) -> InlineItem {
    let term = term.as_str().unwrap_or_default();
    let level = match term {
        "ok" | "warming_up" | "current" | "registered" | "renewed" | "restored" | "in_force" | "done" => "ok",
        "no_provider" | "only_drained" | "unhealthy" | "unreachable" | "danger" | "invalid" | "refused" => "down",
        "drained" | "unused" | "unknown" | "no_consumer" | "disabled" | "closed" | "removed" | "changed" => "idle",
        _ => "warn",
    };
    InlineItem::State(level, words.label(term).to_owned())
}

pub(crate) fn format_time(millis: i64, pattern: &str) -> String {
    DateTime::from_timestamp_millis(millis)
        .unwrap_or_default()
        .format(pattern)
        .to_string()
}

/// Three digits of precision for small and very large numbers; others in full.
pub(crate) fn number(value: f64) -> String {
    let short = |value: f64| {
        format!("{value:.*}", if value < 10.0 { 2 } else { 1 })
            .trim_end_matches('0')
            .trim_end_matches('.')
            .to_owned()
    };
    match value {
        999_999.5.. => short(value / 1e6) + " M",
        999.5.. => format!("{},{:03}", value.round() as u64 / 1_000, value.round() as u64 % 1_000),
        100.0.. => format!("{value:.0}"),
        _ => short(value),
    }
}

pub(crate) fn quantity(field: &str, value: f64) -> String {
    match field {
        "error_share" | "probability" => number(value * 100.0) + " %",
        _ if field.ends_with("_ms") && value >= 10_000.0 => number(value / 1e3) + " s",
        _ if field.ends_with("_ms") => number(value) + " ms",
        _ if field.ends_with("bytes") => {
            let (unit, size) = [("GB", 1e9), ("MB", 1e6), ("KB", 1e3)]
                .into_iter()
                .find(|(_, size)| value >= *size)
                .unwrap_or(("B", 1.0));
            format!("{} {unit}", number(value / size))
        }
        _ => number(value),
    }
}

pub(crate) fn is_time(field: &str) -> bool {
    matches!(field, "at" | "until") || field.ends_with("_at")
}

/// The usual form of a field of a row.
pub(crate) fn cell(words: &ConsoleWords, field: &str, row: &Value) -> Vec<InlineItem> {
    let value = &row[field];
    vec![match (field, value) {
        ("user", _) if row["client"].is_string() => {
            return vec![
                text(&plain(value)),
                InlineItem::Muted(format!("{} {}", plain(&row["frontend"]), plain(&row["client"]))),
            ];
        }
        _ if plain(value).is_empty() => InlineItem::Muted("–".into()),
        ("provided_by" | "called_by", Value::Array(names)) => {
            let rest = (names.len() > MAX_NAMES).then(|| InlineItem::Muted(format!("+{}", names.len() - MAX_NAMES)));
            return names
                .iter()
                .take(MAX_NAMES)
                .map(|name| link("applications", name))
                .chain(rest)
                .collect();
        }
        ("state" | "event" | "result" | "level" | "list", _) => state(words, value),
        ("side", Value::String(side)) => text(words.label(side)),
        ("service", _) => link("services", value),
        ("application", _) => link("applications", value),
        ("address", _) => link("addresses", value),
        (_, Value::Number(at)) if is_time(field) => {
            let [exact, shown] = ["%Y-%m-%dT%H:%M:%SZ", "%m-%d %H:%M:%S UTC"]
                .map(|pattern| format_time(at.as_i64().unwrap_or_default(), pattern));
            InlineItem::Time(exact, shown)
        }
        (_, Value::Number(amount)) => text(&quantity(field, amount.as_f64().unwrap_or_default())),
        _ => text(&orana_operations::shorten(&plain(value))),
    }]
}

#[cfg(test)]
mod tests {
    #[test]
    fn numbers_are_short() {
        assert_eq!(
            [0.0, 0.126, 10.0, 12.34, 100.0, 999.6, 40_012.0, 2.5e6].map(super::number),
            ["0", "0.13", "10", "12.3", "100", "1,000", "40,012", "2.5 M"]
        );
    }
}
