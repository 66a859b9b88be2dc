//! The attributes and the data key of a config, and how a write changes them.
//!
//! A command carries only the attributes that its writer named, and the state merges them when it applies the
//! command. Merging at the proposing member instead would revert concurrent writes, or need a compare-and-swap that
//! makes unconditional writes fail under contention.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::records::area::Area;
use crate::records::record::Record;
use crate::state::State;
use crate::tree::change::TreeChange;

/// What clients store besides the text. Stored as JSON; absent attributes are empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConfigAttributes {
    /// For example `yaml`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub format: String,
    /// The application that owns it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub application: String,
    /// Separated by commas.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tags: String,
    /// Any text.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Only stored, for Nacos clients.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub usage: String,
    /// Only stored, for Nacos clients.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub effect: String,
    /// Only stored, for Nacos clients.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub schema: String,
    /// The name that the publishing Nacos client has given for itself. Nothing has checked it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub claimed_user: String,
}

/// The attributes that a write names. `None` keeps the stored value, and an empty string clears it. A part of the
/// log format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct AttributePatch {
    /// See [`ConfigAttributes::format`].
    pub format: Option<String>,
    /// See [`ConfigAttributes::application`].
    pub application: Option<String>,
    /// See [`ConfigAttributes::tags`].
    pub tags: Option<String>,
    /// See [`ConfigAttributes::description`].
    pub description: Option<String>,
    /// See [`ConfigAttributes::usage`].
    pub usage: Option<String>,
    /// See [`ConfigAttributes::effect`].
    pub effect: Option<String>,
    /// See [`ConfigAttributes::schema`].
    pub schema: Option<String>,
    /// Always replaced, because it describes the write rather than the config.
    pub claimed_user: String,
}

/// The record in [`Area::ConfigAttributes`]. A config without attributes and without a data key has none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AttributeRecord {
    /// The key that decrypts the content; empty for plain text.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub data_key: String,
    /// What describes the config.
    #[serde(flatten)]
    pub attributes: ConfigAttributes,
}

impl Record for AttributeRecord {
    const AREA: Area = Area::ConfigAttributes;
    const VERSION: u8 = 1;
}

/// Accompanies a write of content in the same command. A part of the log format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AttributeWrite {
    /// The path of the node or record that holds the content.
    pub path: Arc<str>,
    /// The key of the written content; empty for plain text. `None` keeps the key only if the content is unchanged.
    pub data_key: Option<String>,
    /// The attributes to change.
    pub patch: AttributePatch,
}

impl AttributePatch {
    /// Names every attribute, so the result is `attributes` whatever was stored before.
    pub fn replacing(attributes: ConfigAttributes) -> AttributePatch {
        AttributePatch::selecting(attributes, Some)
    }

    /// Names only the attributes that have a value.
    pub fn non_empty(attributes: ConfigAttributes) -> AttributePatch {
        AttributePatch::selecting(attributes, |value| (!value.is_empty()).then_some(value))
    }

    fn selecting(attributes: ConfigAttributes, select: fn(String) -> Option<String>) -> AttributePatch {
        AttributePatch {
            format: select(attributes.format),
            application: select(attributes.application),
            tags: select(attributes.tags),
            description: select(attributes.description),
            usage: select(attributes.usage),
            effect: select(attributes.effect),
            schema: select(attributes.schema),
            claimed_user: attributes.claimed_user,
        }
    }

    /// The attributes after the write.
    pub fn apply(&self, stored: ConfigAttributes) -> ConfigAttributes {
        ConfigAttributes {
            format: self.format.clone().unwrap_or(stored.format),
            application: self.application.clone().unwrap_or(stored.application),
            tags: self.tags.clone().unwrap_or(stored.tags),
            description: self.description.clone().unwrap_or(stored.description),
            usage: self.usage.clone().unwrap_or(stored.usage),
            effect: self.effect.clone().unwrap_or(stored.effect),
            schema: self.schema.clone().unwrap_or(stored.schema),
            claimed_user: self.claimed_user.clone(),
        }
    }
}

impl AttributeWrite {
    pub(crate) fn data_len(&self) -> usize {
        let patch = &self.patch;
        let named = [
            &patch.format,
            &patch.application,
            &patch.tags,
            &patch.description,
            &patch.usage,
            &patch.effect,
            &patch.schema,
        ];
        let named_bytes: usize = named.into_iter().flatten().map(String::len).sum();
        named_bytes + patch.claimed_user.len() + self.data_key.as_ref().map_or(0, String::len)
    }
}

impl State {
    pub(crate) fn write_attributes(&mut self, write: &AttributeWrite, changes: &mut Vec<TreeChange>) {
        // The catalog reports a corrupt record before it proposes a write.
        let stored = self.attribute_record(&write.path).unwrap_or_default();
        // This command's version is not recorded yet, so the newest one has the replaced content.
        let replaced = self.versions(&write.path).next().map(|version| version.data);
        let data_key = match &write.data_key {
            Some(data_key) => data_key.clone(),
            None if replaced == Some(self.stored_text(&write.path)) => stored.data_key,
            None => String::new(),
        };
        let record = AttributeRecord {
            data_key,
            attributes: write.patch.apply(stored.attributes),
        };
        self.store_attribute_record(&write.path, &record, changes);
    }

    /// Called when the content at `path` has changed. Clears the data key unless the same command has written it,
    /// which a ZooKeeper client cannot do.
    pub(crate) fn clear_stale_data_key(&mut self, path: &str) {
        let stored = self.record(Area::ConfigAttributes, &[path]);
        if stored.is_none_or(|stored| stored.changed == self.zxid) {
            return;
        }
        if let Some(mut record) = self.attribute_record(path)
            && !record.data_key.is_empty()
        {
            record.data_key.clear();
            self.store_attribute_record(path, &record, &mut Vec::new());
        }
    }

    fn attribute_record(&self, path: &str) -> Option<AttributeRecord> {
        AttributeRecord::load(self, &[path]).ok()?.map(|stored| stored.value)
    }

    fn store_attribute_record(&mut self, path: &str, record: &AttributeRecord, changes: &mut Vec<TreeChange>) {
        let names = [Area::ConfigAttributes.name(), path];
        if *record != AttributeRecord::default() {
            let data = record.to_bytes();
            let slot = self.create_system_node(&names);
            self.set_system_data(slot, &data, changes);
        } else if let Some(slot) = self.system_node(&names) {
            self.remove_system_node(slot, changes);
        }
    }
}
