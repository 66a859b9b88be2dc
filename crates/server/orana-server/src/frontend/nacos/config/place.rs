//! Where a configuration is stored. Those of the namespace `public` are nodes of the tree, so that ZooKeeper
//! clients read and write the same documents. The first matching line wins:
//!
//! | configuration | node |
//! |---|---|
//! | group `mapping` | `/dubbo/mapping/KEY` |
//! | metadata document: `app` is the key, `revision` the group | `/dubbo/metadata/KEY/GROUP` |
//! | group `dubbo`, key `INTERFACE:VERSION:GROUP:SIDE:APP` | the service definition in `/dubbo/metadata` |
//! | any other | `/dubbo/config/GROUP/KEY` |
//!
//! Dubbo writes `$` as `___` in Nacos, and so does this mapping. What cannot be a node, and all other
//! namespaces, are records of the system part.

use std::sync::Arc;

use orana_access::Caller;
use orana_state::path;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_wire::nacos::config::NacosConfigKey;
use serde::Deserialize;

use super::error::ConfigError;

pub(super) const CONFIG_ROOT: &str = "/dubbo/config";
pub(super) const MAPPING_ROOT: &str = "/dubbo/mapping";
pub(super) const METADATA_ROOT: &str = "/dubbo/metadata";

/// The group of the mapping from interfaces to applications.
pub(super) const MAPPING_GROUP: &str = "mapping";
/// The group in which Dubbo stores definitions of services.
const DEFINITION_GROUP: &str = "dubbo";

/// Nacos' limits.
const MAX_DATA_ID_BYTES: usize = 256;
const MAX_GROUP_BYTES: usize = 128;
const MAX_TENANT_BYTES: usize = 128;

/// Identifies a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ConfigId {
    /// [`PUBLIC_NAMESPACE`] for an empty tenant.
    pub(crate) namespace: Arc<str>,
    pub(crate) group: Arc<str>,
    pub(crate) data_id: Arc<str>,
}

/// The nodes in which a configuration can be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ConfigNodes {
    /// Always here.
    Fixed(String),
    /// In `document` if it is a metadata document, else in `other`.
    ByContent { document: String, other: String },
    /// In no node, but in a record.
    None,
}

impl ConfigId {
    /// Checks the parts with the rules of Nacos.
    pub(crate) fn new(tenant: &str, group: &str, data_id: &str) -> Result<ConfigId, ConfigError> {
        let is_name = |letter: char| letter.is_ascii_alphanumeric() || "_-.:".contains(letter);
        let check = |name: &str, value: &str, limit: usize| match value {
            "" => Err(ConfigError::Invalid(format!("Required parameter '{name}' is missing"))),
            _ if value.len() > limit => Err(ConfigError::Invalid(format!(
                "Param '{name}' is illegal, the param length should not exceed {limit}."
            ))),
            _ if !value.chars().all(is_name) => Err(ConfigError::Invalid(format!(
                "Param '{name}' is illegal, illegal characters should not appear in the param."
            ))),
            _ => Ok(()),
        };
        check("dataId", data_id, MAX_DATA_ID_BYTES)?;
        check("group", group, MAX_GROUP_BYTES)?;
        let namespace = namespace(tenant);
        check("tenant", namespace, MAX_TENANT_BYTES)?;
        Ok(ConfigId {
            namespace: namespace.into(),
            group: group.into(),
            data_id: data_id.into(),
        })
    }

    pub(crate) fn from_key(key: &NacosConfigKey) -> Result<ConfigId, ConfigError> {
        ConfigId::new(&key.tenant, key.group.trim(), key.data_id.trim())?.readable()
    }

    /// The path that the patterns of accounts use, in every namespace.
    pub(crate) fn access_path(&self) -> String {
        let (group, key) = (to_node_name(&self.group), to_node_name(&self.data_id));
        match *self.group == *MAPPING_GROUP {
            true => format!("{MAPPING_ROOT}/{key}"),
            false => definition_path(&group, &key).unwrap_or_else(|| format!("{CONFIG_ROOT}/{group}/{key}")),
        }
    }

    /// Checks that the client of the current request may read the configuration.
    pub(super) fn readable(self) -> Result<ConfigId, ConfigError> {
        Caller::check_current(|caller| caller.check_reading(&self.namespace, &self.access_path()))?;
        Ok(self)
    }

    pub(super) fn check_writable(&self) -> Result<(), ConfigError> {
        Ok(Caller::check_current(|caller| {
            caller.check_path(&self.namespace, &self.access_path())
        })?)
    }

    pub(super) fn nodes(&self) -> ConfigNodes {
        if *self.namespace != *PUBLIC_NAMESPACE {
            return ConfigNodes::None;
        }
        let (group, key) = (to_node_name(&self.group), to_node_name(&self.data_id));
        let nodes = if *self.group == *MAPPING_GROUP {
            ConfigNodes::Fixed(format!("{MAPPING_ROOT}/{key}"))
        } else if let Some(path) = definition_path(&group, &key) {
            ConfigNodes::Fixed(path)
        } else {
            ConfigNodes::ByContent {
                document: format!("{METADATA_ROOT}/{key}/{group}"),
                other: format!("{CONFIG_ROOT}/{group}/{key}"),
            }
        };
        match &nodes {
            ConfigNodes::Fixed(path) | ConfigNodes::ByContent { other: path, .. } if !path::is_valid(path) => {
                ConfigNodes::None
            }
            _ => nodes,
        }
    }

    /// Whether applications write this configuration, and not people.
    pub(super) fn is_generated(&self, content: &str) -> bool {
        match self.nodes() {
            ConfigNodes::Fixed(_) => true,
            ConfigNodes::ByContent { .. } => self.is_metadata_document(content),
            ConfigNodes::None => false,
        }
    }

    /// Whether the text is the metadata document with this name.
    pub(super) fn is_metadata_document(&self, content: &str) -> bool {
        #[derive(Deserialize)]
        struct DocumentHead {
            app: String,
            revision: String,
        }
        // Almost all other texts need no parser.
        if !content.trim_start().starts_with('{') || !content.contains(&*self.group) {
            return false;
        }
        let head = serde_json::from_str::<DocumentHead>(content);
        head.is_ok_and(|head| {
            to_config_name(&head.app) == *self.data_id && to_config_name(&head.revision) == *self.group
        })
    }

    /// The configuration in a node below [`CONFIG_ROOT`], [`MAPPING_ROOT`] or, for documents,
    /// [`METADATA_ROOT`]. `None` if Nacos clients cannot name it.
    pub(super) fn of_node(root: &str, parts: &[&str]) -> Option<ConfigId> {
        let (group, key) = match (root, parts) {
            (MAPPING_ROOT, [key]) => (MAPPING_GROUP, *key),
            (METADATA_ROOT, [key, group]) | (CONFIG_ROOT, [group, key]) => (*group, *key),
            _ => return None,
        };
        let id = ConfigId::new(PUBLIC_NAMESPACE, &to_config_name(group), &to_config_name(key)).ok()?;
        let path = format!("{root}/{}", parts.join("/"));
        let is_here = match id.nodes() {
            ConfigNodes::Fixed(fixed) => fixed == path,
            ConfigNodes::ByContent { document, other } => path == document || path == other,
            ConfigNodes::None => false,
        };
        is_here.then_some(id)
    }
}

/// The namespace of a tenant. Older clients write nothing for `public`.
pub(super) fn namespace(tenant: &str) -> &str {
    match tenant.trim() {
        "" | "null" => PUBLIC_NAMESPACE,
        tenant => tenant,
    }
}

fn to_node_name(name: &str) -> String {
    name.replace("___", "$")
}

fn to_config_name(name: &str) -> String {
    name.replace('$', "___")
}

/// The node in which Dubbo stores the definition of a service.
fn definition_path(group: &str, key: &str) -> Option<String> {
    let parts: Vec<&str> = key.split(':').collect();
    let [interface, _, _, "provider" | "consumer", application] = *parts else {
        return None;
    };
    if group != DEFINITION_GROUP || interface.is_empty() || application.is_empty() {
        return None;
    }
    let mut path = METADATA_ROOT.to_owned();
    let mut seen: Vec<&str> = vec!["metadata"];
    for part in parts {
        if !part.is_empty() && !seen.contains(&part) {
            seen.push(part);
            path = format!("{path}/{part}");
        }
    }
    Some(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(group: &str, data_id: &str) -> ConfigId {
        ConfigId::new("", group, data_id).expect("a valid id")
    }

    fn node(group: &str, data_id: &str) -> String {
        match id(group, data_id).nodes() {
            ConfigNodes::Fixed(path) | ConfigNodes::ByContent { other: path, .. } => path,
            ConfigNodes::None => String::new(),
        }
    }

    #[test]
    fn configurations_are_where_dubbo_looks_for_them_in_zookeeper() {
        assert_eq!(node("mapping", "com.a.B___C"), "/dubbo/mapping/com.a.B$C");
        assert_eq!(
            node("dubbo", "com.a.B:1.0:g.condition-router"),
            "/dubbo/config/dubbo/com.a.B:1.0:g.condition-router"
        );
        assert_eq!(
            node("dubbo", "com.a.B:::provider:shop"),
            "/dubbo/metadata/com.a.B/provider/shop"
        );
        assert_eq!(
            node("dubbo", "com.a.B:1:1:consumer:shop"),
            "/dubbo/metadata/com.a.B/1/consumer/shop"
        );
        assert_eq!(
            node("other", "com.a.B:::provider:shop"),
            "/dubbo/config/other/com.a.B:::provider:shop"
        );
        assert_eq!(node("dubbo", ".."), "", "no node can have this name");
        let document = id("1a", "shop");
        assert!(document.is_metadata_document(r#"{"app":"shop","revision":"1a","services":{}}"#));
        assert!(!document.is_metadata_document(r#"{"app":"shop","revision":"1b","more":"1a"}"#));
        assert!(!document.is_metadata_document("shop: 1a"));
    }

    /// All names of up to five parts from a small set, which contains each special case.
    #[test]
    fn the_mapping_is_reversible() {
        let parts = ["a", "_", "___", "____", ":", "mapping", "dubbo", "provider", ".", "$"];
        let names = parts.iter().flat_map(|one| {
            let pairs = parts.iter().map(move |other| format!("{one}{other}"));
            pairs.chain([(*one).to_owned()])
        });
        let names: Vec<String> = names.collect();
        for group in &names {
            for data_id in &names {
                let Ok(id) = ConfigId::new("", group, data_id) else {
                    assert!(group.contains('$') || data_id.contains('$'));
                    continue;
                };
                let (root, path) = match id.nodes() {
                    ConfigNodes::Fixed(path) => (MAPPING_ROOT, path),
                    ConfigNodes::ByContent { document, other } => {
                        let parts: Vec<&str> = document.split('/').skip(3).collect();
                        assert_eq!(ConfigId::of_node(METADATA_ROOT, &parts).as_ref(), Some(&id));
                        (CONFIG_ROOT, other)
                    }
                    ConfigNodes::None => continue,
                };
                let parts: Vec<&str> = path.split('/').skip(3).collect();
                assert_eq!(ConfigId::of_node(root, &parts), Some(id));
            }
        }
    }

    #[test]
    fn an_empty_tenant_is_the_public_namespace() {
        for tenant in ["", " ", "public", "null"] {
            assert_eq!(
                ConfigId::new(tenant, "g", "d").map(|id| id.namespace),
                Ok(PUBLIC_NAMESPACE.into())
            );
        }
        for (group, data_id) in [("", "d"), ("g", ""), ("g", "a/b"), ("g", "\u{6e2c}"), ("a b", "d")] {
            assert!(ConfigId::new("", group, data_id).is_err(), "{group} {data_id}");
        }
        assert!(ConfigId::new("", "g", &"a".repeat(257)).is_err());
    }
}
