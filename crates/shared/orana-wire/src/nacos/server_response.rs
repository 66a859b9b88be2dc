//! Responses and pushes, as a server writes them.

use std::collections::HashMap;

use serde::Serialize;

use super::config::NacosConfigKey;
use super::payload::Payload;

/// The status fields of a response.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ResponseBody<'a, B> {
    result_code: i64,
    error_code: i64,
    success: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    #[serde(flatten)]
    fields: B,
}

/// A request of the server with its id.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PushBody<'a, B> {
    headers: HashMap<(), ()>,
    request_id: &'a str,
    module: &'static str,
    #[serde(flatten)]
    fields: B,
}

/// The fields of a `ConfigQueryResponse` apart from `content`, which a [`FieldEnvelope`] adds.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QueriedConfig<'a> {
    /// The type of the text, for example `yaml`.
    pub content_type: &'a str,
    /// Its checksum.
    pub md5: &'a str,
    /// Milliseconds since 1970.
    pub last_modified: i64,
    /// Set if the client has encrypted the text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encrypted_data_key: Option<&'a str>,
    /// Whether this is the release for certain addresses.
    #[serde(rename = "beta")]
    pub is_beta: bool,
    /// The tag whose release this is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tag: Option<&'a str>,
}

/// The bytes around the last field of a response or push. A server can then encode a large list or config once, and put
/// it into many messages.
#[derive(Clone, Debug)]
pub struct FieldEnvelope {
    /// The beginning of the protobuf message, up to the value of the field.
    pub head: Vec<u8>,
}

impl FieldEnvelope {
    /// What follows the value of the field.
    pub const TAIL: &[u8] = b"}";

    /// Adds the field `name`, with `json_bytes` of JSON, to a result of [`encode_success`] or [`encode_push`].
    pub fn new(mut message: Payload, name: &str, json_bytes: usize) -> FieldEnvelope {
        let field = [",\"", name, "\":"].concat();
        // The protobuf keys of `Payload.body` and `Any.value`: the field number, and the wire type 2.
        const BODY_KEY: u8 = 3 << 3 | 2;
        const VALUE_KEY: u8 = 2 << 3 | 2;

        let body = message.body.take().unwrap_or_default().value;
        let other_fields = body.strip_suffix(Self::TAIL).unwrap_or(&body);
        let value_bytes = other_fields.len() + field.len() + json_bytes + Self::TAIL.len();
        let body_bytes = 1 + prost::length_delimiter_len(value_bytes) + value_bytes;
        let mut head = message.write();
        for (key, length) in [(BODY_KEY, body_bytes), (VALUE_KEY, value_bytes)] {
            head.push(key);
            // A vector always has room.
            let _ = prost::encode_length_delimiter(length, &mut head);
        }
        head.extend_from_slice(other_fields);
        head.extend_from_slice(field.as_bytes());
        FieldEnvelope { head }
    }
}

/// The fields of a `ConfigChangeBatchListenResponse`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ChangedConfigs<'a> {
    /// The keys whose text differs from the client's.
    pub changed_configs: &'a [NacosConfigKey],
}

/// Encodes a successful response. `kind` is the class of the response.
pub fn encode_success(kind: &str, fields: impl Serialize) -> Payload {
    encode(
        kind,
        &ResponseBody {
            result_code: 200,
            error_code: 0,
            success: true,
            message: None,
            fields,
        },
    )
}

/// Encodes a failure. Clients recognize it by its codes, whatever `kind` is.
pub fn encode_failure(kind: &str, result_code: i64, error_code: i64, message: &str) -> Payload {
    encode(
        kind,
        &ResponseBody {
            result_code,
            error_code,
            success: false,
            message: Some(message),
            fields: NoFields {},
        },
    )
}

/// Whether a response of [`encode_success`] or [`encode_failure`] reports an error. Two failures are normal answers:
/// a configuration that does not exist, and a request that overtakes the setup of its connection. Only the first
/// bytes are read, because the status fields come first.
pub fn is_error(response: &Payload) -> bool {
    let body = response.body.as_ref().map_or(&[][..], |body| &body.value);
    let is_normal = match response.metadata.as_ref().map_or("", |metadata| &metadata.kind) {
        "ConfigQueryResponse" => body.starts_with(br#"{"resultCode":500,"errorCode":300,"#),
        "ErrorResponse" => body.starts_with(br#"{"resultCode":500,"errorCode":301,"#),
        _ => false,
    };
    !is_normal && !body.starts_with(br#"{"resultCode":200,"#)
}

/// Encodes a request of the server. The client's response repeats `request_id`.
pub fn encode_push(kind: &str, module: &'static str, request_id: &str, fields: impl Serialize) -> Payload {
    encode(
        kind,
        &PushBody {
            headers: HashMap::new(),
            request_id,
            module,
            fields,
        },
    )
}

/// For messages without fields of their own.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct NoFields {}

fn encode(kind: &str, body: &impl Serialize) -> Payload {
    // Keys are texts and writing to memory cannot fail.
    Payload::new(kind, serde_json::to_vec(body).unwrap_or_default(), HashMap::new())
}

#[cfg(test)]
mod tests {
    use super::super::config::{ConfigChangeBatchListenResponse, ConfigQueryResponse};
    use super::super::naming::SubscribeServiceResponse;
    use super::super::{PushRequest, ResponseError, ServerPush, decode_response};
    use super::*;

    #[test]
    fn our_client_reads_responses_as_they_were_written() {
        let config = QueriedConfig {
            content_type: "text",
            md5: "0",
            last_modified: 1,
            encrypted_data_key: None,
            is_beta: false,
            tag: None,
        };
        let content = br#""text""#;
        let envelope = FieldEnvelope::new(encode_success("ConfigQueryResponse", config), "content", content.len());
        let response = Payload::read(&[&envelope.head[..], content, FieldEnvelope::TAIL].concat()).unwrap();
        let response: ConfigQueryResponse = decode_response(&response).unwrap();
        assert_eq!((&*response.content, &*response.md5), ("text", "0"));

        let failure = encode_failure("ConfigQueryResponse", 500, 300, "config data not exist");
        let failure = decode_response::<ConfigQueryResponse>(&failure);
        assert!(matches!(failure, Err(ResponseError::Rejected { code: 300, .. })));

        let keys = [NacosConfigKey {
            data_id: "d".into(),
            group: "g".into(),
            tenant: "public".into(),
        }];
        let changed = ChangedConfigs { changed_configs: &keys };
        let changed = encode_success("ConfigChangeBatchListenResponse", changed);
        let changed: ConfigChangeBatchListenResponse = decode_response(&changed).unwrap();
        assert_eq!(changed.changed_configs, keys);

        let with_service = |message| {
            // Long enough for lengths of two bytes.
            let service = format!(r#"{{"name":"shop","hosts":[]{}}}"#, " ".repeat(200));
            let envelope = FieldEnvelope::new(message, "serviceInfo", service.len());
            Payload::read(&[&envelope.head, service.as_bytes(), FieldEnvelope::TAIL].concat()).unwrap()
        };
        let response = with_service(encode_success("SubscribeServiceResponse", NoFields {}));
        let response: SubscribeServiceResponse = decode_response(&response).unwrap();
        assert_eq!(response.service_info.unwrap().name, "shop");
        let push = with_service(encode_push("NotifySubscriberRequest", "naming", "7", NoFields {}));
        let push = PushRequest::read(&push).unwrap().unwrap();
        assert_eq!(push.request_id, "7");
        assert!(matches!(push.push, ServerPush::Service(info) if info.hosts.is_some()));
    }
}
