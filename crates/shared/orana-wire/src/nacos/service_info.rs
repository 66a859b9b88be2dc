//! The instances of a service, as servers send them: over HTTP and over gRPC, in answers and in pushes.

use std::collections::BTreeMap;

use serde::Serialize;

/// The class `ServiceInfo` of Nacos 2.x.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceInfoMessage<'a> {
    /// `GROUP@@NAME` over HTTP, the name alone over gRPC.
    pub name: &'a str,
    /// The group.
    pub group_name: &'a str,
    /// The clusters that the client has asked for, separated by commas; empty for all.
    pub clusters: &'a str,
    /// Time after which a client without pushes asks again, in milliseconds.
    pub cache_millis: u32,
    /// The instances.
    pub hosts: Vec<ListedInstance<'a>>,
    /// Clients ignore a list with a lower number than that of the last one.
    pub last_ref_time: i64,
    /// Always empty since 2.x.
    pub checksum: &'a str,
    /// Always `false`.
    #[serde(rename = "allIPs")]
    pub all_ips: bool,
    /// Whether instances are listed as healthy because too few are.
    pub reach_protection_threshold: bool,
    /// Always `true`.
    pub valid: bool,
}

/// The class `Instance` of Nacos 2.x, without the fields that clients compute from the metadata.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedInstance<'a> {
    /// `IP#PORT#CLUSTER#GROUP@@NAME`.
    pub instance_id: String,
    /// The IP address; IPv6 without brackets.
    pub ip: &'a str,
    /// The port.
    pub port: u16,
    /// Share of the traffic. 1 is the default, 0 means none.
    pub weight: f64,
    /// Whether the client renews it, or checks of the server succeed.
    pub healthy: bool,
    /// Whether an operator lets it receive traffic.
    pub enabled: bool,
    /// Whether it ends with its client.
    pub ephemeral: bool,
    /// The cluster within the service.
    pub cluster_name: &'a str,
    /// `GROUP@@NAME`.
    pub service_name: &'a str,
    /// The metadata.
    pub metadata: &'a BTreeMap<String, String>,
}

#[cfg(test)]
mod tests {
    use super::super::naming::ServiceInfo;
    use super::*;

    #[test]
    fn our_client_reads_what_our_server_writes() {
        let metadata = BTreeMap::from([("zone".to_owned(), "a".to_owned())]);
        let message = ServiceInfoMessage {
            name: "g@@shop",
            group_name: "g",
            clusters: "",
            cache_millis: 10_000,
            hosts: vec![ListedInstance {
                instance_id: "10.0.0.1#80#c#g@@shop".to_owned(),
                ip: "10.0.0.1",
                port: 80,
                weight: 2.5,
                healthy: false,
                enabled: true,
                ephemeral: false,
                cluster_name: "c",
                service_name: "g@@shop",
                metadata: &metadata,
            }],
            last_ref_time: 7,
            checksum: "",
            all_ips: false,
            reach_protection_threshold: false,
            valid: true,
        };
        let json = serde_json::to_string(&message).unwrap();
        assert!(json.contains(r#""allIPs":false"#), "{json}");
        let info: ServiceInfo = serde_json::from_str(&json).unwrap();
        assert_eq!((info.plain_name(), info.last_ref_time), ("shop", 7));
        let instance = info.hosts.unwrap().instances.remove(0);
        assert_eq!((instance.weight, &*instance.cluster_name), (2.5, "c"));
        assert_eq!((instance.healthy, instance.ephemeral), (false, false));
        assert_eq!(instance.metadata, metadata);
    }
}
