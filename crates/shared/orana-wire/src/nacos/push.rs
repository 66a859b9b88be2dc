//! Requests that the server sends on the stream, and their acknowledgment.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::config::NacosConfigKey;
use super::naming::ServiceInfo;
use super::payload::Payload;
use super::response::truncate;
use crate::lenient_json::{JsonScalar, text};

/// Maximum number of server abilities that are stored.
const MAX_ABILITIES: usize = 256;

/// A request of the server and its id, which the acknowledgment must repeat.
#[derive(Clone, Debug, PartialEq)]
pub struct PushRequest {
    /// The id; empty if the server sent none.
    pub request_id: String,
    /// The content.
    pub push: ServerPush,
}

/// The content of a server request.
#[derive(Clone, Debug, PartialEq)]
pub enum ServerPush {
    /// `NotifySubscriberRequest`: the instances of a service.
    Service(Box<ServiceInfo>),
    /// `ConfigChangeNotifyRequest`: a configuration has changed.
    Text(NacosConfigKey),
    /// `ClientDetectionRequest`: checks whether the client is alive.
    Detection,
    /// `ConnectResetRequest`: the client must connect to another server.
    Reset {
        /// The address of the suggested server (`ip:port`), if any.
        server: Option<String>,
    },
    /// `SetupAckRequest`: the abilities of the server by name.
    Abilities(BTreeMap<String, bool>),
    /// `ClientConfigMetricRequest` or any other type, by its name.
    Other(String),
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PushBody {
    #[serde(deserialize_with = "text")]
    request_id: String,
    service_info: Option<Box<ServiceInfo>>,
    #[serde(deserialize_with = "text")]
    server_ip: String,
    #[serde(deserialize_with = "text")]
    server_port: String,
    ability_table: Option<BTreeMap<String, JsonScalar>>,
    #[serde(deserialize_with = "text")]
    data_id: String,
    #[serde(deserialize_with = "text")]
    group: String,
    #[serde(deserialize_with = "text")]
    tenant: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PushAcknowledgement<'a> {
    result_code: u16,
    error_code: u16,
    success: bool,
    request_id: &'a str,
}

impl PushRequest {
    /// Decodes a message on the stream. `None` for a response, which needs no acknowledgment.
    ///
    /// # Errors
    /// The body is not valid JSON for its type.
    pub fn read(payload: &Payload) -> Result<Option<PushRequest>, String> {
        let kind = payload.kind();
        if !kind.ends_with("Request") {
            return match kind.ends_with("Response") {
                true => Ok(None),
                false => Err(format!("`{}` is not a request", truncate(kind, 64))),
            };
        }
        let body: PushBody = match payload.body() {
            [] => PushBody::default(),
            body => serde_json::from_slice(body)
                .map_err(|error| format!("cannot decode the body of {}: {error}", truncate(kind, 64)))?,
        };
        let push = match kind {
            "NotifySubscriberRequest" => {
                let info = body.service_info;
                ServerPush::Service(info.ok_or("a NotifySubscriberRequest without a serviceInfo")?)
            }
            "ConfigChangeNotifyRequest" => ServerPush::Text(NacosConfigKey {
                data_id: body.data_id,
                group: body.group,
                tenant: body.tenant,
            }),
            "ClientDetectionRequest" => ServerPush::Detection,
            "ConnectResetRequest" => ServerPush::Reset {
                server: (!body.server_ip.is_empty()).then(|| match &*body.server_port {
                    "" => body.server_ip.clone(),
                    port => format!("{}:{port}", body.server_ip),
                }),
            },
            "SetupAckRequest" => {
                let table = body.ability_table.unwrap_or_default().into_iter();
                let known = table.take(MAX_ABILITIES);
                ServerPush::Abilities(known.filter_map(|(name, can)| Some((name, can.flag()?))).collect())
            }
            other => ServerPush::Other(truncate(other, 64)),
        };
        Ok(Some(PushRequest {
            request_id: body.request_id,
            push,
        }))
    }
}

/// The successful response to a server request with this type name and id. `None` if `kind` is not a
/// request.
pub fn acknowledge(kind: &str, request_id: &str) -> Option<Payload> {
    let kind = kind.strip_suffix("Request")?;
    let acknowledgement = PushAcknowledgement {
        result_code: 200,
        error_code: 0,
        success: true,
        request_id,
    };
    let body = serde_json::to_vec(&acknowledgement).ok()?;
    Some(Payload::new(&format!("{kind}Response"), body, HashMap::new()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(kind: &str, json: &str) -> Result<Option<PushRequest>, String> {
        PushRequest::read(&Payload::new(kind, json.to_owned(), HashMap::new()))
    }

    fn push(kind: &str, json: &str) -> ServerPush {
        read(kind, json).unwrap().unwrap().push
    }

    #[test]
    fn every_type_of_server_request_is_decoded() {
        let list = r#"{"requestId":"7","serviceInfo":{"name":"a","hosts":[]}}"#;
        let pushed = read("NotifySubscriberRequest", list).unwrap().unwrap();
        assert_eq!(pushed.request_id, "7");
        assert!(matches!(pushed.push, ServerPush::Service(info) if info.name == "a"));
        assert_eq!(
            push("ClientDetectionRequest", "{\"requestId\":7}"),
            ServerPush::Detection
        );
        let server = Some("10.0.0.2:8848".to_owned());
        let reset = r#"{"serverIp":"10.0.0.2","serverPort":"8848"}"#;
        assert_eq!(push("ConnectResetRequest", reset), ServerPush::Reset { server });
        assert_eq!(push("ConnectResetRequest", "{}"), ServerPush::Reset { server: None });
        let abilities = push("SetupAckRequest", r#"{"abilityTable":{"a":true,"b":null,"c":"false"}}"#);
        assert_eq!(
            abilities,
            ServerPush::Abilities([("a".to_owned(), true), ("c".to_owned(), false)].into())
        );
        assert!(matches!(
            push("ConfigChangeNotifyRequest", r#"{"dataId":"i","group":"g"}"#),
            ServerPush::Text(key) if key.data_id == "i" && key.tenant.is_empty()
        ));
        assert_eq!(
            push("ClientConfigMetricRequest", "{}"),
            ServerPush::Other("ClientConfigMetricRequest".into())
        );
    }

    #[test]
    fn other_messages_are_responses_or_errors() {
        assert_eq!(read("SetupAckResponse", "no json"), Ok(None));
        for (kind, json) in [
            ("", ""),
            ("Html", "<html>"),
            ("NotifySubscriberRequest", "{}"),
            ("NotifySubscriberRequest", "<html>"),
            ("ClientDetectionRequest", "[]x"),
        ] {
            assert!(read(kind, json).is_err(), "{kind} {json}");
        }
    }

    #[test]
    fn an_acknowledgement_has_the_class_and_the_request_id() {
        let payload = acknowledge("NotifySubscriberRequest", "7").unwrap();
        assert_eq!(payload.kind(), "NotifySubscriberResponse");
        let json: serde_json::Value = serde_json::from_slice(payload.body()).unwrap();
        assert_eq!((&json["requestId"], &json["resultCode"]), (&"7".into(), &200.into()));
        assert_eq!(acknowledge("NotifySubscriberResponse", "7"), None);
    }
}
