//! An instance of an application, and its JSON form in ZooKeeper (`ServiceInstance` of Curator's service
//! discovery, with Dubbo's payload).

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::metadata_info::NO_SERVICES;
use super::parse_object;
use crate::lenient_json::{integer, text};

/// The payload class of Dubbo. Java readers load the class by this name and fail on any other.
const PAYLOAD_CLASS: &str = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";

/// Keys of the instance metadata (`ServiceInstanceMetadataUtils`).
const REVISION: &str = "dubbo.metadata.revision";
const STORAGE_TYPE: &str = "dubbo.metadata.storage-type";
const METADATA_SERVICE: &str = "dubbo.metadata-service.url-params";
const METADATA_VERSION: &str = "meta-v";
const ENDPOINTS: &str = "dubbo.endpoints";

/// One process of an application, as registries list it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceInstance {
    /// The name of the application.
    pub application: String,
    /// The host for callers.
    pub host: String,
    /// The port of the preferred protocol.
    pub port: u16,
    /// What Dubbo stores with the instance, see the methods.
    pub metadata: BTreeMap<String, String>,
}

/// A port of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceEndpoint {
    /// The port.
    pub port: u16,
    /// The protocol: `dubbo`, `tri`, …
    pub protocol: String,
}

/// Where consumers read the metadata document of an instance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StorageType {
    /// The instance answers itself, through its metadata service.
    #[default]
    Local,
    /// A metadata report has the document.
    Remote,
}

/// How to call the metadata service of an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataServiceAddress {
    /// `dubbo` or `tri`.
    pub protocol: String,
    /// The port.
    pub port: u16,
    /// Whether version 2 of the service, with Protobuf messages, is available.
    pub has_version_2: bool,
}

/// The data of a node `/services/APPLICATION/INSTANCE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CuratorInstance {
    /// An instance of a Dubbo application.
    Dubbo(ServiceInstance),
    /// An instance with the payload of another framework, or without one.
    Other,
}

/// Data that is not an instance.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InstanceError {
    /// The text is not the JSON of an instance.
    #[error("the data is not an instance in JSON: {0}")]
    Json(String),
    /// The instance cannot be called.
    #[error("the instance has no valid address: `{0}`")]
    Address(String),
}

/// The JSON form with a payload of type `P`. The fields are in the order in which Java writes them.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct CuratorRecord<P> {
    #[serde(default, deserialize_with = "text")]
    name: String,
    #[serde(default, deserialize_with = "text")]
    id: String,
    #[serde(default, deserialize_with = "text")]
    address: String,
    #[serde(default, deserialize_with = "integer")]
    port: i64,
    #[serde(default)]
    ssl_port: Value,
    #[serde(default)]
    payload: P,
    #[serde(default, rename = "registrationTimeUTC", deserialize_with = "integer")]
    registration_time_utc: i64,
    #[serde(default, deserialize_with = "text")]
    service_type: String,
    #[serde(default)]
    uri_spec: Value,
}

#[derive(Serialize)]
struct DubboPayload<'a> {
    #[serde(rename = "@class")]
    class: &'static str,
    id: &'a str,
    name: &'a str,
    metadata: &'a BTreeMap<String, String>,
}

impl ServiceInstance {
    /// The identifier within the application: `HOST:PORT`.
    pub fn id(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// The revision of the services. `None` if the instance offers none or does not name it; consumers skip
    /// such instances.
    pub fn revision(&self) -> Option<&str> {
        let revision = self.metadata.get(REVISION)?.trim();
        (!revision.is_empty() && revision != NO_SERVICES).then_some(revision)
    }

    /// Where the metadata document is.
    pub fn storage_type(&self) -> StorageType {
        match self.metadata.get(STORAGE_TYPE).map(String::as_str) {
            Some("remote") => StorageType::Remote,
            _ => StorageType::Local,
        }
    }

    /// The ports by protocol. Empty if the instance does not list them.
    pub fn endpoints(&self) -> Vec<InstanceEndpoint> {
        let listed = self.metadata.get(ENDPOINTS);
        listed
            .and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    /// The port of a protocol: its endpoint, else the port of the instance.
    pub fn port_of(&self, protocol: &str) -> u16 {
        let endpoints = self.endpoints();
        let listed = endpoints.iter().find(|endpoint| endpoint.protocol == protocol);
        listed.map_or(self.port, |endpoint| endpoint.port)
    }

    /// How to call the metadata service. An instance without this entry has it at `dubbo://` on its own port.
    pub fn metadata_service(&self) -> MetadataServiceAddress {
        let parameters: BTreeMap<String, Value> = self
            .metadata
            .get(METADATA_SERVICE)
            .and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default();
        let parameter = |key: &str| match parameters.get(key) {
            Some(Value::String(text)) => Some(text.clone()),
            Some(Value::Number(number)) => Some(number.to_string()),
            _ => None,
        };
        let protocol = parameter("protocol").unwrap_or_else(|| "dubbo".to_owned());
        MetadataServiceAddress {
            port: parameter("port")
                .and_then(|port| port.parse().ok())
                .unwrap_or_else(|| self.port_of(&protocol)),
            // dubbo-go announces version 2 without serving it; it names `dubbo` as the protocol.
            has_version_2: protocol == "tri" && self.metadata.get(METADATA_VERSION).is_some_and(|v| v == "2.0.0"),
            protocol,
        }
    }

    /// Sets the revision of the services.
    pub fn set_revision(&mut self, revision: &str) {
        self.metadata.insert(REVISION.to_owned(), revision.to_owned());
    }

    /// Sets where consumers find the metadata document.
    pub fn set_storage_type(&mut self, storage: StorageType) {
        self.metadata.insert(STORAGE_TYPE.to_owned(), storage.to_string());
    }

    /// Sets the ports by protocol.
    pub fn set_endpoints(&mut self, endpoints: &[InstanceEndpoint]) {
        // A list of numbers and texts always has a JSON form.
        let list = serde_json::to_string(endpoints).unwrap_or_default();
        self.metadata.insert(ENDPOINTS.to_owned(), list);
    }

    /// Announces the metadata service with version 1 at this port. `parameters` describe it as in a provider
    /// URL, for example `release`.
    pub fn set_metadata_service(&mut self, endpoint: &InstanceEndpoint, parameters: &[(&str, &str)]) {
        let port = endpoint.port.to_string();
        let version = if endpoint.protocol == "tri" { "2.0.0" } else { "1.0.0" };
        let own = [
            ("port", &*port),
            ("protocol", &*endpoint.protocol),
            ("version", version),
        ];
        let all: BTreeMap<&str, &str> = parameters.iter().copied().chain(own).collect();
        let text = serde_json::to_string(&all).unwrap_or_default();
        self.metadata.insert(METADATA_SERVICE.to_owned(), text);
        self.metadata.insert(METADATA_VERSION.to_owned(), version.to_owned());
    }

    /// The data of the node in ZooKeeper. `registered` is the time of registration in milliseconds.
    pub fn to_curator_json(&self, registered: i64) -> String {
        let id = self.id();
        let payload = DubboPayload {
            class: PAYLOAD_CLASS,
            id: &id,
            name: &self.application,
            metadata: &self.metadata,
        };
        let record = CuratorRecord {
            name: self.application.clone(),
            address: self.host.clone(),
            port: self.port.into(),
            ssl_port: Value::Null,
            payload,
            registration_time_utc: registered,
            service_type: "DYNAMIC".to_owned(),
            uri_spec: Value::Null,
            id: id.clone(),
        };
        // Texts, numbers and maps with text keys always have a JSON form.
        serde_json::to_string(&record).unwrap_or_default()
    }
}

impl CuratorInstance {
    /// Reads the data of a node in ZooKeeper.
    ///
    /// # Errors
    /// [`InstanceError`] if the data is not an instance, or if a Dubbo instance has no valid address.
    pub fn from_json(data: &[u8]) -> Result<CuratorInstance, InstanceError> {
        let record: CuratorRecord<Value> = parse_object(data).map_err(InstanceError::Json)?;
        let payload = record.payload.as_object();
        let class = payload
            .and_then(|payload| payload.get("@class"))
            .and_then(Value::as_str);
        let (Some(payload), Some(PAYLOAD_CLASS)) = (payload, class) else {
            return Ok(CuratorInstance::Other);
        };
        let address = || InstanceError::Address(format!("{}:{}", record.address, record.port));
        let port = u16::try_from(record.port).map_err(|_| address())?;
        if port == 0 || record.address.is_empty() {
            return Err(address());
        }
        let metadata = payload.get("metadata").and_then(Value::as_object);
        let entries = metadata.into_iter().flatten().filter_map(|(key, value)| {
            let value = match value {
                Value::String(text) => text.clone(),
                Value::Null => return None,
                other => other.to_string(),
            };
            Some((key.clone(), value))
        });
        Ok(CuratorInstance::Dubbo(ServiceInstance {
            metadata: entries.collect(),
            application: record.name,
            host: record.address,
            port,
        }))
    }
}

impl fmt::Display for StorageType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            StorageType::Local => "local",
            StorageType::Remote => "remote",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Written by Dubbo Java 3.3.6.
    const JAVA: &str = r#"{"name":"demo","id":"127.0.0.1:28713","address":"127.0.0.1","port":28713,"sslPort":null,"payload":{"@class":"org.apache.dubbo.registry.zookeeper.ZookeeperInstance","id":"127.0.0.1:28713","name":"demo","metadata":{"dubbo.endpoints":"[{\"port\":28713,\"protocol\":\"dubbo\"}]","dubbo.metadata-service.url-params":"{\"prefer.serialization\":\"hessian2,fastjson2\",\"version\":\"1.0.0\",\"dubbo\":\"2.0.2\",\"release\":\"3.3.6\",\"side\":\"provider\",\"port\":\"28713\",\"protocol\":\"dubbo\"}","dubbo.metadata.revision":"9f3a","dubbo.metadata.storage-type":"local","meta-v":"1.0.0","timestamp":"1700000000000"}},"registrationTimeUTC":1700000000123,"serviceType":"DYNAMIC","uriSpec":null}"#;

    fn dubbo(json: &str) -> ServiceInstance {
        match CuratorInstance::from_json(json.as_bytes()).unwrap() {
            CuratorInstance::Dubbo(instance) => instance,
            CuratorInstance::Other => panic!("not a Dubbo instance: {json}"),
        }
    }

    #[test]
    fn an_instance_of_java_is_read_and_written_unchanged() {
        let instance = dubbo(JAVA);
        assert_eq!(
            (instance.id().as_str(), instance.revision()),
            ("127.0.0.1:28713", Some("9f3a"))
        );
        assert_eq!(instance.storage_type(), StorageType::Local);
        let metadata_service = MetadataServiceAddress {
            protocol: "dubbo".into(),
            port: 28713,
            has_version_2: false,
        };
        assert_eq!(instance.metadata_service(), metadata_service);
        assert_eq!(instance.to_curator_json(1_700_000_000_123), JAVA);
    }

    #[test]
    fn the_announced_version_2_of_dubbo_go_is_not_believed() {
        let go = r#"{"name":"go","id":"h:1","address":"h","port":1,"payload":{"@class":"org.apache.dubbo.registry.zookeeper.ZookeeperInstance","metadata":{"dubbo.metadata-service.url-params":"{\"group\":\"go\",\"port\":\"2\",\"protocol\":\"dubbo\"}","meta-v":"2.0.0"}}}"#;
        let service = dubbo(go).metadata_service();
        assert_eq!(
            (&*service.protocol, service.port, service.has_version_2),
            ("dubbo", 2, false)
        );
    }

    #[test]
    fn own_instances_are_complete() {
        let mut instance = ServiceInstance {
            application: "shop".into(),
            host: "10.0.0.1".into(),
            port: 20880,
            metadata: BTreeMap::new(),
        };
        let endpoints = [(20880, "dubbo"), (50051, "tri")].map(|(port, protocol)| InstanceEndpoint {
            port,
            protocol: protocol.into(),
        });
        instance.set_endpoints(&endpoints);
        instance.set_revision("r1");
        instance.set_storage_type(StorageType::Remote);
        instance.set_metadata_service(&endpoints[0], &[("release", "3.3.6")]);
        let read = dubbo(&instance.to_curator_json(1));
        assert_eq!(read, instance);
        assert_eq!(read.port_of("tri"), 50051);
        assert_eq!(read.port_of("rest"), 20880);
        assert_eq!(read.storage_type(), StorageType::Remote);
        assert_eq!(read.metadata_service().port, 20880);
    }

    #[test]
    fn instances_of_other_frameworks_and_invalid_data_are_told_apart() {
        let spring = r#"{"name":"shop","id":"a1","address":"h","port":8080,"payload":{"@class":"org.springframework.cloud.zookeeper.discovery.ZookeeperInstance","id":"a1"}}"#;
        for foreign in [spring, r#"{"name":"shop","payload":null}"#, "{}"] {
            assert_eq!(
                CuratorInstance::from_json(foreign.as_bytes()),
                Ok(CuratorInstance::Other),
                "{foreign}"
            );
        }
        for invalid in ["", "127.0.0.1", "[]", "{\"name\":"] {
            let error = CuratorInstance::from_json(invalid.as_bytes()).unwrap_err();
            assert!(matches!(error, InstanceError::Json(_)), "{invalid}: {error}");
        }
        let without_port = JAVA.replace("\"port\":28713,\"sslPort\"", "\"port\":0,\"sslPort\"");
        let error = CuratorInstance::from_json(without_port.as_bytes()).unwrap_err();
        assert_eq!(error, InstanceError::Address("127.0.0.1:0".into()));
    }

    #[test]
    fn an_instance_without_services_has_no_revision() {
        let instance = dubbo(&JAVA.replace("\"9f3a\"", "\"0\""));
        assert_eq!(instance.revision(), None);
    }
}
