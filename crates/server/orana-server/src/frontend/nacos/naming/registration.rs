//! Translates between instances of Nacos clients and registrations, and writes them.

use std::borrow::Cow;

use orana_access::Caller;
use orana_core::{ServiceUrl, UrlPool};
use orana_member::MemberHandle;
use orana_state::registration::Registration;
use orana_state::{
    ClientProtocol, Command, CommandAction, CommandEffect, InstanceKind, LeaseId, RefusalReason, RegistrationOwner,
    RegistrationRef, State, path,
};
use orana_wire::nacos::Instance;
use serde::{Deserialize, Serialize};

use super::beat::BeatSchedule;
use super::service_id::ProviderFilter;
use super::{NamingError, ServiceId, ServiceSettings, override_key};
use crate::instances::{InstanceRecord, kind_of_metadata};

/// The cluster of instances without one.
pub(crate) const DEFAULT_CLUSTER: &str = "DEFAULT";
/// The weight of Nacos is 1 by default, that of a record 100.
const WEIGHT_UNIT: f64 = 100.0;
const MAX_WEIGHT: f64 = 10_000.0;

/// What only Nacos clients see.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct InstanceDetails<'a> {
    #[serde(borrow)]
    cluster: Cow<'a, str>,
}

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
) -> Result<Registration, NamingError> {
    let cluster = cluster_of(&instance)?;
    if instance.ip.is_empty() {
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
    let schedule = BeatSchedule::of_metadata(&instance.metadata)?;
    let owner = match lifetime {
        InstanceLifetime::Persistent => RegistrationOwner::Persistent,
        InstanceLifetime::Connection(lease) => RegistrationOwner::Lease(lease),
        InstanceLifetime::Beats => RegistrationOwner::BeatLease {
            silence_ms: schedule.silence_ms,
            period_ms: schedule.removal_ms,
            secret: rand::random::<u128>().to_le_bytes(),
        },
    };
    let (kind, id) = match service.provider() {
        Some(provider) => (
            InstanceKind::DubboProvider,
            provider_url(provider, &instance)?.to_node_name(),
        ),
        None => (
            kind_of_metadata(&instance.metadata),
            instance_id(&instance.ip, instance.port),
        ),
    };
    if !path::is_valid_name(&id) {
        return Err(NamingError::illegal(
            "ip",
            "illegal characters should not appear in the param.",
        ));
    }
    let details = (cluster != DEFAULT_CLUSTER).then(|| InstanceDetails {
        cluster: cluster.into(),
    });
    let record = InstanceRecord {
        weight: weight * WEIGHT_UNIT,
        enabled: instance.enabled,
        healthy: instance.healthy,
        // Texts alone cannot fail.
        details: details.and_then(|details| serde_json::to_string(&details).ok()),
        host: instance.ip,
        port: instance.port,
        metadata: instance.metadata,
    };
    Ok(Registration {
        key: service.path().key(ClientProtocol::Nacos, &id),
        kind,
        record: record.encode(),
        owner,
    })
}

/// The name of the node of an instance. As in Nacos 2, the cluster is no part of the identity: the Python
/// client registers an instance in one cluster and renews it in another.
fn instance_id(ip: &str, port: u16) -> String {
    [ip, ":", itoa::Buffer::new().format(port)].concat()
}

fn cluster_of(instance: &Instance) -> Result<&str, NamingError> {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    match instance.cluster_name.trim() {
        "" => Ok(DEFAULT_CLUSTER),
        cluster if cluster.len() <= 64 && cluster.chars().all(is_legal) => Ok(cluster),
        cluster => {
            let reason =
                format!("Instance 'clusterName' should be characters with only 0-9a-zA-Z-. (current: {cluster})");
            Err(NamingError::InvalidParameter(reason))
        }
    }
}

/// The URL that Dubbo's ZooKeeper registry has for the same provider. What is missing in the metadata of an
/// instance that was not registered by Dubbo follows from the name of the service.
fn provider_url(provider: &ProviderFilter, instance: &Instance) -> Result<ServiceUrl, NamingError> {
    let mut described = Instance::new(&instance.ip, instance.port, instance.metadata.clone());
    let mut default = |key: &str, value: &str| {
        if !value.is_empty() && described.metadata.get(key).is_none_or(String::is_empty) {
            described.metadata.insert(key.to_owned(), value.to_owned());
        }
    };
    default("protocol", "dubbo");
    default("path", &provider.interface);
    default("interface", &provider.interface);
    default("version", &provider.version);
    default("group", &provider.group);
    let url = described.url(&UrlPool::new());
    url.map_err(|error| NamingError::illegal("Metadata", &error.to_string()))
}

/// The cluster of a record. Instances of other clients are in the default one.
pub(super) fn cluster_of_record(record: &InstanceRecord) -> Cow<'_, str> {
    let details = record.details.as_deref();
    let details = details.and_then(|details| serde_json::from_str::<InstanceDetails<'_>>(details).ok());
    match details {
        Some(details) if !details.cluster.is_empty() => details.cluster,
        _ => DEFAULT_CLUSTER.into(),
    }
}

/// An encoded record with the weight and state that an operator has set, because clients of other protocols
/// read only the record. `None` if it has them already.
pub(super) fn overridden(encoded: &[u8], settings: &ServiceSettings) -> Option<Vec<u8>> {
    if settings.instances.is_empty() {
        return None;
    }
    let mut record = InstanceRecord::decode(encoded)?;
    let changed = settings
        .instances
        .get(&override_key(&record.host, record.port, &cluster_of_record(&record)))?;
    record.weight = changed.weight.map_or(record.weight, |weight| weight * WEIGHT_UNIT);
    record.enabled = changed.enabled.unwrap_or(record.enabled);
    Some(record.encode()).filter(|changed| changed != encoded)
}

/// The weight of Nacos.
pub(super) fn weight_of_record(record: &InstanceRecord) -> f64 {
    record.weight / WEIGHT_UNIT
}

/// Whether a provider with this node name has the version and group of the service.
pub(super) fn is_provider_of(filter: &ProviderFilter, id: &str) -> bool {
    let Ok(url) = ServiceUrl::from_node_name(id) else {
        return false;
    };
    let parameter = |key| url.parameter(key).unwrap_or_default();
    parameter("version") == &*filter.version && parameter("group") == &*filter.group
}

/// Finds the registration of an instance through Nacos by its address.
pub(super) fn find<'s>(state: &'s State, service: &ServiceId, ip: &str, port: u16) -> Option<RegistrationRef<'s>> {
    let Some(provider) = service.provider() else {
        let key = service.path().key(ClientProtocol::Nacos, &instance_id(ip, port));
        return state.registration(&key);
    };
    // The node name is the encoded URL. Comparing a part of it is much faster than reading all of them.
    let address = ServiceUrl::builder("a", ip).port(port).path("a").build().to_node_name();
    let address = address.trim_matches('a');
    let mut registrations = state.registrations(&service.path().namespace, &service.path().directory);
    registrations.find(|registration| {
        registration.protocol == ClientProtocol::Nacos
            && registration.name.contains(address)
            && is_provider_of(provider, registration.name)
            && InstanceRecord::decode(registration.record)
                .is_some_and(|record| record.host == ip && record.port == port)
    })
}

/// Executes a command in the name of the current client, or of the server.
pub(crate) async fn propose(member: &MemberHandle, action: CommandAction) -> Result<CommandEffect, NamingError> {
    execute(member, Caller::current_command(action)).await
}

async fn execute(member: &MemberHandle, command: Command) -> Result<CommandEffect, NamingError> {
    member.wait_for_capacity().await;
    member.propose(command).await?.result.map_err(NamingError::Refused)
}

/// Executes a command that removes a registration.
pub(super) async fn remove(member: &MemberHandle, removal: Command) -> Result<(), NamingError> {
    match execute(member, removal).await {
        // Another request or the end of the lease was faster.
        Err(NamingError::Refused(RefusalReason::NoNode)) => Ok(()),
        result => result.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn instance(metadata: &[(&str, &str)]) -> Instance {
        let metadata = metadata
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        Instance::new("10.0.0.1", 20880, metadata.collect())
    }

    fn registered(service: &str, instance: &Instance) -> Registration {
        let service = ServiceId::new("", "", service).expect("a service");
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
    fn the_cluster_is_no_part_of_the_identity() {
        let mut instance = instance(&[]);
        instance.cluster_name = "west".to_owned();
        let registration = registered("shop", &instance);
        assert_eq!(&*registration.key.name, "10.0.0.1:20880");
        let record = InstanceRecord::decode(&registration.record).expect("a record");
        assert_eq!(cluster_of_record(&record), "west");
        assert_eq!(
            cluster_of_record(&InstanceRecord::new("h", 1, BTreeMap::new())),
            DEFAULT_CLUSTER
        );
    }

    #[test]
    fn wrong_instances_are_refused() {
        let service = ServiceId::new("", "", "shop").expect("a service");
        let refused = |change: fn(&mut Instance)| {
            let mut instance = instance(&[]);
            change(&mut instance);
            registration(&service, instance, InstanceLifetime::Beats).is_err()
        };
        assert!(refused(|instance| instance.ip.clear()));
        assert!(refused(|instance| instance.ip = "a/b".to_owned()));
        assert!(refused(|instance| instance.cluster_name = "a b".to_owned()));
        assert!(!refused(|instance| instance.weight = f64::NAN));
        assert!(refused(|instance| {
            let interval = ("preserved.heart.beat.interval".to_owned(), "20000".to_owned());
            instance.metadata.extend([interval]);
        }));
    }
}
