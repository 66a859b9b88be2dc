//! Kubernetes pods, as far as they decide whether an instance is serving.
//!
//! The leader copies each pod into a record at its IP address. An instance at that address [belongs](Pod::claim) to the pod
//! only if further evidence says so, because a VM or a pod of another cluster can have the same address.
//!
//! ```text
//!  system part: pods / "10.0.0.1"                Pod
//!               pod-registrants / "10.0.0.1"     the first instance that the pod has registered
//!               pod-watch / "watch" or "gate"    PodApiFailure
//! ```
//!
//! While a pod is out of service, the [setting](crate::setting::InstanceSetting) of each of its instances has a
//! [`PodBinding`] that says so. The binding outlives the record, so an instance stays hidden after another pod has taken over
//! the address. `pod/bind.rs` writes the bindings, and `pod/minimum.rs` keeps the instances listed that a service needs.

mod bind;
mod minimum;
#[cfg(test)]
mod tests;

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::leases::lease::LeaseOrigin;
use crate::records::area::Area;
use crate::records::record::{CorruptRecord, Record};
use crate::registry::status::PodStanding;
use crate::state::State;

pub(crate) use bind::Candidate;

/// The key of the [`PodApiFailure`] that says that the records are not current.
pub const WATCH_FAILURE: &str = "watch";
/// The key of the [`PodApiFailure`] that says that pod readiness gates cannot be opened.
pub const GATE_FAILURE: &str = "gate";

/// The pod that has an IP address, or had it last. The state machine reads it, so changing it needs a new log format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pod {
    /// Which pod it is.
    pub identity: PodIdentity,
    /// Whether it should get calls.
    pub phase: PodPhase,
    /// An earlier registration belongs to a previous owner of the address.
    pub since: Timestamp,
    /// When the pod was found to be gone. A later registration belongs to the next owner of the address.
    pub until: Option<Timestamp>,
    /// The addresses of the pod and of its node. The pod's requests come from one of them, unless a proxy relays them.
    pub sources: Vec<IpAddr>,
    /// What its application is probably called, each as a [`comparable_name`].
    pub names: Vec<String>,
    /// The latest time that Kubernetes stopped it by force.
    pub disruption: Option<Disruption>,
    /// `None` if it has a `preStop` hook that does something other than sleep.
    pub pre_stop: Option<PreStop>,
}

/// Identifies a pod. Stored by position.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodIdentity {
    /// Its `metadata.uid`.
    pub uid: String,
    /// `NAMESPACE/NAME`, with its namespace in Kubernetes.
    pub name: String,
    /// `KIND/NAME` of its controller, such as `Deployment/shop`; empty if it has none.
    pub workload: String,
    /// The name of its node.
    pub node: String,
}

/// Where a pod is in its life. Stored by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PodPhase {
    /// Its containers have not been ready yet.
    Starting,
    /// Its containers are ready.
    Ready,
    /// Its containers were ready, and no longer are.
    Failing,
    /// It was not ready when the API server became unreachable, and may have become ready since.
    Unknown,
    /// It is being stopped.
    Terminating {
        /// Whether its containers are still ready, as they are during a `preStop` sleep.
        is_ready: bool,
    },
    /// It was evicted from a node that the API server cannot reach, so nothing is stopping it.
    Stranded,
    /// It was deleted, or has finished.
    Gone,
}

/// A stop that the workload has not asked for. Stored by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Disruption {
    /// A container was killed at this time for exceeding its memory limit.
    OutOfMemory(Timestamp),
    /// The pod was evicted or preempted.
    Evicted,
}

/// How long a terminating pod keeps running before it gets SIGTERM. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreStop {
    /// The container that probably runs the application.
    pub container: String,
    /// Zero without a hook.
    pub sleep: Duration,
}

/// Why a registration counts as a pod's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PodClaim {
    /// It came through a proxy or NAT, but its application has one of the pod's names.
    ByName,
    /// It came from the pod or its node.
    BySource,
}

/// The pod to which an instance, and so its setting, belongs. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodBinding {
    /// The pod.
    pub pod: PodIdentity,
    /// `None` while the pod is in service.
    pub outage: Option<PodOutage>,
}

/// Takes an instance out of service because of its pod. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodOutage {
    /// Neither `Ready` nor `Unknown`.
    pub phase: PodPhase,
    /// When the instance entered this phase.
    pub since: Timestamp,
    /// As in [`LeaseOrigin::at`], for the newest registration of the instance.
    pub registered_at: Timestamp,
    /// As in [`Hold::peer_group`](crate::gate::Hold::peer_group).
    pub peer_group: String,
    /// Whether the instance stays listed, because too few others are serving.
    pub is_needed: bool,
}

/// Requests to the API server of Kubernetes are failing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodApiFailure {
    /// When the last one succeeded.
    pub since: Timestamp,
    /// The error.
    pub reason: String,
}

impl Record for PodApiFailure {
    const AREA: Area = Area::PodWatch;
    const VERSION: u8 = 1;
}

/// Stored by position, because JSON would triple the memory of a large cluster's pods.
impl Record for Pod {
    const AREA: Area = Area::Pods;
    const VERSION: u8 = 1;

    fn to_bytes(&self) -> Vec<u8> {
        // Writing to memory cannot fail, and all fields have a known length.
        postcard::to_vec(&(Self::VERSION, self)).unwrap_or_default()
    }

    fn from_bytes(key: &[&str], bytes: &[u8]) -> Result<Pod, CorruptRecord> {
        let fields = bytes.strip_prefix(&[Self::VERSION]);
        fields
            .and_then(|fields| postcard::from_bytes(fields).ok())
            .ok_or_else(|| CorruptRecord {
                name: format!("{}/{}", Self::AREA.name(), key.join("/")),
                reason: "its format is unknown".to_owned(),
            })
    }
}

/// The letters and digits of a name in lowercase, so that `ORDER_SERVICE` equals `order-service`.
pub fn comparable_name(name: &str) -> String {
    let kept = name.chars().filter(char::is_ascii_alphanumeric);
    kept.map(|letter| letter.to_ascii_lowercase()).collect()
}

impl Pod {
    /// Whether a registration at the pod's address is the pod's own. `None` if it may belong to something else.
    pub fn claim(&self, origin: LeaseOrigin, application: &str) -> Option<PodClaim> {
        if origin.at < self.since || self.until.is_some_and(|until| origin.at > until) {
            None
        } else if origin.source.is_some_and(|source| self.sources.contains(&source)) {
            Some(PodClaim::BySource)
        } else {
            let is_named = self.names.contains(&comparable_name(application));
            is_named.then_some(PodClaim::ByName)
        }
    }
}

/// The names by which people search for a pod.
impl fmt::Display for PodIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = [&*self.name, &self.workload, &self.node];
        f.write_str(&Vec::from_iter(names.into_iter().filter(|name| !name.is_empty())).join(", "))
    }
}

impl PodPhase {
    /// Whether its instances leave the lists.
    pub fn is_out_of_service(self) -> bool {
        !matches!(self, PodPhase::Ready | PodPhase::Unknown)
    }

    /// Whether the pod may still become ready.
    pub fn is_unready(self) -> bool {
        matches!(self, PodPhase::Starting | PodPhase::Failing)
    }

    /// Whether the pod has been told to stop, or has stopped. No pod returns from these phases.
    pub fn is_ending(self) -> bool {
        matches!(self, PodPhase::Terminating { .. } | PodPhase::Stranded | PodPhase::Gone)
    }
}

impl PodOutage {
    pub(crate) fn standing(&self) -> PodStanding {
        match self.phase {
            _ if self.is_needed => PodStanding::Needed,
            PodPhase::Stranded => PodStanding::OutUnlessAlive,
            _ => PodStanding::Out,
        }
    }
}

impl State {
    /// Whether pods have ever been followed. If not, they cost one lookup per command.
    pub fn has_pods(&self) -> bool {
        self.system_node(&[Area::Pods.name()]).is_some()
    }

    /// The pod that has this IP address, or had it last. A record that cannot be read is no pod.
    pub fn pod_at(&self, host: &str) -> Option<Pod> {
        Some(Pod::load(self, &[host]).ok()??.value)
    }

    /// The failure with the key [`WATCH_FAILURE`] or [`GATE_FAILURE`].
    pub fn pod_api_failure(&self, key: &str) -> Option<PodApiFailure> {
        Some(PodApiFailure::load(self, &[key]).ok()??.value)
    }
}
