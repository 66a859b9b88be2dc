//! Instances of plain services, such as HTTP servers, in the format of Curator's service discovery.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use super::ServiceInstance;

/// The fields of Curator's `ServiceInstance` that other clients can use.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PlainInstance {
    name: Option<String>,
    address: String,
    port: Option<u16>,
    ssl_port: Option<u16>,
    payload: Option<Value>,
}

impl ServiceInstance {
    /// An instance without metadata. `host` has no brackets.
    pub fn new(application: &str, host: &str, port: u16) -> ServiceInstance {
        ServiceInstance {
            application: application.to_owned(),
            host: host.to_owned(),
            port,
            metadata: BTreeMap::new(),
        }
    }

    /// `HOST:PORT`, with brackets around an IPv6 address.
    pub fn address(&self) -> String {
        match self.host.contains(':') && !self.host.starts_with('[') {
            true => format!("[{}]:{}", self.host, self.port),
            false => self.id(),
        }
    }

    /// The data of a node with the metadata as payload. `registered_at` is in milliseconds since 1970.
    pub fn to_plain_json(&self, id: &str, registered_at: i64) -> String {
        // Java would load the class that this key names.
        let payload: BTreeMap<_, _> = self.metadata.iter().filter(|(key, _)| *key != "@class").collect();
        let fields = json!({
            "name": self.application,
            "id": id,
            "address": self.host,
            "port": self.port,
            "sslPort": null,
            "payload": payload,
            "registrationTimeUTC": registered_at,
            "serviceType": "DYNAMIC",
            "uriSpec": null,
        });
        fields.to_string()
    }

    /// Reads the data of a node with any payload. `None` if it has no address and port.
    pub fn from_plain_json(data: &[u8]) -> Option<ServiceInstance> {
        let instance: PlainInstance = serde_json::from_slice(data).ok()?;
        let metadata = match instance.payload {
            // Spring Cloud nests them.
            Some(Value::Object(mut payload)) => match payload.get_mut("metadata") {
                Some(Value::Object(metadata)) => texts(std::mem::take(metadata)),
                _ => texts(payload),
            },
            _ => BTreeMap::new(),
        };
        let port = instance.port.or(instance.ssl_port)?;
        Some(ServiceInstance {
            application: instance.name.unwrap_or_default(),
            host: instance.address,
            port,
            metadata,
        })
    }
}

fn texts(fields: serde_json::Map<String, Value>) -> BTreeMap<String, String> {
    let fields = fields.into_iter().filter(|(key, _)| key != "@class");
    let text = |value| match value {
        Value::String(text) => Some(text),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
        other => Some(other.to_string()),
    };
    fields.filter_map(|(key, value)| Some((key, text(value)?))).collect()
}
