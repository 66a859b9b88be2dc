//! Finds the value of a setting for a call and its origin. The merged URL has the value; the origin is
//! the last source that set it.

use std::borrow::Cow;

use orana_core::ServiceUrl;

use crate::configurator::OverrideEffect;

/// The possible origins of a value.
pub(super) struct ValueSources<'a> {
    pub(super) method: Cow<'a, str>,
    /// The merged URL that calls use.
    pub(super) url: &'a ServiceUrl,
    /// The effects of the overrides on that URL.
    pub(super) effects: Vec<OverrideEffect>,
    /// Returns where the consumer configures a key.
    pub(super) setting_origin: &'a dyn Fn(&str) -> Option<String>,
    /// The URL that the provider registered, if there is one.
    pub(super) provider: Option<&'a ServiceUrl>,
}

impl ValueSources<'_> {
    /// Returns the value of `key` for the method with its origin; `None` if it is absent or empty.
    pub(super) fn find(&self, key: &str) -> Option<(&str, String)> {
        let names = [
            format!("{}.{key}", self.method),
            key.to_owned(),
            format!("default.{key}"),
        ];
        names.iter().find_map(|name| {
            let (_, value) = self.url.parameters().find(|(parameter, _)| parameter == name)?;
            (!value.is_empty()).then(|| (value, self.origin(name)))
        })
    }

    fn origin(&self, name: &str) -> String {
        if let Some(rule) = self.effects.iter().rev().find(|effect| effect.decides(name)) {
            return describe_override(rule);
        }
        if let Some(location) = (self.setting_origin)(name) {
            return location;
        }
        match self.provider {
            Some(provider) if provider.parameters().any(|(parameter, _)| parameter == name) => {
                format!("provider {}", provider.address())
            }
            _ => "consumer".to_owned(),
        }
    }
}

/// Maximum number of characters of a rule that are shown.
const MAX_RULE_CHARS: usize = 300;

/// Names an override by its text and location.
pub(super) fn describe_override(rule: &OverrideEffect) -> String {
    let text = one_line(&rule.text);
    let location = one_line(&rule.location.to_string());
    match location == text {
        true => format!("override (rule {location})"),
        false => format!("override `{text}` (rule {location})"),
    }
}

/// Joins `text` into one line and truncates it.
fn one_line(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    let line = words.join(" ");
    match line.char_indices().nth(MAX_RULE_CHARS) {
        Some((end, _)) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line,
    }
}
