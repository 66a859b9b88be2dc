//! The readiness gate, which keeps a new process out of all instance lists until it is ready.

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::probes::PolicyResult;
use crate::{TimeSpan, Written};

/// How a gate decides. Responses have the defaults filled in.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GateSettings {
    /// False exempts a service from the gate of its namespace. The default is true.
    pub enabled: Option<bool>,
    /// False holds each new instance for `delay`, without probing it. The default is true.
    pub probe: Option<bool>,
    /// How long an instance is held if its readiness is unknown, as with status 404. The default is 30 seconds.
    pub delay: Option<TimeSpan>,
    /// How long an instance is held although its probe fails; at most an hour. The default is 5 minutes.
    pub max_wait: Option<TimeSpan>,
    /// Instances are released early to keep at least one instance serving, and this share of the serving and held
    /// ones. It is at most 90, and the default is 25.
    pub min_serving_percent: Option<u8>,
}

/// Sets the readiness gate of a service or a namespace. It applies to the processes that start afterward.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetGate {
    /// The ID of the namespace.
    #[serde(skip)]
    pub namespace: NamespaceId,
    /// An application or `INTERFACE:VERSION:GROUP`, optionally followed by `@GROUP`. It need not exist yet. If absent,
    /// the gate applies to all services that have none of their own.
    pub service: Option<String>,
    /// Replaces all settings.
    #[serde(default)]
    pub settings: GateSettings,
}
endpoint!(SetGate => PolicyResult, PUT "/v1/gates/{namespace}", Json, path(namespace));

/// Deletes a readiness gate, and releases the instances that it holds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteGate {
    /// The ID of the namespace.
    #[serde(skip)]
    pub namespace: NamespaceId,
    /// As in [`SetGate`].
    pub service: Option<String>,
}
endpoint!(DeleteGate => Written, DELETE "/v1/gates/{namespace}", Query, path(namespace));

/// Lists the readiness gates, and the instances that they hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListGates {
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(ListGates => GateList, GET "/v1/gates", Query);

/// The readiness gates.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct GateList {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Sorted by namespace and service.
    pub gates: Vec<Gate>,
}

/// The readiness gate of a service or a namespace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Gate {
    /// The ID of the namespace.
    pub namespace: NamespaceId,
    /// As in [`SetGate`].
    pub service: Option<String>,
    /// How it decides.
    pub settings: GateSettings,
    /// The first 100 instances that it holds.
    pub held: Vec<HeldInstance>,
}

/// An instance that a gate keeps out of the lists.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct HeldInstance {
    /// The ID of its service.
    pub service: String,
    /// `HOST:PORT`.
    pub address: String,
    /// When it registered, in milliseconds since the Unix epoch.
    pub since: Timestamp,
    /// Whether it waits for the delay instead of its probe.
    pub waits_for_delay: bool,
}

/// Tells whether the instances at an address are serving, and whether their consumers know it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetReadiness {
    /// `HOST:PORT`, or `HOST` for all of its ports.
    #[serde(skip)]
    pub address: String,
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
    /// The `revision` of the first response in which all instances were serving. Consumers need no newer list than
    /// that, so a busy service does not keep the caller waiting.
    pub revision: Option<Revision>,
    /// An instance counts as not serving if this member cannot connect to it, but can to one of its siblings.
    #[serde(default)]
    pub probe: bool,
}
endpoint!(GetReadiness => Readiness, GET "/v1/addresses/{address}/readiness", Query, path(address));

/// The instances at an address, and what their consumers know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Readiness {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The number of instances at the address, one for each service.
    pub instances: usize,
    /// For the first ten instances that are not serving: the service and the reason, in English.
    pub not_serving: Vec<String>,
    /// With `probe`: whether this member has reached neither an instance nor its siblings, which proves nothing.
    pub is_reachability_unknown: bool,
    /// The number of clients that subscribe to these services. It is 0 until all instances are serving.
    pub consumers: usize,
    /// The number of those that have a list with the instances.
    pub notified: usize,
    /// How long these consumers can take to use a list that they have received, in milliseconds.
    pub apply_ms: u64,
    /// Whether nothing has happened to the instances for so long that `apply_ms` has passed for every consumer. It is set
    /// only in response to a request without `revision`.
    pub is_settled: bool,
    /// Whether clients of a member may still be reconnecting, so that they are not counted.
    pub missing_clients: bool,
    /// The members that did not respond. Their clients are not counted.
    pub unresponsive_members: Vec<String>,
}
