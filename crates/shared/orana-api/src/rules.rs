//! What rules say, as data from which a client can make sentences, and what a change of rules does to each caller.

use std::fmt;

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::changes::ChangeResult;

/// The consumers of one application on one host. Rules are evaluated once for all of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConsumerName {
    /// The application; empty if the consumers did not report one.
    pub application: String,
    /// The host; empty for a hypothetical consumer without one.
    pub host: String,
}

impl ConsumerName {
    /// Returns the application, or the host if the application is unknown.
    pub fn label(&self) -> &str {
        if self.application.is_empty() {
            &self.host
        } else {
            &self.application
        }
    }
}

/// One statement of a rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleClause {
    /// The data ID of its document; empty for a rule that is registered as a URL.
    pub key: String,
    /// False if it, or its document, is disabled.
    pub enabled: bool,
    /// What it does.
    pub action: RuleAction,
    /// The id of the change since which the document has it, if the history knows it.
    pub change: Option<String>,
    /// The time of that change, in milliseconds since the Unix epoch.
    pub at: Option<Timestamp>,
    /// The user that has made that change.
    pub by: Option<String>,
}

/// What a clause does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum RuleAction {
    /// Sends some calls to some providers.
    Route {
        /// The calls; all if empty.
        when: Vec<RuleMatch>,
        /// The providers; none if empty.
        then: Vec<RuleMatch>,
        /// Whether calls fail if no provider matches. Otherwise the route is then ignored.
        force: bool,
    },
    /// Overrides parameters.
    Set {
        /// The parameters, and for whom.
        set: RuleOverride,
    },
    /// Gives instances their weights. It stands for all such items of a document.
    Weights {
        /// One for each weight, the lowest first.
        groups: Vec<WeightGroup>,
    },
    /// Reserves instances for the calls with a tag.
    Tag {
        /// The tag.
        name: String,
        /// The instances; empty if their parameters select them.
        addresses: Vec<String>,
    },
    /// Anything else. Only its content tells what it does.
    Other,
}

/// A comparison in a route. It displays as `KEY = A,B` or `KEY != A,B`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleMatch {
    /// Such as `application`, `method`, `host` or `region`.
    pub key: String,
    /// Whether the value must be none of `values`.
    pub negated: bool,
    /// They can have wildcards.
    pub values: Vec<String>,
}

impl fmt::Display for RuleMatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operator = if self.negated { "!=" } else { "=" };
        write!(formatter, "{} {operator} {}", self.key, self.values.join(","))
    }
}

/// Parameters that a rule overrides, and for whom. An empty list stands for all.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleOverride {
    /// The parameters.
    pub settings: Vec<RuleSetting>,
    /// The addresses of the providers.
    pub providers: Vec<String>,
    /// The applications and hosts that it is limited to.
    pub limited_to: Vec<String>,
    /// Whether it has additional conditions, which only its content tells.
    pub has_conditions: bool,
}

/// A parameter that a rule sets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleSetting {
    /// The only method that it concerns.
    pub method: Option<String>,
    /// Such as `timeout`.
    pub name: String,
    /// Secrets are masked for all users.
    pub value: String,
}

/// The instances to which a rule gives one weight.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WeightGroup {
    /// The default is 100.
    pub weight: u32,
    /// `HOST:PORT` of each.
    pub addresses: Vec<String>,
}

/// The clauses that a change has added to a rule, and those that it has removed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RuleChange {
    /// The new clauses.
    pub added: Vec<RuleAction>,
    /// The former ones.
    pub removed: Vec<RuleAction>,
}

/// Enables or disables a rule document. Its other lines stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SwitchRule {
    /// The data ID of the rule.
    #[serde(skip)]
    pub data_id: String,
    /// Its namespace; `public` if absent.
    pub namespace: Option<NamespaceId>,
    /// Whether it shall be in force.
    pub enabled: bool,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(SwitchRule => ChangeResult, POST "/v1/rules/{data_id}/switch", Json, path(data_id), dry_run(dry_run));

/// What a change does to the consumers of one application that fare alike.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CallerEffect {
    /// The id of the service, without namespace and group.
    pub service: String,
    /// Empty if it is not known.
    pub application: String,
    /// Their number; 0 if the service has no consumer, and one was assumed.
    pub consumers: usize,
    /// The method that changes most, if the methods fare differently.
    pub method: Option<String>,
    /// Whether their providers, weights or settings change.
    pub changes: bool,
    /// With the current rules.
    pub before: CallSettings,
    /// With the changed rules.
    pub after: CallSettings,
}

/// How a consumer makes a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CallSettings {
    /// The number of providers that it reaches.
    pub providers: usize,
    /// The timeout of one attempt.
    pub timeout_ms: u64,
    /// The number of retries at other providers.
    pub retries: u64,
    /// The load balancer.
    pub balancer: String,
}

/// What new weights do to one instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ShareEffect {
    /// `HOST:PORT`.
    pub address: String,
    /// Its current share of the calls, from 0 to 1.
    pub before: f64,
    /// Its share after the change.
    pub after: f64,
}
