//! Translates between the instances of Eureka and the records that all protocols share.

use orana_catalog::{ListedEntry, NewRegistration, application_directory};
use orana_core::Timestamp;
use orana_member::simulation::{Bug, has_bug};
use orana_state::setting::OverrideStatus;
use orana_state::{
    Address, ClientProtocol, InstanceKind, InstanceRecord, LeaseId, RegistrationKey, RegistrationOwner,
    ServiceDirectory,
};
use orana_wire::eureka::{
    DocumentFormat, InstanceDetail, InstanceInfo, InstancePort, InstanceStatus, LeaseInfo, decode_instance,
};
use orana_wire::spring::ManagementMetadata;
use serde::Deserialize;

use crate::status_rules::effective_status;

/// The secure port that Spring's clients send if they have none.
const UNUSED_SECURE_PORT: u16 = 443;

/// The time of a registration and of its last change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordTimes {
    pub(crate) registered_at: Timestamp,
    pub(crate) changed_at: Timestamp,
}

/// The directory of an instance. Eureka knows the name of an application only in capitals. Spring Cloud sends
/// its true spelling as the virtual address.
pub(crate) fn directory_of(instance: &InstanceInfo) -> ServiceDirectory {
    let mut names = instance.vip_address.iter().flat_map(|names| names.split(','));
    match names.find(|name| name.to_uppercase() == instance.app) {
        Some(spelled) => application_directory(spelled),
        None => application_directory(&instance.app.to_lowercase()),
    }
}

pub(crate) fn registration_key(directory: &ServiceDirectory, id: &str) -> RegistrationKey {
    RegistrationKey {
        namespace: directory.namespace.clone(),
        directory: directory.path.clone(),
        name: id.into(),
        protocol: ClientProtocol::Eureka,
        client: None,
    }
}

/// The registration of an instance in another server, as a copy that its own one replaces.
pub fn imported_registration(instance: &InstanceInfo, lease: LeaseId) -> NewRegistration {
    let (kind, record) = to_record(instance);
    NewRegistration {
        key: RegistrationKey {
            protocol: ClientProtocol::Import,
            ..registration_key(&directory_of(instance), &instance.instance_id)
        },
        kind,
        record,
        owner: RegistrationOwner::Lease(lease),
    }
}

/// The stored form of an instance that a Eureka client registers.
pub(crate) fn to_record(instance: &InstanceInfo) -> (InstanceKind, InstanceRecord) {
    let tls_port = instance.secure_port.enabled.then_some(instance.secure_port.number);
    let port = match tls_port {
        Some(tls_port) if !instance.port.enabled => tls_port,
        _ => instance.port.number,
    };
    let record = InstanceRecord {
        enabled: instance.status != InstanceStatus::OutOfService,
        healthy: matches!(instance.status, InstanceStatus::Up | InstanceStatus::OutOfService),
        is_starting: instance.status == InstanceStatus::Starting,
        tls_port,
        details: Some(DocumentFormat::Json.instance(instance, InstanceDetail::Sparse)),
        ..InstanceRecord::new(callable_host(instance), port, instance.metadata.clone())
    };
    if is_dubbo_port(instance, port) {
        (InstanceKind::DubboApplication, record)
    } else {
        (InstanceKind::Plain, record)
    }
}

/// Clients of other protocols may not know the host names of Eureka's clients, which are often those of
/// containers. A host name that is an address was chosen on purpose.
fn callable_host(instance: &InstanceInfo) -> &str {
    let is_address = |host: &str| Address::new(host, 0).ip().is_some();
    if !is_address(&instance.host_name) && is_address(&instance.ip_addr) {
        &instance.ip_addr
    } else {
        &instance.host_name
    }
}

/// Whether the port speaks Dubbo's protocols, so that other clients cannot call it. Dubbo lists its ports in
/// the metadata. A Spring application with Dubbo has its web port here.
fn is_dubbo_port(instance: &InstanceInfo, port: u16) -> bool {
    #[derive(Deserialize)]
    struct DubboEndpoint {
        port: u16,
    }
    let endpoints = instance.metadata.get("dubbo.endpoints");
    let endpoints = endpoints.and_then(|endpoints| serde_json::from_str::<Vec<DubboEndpoint>>(endpoints).ok());
    endpoints.is_some_and(|endpoints| endpoints.iter().any(|endpoint| endpoint.port == port))
}

/// The instance that a Eureka client has registered. `None` if a newer version has stored it.
pub(crate) fn from_record(app: &str, id: &str, record: InstanceRecord, times: RecordTimes) -> Option<InstanceInfo> {
    let mut instance = decode_instance(record.details?.as_bytes()).ok()?;
    app.clone_into(&mut instance.app);
    id.clone_into(&mut instance.instance_id);
    instance.metadata = record.metadata;
    set_times(&mut instance, times);
    Some(instance)
}

/// The time between two renewals, as the client has named it.
pub fn renewal_interval(record: &InstanceRecord) -> Option<std::time::Duration> {
    let instance = decode_instance(record.details.as_ref()?.as_bytes()).ok()?;
    let seconds = Some(instance.lease.renewal_interval).filter(|seconds| *seconds > 0)?;
    Some(std::time::Duration::from_secs(seconds))
}

/// An instance as Eureka clients see it. `service` is the name that callers look up.
pub(crate) fn to_listed(app: &str, service: &str, entry: &ListedEntry<'_>) -> InstanceInfo {
    let registration = entry.registration;
    let id = registration.id();
    let record = entry.record();
    let times = RecordTimes {
        registered_at: registration.registered_at,
        changed_at: registration.changed_at,
    };
    let own = match registration.origin {
        Some(ClientProtocol::Eureka | ClientProtocol::Import) => from_record(app, &id, record.clone(), times),
        _ => None,
    };
    let status = match (entry.is_enabled(), entry.is_healthy()) {
        (false, _) => InstanceStatus::OutOfService,
        (true, true) => InstanceStatus::Up,
        (true, false) if entry.is_starting() => InstanceStatus::Starting,
        (true, false) => InstanceStatus::Down,
    };
    let mut listed = own.unwrap_or_else(|| InstanceInfo {
        instance_id: id.to_string(),
        app: app.to_owned(),
        status,
        ..of_other_protocol(service, record, times)
    });
    if entry.instance.is_remote() {
        // The other site has laid the settings of its operators over the record, but not over the details.
        listed.status = status;
    }
    let overridden = entry.set_status().map(to_eureka_status);
    if overridden.is_some() || registration.protocol != Some(ClientProtocol::Import) {
        lay_status_over(&mut listed, overridden);
    }
    // Eureka has no weights, and its clients call every instance that is UP. Only lists show this status. It is neither
    // stored nor reported as an override, so heartbeats and replication cannot make it permanent.
    if listed.status == InstanceStatus::Up && !entry.is_callable() {
        listed.status = InstanceStatus::OutOfService;
    }
    listed
}

/// Applies the status that an operator has set through any protocol.
pub(crate) fn lay_status_over(instance: &mut InstanceInfo, overridden: Option<InstanceStatus>) {
    instance.status = effective_status(instance.status, overridden);
    instance.overridden_status = overridden.unwrap_or_default();
}

/// The fields that Eureka clients need, apart from names and status.
fn of_other_protocol(service: &str, record: InstanceRecord, times: RecordTimes) -> InstanceInfo {
    let has_only_tls = record.tls_port == Some(record.port);
    let scheme = if has_only_tls { "https" } else { "http" };
    let health_url = health_url(scheme, &record);
    let address = Address::new(record.host, record.port);
    // Clients split a virtual address at commas, so `cart,bank` would be found as `bank`, which its author may not own.
    let is_one_name = !service.contains(',') && service.trim() == service;
    let vip_address = (is_one_name || has_bug(Bug::SplitVirtualAddress)).then(|| service.to_owned());
    let mut listed = InstanceInfo {
        home_page_url: Some(format!("{scheme}://{address}/")),
        secure_health_check_url: has_only_tls.then(|| health_url.clone()),
        health_check_url: Some(health_url),
        // Spring builds its URLs from the host name.
        host_name: address.url_host().into_owned(),
        ip_addr: address.host.into_owned(),
        port: InstancePort {
            number: record.port,
            enabled: !has_only_tls,
        },
        secure_port: InstancePort {
            number: record.tls_port.unwrap_or(UNUSED_SECURE_PORT),
            enabled: record.tls_port.is_some(),
        },
        metadata: record.metadata,
        secure_vip_address: vip_address.clone(),
        vip_address,
        ..InstanceInfo::default()
    };
    set_times(&mut listed, times);
    listed.last_dirty = listed.last_updated;
    listed.lease.up_since = listed.lease.registered_at;
    listed
}

/// Every client of Eureka registers such a URL, so Spring Boot Admin drops an instance without one. This is the URL
/// that it would derive from the metadata in any other registry.
fn health_url(scheme: &str, record: &InstanceRecord) -> String {
    let management = ManagementMetadata::read(&record.metadata);
    let scheme = management.scheme.unwrap_or(scheme);
    let host = management.host.unwrap_or(&record.host);
    let address = Address::new(host, management.port.unwrap_or(record.port));
    format!("{scheme}://{address}{}", management.health_path())
}

pub(crate) fn to_eureka_status(status: OverrideStatus) -> InstanceStatus {
    match status {
        OverrideStatus::Up => InstanceStatus::Up,
        OverrideStatus::OutOfService => InstanceStatus::OutOfService,
        OverrideStatus::Down => InstanceStatus::Down,
        OverrideStatus::Starting => InstanceStatus::Starting,
        OverrideStatus::Unknown => InstanceStatus::Unknown,
    }
}

pub(crate) fn to_override_status(status: InstanceStatus) -> OverrideStatus {
    match status {
        InstanceStatus::Up => OverrideStatus::Up,
        InstanceStatus::OutOfService => OverrideStatus::OutOfService,
        InstanceStatus::Down => OverrideStatus::Down,
        InstanceStatus::Starting => OverrideStatus::Starting,
        InstanceStatus::Unknown => OverrideStatus::Unknown,
    }
}

fn set_times(instance: &mut InstanceInfo, times: RecordTimes) {
    let [registered_at, changed_at] =
        [times.registered_at, times.changed_at].map(|time| u64::try_from(time.as_millis()).unwrap_or_default());
    instance.last_updated = changed_at;
    instance.lease = LeaseInfo {
        registered_at,
        // Renewals are not a part of the state.
        renewed_at: changed_at,
        ..instance.lease
    };
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use orana_wire::eureka::DataCenter;

    use super::*;

    fn instance() -> InstanceInfo {
        InstanceInfo {
            instance_id: "a1".into(),
            app: "SHOP".into(),
            host_name: "box".into(),
            ip_addr: "10.0.0.1".into(),
            port: InstancePort {
                number: 8080,
                enabled: true,
            },
            status: InstanceStatus::Up,
            metadata: BTreeMap::from([("zone".to_owned(), "a".to_owned())]),
            vip_address: Some("shop".into()),
            data_center: DataCenter::Amazon(BTreeMap::from([("vpc-id".to_owned(), "1".to_owned())])),
            last_dirty: 7,
            ..InstanceInfo::default()
        }
    }

    #[test]
    fn a_registered_instance_is_listed_as_it_was() {
        let (kind, record) = to_record(&instance());
        assert_eq!(
            (kind, record.address().as_str()),
            (InstanceKind::Plain, "10.0.0.1:8080")
        );
        let times = RecordTimes {
            registered_at: Timestamp::from_millis(1000),
            changed_at: Timestamp::from_millis(2000),
        };
        let mut listed = from_record("SHOP", "a1", record, times).expect("an instance");
        assert_eq!((listed.last_updated, listed.lease.registered_at), (2000, 1000));
        (listed.last_updated, listed.lease) = (0, LeaseInfo::default());
        assert_eq!(listed, instance());
    }

    #[test]
    fn other_clients_get_an_address_that_they_can_call() {
        let host = |host_name: &str, ip_addr: &str| {
            let (_, record) = to_record(&InstanceInfo {
                host_name: host_name.into(),
                ip_addr: ip_addr.into(),
                ..instance()
            });
            record.host
        };
        assert_eq!(host("box", "10.0.0.1"), "10.0.0.1");
        assert_eq!(host("127.0.0.1", "10.0.0.1"), "127.0.0.1");
        assert_eq!(host("box", "unknown"), "box");
    }

    #[test]
    fn a_port_of_dubbo_is_told_from_the_web_port_of_the_same_application() {
        let kind = |port: u16| {
            let mut instance = instance();
            let endpoints = r#"[{"port":20880,"protocol":"dubbo"}]"#;
            instance.metadata.insert("dubbo.endpoints".into(), endpoints.into());
            instance.port.number = port;
            to_record(&instance).0
        };
        assert_eq!(kind(20880), InstanceKind::DubboApplication);
        assert_eq!(kind(8080), InstanceKind::Plain);
    }

    #[test]
    fn an_instance_of_another_protocol_has_the_fields_that_eureka_clients_need() {
        let times = RecordTimes {
            registered_at: Timestamp::from_millis(1000),
            changed_at: Timestamp::from_millis(2000),
        };
        for (tls_port, page, port_enabled, secure) in [
            (None, "http://[::1]:80/", true, (443, false)),
            (Some(8443), "http://[::1]:80/", true, (8443, true)),
            (Some(80), "https://[::1]:80/", false, (80, true)),
        ] {
            let record = InstanceRecord {
                tls_port,
                ..InstanceRecord::new("::1", 80, BTreeMap::new())
            };
            let listed = of_other_protocol("shop", record, times);
            assert_eq!(listed.vip_address.as_deref(), Some("shop"));
            assert_eq!(listed.home_page_url.as_deref(), Some(page));
            assert_eq!(listed.port.enabled, port_enabled);
            assert_eq!((listed.secure_port.number, listed.secure_port.enabled), secure);
            assert_eq!(listed.last_dirty, 2000);
        }
    }

    #[test]
    fn the_health_url_of_another_protocol_follows_the_metadata_of_spring() {
        for (key, value, expected) in [
            ("zone", "a", "http://[::1]:80/actuator/health"),
            ("management.port", "81", "http://[::1]:81/actuator/health"),
            ("management.port", "none", "http://[::1]:80/actuator/health"),
            ("management.scheme", "https", "https://[::1]:80/actuator/health"),
            ("management.address", "box", "http://box:80/actuator/health"),
            (
                "management.context-path",
                "/shop/manage/",
                "http://[::1]:80/shop/manage/health",
            ),
            ("management.context-path", "/", "http://[::1]:80/health"),
            (
                "health.path",
                "health/liveness",
                "http://[::1]:80/actuator/health/liveness",
            ),
        ] {
            let record = InstanceRecord::new("::1", 80, BTreeMap::from([(key.to_owned(), value.to_owned())]));
            assert_eq!(health_url("http", &record), expected);
        }
    }

    #[test]
    fn the_virtual_address_spells_the_name_of_the_service() {
        for (vip_address, expected) in [
            (Some("userService"), "/services/userService"),
            (Some("front,UserService"), "/services/UserService"),
            (Some("front"), "/services/userservice"),
            (None, "/services/userservice"),
        ] {
            let instance = InstanceInfo {
                app: "USERSERVICE".into(),
                vip_address: vip_address.map(str::to_owned),
                ..instance()
            };
            assert_eq!(&*directory_of(&instance).path, expected);
        }
    }
}
