//! The identity of a configuration, and where it is stored. Those of the namespace `public` are nodes of the
//! tree. The first matching line wins:
//!
//! | configuration | node |
//! |---|---|
//! | group `mapping` | `/dubbo/mapping/DATA_ID` |
//! | group `dubbo`, data ID `INTERFACE:VERSION:GROUP:SIDE:APP` | the service definition in `/dubbo/metadata` |
//! | any that has content in this node | `/dubbo/config/GROUP/DATA_ID` |
//! | Dubbo's metadata document: its `app` is the data ID, its `revision` the group | `/dubbo/metadata/DATA_ID/GROUP` |
//! | any other | `/dubbo/config/GROUP/DATA_ID` |
//!
//! Dubbo writes `$` as `___` in Nacos, so both spellings name one configuration. What cannot be a node, and all
//! other namespaces, are records of the system part.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use orana_access::subject_of_key;
use orana_core::audit::ConfigName;
use orana_core::{NamespaceId, Revision};
use orana_state::history::{ATTRIBUTE_AREA_PATH, CANARY_AREA_PATH, CONFIG_AREA_PATH, to_config_name, to_node_name};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{Area, State, path};
use serde::{Deserialize, Serialize};

use crate::CatalogError;

const CONFIG_ROOT: &str = "/dubbo/config";
pub(super) const MAPPING_ROOT: &str = "/dubbo/mapping";
pub(super) const METADATA_ROOT: &str = "/dubbo/metadata";

/// The group of the mapping from interfaces to applications.
pub(super) const MAPPING_GROUP: &str = "mapping";
/// The group of rules and of the definitions of services.
pub(super) const DUBBO_GROUP: &str = "dubbo";
const MIGRATION_GROUP: &str = "DUBBO_SERVICEDISCOVERY_MIGRATION";

/// Nacos allows 256 characters, and a Chinese one takes three bytes.
const MAX_NAME_BYTES: usize = 768;

/// Identifies a configuration. It displays as `NAMESPACE/GROUP/DATA_ID`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfigId {
    /// `public` by default.
    pub namespace: NamespaceId,
    /// With `___` for `$`.
    pub group: Arc<str>,
    /// With `___` for `$`.
    pub data_id: Arc<str>,
}

/// Where a configuration can be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ConfigLocation {
    /// In this node, which Dubbo applications write by themselves.
    Generated(String),
    /// In a node below [`CONFIG_ROOT`].
    Node,
    /// In a record of the system part.
    Record,
}

impl ConfigId {
    /// Checks the names. Each protocol has further rules for its clients.
    ///
    /// # Errors
    /// If a name has more than 768 bytes, or cannot be the name of a znode: it is empty, `.` or `..`, or contains a slash
    /// or a control character.
    pub fn new(namespace: &NamespaceId, group: &str, data_id: &str) -> Result<ConfigId, CatalogError> {
        for (field, name) in [("group", group), ("data_id", data_id)] {
            if !path::is_valid_name(name) || name.len() > MAX_NAME_BYTES {
                return Err(CatalogError::Invalid(format!(
                    "`{field}`: expected a name of 1 to {MAX_NAME_BYTES} bytes, without `/` and control characters, \
                     and other than `.` and `..`"
                )));
            }
        }
        Ok(ConfigId::of_names(namespace, group, data_id))
    }

    /// Parses the names that the API shows; the inverse of [`ConfigId::to_name`].
    ///
    /// # Errors
    /// As [`NamespaceId::parse`] and [`ConfigId::new`].
    pub fn from_name(name: &ConfigName) -> Result<ConfigId, CatalogError> {
        ConfigId::new(&NamespaceId::parse(&name.namespace)?, &name.group, &name.data_id)
    }

    pub(crate) fn from_stored(namespace: &str, group: &str, data_id: &str) -> ConfigId {
        ConfigId::of_names(&NamespaceId::from_stored(namespace), group, data_id)
    }

    pub(crate) fn of_names(namespace: &NamespaceId, group: &str, data_id: &str) -> ConfigId {
        ConfigId {
            namespace: namespace.clone(),
            group: to_config_name(group).into(),
            data_id: to_config_name(data_id).into(),
        }
    }

    /// The rule with this key, in the group where Dubbo reads it.
    ///
    /// # Errors
    /// As [`ConfigId::new`].
    pub fn of_rule(namespace: &NamespaceId, data_id: &str) -> Result<ConfigId, CatalogError> {
        ConfigId::new(namespace, rule_group(data_id), data_id)
    }

    /// Whether Dubbo reads this configuration as a rule.
    pub fn is_rule(&self) -> bool {
        subject_of_key(&self.data_id) != &*self.data_id && *self.group == *rule_group(&self.data_id)
    }

    /// Whether Dubbo applications generate this config, in any namespace: a mapping or a service definition.
    pub fn is_generated(&self) -> bool {
        self.generated_path().is_some()
    }

    /// The key as Dubbo spells it, with `$`.
    pub fn dubbo_key(&self) -> String {
        to_node_name(&self.data_id)
    }

    /// The data ID as clients spell it: Dubbo's spelling for a rule, and Nacos' spelling otherwise.
    pub fn display_data_id(&self) -> String {
        if self.is_rule() {
            self.dubbo_key()
        } else {
            self.data_id.to_string()
        }
    }

    /// Returns the name that the API and the audit log show.
    pub fn to_name(&self) -> ConfigName {
        ConfigName {
            namespace: self.namespace.clone(),
            group: self.group.to_string(),
            data_id: self.display_data_id(),
        }
    }

    /// The path that the scopes of accounts use, in every namespace. In `public`, it is the usual node.
    pub fn path(&self) -> String {
        self.generated_path()
            .unwrap_or_else(|| format!("{CONFIG_ROOT}/{}/{}", to_node_name(&self.group), self.dubbo_key()))
    }

    fn generated_path(&self) -> Option<String> {
        if *self.group == *MAPPING_GROUP {
            return Some(format!("{MAPPING_ROOT}/{}", self.dubbo_key()));
        }
        definition_path(&self.group, &self.dubbo_key())
    }

    /// Whether ZooKeeper clients see the configuration as a node.
    pub fn is_in_tree(&self) -> bool {
        self.location() != ConfigLocation::Record
    }

    pub(super) fn location(&self) -> ConfigLocation {
        if !self.namespace.is_public() || !path::is_valid(&self.path()) {
            return ConfigLocation::Record;
        }
        self.generated_path()
            .map_or(ConfigLocation::Node, ConfigLocation::Generated)
    }

    /// The node of a configuration at [`ConfigLocation::Node`]. A ZooKeeper client may have spelled it with `___`.
    pub(crate) fn node_path(&self, state: &State) -> String {
        let usual = self.path();
        let literal = self.literal_path();
        let is_used = |path: &str| state.node(path).is_some() || state.versions(path).next().is_some();
        if usual != literal && !is_used(&usual) && is_used(&literal) {
            literal
        } else {
            usual
        }
    }

    fn literal_path(&self) -> String {
        format!("{CONFIG_ROOT}/{}/{}", self.group, self.data_id)
    }

    /// The node of the metadata document that has this key and group, if there can be one.
    pub(super) fn document_path(&self) -> Option<String> {
        self.may_be_metadata_document()
            .then(|| format!("{METADATA_ROOT}/{}/{}", self.dubbo_key(), self.group))
    }

    /// Dubbo's revisions are hashes.
    pub fn may_be_metadata_document(&self) -> bool {
        is_hash(&self.group)
    }

    pub(crate) fn record_names(&self) -> [&str; 3] {
        [&self.namespace, &self.group, &self.data_id]
    }

    /// The zxid of the last write to the config's record; `None` if the config is a tree node or does not exist.
    pub fn record_changed(&self, state: &State) -> Option<Revision> {
        let record = state.record(Area::Configs, &self.record_names());
        record.map(|record| record.changed)
    }

    /// Whether a canary release is stored for it. Nothing is decoded.
    pub fn has_canary_release(&self, state: &State) -> bool {
        let mut names = state.record_names(Area::CanaryReleases, &self.record_names());
        names.next().is_some()
    }

    /// The path under which the state keeps its versions, and which the audit log names.
    pub fn history_path(&self, state: &State) -> String {
        match self.location() {
            ConfigLocation::Record => format!("{CONFIG_AREA_PATH}{self}"),
            ConfigLocation::Generated(path) => path,
            ConfigLocation::Node => self.node_path(state),
        }
    }

    /// The path of the record of one of its releases.
    pub(super) fn release_path(&self, release_name: &str) -> String {
        format!("{CANARY_AREA_PATH}{self}/{release_name}")
    }

    /// The paths at which a change affects this config. The last path is the parent of its canary releases.
    pub(super) fn watched_paths(&self) -> Vec<String> {
        let mut paths = match self.location() {
            ConfigLocation::Record => vec![format!("{CONFIG_AREA_PATH}{self}")],
            ConfigLocation::Generated(path) => vec![path],
            ConfigLocation::Node => [self.path(), self.literal_path()]
                .into_iter()
                .chain(self.document_path())
                .collect(),
        };
        paths.dedup();
        paths.push(format!("{CANARY_AREA_PATH}{self}"));
        paths
    }

    /// The parent of a changed node or record, in the form of [`ConfigId::watched_paths`].
    pub(super) fn watched_parent(changed: &str) -> &str {
        // A tag may contain slashes, so the name of a release is everything after the namespace, group and data ID.
        let names = changed.strip_prefix(CANARY_AREA_PATH);
        let release_name = names.and_then(|names| names.splitn(4, '/').nth(3));
        release_name
            .and_then(|name| changed.strip_suffix(name)?.strip_suffix('/'))
            .unwrap_or_else(|| path::parent(changed))
    }

    /// Whether a change at `path` can belong to a configuration.
    pub(crate) fn may_be_at(path: &str) -> bool {
        let is_below = |root: &str| path.strip_prefix(root).is_some_and(|rest| rest.starts_with('/'));
        [CONFIG_ROOT, MAPPING_ROOT, METADATA_ROOT].into_iter().any(is_below)
            || [CONFIG_AREA_PATH, CANARY_AREA_PATH, ATTRIBUTE_AREA_PATH]
                .iter()
                .any(|area| path.starts_with(area))
    }

    /// The configuration at a path of the tree or of its history.
    pub fn of_path(path: &str) -> Option<ConfigId> {
        if let Some(names) = path.strip_prefix(CONFIG_AREA_PATH) {
            let [namespace, group, data_id] = names.split('/').collect::<Vec<_>>()[..] else {
                return None;
            };
            return Some(ConfigId::from_stored(namespace, group, data_id));
        }
        let (group, data_id) = match path.split('/').collect::<Vec<_>>()[..] {
            ["", "dubbo", "mapping", data_id] => (MAPPING_GROUP, data_id),
            ["", "dubbo", "config", group, data_id] | ["", "dubbo", "metadata", data_id, group] => (group, data_id),
            _ => return None,
        };
        Some(ConfigId::of_names(&NamespaceId::public(), group, data_id))
    }

    /// The configuration whose content, attributes or canary release is at a changed path.
    pub fn of_change(changed: &str) -> Option<ConfigId> {
        if !ConfigId::may_be_at(changed) {
            return None;
        }
        let path = changed.strip_prefix(ATTRIBUTE_AREA_PATH).unwrap_or(changed);
        let Some(release) = path.strip_prefix(CANARY_AREA_PATH) else {
            return ConfigId::of_path(path);
        };
        let mut names = release.split('/');
        Some(ConfigId::from_stored(names.next()?, names.next()?, names.next()?))
    }

    /// The namespace of the configuration at a path that the audit log names.
    pub fn namespace_of_path(path: &str) -> &str {
        let names = path.strip_prefix(CONFIG_AREA_PATH);
        names
            .and_then(|names| names.split('/').next())
            .unwrap_or(PUBLIC_NAMESPACE)
    }

    /// The sorted IDs of the configs in one or all namespaces, except [`ConfigId::generated`] ones.
    pub fn all(state: &State, namespace: Option<&str>) -> Vec<ConfigId> {
        let mut ids = ConfigId::select(state, namespace, &|_| true, &|_| true);
        ids.retain(|id| id.namespace.is_public() || !id.is_revision_record(state));
        ids
    }

    /// The rules of all namespaces, sorted. Only the groups that can contain rules are searched.
    pub fn rules(state: &State) -> Vec<ConfigId> {
        let is_rule_group = |group: &str| [DUBBO_GROUP, MIGRATION_GROUP].contains(&group);
        let is_rule_key = |key: &str| subject_of_key(key) != key;
        let mut ids = ConfigId::select(state, None, &is_rule_group, &is_rule_key);
        ids.retain(ConfigId::is_rule);
        ids
    }

    fn select(
        state: &State,
        namespace: Option<&str>,
        wants_group: &dyn Fn(&str) -> bool,
        wants_data_id: &dyn Fn(&str) -> bool,
    ) -> Vec<ConfigId> {
        let mut ids = BTreeSet::new();
        let is_wanted = |name: &str| namespace.is_none_or(|wanted| wanted == name);
        for namespace in state.record_names(Area::Configs, &[]).filter(|name| is_wanted(name)) {
            let groups = state.record_names(Area::Configs, &[namespace]);
            for group in groups.filter(|group| wants_group(group)) {
                let records = state.records(Area::Configs, &[namespace, group]);
                let found = records
                    .filter(|record| wants_data_id(record.name))
                    .map(|record| ConfigId::from_stored(namespace, group, record.name));
                ids.extend(found.filter(|id| id.location() == ConfigLocation::Record));
            }
        }
        if is_wanted(PUBLIC_NAMESPACE) {
            let groups = child_names(state, CONFIG_ROOT);
            for group in groups.iter().filter(|group| wants_group(group)) {
                let keys = names_with_content(state, &format!("{CONFIG_ROOT}/{group}"));
                let found = keys
                    .iter()
                    .filter(|data_id| wants_data_id(data_id))
                    .map(|data_id| ConfigId::of_names(&NamespaceId::public(), group, data_id));
                ids.extend(found.filter(|id| id.location() == ConfigLocation::Node));
            }
        }
        ids.into_iter().collect()
    }

    /// [`ConfigId::all`], and the configurations of which only a canary release is left.
    pub fn all_in_use(state: &State, namespace: Option<&str>) -> Vec<ConfigId> {
        let mut ids = ConfigId::all(state, namespace);
        ids.extend(ConfigId::with_canary_release(state, namespace));
        ids.sort();
        ids.dedup();
        ids
    }

    /// The configurations that have a canary release, in one namespace or in all.
    pub fn with_canary_release(state: &State, namespace: Option<&str>) -> Vec<ConfigId> {
        let mut ids = Vec::new();
        let is_wanted = |name: &&str| namespace.is_none_or(|wanted| wanted == *name);
        for namespace in state.record_names(Area::CanaryReleases, &[]).filter(is_wanted) {
            for group in state.record_names(Area::CanaryReleases, &[namespace]) {
                for data_id in state.record_names(Area::CanaryReleases, &[namespace, group]) {
                    if state
                        .records(Area::CanaryReleases, &[namespace, group, data_id])
                        .next()
                        .is_some()
                    {
                        ids.push(ConfigId::from_stored(namespace, group, data_id));
                    }
                }
            }
        }
        ids
    }

    /// The deleted configs whose content is still in the history, sorted. Metadata revisions are left out.
    pub fn deleted(state: &State, namespace: Option<&str>) -> Vec<ConfigId> {
        let ids = state.deleted_configs().filter_map(|(path, _)| ConfigId::of_path(path));
        let wanted = ids.filter(|id| namespace.is_none_or(|wanted| *id.namespace == *wanted));
        let wanted = wanted.filter(|id| !id.was_revision(state));
        wanted.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// The metadata revisions in one or all namespaces, and the mappings in the tree. Dubbo applications write them,
    /// and Nacos clients list them as configurations.
    pub fn generated(state: &State, namespace: Option<&str>) -> Vec<ConfigId> {
        let mut ids = ConfigId::select(state, namespace, &is_hash, &|_| true);
        ids.retain(|id| !id.namespace.is_public() && id.is_revision_record(state));
        if namespace.is_some_and(|namespace| namespace != PUBLIC_NAMESPACE) {
            return ids;
        }
        ids.extend(
            ConfigId::mappings(state)
                .into_iter()
                .filter(|id| id.namespace.is_public()),
        );
        for data_id in child_names(state, METADATA_ROOT) {
            let revisions = names_with_content(state, &format!("{METADATA_ROOT}/{data_id}"));
            let found = revisions
                .iter()
                .map(|group| ConfigId::of_names(&NamespaceId::public(), group, &data_id));
            ids.extend(found.filter(ConfigId::may_be_metadata_document));
        }
        ids
    }

    /// The names of the configs directly below `/dubbo/config`. Some versions of dubbo-admin write rules there, where
    /// Dubbo does not look.
    pub fn misplaced_keys(state: &State) -> Vec<String> {
        child_names(state, CONFIG_ROOT)
    }

    /// Dubbo's mappings of interfaces to applications, in all namespaces.
    pub(crate) fn mappings(state: &State) -> Vec<ConfigId> {
        let keys = names_with_content(state, MAPPING_ROOT);
        let mut ids: Vec<_> = keys
            .iter()
            .map(|data_id| ConfigId::of_names(&NamespaceId::public(), MAPPING_GROUP, data_id))
            .collect();
        for namespace in state.record_names(Area::Configs, &[]) {
            let records = state.records(Area::Configs, &[namespace, MAPPING_GROUP]);
            ids.extend(records.map(|record| ConfigId::from_stored(namespace, MAPPING_GROUP, record.name)));
        }
        ids
    }

    /// The interface, if this is its mapping.
    pub(crate) fn mapped_interface(&self) -> Option<String> {
        (*self.group == *MAPPING_GROUP).then(|| self.dubbo_key())
    }
}

impl fmt::Display for ConfigId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.namespace, self.group, self.data_id)
    }
}

fn is_hash(group: &str) -> bool {
    group.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn child_names(state: &State, path: &str) -> Vec<String> {
    let children = state.node(path).into_iter().flat_map(|node| node.children());
    children.map(|child| child.name().into_owned()).collect()
}

fn names_with_content(state: &State, path: &str) -> Vec<String> {
    let children = state.node(path).into_iter().flat_map(|node| node.children());
    let with_text = children.filter(|child| child.data().is_some_and(|data| !data.is_empty()));
    with_text.map(|child| child.name().into_owned()).collect()
}

fn rule_group(data_id: &str) -> &'static str {
    if data_id.ends_with(".migration") {
        MIGRATION_GROUP
    } else {
        DUBBO_GROUP
    }
}

/// The node in which Dubbo stores the definition of a service.
fn definition_path(group: &str, data_id: &str) -> Option<String> {
    let parts: Vec<&str> = data_id.split(':').collect();
    let [interface, _, _, "provider" | "consumer", application] = *parts else {
        return None;
    };
    if group != DUBBO_GROUP || interface.is_empty() || application.is_empty() {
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
        ConfigId::new(&NamespaceId::public(), group, data_id).expect("a valid id")
    }

    #[test]
    fn configs_are_where_dubbo_looks_for_them_in_zookeeper() {
        for (group, data_id, path) in [
            ("mapping", "com.a.B___C", "/dubbo/mapping/com.a.B$C"),
            (
                "dubbo",
                "com.a.B:1.0:g.condition-router",
                "/dubbo/config/dubbo/com.a.B:1.0:g.condition-router",
            ),
            (
                "dubbo",
                "com.a.B:::provider:shop",
                "/dubbo/metadata/com.a.B/provider/shop",
            ),
            (
                "dubbo",
                "com.a.B:1:1:consumer:shop",
                "/dubbo/metadata/com.a.B/1/consumer/shop",
            ),
            (
                "other",
                "com.a.B:::provider:shop",
                "/dubbo/config/other/com.a.B:::provider:shop",
            ),
        ] {
            assert_eq!(id(group, data_id).path(), path);
        }
        assert_eq!(
            id("dubbo", "..:::provider:shop").location(),
            ConfigLocation::Record,
            "no node can have this name"
        );
        assert_eq!(id("g", "a$b"), id("g", "a___b"));
        assert_eq!(
            id("dubbo", "a.B___C::.configurators").display_data_id(),
            "a.B$C::.configurators"
        );
    }

    /// All names of up to two parts from a small set, which contains each special case.
    #[test]
    fn the_mapping_is_reversible() {
        let parts = [
            "", "a", "_", "___", "____", ":", "mapping", "dubbo", "provider", ".", "$",
        ];
        let pairs = parts
            .iter()
            .flat_map(|one| parts.iter().map(move |other| format!("{one}{other}")));
        let names: Vec<String> = pairs.filter(|name| path::is_valid_name(name)).collect();
        for group in &names {
            for data_id in &names {
                let id = id(group, data_id);
                if id.location() != ConfigLocation::Record {
                    assert_eq!(ConfigId::of_path(&id.path()), Some(id));
                }
            }
        }
    }
}
