//! The identity of a service of Nacos clients, and its place among the services of all clients. The mapping
//! is reversible; `docs/protocols/mapping.md` describes it.
//!
//! ```text
//!  shop                      /services/shop              shop of the group G              /G/shop
//!  providers:a.B:1.0:g       /dubbo/a.B/providers        providers:a.B:1.0:g of G         /G/a.B/providers
//! ```
//!
//! Names without such a place are kept in a namespace of their own, which only Nacos clients see.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use orana_core::registry::tree;
use orana_core::{Category, ServiceUrl, percent};
use orana_state::path;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_wire::nacos::ServiceName;

use super::NamingError;
use crate::instances::{SERVICES_ROOT, ServicePath};

/// The group of services without a group.
pub(super) const DEFAULT_GROUP: &str = "DEFAULT_GROUP";
/// Between the group and the name.
const SEPARATOR: &str = "@@";
/// Appended to a namespace: its services that only Nacos clients see. No namespace of a client contains an
/// `@`.
const HIDDEN: &str = "@nacos";
/// Top-level directories that belong to the default group, or to ZooKeeper.
const RESERVED_GROUPS: [&str; 3] = ["dubbo", "services", "zookeeper"];
/// Directories of a group that contain no instances.
const RESERVED_NAMES: [&str; 3] = ["config", "mapping", "metadata"];

/// Which service. Valid names only.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ServiceId {
    pub(crate) namespace: Arc<str>,
    pub(crate) group: Arc<str>,
    /// Without the group.
    pub(crate) name: Arc<str>,
    path: ServicePath,
    provider: Option<ProviderFilter>,
}

/// The providers of one version and group. All versions and groups of an interface share a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ProviderFilter {
    pub(super) interface: Box<str>,
    pub(super) version: Box<str>,
    pub(super) group: Box<str>,
}

impl ServiceId {
    /// Checks the patterns of the client of the current request.
    pub(crate) fn permitted(self) -> Result<ServiceId, NamingError> {
        // Dubbo's consumers have no place in the tree, but they belong to their interface.
        let of_interface = |caller: &orana_access::Caller| {
            let interface = self
                .name
                .strip_prefix("consumers:")
                .and_then(|rest| rest.split(':').next());
            interface.is_some_and(|interface| {
                caller.sees(
                    &self.namespace,
                    &format!("/{}/{}", self.group, percent::encode(interface)),
                )
            })
        };
        orana_access::Caller::check_current(|caller| {
            if of_interface(caller) {
                Ok(())
            } else {
                self.path.check_access()
            }
        })?;
        Ok(self)
    }

    /// An empty namespace is `public`, an empty group [`DEFAULT_GROUP`]. `GROUP@@NAME` in `name` names the
    /// group.
    pub(crate) fn new(namespace: &str, group: &str, name: &str) -> Result<ServiceId, NamingError> {
        let namespace = check_namespace(namespace)?;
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
        let place = match ProviderFilter::parse(name) {
            Some(provider) => provider_directory(group, &provider.interface).map(|path| (path, Some(provider))),
            None => application_directory(group, name).map(|path| (path, None)),
        };
        let namespace = Arc::<str>::from(namespace);
        let (path, provider) = match place.filter(|(directory, _)| path::is_valid(directory)) {
            Some((directory, provider)) => {
                let path = ServicePath {
                    namespace: namespace.clone(),
                    directory: directory.into(),
                };
                (path, provider)
            }
            None => {
                let path = ServicePath {
                    namespace: format!("{namespace}{HIDDEN}").into(),
                    directory: format!("/{}/{}", node_name(group), node_name(name)).into(),
                };
                (path, None)
            }
        };
        Ok(ServiceId {
            namespace,
            group: group.into(),
            name: name.into(),
            path,
            provider,
        })
    }

    /// The service that has its instances in this directory, if there is one. For the providers of an
    /// interface, `provider` selects the version and group.
    pub(super) fn of_directory(place: &ServicePath, provider: Option<(&str, &str)>) -> Option<ServiceId> {
        let (parent, last) = place.directory.strip_prefix('/')?.rsplit_once('/')?;
        let (namespace, group, name) = match (place.namespace.strip_suffix(HIDDEN), provider) {
            (Some(namespace), _) => {
                let [group, name] = [parent, last].map(|name| percent::decode(name).ok());
                (namespace, group?, name?)
            }
            (None, Some((version, group))) => {
                let (root, interface) = parent.split_once('/')?;
                let interface = tree::interface_of_node(interface)?;
                let name = ServiceName::new(Category::Providers, &interface, Some(version), Some(group));
                let root = match root == tree::DEFAULT_ROOT.trim_start_matches('/') {
                    true => DEFAULT_GROUP,
                    false => root,
                };
                (&*place.namespace, root.into(), name.to_string().into())
            }
            (None, None) if parent == SERVICES_ROOT.trim_start_matches('/') => {
                (&*place.namespace, DEFAULT_GROUP.into(), last.into())
            }
            (None, None) => (&*place.namespace, parent.into(), last.into()),
        };
        let service = ServiceId::new(namespace, &group, &name).ok()?;
        (service.path == *place && *service.group == *group && *service.name == *name).then_some(service)
    }

    /// The service of a registration in this directory.
    pub(super) fn of_registration(place: &ServicePath, id: &str) -> Option<ServiceId> {
        if !is_provider_directory(place) {
            return ServiceId::of_directory(place, None);
        }
        let url = ServiceUrl::from_node_name(id).ok()?;
        let [version, group] = ["version", "group"].map(|key| url.parameter(key).unwrap_or_default());
        ServiceId::of_directory(place, Some((version, group)))
    }

    /// Where its instances are.
    pub(crate) fn path(&self) -> &ServicePath {
        &self.path
    }

    /// `GROUP@@NAME`.
    pub(crate) fn grouped_name(&self) -> String {
        [&self.group, SEPARATOR, &self.name].concat()
    }

    /// Set if the instances are the providers of a Dubbo interface.
    pub(super) fn provider(&self) -> Option<&ProviderFilter> {
        self.provider.as_ref()
    }
}

impl fmt::Display for ServiceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{SEPARATOR}{}", self.group, self.name)
    }
}

impl ProviderFilter {
    fn parse(name: &str) -> Option<ProviderFilter> {
        name.strip_prefix(Category::Providers.name())?;
        let parsed = ServiceName::parse(name).filter(|parsed| parsed.category == Category::Providers)?;
        (parsed.to_string() == name).then_some(ProviderFilter {
            interface: parsed.interface,
            version: parsed.version,
            group: parsed.group,
        })
    }
}

/// Whether a directory contains the providers of a Dubbo interface.
pub(super) fn is_provider_directory(path: &ServicePath) -> bool {
    !path.namespace.ends_with(HIDDEN) && tree::category_of_directory(&path.directory) == Some(Category::Providers)
}

/// The places of a namespace: the one that other clients see as well, and the one for the remaining names.
pub(super) fn places(namespace: &str) -> [Arc<str>; 2] {
    [namespace.into(), format!("{namespace}{HIDDEN}").into()]
}

/// Checks the id of a namespace. An empty one is `public`.
pub(crate) fn check_namespace(namespace: &str) -> Result<&str, NamingError> {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    match namespace.trim() {
        "" => Ok(PUBLIC_NAMESPACE),
        namespace if namespace.len() <= 128 && namespace.chars().all(is_legal) => Ok(namespace),
        _ => {
            let reason = "illegal characters should not appear in the param.";
            Err(NamingError::illegal("namespaceId/tenant", reason))
        }
    }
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

/// The directory of a group. `None` if it has another meaning.
fn group_root(group: &str, default: &'static str) -> Option<Cow<'static, str>> {
    match group {
        DEFAULT_GROUP => Some(default.into()),
        group if RESERVED_GROUPS.contains(&group) => None,
        group => Some(format!("/{group}").into()),
    }
}

/// Splits at the first [`SEPARATOR`]. A search for a text would take longer to prepare than to run.
fn split_group(name: &str) -> Option<(&str, &str)> {
    let at = name
        .as_bytes()
        .windows(SEPARATOR.len())
        .position(|pair| pair == SEPARATOR.as_bytes())?;
    Some((name.get(..at)?, name.get(at + SEPARATOR.len()..)?))
}

fn provider_directory(group: &str, interface: &str) -> Option<String> {
    let root = group_root(group, tree::DEFAULT_ROOT)?;
    Some(tree::category_path(&root, interface, Category::Providers.name()))
}

fn application_directory(group: &str, name: &str) -> Option<String> {
    let root = group_root(group, SERVICES_ROOT)?;
    let is_reserved = group != DEFAULT_GROUP && RESERVED_NAMES.contains(&name);
    (!name.contains('/') && !is_reserved).then(|| [&root, "/", name].concat())
}

/// Escapes a name so that every one is a valid node.
fn node_name(name: &str) -> Cow<'_, str> {
    match name {
        "." => "%2E".into(),
        ".." => "%2E%2E".into(),
        name => percent::encode(name),
    }
}

/// The characters that Nacos does not accept in names.
fn is_ideograph(letter: char) -> bool {
    ('\u{4e00}'..='\u{9fa5}').contains(&letter)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn id(group: &str, name: &str) -> ServiceId {
        ServiceId::new("", group, name).expect("a valid name")
    }

    fn place(group: &str, name: &str) -> String {
        let ServicePath { namespace, directory } = id(group, name).path;
        match &*namespace {
            "public" => directory.to_string(),
            namespace => format!("{namespace} {directory}"),
        }
    }

    #[test]
    fn a_service_has_the_place_where_other_clients_look_for_it() {
        assert_eq!(place("", "shop"), "/services/shop");
        assert_eq!(place("west", "shop"), "/west/shop");
        assert_eq!(place("", "west@@shop"), "/west/shop");
        assert_eq!(place("", "providers:a.B::"), "/dubbo/a.B/providers");
        assert_eq!(place("", "providers:a.B___C:1.0:g"), "/dubbo/a.B%24C/providers");
        assert_eq!(place("west", "providers:a.B:1.0:g"), "/west/a.B/providers");
        assert_eq!(place("", "providers"), "/services/providers");
    }

    #[test]
    fn names_that_mean_something_else_in_the_tree_are_hidden() {
        assert_eq!(place("dubbo", "shop"), "public@nacos /dubbo/shop");
        assert_eq!(place("west", "config"), "public@nacos /west/config");
        assert_eq!(place("", "a/b"), "public@nacos /DEFAULT_GROUP/a%2Fb");
        assert_eq!(place("", ".."), "public@nacos /DEFAULT_GROUP/%2E%2E");
    }

    #[test]
    fn illegal_names_are_refused() {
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
            assert!(ServiceId::new("", "", name).is_err(), "{name:?}");
        }
        for (namespace, group) in [("a/b", "g"), ("@nacos", "g"), ("", "g h"), ("", "g@"), ("", "\u{5546}")] {
            assert!(ServiceId::new(namespace, group, "a").is_err(), "{namespace} {group}");
        }
    }

    #[test]
    fn providers_of_one_interface_share_a_directory() {
        let service = id("", "providers:a.B:1.0:g");
        let again = ServiceId::of_directory(service.path(), Some(("1.0", "g")));
        assert_eq!(again, Some(service.clone()));
        let other = ServiceId::of_directory(service.path(), Some(("", "")));
        assert_eq!(other, Some(id("", "providers:a.B::")));
    }

    proptest! {
        #[test]
        fn the_mapping_is_reversible(
            namespace in "|public|[a-z0-9_-]{1,8}",
            group in "|DEFAULT_GROUP|dubbo|services|config|[a-zA-Z0-9_.:-]{1,8}",
            name in "config|providers|providers:[a-zA-Z_$.x0-9/%]{1,9}:[a-z0-9._]{0,4}:[a-z_$]{0,4}|[!-~é]{1,12}|[.]{1,3}",
        ) {
            let Ok(service) = ServiceId::new(&namespace, &group, &name) else { return Ok(()) };
            let provider = service.provider().map(|provider| (&*provider.version, &*provider.group));
            let again = ServiceId::of_directory(service.path(), provider);
            prop_assert_eq!(again, Some(service));
        }
    }
}
