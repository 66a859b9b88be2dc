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
    /// Not a field of Curator; see [`PayloadKind::Other`].
    metadata: Option<Value>,
}

/// The payload of Spring Cloud Zookeeper.
const SPRING_CLASS: &str = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";

/// The payload that the readers of a service expect. Curator fails for the whole service if one instance has
/// another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadKind {
    /// An object without a class.
    Metadata,
    /// Spring Cloud's `ZookeeperInstance`.
    Spring,
    /// Any other class, or none at all. Only `null` suits each of them. The metadata is then written to a
    /// top-level field `metadata`, which Curator ignores.
    Other,
}

/// What a node of Curator has besides a [`ServiceInstance`].
#[derive(Clone, Copy, Debug)]
pub struct CuratorNode<'a> {
    /// The name of the node.
    pub id: &'a str,
    /// Milliseconds since 1970.
    pub registered_at: i64,
    /// `sslPort`.
    pub tls_port: Option<u16>,
    /// The payload to write.
    pub payload: PayloadKind,
}

impl PayloadKind {
    /// The kind in the data of a node. `None` if the node is no instance.
    pub fn of_node(data: &[u8]) -> Option<PayloadKind> {
        let instance: PlainInstance = serde_json::from_slice(data).ok()?;
        let Some(Value::Object(payload)) = instance.payload else {
            return Some(PayloadKind::Other);
        };
        Some(match payload.get("@class") {
            None => PayloadKind::Metadata,
            Some(class) if class == SPRING_CLASS => PayloadKind::Spring,
            Some(_) => PayloadKind::Other,
        })
    }
}

/// `sslPort` in the data of a node.
pub fn tls_port_of_node(data: &[u8]) -> Option<u16> {
    serde_json::from_slice::<PlainInstance>(data).ok()?.ssl_port
}

/// The template from which Spring Cloud builds the URI of an instance.
fn uri_spec(has_tls: bool) -> Value {
    let port = if has_tls { "ssl-port" } else { "port" };
    let parts = [
        ("scheme", true),
        ("://", false),
        ("address", true),
        (":", false),
        (port, true),
    ];
    json!({"parts": parts.map(|(value, variable)| json!({"value": value, "variable": variable}))})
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
        self.to_node_json(&CuratorNode {
            id,
            registered_at,
            tls_port: None,
            payload: PayloadKind::Metadata,
        })
    }

    /// The data of a node for readers that expect a certain payload.
    pub fn to_node_json(&self, node: &CuratorNode<'_>) -> String {
        // Java would load the class that this key names.
        let metadata: BTreeMap<_, _> = self.metadata.iter().filter(|(key, _)| *key != "@class").collect();
        let payload = match node.payload {
            PayloadKind::Metadata => json!(metadata),
            PayloadKind::Spring => {
                json!({"@class": SPRING_CLASS, "id": node.id, "name": self.application, "metadata": metadata})
            }
            PayloadKind::Other => Value::Null,
        };
        let mut fields = json!({
            "name": self.application,
            "id": node.id,
            "address": self.host,
            "port": self.port,
            "sslPort": node.tls_port,
            "payload": payload,
            "registrationTimeUTC": node.registered_at,
            "serviceType": "DYNAMIC",
            "uriSpec": (node.payload != PayloadKind::Metadata).then(|| uri_spec(node.tls_port.is_some())),
        });
        if node.payload == PayloadKind::Other
            && !metadata.is_empty()
            && let Some(fields) = fields.as_object_mut()
        {
            fields.insert("metadata".to_owned(), json!(metadata));
        }
        fields.to_string()
    }

    /// Reads the data of a node with any payload. `None` if it has no address and port.
    pub fn from_plain_json(data: &[u8]) -> Option<ServiceInstance> {
        let instance: PlainInstance = serde_json::from_slice(data).ok()?;
        let metadata = match instance.payload.or(instance.metadata) {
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
