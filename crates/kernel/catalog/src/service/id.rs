//! The identity of a service, and its place among the services of all clients. The mapping is reversible;
//! `docs/reference/mapping.md` describes it.
//!
//! ```text
//!  shop                      /services/shop              shop of the group G              /G/shop
//!  providers:a.B:1.0:g       /dubbo/a.B/providers        providers:a.B:1.0:g of G         /G/a.B/providers
//!  consumers:a.B:1.0:g       /dubbo/a.B/consumers
//! ```
//!
//! Names without such a place are kept apart, where only Nacos clients and operators see them.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use orana_core::audit::{AuditedInstance, AuditedService};
use orana_core::registry::tree;
use orana_core::{Category, NamespaceId, ServiceKey, percent};
use orana_state::setting::InstanceKey;
use orana_state::{Address, ServiceDirectory, path};
use orana_wire::nacos::ServiceName;

/// The group of services and configurations without a group.
pub const DEFAULT_GROUP: &str = "DEFAULT_GROUP";
/// The directory of the applications in the default group.
const SERVICES_ROOT: &str = "/services";
/// Top-level directories that belong to the default group, or to ZooKeeper.
const RESERVED_GROUPS: [&str; 3] = ["dubbo", "services", "zookeeper"];
/// Directories of a group that contain no instances.
const RESERVED_NAMES: [&str; 3] = ["config", "mapping", "metadata"];

/// Identifies a service in the words of its clients. It displays as `NAME`, or as `NAME@GROUP@NAMESPACE` unless
/// both are the default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceId {
    /// `public` by default.
    pub namespace: NamespaceId,
    /// The group in the registry; [`DEFAULT_GROUP`] by default.
    pub group: Arc<str>,
    /// The name of an application, or `providers:INTERFACE:VERSION:GROUP`.
    pub name: Arc<str>,
    directory: ServiceDirectory,
    key: Option<ServiceKey>,
}

/// The directory of an application that the clients of all protocols see.
pub fn application_directory(name: &str) -> ServiceDirectory {
    ServiceDirectory::public(&[SERVICES_ROOT, "/", name].concat())
}

impl ServiceId {
    /// The service with these names. The protocol adapter has checked them by the rules of its protocol.
    pub fn new(namespace: &NamespaceId, group: &str, name: &str) -> ServiceId {
        let (path, key) = match parse_interface(name) {
            Some((category, key)) => (interface_path(group, key.interface(), category), Some(key)),
            None => (application_path(group, name), None),
        };
        let (directory, key) = match path.filter(|path| path::is_valid(path)) {
            Some(path) => {
                let directory = ServiceDirectory {
                    namespace: namespace.clone(),
                    path: path.into(),
                };
                (directory, key)
            }
            None => {
                let path = format!("/{}/{}", node_name(group), node_name(name));
                (ServiceDirectory::new(&namespace.apart(), &path), None)
            }
        };
        ServiceId {
            namespace: namespace.clone(),
            group: group.into(),
            name: name.into(),
            directory,
            key,
        }
    }

    /// The service that has its instances in `directory`. In that of an interface, `key` selects version and
    /// group.
    pub fn of_directory(directory: &ServiceDirectory, key: Option<&ServiceKey>) -> ServiceId {
        let (parent, last) = path::split(&directory.path).unwrap_or_default();
        let decode = |name| percent::decode(name).unwrap_or(Cow::Borrowed(name));
        let group_of = |root: &'_ str, default: &str| -> Cow<'_, str> {
            let group = if root == default {
                DEFAULT_GROUP
            } else {
                root.trim_start_matches('/')
            };
            group.to_owned().into()
        };
        let (group, name) = if directory.namespace.is_apart() {
            (decode(parent.trim_start_matches('/')), decode(last))
        } else if let Some((category, key)) = tree::category_of_directory(&directory.path).zip(key) {
            let name = ServiceName::new(category, key.interface(), key.version(), key.group());
            (
                group_of(path::parent(parent), tree::DEFAULT_ROOT),
                name.to_string().into(),
            )
        } else {
            (group_of(parent, SERVICES_ROOT), last.into())
        };
        ServiceId {
            namespace: directory.namespace.owner(),
            group: group.into(),
            name: name.into(),
            directory: directory.clone(),
            key: key.cloned(),
        }
    }

    /// Whether its names lead to its directory. ZooKeeper clients can use other directories, too.
    pub fn is_reachable_by_name(&self) -> bool {
        ServiceId::new(&self.namespace, &self.group, &self.name) == *self
    }

    /// Where its instances are.
    pub fn directory(&self) -> &ServiceDirectory {
        &self.directory
    }

    /// Interface, version and group; `None` for an application.
    pub fn key(&self) -> Option<&ServiceKey> {
        self.key.as_ref()
    }

    /// The Dubbo interface, or else the name.
    pub fn interface(&self) -> &str {
        self.key.as_ref().map_or(&self.name, ServiceKey::interface)
    }

    /// Orders services as [`View::services`](crate::View::services) does.
    pub fn sort_key(&self) -> (&str, &str, &str, &ServiceId) {
        (self.interface(), &self.group, &self.namespace, self)
    }

    /// Identifies its instance at `address`.
    pub fn instance_key(&self, address: &Address<'_>) -> InstanceKey {
        match &self.key {
            Some(key) => InstanceKey::of_provider(
                address,
                key.version().unwrap_or_default(),
                key.group().unwrap_or_default(),
            ),
            None => InstanceKey::of_address(address),
        }
    }

    /// The name of an application, or `INTERFACE:VERSION:GROUP`, with which the keys of Dubbo's rules begin.
    pub fn short_name(&self) -> Cow<'_, str> {
        match &self.key {
            Some(key) => {
                let parts = [Some(key.interface()), key.version(), key.group()];
                parts.map(Option::unwrap_or_default).join(":").into()
            }
            None => Cow::Borrowed(&self.name),
        }
    }

    /// Identifies this service in an audit event.
    pub fn audited(&self) -> AuditedService {
        AuditedService {
            id: self.to_string(),
            name: self.short_name().into_owned(),
            namespace: self.namespace.clone(),
        }
    }

    /// Identifies the instance of this service at `address` in an audit event.
    pub fn audited_instance(&self, address: &impl fmt::Display) -> AuditedInstance {
        AuditedInstance {
            service: self.audited(),
            address: address.to_string(),
        }
    }

    /// `GROUP@@NAME`.
    pub fn grouped_name(&self) -> String {
        [&self.group, "@@", &self.name].concat()
    }
}

impl fmt::Display for ServiceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.short_name();
        f.write_str(&name)?;
        // A client could otherwise register a name that reads like the ID of a service in another namespace.
        let looks_qualified = name.matches('@').nth(1).is_some();
        if *self.group == *DEFAULT_GROUP && self.namespace.is_public() && !looks_qualified {
            return Ok(());
        }
        write!(f, "@{}@{}", self.group, self.namespace)
    }
}

/// The name under which Dubbo registers the providers or the consumers of an interface in Nacos.
fn parse_interface(name: &str) -> Option<(Category, ServiceKey)> {
    if !name.starts_with("providers:") && !name.starts_with("consumers:") {
        return None;
    }
    let parsed = ServiceName::parse(name).filter(|parsed| parsed.to_string() == name)?;
    let key = ServiceKey::new(&parsed.interface, Some(&parsed.group), Some(&parsed.version));
    Some((parsed.category, key))
}

/// The directory of a group. `None` if it has another meaning.
fn group_root(group: &str, default: &'static str) -> Option<Cow<'static, str>> {
    match group {
        DEFAULT_GROUP => Some(default.into()),
        group if RESERVED_GROUPS.contains(&group) || group.contains('/') => None,
        group => Some(format!("/{group}").into()),
    }
}

fn interface_path(group: &str, interface: &str, category: Category) -> Option<String> {
    let root = group_root(group, tree::DEFAULT_ROOT)?;
    Some(tree::category_path(&root, interface, category.name()))
}

fn application_path(group: &str, name: &str) -> Option<String> {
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_service_has_the_place_where_other_clients_look_for_it() {
        for (group, name, place, shown) in [
            (DEFAULT_GROUP, "shop", "public/services/shop", "shop"),
            ("west", "shop", "public/west/shop", "shop@west@public"),
            (DEFAULT_GROUP, "providers:a.B::", "public/dubbo/a.B/providers", "a.B::"),
            (DEFAULT_GROUP, "consumers:a.B::", "public/dubbo/a.B/consumers", "a.B::"),
            (
                DEFAULT_GROUP,
                "providers:a.B___C:1.0:g",
                "public/dubbo/a.B%24C/providers",
                "a.B$C:1.0:g",
            ),
            (
                "west",
                "providers:a.B:1.0:g",
                "public/west/a.B/providers",
                "a.B:1.0:g@west@public",
            ),
            (DEFAULT_GROUP, "providers", "public/services/providers", "providers"),
            ("dubbo", "shop", "public@nacos/dubbo/shop", "shop@dubbo@public"),
            ("west", "config", "public@nacos/west/config", "config@west@public"),
            (DEFAULT_GROUP, "a/b", "public@nacos/DEFAULT_GROUP/a%2Fb", "a/b"),
            (DEFAULT_GROUP, "..", "public@nacos/DEFAULT_GROUP/%2E%2E", ".."),
        ] {
            let service = ServiceId::new(&NamespaceId::public(), group, name);
            assert_eq!(
                [&*service.directory.namespace, &*service.directory.path].concat(),
                place
            );
            assert_eq!(service.to_string(), shown);
        }
    }

    proptest! {
        #[test]
        fn the_mapping_is_reversible(
            namespace in "public|[a-z0-9_-]{1,8}",
            group in "DEFAULT_GROUP|dubbo|services|config|[a-zA-Z0-9_.:-]{1,8}",
            name in "config|providers|(providers|consumers):[a-zA-Z_$.x0-9/%]{1,9}:[a-z0-9._]{0,4}:[a-z_$]{0,4}|[!-~é]{1,12}|[.]{1,3}",
        ) {
            let service = ServiceId::new(&NamespaceId::parse(&namespace).unwrap(), &group, &name);
            prop_assert_eq!(ServiceId::of_directory(service.directory(), service.key()), service);
        }
    }

    #[test]
    fn a_name_cannot_imitate_the_id_of_another_namespace() {
        let genuine = ServiceId::new(&NamespaceId::from_stored("prod"), DEFAULT_GROUP, "pay").to_string();
        assert_ne!(
            ServiceId::new(&NamespaceId::public(), DEFAULT_GROUP, &genuine).to_string(),
            genuine
        );
    }
}
