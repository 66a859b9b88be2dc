//! The key of a text: a group and a name. Only general rules are checked here; a product can have
//! further ones.

use std::fmt;
use std::sync::Arc;

/// The maximum length of group and key together, in bytes.
const MAX_KEY_LENGTH: usize = 4096;

/// A group and a key, for example `dubbo` and `com.a.B:1.0.0:.condition-router`, or `dubbo` and
/// `shop/dubbo.properties`.
///
/// Both are names or paths of names separated by `/`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConfigKey {
    group: Arc<str>,
    key: Arc<str>,
}

impl ConfigKey {
    /// Creates a key.
    ///
    /// # Errors
    /// A description of the problem: group and key are longer than 4096 bytes, or one of their names is
    /// empty, `.` or `..`, or contains a control character.
    pub fn new(group: &str, key: &str) -> Result<ConfigKey, String> {
        if group.len() + key.len() > MAX_KEY_LENGTH {
            let prefix: String = key.chars().take(64).collect();
            return Err(format!(
                "key `{prefix}…` and its group are longer than {MAX_KEY_LENGTH} bytes"
            ));
        }
        for (what, text) in [("group", group), ("key", key)] {
            if let Some(error) = text.split('/').find_map(name_error) {
                return Err(format!("invalid {what} `{}`: {error}", text.escape_debug()));
            }
        }
        Ok(ConfigKey {
            group: group.into(),
            key: key.into(),
        })
    }

    /// The group.
    pub fn group(&self) -> &str {
        &self.group
    }

    /// The key within the group.
    pub fn key(&self) -> &str {
        &self.key
    }
}

impl fmt::Display for ConfigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.group, self.key)
    }
}

fn name_error(name: &str) -> Option<&'static str> {
    match name {
        "" => Some("it contains an empty name"),
        "." | ".." => Some("`.` and `..` are not allowed"),
        _ if name.chars().any(char::is_control) => Some("it contains a control character"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_of_dubbo_are_valid() {
        for (group, key) in [
            ("dubbo", "com.a.B:1.0.0:g1.condition-router"),
            ("dubbo", "com.a.B::.configurators"),
            ("dubbo", "shop/dubbo.properties"),
            ("shop", "dubbo.properties"),
            ("DUBBO_SERVICEDISCOVERY_MIGRATION", "größe 100% & mehr.migration"),
        ] {
            let text = ConfigKey::new(group, key).unwrap().to_string();
            assert_eq!(text, format!("{group}/{key}"));
        }
    }

    #[test]
    fn empty_names_relative_paths_and_control_characters_are_invalid() {
        for (group, key, part) in [
            ("", "a", "group"),
            ("dubbo", "", "key"),
            ("dubbo", "a//b", "empty"),
            ("dubbo", "/a", "empty"),
            ("dubbo", "a/", "empty"),
            ("dubbo", "../../zookeeper/quota", "not allowed"),
            ("dubbo/.", "a", "group"),
            ("dubbo", "a\0b", "control"),
            ("dubbo", "a\nb", "\\n"),
        ] {
            let error = ConfigKey::new(group, key).unwrap_err();
            assert!(error.contains(part), "`{group}` `{key}`: {error}");
        }
        let error = ConfigKey::new("dubbo", &"ä".repeat(3000)).unwrap_err();
        assert!(error.len() < 300, "{error}");
    }
}
