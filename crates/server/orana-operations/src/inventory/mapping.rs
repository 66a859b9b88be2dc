//! Finds the providers of an interface among the instances of the applications that Dubbo 3 maps it to. The
//! mapping names no group and no version. Only the metadata document of an instance does.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use orana_core::ServiceKey;
use orana_state::{ServiceDirectory, State};
use orana_wire::discovery::MetadataInfo;
use serde_json::Value;

use super::registration::{RegisteredProcess, ServiceKind, read_directory};
use super::summary::{ProcessGroup, host_hash};

/// An instance of an application, as far as the index needs it for the interfaces of the application.
pub(super) struct MappedInstance {
    /// The hash of the host, and the port.
    pub(super) address: (u32, u16),
    /// The ports of all its protocols.
    pub(super) ports: Vec<u16>,
    pub(super) group: ProcessGroup,
    pub(super) takes_calls: bool,
    /// `None` if the metadata document of its revision is not in the tree.
    pub(super) services: Option<Arc<BTreeSet<ServiceKey>>>,
}

fn read_services(state: &State, application: &str, revision: &str) -> Option<Arc<BTreeSet<ServiceKey>>> {
    let data = state
        .node(&format!("/dubbo/metadata/{application}/{revision}"))?
        .data()?;
    let document = MetadataInfo::from_json(std::str::from_utf8(data).ok()?).ok()?;
    let services = document.services.values();
    let keys = services.map(|service| ServiceKey::new(&service.name, Some(&service.group), Some(&service.version)));
    Some(Arc::new(keys.collect()))
}

impl MappedInstance {
    pub(super) fn read_all(state: &State, directory: &ServiceDirectory) -> Vec<MappedInstance> {
        let mut by_revision = HashMap::new();
        let read = |process: RegisteredProcess| {
            let parameter = |name: &str| process.url.parameter(name).unwrap_or_default().to_owned();
            let endpoints: Vec<Value> = serde_json::from_str(&parameter("dubbo.endpoints")).unwrap_or_default();
            let ports = endpoints
                .iter()
                .filter_map(|endpoint| u16::try_from(endpoint["port"].as_u64()?).ok());
            let services = by_revision
                .entry(parameter("dubbo.metadata.revision"))
                .or_insert_with_key(|revision: &String| read_services(state, process.application(), revision));
            MappedInstance {
                address: (host_hash(&process.address), process.address.port),
                ports: ports.chain([process.address.port]).collect(),
                group: ProcessGroup {
                    application: process.application().into(),
                    release: process.release().into(),
                    is_consumer: false,
                    count: 0,
                },
                takes_calls: process.state == "ok",
                services: services.clone(),
            }
        };
        let processes = read_directory(state, directory).into_iter();
        processes
            .filter(|process| process.kind == ServiceKind::Application)
            .map(read)
            .collect()
    }
}
