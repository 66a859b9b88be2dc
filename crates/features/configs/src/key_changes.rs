//! Compares the keys of two versions of a config, to catch mistakes that are valid syntax: `5O` for `50`, a lost key, or a
//! block at the wrong indentation. Keys are flattened as in Spring Boot. No warning contains a value.

use std::collections::{BTreeMap, BTreeSet};

use orana_api::{Message, message};
use orana_transport::shorten;
use saphyr_parser::{Event, Parser};

use crate::syntax::max_checked_bytes;

/// Of each kind.
const MAX_WARNINGS: usize = 10;
/// Each flattened key repeats those above it, so deep nesting would need quadratic memory.
const MAX_KEY_BYTES: usize = 512;
const MAX_KEYS: usize = 20_000;
/// The suffixes of Spring's `Duration` and `DataSize`.
const UNITS: [&str; 13] = ["", "ns", "us", "ms", "s", "m", "h", "d", "B", "KB", "MB", "GB", "TB"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ValueType {
    Number,
    Boolean,
    Text,
    Empty,
    /// Such as `${POOL_SIZE}`, which can stand for anything.
    Placeholder,
    /// With its length. Items have no names, so their types are compared by position, and only while the length is the same.
    List(usize),
    Mapping,
}

#[derive(Clone, Debug, PartialEq)]
struct KeyValue {
    kind: ValueType,
    /// Empty for a list or a mapping.
    text: String,
}

type Keys = BTreeMap<String, KeyValue>;

/// How the keys of a new version differ.
#[derive(Debug, Default)]
pub(crate) struct KeyChanges {
    pub(crate) warnings: Vec<Message>,
    /// The keys with a value that only the new version has.
    pub(crate) added: Vec<String>,
}

/// A YAML collection that has not ended yet.
enum OpenCollection {
    /// `key` is `None` while the next event is a key.
    Mapping {
        path: String,
        key: Option<String>,
    },
    List {
        path: String,
        length: usize,
    },
}

impl ValueType {
    /// Spring converts text to the type of its target, so quotes make no difference.
    fn of_scalar(text: &str) -> ValueType {
        let is_number = |unit: &&str| {
            let digits = text.strip_suffix(unit).unwrap_or_default().replace('_', "");
            digits.parse::<f64>().is_ok_and(f64::is_finite)
        };
        match &*text.to_ascii_lowercase() {
            "" | "~" | "null" => ValueType::Empty,
            "true" | "false" | "on" | "off" | "yes" | "no" => ValueType::Boolean,
            _ if text.contains("${") => ValueType::Placeholder,
            _ if UNITS.iter().any(is_number) => ValueType::Number,
            _ => ValueType::Text,
        }
    }

    fn name(self) -> &'static str {
        match self {
            ValueType::Number => "number",
            ValueType::Boolean => "boolean",
            ValueType::Text | ValueType::Placeholder => "text",
            ValueType::Empty => "empty",
            ValueType::List(_) => "list",
            ValueType::Mapping => "mapping",
        }
    }

    /// Whether whatever read a value of this type can probably read `next` too.
    fn accepts(self, next: ValueType) -> bool {
        match (self, next) {
            (ValueType::Empty | ValueType::Placeholder, _) | (_, ValueType::Placeholder) => true,
            (ValueType::Text, _) => !matches!(next, ValueType::List(_) | ValueType::Mapping),
            // The keys that it had are reported as removed or moved.
            (ValueType::Mapping, ValueType::Empty) => true,
            (ValueType::List(_), ValueType::List(_)) => true,
            _ => self == next,
        }
    }
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

/// Spring profiles repeat keys in later documents. Each repetition is a key of its own, because any profile may be active.
fn flatten_yaml(text: &str) -> Option<Keys> {
    let mut keys = Keys::new();
    let mut open = Vec::new();
    let mut document = 0;
    for event in Parser::new_from_str(text) {
        let (event, _) = event.ok()?;
        let value = match &event {
            Event::DocumentStart(..) => {
                document += 1;
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                if let Some(OpenCollection::List { path, length }) = open.pop() {
                    insert(&mut keys, &path, ValueType::List(length), "")?;
                }
                continue;
            }
            Event::Scalar(scalar, ..) => ValueType::of_scalar(scalar),
            Event::Alias(_) => ValueType::Placeholder,
            Event::SequenceStart(..) => ValueType::List(0),
            Event::MappingStart(..) => ValueType::Mapping,
            _ => continue,
        };
        let mut path = match open.last_mut() {
            None if matches!(value, ValueType::List(_)) => return None,
            None => String::new(),
            Some(OpenCollection::List { path, length }) => {
                *length += 1;
                format!("{path}[{}]", *length - 1)
            }
            Some(OpenCollection::Mapping { path, key }) => {
                let Some(name) = key.take() else {
                    let Event::Scalar(name, ..) = event else { return None };
                    *key = Some(name.into_owned());
                    continue;
                };
                join(path, &name)
            }
        };
        if document > 1 && value != ValueType::Mapping && keys.contains_key(&path) {
            path = format!("{path} (document {document})");
        }
        if !open.is_empty() {
            let text = if let Event::Scalar(text, ..) = &event {
                &**text
            } else {
                ""
            };
            insert(&mut keys, &path, value, text)?;
        }
        match value {
            ValueType::List(_) => open.push(OpenCollection::List { path, length: 0 }),
            ValueType::Mapping => open.push(OpenCollection::Mapping { path, key: None }),
            _ => {}
        }
    }
    Some(keys)
}

/// `None` if the config is too large to compare.
fn insert(keys: &mut Keys, path: &str, kind: ValueType, text: &str) -> Option<()> {
    let text = text.to_owned();
    keys.insert(path.to_owned(), KeyValue { kind, text });
    (path.len() <= MAX_KEY_BYTES && keys.len() <= MAX_KEYS).then_some(())
}

fn flatten_tree(keys: &mut Keys, path: &str, value: &serde_json::Value) -> Option<()> {
    use serde_json::Value;

    let fields = value
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, value)| (join(path, key), value));
    let items = value.as_array().into_iter().flatten().enumerate();
    for (path, value) in fields.chain(items.map(|(index, item)| (format!("{path}[{index}]"), item))) {
        let value_type = match value {
            Value::Null => ValueType::Empty,
            Value::Bool(_) => ValueType::Boolean,
            Value::Number(_) => ValueType::Number,
            Value::String(text) => ValueType::of_scalar(text),
            Value::Array(items) => ValueType::List(items.len()),
            Value::Object(_) => ValueType::Mapping,
        };
        let text = match value {
            Value::String(text) => text.clone(),
            Value::Bool(_) | Value::Number(_) => value.to_string(),
            _ => String::new(),
        };
        insert(keys, &path, value_type, &text)?;
        flatten_tree(keys, &path, value)?;
    }
    Some(())
}

fn flatten_properties(text: &str) -> Option<Keys> {
    let mut keys = Keys::new();
    let mut is_continued = false;
    for line in text.lines().map(str::trim) {
        let is_entry = !is_continued && !line.is_empty() && !line.starts_with(['#', '!']);
        is_continued = (is_entry || is_continued) && line.ends_with('\\');
        if is_entry {
            let (key, rest) = line.split_at(line.find(['=', ':', ' ', '\t']).unwrap_or(line.len()));
            let rest = rest.trim_start();
            let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
            insert(&mut keys, key, ValueType::of_scalar(value), value)?;
        }
    }
    Some(keys)
}

/// `None` if the syntax has no keys, or the content is invalid or too large.
fn flatten(syntax: &str, text: &str) -> Option<Keys> {
    let text = Some(text.trim_start_matches('\u{feff}')).filter(|text| text.len() <= max_checked_bytes(syntax))?;
    let tree = match syntax {
        _ if text.is_empty() => return Some(Keys::new()),
        "yaml" => return flatten_yaml(text),
        "properties" => return flatten_properties(text),
        "json" => serde_json::from_str(&crate::syntax::blank_json_comments(text)).ok()?,
        "toml" => serde_json::to_value(text.parse::<toml::Table>().ok()?).ok()?,
        _ => return None,
    };
    let mut keys = Keys::new();
    if tree.is_object() {
        flatten_tree(&mut keys, "", &tree)?;
    }
    Some(keys)
}

/// The lists that contain a key.
fn lists_above<'k>(keys: &Keys, key: &'k str) -> impl Iterator<Item = &'k str> {
    let prefixes = key.match_indices('[').map(|(end, _)| &key[..end]);
    prefixes.filter(|prefix| {
        keys.get(*prefix)
            .is_some_and(|value| matches!(value.kind, ValueType::List(_)))
    })
}

/// The keys with a value that `other` lacks, except those in lists.
fn only_in<'k>(keys: &'k Keys, other: &Keys) -> Vec<&'k str> {
    let own = keys
        .iter()
        .filter(|(key, value)| value.kind != ValueType::Mapping && !other.contains_key(*key))
        .filter(|(key, _)| lists_above(keys, key).next().is_none());
    own.map(|(key, _)| key.as_str()).collect()
}

/// The two names of the block that has moved, if `from` and `to` differ only by indentation. That keeps the end of a key,
/// and makes one parent an ancestor of the other.
fn moved_block(from: &str, to: &str) -> Option<(String, String)> {
    let [mut from, mut to] = [from, to].map(|key| Vec::from_iter(key.split('.')));
    let mut block = None;
    while !from.is_empty() && from.last() == to.last() {
        block = from.pop();
        to.pop();
    }
    let block = block.filter(|_| from.starts_with(&to) || to.starts_with(&from))?;
    Some((join(&from.join("."), block), join(&to.join("."), block)))
}

/// The values of a config by flattened key.
#[derive(Default)]
pub(crate) struct Settings(Keys);

impl Settings {
    /// Empty if the syntax has no keys, or the content is invalid or too large.
    pub(crate) fn parse(syntax: &str, text: &str) -> Settings {
        let mut keys = flatten(syntax, text).unwrap_or_default();
        keys.retain(|_, value| !matches!(value.kind, ValueType::Mapping | ValueType::List(_)));
        Settings(keys)
    }

    /// Keeps only the values that `before` does not have.
    pub(crate) fn since(mut self, before: &Settings) -> Settings {
        self.0.retain(|key, value| before.0.get(key) != Some(value));
        self
    }

    /// The first keys that both define, with different values.
    pub(crate) fn conflicts(&self, other: &Settings) -> Vec<String> {
        let differing = self
            .0
            .iter()
            .filter(|(key, value)| other.0.get(*key).is_some_and(|other| other.text != value.text));
        differing.take(MAX_WARNINGS).map(|(key, _)| shorten(key)).collect()
    }
}

/// Finds nothing unless both versions can be parsed. The syntax check reports that.
pub(crate) fn compare_keys(syntax: &str, before: &str, after: &str) -> KeyChanges {
    let (Some(before), Some(after)) = (flatten(syntax, before), flatten(syntax, after)) else {
        return KeyChanges::default();
    };
    let retyped = before.iter().filter_map(|(key, old)| {
        let new = after.get(key).filter(|new| !old.kind.accepts(new.kind))?;
        if lists_above(&before, key).any(|list| before.get(list) != after.get(list)) {
            return None;
        }
        Some(message!(
            KeyTypeChanged,
            "`{key}` changes its type from {from} to {to}",
            key = shorten(key),
            from = old.kind.name(),
            to = new.kind.name()
        ))
    });
    let mut warnings = Vec::from_iter(retyped.take(MAX_WARNINGS));

    let added = only_in(&after, &before);
    let last_name = |key: &str| key.rsplit('.').next().unwrap_or_default().to_owned();
    let mut added_by_name: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for key in added.iter().filter(|_| syntax == "yaml") {
        added_by_name.entry(last_name(key)).or_default().push(key);
    }
    let mut moves = BTreeSet::new();
    let mut removed = Vec::new();
    for key in only_in(&before, &after) {
        let candidates = added_by_name.get(&last_name(key)).into_iter().flatten();
        match candidates.take(MAX_WARNINGS).find_map(|to| moved_block(key, to)) {
            Some(moved) => _ = moves.insert(moved),
            None => removed.push(key),
        }
    }
    warnings.extend(moves.iter().take(MAX_WARNINGS).map(|(from, to)| {
        message!(
            KeysMoved,
            "`{from}` has moved to `{to}`; check its indentation",
            from = shorten(from),
            to = shorten(to)
        )
    }));
    if !removed.is_empty() {
        let listed = Vec::from_iter(removed.iter().take(MAX_WARNINGS).map(shorten)).join(", ");
        let more = if removed.len() > MAX_WARNINGS { ", …" } else { "" };
        warnings.push(message!(
            KeyRemoved,
            "this removes `{keys}`; a running Spring application may keep the old value until it restarts",
            keys = listed.clone() + more
        ));
    }
    KeyChanges {
        warnings,
        added: added.iter().map(shorten).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The code and the arguments of each warning, with the arguments in alphabetical order of their names.
    fn warnings(syntax: &str, before: &str, after: &str) -> String {
        let describe = |warning: &Message| {
            let arguments = Vec::from_iter(warning.arguments.values().map(String::as_str));
            format!("{} {}", warning.code, arguments.join(" "))
        };
        Vec::from_iter(compare_keys(syntax, before, after).warnings.iter().map(describe)).join("; ")
    }

    #[test]
    fn mistakes_that_are_valid_syntax_get_a_warning() {
        let retyped = "key-type-changed number pool.size text";
        for (syntax, before, after, expected) in [
            ("yaml", "pool:\n  size: 50", "pool:\n  size: 5O", retyped),
            ("properties", "pool.size=50", "pool.size : 5O", retyped),
            ("json", r#"{"pool":{"size":50}}"#, r#"{"pool":{"size":"5O"}}"#, retyped),
            ("toml", "[pool]\nsize=50", "[pool]\nsize='5O'", retyped),
            (
                "yaml",
                "pool.size: 50\n---\npool.size: 9",
                "pool.size: 5O\n---\npool.size: 9",
                retyped,
            ),
            (
                "yaml",
                "a: 1\n---\na: 50",
                "a: 1\n---\na: 5O",
                "key-type-changed number a (document 2) text",
            ),
            (
                "yaml",
                "a:\n- x\n- b: 50",
                "a:\n- y\n- b: 5O",
                "key-type-changed number a[1].b text",
            ),
            (
                "json",
                r#"{"a":[{"b":50}]}"#,
                r#"{"a":[{"b":"5O"}]}"#,
                "key-type-changed number a[0].b text",
            ),
            ("yaml", "a: true", "a: ture", "key-type-changed boolean a text"),
            ("yaml", "a: 5s", "a:", "key-type-changed number a empty"),
            ("yaml", "a: [1]", "a: 1", "key-type-changed list a number"),
            ("yaml", "a: 1\nb:\n  c: 2\n  d: 3", "a: 1", "key-removed b.c, b.d"),
            (
                "yaml",
                "a:\n  b:\n    c: 1\n    d: 2",
                "a:\nb:\n  c: 1\n  d: 2",
                "keys-moved a.b b",
            ),
            ("yaml", "a:\n  x: 1\nb: 2", "a:\n  x: 1\n  b: 2", "keys-moved b a.b"),
            ("yaml", "a:\n  url: x", "b:\n  url: x", "key-removed a.url"),
        ] {
            assert_eq!(warnings(syntax, before, after), expected, "{after}");
        }
    }

    #[test]
    fn ordinary_changes_get_none() {
        for (syntax, before, after) in [
            ("yaml", "a: 1", "a: '2.5'\nb: 3"),
            ("yaml", "a: 5000", "a: 5s"),
            ("yaml", "a: 1", "a: ${A}"),
            ("yaml", "a: x", "a: 1"),
            ("yaml", "a:\n  b: 1", "a.b: 1"),
            ("yaml", "a:\n- b: 1\n- c: [2]\nd: 1", "a:\n- b: x\nd: 2"),
            ("yaml", "- a: 1\n- a: 2", "- a: 1"),
            ("yaml", "a: [1, 2]\n---\na: [1, 2]", "a: [1]\n---\na: [x]"),
            ("yaml", "a: 1", "a: [1"),
            ("properties", "a=x,\\\n  y\n# b=1", "a=x"),
            ("text", "a: 1", "a: x"),
        ] {
            assert_eq!(warnings(syntax, before, after), "", "{after}");
        }
    }

    #[test]
    fn added_keys_are_listed() {
        assert_eq!(compare_keys("yaml", "a: 1", "a: 2\nb:\n  c: 1").added, ["b.c"]);
    }

    #[test]
    fn only_a_key_with_two_values_is_a_conflict() {
        let own = Settings::parse("yaml", "pool:\n  size: 50\n  fair: true\nhosts: [a, b]");
        for (syntax, shared, expected) in [
            ("properties", "pool.size=20\npool.fair=true", "pool.size"),
            ("json", r#"{"pool": {"size": 50, "idle": 2}}"#, ""),
            ("yaml", "pool.size: '50'\nhosts: [a, c]", "hosts[1]"),
            ("yaml", "pool: [", ""),
        ] {
            assert_eq!(
                own.conflicts(&Settings::parse(syntax, shared)).join(" "),
                expected,
                "{shared}"
            );
        }
    }
}
