//! The meaning of a key below a section: an attribute, a URL parameter, or a setting of a method or an
//! argument.

use super::attribute::Attribute;
use super::layer::KeySuffix;
use super::spelling::{kebab, strip_prefix_any_case, variable};
use super::table::{ARGUMENT, ConfigSection, KeyShape, method_attribute};

/// The method, if the key belongs to a method of an interface, and the meaning of the key.
pub(super) type ParsedKey<'a> = (Option<&'a str>, KeyKind<'a>);

/// The meaning of a key.
#[derive(Debug)]
pub(super) enum KeyKind<'a> {
    /// An attribute of the section.
    Attribute(&'static Attribute),
    /// `parameters.NAME`: the URL parameter with this name.
    Parameter(&'a str),
    /// `parameters`: several URL parameters, as `[{name:value},{name:value}]`.
    Parameters,
    /// `INDEX.callback` of a method.
    Argument(&'a str),
    /// A known key without effect.
    Nothing,
}

/// The meaning of `rest` directly below a section, an identifier or an interface. `methods` are the
/// known methods of the interface: a variable does not show where a method name ends.
pub(super) fn parse_key<'a>(
    section: &ConfigSection,
    rest: &KeySuffix<'a>,
    methods: &[&'a str],
) -> Option<ParsedKey<'a>> {
    let plain = |kind| Some((None, kind));
    if let Some(attribute) = section.attribute(&rest.attribute()) {
        return plain(KeyKind::Attribute(attribute));
    }
    match *rest {
        KeySuffix::Variable(text) => {
            if text.eq_ignore_ascii_case("parameters") {
                return plain(KeyKind::Parameters);
            }
            let of = |method: &&'a str| {
                let rest = strip_prefix_any_case(text, &variable(method))?.strip_prefix('_')?;
                Some((Some(*method), KeyKind::Attribute(method_attribute(&kebab(rest))?)))
            };
            methods.iter().find_map(of)
        }
        KeySuffix::Dotted(text) => {
            if let Some(what) = parse_parameters(text) {
                return plain(what);
            }
            if section.shape == KeyShape::PerInterface {
                let (method, rest) = text.split_once('.')?;
                return Some((Some(method), parse_method_key(rest)?));
            }
            if section.nested.iter().any(|group| text.split('.').next() == Some(group)) {
                return plain(KeyKind::Nothing);
            }
            // `qos.port`, the spelling of older releases.
            let attribute = section.attribute(&text.to_ascii_lowercase().replace('.', "-"))?;
            plain(KeyKind::Attribute(attribute))
        }
    }
}

/// The meaning of a key below a method name.
pub(super) fn parse_method_key(rest: &str) -> Option<KeyKind<'_>> {
    if let Some(attribute) = method_attribute(&kebab(rest)) {
        return Some(KeyKind::Attribute(attribute));
    }
    let argument = |(index, name): (&'_ str, &str)| index.parse::<u8>().is_ok() && kebab(name) == ARGUMENT.name;
    match rest.split_once('.') {
        Some(parts) if argument(parts) => Some(KeyKind::Argument(parts.0)),
        _ => parse_parameters(rest),
    }
}

fn parse_parameters(rest: &str) -> Option<KeyKind<'_>> {
    match strip_prefix_any_case(rest, "parameters")? {
        "" => Some(KeyKind::Parameters),
        below => below
            .strip_prefix('.')
            .filter(|name| !name.is_empty())
            .map(KeyKind::Parameter),
    }
}

/// Parses `[{name:value},{name:value}]` (`StringUtils.parseParameters`). `None` if the text has another
/// form.
pub(super) fn parse_pairs(text: &str) -> Option<Vec<(&str, &str)>> {
    let inside = text.trim().strip_prefix('[')?.strip_suffix(']')?.trim();
    let mut pairs = Vec::new();
    let mut rest = inside;
    while !rest.is_empty() {
        let (pair, after) = rest.strip_prefix('{')?.split_once('}')?;
        let (name, value) = pair.split_once(':')?;
        if name.trim().is_empty() {
            return None;
        }
        pairs.push((name.trim(), value.trim()));
        let after = after.trim_start();
        rest = after.strip_prefix(',').unwrap_or(after).trim_start();
    }
    Some(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_read_from_one_text() {
        assert_eq!(
            parse_pairs(" [ {a:1}, { b.c : x:y },{d:},] "),
            Some(vec![("a", "1"), ("b.c", "x:y"), ("d", "")])
        );
        assert_eq!(parse_pairs("[]"), Some(Vec::new()));
        for other in ["", "a=1", "[{a}]", "[{a:1", "[{:1}]", "[a:1]"] {
            assert_eq!(parse_pairs(other), None, "{other}");
        }
    }
}
