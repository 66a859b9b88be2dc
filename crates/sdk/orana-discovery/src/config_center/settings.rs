//! Settings of a config center, read from the parameters of its URL. The parameters have the
//! names that Dubbo uses.

use std::time::Duration;

use orana_core::ServiceUrl;

use super::DEFAULT_GROUP;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::reconciler::RetryPolicy;
use crate::settings::parse_retry;

/// The policy of one config center.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSettings {
    /// Whether subscribing fails if the center is unreachable. `check`, default `true`.
    pub check: bool,
    /// Timeout of a request. A checked subscription also waits this long for its first value. `timeout`,
    /// default 30 s.
    pub timeout: Duration,
    /// How failed operations are retried: `retry.period`, default 5 s, and `retry.times`, default
    /// unlimited.
    pub retry: RetryPolicy,
    /// The maximum length of a text in bytes: 10 MiB as in Nacos, or else 1 MiB, the default limit of ZooKeeper.
    pub max_length: usize,
    /// The group of the properties that a program loads at startup. `group`, default `dubbo`.
    pub group: String,
}

impl ConfigSettings {
    /// Reads the settings from the URL of a center.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if a number is invalid.
    pub fn from_url(url: &ServiceUrl) -> Result<ConfigSettings, RegistryError> {
        let invalid = |what: String| RegistryError::new(RegistryErrorKind::Invalid, url.address(), what);
        let timeout = url.try_millis("timeout").map_err(|error| invalid(error.to_string()))?;
        let group = url.parameter("group").filter(|group| !group.is_empty());
        Ok(ConfigSettings {
            check: url.flag_or("check", true),
            timeout: timeout.unwrap_or(Duration::from_secs(30)),
            retry: parse_retry(url, RetryPolicy::default()).map_err(|error| invalid(error.to_string()))?,
            max_length: match url.protocol() {
                Some("nacos" | "orana") => 10 << 20,
                _ => 1 << 20,
            },
            group: group.unwrap_or(DEFAULT_GROUP).to_owned(),
        })
    }
}

/// The URL of the config center at the address of a registry. As in Dubbo, the group of the
/// registry becomes namespace and group of the center, unless the address names a namespace.
pub(super) fn from_registry(registry: &ServiceUrl) -> ServiceUrl {
    let mut url = registry.edit();
    // For an application registry, the product is a parameter.
    let product = match registry.protocol() {
        Some("service-discovery-registry" | "registry") => registry.parameter("registry"),
        _ => None,
    };
    if let Some(product) = product {
        url = url.protocol(product);
    }
    if let Some(group) = registry.parameter("group").filter(|group| !group.is_empty()) {
        // Orana has real namespaces. Its root node is what Dubbo calls the namespace of a ZooKeeper config center.
        let is_orana = product.or(registry.protocol()) == Some("orana");
        url = url.set_if_absent(if is_orana { "root" } else { "namespace" }, group);
    }
    url.remove("registry").build()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    #[test]
    fn parameters_have_the_names_of_dubbo() {
        let plain = ConfigSettings::from_url(&url("zookeeper://h:2181")).unwrap();
        assert_eq!(
            (plain.check, plain.timeout, plain.max_length, plain.group.as_str()),
            (true, Duration::from_secs(30), 1024 * 1024, "dubbo")
        );
        let text = "zookeeper://h:2181?check=false&timeout=100&retry.period=200&group=shop";
        let given = ConfigSettings::from_url(&url(text)).unwrap();
        assert_eq!(
            (given.check, given.timeout, given.retry.period, given.group.as_str()),
            (false, Duration::from_millis(100), Duration::from_millis(200), "shop")
        );
        let error = ConfigSettings::from_url(&url("zookeeper://h?timeout=soon")).unwrap_err();
        assert!(error.to_string().contains("timeout"), "{error}");
    }

    #[test]
    fn the_group_of_a_registry_becomes_namespace_and_group_of_its_center() {
        let center = from_registry(&url(
            "zookeeper://ann:secret@a:2181/chroot?backup=b:2181&group=shop&check=false",
        ));
        assert_eq!((center.protocol(), center.user()), (Some("zookeeper"), Some("ann")));
        assert_eq!(
            (center.parameter("namespace"), center.parameter("group")),
            (Some("shop"), Some("shop"))
        );
        assert_eq!(
            (center.parameter("backup"), center.path()),
            (Some("b:2181"), Some("chroot"))
        );
        for without in ["zookeeper://a:2181", "zookeeper://a:2181?group="] {
            assert_eq!(from_registry(&url(without)).parameter("namespace"), None, "{without}");
        }
        let named = from_registry(&url("nacos://a:8848?namespace=dev&group=shop"));
        assert_eq!(named.parameter("namespace"), Some("dev"));
        let application = from_registry(&url("service-discovery-registry://a:2181?registry=zookeeper"));
        assert_eq!(
            (application.protocol(), application.parameter("registry")),
            (Some("zookeeper"), None)
        );
    }
}
