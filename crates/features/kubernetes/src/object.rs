//! Reads a pod as the API server sends it. Only the fields that Orana needs are decoded; see `Pod` in the API group `core/v1`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use orana_core::Timestamp;
use orana_state::pod::{Disruption, Pod, PodIdentity, PodPhase, PreStop, comparable_name};
use serde::Deserialize;

/// The labels that name the application of a pod.
const NAME_LABELS: [&str; 2] = ["app.kubernetes.io/name", "app"];
/// True once the pod has its network.
const NETWORK_CONDITION: &str = "PodReadyToStartContainers";
/// The default of `terminationGracePeriodSeconds`.
const DEFAULT_GRACE_SECONDS: u64 = 30;
/// Caps the size of a record. Further containers do not name the application.
const MAX_NAMED_CONTAINERS: usize = 4;

/// A pod in the JSON of the API server.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct PodObject {
    metadata: Metadata,
    spec: Spec,
    status: Status,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    uid: String,
    namespace: String,
    name: String,
    resource_version: String,
    creation_timestamp: Option<String>,
    deletion_timestamp: Option<String>,
    labels: BTreeMap<String, String>,
    owner_references: Vec<Owner>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Owner {
    kind: String,
    name: String,
    controller: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    node_name: String,
    host_network: bool,
    termination_grace_period_seconds: Option<i64>,
    readiness_gates: Vec<ReadinessGate>,
    containers: Vec<Container>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ReadinessGate {
    condition_type: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Container {
    name: String,
    lifecycle: Lifecycle,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Lifecycle {
    pre_stop: Option<Hook>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Hook {
    sleep: Option<SleepAction>,
    exec: ExecAction,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct SleepAction {
    seconds: i64,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct ExecAction {
    command: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: String,
    reason: String,
    start_time: Option<String>,
    #[serde(rename = "podIPs")]
    pod_ips: Vec<IpEntry>,
    #[serde(rename = "hostIP")]
    host_ip: String,
    #[serde(rename = "hostIPs")]
    host_ips: Vec<IpEntry>,
    conditions: Vec<Condition>,
    container_statuses: Vec<ContainerStatus>,
    init_container_statuses: Vec<ContainerStatus>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct IpEntry {
    ip: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: String,
    #[serde(rename = "lastTransitionTime")]
    changed_at: Option<String>,
    pub(crate) message: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ContainerStatus {
    state: ContainerState,
    last_state: ContainerState,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct ContainerState {
    running: Running,
    terminated: Option<Termination>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Running {
    started_at: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Termination {
    reason: String,
    finished_at: Option<String>,
}

fn parse_time(text: Option<&String>) -> Option<Timestamp> {
    let time = chrono::DateTime::parse_from_rfc3339(text?).ok()?;
    Some(Timestamp::from_millis(time.timestamp_millis()))
}

fn parse_ip(text: &str) -> Option<IpAddr> {
    text.parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

impl Container {
    /// `None` if its hook does something other than sleep.
    fn sleep_seconds(&self) -> Option<u64> {
        let Some(hook) = &self.lifecycle.pre_stop else {
            return Some(0);
        };
        if let Some(sleep) = &hook.sleep {
            return sleep.seconds.try_into().ok();
        }
        let command = hook.exec.command.join(" ");
        match Vec::from_iter(command.split_whitespace())[..] {
            [program, seconds] | [_, "-c", program, seconds] if program.rsplit('/').next() == Some("sleep") => {
                seconds.trim_end_matches('s').parse().ok()
            }
            _ => None,
        }
    }
}

impl PodObject {
    pub(crate) fn uid(&self) -> &str {
        &self.metadata.uid
    }

    pub(crate) fn version(&self) -> &str {
        &self.metadata.resource_version
    }

    /// Such a pod has the address of its node, which says nothing about the other processes there.
    pub(crate) fn uses_host_network(&self) -> bool {
        self.spec.host_network
    }

    /// Its IP addresses; two in a dual-stack cluster.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.status.pod_ips.iter().filter_map(|entry| parse_ip(&entry.ip))
    }

    pub(crate) fn has_readiness_gate(&self, condition: &str) -> bool {
        let mut gates = self.spec.readiness_gates.iter();
        gates.any(|gate| gate.condition_type == condition)
    }

    pub(crate) fn condition(&self, kind: &str) -> Option<&Condition> {
        self.status.conditions.iter().find(|condition| condition.kind == kind)
    }

    pub(crate) fn is_true(&self, condition: &str) -> bool {
        self.condition(condition).is_some_and(|found| found.status == "True")
    }

    /// What the state needs to know about the pod, as if it were seen for the first time at `now`.
    pub(crate) fn to_record(&self, now: Timestamp) -> Pod {
        let Metadata {
            uid, namespace, name, ..
        } = &self.metadata;
        let phase = self.phase();
        let of_node = self.status.host_ips.iter().map(|entry| &entry.ip);
        let of_node = of_node.chain([&self.status.host_ip]).filter_map(|ip| parse_ip(ip));
        let mut sources = Vec::from_iter(self.addresses().chain(of_node));
        sources.sort_unstable();
        sources.dedup();
        Pod {
            identity: PodIdentity {
                uid: uid.clone(),
                name: format!("{namespace}/{name}"),
                workload: self
                    .workload()
                    .map(|(kind, name)| format!("{kind}/{name}"))
                    .unwrap_or_default(),
                node: self.spec.node_name.clone(),
            },
            phase,
            // The clock of the node may be ahead.
            since: self.address_owned_since().map_or(now, |at| at.min(now)),
            until: (phase == PodPhase::Gone).then_some(now),
            sources,
            names: self.names(),
            disruption: self.disruption(),
            pre_stop: self.pre_stop(),
        }
    }

    /// The latest time before which the pod cannot have registered its present address. Its `startTime` can be much earlier: a
    /// pod may wait for an address, and gets another one when its node reboots.
    fn address_owned_since(&self) -> Option<Timestamp> {
        let status = &self.status;
        let containers = status.container_statuses.iter().chain(&status.init_container_statuses);
        let starts = containers.filter_map(|container| parse_time(container.state.running.started_at.as_ref()));
        // The kubelet can report its network after the containers have started, so their starts take precedence.
        let network = self.condition(NETWORK_CONDITION).filter(|found| found.status == "True");
        starts
            .min()
            .or_else(|| parse_time(network?.changed_at.as_ref()))
            .or_else(|| parse_time(status.start_time.as_ref()))
            .or_else(|| parse_time(self.metadata.creation_timestamp.as_ref()))
    }

    /// Reads `ContainersReady`, because `Ready` includes Orana's own gate, and turns false when only the node's connection to
    /// the API server has failed.
    fn phase(&self) -> PodPhase {
        let is_ready = self.is_true("ContainersReady");
        let is_disrupted = self.is_true("DisruptionTarget");
        // The kubelet evicts a pod without deleting it.
        let is_stopped_by_node = self
            .condition("DisruptionTarget")
            .is_some_and(|condition| is_disrupted && condition.reason == "TerminationByKubelet");
        let is_terminating = self.metadata.deletion_timestamp.is_some() || is_stopped_by_node;
        let mut gates = self.spec.readiness_gates.iter();
        let has_silent_node =
            is_ready && !self.is_true("Ready") && gates.all(|gate| self.is_true(&gate.condition_type));
        match self.status.phase.as_str() {
            "Succeeded" | "Failed" => PodPhase::Gone,
            _ if is_terminating && is_disrupted && has_silent_node => PodPhase::Stranded,
            _ if is_terminating => PodPhase::Terminating { is_ready },
            _ if is_ready => PodPhase::Ready,
            _ => PodPhase::Starting,
        }
    }

    /// The kind and the name of its controller. A Deployment names a ReplicaSet after itself and the hash of the template.
    fn workload(&self) -> Option<(&str, &str)> {
        let owner = self.metadata.owner_references.iter().find(|owner| owner.controller)?;
        let hash = self.metadata.labels.get("pod-template-hash");
        let deployment = hash.and_then(|hash| owner.name.strip_suffix(hash)?.strip_suffix('-'));
        Some(match deployment {
            Some(name) if owner.kind == "ReplicaSet" => ("Deployment", name),
            _ => (&owner.kind, &owner.name),
        })
    }

    fn names(&self) -> Vec<String> {
        let own = self.workload().map_or(self.metadata.name.as_str(), |(_, name)| name);
        let labels = NAME_LABELS.iter().filter_map(|key| self.metadata.labels.get(*key));
        let containers = self.spec.containers.iter().take(MAX_NAMED_CONTAINERS);
        let others = labels.chain(containers.map(|container| &container.name));
        let mut names = Vec::from_iter(others.map(String::as_str).chain([own]).map(comparable_name));
        names.retain(|name| !name.is_empty());
        names.sort_unstable();
        names.dedup();
        names
    }

    fn disruption(&self) -> Option<Disruption> {
        if self.status.reason == "Evicted" || self.is_true("DisruptionTarget") {
            return Some(Disruption::Evicted);
        }
        let containers = self.status.container_statuses.iter();
        let states = containers.flat_map(|container| [&container.state, &container.last_state]);
        let kills = states.filter_map(|state| state.terminated.as_ref().filter(|end| end.reason == "OOMKilled"));
        let latest = kills
            .map(|kill| parse_time(kill.finished_at.as_ref()).unwrap_or_default())
            .max();
        latest.map(Disruption::OutOfMemory)
    }

    /// Orana cannot tell which container registers, so it assumes that the one with the longest sleep does.
    fn pre_stop(&self) -> Option<PreStop> {
        let mut longest: Option<(u64, &Container)> = None;
        for container in &self.spec.containers {
            let seconds = container.sleep_seconds()?;
            if longest.is_none_or(|(most, _)| seconds > most) {
                longest = Some((seconds, container));
            }
        }
        let (seconds, container) = longest?;
        let grace = self.spec.termination_grace_period_seconds;
        let grace = grace.map_or(DEFAULT_GRACE_SECONDS, |seconds| seconds.max(0).cast_unsigned());
        Some(PreStop {
            container: container.name.clone(),
            sleep: Duration::from_secs(seconds.min(grace)),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: Timestamp = Timestamp::from_secs(1_800_000_000);

    fn record(pod: Value) -> Pod {
        serde_json::from_value::<PodObject>(pod).unwrap().to_record(NOW)
    }

    #[test]
    fn the_phase_follows_the_containers_and_not_the_node() {
        const SLEEPING: PodPhase = PodPhase::Terminating { is_ready: true };
        let cases: [(&str, bool, &[&str], &str, PodPhase); 10] = [
            ("Pending", false, &[], "", PodPhase::Starting),
            ("Running", false, &["ContainersReady", "Ready"], "", PodPhase::Ready),
            ("Running", false, &["ContainersReady"], "", PodPhase::Ready),
            ("Running", true, &["ContainersReady", "Ready"], "", SLEEPING),
            ("Running", true, &["ContainersReady"], "", SLEEPING),
            ("Running", true, &[], "", PodPhase::Terminating { is_ready: false }),
            (
                "Running",
                true,
                &["ContainersReady", "Ready"],
                "EvictionByEvictionAPI",
                SLEEPING,
            ),
            (
                "Running",
                true,
                &["ContainersReady"],
                "DeletionByTaintManager",
                PodPhase::Stranded,
            ),
            (
                "Running",
                false,
                &["ContainersReady", "Ready"],
                "TerminationByKubelet",
                SLEEPING,
            ),
            ("Failed", false, &["ContainersReady"], "", PodPhase::Gone),
        ];
        for (phase, is_deleted, true_conditions, disruption, expected) in cases {
            let conditions = true_conditions
                .iter()
                .map(|kind| json!({"type": kind, "status": "True"}));
            let target = json!({"type": "DisruptionTarget", "status": "True", "reason": disruption});
            let conditions = Vec::from_iter(conditions.chain((!disruption.is_empty()).then_some(target)));
            let pod = record(json!({
                "metadata": {"deletionTimestamp": is_deleted.then_some("2027-01-15T08:00:30Z")},
                "status": {"phase": phase, "conditions": conditions},
            }));
            assert_eq!(
                pod.phase, expected,
                "{phase} {is_deleted} {true_conditions:?} {disruption}"
            );
            assert_eq!(pod.disruption.is_some(), !disruption.is_empty());
        }
    }

    #[test]
    fn a_dual_stack_pod_of_a_deployment_is_read() {
        let pod = record(json!({
            "metadata": {
                "uid": "u1", "namespace": "shop", "name": "order-v2-7d9f-x2x",
                "labels": {"app": "Order_Service", "pod-template-hash": "7d9f"},
                "ownerReferences": [{"kind": "ReplicaSet", "name": "order-v2-7d9f", "controller": true}],
            },
            "spec": {"nodeName": "node-1", "containers": [{"name": "main"}]},
            "status": {
                "startTime": "2027-01-15T07:59:00Z",
                "podIPs": [{"ip": "10.1.0.7"}, {"ip": "fd00:0:0::7"}],
                "hostIP": "192.168.0.1", "hostIPs": [{"ip": "192.168.0.1"}],
                "containerStatuses": [
                    {"lastState": {"terminated": {"reason": "OOMKilled", "finishedAt": "2027-01-15T08:00:00Z"}}},
                ],
            },
        }));
        let PodIdentity {
            name, workload, node, ..
        } = &pod.identity;
        assert_eq!(
            [name, workload, node],
            ["shop/order-v2-7d9f-x2x", "Deployment/order-v2", "node-1"]
        );
        assert_eq!(pod.names, ["main", "orderservice", "orderv2"]);
        assert_eq!(format!("{:?}", pod.sources), "[10.1.0.7, 192.168.0.1, fd00::7]");
        assert_eq!(pod.since, NOW - Duration::from_mins(1));
        assert_eq!(pod.disruption, Some(Disruption::OutOfMemory(NOW)));
    }

    #[test]
    fn a_pod_owns_its_address_from_the_latest_known_start() {
        let minute = |minute: u32| format!("2027-01-15T07:{minute}:00Z");
        for (has_network, container_starts, minutes_ago) in [
            ("False", &[][..], 50),
            ("True", &[], 20),
            ("True", &[45, 30], 30),
            ("True", &[50], 10),
        ] {
            let running = |at: &u32| json!({"state": {"running": {"startedAt": minute(*at)}}});
            let pod = record(json!({"status": {
                "startTime": minute(10),
                "conditions": [{"type": NETWORK_CONDITION, "status": has_network, "lastTransitionTime": minute(40)}],
                "containerStatuses": Vec::from_iter(container_starts.iter().map(running)),
            }}));
            assert_eq!(pod.since, NOW - Duration::from_mins(minutes_ago));
        }
    }

    #[test]
    fn only_a_plain_sleep_has_a_known_length() {
        for (hook, grace, expected) in [
            (json!(null), json!(null), Some(0)),
            (json!({"sleep": {"seconds": 40}}), json!(70), Some(40)),
            (
                json!({"exec": {"command": ["/bin/sleep", "15"]}}),
                json!(null),
                Some(15),
            ),
            (
                json!({"exec": {"command": ["sh", "-c", "sleep 45"]}}),
                json!(null),
                Some(30),
            ),
            (
                json!({"exec": {"command": ["sh", "-c", "curl x; sleep 45"]}}),
                json!(70),
                None,
            ),
            (json!({"httpGet": {"port": 80}}), json!(70), None),
        ] {
            let containers = json!([{"name": "proxy"}, {"name": "shop", "lifecycle": {"preStop": hook}}]);
            let pod = record(json!({"spec": {"terminationGracePeriodSeconds": grace, "containers": containers}}));
            assert_eq!(pod.pre_stop.map(|found| found.sleep.as_secs()), expected, "{hook}");
        }
    }
}
