//! Resolves the settings of one section: for every key below a prefix, the strongest value of all layers
//! and of the code.

use super::attribute::AttributeTarget;
use super::key::{KeyKind, parse_key, parse_pairs};
use super::layer::{ConfigLayer, LayerRank};
use super::origin::Origin;
use super::settings::{Setting, Settings};
use super::table::{ARGUMENT, ConfigSection, RETRY};

/// The section to resolve.
pub(super) struct SectionQuery<'a> {
    pub(super) section: &'static ConfigSection,
    /// The prefix of the keys, without a dot at the end.
    pub(super) prefix: &'a str,
    /// The methods that can have their own settings; if empty, any method. `None` if the section does not
    /// belong to one interface.
    pub(super) methods: Option<&'a [&'a str]>,
    /// Settings made in code, by the names of URL parameters.
    pub(super) code: &'a [(String, String)],
}

/// Keys that code sets like parameters but that must not become URL parameters.
const NO_PARAMETERS: &[&str] = &[
    "check",
    "protocol-ids",
    "register-mode",
    "registry",
    "registry-ids",
    "url",
];

/// Adds the settings below the prefix to `settings`. `layers` are sorted from weak to strong, and their
/// values have been checked.
pub(super) fn resolve_section(layers: &[ConfigLayer], query: &SectionQuery<'_>, settings: &mut Settings) {
    let (weaker, stronger) = layers.split_at(layers.partition_point(|layer| layer.rank < LayerRank::Code));
    weaker.iter().for_each(|layer| from_layer(layer, query, settings));
    for (key, value) in query.code {
        settings.insert(Setting {
            key: key.clone(),
            value: value.clone(),
            origin: Origin::Code,
            level: query.section.level,
            in_url: !NO_PARAMETERS.contains(&key.as_str()),
            appends: query
                .section
                .attributes()
                .any(|attribute| attribute.appends && attribute.key() == *key),
        });
    }
    stronger.iter().for_each(|layer| from_layer(layer, query, settings));
}

fn from_layer(layer: &ConfigLayer, query: &SectionQuery<'_>, settings: &mut Settings) {
    for entry in &layer.entries {
        let Some(rest) = entry.suffix(query.prefix) else {
            continue;
        };
        // Keys of other interfaces also start with `dubbo.reference`.
        let Some((method, kind)) = parse_key(query.section, &rest, query.methods.unwrap_or_default()) else {
            continue;
        };
        let accepts = |methods: &[&str], method| methods.is_empty() || methods.contains(&method);
        if let Some(method) = method
            && !query.methods.is_some_and(|methods| accepts(methods, method))
        {
            continue;
        }
        let mut put = |key: &str, value: &str, in_url, appends| {
            settings.insert(Setting {
                key: match method {
                    Some(method) => format!("{method}.{key}"),
                    None => key.to_owned(),
                },
                value: value.to_owned(),
                origin: entry.origin.clone(),
                level: query.section.level,
                in_url,
                appends,
            });
        };
        let value = entry.value.trim();
        match kind {
            KeyKind::Attribute(attribute) if attribute.name == RETRY && method.is_some() => {
                // The older spelling `retry=false` means no retries; other values have no meaning.
                if value.eq_ignore_ascii_case("false") {
                    put("retries", "0", true, false);
                }
            }
            KeyKind::Attribute(attribute) => put(
                &attribute.key(),
                value,
                attribute.target != AttributeTarget::Local,
                attribute.appends,
            ),
            KeyKind::Parameter(name) => put(name, value, true, false),
            KeyKind::Parameters => {
                for (name, value) in parse_pairs(value).unwrap_or_default() {
                    put(name, value, true, false);
                }
            }
            KeyKind::Argument(index) => put(&format!("{index}.{}", ARGUMENT.name), value, true, false),
            KeyKind::Nothing => {}
        }
    }
}
