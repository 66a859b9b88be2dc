//! Maps keys to nodes: `/NAMESPACE/config/GROUP/KEY`, without escaping. A `/` in group or key creates a
//! level.

use std::sync::Arc;

use orana_core::ServiceUrl;

use crate::backend::zookeeper::settings::ZooKeeperSettings;
use crate::config_center::{ConfigKey, DEFAULT_GROUP};
use crate::error::{RegistryError, RegistryErrorKind};

/// The parent of all groups, below the chroot. `NAMESPACE` is the parameter `namespace`, by default
/// `dubbo`.
pub(super) fn root_directory(url: &ServiceUrl) -> String {
    let namespace = url.parameter("namespace").filter(|namespace| !namespace.is_empty());
    format!("{}/config", namespace.unwrap_or(DEFAULT_GROUP))
}

/// The path of a key.
///
/// # Errors
/// [`RegistryErrorKind::Invalid`] if ZooKeeper does not allow a character of the key.
pub(super) fn node_path(settings: &ZooKeeperSettings, key: &ConfigKey) -> Result<String, RegistryError> {
    let path = format!("{}/{key}", settings.root);
    match path.chars().find(|character| !is_allowed(*character)) {
        None => Ok(path),
        Some(character) => {
            let message = format!(
                "character `{}` is not allowed in a node name",
                character.escape_unicode()
            );
            Err(RegistryError::new(RegistryErrorKind::Invalid, Arc::clone(&settings.address), message).with_path(path))
        }
    }
}

/// Whether ZooKeeper allows a character in a path. It rejects characters with two UTF-16 units, and some
/// ranges.
fn is_allowed(character: char) -> bool {
    !character.is_control() && !matches!(character, '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path_at(url: &str, group: &str, key: &str) -> Result<String, RegistryError> {
        let url = ServiceUrl::parse(url).unwrap();
        let settings = ZooKeeperSettings::with_directory(&url, &root_directory(&url)).unwrap();
        node_path(&settings, &ConfigKey::new(group, key).unwrap())
    }

    #[test]
    fn a_key_has_the_path_that_dubbo_uses() {
        for (url, group, key, expected) in [
            (
                "zookeeper://z",
                "dubbo",
                "com.foo.Bar:1.0.0:.condition-router",
                "/dubbo/config/dubbo/com.foo.Bar:1.0.0:.condition-router",
            ),
            (
                "zookeeper://z/org.apache.dubbo.config.ConfigCenterConfig?group=g",
                "dubbo",
                "shop/dubbo.properties",
                "/dubbo/config/dubbo/shop/dubbo.properties",
            ),
            (
                "zookeeper://z?namespace=",
                "dubbo",
                "dubbo.properties",
                "/dubbo/config/dubbo/dubbo.properties",
            ),
            (
                "zookeeper://z?namespace=shop&group=shop",
                "shop",
                "dubbo.properties",
                "/shop/config/shop/dubbo.properties",
            ),
            (
                "zookeeper://z/chroot",
                "dubbo",
                "50% a$b",
                "/chroot/dubbo/config/dubbo/50% a$b",
            ),
        ] {
            assert_eq!(path_at(url, group, key).unwrap(), expected);
        }
    }

    #[test]
    fn an_invalid_node_name_is_an_error_without_a_request() {
        for key in ["smile \u{1f600}", "private \u{e000}", "half \u{fffd}"] {
            let error = path_at("zookeeper://z", "dubbo", key).unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{key}");
        }
        assert!(path_at("zookeeper://z", "dubbo", "größe-測試").is_ok());
    }
}
