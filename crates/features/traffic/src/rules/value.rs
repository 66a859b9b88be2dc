//! The content of a rule document without its layout, for comparisons. Each scalar is a text.

use std::collections::BTreeMap;

use orana_wire::rule::yaml::{self, YamlNode, YamlValue};

/// A document, or a part of one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RuleValue {
    /// A missing key, `null`, or a text that is no YAML.
    #[default]
    Absent,
    /// A scalar.
    Text(String),
    /// A sequence.
    List(Vec<RuleValue>),
    /// A mapping.
    Map(BTreeMap<String, RuleValue>),
}

impl RuleValue {
    /// Parses a YAML document. One that is invalid has no content.
    pub fn parse(text: &str) -> RuleValue {
        yaml::parse(text).map_or(RuleValue::Absent, |document| RuleValue::of(&document.root))
    }

    pub(super) fn of(node: &YamlNode) -> RuleValue {
        match &node.value {
            YamlValue::Scalar(scalar) => scalar
                .to_text()
                .map_or(RuleValue::Absent, |text| RuleValue::Text(text.to_string())),
            YamlValue::Sequence(items) => RuleValue::List(items.iter().map(RuleValue::of).collect()),
            YamlValue::Mapping(entries) => {
                let named = entries
                    .iter()
                    .filter_map(|entry| Some((entry.key.to_text()?.to_string(), RuleValue::of(&entry.value))));
                RuleValue::Map(named.collect())
            }
        }
    }

    /// The value of a key; absent if this is no map.
    pub(super) fn get(&self, key: &str) -> &RuleValue {
        match self {
            RuleValue::Map(entries) => entries.get(key).unwrap_or(&RuleValue::Absent),
            _ => &RuleValue::Absent,
        }
    }

    pub(super) fn has(&self, key: &str) -> bool {
        *self.get(key) != RuleValue::Absent
    }

    pub(super) fn text(&self) -> Option<&str> {
        match self {
            RuleValue::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Whether the key has this scalar.
    pub(super) fn says(&self, key: &str, text: &str) -> bool {
        self.get(key).text() == Some(text)
    }

    /// As in Dubbo, any value of `enabled` other than `true` is false.
    pub fn is_disabled(&self) -> bool {
        let enabled = self.get("enabled").text();
        enabled.is_some_and(|text| !text.eq_ignore_ascii_case("true"))
    }

    pub(super) fn items(&self) -> &[RuleValue] {
        match self {
            RuleValue::List(items) => items,
            _ => &[],
        }
    }

    /// The scalars in the list with this key.
    pub(super) fn texts(&self, key: &str) -> Vec<&str> {
        self.get(key).items().iter().filter_map(RuleValue::text).collect()
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &RuleValue)> {
        let entries = match self {
            RuleValue::Map(entries) => Some(entries),
            _ => None,
        };
        entries.into_iter().flatten().map(|(key, value)| (key.as_str(), value))
    }

    /// Removes a key, and returns the items of its list.
    pub(super) fn take_items(&mut self, key: &str) -> Vec<RuleValue> {
        let RuleValue::Map(entries) = self else {
            return Vec::new();
        };
        match entries.remove(key) {
            Some(RuleValue::List(items)) => items,
            _ => Vec::new(),
        }
    }

    /// The two halves of a condition.
    pub(super) fn condition(&self) -> Option<RouteCondition> {
        let (when, then) = self.text()?.split_once("=>")?;
        Some(RouteCondition {
            when: when.replace(' ', ""),
            then: then.replace(' ', ""),
        })
    }
}

/// `WHEN => THEN`, without spaces. An empty `then` bars the consumers that match `when`.
pub(super) struct RouteCondition {
    pub(super) when: String,
    pub(super) then: String,
}
