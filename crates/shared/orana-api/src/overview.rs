//! The entries to the API: the problems that need an operator, the search over everything, and the self-check.

use std::collections::BTreeMap;
use std::time::Duration;

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::changes::AuditEntry;
use crate::findings::ReportedFinding;
use crate::services::ServiceState;

/// Shows totals, and the problems that need an operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetOverview {
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(GetOverview => Overview, GET "/v1/overview", Query);

/// Totals and problems.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Overview {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The number of services.
    pub services: usize,
    /// The number of services that are blocked or have no provider.
    pub failing_services: usize,
    /// The number of services whose instances are all serving.
    #[serde(default)]
    pub healthy_services: usize,
    /// The number of services that were stopped cleanly, and that have no consumers.
    pub stopped_services: usize,
    /// The number of processes: the sum over the list of applications.
    pub instances: usize,
    /// The number of rows in the list of applications.
    pub applications: usize,
    /// The most urgent one first, and at most 200 of a kind in each namespace.
    pub problems: Vec<ReportedFinding>,
    /// The number of problems beyond that limit, whether or not they are muted.
    #[serde(default)]
    pub omitted_problems: usize,
    /// The problems that an operator has muted, and those of retired services.
    #[serde(default)]
    pub muted: Vec<ReportedFinding>,
    /// The latest changes.
    pub changes: Vec<AuditEntry>,
    /// The address of each protocol of this member.
    pub ports: BTreeMap<String, String>,
    /// One sample per minute for the last hour, or since this member started, and then the current one. Empty unless the
    /// caller may read everything that the request covers.
    #[serde(default)]
    pub trend: Vec<NamespaceSample>,
}

/// The time between two samples of [`Overview::trend`].
pub const TREND_STEP: Duration = Duration::from_mins(1);

/// The totals of a namespace at one time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NamespaceSample {
    /// Milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// The number of processes that serve at least one service, or only call services.
    pub serving_instances: usize,
    /// The sum over the problems that leave subscribers without a provider, including muted ones.
    pub subscribers_without_provider: usize,
    /// The number of processes that register, subscribe or listen.
    pub clients: usize,
}

/// Finds services, methods, applications, instances and configurations. The start of an address, such as `10.0.2`,
/// finds hosts, and `KEY=VALUE` finds instances by their metadata.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Search {
    /// Words that must all occur, in any case. `*` and `?` are wildcards.
    pub q: String,
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(Search => SearchResult, GET "/v1/search", Query);

/// The first hits of each kind.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SearchResult {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The number of all matching services.
    pub services: usize,
    /// The hits.
    pub hits: Vec<SearchHit>,
}

/// What a search has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SearchHitKind {
    /// A host or a process.
    Address,
    /// An application.
    Application,
    /// A service.
    Service,
    /// A rule.
    Rule,
    /// Another configuration.
    Config,
    /// A method of `service`.
    Method,
    /// An instance of `service` with the metadata in `detail`.
    Instance,
    /// A client that has this address or application, or that asks for a missing name. `detail` names its process.
    Client,
    /// A service that no longer exists, but still has events.
    FormerService,
}
display_as_name!(SearchHitKind);

/// One hit of a search.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SearchHit {
    /// What it is.
    pub kind: SearchHitKind,
    /// The address, the name, the id of the service, or the key.
    pub id: String,
    /// `null` for an address.
    pub namespace: Option<NamespaceId>,
    /// The group of a service or a configuration.
    pub group: Option<String>,
    /// The data ID of a configuration.
    pub data_id: Option<String>,
    /// The services of an address, or the providers of a service.
    pub count: Option<usize>,
    /// The state of a service.
    pub state: Option<ServiceState>,
    /// The id of the service of a method or an instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// The matching metadata of an instance, or the application or the pod at an address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}

/// Shows open ports, defaults in use, and clients that bypass the API.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetSelfCheck {}
endpoint!(GetSelfCheck => SelfCheck, GET "/v1/self-check", Query);

/// The result of the self-check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SelfCheck {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The most serious one first.
    pub findings: Vec<ReportedFinding>,
}
