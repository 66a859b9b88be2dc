//! The rules of Nacos for the names of namespaces, groups and services.

use orana_catalog::{DEFAULT_GROUP, ServiceId};
use orana_core::NamespaceId;

use super::NamingError;

/// Between the group and the name.
const SEPARATOR: &str = "@@";

/// An empty namespace is `public`, an empty group [`DEFAULT_GROUP`]. `GROUP@@NAME` in `name` names the group.
pub(crate) fn service_id(namespace: &str, group: &str, name: &str) -> Result<ServiceId, NamingError> {
    let namespace = namespace_id(namespace)?;
    let name = name.trim();
    let (group, name) = match split_group(name) {
        Some((group, name)) if !group.is_empty() => (group, name),
        Some(_) => {
            return Err(NamingError::illegal(
                "serviceName",
                "it should be groupName@@serviceName",
            ));
        }
        None => (group_or_default(group), name),
    };
    check_group(group)?;
    if name.is_empty() {
        return Err(NamingError::MissingParameter("serviceName"));
    }
    let is_legal = |letter: char| !(letter.is_whitespace() || letter.is_control() || is_ideograph(letter));
    if name.starts_with('@') || split_group(name).is_some() || !name.chars().all(is_legal) {
        let reason = "illegal characters should not appear in the param.";
        return Err(NamingError::illegal("serviceName", reason));
    }
    if name.len() > 512 {
        return Err(NamingError::illegal(
            "serviceName",
            "the param length should not exceed 512.",
        ));
    }
    Ok(ServiceId::new(&namespace, group, name))
}

/// Parses a namespace ID, and words the error as Nacos does.
pub(crate) fn namespace_id(namespace: &str) -> Result<NamespaceId, NamingError> {
    let reason = "illegal characters should not appear in the param.";
    NamespaceId::parse(namespace.trim()).map_err(|_| NamingError::illegal("namespaceId/tenant", reason))
}

pub(super) fn group_or_default(group: &str) -> &str {
    match group.trim() {
        "" => DEFAULT_GROUP,
        group => group,
    }
}

pub(crate) fn check_group(group: &str) -> Result<(), NamingError> {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.' | ':');
    if group.len() > 128 || !group.chars().all(is_legal) {
        let reason = "illegal characters should not appear in the param.\r\n";
        return Err(NamingError::illegal("group", reason));
    }
    Ok(())
}

/// Splits at the first [`SEPARATOR`]. A search for a text would take longer to prepare than to run.
fn split_group(name: &str) -> Option<(&str, &str)> {
    let at = name
        .as_bytes()
        .windows(SEPARATOR.len())
        .position(|pair| pair == SEPARATOR.as_bytes())?;
    Some((name.get(..at)?, name.get(at + SEPARATOR.len()..)?))
}

/// The characters that Nacos does not accept in names.
fn is_ideograph(letter: char) -> bool {
    ('\u{4e00}'..='\u{9fa5}').contains(&letter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_can_have_the_group() {
        assert_eq!(
            service_id("", "east", "west@@shop").ok(),
            Some(ServiceId::new(&NamespaceId::public(), "west", "shop"))
        );
    }

    #[test]
    fn illegal_names_are_rejected() {
        for name in [
            "",
            " ",
            "@@x",
            "g@@",
            "@x",
            "g@@a@@b",
            "a b",
            "\u{5546}",
            &"x".repeat(513),
            "a\u{1}",
        ] {
            assert!(service_id("", "", name).is_err(), "{name:?}");
        }
        for (namespace, group) in [("a/b", "g"), ("@nacos", "g"), ("", "g h"), ("", "g@"), ("", "\u{5546}")] {
            assert!(service_id(namespace, group, "a").is_err(), "{namespace} {group}");
        }
    }
}
