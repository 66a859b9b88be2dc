//! The effective settings of one reference, service or address, by level and with their origins.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::origin::Origin;
use super::secret::redacted;

/// How specific a setting is. More specific levels win. Settings of a method have the key `METHOD.KEY`
/// and belong to [`SettingLevel::Interface`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SettingLevel {
    /// `dubbo.application.…`
    Application,
    /// `dubbo.module.…`
    Module,
    /// `dubbo.consumer.…` or `dubbo.provider.…`; for addresses, `dubbo.registry.…` and similar sections.
    Defaults,
    /// `dubbo.protocol.…`, for services only.
    Protocol,
    /// `dubbo.reference.…` or `dubbo.service.…`
    Interface,
}

/// A value with its origin.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Setting {
    /// The URL parameter, or the attribute name in kebab-case if the value is not part of a URL.
    pub(crate) key: String,
    /// The value. It can be secret; print [`Setting::redacted`] instead.
    pub(crate) value: String,
    /// The origin of the value.
    pub(crate) origin: Origin,
    /// The level at which the value applies.
    pub(crate) level: SettingLevel,
    /// Whether the value becomes a URL parameter. If not, only the SDK uses it.
    pub(crate) in_url: bool,
    /// Whether the value is appended to a less specific value.
    pub(super) appends: bool,
}

/// The settings of one reference, service, protocol or address. Each level has at most one value per
/// key.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    levels: BTreeMap<SettingLevel, BTreeMap<String, Setting>>,
}

impl Setting {
    /// The value as it can be printed: without secrets, and truncated.
    pub(crate) fn redacted(&self) -> String {
        redacted(&self.key, &self.value)
    }
}

impl Settings {
    /// The setting of a key at the most specific level that has it.
    pub(crate) fn get(&self, key: &str) -> Option<&Setting> {
        self.levels.values().rev().find_map(|level| level.get(key))
    }

    /// The value of a key.
    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        self.get(key).map(|setting| &*setting.value)
    }

    /// The value of a key as a flag, or `default` if it is not set. Any value other than `true` is
    /// false.
    pub(crate) fn flag_or(&self, key: &str, default: bool) -> bool {
        self.text(key)
            .map_or(default, |value| value.eq_ignore_ascii_case("true"))
    }

    /// The value of a key as a number. `None` if it is not set or not a number.
    pub(crate) fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.text(key)?.trim().parse().ok()
    }

    /// The value of a key as a duration in milliseconds.
    pub(crate) fn millis(&self, key: &str) -> Option<Duration> {
        self.number(key).map(Duration::from_millis)
    }

    /// The effective settings, sorted by key.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Setting> {
        let mut merged: BTreeMap<&str, &Setting> = BTreeMap::new();
        for level in self.levels.values() {
            merged.extend(level.iter().map(|(key, setting)| (&**key, setting)));
        }
        merged.into_values()
    }

    /// The URL parameters, sorted by key.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        self.iter()
            .filter(|setting| setting.in_url)
            .map(|setting| (&*setting.key, &*setting.value))
    }

    /// Inserts a setting and replaces the weaker one of the same level and key.
    pub(super) fn insert(&mut self, setting: Setting) {
        let level = self.levels.entry(setting.level).or_default();
        level.insert(setting.key.clone(), setting);
    }

    /// Joins the values of keys that append to less specific levels, such as `reference.filter` of
    /// consumer and reference. Duplicate items are removed.
    pub(super) fn join_appending(&mut self) {
        let mut before: BTreeMap<String, String> = BTreeMap::new();
        for level in self.levels.values_mut() {
            for setting in level.values_mut().filter(|setting| setting.appends) {
                if let Some(less) = before.get(&setting.key) {
                    let mut words: Vec<&str> = Vec::new();
                    for word in less.split(',').chain(setting.value.split(',')).map(str::trim) {
                        if !word.is_empty() && !words.contains(&word) {
                            words.push(word);
                        }
                    }
                    setting.value = words.join(",");
                }
                before.insert(setting.key.clone(), setting.value.clone());
            }
        }
    }
}

/// Prints `key = value (origin)`, without secrets.
impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} = {} ({})", self.key, self.redacted(), self.origin)
    }
}

/// Prints no secrets.
impl fmt::Debug for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Prints the effective settings, without secrets.
impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}
