//! Names of services in Nacos: `CATEGORY:INTERFACE:VERSION:GROUP`, where parts may be empty. Characters
//! that Nacos does not allow are replaced as in Dubbo (`NacosServiceName`). The same applies to ids and
//! groups of configurations.

use std::borrow::Cow;
use std::fmt;

use orana_core::Category;

/// Dubbo's replacement for `$`.
const DOLLAR: &str = "___";

/// Category, interface, version and group of a service.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ServiceName {
    /// The category.
    pub category: Category,
    /// The interface.
    pub interface: Box<str>,
    /// The version; empty for none.
    pub version: Box<str>,
    /// The group of the service, not the Nacos group; empty for none.
    pub group: Box<str>,
}

impl ServiceName {
    /// Creates a name from its parts.
    pub fn new(category: Category, interface: &str, version: Option<&str>, group: Option<&str>) -> ServiceName {
        ServiceName {
            category,
            interface: interface.into(),
            version: version.unwrap_or_default().into(),
            group: group.unwrap_or_default().into(),
        }
    }

    /// Parses a name in Nacos; `None` if it is not a name in Dubbo's format.
    pub fn parse(text: &str) -> Option<ServiceName> {
        let mut parts = text.split(':');
        let category = Category::from_name(parts.next()?)?;
        let interface = unescape_part(parts.next().filter(|interface| !interface.is_empty())?);
        let version = unescape_part(parts.next()?);
        let group = unescape_part(parts.next()?);
        parts.next().is_none().then(|| ServiceName {
            category,
            interface: interface.into(),
            version: version.into(),
            group: group.into(),
        })
    }
}

impl fmt::Display for ServiceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [interface, version, group] = [&self.interface, &self.version, &self.group].map(|part| escape_part(part));
        write!(f, "{}:{interface}:{version}:{group}", self.category)
    }
}

/// Escapes a part of a name: `$` as in Dubbo, separators and characters that servers reject as
/// `_xHEX_`.
fn escape_part(text: &str) -> Cow<'_, str> {
    if text.chars().all(|letter| letter != '$' && is_allowed(letter)) {
        return text.into();
    }
    let mut name = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '$' => name.push_str(DOLLAR),
            _ if is_allowed(letter) => name.push(letter),
            _ => name.push_str(&escape_char(letter)),
        }
    }
    name.into()
}

/// Whether the character may appear unescaped.
fn is_allowed(letter: char) -> bool {
    letter.is_ascii_graphic() && !matches!(letter, ':' | '@')
}

fn unescape_part(text: &str) -> String {
    let mut original = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("_x") {
        let escaped = after.split_once('_').and_then(|(digits, behind)| {
            let letter = u32::from_str_radix(digits, 16).ok().and_then(char::from_u32)?;
            // Only characters that `escape_part` escapes are unescaped. Any other match is literal
            // text.
            let is_ours = !is_allowed(letter) && *escape_char(letter) == *format!("_x{digits}_");
            is_ours.then_some((letter, behind))
        });
        original.push_str(before);
        match escaped {
            Some((letter, behind)) => {
                original.push(letter);
                rest = behind;
            }
            None => {
                original.push_str("_x");
                rest = after;
            }
        }
    }
    original.push_str(rest);
    original.replace(DOLLAR, "$")
}

fn escape_char(letter: char) -> String {
    format!("_x{:x}_", u32::from(letter))
}

/// Escapes an id or group of a configuration: `/` becomes `-` and `$` becomes `___`, as in Dubbo. Any
/// other character that Nacos rejects becomes `_xHEX_`; Dubbo's keys contain none.
pub fn config_name(text: &str) -> String {
    let mut name = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '/' => name.push('-'),
            '$' => name.push_str(DOLLAR),
            '_' | '-' | '.' | ':' => name.push(letter),
            _ if letter.is_ascii_alphanumeric() => name.push(letter),
            _ => name.push_str(&escape_char(letter)),
        }
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_keeps_its_empty_parts_and_survives_the_round_trip() {
        for (name, text) in [
            (
                ServiceName::new(Category::Providers, "com.a.B", None, None),
                "providers:com.a.B::",
            ),
            (
                ServiceName::new(Category::Providers, "com.a.B$C", Some("1.0.0"), Some("g")),
                "providers:com.a.B___C:1.0.0:g",
            ),
            (
                ServiceName::new(Category::Configurators, "com.a.B", None, Some("g")),
                "configurators:com.a.B::g",
            ),
            (
                ServiceName::new(
                    Category::Providers,
                    "com.a.B",
                    Some("1.0:rc 1"),
                    Some("a:b$c\u{5546}@@_xz__x3e_"),
                ),
                "providers:com.a.B:1.0_x3a_rc_x20_1:a_x3a_b___c_x5546__x40__x40__xz__x3e_",
            ),
        ] {
            assert_eq!(name.to_string(), text);
            assert_eq!(ServiceName::parse(text), Some(name));
        }
    }

    #[test]
    fn names_in_another_format_are_rejected() {
        for text in [
            "",
            "order",
            "providers:com.a.B",
            "providers:com.a.B:1",
            "providers::1:g",
            "mine:com.a.B::",
            "providers:com.a.B:1:g:more",
        ] {
            assert_eq!(ServiceName::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_config_id_has_only_characters_that_nacos_allows() {
        assert_eq!(
            config_name("com.a.B$C:1.0.0:g.condition-router"),
            "com.a.B___C:1.0.0:g.condition-router"
        );
        assert_eq!(config_name("shop/dubbo.properties"), "shop-dubbo.properties");
        assert_eq!(config_name("a b%測"), "a_x20_b_x25__x6e2c_");
    }
}
