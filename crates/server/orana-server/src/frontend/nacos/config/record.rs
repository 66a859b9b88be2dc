//! The records of the configuration service in the system part, as JSON. Fields are only added.
//!
//! ```text
//!  nacos-configs / NAMESPACE / GROUP / KEY                  ConfigRecord: attributes, text without a node
//!  nacos-config-releases / NAMESPACE / GROUP / KEY / NAME   ReleaseRecord: `beta` or `tag:TAG`
//!  nacos-config-history / NAMESPACE / GROUP / KEY / NUMBER  HistoryRecord
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::place::ConfigId;

pub(super) const CONFIGS: &str = orana_state::history::CONFIG_AREA;
pub(super) const RELEASES: &str = "nacos-config-releases";
pub(super) const HISTORY: &str = "nacos-config-history";

/// A configuration, apart from the text of those that are nodes of the tree.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ConfigRecord {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) content: Option<String>,
    #[serde(flatten)]
    pub(crate) attributes: ConfigAttributes,
}

/// What clients store besides the text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ConfigAttributes {
    /// For example `yaml`.
    #[serde(rename = "type", skip_serializing_if = "String::is_empty")]
    pub(crate) kind: String,
    #[serde(rename = "appName", skip_serializing_if = "String::is_empty")]
    pub(crate) application: String,
    /// Separated by commas.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) config_tags: String,
    #[serde(rename = "desc", skip_serializing_if = "String::is_empty")]
    pub(crate) description: String,
    #[serde(rename = "use", skip_serializing_if = "String::is_empty")]
    pub(crate) usage: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) effect: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) schema: String,
    /// Set if the client has encrypted the text.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) encrypted_data_key: String,
}

/// The text for some clients only.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ReleaseRecord {
    pub(super) content: String,
    /// For the release `beta`: the addresses of the clients.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) addresses: Vec<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) encrypted_data_key: String,
}

/// An earlier state of a configuration: the first text, or the one that was replaced or removed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct HistoryRecord {
    pub(crate) content: String,
    /// `I` for inserted, `U` for updated, `D` for deleted.
    pub(crate) operation: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) user: String,
    pub(crate) address: String,
    /// Milliseconds since 1970.
    pub(crate) created_at: i64,
    #[serde(flatten)]
    pub(crate) attributes: ConfigAttributes,
}

impl ConfigAttributes {
    /// Reads the parameters of a publication. Absent ones are empty, as Nacos stores them.
    pub(crate) fn from_parameters(parameters: &BTreeMap<String, String>) -> ConfigAttributes {
        let text = |name: &str| parameters.get(name).cloned().unwrap_or_default();
        ConfigAttributes {
            // Nacos stores `text` for types that it does not know.
            kind: match &*text("type") {
                "" => String::new(),
                kind if KINDS.contains(&kind) => kind.to_owned(),
                _ => "text".to_owned(),
            },
            application: text("appName"),
            config_tags: text("config_tags"),
            description: text("desc"),
            usage: text("use"),
            effect: text("effect"),
            schema: text("schema"),
            encrypted_data_key: text("encryptedDataKey"),
        }
    }
}

/// The types that Nacos knows.
const KINDS: [&str; 8] = ["properties", "xml", "json", "text", "html", "yaml", "toml", "unset"];

/// The names of a record of this configuration.
pub(super) fn names(area: &str, id: &ConfigId) -> Vec<Arc<str>> {
    vec![area.into(), id.namespace.clone(), id.group.clone(), id.data_id.clone()]
}

pub(super) fn encode(record: &impl Serialize) -> Vec<u8> {
    // Keys are texts, and writing to memory cannot fail.
    serde_json::to_vec(record).unwrap_or_default()
}

/// `None` if a newer version has written another format.
pub(super) fn decode<T: DeserializeOwned>(data: &[u8]) -> Option<T> {
    serde_json::from_slice(data).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_without_attributes_is_short() {
        let record = ConfigRecord {
            content: Some("a: 1".to_owned()),
            attributes: ConfigAttributes::default(),
        };
        let encoded = encode(&record);
        assert_eq!(encoded, br#"{"content":"a: 1"}"#);
        assert_eq!(decode(&encoded), Some(record));
    }

    #[test]
    fn unknown_types_are_text() {
        let kind = |kind: &str| {
            let parameters = BTreeMap::from([("type".to_owned(), kind.to_owned())]);
            ConfigAttributes::from_parameters(&parameters).kind
        };
        assert_eq!([kind("yaml"), kind("exe"), kind("")], ["yaml", "text", ""]);
    }
}
