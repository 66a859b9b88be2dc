//! The instances of a service as Nacos clients see them: filters, protection, and the JSON of answers and
//! pushes.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use orana_state::ClientProtocol;
use orana_wire::nacos::{ListedInstance, ServiceInfoMessage};

use super::ServiceId;
use super::registration::{cluster_of_record, is_provider_of, weight_of_record};
use super::settings::{ServiceSettings, override_key};
use crate::instances::{Instance, ServiceInstances};

/// Clients ask again after this time, in milliseconds: those without pushes, and the others.
const POLL_MS: u32 = 3000;
const REFRESH_MS: u32 = 10_000;

/// Which instances a client asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct InstanceFilter {
    /// Names of clusters, separated by commas; empty for all.
    pub(crate) clusters: String,
    pub(crate) healthy_only: bool,
}

/// The name of the service in an answer, and how long the answer is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NameStyle {
    /// `GROUP@@NAME`, over HTTP.
    Grouped,
    /// The same for a client that gets pushes over UDP. It asks less often.
    GroupedWithPushes,
    /// `NAME`, over gRPC.
    Plain,
}

/// An instance with the changes of operators.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NamedInstance<'a> {
    pub(crate) ip: &'a str,
    pub(crate) port: u16,
    pub(crate) cluster: Cow<'a, str>,
    pub(crate) weight: f64,
    pub(crate) healthy: bool,
    pub(crate) enabled: bool,
    pub(crate) ephemeral: bool,
    pub(crate) metadata: Cow<'a, BTreeMap<String, String>>,
}

impl InstanceFilter {
    fn accepts(&self, instance: &NamedInstance<'_>) -> bool {
        let mut clusters = self
            .clusters
            .split(',')
            .map(str::trim)
            .filter(|cluster| !cluster.is_empty());
        let has_cluster = clusters.clone().next().is_none() || clusters.any(|cluster| cluster == instance.cluster);
        has_cluster && (!self.healthy_only || instance.healthy)
    }

    /// Identifies the answer to this filter.
    pub(super) fn cache_key(&self, service: &ServiceId, style: NameStyle, version: i64, format: &str) -> String {
        let style = match style {
            NameStyle::Grouped => "g",
            NameStyle::GroupedWithPushes => "u",
            NameStyle::Plain => "p",
        };
        let healthy = if self.healthy_only { "h" } else { "a" };
        let mut digits = itoa::Buffer::new();
        let version = digits.format(version);
        [
            "nacos ",
            format,
            style,
            healthy,
            version,
            " ",
            &service.name,
            " ",
            &self.clusters,
        ]
        .concat()
    }
}

/// All instances of a service, also disabled ones.
pub(crate) fn instances<'a>(
    service: &ServiceId,
    list: &'a ServiceInstances,
    settings: &ServiceSettings,
) -> Vec<NamedInstance<'a>> {
    let visible = list.visible_to(ClientProtocol::Nacos);
    let named = visible.filter(|instance| match service.provider() {
        Some(provider) => is_provider_of(provider, &instance.id),
        None => true,
    });
    named.map(|instance| name_instance(instance, settings)).collect()
}

fn name_instance<'a>(instance: &'a Instance, settings: &ServiceSettings) -> NamedInstance<'a> {
    let record = &instance.record;
    let mut named = NamedInstance {
        ip: &record.host,
        port: record.port,
        cluster: cluster_of_record(record),
        weight: weight_of_record(record),
        healthy: record.healthy && instance.is_heard(),
        enabled: record.enabled,
        ephemeral: instance.lease.is_some(),
        metadata: Cow::Borrowed(&record.metadata),
    };
    if settings.instances.is_empty() {
        return named;
    }
    if let Some(changed) = settings
        .instances
        .get(&override_key(named.ip, named.port, &named.cluster))
    {
        named.weight = changed.weight.unwrap_or(named.weight);
        named.enabled = changed.enabled.unwrap_or(named.enabled);
        if !changed.metadata.is_empty() {
            let entries = changed.metadata.iter().map(|(key, value)| (key.clone(), value.clone()));
            named.metadata.to_mut().extend(entries);
        }
    }
    named
}

/// The object `ServiceInfo`.
pub(super) fn encode(
    service: &ServiceId,
    list: &ServiceInstances,
    settings: &ServiceSettings,
    filter: &InstanceFilter,
    style: NameStyle,
) -> Bytes {
    let grouped_name = service.grouped_name();
    let mut selected = instances(service, list, settings);
    selected.retain(|instance| instance.enabled && filter.accepts(instance));
    let healthy = selected.iter().filter(|instance| instance.healthy).count();
    let is_protected = settings
        .service
        .as_ref()
        .is_some_and(|settings| !selected.is_empty() && is_below(healthy, selected.len(), settings.protect_threshold));
    let hosts = selected.iter().map(|instance| ListedInstance {
        instance_id: instance_id(instance, &grouped_name),
        ip: instance.ip,
        port: instance.port,
        weight: instance.weight,
        healthy: instance.healthy || is_protected,
        enabled: instance.enabled,
        ephemeral: instance.ephemeral,
        cluster_name: &instance.cluster,
        service_name: &grouped_name,
        metadata: &instance.metadata,
    });
    let message = ServiceInfoMessage {
        name: match style {
            NameStyle::Grouped | NameStyle::GroupedWithPushes => &grouped_name,
            NameStyle::Plain => &service.name,
        },
        group_name: &service.group,
        clusters: &filter.clusters,
        cache_millis: match style {
            NameStyle::Grouped => POLL_MS,
            NameStyle::GroupedWithPushes | NameStyle::Plain => REFRESH_MS,
        },
        hosts: hosts.collect(),
        last_ref_time: list.read_at,
        checksum: "",
        all_ips: false,
        reach_protection_threshold: is_protected,
        valid: true,
    };
    // All keys are texts, and writing to memory cannot fail.
    serde_json::to_vec(&message).unwrap_or_default().into()
}

/// Whether the share of healthy instances is not above the threshold. Zero is not "off": if none is healthy,
/// all are returned.
fn is_below(healthy: usize, total: usize, threshold: f64) -> bool {
    // Far fewer than 2^52 instances.
    #[allow(clippy::cast_precision_loss)]
    let share = healthy as f64 / total as f64;
    share <= threshold
}

/// `IP#PORT#CLUSTER#GROUP@@NAME`.
pub(crate) fn instance_id(instance: &NamedInstance<'_>, grouped_name: &str) -> String {
    format!("{}#{}#{}#{grouped_name}", instance.ip, instance.port, instance.cluster)
}

#[cfg(test)]
mod tests {
    use super::super::settings::{InstanceOverride, ServiceMetadata};
    use super::*;
    use crate::instances::InstanceRecord;

    fn list(healthy: &[bool]) -> ServiceInstances {
        let instances = healthy.iter().zip(1..).map(|(healthy, port)| Instance {
            id: format!("h:{port}").into(),
            kind: orana_state::InstanceKind::Plain,
            protocol: Some(ClientProtocol::Nacos),
            record: InstanceRecord {
                healthy: *healthy,
                ..InstanceRecord::new("h", port, BTreeMap::new())
            },
            lease: None,
            is_silent: false,
            is_suspect: false,
            registered_at: 0,
            changed_at: 0,
        });
        ServiceInstances::with_instances(instances.collect())
    }

    fn answer(healthy: &[bool], settings: &ServiceSettings, filter: &InstanceFilter) -> serde_json::Value {
        let service = ServiceId::new("", "g", "shop").expect("a service");
        let json = encode(&service, &list(healthy), settings, filter, NameStyle::Grouped);
        serde_json::from_slice(&json).expect("json")
    }

    fn ports(answer: &serde_json::Value) -> Vec<u64> {
        let hosts = answer["hosts"].as_array().expect("hosts").iter();
        hosts.filter_map(|host| host["port"].as_u64()).collect()
    }

    #[test]
    fn an_answer_has_the_fields_that_clients_need() {
        let answer = answer(&[true], &ServiceSettings::default(), &InstanceFilter::default());
        assert_eq!(answer["name"], "g@@shop");
        assert_eq!(answer["hosts"][0]["instanceId"], "h#1#DEFAULT#g@@shop");
        assert_eq!(answer["hosts"][0]["weight"], 1.0);
        assert_eq!(answer["hosts"][0]["ephemeral"], false);
    }

    #[test]
    fn filters_select_instances() {
        let settings = ServiceSettings::default();
        let filter = |clusters: &str, healthy_only| InstanceFilter {
            clusters: clusters.to_owned(),
            healthy_only,
        };
        let ports = |filter| ports(&answer(&[true, false], &settings, &filter));
        assert_eq!(ports(filter("", false)), [1, 2]);
        assert_eq!(ports(filter("", true)), [1]);
        assert_eq!(ports(filter("west, DEFAULT", false)), [1, 2]);
        assert!(ports(filter("west", false)).is_empty());
    }

    #[test]
    fn all_instances_are_listed_as_healthy_if_too_few_are() {
        let settings = |protect_threshold| ServiceSettings {
            service: Some(ServiceMetadata {
                protect_threshold,
                ..ServiceMetadata::default()
            }),
            ..ServiceSettings::default()
        };
        let is_protected = |healthy: &[bool], settings: &ServiceSettings| {
            let answer = answer(healthy, settings, &InstanceFilter::default());
            let all_healthy = answer["hosts"]
                .as_array()
                .is_some_and(|hosts| hosts.iter().all(|h| h["healthy"] == true));
            (answer["reachProtectionThreshold"] == true, all_healthy)
        };
        assert_eq!(is_protected(&[true, false], &settings(0.5)), (true, true));
        assert_eq!(is_protected(&[true, false], &settings(0.4)), (false, false));
        assert_eq!(is_protected(&[false, false], &settings(0.0)), (true, true));
        assert_eq!(is_protected(&[false], &ServiceSettings::default()), (false, false));
        assert_eq!(is_protected(&[], &settings(1.0)), (false, true));
    }

    #[test]
    fn changes_of_operators_replace_fields() {
        let changed = InstanceOverride {
            weight: Some(0.5),
            enabled: Some(true),
            metadata: BTreeMap::from([("zone".to_owned(), "b".to_owned())]),
            changed_at: 0,
        };
        let disabled = InstanceOverride {
            enabled: Some(false),
            ..InstanceOverride::default()
        };
        let instances = [("h:1:DEFAULT", changed), ("h:2:DEFAULT", disabled)];
        let settings = ServiceSettings {
            instances: instances.map(|(key, value)| (key.to_owned(), value)).into(),
            ..ServiceSettings::default()
        };
        let answer = answer(&[true, true], &settings, &InstanceFilter::default());
        assert_eq!(ports(&answer), [1]);
        assert_eq!(
            (&answer["hosts"][0]["weight"], &answer["hosts"][0]["metadata"]["zone"]),
            (&0.5.into(), &"b".into())
        );
    }
}
