//! The JSON answers of Nacos, with the fields that import and export need. Servers leave fields out or set them to
//! `null`, depending on product and version.

use std::collections::BTreeMap;

use orana_api::client::excerpt;
use orana_wire::nacos::{Instance, content_md5};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Each answer of version 3. A failure can have the status 200.
#[derive(Deserialize)]
pub(super) struct Envelope<T> {
    code: i64,
    message: Option<String>,
    data: Option<T>,
}

impl<T> Envelope<T> {
    /// The data, or the reason why there are none.
    pub(super) fn into_data(self) -> Result<T, String> {
        match self.data {
            Some(data) if self.code == 0 => Ok(data),
            _ => Err(format!("code {}: {}", self.code, self.message.unwrap_or_default())),
        }
    }
}

/// Checks the answer to a change. Version 1 rejects some changes with the status 200 and `false`.
pub(super) fn check_change(response: &[u8]) -> Result<(), String> {
    let is_done = match serde_json::from_slice::<Value>(response) {
        Ok(Value::Bool(is_done)) => is_done,
        Ok(Value::Object(envelope)) => {
            let code = envelope.get("code").and_then(Value::as_i64);
            matches!(code, Some(0 | 200)) && envelope.get("data") != Some(&Value::Bool(false))
        }
        _ => response.trim_ascii() == b"ok",
    };
    if is_done {
        Ok(())
    } else {
        Err(format!("the server returned `{}`", excerpt(response)))
    }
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
pub(super) struct ConfigPage {
    /// Nacos leaves the list out if it is empty.
    pub(super) page_items: Option<Vec<ConfigRow>>,
    pub(super) pages_available: Option<usize>,
}

/// Version 3 has no text in it.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ConfigRow {
    #[serde(deserialize_with = "or_default")]
    pub(super) data_id: String,
    #[serde(alias = "groupName", deserialize_with = "or_default")]
    pub(super) group: String,
    pub(super) content: Option<String>,
    pub(super) md5: Option<String>,
    #[serde(rename = "type")]
    pub(super) format: Option<String>,
    pub(super) app_name: Option<String>,
    pub(super) encrypted_data_key: Option<String>,
    /// r-nacos reports the description only here.
    pub(super) desc: Option<String>,
}

/// One configuration for administrators: `show=all` in version 1.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ConfigDetails {
    #[serde(deserialize_with = "or_default")]
    pub(super) data_id: String,
    pub(super) content: Option<String>,
    /// Of the stored text.
    pub(super) md5: Option<String>,
    #[serde(rename = "type")]
    pub(super) format: Option<String>,
    pub(super) app_name: Option<String>,
    pub(super) encrypted_data_key: Option<String>,
    pub(super) desc: Option<String>,
    pub(super) config_tags: Option<String>,
    pub(super) schema: Option<String>,
    /// Milliseconds since 1970; 0 if unknown.
    #[serde(deserialize_with = "or_default")]
    pub(super) create_time: i64,
    /// Milliseconds since 1970; 0 if unknown.
    #[serde(deserialize_with = "or_default")]
    pub(super) modify_time: i64,
}

impl ConfigDetails {
    /// Whether a plugin of the server has decrypted the text for this answer.
    pub(super) fn is_decrypted(&self) -> bool {
        let has_key = self.encrypted_data_key.as_ref().is_some_and(|key| !key.is_empty());
        has_key && self.content.as_deref().map(content_md5) != self.md5
    }
}

/// One configuration for clients, in version 3.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServedConfig {
    pub(super) content: String,
    pub(super) encrypted_data_key: Option<String>,
}

/// Services with their instances, in version 3.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServiceDetailPage {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) page_items: Vec<ServiceWithInstances>,
    pub(super) pages_available: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServiceWithInstances {
    pub(super) group_name: String,
    pub(super) service_name: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) cluster_map: BTreeMap<String, InstanceRows>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServicePage {
    #[serde(alias = "pageItems")]
    pub(super) service_list: Vec<ServiceRow>,
    #[serde(alias = "totalCount")]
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
    #[serde(deserialize_with = "or_default")]
    pub(super) healthy_instance_count: usize,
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

pub(super) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_needs_a_clear_yes() {
        for (response, is_done) in [
            ("true", true),
            ("ok", true),
            (r#"{"code":0,"message":"success","data":"ok"}"#, true),
            (r#"{"code":0,"message":"success","data":true}"#, true),
            ("false", false),
            (r#"{"code":0,"message":"success","data":false}"#, false),
            (r#"{"code":30000,"message":"server error","data":null}"#, false),
            ("<html>Log in</html>", false),
            ("", false),
        ] {
            assert_eq!(check_change(response.as_bytes()).is_ok(), is_done, "{response}");
        }
    }
}
