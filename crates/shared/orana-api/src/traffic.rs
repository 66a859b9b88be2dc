//! Where the calls of a service come from, how they spread over its instances, and what its providers call.

use orana_core::{NamespaceId, Revision};
use serde::{Deserialize, Serialize};

use crate::Message;
use crate::findings::Finding;
use crate::monitor::CallStatistics;
use crate::rules::RuleClause;
use crate::services::Service;

/// Shows the callers and callees of a service, and the share of each instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetTraffic {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
}
endpoint!(GetTraffic => ServiceTraffic, GET "/v1/services/{id}/traffic", Query, path(id));

/// The calls around one service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceTraffic {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Those without a provider first, then those with the most consumers.
    pub callers: Vec<CallerGroup>,
    /// The services that the applications of its providers call, the worst first; at most 50. Their `calls` are
    /// those of these applications.
    pub callees: Vec<Service>,
    /// One for each provider, sorted by address.
    pub shares: Vec<InstanceShare>,
    /// The callers for which `shares` do not hold. The server cannot see which load balancer a caller uses.
    #[serde(default)]
    pub share_conditions: Vec<Message>,
    /// Why consumers may find no provider although instances are serving.
    #[serde(default)]
    pub cautions: Vec<Finding>,
    /// The parameters that divide the providers into groups, such as `region`.
    pub parameters: Vec<ParameterValues>,
    /// Its rules that are registered as URLs, as Dubbo 2.6 does.
    pub url_rules: Vec<RuleClause>,
}

/// The consumers of one application.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CallerGroup {
    /// Empty for the clients that have named none.
    pub application: String,
    /// Their number.
    pub consumers: usize,
    /// Those that reach no provider.
    pub without_provider: usize,
    /// Their calls of the service in the last complete minute.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

/// What consumers make of one instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InstanceShare {
    /// `HOST:PORT`.
    pub address: String,
    /// The weight that consumers use, in the same unit as the weight of the instance.
    pub weight: f64,
    /// Its part of the calls, from 0 to 1, if all consumers call equally often and by weight.
    pub share: f64,
    /// Why that weight is not its own. A provider registers the weight of a rule as if it were its own.
    pub cause: Option<WeightCause>,
}

/// Why consumers use another weight than that of the instance itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum WeightCause {
    /// A rule sets the weight, or sends all calls elsewhere.
    Rule,
    /// The weight grows after the start.
    WarmUp,
    /// The instance is drained.
    Drain,
    /// The instance is not serving for another reason.
    State,
}
display_as_name!(WeightCause);

/// A parameter with the values that providers have.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ParameterValues {
    /// Its name.
    pub name: String,
    /// Sorted by value.
    pub values: Vec<ParameterValue>,
}

/// One value of a parameter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ParameterValue {
    /// The value.
    pub value: String,
    /// `HOST:PORT` of the providers that have it.
    pub addresses: Vec<String>,
}
