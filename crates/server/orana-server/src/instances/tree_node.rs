//! Translates between instances and the nodes that ZooKeeper clients read and write: Curator's JSON below the
//! directory of an application, and URLs below the directory `providers` of an interface.

use std::collections::BTreeMap;

use orana_core::ServiceUrl;
use orana_core::registry::tree;
use orana_state::{ClientProtocol, InstanceKind, RegistrationRef};
use orana_wire::discovery::{CuratorInstance, ServiceInstance};
use serde_json::{Value, json};

use super::InstanceRecord;

/// [`InstanceRecord::details`] of a copy from another ZooKeeper. Its clients see the data of the original
/// node.
pub(crate) fn copied_node_details(data: &str) -> String {
    json!({ "node": data }).to_string()
}

fn copied_node_data(details: &str) -> Option<String> {
    let mut details: Value = serde_json::from_str(details).ok()?;
    match details.get_mut("node")?.take() {
        Value::String(data) => Some(data),
        _ => None,
    }
}

/// The data of the node that ZooKeeper clients see for a registration of another protocol.
pub(crate) fn tree_data(service: &str, registration: &RegistrationRef<'_>) -> Vec<u8> {
    let Some(record) = InstanceRecord::decode(registration.record) else {
        return Vec::new();
    };
    if registration.protocol == ClientProtocol::Import
        && let Some(data) = record.details.as_deref().and_then(copied_node_data)
    {
        return data.into_bytes();
    }
    let registered_at = registration.registered_at;
    let instance = ServiceInstance {
        application: service.to_owned(),
        host: record.host,
        port: record.port,
        metadata: record.metadata,
    };
    match registration.kind {
        InstanceKind::Plain => instance.to_plain_json(registration.name, registered_at).into_bytes(),
        InstanceKind::DubboApplication => instance.to_curator_json(registered_at).into_bytes(),
        // Dubbo's own clients write the address of their host, and read nothing.
        InstanceKind::DubboProvider => instance.host.into_bytes(),
    }
}

/// Reads an instance that a ZooKeeper client has written. `None` if the node is something else.
pub(crate) fn read_tree_node(
    directory: &str,
    name: &str,
    data: Option<&[u8]>,
) -> Option<(InstanceKind, InstanceRecord)> {
    if tree::category_of_directory(directory).is_some() {
        return read_provider(name).map(|record| (InstanceKind::DubboProvider, record));
    }
    let data = data?;
    let (kind, instance) = match CuratorInstance::from_json(data) {
        Ok(CuratorInstance::Dubbo(instance)) => (InstanceKind::DubboApplication, instance),
        _ => (InstanceKind::Plain, ServiceInstance::from_plain_json(data)?),
    };
    Some((
        kind,
        InstanceRecord::new(&instance.host, instance.port, instance.metadata),
    ))
}

fn read_provider(name: &str) -> Option<InstanceRecord> {
    let url = ServiceUrl::from_node_name(name).ok()?;
    let parameters = url.parameters();
    let mut metadata: BTreeMap<String, String> = parameters
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect();
    metadata.insert("protocol".to_owned(), url.protocol()?.to_owned());
    metadata.insert("path".to_owned(), url.path().unwrap_or_default().to_owned());
    metadata.insert("category".to_owned(), url.category_name().to_owned());
    Some(InstanceRecord::new(url.host()?, url.port().unwrap_or(0), metadata))
}

#[cfg(test)]
mod tests {
    use orana_state::Zxid;

    use super::*;

    fn registration(kind: InstanceKind, record: &[u8]) -> RegistrationRef<'_> {
        RegistrationRef {
            protocol: ClientProtocol::Nacos,
            kind,
            name: "10.0.0.1:8080",
            record,
            lease: None,
            changed: Zxid(1),
            registered_at: 1_700_000_000_000,
            changed_at: 1_700_000_000_000,
        }
    }

    #[test]
    fn zookeeper_clients_read_and_write_the_same_instances() {
        let metadata = BTreeMap::from([("zone".to_owned(), "a".to_owned())]);
        let record = InstanceRecord::new("10.0.0.1", 8080, metadata);
        let bytes = record.encode();
        for kind in [InstanceKind::Plain, InstanceKind::DubboApplication] {
            let data = tree_data("shop", &registration(kind, &bytes));
            assert_eq!(InstanceKind::of_curator_data(Some(&data)), kind);
            let read = read_tree_node("/services/shop", "10.0.0.1:8080", Some(&data));
            assert_eq!(read, Some((kind, record.clone())));
        }
    }

    #[test]
    fn a_copied_node_has_its_original_data() {
        let data = r#"{"address":"h","port":1,"payload":{"@class":"a.B"}}"#;
        let (kind, mut record) = read_tree_node("/services/shop", "1", Some(data.as_bytes())).expect("an instance");
        record.details = Some(copied_node_details(data));
        let bytes = record.encode();
        let copy = RegistrationRef {
            protocol: ClientProtocol::Import,
            ..registration(kind, &bytes)
        };
        assert_eq!(tree_data("shop", &copy), data.as_bytes());
    }

    #[test]
    fn the_data_of_a_plain_instance_are_the_fields_of_curator() {
        let bytes = InstanceRecord::new("h", 1, BTreeMap::new()).encode();
        let data = tree_data("shop", &registration(InstanceKind::Plain, &bytes));
        let fields: serde_json::Map<String, Value> = serde_json::from_slice(&data).expect("an object");
        let mut names: Vec<&str> = fields.keys().map(String::as_str).collect();
        names.sort_unstable();
        let expected = [
            "address",
            "id",
            "name",
            "payload",
            "port",
            "registrationTimeUTC",
            "serviceType",
            "sslPort",
            "uriSpec",
        ];
        assert_eq!(names, expected);
    }

    #[test]
    fn a_provider_has_the_parameters_of_its_url() {
        let name = "dubbo%3A%2F%2F10.0.0.1%3A20880%2Fa.B%3Finterface%3Da.B%26side%3Dprovider";
        let (kind, record) = read_tree_node("/dubbo/a.B/providers", name, None).expect("a provider");
        assert_eq!(
            (kind, record.address().as_str()),
            (InstanceKind::DubboProvider, "10.0.0.1:20880")
        );
        assert_eq!(record.metadata.get("side").map(String::as_str), Some("provider"));
        assert_eq!(record.metadata.get("path").map(String::as_str), Some("a.B"));
        assert_eq!(read_tree_node("/services/shop", "x", Some(b"no json")), None);
    }
}
