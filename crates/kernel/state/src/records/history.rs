//! Earlier versions of configurations. They are recorded where writes are applied, so they include the writes
//! of all protocols. The state does not interpret their content.

use std::sync::Arc;
use std::time::Duration;

use orana_core::Timestamp;

use crate::id::Zxid;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::records::area::Area;
use crate::registry::registration::PUBLIC_NAMESPACE;
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::{NodeOwner, NodeSlot};

/// The beginning of the paths in [`Area::Configs`].
pub const CONFIG_AREA_PATH: &str = Area::Configs.path_prefix();
/// The beginning of the name of a release for a tag.
pub const TAG_RELEASE_PREFIX: &str = "tag:";
/// The beginning of the paths of canary releases, before `NAMESPACE/GROUP/DATA_ID/RELEASE`.
pub const CANARY_AREA_PATH: &str = Area::CanaryReleases.path_prefix();
/// The beginning of the paths in [`Area::ConfigAttributes`].
pub const ATTRIBUTE_AREA_PATH: &str = Area::ConfigAttributes.path_prefix();

/// The name of the record below a version that has its attributes.
const VERSION_ATTRIBUTES: &str = "attributes";
const AREA: &str = Area::ConfigHistory.name();
/// History limits per config. The two newest versions are always kept, so that the last change can be undone.
const MAX_VERSIONS: usize = 100;
const MAX_BYTES: usize = 8 << 20;
const RETENTION: Duration = Duration::from_hours(90 * 24);

/// One version of a config.
#[derive(Clone, Copy, Debug)]
pub struct ConfigVersion<'s> {
    /// The version number, starting at 1. Content that predates the first recorded change is version 0.
    pub number: u64,
    /// The command that has written it.
    pub zxid: Zxid,
    /// When the version was written.
    pub at: Timestamp,
    /// Empty if the config was deleted.
    pub data: &'s [u8],
    /// The record in [`Area::ConfigAttributes`]; empty if there was none.
    pub attributes: &'s [u8],
}

/// Whether the path is `/dubbo/config/…`, or a configuration of another namespace.
pub(crate) fn is_text(path: &str) -> bool {
    (path.starts_with("/dubbo/config/") && legacy_mapping(path).is_none())
        || path
            .strip_prefix(CONFIG_AREA_PATH)
            .is_some_and(|rest| !rest.starts_with("public/"))
}

/// The namespace, group and data ID of the config whose content is at `path`.
fn config_names(path: &str) -> Option<[String; 3]> {
    if let Some(names) = path.strip_prefix(CONFIG_AREA_PATH) {
        return Vec::from_iter(names.split('/').map(str::to_owned)).try_into().ok();
    }
    let (group, data_id) = path.strip_prefix("/dubbo/config/")?.split_once('/')?;
    Some([
        PUBLIC_NAMESPACE.to_owned(),
        to_config_name(group),
        to_config_name(data_id),
    ])
}

/// The spelling of a group or data ID in Nacos, where Dubbo writes `$` as `___`. A name such as `_$` stays as it is,
/// because its other spelling would mean `$_`.
pub fn to_config_name(name: &str) -> String {
    let spelled = name.replace('$', "___");
    if to_node_name(&spelled) == name {
        spelled
    } else {
        name.to_owned()
    }
}

/// The inverse of [`to_config_name`]. A name that has a `$` already is the name of a node.
pub fn to_node_name(name: &str) -> String {
    if name.contains('$') {
        name.to_owned()
    } else {
        name.replace("___", "$")
    }
}

/// The interface and the application in `/dubbo/config/mapping/INTERFACE/APPLICATION`. Such a node is a mapping of
/// Dubbo 2.7, not a configuration: its provider writes the current time into it at each start.
pub(crate) fn legacy_mapping(path: &str) -> Option<(&str, &str)> {
    let names = path.strip_prefix("/dubbo/config/mapping/")?.split_once('/');
    names.filter(|(_, application)| !application.contains('/'))
}

/// Whether the path is that of a canary release by address or by label. Each has its own history, so it neither
/// takes version numbers from its config nor displaces that config's versions.
pub(crate) fn is_canary(path: &str) -> bool {
    let name = path
        .strip_prefix(CANARY_AREA_PATH)
        .and_then(|names| names.split('/').nth(3));
    name.is_some_and(|name| !name.starts_with(TAG_RELEASE_PREFIX))
}

impl State {
    /// The versions of the config at `path`, newest first.
    pub fn versions(&self, path: &str) -> impl Iterator<Item = ConfigVersion<'_>> + use<'_> {
        let versions = self.system_node(&[AREA, path]);
        let newest = versions.and_then(|versions| self.tree.node(versions).last_child.some());
        let slots = std::iter::successors(newest, |slot| self.tree.node(*slot).previous.some());
        slots.map(|slot| {
            let node = self.tree.node(slot);
            let attributes = node.first_child.some().and_then(|slot| self.tree.node(slot).data());
            ConfigVersion {
                number: node.system_name().parse().unwrap_or_default(),
                zxid: node.czxid,
                at: node.mtime,
                data: node.data().unwrap_or_default(),
                attributes: attributes.unwrap_or_default(),
            }
        })
    }

    /// Whether any version of the config had an ACL, even if the node has since been deleted.
    pub fn has_protected_versions(&self, path: &str) -> bool {
        self.system_node(&[AREA, path])
            .is_some_and(|versions| self.tree.node(versions).aversion != 0)
    }

    /// The paths of the deleted configs that still have a history, each with the history's size in bytes.
    pub fn deleted_configs(&self) -> impl Iterator<Item = (&str, u64)> {
        let deleted = self.histories().filter(|(path, _)| self.stored_text(path).is_empty());
        deleted.map(|(path, versions)| (path, self.bytes_below(versions)))
    }

    /// The path of each config that has a history, with the parent node of its versions.
    pub(crate) fn histories(&self) -> impl Iterator<Item = (&str, NodeSlot)> {
        let slots = self
            .system_node(&[AREA])
            .into_iter()
            .flat_map(|area| self.tree.children(area));
        slots.map(|slot| (self.tree.node(slot).system_name(), slot))
    }

    pub(crate) fn forget_deleted_config(&mut self, path: &str) -> Result<CommandEffect, RejectionReason> {
        if !self.stored_text(path).is_empty() {
            return Err(RejectionReason::NodeExists);
        }
        self.forget_versions(path, self.zxid);
        Ok(CommandEffect::Deleted)
    }

    pub(crate) fn stored_text(&self, path: &str) -> &[u8] {
        let slot = match path.strip_prefix("\0/") {
            // The fifth path component names a release, whose tag may contain slashes.
            Some(names) => self.system_node(&names.splitn(5, '/').collect::<Vec<_>>()),
            None => self.tree.find(path),
        };
        slot.and_then(|slot| self.tree.node(slot).data()).unwrap_or_default()
    }

    /// Removes the canary releases of each config that the changes from `start` on have deleted. Their clients would
    /// otherwise keep that content, even after the config is published again. Doing it here covers every protocol, and
    /// releases that the proposing member did not know yet.
    pub(crate) fn end_releases_of_deleted_configs(&mut self, changes: &mut Vec<TreeChange>, start: usize) {
        let mut releases = Vec::new();
        for change in &changes[start..] {
            let had_content = change.kind != ChangeKind::Created && is_text(&change.path) && !change.data().is_empty();
            // A ZooKeeper transaction can delete a config and create it again.
            if had_content && (change.kind == ChangeKind::Deleted || self.stored_text(&change.path).is_empty()) {
                releases.extend(self.releases_of(&change.path));
            }
        }
        releases.sort_unstable();
        releases.dedup();
        for names in releases {
            if let Some(slot) = self.system_node(&names.each_ref().map(String::as_str)) {
                self.remove_system_node(slot, changes);
            }
        }
    }

    /// The area, namespace, group, data ID and name of each canary release of the config at `path`.
    fn releases_of(&self, path: &str) -> Vec<[String; 5]> {
        let Some(names) = config_names(path) else {
            return Vec::new();
        };
        let releases = self.record_names(Area::CanaryReleases, &names.each_ref().map(String::as_str));
        let [namespace, group, data_id] = &names;
        releases
            .map(|release| [Area::CanaryReleases.name(), namespace, group, data_id, release].map(str::to_owned))
            .collect()
    }

    /// Records a new version if the change produced one, and returns the config's path in that case.
    pub(crate) fn record_version(&mut self, change: &TreeChange) -> Option<Arc<str>> {
        let of_attributes = change.path.strip_prefix(ATTRIBUTE_AREA_PATH);
        let path = of_attributes.unwrap_or(&change.path);
        if !is_text(path) && !path.starts_with(CONFIG_AREA_PATH) && !path.starts_with(CANARY_AREA_PATH) {
            return None;
        }
        let text = self.stored_text(path).to_vec();
        if text.is_empty()
            && let Some(slot) = self.system_node(&[Area::ConfigAttributes.name(), path])
        {
            self.forget_system_node(slot);
        }
        if !is_text(path) && !is_canary(path) {
            return None;
        }
        let newest = self.versions(path).next();
        let before = match newest {
            Some(newest) => newest.data,
            None if of_attributes.is_some() => &text,
            None if change.kind == ChangeKind::Created => &[],
            None => change.data(),
        };
        let attributes_before = newest.map_or(&[][..], |newest| newest.attributes);
        let stored_attributes = self.record(Area::ConfigAttributes, &[path]).map(|record| record.data);
        let has_new_content = before != text;
        if !has_new_content && attributes_before == stored_attributes.unwrap_or_default() {
            return None;
        }
        let number = newest.map_or(1, |newest| newest.number + 1);
        let unrecorded = (newest.is_none() && !before.is_empty()).then(|| before.to_vec());
        if has_new_content {
            self.clear_stale_data_key(path);
        }
        let attributes = self
            .record(Area::ConfigAttributes, &[path])
            .map(|record| record.data.to_vec());
        let versions = self.create_system_node(&[AREA, path]);
        self.tree.node_mut(versions).aversion |= i32::from(change.acl.is_some());
        if let Some(unrecorded) = unrecorded {
            self.insert_system_node(versions, "0", &unrecorded, NodeOwner::Persistent, &mut Vec::new());
        }
        self.insert_system_node(
            versions,
            &number.to_string(),
            &text,
            NodeOwner::Persistent,
            &mut Vec::new(),
        );
        if let Some(attributes) = attributes {
            let version = self.tree.node(versions).last_child;
            let owner = NodeOwner::Persistent;
            self.insert_system_node(version, VERSION_ATTRIBUTES, &attributes, owner, &mut Vec::new());
        }
        let mut bytes = 0;
        let excess = self.versions(path).enumerate().find(|(position, version)| {
            bytes += version.data.len() + version.attributes.len();
            *position >= 2 && (*position >= MAX_VERSIONS || bytes > MAX_BYTES)
        });
        // One version with a wrong timestamp must not take the older ones with it.
        let retained = self.versions(path).enumerate();
        let retained = retained.filter(|(_, version)| !self.retention_clock.has_outlived(version.at, RETENTION));
        let young = retained.last().map_or(0, |(position, _)| position + 1);
        let kept = excess.map_or(usize::MAX, |(position, _)| position).min(young.max(2));
        while self.tree.node(versions).children as usize > kept {
            self.forget_version(self.tree.node(versions).first_child);
        }
        Some(path.into())
    }

    fn forget_version(&mut self, version: NodeSlot) {
        if let Some(attributes) = self.tree.node(version).first_child.some() {
            self.forget_system_node(attributes);
        }
        self.forget_system_node(version);
    }

    /// Removes the versions written up to the zxid `through`. The last change to an existing config can still be
    /// undone.
    pub(crate) fn forget_versions(&mut self, path: &str, through: Zxid) {
        let Some(versions) = self.system_node(&[AREA, path]) else {
            return;
        };
        let kept = if self.stored_text(path).is_empty() { 0 } else { 2 };
        while let Some(oldest) = self.tree.node(versions).first_child.some()
            && self.tree.node(oldest).czxid <= through
            && self.tree.node(versions).children > kept
        {
            self.forget_version(oldest);
        }
        self.forget_system_node(versions);
    }
}
