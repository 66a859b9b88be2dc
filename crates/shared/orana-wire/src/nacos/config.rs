//! The messages of the configuration service: query, publish, remove and listen.

use std::collections::BTreeMap;

use md5::{Digest, Md5};
use serde::de::Deserializer;
use serde::{Deserialize, Serialize};

use super::MAX_NAMES;
use super::response::{NacosRequest, requests, responses};
use crate::lenient_json::{bounded_list, text};

/// The key of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NacosConfigKey {
    /// The id within the group.
    #[serde(deserialize_with = "text")]
    pub data_id: String,
    /// The group.
    #[serde(deserialize_with = "text")]
    pub group: String,
    /// The namespace; empty for `public`.
    #[serde(deserialize_with = "text")]
    pub tenant: String,
}

/// The key of a configuration and the version that the listener has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConfigListenContext {
    /// The key.
    #[serde(flatten)]
    pub key: NacosConfigKey,
    /// Hexadecimal MD5 of the listener's text; empty if it has none.
    #[serde(deserialize_with = "text")]
    pub md5: String,
}

/// The checksum of a text: its MD5 in lowercase hexadecimal digits.
pub fn content_md5(content: &(impl AsRef<[u8]> + ?Sized)) -> String {
    Md5::digest(content).iter().map(|byte| format!("{byte:02x}")).collect()
}

requests! {
    "config";

    /// Queries the text under `key`.
    ConfigQueryRequest -> ConfigQueryResponse {
        #[serde(flatten)] key: NacosConfigKey,
    }

    /// Removes the text under `key`.
    ConfigRemoveRequest -> ConfigRemoveResponse {
        #[serde(flatten)] key: NacosConfigKey,
    }

    /// Starts or stops listening to keys. The response contains the keys whose text is another one.
    ConfigBatchListenRequest -> ConfigChangeBatchListenResponse {
        listen: bool,
        config_listen_contexts: Vec<ConfigListenContext>,
    }
}

/// Publishes a text.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "module", rename = "config", rename_all = "camelCase")]
pub struct ConfigPublishRequest<'t> {
    headers: BTreeMap<(), ()>,
    addition_map: BTreeMap<(), ()>,
    #[serde(flatten)]
    key: NacosConfigKey,
    content: &'t str,
    #[serde(skip_serializing_if = "Option::is_none")]
    cas_md5: Option<&'t str>,
}

impl<'t> ConfigPublishRequest<'t> {
    /// Publishes `content` under `key`.
    pub fn new(key: NacosConfigKey, content: &'t str) -> ConfigPublishRequest<'t> {
        ConfigPublishRequest {
            headers: BTreeMap::new(),
            addition_map: BTreeMap::new(),
            key,
            content,
            cas_md5: None,
        }
    }

    /// Publishes the text only in place of one with this MD5 checksum.
    pub fn replacing(self, md5: &'t str) -> ConfigPublishRequest<'t> {
        ConfigPublishRequest {
            cas_md5: Some(md5),
            ..self
        }
    }
}

impl NacosRequest for ConfigPublishRequest<'_> {
    const KIND: &'static str = "ConfigPublishRequest";
    type Response = ConfigPublishResponse;
}

responses! {
    /// A configuration.
    ConfigQueryResponse {
        /// The text.
        #[serde(deserialize_with = "text")]
        content: String,
        /// The server's MD5 of the text.
        #[serde(deserialize_with = "text")]
        md5: String,
    }

    /// The configuration was published.
    ConfigPublishResponse {}

    /// The configuration was removed.
    ConfigRemoveResponse {}

    /// The keys whose text has changed. (The class name does not match that of the request.)
    ConfigChangeBatchListenResponse {
        /// The keys, at most [`MAX_NAMES`].
        #[serde(deserialize_with = "keys")]
        changed_configs: Vec<NacosConfigKey>,
    }
}

fn keys<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<NacosConfigKey>, D::Error> {
    let list = bounded_list(deserializer, MAX_NAMES, Some)?;
    Ok(list.items.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::super::{Payload, decode_response, encode_request};
    use super::*;

    fn key() -> NacosConfigKey {
        NacosConfigKey {
            data_id: "com.a.B::.configurators".into(),
            group: "dubbo".into(),
            tenant: String::new(),
        }
    }

    #[test]
    fn requests_have_the_json_format_of_nacos() {
        let listening = ConfigListenContext {
            key: key(),
            md5: "0123".into(),
        };
        let payload = encode_request(&ConfigBatchListenRequest::new(true, vec![listening]), HashMap::new()).unwrap();
        let json: serde_json::Value = serde_json::from_slice(payload.body()).unwrap();
        let expected = serde_json::json!({"headers": {}, "module": "config", "listen": true, "configListenContexts": [
            {"dataId": "com.a.B::.configurators", "group": "dubbo", "tenant": "", "md5": "0123"}]});
        assert_eq!(json, expected);
        let payload = encode_request(&ConfigPublishRequest::new(key(), "text"), HashMap::new()).unwrap();
        let json: serde_json::Value = serde_json::from_slice(payload.body()).unwrap();
        assert_eq!(
            (&json["content"], &json["dataId"]),
            (&"text".into(), &"com.a.B::.configurators".into())
        );
    }

    #[test]
    fn the_changed_keys_of_a_response_are_decoded() {
        let json = r#"{"resultCode":200,"changedConfigs":[{"dataId":"com.a.B::.configurators","group":"dubbo","tenant":null}]}"#;
        let payload = Payload::new("ConfigChangeBatchListenResponse", json.to_owned(), HashMap::new());
        let changed: ConfigChangeBatchListenResponse = decode_response(&payload).unwrap();
        assert_eq!(changed.changed_configs, [key()]);
    }
}
