//! Translates between instances and the nodes that ZooKeeper clients read and write: Curator's JSON below the
//! directory of an application, and URLs below the directories of an interface.

use std::collections::BTreeMap;

use orana_core::registry::tree;
use orana_core::{ServiceUrl, spring_metadata};
use orana_state::setting::InstanceKey;
use orana_state::{
    ClientProtocol, InstanceKind, InstanceRecord, LeaseId, RegistrationRef, ServiceDirectory, State, path,
};
use orana_wire::discovery::{CuratorInstance, CuratorNode, PayloadKind, ServiceInstance, tls_port_of_node};
use serde::{Deserialize, Serialize};

use super::DEFAULT_WEIGHT;
use super::listed::zone_to_metadata;
use super::origin::CURATOR;
use super::registration::to_service_instance;

/// The nodes of a directory that are looked at to learn which payload its readers expect.
const MAX_SAMPLED_NODES: usize = 8;

/// [`InstanceRecord::details`] of a copy from another ZooKeeper.
#[derive(Serialize, Deserialize)]
struct CopiedNode {
    node: String,
}

/// [`InstanceRecord::details`] of a copy from another ZooKeeper. Its clients see the `data` of the original
/// node.
pub fn copied_node_details(data: &str) -> String {
    let copy = CopiedNode { node: data.to_owned() };
    // A text alone cannot fail.
    serde_json::to_string(&copy).unwrap_or_default()
}

/// Reverses [`copied_node_details`]. `None` for other details.
pub(super) fn copied_node(details: &str) -> Option<String> {
    let copy = serde_json::from_str::<CopiedNode>(details).ok()?;
    Some(copy.node)
}

/// The data of the node that ZooKeeper clients see at `path` for a registration of another protocol.
pub fn tree_data(state: &State, path: &str, registration: &RegistrationRef<'_>) -> Vec<u8> {
    node_data(state, None, path, registration)
}

/// Like [`tree_data`], in a form that the client of one session can read.
pub fn session_tree_data(state: &State, session: LeaseId, path: &str, registration: &RegistrationRef<'_>) -> Vec<u8> {
    node_data(state, Some(session), path, registration)
}

fn node_data(state: &State, reader: Option<LeaseId>, path: &str, registration: &RegistrationRef<'_>) -> Vec<u8> {
    if registration.kind == InstanceKind::DubboProvider && registration.protocol != ClientProtocol::Import {
        // Dubbo's own clients write the address of their host, and read nothing.
        let record = InstanceRecord::decode(registration.record);
        return record.map_or(Vec::new(), |record| record.host.into_bytes());
    }
    let Some(mut record) = full_record(registration) else {
        return Vec::new();
    };
    let details_of_copy = record.details.take().filter(|_| registration.protocol.is_copy());
    if let Some(node) = details_of_copy.as_deref().and_then(copied_node) {
        return node.into_bytes();
    }
    let usual_payload = match details_of_copy.as_deref() {
        // A node from another site keeps the payload that its client wrote there.
        Some(CURATOR) => PayloadKind::Metadata,
        None if registration.protocol == ClientProtocol::Site => PayloadKind::Spring,
        // Curator fails on a payload of any class but the reader's own, so an unknown reader gets none.
        _ => PayloadKind::Other,
    };
    let is_spring_reader = reader.is_some_and(|session| is_spring_session(state, session));
    let directory = ServiceDirectory::public(path::parent(path));
    let instance = InstanceKey::of_address(&record.normalized_address());
    if let Some(setting) = state.setting(&directory, &instance).and_then(|stored| stored.setting) {
        setting.apply_to(&mut record);
    }
    zone_to_metadata(&mut record);
    let is_from_zookeeper = !matches!(usual_payload, PayloadKind::Other);
    if registration.kind == InstanceKind::Plain && !is_from_zookeeper {
        record.normalize_host();
    }
    let tls_port = record.tls_port;
    let application = directory.path.rsplit('/').next().unwrap_or_default();
    let mut instance = to_service_instance(application, record);
    let node = |payload| CuratorNode {
        id: &registration.name,
        registered_at: registration.registered_at.as_millis(),
        tls_port,
        payload,
    };
    let text = match registration.kind {
        InstanceKind::Plain if is_spring_reader => instance.to_node_json(&node(PayloadKind::Spring)),
        InstanceKind::Plain => {
            instance.to_node_json(&node(expected_payload(state, &directory).unwrap_or(usual_payload)))
        }
        // Spring cannot load the class of Dubbo's payload, and a tool that walks all services stops at that error.
        // It must not call the port of Dubbo either.
        InstanceKind::DubboApplication if is_spring_reader => {
            (instance.metadata).insert(spring_metadata::STATUS_KEY.to_owned(), "OUT_OF_SERVICE".to_owned());
            instance.to_node_json(&node(PayloadKind::Spring))
        }
        InstanceKind::DubboApplication => instance.to_curator_json(registration.registered_at.as_millis()),
        InstanceKind::DubboProvider => instance.host,
    };
    text.into_bytes()
}

/// The readers of a service expect the payload that ZooKeeper clients write there.
fn expected_payload(state: &State, directory: &ServiceDirectory) -> Option<PayloadKind> {
    let entries = state.instances(directory).take(MAX_SAMPLED_NODES);
    let nodes = entries.take_while(|entry| entry.protocol.is_none());
    nodes
        .filter(|node| node.class().is_some())
        .find_map(|node| PayloadKind::of_node(node.data))
}

/// Whether the session has registered an instance of Spring Cloud Zookeeper. Dubbo has a session of its own, also in
/// the same process.
fn is_spring_session(state: &State, session: LeaseId) -> bool {
    state.owned_paths(session).take(MAX_SAMPLED_NODES).any(|path| {
        let node = state.node(&path);
        node.is_some_and(|node| node.data().and_then(PayloadKind::of_node) == Some(PayloadKind::Spring))
    })
}

/// Reads an instance that a ZooKeeper client has written. `None` if the node has no address.
///
/// A lock can have an address too; [`orana_state::is_instance_node`] tells them apart.
pub fn read_tree_node(directory: &str, name: &str, data: Option<&[u8]>) -> Option<(InstanceKind, InstanceRecord)> {
    if tree::category_of_directory(directory).is_some() {
        let url = ServiceUrl::from_node_name(name).ok()?;
        return Some((InstanceKind::DubboProvider, record_of_url(&url)?));
    }
    let data = data?;
    let (kind, instance) = match CuratorInstance::from_json(data) {
        Ok(CuratorInstance::Dubbo(instance)) => (InstanceKind::DubboApplication, instance),
        _ => (InstanceKind::Plain, ServiceInstance::from_plain_json(data)?),
    };
    let mut record = InstanceRecord::new(&instance.host, instance.port, instance.metadata);
    record.tls_port = tls_port_of_node(data);
    if kind == InstanceKind::Plain
        && let Some(status) = record.metadata.get(spring_metadata::STATUS_KEY)
    {
        record.enabled = spring_metadata::is_up(status);
    }
    Some((kind, record))
}

pub(super) fn record_of_url(url: &ServiceUrl) -> Option<InstanceRecord> {
    let mut record = InstanceRecord::new(url.host()?, url.port().unwrap_or(0), metadata_of_url(url)?);
    record.weight = weight_of_url(url);
    Some(record)
}

pub(super) fn weight_of_url(url: &ServiceUrl) -> f64 {
    let weight = url.number::<f64>("weight").filter(|weight| weight.is_finite());
    weight.map_or(DEFAULT_WEIGHT, |weight| weight.max(0.0))
}

/// The metadata that Dubbo's Nacos registry makes of a URL.
fn metadata_of_url(url: &ServiceUrl) -> Option<BTreeMap<String, String>> {
    let parameters = url.parameters().map(|(key, value)| (key.to_owned(), value.to_owned()));
    let mut metadata: BTreeMap<String, String> = parameters.collect();
    metadata.insert("protocol".to_owned(), url.protocol()?.to_owned());
    metadata.insert("path".to_owned(), url.path().unwrap_or_default().to_owned());
    metadata.insert("category".to_owned(), url.category_name().to_owned());
    Some(metadata)
}

/// Leaves out the metadata that the URL in `name` has already. They are most of the memory of a provider.
pub(crate) fn omit_url_metadata(name: &str, record: &mut InstanceRecord) {
    let Some(of_url) = ServiceUrl::from_node_name(name)
        .ok()
        .and_then(|url| metadata_of_url(&url))
    else {
        return;
    };
    if of_url.keys().all(|key| record.metadata.contains_key(key)) {
        record.metadata.retain(|key, value| of_url.get(key) != Some(value));
        record.has_url_metadata = true;
    }
}

/// The record of a registration with all its metadata; `None` if it cannot be read.
pub fn full_record(registration: &RegistrationRef<'_>) -> Option<InstanceRecord> {
    decode_record(&registration.name, registration.record)
}

/// The record of the registration with this name, with all its metadata.
pub(super) fn decode_record(name: &str, data: &[u8]) -> Option<InstanceRecord> {
    let mut record = InstanceRecord::decode(data)?;
    if record.has_url_metadata {
        let url = ServiceUrl::from_node_name(name).ok()?;
        let own = std::mem::replace(&mut record.metadata, metadata_of_url(&url)?);
        record.metadata.extend(own);
        record.has_url_metadata = false;
        if record.weight == DEFAULT_WEIGHT {
            record.weight = weight_of_url(&url);
        }
    }
    Some(record)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::fixture::Fixture;

    fn data_of(fixture: &Fixture, name: &str) -> Vec<u8> {
        let path = format!("/services/shop/{name}");
        let node = fixture.state.node(&path).expect("a node");
        tree_data(&fixture.state, &path, &node.registration().expect("a registration"))
    }

    #[test]
    fn zookeeper_clients_read_what_other_clients_have_registered() {
        let mut fixture = Fixture::default();
        fixture.register(ClientProtocol::Nacos, "n", 1, |record| {
            record.zone = Some("west".into());
            record.tls_port = Some(1);
        });
        let (kind, record) = read_tree_node("/services/shop", "n", Some(&data_of(&fixture, "n"))).expect("an instance");
        assert_eq!((kind, record.address().as_str()), (InstanceKind::Plain, "h:1"));
        assert_eq!((record.tls_port, record.metadata["zone"].as_str()), (Some(1), "west"));
    }

    #[test]
    fn the_payload_is_the_one_that_the_readers_of_the_service_expect() {
        let spring = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";
        let spring_payload = format!(r#"{{"@class":"{spring}"}}"#);
        for (written, expected) in [
            (None, "null".to_owned()),
            (
                Some(spring_payload.as_str()),
                format!(r#"{{"@class":"{spring}","id":"n","metadata":{{}},"name":"shop"}}"#),
            ),
            (Some(r#"{"zone":"a"}"#), "{}".to_owned()),
            (Some(r#"{"@class":"a.Details"}"#), "null".to_owned()),
            (Some(r#""a text""#), "null".to_owned()),
        ] {
            let mut fixture = Fixture::default();
            if let Some(payload) = written {
                fixture.create(
                    "/services/shop/z",
                    &format!(r#"{{"name":"shop","id":"z","address":"h","port":9,"registrationTimeUTC":1,"payload":{payload}}}"#),
                );
            }
            fixture.register(ClientProtocol::Eureka, "n", 1, |_| {});
            let data: Value = serde_json::from_slice(&data_of(&fixture, "n")).expect("JSON");
            assert_eq!(data["payload"], serde_json::from_str::<Value>(&expected).expect("JSON"));
        }
    }

    #[test]
    fn a_copied_node_has_its_original_data() {
        let data = r#"{"address":"h","port":1,"payload":{"@class":"a.B"}}"#;
        let mut fixture = Fixture::default();
        fixture.register(ClientProtocol::Import, "1", 1, |record| {
            record.details = Some(copied_node_details(data));
        });
        assert_eq!(data_of(&fixture, "1"), data.as_bytes());
    }

    #[test]
    fn the_metadata_of_a_provider_are_stored_once() {
        let url = ServiceUrl::parse("dubbo://h:1/a.B?interface=a.B&methods=a,b,c&side=provider").expect("a URL");
        let mut registered = record_of_url(&url).expect("a record");
        registered.metadata.insert("added".into(), "1".into());
        let mut stored = registered.clone();
        omit_url_metadata(&url.to_node_name(), &mut stored);
        assert_eq!(stored.metadata.len(), 1);
        let read = decode_record(&url.to_node_name(), &stored.encode());
        assert_eq!(read, Some(registered));
    }

    #[test]
    fn the_status_of_a_node_counts_wherever_its_metadata_is_but_the_weight_does_not() {
        for (metadata, is_enabled, is_serving) in [
            (r#"{"instance_status":"up","weight":"2"}"#, true, true),
            (r#"{"instance_status":"DOWN"}"#, false, false),
            (r#"{"weight":"0"}"#, true, true),
            (r#"{"weight":0}"#, true, true),
            (r#"{"weight":"-1"}"#, true, true),
        ] {
            for field in [
                format!(r#""payload":{{"metadata":{metadata}}}"#),
                format!(r#""payload":{metadata}"#),
                format!(r#""payload":null,"metadata":{metadata}"#),
            ] {
                let mut fixture = Fixture::default();
                fixture.create("/services/shop/z", &format!(r#"{{"address":"h","port":1,{field}}}"#));
                let listing = fixture.listing("/services/shop");
                let instance = &listing.instances_of(None)[0];
                assert_eq!(instance.record().enabled, is_enabled, "{field}");
                assert_eq!(instance.is_serving(), is_serving, "{field}");
            }
        }
    }
}
