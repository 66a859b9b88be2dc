//! Maps URLs to nodes: `ROOT/INTERFACE/CATEGORY/URL`. Interface and URL are escaped as in Dubbo. Group
//! and version are only in the URL, not in the path.

use std::sync::Arc;

use orana_core::registry::tree;
use orana_core::{Category, ServiceUrl};

use super::settings::ZooKeeperSettings;
use crate::backend::service_location;
use crate::error::{RegistryError, RegistryErrorKind};

/// A node whose children are watched.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum WatchedPath {
    /// The parent of all interfaces. It can have other children too.
    Root,
    /// A category of an interface. Its children are URLs.
    Category(Arc<str>, Category),
}

impl ZooKeeperSettings {
    /// The path of a watched node.
    pub(super) fn path(&self, watched_path: &WatchedPath) -> String {
        match watched_path {
            WatchedPath::Root if self.root.is_empty() => "/".to_owned(),
            WatchedPath::Root => self.root.to_string(),
            WatchedPath::Category(interface, category) => tree::category_path(&self.root, interface, category.name()),
        }
    }

    /// Checks whether an interface name is valid as a node name.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the reason.
    pub(super) fn check_interface_name(&self, interface: &str) -> Result<(), RegistryError> {
        check_interface(interface)
            .map_err(|what| RegistryError::new(RegistryErrorKind::Invalid, Arc::clone(&self.address), what))
    }

    /// The parent path and the node name of a URL.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the URL has no interface or an unknown category.
    pub(super) fn node(&self, url: &ServiceUrl) -> Result<(String, String), RegistryError> {
        let (interface, category) = service_location(url, &self.address)?;
        self.check_interface_name(interface)?;
        let directory = self.path(&WatchedPath::Category(interface.into(), category));
        Ok((directory, url.to_node_name()))
    }
}

/// Checks whether an interface name is valid as a node name. The error is the reason.
pub(super) fn check_interface(interface: &str) -> Result<(), String> {
    match interface {
        "" => Err("the url has no interface".into()),
        name if !tree::is_node_name(name) => Err(format!("invalid interface name `{name}`")),
        _ => Ok(()),
    }
}

/// The interface name of a child of the root.
pub(super) fn interface_of(name: &str) -> Option<Arc<str>> {
    tree::interface_of_node(name).map(Arc::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> ZooKeeperSettings {
        ZooKeeperSettings::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    #[test]
    fn the_node_of_a_url_is_its_escaped_text_below_interface_and_category() {
        let (directory, name) = settings("zookeeper://z")
            .node(&url(
                "dubbo://10.0.0.1:20880/com.a.B$C?version=1.0&application=shop a&interface=com.a.B$C",
            ))
            .unwrap();
        assert_eq!(directory, "/dubbo/com.a.B%24C/providers");
        assert_eq!(
            name,
            "dubbo%3A%2F%2F10.0.0.1%3A20880%2Fcom.a.B%24C%3Fapplication%3Dshop+a%26interface%3Dcom.a.B%24C%26version%3D1.0"
        );
    }

    #[test]
    fn the_interface_parameter_has_priority_over_the_path_of_the_url() {
        let text = "dubbo://h:1/greeting?interface=com.a.B&category=configurators";
        let (directory, _) = settings("zookeeper://z?group=/").node(&url(text)).unwrap();
        assert_eq!(directory, "/com.a.B/configurators");
    }

    #[test]
    fn a_url_without_a_valid_interface_and_category_is_an_error() {
        for text in ["dubbo://h:1", "dubbo://h:1/..", "dubbo://h:1/i?category=mine"] {
            let error = settings("zookeeper://z").node(&url(text)).unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{text}");
        }
    }
}
