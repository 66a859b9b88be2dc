//! Translates instances and consumers of the catalog into the rows of the API.

use std::collections::BTreeMap;

use orana_api::processes::{Consumer, InstanceState, ListState, Pod, Process, Registration};
use orana_api::{MASK, Protocol, Side};
use orana_catalog::{DisabledCause, Health, Instance, Records, Service, describe_health, describe_protocol_kind};
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::masking::is_secret_entry;
use orana_state::ClientProtocol;

pub(super) fn describe_protocol(protocol: Option<ClientProtocol>) -> Protocol {
    match protocol {
        None => Protocol::ZooKeeper,
        Some(ClientProtocol::Nacos) => Protocol::Nacos,
        Some(ClientProtocol::Eureka) => Protocol::Eureka,
        Some(ClientProtocol::Http) => Protocol::Http,
        Some(ClientProtocol::Import) => Protocol::Import,
        Some(ClientProtocol::Site) => Protocol::Site,
    }
}

fn unless_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// `disabling_rule` is the override that disables the instance for all consumers.
pub(super) fn describe_process(
    records: &Records,
    instance: &Instance,
    side: Side,
    disabling_rule: Option<&str>,
    now: Timestamp,
) -> Process {
    let primary = instance.primary();
    let record = instance.record();
    let url = instance.url();
    let health = instance.health(now);
    let registrations = instance.registrations.iter().map(|registration| Registration {
        protocol: describe_protocol(registration.protocol),
        lease: registration.lease.map(|lease| lease.to_string()),
        registered_at: registration.registered_at,
    });
    let mut process = Process {
        address: instance.address.to_string(),
        side,
        application: instance.application().to_string(),
        release: instance.release().to_string(),
        build: url.parameter("revision").map(str::to_owned),
        protocol: url.protocol().unwrap_or_default().to_owned(),
        started_at: primary.started_at,
        weight: (side == Side::Provider).then(|| record.weight / instance.weight_unit()),
        zone: record.zone,
        site: instance.site(),
        pod: records.pod_identity_of(instance).map(|pod| Pod {
            name: pod.name,
            workload: pod.workload,
            node: pod.node,
        }),
        tls_port: record.tls_port,
        tag: url.parameter("dubbo.tag").map(str::to_owned),
        state: describe_health(&health),
        provisional: instance.registrations.iter().any(|one| one.is_provisional),
        serving: side == Side::Provider && instance.is_serving(),
        reason: (health != Health::Up).then(|| health.to_string()),
        disabled_by: None,
        disabled_at: None,
        inherited_at: instance.disable_inherited_at(),
        disabled_until: instance.setting.as_ref().and_then(|setting| setting.disable_ends_at()),
        lease: primary.lease.map(|lease| lease.to_string()),
        registered_through: describe_protocol(primary.protocol),
        registrations: registrations.collect(),
    };
    if let Some(reason) = process.reason.as_mut().filter(|_| process.inherited_at.is_some()) {
        reason.push_str(", inherited from an earlier process at this address");
    }
    if let Health::Disabled(DisabledCause::Operator { by, at }) = health {
        process.disabled_by = Some(by);
        process.disabled_at = Some(at);
    } else if let Some(rule) = disabling_rule
        && process.serving
    {
        process.state = InstanceState::Disabled;
        process.serving = false;
        process.reason = Some(format!("a rule disables it: {rule}"));
    }
    process
}

/// The parameters of the URL of a provider, or its metadata.
pub(super) fn parameters(service: &Service, provider: &Instance, sees_secrets: bool) -> BTreeMap<String, String> {
    let mut parameters: BTreeMap<String, String> = if service.id.key().is_some() {
        let url = service.url_of(provider);
        url.parameters()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    } else {
        provider.record().metadata
    };
    for (name, value) in &mut parameters {
        if !sees_secrets && is_secret_entry(name, value) {
            MASK.clone_into(value);
        }
    }
    parameters
}

pub(super) fn describe_consumer(service: &Service, consumer: orana_catalog::Consumer<'_>) -> Option<Consumer> {
    let label = consumer
        .subscriber
        .map(|subscriber| subscriber.label.clone())
        .unwrap_or_default();
    let list = consumer.subscriber.map(|subscriber| {
        if subscriber.progress.includes(service.revision) {
            ListState::Current
        } else {
            ListState::Behind
        }
    });
    let namespace = service.id.namespace.to_string();
    if let Some(instance) = consumer.registered {
        let primary = instance.primary();
        return Some(Consumer {
            address: instance.address.to_string(),
            namespace: NamespaceId::from_stored(&namespace),
            application: unless_empty(instance.application()).or(label.application),
            release: unless_empty(instance.release()),
            client_version: label.version,
            started_at: Some(primary.started_at),
            lease: primary.lease.map(|lease| lease.to_string()),
            registered: true,
            registered_through: describe_protocol(primary.protocol),
            list,
        });
    }
    let subscriber = consumer.subscriber?;
    Some(Consumer {
        address: subscriber.address.ip().to_canonical().to_string(),
        namespace: NamespaceId::from_stored(&namespace),
        application: label.application,
        release: None,
        client_version: label.version,
        started_at: None,
        lease: subscriber.lease.map(|lease| lease.to_string()),
        registered: false,
        registered_through: describe_protocol_kind(subscriber.protocol),
        list,
    })
}
