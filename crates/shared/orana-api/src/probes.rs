//! Probe policies, which tell rollouts and readiness gates how to reach the health endpoints of a service.

use std::fmt;

use orana_core::{NamespaceId, Revision, Secret};
use serde::{Deserialize, Serialize};

/// In [`ProbeSettings::account`], this stands for the instances that were registered without an account.
pub const NO_ACCOUNT: &str = "(anonymous)";

/// Where the endpoints of an instance are. An absent field follows from the instance's registration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ProbeSettings {
    /// The port on the instance's host. The default is its management port, or else its own HTTP port.
    pub port: Option<u16>,
    /// The path of the health endpoint, usually `/actuator/health`. If it ends in `/health`, the request counts are read
    /// from `prometheus` or `metrics` next to it.
    pub path: Option<String>,
    /// The path that a readiness gate probes. The default is `readiness` below the health endpoint.
    pub readiness_path: Option<String>,
    /// Only the instances that this account has registered get the credentials: a user, `token:NAME` for a service
    /// account, or `(anonymous)`. It is set if and only if the policy has credentials.
    pub account: Option<String>,
}

/// Sets or deletes the probe policy of a service or a namespace. It also applies to rollouts in progress.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetProbePolicy {
    /// The ID of the namespace.
    #[serde(skip)]
    pub namespace: NamespaceId,
    /// An application or `INTERFACE:VERSION:GROUP`, optionally followed by `@GROUP`. It need not exist yet. If absent,
    /// the policy applies to all services that have none of their own.
    pub service: Option<String>,
    /// Replaces the whole policy, including its credentials. `null` deletes it.
    pub settings: Option<ProbeSettings>,
    /// `USER:PASSWORD` for HTTP basic authentication, or a bearer token without a colon. Only the policy of a service
    /// can have them, and they are never returned.
    #[serde(default, serialize_with = "Secret::serialize_exposed_option")]
    pub credentials: Option<Secret>,
}
endpoint!(SetProbePolicy => PolicyResult, PUT "/v1/probes/{namespace}", Json, path(namespace));

/// The probe policy or readiness gate that was set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PolicyResult {
    /// The number of the command that set it.
    pub revision: Revision,
    /// The service that the name was resolved to; `null` for the whole namespace.
    pub service: Option<String>,
    /// Whether no such service is registered yet, which may be a typo.
    pub is_unknown_service: bool,
    /// The result of trying the probe on one instance of the service, if it has one with an endpoint.
    pub probe: Option<ProbeReport>,
}

/// One request to a health endpoint.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProbeReport {
    /// The URL that was requested.
    pub url: String,
    /// The HTTP status; `null` without a response.
    pub status: Option<u16>,
}

impl ProbeReport {
    /// Whether the status says that the instance works (2xx), or that it does not (5xx).
    pub fn is_conclusive(&self) -> bool {
        matches!(self.status, Some(200..300 | 500..))
    }
}

/// Such as `GET http://10.0.0.5:8080/actuator/health: 401`.
impl fmt::Display for ProbeReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.status {
            Some(status) => write!(formatter, "GET {}: {status}", self.url),
            None => write!(formatter, "GET {}: no HTTP response", self.url),
        }
    }
}

/// Lists the probe policies, without their credentials.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListProbePolicies {
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(ListProbePolicies => ProbePolicyList, GET "/v1/probes", Query);

/// The probe policies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProbePolicyList {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Sorted by namespace and service.
    pub policies: Vec<ProbePolicy>,
}

/// The probe policy of a service or a namespace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProbePolicy {
    /// The ID of the namespace.
    pub namespace: NamespaceId,
    /// As in [`SetProbePolicy`].
    pub service: Option<String>,
    /// Where the endpoints are.
    pub settings: ProbeSettings,
}
