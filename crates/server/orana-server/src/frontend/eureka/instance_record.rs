//! Translates between the instances of Eureka and the records that all protocols share.

use std::net::IpAddr;

use orana_state::{ClientProtocol, InstanceKind};
use orana_wire::eureka::{
    DocumentFormat, InstanceDetail, InstanceInfo, InstancePort, InstanceStatus, LeaseInfo, decode_instance,
};
use serde::Deserialize;

use crate::instances::{Instance, InstanceRecord};

/// The time of a registration and of its last change, in milliseconds since 1970.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordTimes {
    pub(super) registered_at: i64,
    pub(super) changed_at: i64,
}

/// The stored form of an instance that a Eureka client registers.
pub(super) fn to_record(instance: &InstanceInfo) -> (InstanceKind, InstanceRecord) {
    let port = match (instance.port, instance.secure_port) {
        (port, secure) if !port.enabled && secure.enabled => secure.number,
        (port, _) => port.number,
    };
    let mut record = InstanceRecord::new(callable_host(instance), port, instance.metadata.clone());
    record.enabled = instance.status != InstanceStatus::OutOfService;
    record.healthy = matches!(instance.status, InstanceStatus::Up | InstanceStatus::OutOfService);
    record.details = Some(DocumentFormat::Json.instance(instance, InstanceDetail::Sparse));
    let kind = match is_dubbo_port(instance, port) {
        true => InstanceKind::DubboApplication,
        false => InstanceKind::Plain,
    };
    (kind, record)
}

/// Clients of other protocols may not know the host names of Eureka's clients, which are often those of
/// containers. A host name that is an address was chosen on purpose.
fn callable_host(instance: &InstanceInfo) -> &str {
    let is_address = |host: &str| host.parse::<IpAddr>().is_ok();
    match !is_address(&instance.host_name) && is_address(&instance.ip_addr) {
        true => &instance.ip_addr,
        false => &instance.host_name,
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
pub(super) fn from_record(app: &str, id: &str, record: InstanceRecord, times: RecordTimes) -> Option<InstanceInfo> {
    let mut instance = decode_instance(record.details?.as_bytes()).ok()?;
    app.clone_into(&mut instance.app);
    id.clone_into(&mut instance.instance_id);
    instance.metadata = record.metadata;
    set_times(&mut instance, times);
    Some(instance)
}

/// The time between two renewals, as the client has named it.
pub(crate) fn renewal_interval(record: &InstanceRecord) -> Option<std::time::Duration> {
    let instance = decode_instance(record.details.as_ref()?.as_bytes()).ok()?;
    let seconds = Some(instance.lease.renewal_interval).filter(|seconds| *seconds > 0)?;
    Some(std::time::Duration::from_secs(seconds))
}

/// An instance as Eureka clients see it. `service` is the name that callers look up.
pub(super) fn to_listed(app: &str, service: &str, instance: &Instance) -> InstanceInfo {
    let record = &instance.record;
    let times = RecordTimes {
        registered_at: instance.registered_at,
        changed_at: instance.changed_at,
    };
    if matches!(instance.protocol, Some(ClientProtocol::Eureka | ClientProtocol::Import))
        && let Some(own) = from_record(app, &instance.id, record.clone(), times)
    {
        return own;
    }
    let mut listed = InstanceInfo {
        instance_id: instance.id.to_string(),
        app: app.to_owned(),
        host_name: record.host.clone(),
        ip_addr: record.host.clone(),
        port: InstancePort {
            number: record.port,
            enabled: true,
        },
        // The number that Spring's clients send if they have none.
        secure_port: InstancePort {
            number: 443,
            enabled: false,
        },
        status: match (record.enabled, record.healthy) {
            (false, _) => InstanceStatus::OutOfService,
            (true, false) => InstanceStatus::Down,
            (true, true) => InstanceStatus::Up,
        },
        metadata: record.metadata.clone(),
        vip_address: Some(service.to_owned()),
        secure_vip_address: Some(service.to_owned()),
        home_page_url: Some(format!("http://{}/", record.address())),
        ..InstanceInfo::default()
    };
    set_times(&mut listed, times);
    listed.last_dirty = listed.last_updated;
    listed.lease.up_since = listed.lease.registered_at;
    listed
}

fn set_times(instance: &mut InstanceInfo, times: RecordTimes) {
    let [registered_at, changed_at] =
        [times.registered_at, times.changed_at].map(|time| u64::try_from(time).unwrap_or_default());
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
            registered_at: 1000,
            changed_at: 2000,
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
        let mut other = Instance {
            is_silent: false,
            is_suspect: false,
            id: "x".into(),
            kind: InstanceKind::Plain,
            protocol: Some(ClientProtocol::Http),
            record: InstanceRecord::new("::1", 80, BTreeMap::new()),
            lease: None,
            registered_at: 1000,
            changed_at: 2000,
        };
        let listed = to_listed("SHOP", "shop", &other);
        assert_eq!(
            (listed.app.as_str(), listed.vip_address.as_deref()),
            ("SHOP", Some("shop"))
        );
        assert_eq!(listed.home_page_url.as_deref(), Some("http://[::1]:80/"));
        assert_eq!((listed.status, listed.last_dirty), (InstanceStatus::Up, 2000));
        other.record.healthy = false;
        assert_eq!(to_listed("SHOP", "shop", &other).status, InstanceStatus::Down);
        other.record.enabled = false;
        assert_eq!(to_listed("SHOP", "shop", &other).status, InstanceStatus::OutOfService);
    }
}
