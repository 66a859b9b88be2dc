//! What operators do about the problems in the overview: mute them, or retire a service.

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{TimeSpan, Written};

/// How urgent a problem or an event is. The most urgent value sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ProblemSeverity {
    /// Calls or writes are failing.
    Critical,
    /// Something is wrong and needs an operator.
    Warning,
    /// Nothing is wrong.
    Info,
}
display_as_name!(ProblemSeverity);

/// A service that has lost instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AffectedService {
    /// The ID of the service.
    pub id: String,
    /// The number of instances that were lost.
    pub lost: usize,
    /// The number of instances that are still serving.
    pub serving: usize,
    /// The number of its consumers.
    pub consumers: usize,
}

/// Keeps a problem out of the overview's list, the metrics and webhooks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Mute {
    /// The operator.
    pub by: String,
    /// The reason that the operator has given.
    pub reason: Option<String>,
    /// Its end, in milliseconds since the Unix epoch. `null` for a retired service, which stays retired until an instance
    /// registers.
    pub until: Option<Timestamp>,
}

/// Mutes an open problem. The mute also applies if the problem ends and returns.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct MuteProblem {
    /// The ID of the problem.
    #[serde(skip)]
    pub id: String,
    /// How long, up to 90 days; 24 hours if absent.
    pub duration: Option<TimeSpan>,
    /// For other operators and the audit log.
    pub reason: Option<String>,
}
endpoint!(MuteProblem => Written, PUT "/v1/problems/{id}/mute", Json, path(id));

/// Ends the mute of an open problem, or the retirement of its service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct UnmuteProblem {
    /// The ID of the problem.
    #[serde(skip)]
    pub id: String,
}
endpoint!(UnmuteProblem => Written, DELETE "/v1/problems/{id}/mute", Query, path(id));

/// Retires a service that is down because it was shut down on purpose. It keeps its events, and counts again as soon as
/// an instance registers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RetireService {
    /// The ID or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// For other operators and the audit log.
    pub reason: Option<String>,
}
endpoint!(RetireService => Written, PUT "/v1/services/{id}/retirement", Json, path(id));
