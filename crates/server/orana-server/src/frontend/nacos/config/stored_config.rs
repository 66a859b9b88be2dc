//! Reads a configuration from the state. Only copies are made while the state is locked.

use orana_state::{Permission, State, Zxid};
use orana_wire::nacos::content_md5;

use super::place::{ConfigId, ConfigNodes};
use super::record::{self, CONFIGS, ConfigAttributes, ConfigRecord, RELEASES, ReleaseRecord};
use super::releases::{ConfigReleases, ReleaseScope};

/// One text of a configuration.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ConfigText {
    pub(crate) content: String,
    pub(crate) attributes: ConfigAttributes,
    /// Milliseconds since 1970.
    pub(crate) created_at: i64,
    /// Milliseconds since 1970.
    pub(crate) modified_at: i64,
    /// The command that has created it. Nacos clients use it as an id.
    pub(crate) id: i64,
}

impl ConfigText {
    pub(crate) fn md5(&self) -> String {
        content_md5(&self.content)
    }
}

/// A copy of everything that belongs to a configuration.
#[derive(Debug, Default)]
pub(super) struct StoredConfig {
    /// The node of a metadata document, if there can be one.
    pub(super) document: Option<StoredNode>,
    /// The node of any other text.
    pub(super) node: Option<StoredNode>,
    /// The record with the attributes, or with everything.
    pub(super) record: Option<StoredRecord>,
    releases: Vec<(String, StoredRecord)>,
}

/// A node of the tree.
#[derive(Debug)]
pub(super) struct StoredNode {
    pub(super) version: i32,
    /// `None` if it is empty, or if an access control list protects it.
    data: Option<Vec<u8>>,
    pub(super) is_protected: bool,
    pub(super) has_children: bool,
    created_at: i64,
    modified_at: i64,
    created: Zxid,
}

#[derive(Debug)]
pub(super) struct StoredRecord {
    data: Vec<u8>,
    pub(super) changed: Zxid,
    changed_at: i64,
}

impl StoredConfig {
    pub(super) fn read(state: &State, id: &ConfigId) -> StoredConfig {
        let [namespace, group, data_id] = [&*id.namespace, &*id.group, &*id.data_id];
        let record = |names: &[&str]| {
            state.record(names).map(|record| StoredRecord {
                data: record.data.to_vec(),
                changed: record.changed,
                changed_at: record.changed_at,
            })
        };
        let all_releases = [RELEASES, namespace, group, data_id];
        let releases = state.record_names(&all_releases).filter_map(|name| {
            let release = record(&[RELEASES, namespace, group, data_id, name])?;
            Some((name.to_owned(), release))
        });
        let (document, node) = match id.nodes() {
            ConfigNodes::Fixed(path) => (None, StoredNode::read(state, &path)),
            ConfigNodes::ByContent { document, other } => {
                (StoredNode::read(state, &document), StoredNode::read(state, &other))
            }
            ConfigNodes::None => (None, None),
        };
        StoredConfig {
            document,
            node,
            record: record(&[CONFIGS, namespace, group, data_id]),
            releases: releases.collect(),
        }
    }

    /// The text for all clients.
    pub(super) fn formal(&self, id: &ConfigId) -> Option<ConfigText> {
        let record: Option<ConfigRecord> = self.record.as_ref().and_then(|record| record::decode(&record.data));
        let ConfigRecord { content, attributes } = record.unwrap_or_default();
        if id.nodes() == ConfigNodes::None {
            let record = self.record.as_ref()?;
            return Some(ConfigText {
                content: content?,
                attributes,
                created_at: record.changed_at,
                modified_at: record.changed_at,
                id: record.changed.0,
            });
        }
        let text = |node: &StoredNode| {
            Some(ConfigText {
                content: node.text()?,
                attributes: attributes.clone(),
                created_at: node.created_at,
                modified_at: node.modified_at,
                id: node.created.0,
            })
        };
        self.document(id).and_then(text).or_else(|| text(self.node.as_ref()?))
    }

    /// The node of the metadata document, if it is one.
    pub(super) fn document(&self, id: &ConfigId) -> Option<&StoredNode> {
        let node = self.document.as_ref()?;
        node.text()
            .is_some_and(|text| id.is_metadata_document(&text))
            .then_some(node)
    }

    /// The attributes, if there are any.
    pub(super) fn attributes(&self) -> ConfigAttributes {
        let record = self.record.as_ref().and_then(|record| record::decode(&record.data));
        record.map(|record: ConfigRecord| record.attributes).unwrap_or_default()
    }

    /// All texts.
    pub(super) fn releases(&self, id: &ConfigId) -> ConfigReleases<ConfigText> {
        let formal = self.formal(id).map(|text| (ReleaseScope::All, text));
        let others = self.releases.iter().filter_map(|(name, stored)| {
            let release: ReleaseRecord = record::decode(&stored.data)?;
            let text = ConfigText {
                content: release.content,
                attributes: ConfigAttributes {
                    encrypted_data_key: release.encrypted_data_key,
                    ..self.attributes()
                },
                created_at: stored.changed_at,
                modified_at: stored.changed_at,
                id: stored.changed.0,
            };
            Some((ReleaseScope::from_record(name, release.addresses)?, text))
        });
        ConfigReleases::new(formal.into_iter().chain(others))
    }
}

impl StoredNode {
    fn read(state: &State, path: &str) -> Option<StoredNode> {
        let node = state.node(path)?;
        // A Nacos client has no identity, so it sees what every client may see.
        let is_protected = !node.permits(Permission::Read, &[]);
        let stat = node.stat();
        Some(StoredNode {
            version: stat.version,
            data: node.data().filter(|_| !is_protected).map(<[u8]>::to_vec),
            is_protected,
            has_children: stat.num_children > 0,
            created_at: stat.ctime,
            modified_at: stat.mtime,
            created: stat.czxid,
        })
    }

    /// The text. Nacos has no empty texts, so an empty node is a missing configuration.
    fn text(&self) -> Option<String> {
        let text = std::str::from_utf8(self.data.as_ref()?).ok()?;
        (!text.trim().is_empty()).then(|| text.to_owned())
    }
}
