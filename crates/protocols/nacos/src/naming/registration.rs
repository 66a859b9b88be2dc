//! Translates the instances of Nacos clients to registrations.

use orana_catalog::{DEFAULT_CLUSTER, NACOS_WEIGHT_UNIT, NewRegistration, ServiceId, is_cluster_name};
use orana_core::{ServiceKey, ServiceUrl, UrlPool};
use orana_state::{
    ClientProtocol, InstanceKind, InstanceRecord, LeaseId, RegistrationKey, RegistrationOwner, kind_of_metadata, path,
};
use orana_wire::nacos::Instance;

use super::beat::HeartbeatSchedule;
use super::{NamingError, service_id};

const MAX_WEIGHT: f64 = 10_000.0;

/// How long a registration lasts.
#[derive(Clone, Copy, Debug)]
pub(super) enum InstanceLifetime {
    Persistent,
    /// As long as the client sends beats.
    Beats,
    /// As long as a connection.
    Connection(LeaseId),
}

/// Converts an instance to a registration.
pub(super) fn registration(
    service: &ServiceId,
    instance: Instance,
    lifetime: InstanceLifetime,
) -> Result<NewRegistration, NamingError> {
    let cluster = cluster_of(&instance)?;
    if instance.address().host.is_empty() {
        return Err(NamingError::MissingParameter("ip"));
    }
    if instance.ip.len() > 128 || instance.ip.contains(['/', '@', '#', ' ']) {
        return Err(NamingError::illegal(
            "ip",
            "illegal characters should not appear in the param.",
        ));
    }
    let weight = match instance.weight {
        weight if weight > 0.0 => weight.clamp(0.01, MAX_WEIGHT),
        _ => 0.0,
    };
    let schedule = HeartbeatSchedule::of_metadata(&instance.metadata)?;
    let owner = match lifetime {
        InstanceLifetime::Persistent => RegistrationOwner::Persistent,
        InstanceLifetime::Connection(lease) => RegistrationOwner::Lease(lease),
        InstanceLifetime::Beats => RegistrationOwner::HeartbeatLease {
            unhealthy_after_ms: schedule.unhealthy_after_ms,
            period_ms: schedule.removal_ms,
            secret: rand::random::<u128>().to_le_bytes(),
        },
    };
    let (kind, id) = match service.key() {
        Some(interface) => (
            InstanceKind::DubboProvider,
            dubbo_url(service, interface, &instance)?.to_node_name(),
        ),
        None => match kind_of_metadata(&instance.metadata) {
            kind @ InstanceKind::DubboApplication => (kind, dubbo_application_name(&instance)),
            kind => (kind, instance_name(&instance)),
        },
    };
    if !path::is_valid_name(&id) {
        return Err(NamingError::illegal(
            "ip",
            "illegal characters should not appear in the param.",
        ));
    }
    let client = match lifetime {
        InstanceLifetime::Connection(lease) => Some(lease),
        InstanceLifetime::Persistent | InstanceLifetime::Beats => None,
    };
    let zone = (cluster != DEFAULT_CLUSTER).then(|| cluster.to_owned());
    let record = InstanceRecord {
        weight: weight * NACOS_WEIGHT_UNIT,
        enabled: instance.enabled,
        healthy: instance.healthy,
        zone,
        ..InstanceRecord::new(&instance.ip, instance.port, instance.metadata)
    };
    Ok(NewRegistration {
        key: key(service, &id, client),
        kind,
        record,
        owner,
    })
}

/// The registration of an instance in another Nacos, as a copy that its own one replaces.
///
/// # Errors
/// The reason why Nacos would reject the names or the instance.
pub fn imported_registration(
    namespace: &str,
    service: &str,
    instance: Instance,
    lease: LeaseId,
) -> Result<NewRegistration, String> {
    let translated = service_id(namespace, "", service)
        .and_then(|service| registration(&service, instance, InstanceLifetime::Connection(lease)));
    let mut copy = translated.map_err(|error| error.to_string())?;
    copy.key.protocol = ClientProtocol::Import;
    copy.key.client = None;
    Ok(copy)
}

pub(super) fn key(service: &ServiceId, name: &str, client: Option<LeaseId>) -> RegistrationKey {
    RegistrationKey {
        namespace: service.directory().namespace.clone(),
        directory: service.directory().path.clone(),
        name: name.into(),
        protocol: ClientProtocol::Nacos,
        client,
    }
}

/// The name of the node of an instance. As in Nacos 2, the cluster is no part of the identity: the Python
/// client registers an instance in one cluster and renews it in another.
pub(super) fn instance_name(instance: &Instance) -> String {
    let address = instance.address();
    let host = address.url_host();
    [&*host, ":", itoa::Buffer::new().format(instance.port)].concat()
}

/// The name of the znode that Dubbo 3 creates for the same instance. It keeps the client's spelling, so that ZooKeeper
/// clients see one node for an application that registers through both protocols.
pub(super) fn dubbo_application_name(instance: &Instance) -> String {
    format!("{}:{}", instance.ip, instance.port)
}

/// Whether a registration in the directory of `service` has its version and group.
pub(super) fn belongs_to(service: &ServiceId, registration: &RegistrationKey) -> bool {
    service.key().is_none_or(|wanted| {
        let found = ServiceUrl::service_key_of_node(&registration.name).ok().flatten();
        found.is_some_and(|found| found.version() == wanted.version() && found.group() == wanted.group())
    })
}

fn cluster_of(instance: &Instance) -> Result<&str, NamingError> {
    match instance.cluster_name.trim() {
        "" => Ok(DEFAULT_CLUSTER),
        cluster if is_cluster_name(cluster) => Ok(cluster),
        cluster => {
            let reason =
                format!("Instance 'clusterName' should be characters with only 0-9a-zA-Z-. (current: {cluster})");
            Err(NamingError::InvalidParameter(reason))
        }
    }
}

/// The URL that Dubbo's ZooKeeper registry has for the same provider or consumer. What is missing in the metadata of an
/// instance that was not registered by Dubbo follows from the name of the service.
fn dubbo_url(service: &ServiceId, interface: &ServiceKey, instance: &Instance) -> Result<ServiceUrl, NamingError> {
    let mut described = Instance::new(&instance.ip, instance.port, instance.metadata.clone());
    let mut default = |key: &str, value: &str| {
        if !value.is_empty() && described.metadata.get(key).is_none_or(String::is_empty) {
            described.metadata.insert(key.to_owned(), value.to_owned());
        }
    };
    if service.name.starts_with("consumers:") {
        default("protocol", "consumer");
        default("category", "consumers");
    } else {
        default("protocol", "dubbo");
    }
    default("path", interface.interface());
    default("interface", interface.interface());
    default("version", interface.version().unwrap_or_default());
    default("group", interface.group().unwrap_or_default());
    let url = described.url(&UrlPool::new());
    url.map_err(|error| NamingError::illegal("Metadata", &error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(metadata: &[(&str, &str)]) -> Instance {
        let metadata = metadata
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        Instance::new("10.0.0.1", 20880, metadata.collect())
    }

    fn registered(service: &str, instance: &Instance) -> NewRegistration {
        let service = service_id("", "", service).expect("a service");
        registration(&service, instance.clone(), InstanceLifetime::Persistent).expect("a registration")
    }

    #[test]
    fn a_provider_has_the_node_of_dubbos_zookeeper_registry() {
        let metadata = [
            ("application", "shop"),
            ("category", "providers"),
            ("interface", "a.B"),
            ("path", "a.B"),
            ("protocol", "dubbo"),
            ("side", "provider"),
            ("version", "1.0"),
        ];
        let registration = registered("providers:a.B:1.0:", &instance(&metadata));
        assert_eq!(&*registration.key.directory, "/dubbo/a.B/providers");
        let url = "dubbo://10.0.0.1:20880/a.B?application=shop&interface=a.B&side=provider&version=1.0";
        let node = ServiceUrl::parse(url).expect("a url").to_node_name();
        assert_eq!(
            (&*registration.key.name, registration.kind),
            (&*node, InstanceKind::DubboProvider)
        );
        let by_hand = registered("providers:a.B:1.0:g", &instance(&[]));
        let url = "dubbo://10.0.0.1:20880/a.B?group=g&interface=a.B&version=1.0";
        assert_eq!(
            &*by_hand.key.name,
            ServiceUrl::parse(url).expect("a url").to_node_name()
        );
    }

    #[test]
    fn applications_of_dubbo_are_known_by_their_metadata() {
        let dubbo = registered("shop", &instance(&[("dubbo.metadata.revision", "7")]));
        assert_eq!(
            (dubbo.kind, &*dubbo.key.name),
            (InstanceKind::DubboApplication, "10.0.0.1:20880")
        );
        let plain = registered("shop", &instance(&[("zone", "a")]));
        assert_eq!(plain.kind, InstanceKind::Plain);
    }

    #[test]
    fn only_a_dubbo_application_keeps_its_spelling_in_the_node_name() {
        for (key, name) in [
            ("dubbo.metadata.revision", "[fd00:0:0:0:0:0:0:1]:20880"),
            ("zone", "[fd00::1]:20880"),
        ] {
            let mut instance = instance(&[(key, "7")]);
            instance.ip = "[fd00:0:0:0:0:0:0:1]".to_owned();
            assert_eq!(&*registered("shop", &instance).key.name, name);
        }
    }

    #[test]
    fn the_cluster_is_no_part_of_the_identity() {
        let mut instance = instance(&[]);
        instance.cluster_name = "west".to_owned();
        let registration = registered("shop", &instance);
        assert_eq!(&*registration.key.name, "10.0.0.1:20880");
        assert_eq!(registration.record.zone.as_deref(), Some("west"));
    }

    #[test]
    fn a_consumer_has_the_node_of_dubbos_zookeeper_registry() {
        let registration = registered("consumers:a.B::", &instance(&[("application", "web")]));
        assert_eq!(&*registration.key.directory, "/dubbo/a.B/consumers");
        let url = ServiceUrl::from_node_name(&registration.key.name).expect("a url");
        assert_eq!((url.protocol(), url.category_name()), (Some("consumer"), "consumers"));
    }

    #[test]
    fn wrong_instances_are_rejected() {
        let service = service_id("", "", "shop").expect("a service");
        let rejected = |change: fn(&mut Instance)| {
            let mut instance = instance(&[]);
            change(&mut instance);
            registration(&service, instance, InstanceLifetime::Beats).is_err()
        };
        assert!(rejected(|instance| instance.ip.clear()));
        assert!(rejected(|instance| instance.ip = "a/b".to_owned()));
        assert!(rejected(|instance| instance.cluster_name = "a b".to_owned()));
        assert!(!rejected(|instance| instance.weight = f64::NAN));
        assert!(rejected(|instance| {
            let interval = ("preserved.heart.beat.interval".to_owned(), "20000".to_owned());
            instance.metadata.extend([interval]);
        }));
    }
}
