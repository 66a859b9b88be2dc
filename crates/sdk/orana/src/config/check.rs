//! Checks all entries before any is used: replaces placeholders, reports unknown keys, checks the type
//! of values.
//!
//! A value of the wrong type is an error even if a stronger source overrides it, because it would take
//! effect when the stronger value is removed. Dubbo ignores such values silently.

use orana_core::nearest_name;

use super::error::ConfigError;
use super::key::{KeyKind, parse_key, parse_method_key, parse_pairs};
use super::layer::{ConfigEntry, ConfigLayer, KeySuffix};
use super::placeholder;
use super::secret::redacted;
use super::source::MAX_TEXT;
use super::spelling::{kebab, strip_prefix_any_case, variable};
use super::table::{
    ARGUMENT, ConfigSection, IGNORED_STANDALONE_KEYS, KeyShape, NOT_SUPPORTED, REFERENCE_SECTION, REPEATABLE_SECTIONS,
    SECTIONS, STANDALONE_KEYS, method_attribute,
};
use super::warning::{ConfigWarning, WarningList};

/// Replaces the placeholders in the values of all Dubbo keys.
pub(super) fn replace_placeholders(layers: &mut [ConfigLayer], warnings: &mut WarningList) -> Result<(), ConfigError> {
    let values = placeholder::PlaceholderValues::new(layers);
    let mut grown = 0;
    for entry in layers.iter_mut().flat_map(|layer| &mut layer.entries) {
        if !entry.value.contains('$') || !is_dubbo_key(entry) {
            continue;
        }
        let reject = |why| ConfigError::Placeholder {
            key: entry.key.clone(),
            origin: entry.origin.clone(),
            why,
        };
        let replaced = placeholder::replace(&entry.value, &values).map_err(reject)?;
        for name in replaced.unresolved {
            warnings.add(|| ConfigWarning::Unresolved {
                key: entry.key.clone(),
                origin: entry.origin.clone(),
                name,
            });
        }
        grown += replaced.value.len().saturating_sub(entry.value.len());
        if grown > MAX_TEXT {
            let why = format!("placeholders add more than {MAX_TEXT} bytes to the configuration");
            return Err(reject(why));
        }
        entry.value = replaced.value;
    }
    Ok(())
}

fn is_dubbo_key(entry: &ConfigEntry) -> bool {
    strip_prefix_any_case(&entry.key, "dubbo.").is_some()
        || (entry.is_variable() && strip_prefix_any_case(&entry.key, "DUBBO_").is_some())
}

/// Checks every entry.
pub(super) fn check(layers: &[ConfigLayer], warnings: &mut WarningList) -> Result<(), ConfigError> {
    let is_checked = |entry: &&ConfigEntry| !entry.value.trim().is_empty();
    let mut entries = layers.iter().flat_map(|layer| &layer.entries).filter(is_checked);
    entries.try_for_each(|entry| check_entry(entry, warnings))
}

fn check_entry(entry: &ConfigEntry, warnings: &mut WarningList) -> Result<(), ConfigError> {
    if let Some((key, kind)) = STANDALONE_KEYS.iter().find(|(key, _)| entry.matches(key)) {
        return kind.check(entry.value.trim()).map_err(|expected| ConfigError::Value {
            key: (*key).to_owned(),
            origin: entry.origin.clone(),
            given: redacted(key, entry.value.trim()),
            expected,
        });
    }
    if IGNORED_STANDALONE_KEYS.iter().any(|key| entry.matches(key)) {
        warn_no_effect(entry, warnings, NOT_SUPPORTED);
        return Ok(());
    }
    let Some(rest) = strip_prefix_any_case(&entry.key, "dubbo.") else {
        return match entry.is_variable() {
            true => check_variable(entry, warnings),
            false => Ok(()),
        };
    };
    let (head, rest) = rest.split_once('.').unwrap_or((rest, ""));
    let name = kebab(head);
    let by_name = SECTIONS.iter().find(|section| section.name == name);
    let Some(section) = by_name.or_else(|| SECTIONS.iter().find(|section| section.plural == name)) else {
        warn_unknown(entry, warnings, || {
            let sections = SECTIONS.iter().flat_map(|section| [section.name, section.plural]);
            let section = nearest_name(head, sections).unwrap_or_default();
            match rest {
                "" => format!("dubbo.{section}"),
                rest => format!("dubbo.{section}.{rest}"),
            }
        });
        return Ok(());
    };
    if let KeyShape::Ignored(why) = section.shape {
        warn_no_effect(entry, warnings, why);
        return Ok(());
    }
    if by_name.is_some() {
        return check_section_key(section, &format!("dubbo.{name}"), rest, entry, warnings);
    }
    match rest.split_once('.') {
        Some((id, rest)) if REPEATABLE_SECTIONS.iter().any(|several| several.name == section.name) => {
            check_section_key(section, &format!("dubbo.{name}.{id}"), rest, entry, warnings)
        }
        Some(_) => {
            warn_no_effect(
                entry,
                warnings,
                "this section has no identifiers; remove the identifier",
            );
            Ok(())
        }
        None => {
            warn_unknown(entry, warnings, || {
                format!("dubbo.{name}.ID.{}", nearest_attribute(section, rest))
            });
            Ok(())
        }
    }
}

/// Checks a key below a section name or an identifier.
fn check_section_key(
    section: &'static ConfigSection,
    prefix: &str,
    rest: &str,
    entry: &ConfigEntry,
    warnings: &mut WarningList,
) -> Result<(), ConfigError> {
    let found = match section.shape {
        KeyShape::PerInterface => interface_key(section, rest),
        _ => parse_key(section, &KeySuffix::Dotted(rest), &[]).map(|(_, kind)| kind),
    };
    match found {
        Some(KeyKind::Nothing) => warn_no_effect(entry, warnings, NOT_SUPPORTED),
        Some(what) => {
            if matches!(what, KeyKind::Attribute(attribute) if attribute.ignored) {
                warn_no_effect(entry, warnings, NOT_SUPPORTED);
            }
            return check_value(&what, prefix, entry);
        }
        None => warn_unknown(entry, warnings, || {
            let last = rest.rsplit('.').next().unwrap_or(rest);
            let above = match section.shape {
                KeyShape::PerInterface => rest.get(..rest.len() - last.len()).unwrap_or_default(),
                _ => "",
            };
            format!("{prefix}.{above}{}", nearest_attribute(section, last))
        }),
    }
    Ok(())
}

/// The meaning of a key below `dubbo.reference.` or `dubbo.service.`. The interface name also contains
/// dots, so the end of the key decides.
fn interface_key<'a>(section: &'static ConfigSection, rest: &'a str) -> Option<KeyKind<'a>> {
    let attribute = |key| parse_key(section, &KeySuffix::Dotted(key), &[]).filter(|(method, _)| method.is_none());
    if let Some((_, kind)) = attribute(rest) {
        return Some(kind);
    }
    // Longest suffix first: `parameters.timeout` is the parameter `timeout`, not the attribute.
    let mut suffixes = rest.match_indices('.').filter_map(|(at, _)| rest.get(at + 1..));
    suffixes.find_map(|suffix| match attribute(suffix) {
        Some((_, kind)) => Some(kind),
        None => parse_method_key(suffix),
    })
}

/// Checks an environment variable. An `_` can be a dot or a dash, so only variables that start like a
/// section and do not end in a known attribute are reported.
fn check_variable(entry: &ConfigEntry, warnings: &mut WarningList) -> Result<(), ConfigError> {
    let sections = SECTIONS
        .iter()
        .filter(|section| !matches!(section.shape, KeyShape::Ignored(_)));
    for section in sections {
        for (name, identified) in [(section.name, false), (section.plural, true)] {
            let prefix = format!("dubbo.{name}");
            let Some(rest @ KeySuffix::Variable(_)) = entry.suffix(&prefix) else {
                continue;
            };
            let found = parse_key(section, &rest, &[]).filter(|_| !identified);
            if let Some((_, what)) = found {
                if matches!(what, KeyKind::Attribute(attribute) if attribute.ignored) {
                    warn_no_effect(entry, warnings, NOT_SUPPORTED);
                }
                return check_value(&what, &prefix, entry);
            }
            let rest = rest.attribute();
            if identified || section.shape == KeyShape::PerInterface {
                if !ends_in_attribute(section, &rest) {
                    let end = rest.rsplit('-').next().unwrap_or_default();
                    warn_unknown(entry, warnings, || {
                        variable(&format!("{prefix}.….{}", nearest_attribute(section, end)))
                    });
                }
            } else {
                warn_unknown(entry, warnings, || {
                    variable(&format!("{prefix}.{}", nearest_attribute(section, &rest)))
                });
            }
            return Ok(());
        }
    }
    Ok(())
}

/// Whether some suffix of `rest` is an attribute. The identifier or interface before it can be any part.
fn ends_in_attribute(section: &ConfigSection, rest: &str) -> bool {
    let mut ends = rest.match_indices('-').filter_map(|(at, _)| rest.get(at + 1..));
    ends.any(|end| section.attribute(end).is_some() || method_attribute(end).is_some() || end == "parameters")
}

fn check_value(what: &KeyKind<'_>, prefix: &str, entry: &ConfigEntry) -> Result<(), ConfigError> {
    let value = entry.value.trim();
    let reject = |key: String, expected| {
        Err(ConfigError::Value {
            given: redacted(&entry.key, value),
            key,
            origin: entry.origin.clone(),
            expected,
        })
    };
    match what {
        KeyKind::Attribute(attribute) => match attribute.kind.check(value) {
            Ok(()) => Ok(()),
            Err(expected) => reject(canonical_key(entry, prefix, attribute.name), expected),
        },
        KeyKind::Argument(_) => match ARGUMENT.kind.check(value) {
            Ok(()) => Ok(()),
            Err(expected) => reject(entry.key.clone(), expected),
        },
        KeyKind::Parameters if parse_pairs(value).is_none() => reject(
            canonical_key(entry, prefix, "parameters"),
            "a list `[{name:value},{name:value}]`",
        ),
        KeyKind::Parameters | KeyKind::Parameter(_) | KeyKind::Nothing => Ok(()),
    }
}

/// The key in Dubbo's spelling, as far as it can be derived.
fn canonical_key(entry: &ConfigEntry, prefix: &str, name: &str) -> String {
    let own = strip_prefix_any_case(&entry.key, prefix).and_then(|rest| rest.rsplit_once('.'));
    match own {
        Some((above, _)) => format!("{prefix}{above}.{name}"),
        None => format!("{prefix}.{name}"),
    }
}

fn nearest_attribute(section: &'static ConfigSection, given: &str) -> &'static str {
    let of_method = REFERENCE_SECTION
        .attributes()
        .filter(|_| section.shape == KeyShape::PerInterface);
    let names = section.attributes().chain(of_method).map(|attribute| attribute.name);
    nearest_name(given, names.chain(["parameters"])).unwrap_or_default()
}

/// Reports an unknown key. `near` is the nearest key in the same section; a standalone key can be
/// nearer.
fn warn_unknown(entry: &ConfigEntry, warnings: &mut WarningList, near: impl FnOnce() -> String) {
    warnings.add(|| {
        let near = near();
        let standalone = STANDALONE_KEYS
            .iter()
            .map(|(key, _)| key)
            .chain(IGNORED_STANDALONE_KEYS);
        let candidates = [&*near].into_iter().chain(standalone.copied());
        ConfigWarning::UnknownKey {
            given: entry.key.clone(),
            origin: entry.origin.clone(),
            nearest: nearest_name(&entry.key, candidates).unwrap_or(&near).to_owned(),
        }
    });
}

fn warn_no_effect(entry: &ConfigEntry, warnings: &mut WarningList, why: &'static str) {
    warnings.add(|| ConfigWarning::NoEffect {
        given: entry.key.clone(),
        origin: entry.origin.clone(),
        why,
    });
}
