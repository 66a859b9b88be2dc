//! Reads configs from the state. All readers of configs use this.

use std::borrow::Cow;

use orana_api::ContentBytes;
use orana_core::{Revision, Timestamp};
use orana_state::config_attributes::AttributeRecord;
use orana_state::history::TAG_RELEASE_PREFIX;
use orana_state::{Area, NodeRef, Permission, Record, State, StoredRecord};
use serde::{Deserialize, Serialize};

use super::dubbo::is_metadata_document;
use super::id::ConfigLocation;
use super::{
    Access, AttributePatch, Audience, ConfigClient, ConfigId, StageAudience, Version, check_permissions, select,
};
use crate::{Catalog, CatalogError, CorruptRecord};

pub(super) const BY_ADDRESS: &str = "beta";
pub(super) const BY_LABEL: &str = "label";

/// A configuration at one revision. It may not exist.
#[derive(Clone, Debug)]
pub struct Config {
    /// The config's identity.
    pub id: ConfigId,
    /// The version for all clients.
    pub current: Option<StoredVersion>,
    /// The canary releases.
    pub canary: Vec<CanaryRelease>,
    /// The release of a rollout that a direct write has ended. No client gets it, but it is still stored.
    pub overtaken: Option<CanaryRelease>,
    /// The command that has last written its node or record; 0 if there is none.
    pub changed: Revision,
    /// Whether an ACL hides it from clients without a ZooKeeper password.
    pub is_protected: bool,
    /// Whether it is a metadata revision, or another node that Dubbo applications write by themselves.
    pub is_generated: bool,
}

/// A version in the state.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredVersion {
    /// The content and attributes.
    pub version: Version,
    /// The command that has created the configuration.
    pub created: Revision,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it was last modified.
    pub modified_at: Timestamp,
}

/// A version for some clients.
#[derive(Clone, Debug, PartialEq)]
pub struct CanaryRelease {
    /// The clients.
    pub audience: Audience,
    /// What they get. Attributes that the release does not name are those of the version for all clients.
    pub stored: StoredVersion,
    /// The attributes that the release names.
    pub named: AttributePatch,
    /// The command that has last written it.
    pub changed: Revision,
}

/// The version that a client gets.
#[derive(Clone, Copy, Debug)]
pub struct Release<'c> {
    /// `None` for the version for all clients.
    pub audience: Option<&'c Audience>,
    /// The version.
    pub stored: &'c StoredVersion,
}

/// Content in a record: a configuration without a node, or a canary release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct VersionRecord {
    #[serde(skip_serializing_if = "ContentBytes::is_empty")]
    pub(super) content: ContentBytes,
    /// Set for a canary release by address.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) addresses: Vec<String>,
    /// Set for a canary release by label.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) label: String,
    /// Set for the release of a staged rollout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) stage: Option<StageAudience>,
}

/// A canary release has the layout of a config, in an area of its own.
#[derive(Serialize, Deserialize)]
struct CanaryRecord(VersionRecord);

impl Record for CanaryRecord {
    const AREA: Area = Area::CanaryReleases;
    const VERSION: u8 = VersionRecord::VERSION;
}

impl Record for VersionRecord {
    const AREA: Area = Area::Configs;
    const VERSION: u8 = 1;
}

impl VersionRecord {
    pub(super) fn encode(version: &Version, audience: Option<&Audience>) -> Vec<u8> {
        VersionRecord {
            content: version.content.clone(),
            addresses: match audience {
                Some(Audience::Addresses(addresses)) => addresses.clone(),
                _ => Vec::new(),
            },
            label: match audience {
                Some(Audience::Label(label)) => label.clone(),
                _ => String::new(),
            },
            stage: match audience {
                Some(Audience::Stage(stage)) => Some(stage.clone()),
                _ => None,
            },
        }
        .to_bytes()
    }

    /// The clients of the release whose record has this name.
    pub(super) fn audience(&self, name: &str) -> Audience {
        match name.strip_prefix(TAG_RELEASE_PREFIX) {
            Some(tag) => Audience::Tag(tag.to_owned()),
            None if name == BY_LABEL => Audience::Label(self.label.clone()),
            None => match &self.stage {
                Some(stage) => Audience::Stage(stage.clone()),
                None => Audience::Addresses(self.addresses.clone()),
            },
        }
    }
}

impl Version {
    pub(super) fn from_stored(content: ContentBytes, record: AttributeRecord) -> Version {
        Version {
            content,
            data_key: record.data_key,
            attributes: record.attributes,
        }
    }
}

impl Audience {
    pub(super) fn record_name(&self) -> String {
        match self {
            Audience::Addresses(_) | Audience::Stage(_) => BY_ADDRESS.to_owned(),
            Audience::Label(_) => BY_LABEL.to_owned(),
            Audience::Tag(tag) => format!("{TAG_RELEASE_PREFIX}{tag}"),
        }
    }
}

impl Config {
    /// Reads a configuration, without a permission check.
    ///
    /// # Errors
    /// If one of its records cannot be read.
    pub fn read(state: &State, id: &ConfigId) -> Result<Config, CorruptRecord> {
        let mut config = Config {
            id: id.clone(),
            current: None,
            canary: read_canary(state, id)?,
            overtaken: None,
            changed: Revision(0),
            is_protected: false,
            is_generated: false,
        };
        match id.location() {
            ConfigLocation::Record => {
                if let Some(stored) = VersionRecord::load(state, &id.record_names())? {
                    config.changed = stored.changed;
                    config.is_generated = id.is_revision_record(state);
                    config.current = Some(stored_version(state, &id.history_path(state), stored)?);
                }
            }
            ConfigLocation::Generated(path) => {
                config.is_generated = true;
                config.read_node(state, &path)?;
            }
            ConfigLocation::Node => {
                config.read_node(state, &id.node_path(state))?;
                // A metadata document never shadows a config, even one that an ACL hides from the reader.
                if config.current.is_none()
                    && !config.is_protected
                    && let Some(path) = id.document_path()
                    && state.node(&path).is_some_and(|node| holds_document(id, &node))
                {
                    config.is_generated = true;
                    config.read_node(state, &path)?;
                }
            }
        }
        let is_overtaken = |release: &mut CanaryRelease| match &release.audience {
            Audience::Stage(stage) => stage.base != config.changed,
            _ => false,
        };
        config.overtaken = config.canary.extract_if(.., is_overtaken).next();
        if let Some(current) = &config.current {
            for canary in &mut config.canary {
                canary.stored.version.attributes = canary.named.apply(current.version.attributes.clone());
            }
        }
        Ok(config)
    }

    fn read_node(&mut self, state: &State, path: &str) -> Result<(), CorruptRecord> {
        let Some(node) = state.node(path) else {
            return Ok(());
        };
        let stat = node.stat();
        self.changed = stat.mzxid;
        self.is_protected = !node.permits(Permission::Read, &[]);
        let Some(data) = node.data().filter(|data| !data.is_empty()) else {
            return Ok(());
        };
        self.current = Some(StoredVersion {
            version: read_version(state, path, data.to_vec().into())?,
            created: stat.czxid,
            created_at: stat.ctime,
            modified_at: stat.mtime,
        });
        Ok(())
    }

    /// Whether it has a version for all clients, or a canary release.
    pub fn exists(&self) -> bool {
        self.current.is_some() || !self.canary.is_empty()
    }

    /// The version for all clients.
    pub fn version(&self) -> Option<&Version> {
        self.current.as_ref().map(|stored| &stored.version)
    }

    /// The versions that clients of other protocols than ZooKeeper's can get. A protected configuration does not
    /// exist for them, and neither does blank content. Nacos carries content in JSON strings, so content that is
    /// not UTF-8 is hidden too: a client could only get a lossy copy, and might publish that again.
    pub fn releases(&self) -> impl Iterator<Item = Release<'_>> {
        let current = self.current.iter().map(|stored| Release { audience: None, stored });
        let canary = self.canary.iter().map(|canary| Release {
            audience: Some(&canary.audience),
            stored: &canary.stored,
        });
        let is_readable = |release: &Release<'_>| {
            let content = release.stored.version.content.as_utf8();
            !self.is_protected && content.is_some_and(|content| !content.trim().is_empty())
        };
        current.chain(canary).filter(is_readable)
    }

    /// The version that a client gets.
    pub fn release_for(&self, client: &ConfigClient) -> Option<Release<'_>> {
        select(self.releases().map(|release| (release.audience, release)), client)
    }

    /// The release of the staged rollout that is in progress.
    pub fn staged(&self) -> Option<(&CanaryRelease, &StageAudience)> {
        self.canary.iter().find_map(|release| match &release.audience {
            Audience::Stage(stage) => Some((release, stage)),
            _ => None,
        })
    }

    /// The canary release by address, the one by label, or the one for the same tag.
    pub fn canary_like(&self, audience: &Audience) -> Option<&CanaryRelease> {
        let name = audience.record_name();
        self.canary.iter().find(|canary| canary.audience.record_name() == name)
    }
}

pub(super) fn holds_document(id: &ConfigId, node: &NodeRef<'_>) -> bool {
    let content = std::str::from_utf8(node.data().unwrap_or_default());
    content.is_ok_and(|content| is_metadata_document(id, content))
}

/// Adds the attributes and the data key to the content at `path`.
fn read_version(state: &State, path: &str, content: ContentBytes) -> Result<Version, CorruptRecord> {
    let stored = AttributeRecord::load(state, &[path])?;
    let attributes = stored.map(|stored| stored.value).unwrap_or_default();
    Ok(Version::from_stored(content, attributes))
}

fn stored_version(
    state: &State,
    path: &str,
    stored: StoredRecord<VersionRecord>,
) -> Result<StoredVersion, CorruptRecord> {
    Ok(StoredVersion {
        version: read_version(state, path, stored.value.content)?,
        created: stored.created,
        created_at: stored.created_at,
        modified_at: stored.changed_at,
    })
}

fn read_canary(state: &State, id: &ConfigId) -> Result<Vec<CanaryRelease>, CorruptRecord> {
    let mut releases = Vec::new();
    for name in state.record_names(Area::CanaryReleases, &[&id.namespace, &id.group, &id.data_id]) {
        let names: [&str; 4] = [&id.namespace, &id.group, &id.data_id, name];
        let Some(stored) = CanaryRecord::load(state, &names)? else {
            continue;
        };
        let stored = stored.map(|CanaryRecord(version)| version);
        let audience = stored.value.audience(name);
        let changed = stored.changed;
        let stored = stored_version(state, &id.release_path(name), stored)?;
        releases.push(CanaryRelease {
            audience,
            named: AttributePatch::non_empty(stored.version.attributes.clone()),
            stored,
            changed,
        });
    }
    Ok(releases)
}

impl Catalog {
    /// Reads a configuration for a client of a protocol, which must use [`Config::releases`].
    ///
    /// # Errors
    /// If it is outside the caller's scopes, or one of its records cannot be read.
    pub fn read_config(&self, caller: &orana_access::Caller, id: &ConfigId) -> Result<Config, CatalogError> {
        caller.check_reading(&id.namespace, &id.path())?;
        Ok(self.member.read(|state| Config::read(state, id))?)
    }

    /// The versions of a configuration, the newest one first.
    ///
    /// # Errors
    /// If the caller may not read it, or one of its records cannot be read.
    pub fn config_history(
        &self,
        caller: &orana_access::Caller,
        id: &ConfigId,
    ) -> Result<Vec<super::HistoryEntry>, CatalogError> {
        let state = self.member.clone_state();
        check_permissions(&state, &[], caller, id, Access::Read)?;
        Ok(super::history(&state, id)?)
    }
}

/// The content of a version as text; empty if there is no version.
pub fn text_of(version: Option<&Version>) -> Cow<'_, str> {
    version.map(|version| version.content.display()).unwrap_or_default()
}
