//! Shows single values of the API, so that each looks the same on every page.

use std::fmt::Display;

use askama::Template;
use chrono::DateTime;
use orana_api::configs::ConfigName;
use orana_api::encode_segment;
use orana_api::processes::Process;
use orana_api::services::{DEFAULT_NAMESPACE, Service, ServiceState};

use crate::words::{ConsoleWords, fill};

/// Applications in one cell.
const MAX_NAMES: usize = 2;
/// A text of a client can have a megabyte.
const MAX_TEXT_BYTES: usize = 2000;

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

/// The content of a cell of a table.
pub(crate) enum Cell {
    Empty,
    /// The name of its column decides its unit.
    Number(f64),
    Items(Vec<InlineItem>),
}

impl Cell {
    pub(crate) fn is_number(&self) -> bool {
        matches!(self, Cell::Number(_))
    }

    pub(crate) fn into_items(self, field: &str) -> Vec<InlineItem> {
        match self {
            Cell::Empty => vec![InlineItem::Muted("–".into())],
            Cell::Number(amount) => vec![text(&quantity(field, amount))],
            Cell::Items(items) => items,
        }
    }
}

impl From<Vec<InlineItem>> for Cell {
    fn from(items: Vec<InlineItem>) -> Cell {
        if items.is_empty() {
            Cell::Empty
        } else {
            Cell::Items(items)
        }
    }
}

impl From<InlineItem> for Cell {
    fn from(item: InlineItem) -> Cell {
        Cell::Items(vec![item])
    }
}

impl From<&str> for Cell {
    fn from(value: &str) -> Cell {
        if value.is_empty() {
            Cell::Empty
        } else {
            text(&shorten(value)).into()
        }
    }
}

impl From<String> for Cell {
    fn from(value: String) -> Cell {
        value.as_str().into()
    }
}

impl From<&String> for Cell {
    fn from(value: &String) -> Cell {
        value.as_str().into()
    }
}

impl From<&Option<String>> for Cell {
    fn from(value: &Option<String>) -> Cell {
        value.as_deref().into()
    }
}

impl From<&Vec<String>> for Cell {
    fn from(values: &Vec<String>) -> Cell {
        values.join(", ").into()
    }
}

impl<T: Into<Cell>> From<Option<T>> for Cell {
    fn from(value: Option<T>) -> Cell {
        value.map_or(Cell::Empty, Into::into)
    }
}

macro_rules! number_cells {
    ($($number:ty),*) => {
        $(impl From<$number> for Cell {
            fn from(amount: $number) -> Cell {
                Cell::Number(amount as f64)
            }
        })*
    };
}
number_cells!(u32, u64, usize, f64);

pub(crate) fn text(text: &str) -> InlineItem {
    InlineItem::Text(text.to_owned())
}

/// Leaves out the middle of a long text.
pub(crate) fn shorten(text: &str) -> String {
    let mut text = text.to_owned();
    if text.len() > MAX_TEXT_BYTES {
        let start = text.floor_char_boundary(MAX_TEXT_BYTES / 2);
        let end = text.ceil_char_boundary(text.len() - MAX_TEXT_BYTES / 2);
        text.replace_range(start..end, "…");
    }
    text
}

pub(crate) fn path_of(section: &str, name: &str) -> String {
    format!("/{section}/{}", encode_segment(name))
}

/// The name or id of a service without the colons of an empty Dubbo version and group.
pub(crate) fn short_name(name: &str) -> String {
    name.trim_end_matches(':').replacen("::@", "@", 1)
}

/// A link to the page of a service, application, address or rule.
pub(crate) fn link(section: &str, name: &str) -> InlineItem {
    InlineItem::Link(path_of(section, name), short_name(name))
}

/// `None` if the application is not known.
pub(crate) fn application_link(name: &str) -> Option<InlineItem> {
    (!name.is_empty()).then(|| link("applications", name))
}

/// Links to the first applications, and the number of the others.
pub(crate) fn application_links(names: &[String]) -> Vec<InlineItem> {
    let first = names.iter().take(MAX_NAMES);
    let mut items: Vec<_> = first.map(|name| link("applications", name)).collect();
    if names.len() > MAX_NAMES {
        items.push(InlineItem::Muted(format!("+{}", names.len() - MAX_NAMES)));
    }
    items
}

/// The page of a configuration. That of a rule is below `/rules`.
pub(crate) fn configuration_path(name: &ConfigName) -> String {
    let ConfigName { namespace, group, key } = name;
    let is_rule = orana_access::subject_of_key(key) != key;
    if is_rule && namespace == DEFAULT_NAMESPACE && group == "dubbo" {
        return path_of("rules", key);
    }
    format!(
        "/configs/{}",
        [namespace, group, key].map(|part| encode_segment(part)).join("/")
    )
}

pub(crate) fn configuration_link(name: &ConfigName) -> InlineItem {
    InlineItem::Link(configuration_path(name), name.key.clone())
}

/// A term of the API in the language of the page.
pub(crate) fn label(words: &ConsoleWords, value: impl Display) -> String {
    words.label(&value.to_string()).to_owned()
}

/// A state, an event or a result of the API, in the colour of its level.
pub(crate) fn state(words: &ConsoleWords, value: impl Display) -> InlineItem {
    let term = value.to_string();
    let level = match term.as_str() {
        "ok" | "up" | "starting" | "current" | "registered" | "renewed" | "restored" | "in_force" | "done" => "ok",
        "no_provider" | "only_drained" | "blocked" | "unhealthy" | "unreachable" => "down",
        "danger" | "invalid" | "refused" | "undecodable" => "down",
        "drained" | "switched_off" | "unused" | "unknown" | "disabled" | "closed" | "removed" | "changed" => "idle",
        _ => "warn",
    };
    InlineItem::State(level, words.label(&term).to_owned())
}

/// What the consumers of a service get.
pub(crate) fn service_state(words: &ConsoleWords, service: &Service) -> InlineItem {
    match service.state {
        ServiceState::Degraded => {
            let label = fill(words.degraded_count, &[&service.taking_calls, &service.providers]);
            InlineItem::State("warn", label)
        }
        other => state(words, other),
    }
}

/// The health of an instance with its reason.
pub(crate) fn health(words: &ConsoleWords, process: &Process) -> Vec<InlineItem> {
    let mut items = vec![state(words, process.state)];
    match (&process.switched_off_by, &process.reason) {
        (Some(user), _) => items.push(InlineItem::Muted(format!("{} {user}", words.user))),
        (None, Some(reason)) => items.push(InlineItem::Muted(shorten(reason))),
        (None, None) => {}
    }
    items.extend(process.switched_off_at.map(time));
    items
}

/// The user that has done something, with the protocol and the address of its client.
pub(crate) fn author(user: &Option<String>, protocol: &Option<String>, client: &Option<String>) -> Vec<InlineItem> {
    let mut items = Vec::from_iter(user.as_deref().map(text));
    if let Some(client) = client {
        let protocol = protocol.as_deref().unwrap_or_default();
        items.push(InlineItem::Muted(format!("{protocol} {client}")));
    }
    items
}

/// A time in milliseconds since 1970. The browser shows it in its own zone.
pub(crate) fn time(millis: i64) -> InlineItem {
    let exact = format_time(millis, "%Y-%m-%dT%H:%M:%SZ");
    InlineItem::Time(exact, format_time(millis, "%m-%d %H:%M:%S UTC"))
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
        "weight" => value.to_string(),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_weight_keeps_its_fraction() {
        let weights = [100.0, 2.5, 0.001, 250.5].map(|weight| quantity("weight", weight));
        assert_eq!(weights, ["100", "2.5", "0.001", "250.5"]);
    }

    #[test]
    fn only_a_rule_where_dubbo_reads_it_has_a_page_below_rules() {
        for ([namespace, group, key], expected) in [
            (["public", "dubbo", "shop.tag-router"], "/rules/shop.tag-router"),
            (
                ["dev", "dubbo", "shop.tag-router"],
                "/configs/dev/dubbo/shop.tag-router",
            ),
            (
                ["public", "DEFAULT_GROUP", "a/b"],
                "/configs/public/DEFAULT_GROUP/a%2Fb",
            ),
        ] {
            let name = ConfigName {
                namespace: namespace.into(),
                group: group.into(),
                key: key.into(),
            };
            assert_eq!(configuration_path(&name), expected);
        }
    }

    #[test]
    fn numbers_are_short() {
        assert_eq!(
            [0.0, 0.126, 10.0, 12.34, 100.0, 999.6, 40_012.0, 2.5e6].map(number),
            ["0", "0.13", "10", "12.3", "100", "1,000", "40,012", "2.5 M"]
        );
    }
}
