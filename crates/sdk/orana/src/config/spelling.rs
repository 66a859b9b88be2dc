//! The spellings of a key: kebab-case, camelCase, snake_case, environment variable.

/// Converts a name to kebab-case (`StringUtils.convertToSplitName`). `_` becomes `-`; camelCase is split
/// at its capitals.
pub(super) fn kebab(name: &str) -> String {
    let lower = name.to_ascii_lowercase();
    if name.contains('_') || lower == name || name.to_ascii_uppercase() == name {
        return lower.replace('_', "-");
    }
    if !name.chars().all(|character| character.is_ascii_alphanumeric()) {
        return lower;
    }
    let mut split = String::with_capacity(name.len() + 4);
    for (index, character) in name.char_indices() {
        if character.is_ascii_uppercase() && index > 0 {
            split.push('-');
        }
        split.push(character.to_ascii_lowercase());
    }
    split
}

/// The environment variable for a key: capitals, with `_` for dots and dashes.
/// `StringUtils.toOSStyleKey` keeps the dashes, but shells cannot set such variables.
pub(super) fn variable(key: &str) -> String {
    key.to_ascii_uppercase().replace(['.', '-'], "_")
}

/// Strips a prefix, ignoring ASCII case.
pub(super) fn strip_prefix_any_case<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (head, rest) = text.split_at_checked(prefix.len())?;
    head.eq_ignore_ascii_case(prefix).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_name_are_equal() {
        for spelling in ["qosPort", "qos-port", "qos_port", "QOS_PORT", "QOS-PORT"] {
            assert_eq!(kebab(spelling), "qos-port", "{spelling}");
        }
        assert_eq!(kebab("TIMEOUT"), "timeout");
        assert_eq!(kebab("timeout"), "timeout");
        assert_eq!(kebab("Qos-Port"), "qos-port");
        assert_eq!(kebab(""), "");
    }

    #[test]
    fn a_key_maps_to_a_variable_that_a_shell_can_set() {
        assert_eq!(variable("dubbo.config-center.address"), "DUBBO_CONFIG_CENTER_ADDRESS");
    }

    #[test]
    fn a_prefix_matches_in_any_case() {
        assert_eq!(strip_prefix_any_case("Dubbo.Registry.x", "dubbo.registry."), Some("x"));
        assert_eq!(strip_prefix_any_case("dubb", "dubbo."), None);
        assert_eq!(strip_prefix_any_case("däbbo", "dä"), Some("bbo"));
        assert_eq!(strip_prefix_any_case("dä", "dx\u{308}"), None);
    }
}
