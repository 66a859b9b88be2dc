//! Reads registrations of all protocols into one form: a URL with parameters.

use orana_core::ServiceUrl;
use orana_core::registry::tree;
use orana_state::{
    ClientProtocol, InstanceAddress, InstanceKind, InstanceRecord, InstanceRef, LeaseId, ServiceDirectory, State,
    drain, kind_of_metadata, path,
};
use orana_wire::discovery::{CuratorInstance, ServiceInstance};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::masking::{MASK, is_secret_name};

/// How the instances of a service are registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ServiceKind {
    /// As Dubbo URLs below an interface.
    Interface,
    /// As instances of a Dubbo 3 application.
    Application,
    /// As instances of any other application.
    Plain,
}

/// One registration of a provider or a consumer.
#[derive(Clone)]
pub(crate) struct RegisteredProcess {
    pub(crate) url: ServiceUrl,
    pub(crate) address: InstanceAddress<'static>,
    pub(crate) kind: ServiceKind,
    pub(crate) is_consumer: bool,
    /// `ok`, `drained`, `suspect` or `unhealthy`.
    pub(crate) state: &'static str,
    pub(crate) lease: Option<LeaseId>,
    pub(super) protocol: Option<ClientProtocol>,
    pub(super) registered_at: i64,
}

/// The encoded interface, or the application, of a directory.
pub(crate) fn name_of_directory(directory: &str) -> &str {
    directory
        .rsplit('/')
        .nth(usize::from(tree::category_of_directory(directory).is_some()))
        .unwrap_or_default()
}

/// Another category of the same interface.
pub(crate) fn sibling(directory: &ServiceDirectory, category: &str) -> Option<ServiceDirectory> {
    tree::category_of_directory(&directory.path)?;
    Some(ServiceDirectory::new(
        &directory.namespace,
        &format!("{}/{category}", path::parent(&directory.path)),
    ))
}

pub(super) fn read_directory(state: &State, directory: &ServiceDirectory) -> Vec<RegisteredProcess> {
    state
        .instances(directory)
        .filter_map(|instance| RegisteredProcess::read(state, &directory.path, &instance))
        .collect()
}

/// The consumers of the interface with these providers.
pub(crate) fn read_consumers(state: &State, providers: &ServiceDirectory) -> Vec<RegisteredProcess> {
    sibling(providers, "consumers").map_or(Vec::new(), |directory| read_directory(state, &directory))
}

/// Dubbo has written `release` since 2.7.
pub(super) fn release_of<'a>(release: Option<&'a str>, protocol_version: Option<&'a str>) -> &'a str {
    release
        .or(protocol_version.map(|version| if version == "2.0.2" { "2.6" } else { version }))
        .unwrap_or_default()
}

pub(super) fn state_of(state: &State, instance: &InstanceRef<'_>, address: &InstanceAddress<'_>) -> &'static str {
    let is_silent = instance
        .protocol
        .and(instance.lease)
        .and_then(|lease| state.silence(lease))
        .is_some_and(|silence| silence.is_silent);
    match instance.lease {
        _ if state.drain_of(address).is_some() => "drained",
        Some(lease) if state.is_suspect(lease) => "suspect",
        _ if is_silent || (instance.protocol.is_some() && !InstanceRecord::takes_calls(instance.data)) => "unhealthy",
        _ => "ok",
    }
}

fn application_url(name: &str, instance: &InstanceRef<'_>) -> Option<(ServiceKind, ServiceUrl)> {
    let record = match instance.protocol {
        Some(_) => InstanceRecord::decode(instance.data)?,
        None => {
            let read = match CuratorInstance::from_json(instance.data) {
                Ok(CuratorInstance::Dubbo(read)) => read,
                _ => ServiceInstance::from_plain_json(instance.data)?,
            };
            InstanceRecord::new(&read.host, read.port, read.metadata)
        }
    };
    let json = |key| {
        record
            .metadata
            .get(key)
            .and_then(|text| serde_json::from_str::<Value>(text).ok())
            .unwrap_or_default()
    };
    let (endpoints, service) = (json("dubbo.endpoints"), json("dubbo.metadata-service.url-params"));
    let (kind, protocol) = match kind_of_metadata(&record.metadata) {
        InstanceKind::Plain => (ServiceKind::Plain, "http"),
        _ => (
            ServiceKind::Application,
            endpoints[0]["protocol"].as_str().unwrap_or("dubbo"),
        ),
    };
    let parameters = record
        .metadata
        .iter()
        .map(|(key, value)| (&**key, &**value))
        .chain(service["release"].as_str().map(|release| ("release", release)));
    let url = ServiceUrl::builder(protocol, &record.host)
        .port(record.port)
        .extend(parameters);
    Some((
        kind,
        url.set("application", name)
            .set_if_absent("weight", record.weight)
            .build(),
    ))
}

impl RegisteredProcess {
    pub(super) fn read(state: &State, directory: &str, instance: &InstanceRef<'_>) -> Option<RegisteredProcess> {
        let (address, is_consumer) = (instance.address(directory)?, !drain::applies_to(directory));
        let (kind, url) = match tree::category_of_directory(directory) {
            Some(_) => (ServiceKind::Interface, ServiceUrl::from_node_name(&instance.name).ok()?),
            None => application_url(name_of_directory(directory), instance)?,
        };
        Some(RegisteredProcess {
            state: if is_consumer {
                "ok"
            } else {
                state_of(state, instance, &address)
            },
            address: address.into_owned(),
            url,
            kind,
            is_consumer,
            lease: instance.lease,
            protocol: instance.protocol,
            registered_at: instance.registered_at,
        })
    }

    pub(crate) fn application(&self) -> &str {
        self.url.parameter("application").unwrap_or_default()
    }

    /// The version of Dubbo.
    pub(crate) fn release(&self) -> &str {
        match self.kind {
            ServiceKind::Plain => "",
            _ => release_of(self.url.parameter("release"), self.url.parameter("dubbo")),
        }
    }

    /// Whether the process reads rules as URLs in the registry only.
    pub(crate) fn is_before_dubbo_27(&self) -> bool {
        ("2.0".."2.7").contains(&self.release())
    }

    pub(crate) fn is_listed(&self) -> bool {
        matches!(self.state, "ok" | "suspect")
    }

    /// Milliseconds since 1970. For a Dubbo process, it stays the same when it registers again.
    pub(crate) fn started_at(&self) -> i64 {
        self.url.number_or("timestamp", self.registered_at)
    }

    pub(crate) fn parameters(&self, sees_secrets: bool) -> Map<String, Value> {
        let show = |(key, value): (&str, &str)| {
            (
                key.to_owned(),
                if sees_secrets || !is_secret_name(key) {
                    value
                } else {
                    MASK
                }
                .into(),
            )
        };
        self.url.parameters().map(show).collect()
    }

    pub(crate) fn to_json(&self, now: i64) -> Value {
        let warm_at = self
            .url
            .number::<i64>("timestamp")
            .map(|start| start.saturating_add(self.url.number_or("warmup", 600_000)));
        let is_warming_up =
            self.state == "ok" && !self.is_consumer && self.kind == ServiceKind::Interface && Some(now) < warm_at;
        json!({
            "address": self.address.to_string(),
            "side": if self.is_consumer { "consumer" } else { "provider" },
            "application": self.application(),
            "release": self.release(),
            "build": self.url.parameter("revision"),
            "protocol": self.url.protocol(),
            "started_at": self.started_at(),
            "weight": (!self.is_consumer).then(|| self.url.number_or::<f64>("weight", 100.0) as i64),
            "tag": self.url.parameter("dubbo.tag"),
            "state": if is_warming_up { "warming_up" } else { self.state },
            "lease": self.lease.map(|lease| lease.to_string()),
            "registered_through": self.protocol.map_or("zookeeper", ClientProtocol::name),
        })
    }
}
