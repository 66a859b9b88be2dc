//! One instance as an operator sees it, and the persistent instances that operators add and remove.

use std::collections::BTreeMap;

use orana_core::NamespaceId;
use serde::{Deserialize, Serialize};

use crate::Written;
use crate::drains::DrainStatus;
use crate::processes::Process;
use crate::services::HealthCheck;

/// Shows one instance of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetInstance {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
    /// `HOST:PORT` of the instance.
    #[serde(skip)]
    pub address: String,
}
endpoint!(GetInstance => InstanceDetails, GET "/v1/services/{id}/instances/{address}", Query, path(id, address));

/// One instance. The default weight is 1 for a plain HTTP instance, and 100 for a Dubbo provider.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InstanceDetails {
    /// Its row in the list.
    #[serde(flatten)]
    pub process: Process,
    /// The id of the service.
    pub service: String,
    /// The namespace of the service.
    pub namespace: NamespaceId,
    /// Why it is in its state; `null` if that is `up`.
    pub cause: Option<StateCause>,
    /// Nacos' field `enabled`.
    pub enabled: bool,
    /// Nacos' field `healthy`.
    pub healthy: bool,
    /// The status in the words of Eureka, such as `OUT_OF_SERVICE`. A drain does not change it.
    pub status: String,
    /// The time without a renewal after which it expires; `null` if it is persistent.
    pub lease_ms: Option<u64>,
    /// The time since the last renewal, if this member knows it.
    pub renewed_ms_ago: Option<u64>,
    /// Whether it has a registration that no client has to renew.
    pub persistent: bool,
    /// Whether [`RemoveInstance`] can remove that registration.
    pub removable: bool,
    /// The health check of a persistent instance.
    pub check: Option<HealthCheck>,
    /// The weight that its client has registered.
    pub registered_weight: f64,
    /// The weight of such an instance if its client registers none.
    pub default_weight: f64,
    /// Whether consumers may call it: it is serving, suspect, or a Dubbo provider with `weight=0` in its URL.
    pub may_be_called: bool,
    /// The number of the other instances that are serving. If protocols differ, this is the lowest number.
    pub others_serving: usize,
    /// The sum of their weights, without the effect of rules.
    pub weight_of_others: f64,
    /// Its metadata, or the parameters of its URL, as consumers get them. Viewers see no secrets.
    pub metadata: Vec<MetadataEntry>,
    /// The drains that hide it.
    pub drains: Vec<DrainStatus>,
}

/// Why an instance is not `up`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum StateCause {
    /// Its client reports that it is starting.
    NotReady,
    /// The readiness gate holds it until its readiness probe passes.
    GateProbe,
    /// The readiness gate holds it for a fixed delay.
    GateDelay,
    /// Dubbo's consumers send it a growing share of the calls.
    WarmingUp,
    /// It missed its heartbeats, but self-preservation keeps it listed.
    SelfPreservation,
    /// Its client has lost its connection. It stays listed, because too few others remain.
    Disconnected,
    /// It is out of the lists until its client returns.
    Hidden,
    /// Its client reports that it does not work.
    ReportedUnhealthy,
    /// Its client has stopped to send beats.
    MissedHeartbeats,
    /// It has failed its health check, or an operator has declared it unhealthy.
    FailedCheck,
    /// Its client has registered it as disabled.
    DisabledByClient,
    /// An operator has disabled it.
    DisabledByOperator,
    /// A rule disables it.
    DisabledByRule,
    /// Its client or an operator has set its weight to 0.
    ZeroWeight,
    /// A drain hides it.
    Drained,
    /// Its pod has not passed its readiness probe yet.
    PodStarting,
    /// Its pod fails its readiness probe.
    PodFailing,
    /// Its pod is being stopped.
    PodTerminating,
    /// Its pod was deleted, or has finished.
    PodGone,
    /// Its pod is unready, terminating or gone. It stays listed, because too few others are serving.
    PodNeeded,
}
display_as_name!(StateCause);

/// One key of the metadata of an instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MetadataEntry {
    /// Its name.
    pub key: String,
    /// The value that consumers get.
    pub value: String,
    /// The value that the client has registered; `null` if an operator has added the key.
    pub registered: Option<String>,
    /// Whether an operator has set the value.
    pub overridden: bool,
}

/// Adds a persistent instance, as a Nacos client would. A service that does not exist is created.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddInstance {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
    /// `HOST:PORT` of the instance.
    pub address: String,
    /// In the unit of Nacos, from 0 to 10,000; 1 if absent.
    pub weight: Option<f64>,
    /// Its cluster in Nacos; `DEFAULT` if absent.
    pub cluster: Option<String>,
    /// For its consumers.
    pub metadata: Option<BTreeMap<String, String>>,
    /// Its health check; that of its cluster if absent, which is TCP by default.
    pub check: Option<HealthCheck>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(AddInstance => InstanceDetails, POST "/v1/services/{id}/instances", Json, path(id));

/// Removes a persistent instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveInstance {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
    /// `HOST:PORT` of the instance.
    #[serde(skip)]
    pub address: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveInstance => Written, DELETE "/v1/services/{id}/instances/{address}", Query, path(id, address));
