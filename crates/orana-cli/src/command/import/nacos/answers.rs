//! The JSON answers of Nacos, with the fields that the import needs. Servers leave fields out or set them to
//! `null`, depending on product and version.

use orana_wire::nacos::Instance;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Login {
    #[serde(deserialize_with = "or_default")]
    pub(super) access_token: String,
}

#[derive(Deserialize)]
pub(super) struct NamespaceList {
    pub(super) data: Vec<NamespaceRow>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct NamespaceRow {
    #[serde(rename = "namespace", deserialize_with = "or_default")]
    pub(super) id: String,
    #[serde(rename = "namespaceShowName", deserialize_with = "or_default")]
    pub(super) name: String,
    #[serde(rename = "namespaceDesc", deserialize_with = "or_default")]
    pub(super) description: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ConfigurationPage {
    /// Nacos leaves the list out if it is empty.
    pub(super) page_items: Option<Vec<ConfigurationRow>>,
    pub(super) pages_available: Option<usize>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ConfigurationRow {
    #[serde(deserialize_with = "or_default")]
    pub(super) data_id: String,
    #[serde(deserialize_with = "or_default")]
    pub(super) group: String,
    pub(super) content: Option<String>,
    #[serde(rename = "type")]
    pub(super) format: Option<String>,
    pub(super) app_name: Option<String>,
    pub(super) encrypted_data_key: Option<String>,
}

/// The answer to `show=all`. A server that does not know the parameter sends the text, which can be JSON as
/// well. The two required fields tell them apart.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ConfigurationDetails {
    #[serde(rename = "dataId")]
    _data_id: IgnoredAny,
    #[serde(rename = "md5")]
    _md5: IgnoredAny,
    pub(super) desc: Option<String>,
    pub(super) config_tags: Option<String>,
    pub(super) schema: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServicePage {
    pub(super) service_list: Vec<ServiceRow>,
    pub(super) count: Option<usize>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ServiceRow {
    #[serde(deserialize_with = "or_default")]
    pub(super) group_name: String,
    #[serde(deserialize_with = "or_default")]
    pub(super) name: String,
    /// The number of its instances, with the disabled ones.
    #[serde(deserialize_with = "or_default")]
    pub(super) ip_count: usize,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ServiceDetails {
    #[serde(deserialize_with = "or_default")]
    pub(super) clusters: Vec<ClusterRow>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ClusterRow {
    #[serde(deserialize_with = "or_default")]
    pub(super) name: String,
}

/// The list for clients, or a page of the list for consoles.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct InstanceRows {
    #[serde(alias = "list", deserialize_with = "or_default")]
    pub(super) hosts: Vec<InstanceRow>,
}

#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum InstanceRow {
    Valid(Instance),
    /// It has no address that a client could call.
    Invalid(IgnoredAny),
}

fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}
