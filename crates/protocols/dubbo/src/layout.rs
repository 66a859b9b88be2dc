//! The place of a registration in the tree: `/dubbo/INTERFACE/CATEGORY/URL`, as in Dubbo's ZooKeeper
//! registry, so that clients of both protocols see each other.

use std::sync::Arc;

use orana_core::registry::tree;
use orana_core::{ServiceUrl, percent};
use orana_state::NodeLifetime;

/// Root of all registrations.
pub(crate) use orana_core::registry::tree::DEFAULT_ROOT as ROOT;

/// Maximum length of a URL in bytes. A provider of an interface with 60 methods needs about 1,000.
pub(crate) const MAX_URL_BYTES: usize = 64 * 1024;

/// The node of a registered URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RegistrationNode {
    /// Path of the node.
    pub(crate) path: Arc<str>,
    /// Ephemeral if the node is removed with its connection.
    pub(crate) lifetime: NodeLifetime,
}

/// Why a URL cannot be registered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidRegistration {
    #[error("the url has no interface")]
    NoInterface,
    #[error("interface `*` is only valid in a subscription, not in a registration")]
    EveryInterface,
    #[error("invalid category `{0}`; use a name such as `providers`")]
    Category(String),
    #[error(
        "the url has {0} bytes, the limit is {MAX_URL_BYTES}; set `simplified=true` in the registry configuration to shorten it"
    )]
    TooLong(usize),
}

impl RegistrationNode {
    /// Returns the node for `url`.
    pub(crate) fn from_url(url: &ServiceUrl) -> Result<RegistrationNode, InvalidRegistration> {
        let interface = url.interface().filter(|interface| !interface.is_empty());
        let interface = match interface.ok_or(InvalidRegistration::NoInterface)? {
            "*" => return Err(InvalidRegistration::EveryInterface),
            interface => interface,
        };
        let category = url.category_name();
        if !is_directory_name(category) {
            return Err(InvalidRegistration::Category(category.to_owned()));
        }
        let text = url.full_text();
        if text.len() > MAX_URL_BYTES {
            return Err(InvalidRegistration::TooLong(text.len()));
        }
        Ok(RegistrationNode {
            path: format!("{}/{}", category_path(interface, category), percent::encode(&text)).into(),
            lifetime: if url.flag_or("dynamic", true) {
                NodeLifetime::Ephemeral
            } else {
                NodeLifetime::Persistent
            },
        })
    }
}

/// Path of the directory of one category.
pub(crate) fn category_path(interface: &str, category: &str) -> String {
    tree::category_path(ROOT, interface, category)
}

/// Whether a category is a valid node name without escaping.
pub(crate) fn is_directory_name(name: &str) -> bool {
    tree::is_node_name(name) && name.len() <= 256 && !name.contains('/') && !name.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(text: &str) -> Result<RegistrationNode, InvalidRegistration> {
        RegistrationNode::from_url(&ServiceUrl::parse(text).unwrap())
    }

    #[test]
    fn a_url_is_stored_below_its_interface_and_category() {
        let there = place("dubbo://127.0.0.1:20880/a.B$C?interface=a.B$C&side=provider").unwrap();
        assert_eq!(there.lifetime, NodeLifetime::Ephemeral);
        assert_eq!(
            &*there.path,
            "/dubbo/a.B%24C/providers/dubbo%3A%2F%2F127.0.0.1%3A20880%2Fa.B%24C%3Finterface%3Da.B%24C%26side%3Dprovider"
        );
        let rule = place("override://0.0.0.0/a.B?category=configurators&dynamic=false").unwrap();
        assert_eq!(rule.lifetime, NodeLifetime::Persistent);
        assert!(rule.path.starts_with("/dubbo/a.B/configurators/override"));
    }

    #[test]
    fn an_invalid_url_is_rejected_with_the_reason() {
        assert_eq!(place("dubbo://h:1").unwrap_err(), InvalidRegistration::NoInterface);
        assert_eq!(place("dubbo://h:1/*").unwrap_err(), InvalidRegistration::EveryInterface);
        assert_eq!(
            place("dubbo://h:1/a.B?category=a/b").unwrap_err(),
            InvalidRegistration::Category("a/b".into())
        );
        let long = format!("dubbo://h:1/a.B?methods={}", "x".repeat(MAX_URL_BYTES));
        assert!(matches!(place(&long), Err(InvalidRegistration::TooLong(_))));
    }
}
