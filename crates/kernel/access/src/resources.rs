//! The places in the tree that have rules of their own: Dubbo's shared directories, the configurations that are
//! open to guests, and the entries that a consumer makes in a service that it may only read.

use orana_core::registry::tree;
use orana_core::{Category, ServiceUrl};
use orana_state::path;
use orana_state::registration::PUBLIC_NAMESPACE;

const CONFIG_ROOT: &str = "/dubbo/config/";
/// Dubbo 2.7 keeps its mapping of interfaces to applications here.
const OLD_MAPPING_GROUP: &str = "mapping";
/// Every Dubbo application reads rules from these groups.
const DUBBO_GROUPS: [&str; 3] = ["dubbo", "DUBBO_SERVICEDISCOVERY_MIGRATION", OLD_MAPPING_GROUP];

/// Limits the directories that a client creates without the right to write there.
pub const MAX_DIRECTORY_BYTES: usize = 512;
/// Limits name and data of a consumer's entry. An interface with 60 methods needs about 1,500 bytes.
const MAX_CONSUMER_ENTRY_BYTES: usize = 32 << 10;

/// A node or registration that a client wants to make in a directory.
#[derive(Clone, Copy, Debug)]
pub struct DirectoryEntry<'a> {
    /// The namespace of the directory.
    pub namespace: &'a str,
    /// The path of the directory.
    pub directory: &'a str,
    /// The id of an instance, or an encoded URL.
    pub name: &'a str,
    /// The size of its data.
    pub data_bytes: usize,
    /// Whether it ends with a lease.
    pub is_ephemeral: bool,
}

impl DirectoryEntry<'_> {
    /// Whether it is what a Dubbo consumer says about itself: small, ephemeral, and neither provider nor rule.
    pub(crate) fn is_of_consumer(&self) -> bool {
        // Dubbo takes the category from the URL itself, whichever directory has it.
        let is_consumer = |url: ServiceUrl| {
            url.category() == Some(Category::Consumers) && url.protocol().is_some() && !url.has_rule_protocol()
        };
        self.is_ephemeral
            && self.name.len() + self.data_bytes <= MAX_CONSUMER_ENTRY_BYTES
            && is_consumer_directory(self.directory)
            && tree::category_of_directory(self.directory) == Some(Category::Consumers)
            && ServiceUrl::from_node_name(self.name).is_ok_and(is_consumer)
    }
}

/// The application in the URL of a provider. `None` for other nodes.
pub(crate) fn application_of_provider(directory: &str, name: &str) -> Option<String> {
    tree::category_of_directory(directory).filter(|category| *category == Category::Providers)?;
    let url = ServiceUrl::from_node_name(name)
        .ok()
        .filter(|url| !url.has_rule_protocol())?;
    url.parameter("application").map(str::to_owned)
}

/// The path by which scopes know an application whose interface has this directory.
pub fn application_path(directory: &str, application: &str) -> String {
    match directory.split('/').nth(1) {
        None | Some("dubbo") => format!("/services/{application}"),
        Some(root) => format!("/{root}/{application}"),
    }
}

/// Whether a consumer creates this directory if it is missing, before it follows a list.
pub(crate) fn is_consumer_directory(path: &str) -> bool {
    if path.len() > MAX_DIRECTORY_BYTES {
        return false;
    }
    match path.split('/').collect::<Vec<_>>()[..] {
        ["", "services", _] => true,
        ["", "services" | "zookeeper", ..] | ["", _, "config" | "mapping" | "metadata", ..] => false,
        ["", _, _] => true,
        ["", _, _, category] => Category::from_name(category).is_some(),
        _ => false,
    }
}

/// Whether every Dubbo application reads this place at its start, and fails or logs errors if it may not: the global
/// settings, and the names with which Dubbo checks its connection to Nacos.
pub(crate) fn is_read_at_start(path: &str) -> bool {
    const PROBE: &str = "Dubbo-Nacos-Test";
    const SETTINGS: [&str; 4] = [
        "dubbo.application.migration.step",
        "dubbo.application.migration.threshold",
        "dubbo.application.register-mode",
        "dubbo.application.service-discovery.migration",
    ];
    let Some(names) = path.strip_prefix(CONFIG_ROOT) else {
        return path::split(path).is_some_and(|(root, name)| name == PROBE && path::parent(root) == "/");
    };
    // Dubbo 2.7 asks ZooKeeper for single settings without a group.
    match names.split_once('/').unwrap_or(("dubbo", names)) {
        ("dubbo", key) if SETTINGS.contains(&key) => true,
        (PROBE, PROBE) => true,
        _ => names == "dubbo/dubbo.properties",
    }
}

/// Whether an ACL on this node would lock all Dubbo applications out, or a whole group of configurations.
pub fn is_top_directory(path: &str) -> bool {
    matches!(
        path,
        "/" | "/dubbo" | "/dubbo/config" | "/dubbo/mapping" | "/dubbo/metadata" | "/services"
    ) || is_config_group(path)
}

/// Whether the path is `/dubbo/config/GROUP`.
pub fn is_config_group(path: &str) -> bool {
    path.strip_prefix(CONFIG_ROOT).is_some_and(|group| !group.contains('/'))
}

/// Whether the node is a rule or a configuration, or lies below one.
pub fn is_config_node(path: &str) -> bool {
    let names = path.strip_prefix(CONFIG_ROOT).and_then(|rest| rest.split_once('/'));
    names.is_some_and(|(group, _)| group != OLD_MAPPING_GROUP)
}

/// Whether the node is `/dubbo` or `/services`, or lies below one of them.
pub fn is_in_default_roots(path: &str) -> bool {
    matches!(path.split('/').nth(1), Some("dubbo" | "services"))
}

/// Whether applications write this node so that other applications find them.
pub fn is_registry_node(path: &str) -> bool {
    let is_of_interface = [path, path::parent(path)]
        .into_iter()
        .any(|directory| tree::category_of_directory(directory).is_some());
    (is_in_default_roots(path) || is_of_interface) && !is_config_node(path)
}

/// Whether a [guest](crate::Caller::is_guest) may read and write at this place. Of the configurations, it gets
/// only what Dubbo applications need, and only in the namespace that the tree shows.
pub fn is_open_to_guests(namespace: &str, path: &str) -> bool {
    if namespace != PUBLIC_NAMESPACE {
        let roots = [CONFIG_ROOT, "/dubbo/mapping/", "/dubbo/metadata/"];
        return !roots.iter().any(|root| path.starts_with(root));
    }
    let Some(names) = path.strip_prefix(CONFIG_ROOT) else {
        return true;
    };
    let (group, key) = names.split_once('/').unwrap_or((names, ""));
    DUBBO_GROUPS.contains(&group) || key == "dubbo.properties"
}

/// Whether places that are closed to guests can lie below this node, although it is open itself.
pub(crate) fn is_above_configs(path: &str) -> bool {
    matches!(path, "" | "/" | "/dubbo" | "/dubbo/config") || path.ends_with("/dubbo.properties")
}

#[cfg(test)]
mod tests {
    use orana_core::percent;

    use super::*;

    #[test]
    fn guests_get_only_the_configs_of_dubbo() {
        for (namespace, path, is_open) in [
            ("public", "/dubbo/config/dubbo/shop.tag-router", true),
            (
                "public",
                "/dubbo/config/DUBBO_SERVICEDISCOVERY_MIGRATION/shop.migration",
                true,
            ),
            ("public", "/dubbo/config/shop/dubbo.properties", true),
            ("public", "/dubbo/config/mapping/a.B/shop", true),
            ("public", "/dubbo/mapping/a.B", true),
            ("public", "/dubbo/metadata/shop/1f", true),
            ("public", "/locks/a", true),
            ("public", "/dubbo/config/DEFAULT_GROUP", false),
            ("public", "/dubbo/config/DEFAULT_GROUP/shop.yaml", false),
            ("public", "/dubbo/config/shop/dubbo.properties/x", false),
            ("dev", "/dubbo/config/dubbo/dubbo.properties", false),
            ("dev", "/dubbo/mapping/a.B", false),
            ("dev", "/services/shop", true),
        ] {
            assert_eq!(is_open_to_guests(namespace, path), is_open, "{namespace} {path}");
        }
    }

    #[test]
    fn all_accounts_read_what_dubbo_needs_to_start() {
        for (path, expected) in [
            ("/dubbo/config/dubbo/dubbo.properties", true),
            ("/dubbo/config/dubbo/dubbo.application.migration.step", true),
            ("/dubbo/config/dubbo/dubbo.application.migration.threshold", true),
            ("/dubbo/config/dubbo/dubbo.application.register-mode", true),
            ("/dubbo/config/dubbo/dubbo.application.tag-router", false),
            ("/dubbo/config/dubbo.application.service-discovery.migration", true),
            ("/dubbo/config/Dubbo-Nacos-Test/Dubbo-Nacos-Test", true),
            ("/services/Dubbo-Nacos-Test", true),
            ("/dubbo/config/bank/dubbo.properties", false),
            ("/dubbo/config/G/Dubbo-Nacos-Test", false),
            ("/locks/bank/Dubbo-Nacos-Test", false),
        ] {
            assert_eq!(is_read_at_start(path), expected, "{path}");
        }
    }

    #[test]
    fn the_entry_of_a_consumer_is_small_and_ephemeral_and_no_rule() {
        let directory = "/dubbo/a.B/consumers";
        let long_directory = format!("/dubbo/{}/consumers", "a".repeat(600));
        let url = "consumer://h/a.B?category=consumers";
        for (directory, url, data_bytes, is_ephemeral, expected) in [
            (directory, url, 9, true, true),
            (directory, "tri://h/a.B?category=consumers", 9, true, true),
            (directory, url, 9, false, false),
            (directory, url, 1 << 20, true, false),
            (directory, "override://h/a.B?category=consumers", 9, true, false),
            (directory, "dubbo://h:1/a.B", 9, true, false),
            ("/dubbo/a.B/providers", url, 9, true, false),
            ("/dubbo/config/consumers", url, 9, true, false),
            (&long_directory, url, 9, true, false),
        ] {
            let entry = DirectoryEntry {
                namespace: "public",
                directory,
                name: &percent::encode(url),
                data_bytes,
                is_ephemeral,
            };
            assert_eq!(entry.is_of_consumer(), expected, "{entry:?}");
        }
    }

    #[test]
    fn the_registry_has_the_nodes_for_discovery_but_no_configs_or_locks() {
        for (case, path, expected) in [
            ("a provider", "/dubbo/a.B/providers/url", true),
            ("an instance", "/services/shop/h:1", true),
            ("a mapping", "/dubbo/mapping/a.B", true),
            ("a mapping of Dubbo 2.7", "/dubbo/config/mapping/a.B/shop", true),
            ("the providers in another root", "/pay/a.B/providers", true),
            ("a provider in another root", "/pay/a.B/providers/url", true),
            ("a rule", "/dubbo/config/dubbo/shop.tag-router", false),
            ("a config named like a category", "/dubbo/config/G/providers", false),
            ("a lock", "/locks/shop/lock-1", false),
            ("a root with a similar name", "/dubbo-admin/shop", false),
        ] {
            assert_eq!(is_registry_node(path), expected, "{case}");
        }
    }

    #[test]
    fn shared_directories_and_configs_are_protected_from_the_acls_of_guests() {
        for (path, is_shared, is_config) in [
            ("/", true, false),
            ("/dubbo", true, false),
            ("/services", true, false),
            ("/dubbo/config", true, false),
            ("/dubbo/config/SHOP", true, false),
            ("/dubbo/mapping", true, false),
            ("/dubbo/metadata", true, false),
            ("/dubbo/config/dubbo/shop.tag-router", false, true),
            ("/dubbo/config/shop/dubbo.properties", false, true),
            ("/services/shop", false, false),
            ("/locks", false, false),
        ] {
            assert_eq!(is_top_directory(path), is_shared, "{path}");
            assert_eq!(is_config_node(path), is_config, "{path}");
        }
    }

    #[test]
    fn only_a_provider_needs_write_access_to_its_application_name() {
        for (category, url, expected) in [
            ("providers", "dubbo://h:1/a.B?application=shop", Some("shop")),
            ("providers", "dubbo://h:1/a.B", None),
            ("consumers", "consumer://h/a.B?application=shop", None),
            ("configurators", "override://h/a.B?application=shop", None),
        ] {
            let application = application_of_provider(&format!("/dubbo/a.B/{category}"), &percent::encode(url));
            assert_eq!(application.as_deref(), expected, "{url}");
        }
    }
}
