//! The instances of a service as Nacos clients see them: filters, the protect threshold, and the JSON of responses and
//! pushes.

use std::collections::BTreeMap;

use orana_catalog::{
    ListReader, ListedEntry, Listing, NACOS_WEIGHT_UNIT, ProtectThreshold, ServiceId, cluster_of_zone, listed,
    selects_cluster,
};
use orana_core::Address;
use orana_wire::nacos::{ListedInstance, ServiceInfoMessage};

/// The polling intervals, in milliseconds, for clients without and with pushes.
const POLL_MS: u32 = 3000;
const REFRESH_MS: u32 = 10_000;

/// Which instances a client asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct InstanceFilter {
    /// Names of clusters, separated by commas; empty for all.
    pub(crate) clusters: String,
    pub(crate) healthy_only: bool,
}

/// How a response spells the service name, which also determines the polling interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NameStyle {
    /// `GROUP@@NAME`, over HTTP.
    Grouped,
    /// The same for a client that gets pushes over UDP. It asks less often.
    GroupedWithPushes,
    /// `NAME`, over gRPC.
    Plain,
}

/// An instance as Nacos represents it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NamedInstance {
    pub(crate) ip: String,
    pub(crate) port: u16,
    pub(crate) cluster: String,
    pub(crate) weight: f64,
    pub(crate) healthy: bool,
    pub(crate) enabled: bool,
    /// False if the instance appears only in the lists for operators.
    pub(crate) is_sent_to_consumers: bool,
    pub(crate) ephemeral: bool,
    pub(crate) metadata: BTreeMap<String, String>,
}

/// The inputs of a response.
pub(super) struct ServiceList<'s> {
    pub(super) service: &'s ServiceId,
    pub(super) instances: Vec<NamedInstance>,
    /// `None` if the service has no settings.
    pub(super) protect_threshold: Option<ProtectThreshold>,
}

impl InstanceFilter {
    fn accepts(&self, instance: &NamedInstance) -> bool {
        selects_cluster(&self.clusters, &instance.cluster) && (!self.healthy_only || instance.healthy)
    }

    /// The cache key of the response for this filter.
    pub(super) fn format_name(&self, service: &ServiceId, style: NameStyle, format: &str) -> String {
        let style = match style {
            NameStyle::Grouped => "g",
            NameStyle::GroupedWithPushes => "u",
            NameStyle::Plain => "p",
        };
        let healthy = if self.healthy_only { "h" } else { "a" };
        [
            "nacos ",
            format,
            style,
            healthy,
            " ",
            &service.name,
            " ",
            &self.clusters,
        ]
        .concat()
    }
}

/// All instances of a service, also disabled ones.
pub(super) fn instances(service: &ServiceId, listing: &Listing) -> Vec<NamedInstance> {
    let entries = listed(listing.instances_of(service.key()).iter(), ListReader::Nacos);
    entries.iter().map(name_instance).collect()
}

fn name_instance(entry: &ListedEntry<'_>) -> NamedInstance {
    let record = entry.record();
    NamedInstance {
        ip: record.host,
        port: record.port,
        cluster: cluster_of_zone(record.zone),
        weight: record.weight / NACOS_WEIGHT_UNIT,
        healthy: entry.is_healthy(),
        enabled: entry.is_enabled(),
        is_sent_to_consumers: entry.is_sent_to_nacos_consumers(),
        ephemeral: entry.registration.lease.is_some(),
        metadata: record.metadata,
    }
}

impl NamedInstance {
    pub(crate) fn address(&self) -> Address<'_> {
        Address::new(&self.ip, self.port)
    }
}

impl ServiceList<'_> {
    /// The object `ServiceInfo`, still without its time; see [`EncodedList`](super::EncodedList).
    pub(super) fn encode(self, filter: &InstanceFilter, style: NameStyle) -> Vec<u8> {
        let service = self.service;
        let grouped_name = service.grouped_name();
        let mut selected = self.instances;
        selected.retain(|instance| instance.is_sent_to_consumers && filter.accepts(instance));
        // A client that reconnects moves to the end of the listing, which must not look like a change.
        selected.sort_by(|one, other| (&one.ip, one.port, &one.cluster).cmp(&(&other.ip, other.port, &other.cluster)));
        let healthy = selected.iter().filter(|instance| instance.healthy).count();
        let is_protected = self
            .protect_threshold
            .is_some_and(|threshold| threshold.is_reached(healthy, selected.len()));
        let hosts = selected.iter().map(|instance| ListedInstance {
            instance_id: instance_id(instance, &grouped_name),
            ip: &instance.ip,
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
            last_ref_time: 0,
            checksum: "",
            all_ips: false,
            reach_protection_threshold: is_protected,
            valid: true,
        };
        // All keys are strings, and writing to memory cannot fail.
        serde_json::to_vec(&message).unwrap_or_default()
    }
}

/// `IP#PORT#CLUSTER#GROUP@@NAME`.
pub(crate) fn instance_id(instance: &NamedInstance, grouped_name: &str) -> String {
    format!("{}#{}#{}#{grouped_name}", instance.ip, instance.port, instance.cluster)
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;

    use super::*;

    fn respond(healthy: &[bool], protect_threshold: Option<f64>, filter: &InstanceFilter) -> serde_json::Value {
        let instances = healthy.iter().zip(1..).map(|(healthy, port)| NamedInstance {
            ip: "h".into(),
            port,
            cluster: orana_catalog::DEFAULT_CLUSTER.into(),
            weight: 1.0,
            healthy: *healthy,
            enabled: true,
            is_sent_to_consumers: true,
            ..NamedInstance::default()
        });
        let list = ServiceList {
            service: &ServiceId::new(&NamespaceId::public(), "g", "shop"),
            instances: instances.collect(),
            protect_threshold: protect_threshold.map(ProtectThreshold),
        };
        serde_json::from_slice(&list.encode(filter, NameStyle::Grouped)).expect("json")
    }

    fn ports(response: &serde_json::Value) -> Vec<u64> {
        let hosts = response["hosts"].as_array().expect("hosts").iter();
        hosts.filter_map(|host| host["port"].as_u64()).collect()
    }

    #[test]
    fn a_response_has_the_fields_that_clients_need() {
        let response = respond(&[true], None, &InstanceFilter::default());
        assert_eq!(response["name"], "g@@shop");
        assert_eq!(response["hosts"][0]["instanceId"], "h#1#DEFAULT#g@@shop");
        assert_eq!(response["hosts"][0]["weight"], 1.0);
        assert_eq!(response["hosts"][0]["ephemeral"], false);
    }

    #[test]
    fn filters_select_instances() {
        let filter = |clusters: &str, healthy_only| InstanceFilter {
            clusters: clusters.to_owned(),
            healthy_only,
        };
        let ports = |filter| ports(&respond(&[true, false], None, &filter));
        assert_eq!(ports(filter("", false)), [1, 2]);
        assert_eq!(ports(filter("", true)), [1]);
        assert_eq!(ports(filter("west, DEFAULT", false)), [1, 2]);
        assert!(ports(filter("west", false)).is_empty());
    }

    #[test]
    fn all_instances_are_listed_as_healthy_if_too_few_are() {
        let is_protected = |healthy: &[bool], threshold| {
            let response = respond(healthy, threshold, &InstanceFilter::default());
            let all_healthy = response["hosts"]
                .as_array()
                .is_some_and(|hosts| hosts.iter().all(|h| h["healthy"] == true));
            (response["reachProtectionThreshold"] == true, all_healthy)
        };
        assert_eq!(is_protected(&[true, false], Some(0.5)), (true, true));
        assert_eq!(is_protected(&[true, false], Some(0.4)), (false, false));
        assert_eq!(is_protected(&[false, false], Some(0.0)), (true, true));
        assert_eq!(is_protected(&[false], None), (false, false));
        assert_eq!(is_protected(&[], Some(1.0)), (false, true));
    }
}
