//! Rollouts: a config change that reaches some clients first. An automatic rollout goes from one instance to a percentage to
//! all, and is rolled back if its canaries fail. A canary release is a rollout with one manual stage and a chosen audience.

use std::fmt;
use std::ops::{Add, Sub};
use std::time::Duration;

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::changes::ChangeResult;
use crate::configs::{ConfigListener, ConfigName};
use crate::probes::ProbeReport;
use crate::{Message, TimeSpan, Written};

/// The default of [`RolloutPolicy::percent`].
pub const DEFAULT_PERCENT: u8 = 25;
/// The default of [`RolloutPolicy::bake`].
pub const DEFAULT_BAKE: TimeSpan = TimeSpan(Duration::from_mins(5));

/// How a rollout proceeds. An absent field has the value of the namespace's policy, or else its default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RolloutPolicy {
    /// The share of the instances in the second stage, from 1 to 99. The default is 25.
    pub percent: Option<u8>,
    /// How long each stage is watched, from 5 seconds to 24 hours. The default is 5 minutes.
    pub bake: Option<TimeSpan>,
    /// Advances without a health signal instead of pausing. Failed checks still stop the rollout.
    pub time_only: Option<bool>,
    /// Rolls back instead of pausing if canaries fail while there is no baseline, as in the last stage.
    pub rollback_without_baseline: Option<bool>,
    /// A PromQL query as a second signal. It runs for the canaries and for the baseline, with `$hosts` replaced by a
    /// regular expression for their IP addresses. Only an account that may read all namespaces can set it.
    pub query: Option<String>,
    /// The query fails if any of its values is above this one. The default is 0.
    pub query_max: Option<f64>,
}

impl RolloutPolicy {
    /// Fills the absent fields from `defaults`.
    #[must_use]
    pub fn or(self, defaults: RolloutPolicy) -> RolloutPolicy {
        RolloutPolicy {
            percent: self.percent.or(defaults.percent),
            bake: self.bake.or(defaults.bake),
            time_only: self.time_only.or(defaults.time_only),
            rollback_without_baseline: self.rollback_without_baseline.or(defaults.rollback_without_baseline),
            query: self.query.or(defaults.query),
            query_max: self.query_max.or(defaults.query_max),
        }
    }

    /// [`RolloutPolicy::bake`], or its default.
    pub fn bake_time(&self) -> TimeSpan {
        self.bake.unwrap_or(DEFAULT_BAKE)
    }
}

/// Where a rollout stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RolloutState {
    /// The current stage is baking.
    Running,
    /// It waits for an operator. The canaries keep the new content.
    Paused,
    /// The content was published to all clients.
    Completed,
    /// The server returned the canaries to the previous content.
    RolledBack,
    /// An operator returned the canaries to the previous content.
    Aborted,
    /// Another change of the config ended it.
    Superseded,
}
display_as_name!(RolloutState);

impl RolloutState {
    /// Whether the canaries have the new content, and the others do not.
    pub fn is_active(self) -> bool {
        matches!(self, RolloutState::Running | RolloutState::Paused)
    }

    /// Whether the canaries were returned to the previous content.
    pub fn is_taken_back(self) -> bool {
        matches!(self, RolloutState::RolledBack | RolloutState::Aborted)
    }
}

/// The Nacos and HTTP clients that get the content of a manual stage. Name `addresses` or `label`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CanaryAudience {
    /// Their reported IP addresses. In a request, the address of a listener's connection, also with its port, stands for the
    /// address that this listener has reported.
    #[serde(default)]
    pub addresses: Vec<String>,
    /// Their label, as `KEY=VALUE`.
    pub label: Option<String>,
}

/// The label, or the addresses separated by commas.
impl fmt::Display for CanaryAudience {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.label.clone().unwrap_or_else(|| self.addresses.join(", ")))
    }
}

/// The latest rollout of a config.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Rollout {
    /// Differs from that of the config's other rollouts. A manual stage gets a new one whenever it is replaced.
    pub id: Revision,
    /// The number of the command that last changed it.
    pub revision: Revision,
    /// The config.
    pub config: ConfigName,
    /// Where it stands.
    pub state: RolloutState,
    /// Why it is waiting or paused, or has ended early.
    pub cause: Option<Message>,
    /// When it entered its state, in milliseconds since the Unix epoch.
    pub since: Timestamp,
    /// The operator who started it.
    pub by: String,
    /// The reason that the operator gave.
    pub reason: Option<String>,
    /// Set if it has one manual stage, which is never checked and waits for an operator. That includes a Nacos beta release.
    pub audience: Option<CanaryAudience>,
    /// Its policy, merged with that of the namespace.
    pub policy: RolloutPolicy,
    /// One to three stages. The last one has all instances.
    pub stages: Vec<RolloutStage>,
    /// The position of the current stage in `stages`.
    pub stage: usize,
    /// The instances whose health is checked: all of them, or a sample of at least 50 that covers every service.
    pub instances: Vec<WatchedInstance>,
    /// The evidence that the rollout has had so far.
    pub judged_by: Evidence,
    /// The requests that canaries have served with the new content, in all stages.
    pub canary_requests: RequestCounts,
    /// The results of the Prometheus query for the canaries, the oldest one first.
    pub canary_query: Vec<CheckSpan>,
    /// The same for the baseline.
    pub baseline_query: Vec<CheckSpan>,
    /// After a rollback or an abort, the hosts of the canaries that still fail with the previous content, and need a
    /// restart. It is `null` until all have recovered or 15 seconds have passed.
    pub unrecovered: Option<Vec<String>>,
    /// The first 20 keys that the change adds. After a rollback, Spring's `@ConfigurationProperties` beans keep their
    /// values until the application restarts.
    pub added_keys: Vec<String>,
}

/// What a rollout judges its canaries by. A Prometheus query and a client's rejection count as health.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Evidence {
    /// Both their error ratio and their health.
    ErrorsAndHealth,
    /// Their error ratio; they have no health endpoint.
    Errors,
    /// Their health; they expose request counts, but have served too few requests to compare.
    HealthWithoutTraffic,
    /// Their health; they expose no request counts.
    Health,
    /// An operator judges the manual stage.
    Operator,
    /// Nothing can be checked.
    Nothing,
}
display_as_name!(Evidence);

/// A number of requests, without those to the health and metrics endpoints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RequestCounts {
    /// All requests.
    pub requests: u64,
    /// Those that ended with a 5xx status, or with an exception in a Dubbo provider.
    pub errors: u64,
}

impl RequestCounts {
    /// The share of the errors, from 0 to 1.
    pub fn ratio(self) -> f64 {
        (self.errors as f64 / self.requests.max(1) as f64).min(1.0)
    }
}

/// Saturates, because an instance can report any number.
impl Add for RequestCounts {
    type Output = RequestCounts;

    fn add(self, other: RequestCounts) -> RequestCounts {
        RequestCounts {
            requests: self.requests.saturating_add(other.requests),
            errors: self.errors.saturating_add(other.errors),
        }
    }
}

/// Saturates at zero.
impl Sub for RequestCounts {
    type Output = RequestCounts;

    fn sub(self, other: RequestCounts) -> RequestCounts {
        RequestCounts {
            requests: self.requests.saturating_sub(other.requests),
            errors: self.errors.saturating_sub(other.errors),
        }
    }
}

/// The request counts of an instance, which are read every four seconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WatchedRequests {
    /// Where they are read.
    pub url: String,
    /// The instance's own counters, which start again with its process.
    pub counters: RequestCounts,
    /// The latest requests with the previous content: those of the previous stage, or since the process started.
    pub before: RequestCounts,
    /// The requests in the current stage, or in the last one of a rollout that has ended.
    pub during: RequestCounts,
    /// The two intervals of `during` with the most errors. A short burst is not held against a canary.
    pub bursts: Vec<RequestCounts>,
    /// The latest interval; `null` if the counters could not be read.
    pub latest: Option<RequestCounts>,
    /// When they were last read, in milliseconds since the Unix epoch.
    pub read_at: Option<Timestamp>,
}

/// One stage of a rollout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RolloutStage {
    /// The number of instances that have the new content in this stage; for a manual stage, the number of its addresses.
    pub instances: usize,
    /// When its bake time started, in milliseconds since the Unix epoch; `null` before that.
    pub started_at: Option<Timestamp>,
}

/// The processes of one account that listen to the config from one IP address. An address gets only one version.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WatchedInstance {
    /// The IP address that they report.
    pub host: String,
    /// Their user, or `token:NAME` for a service account; `null` if they are anonymous.
    pub account: Option<String>,
    /// The same number for all instances of one service; `null` if no health endpoint is known at the address. A canary
    /// is compared only with the baseline of its own service.
    pub service_group: Option<usize>,
    /// Whether consumers can call it. An instance without traffic may not notice a bad value.
    pub is_serving: bool,
    /// When it got the new content, in milliseconds since the Unix epoch; `null` while it is part of the baseline.
    pub canary_since: Option<Timestamp>,
    /// Whether it has had the content of another rollout during this stage, so that it is no baseline for this one.
    pub is_other_canary: bool,
    /// Whether it was passing when the current stage started, or has passed a check since.
    pub was_healthy: bool,
    /// Its latest 12 results that differ from the previous one, the oldest one first.
    pub checks: Vec<CheckSpan>,
    /// Its latest probe; `null` if it has no health endpoint.
    pub probe: Option<ProbeReport>,
    /// `null` if it exposes no request counts.
    pub requests: Option<WatchedRequests>,
    /// When the server last asked for them, in milliseconds since the Unix epoch.
    pub scraped_at: Option<Timestamp>,
}

/// A run of checks with the same result. It ends when the next one starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CheckSpan {
    /// The first check, in milliseconds since the Unix epoch.
    pub since: Timestamp,
    /// What the checks found.
    pub result: CheckResult,
}

/// What one check found. Only `passed` means healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CheckResult {
    /// The health endpoint returned a 2xx status, or the query is within its limit.
    Passed,
    /// The instance has no usable health endpoint, but reports its request counts.
    Counted,
    /// The health endpoint returned a 5xx status, or the query is above its limit.
    Failed,
    /// The health endpoint accepted the connection but did not respond. This counts as a failure.
    TimedOut,
    /// The health endpoint returned another status, such as 404 or 401, or the query has no data.
    Inconclusive,
    /// No instance with a plaintext HTTP port is registered at the address.
    NoEndpoint,
    /// The address is outside `health-check-networks`.
    NotAllowed,
    /// The server cannot connect to the health endpoint, or to Prometheus.
    Unreachable,
    /// A listener at the address reports that it cannot use its content. This counts as a failure.
    Rejected,
    /// The canary has not fetched the new content.
    NotDelivered,
    /// Nothing at the address listens to the config anymore.
    Gone,
}
display_as_name!(CheckResult);

impl CheckResult {
    /// Whether the instance has responded to the check, and has reported no failure.
    pub fn is_passing(self) -> bool {
        matches!(self, CheckResult::Passed | CheckResult::Counted)
    }

    /// Whether the check shows that the instance does not work.
    pub fn is_failure(self) -> bool {
        matches!(
            self,
            CheckResult::Failed | CheckResult::TimedOut | CheckResult::Rejected
        )
    }
}

impl WatchedInstance {
    /// Its host, followed by its account in parentheses.
    pub fn name(&self) -> String {
        match &self.account {
            Some(account) => format!("{} ({account})", self.host),
            None => self.host.clone(),
        }
    }

    /// The result of its latest check.
    pub fn latest(&self) -> Option<CheckResult> {
        self.checks.last().map(|span| span.result)
    }
}

impl Rollout {
    /// When the current stage started; `None` while the first one is waiting for another rollout.
    pub fn stage_started_at(&self) -> Option<Timestamp> {
        self.stages.get(self.stage)?.started_at
    }

    /// When the bake time of the current stage ends; `None` unless the rollout is running and automatic.
    pub fn bake_ends_at(&self) -> Option<Timestamp> {
        let started_at = self.stage_started_at()?;
        (self.state == RolloutState::Running && self.audience.is_none()).then(|| started_at + self.policy.bake_time().0)
    }
}

/// Starts a rollout. Without an `audience`: if no listener can be staged, the content is published at once. If none can be checked, the
/// request fails, unless the policy has `time_only` or a query.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StartRollout {
    /// The config.
    #[serde(skip)]
    pub config: ConfigName,
    /// The new content.
    pub content: String,
    /// Such as `text`, `yaml`, `json` or `properties`.
    pub format: Option<String>,
    /// For people.
    pub description: Option<String>,
    /// Tags, with commas between them.
    pub tags: Option<String>,
    /// The application that it belongs to.
    pub application: Option<String>,
    /// The `etag` of the content that this one replaces, or `*` for any.
    pub if_match: Option<String>,
    /// `*` if the config must be new.
    pub if_none_match: Option<String>,
    /// Starts a manual stage for these clients, or replaces the one in progress. It needs no `if_match`.
    pub audience: Option<CanaryAudience>,
    /// How an automatic rollout proceeds.
    #[serde(default)]
    pub policy: RolloutPolicy,
    /// Accepts a Dubbo rule even if it is invalid.
    #[serde(default)]
    pub force: bool,
    /// Only probes the instances, and shows the stages and the warnings.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    StartRollout => RolloutResult, POST "/v1/configs/{namespace}/{group}/{data_id}/rollout", Json,
    path(config), dry_run(dry_run)
);

/// The result of starting or changing a rollout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RolloutResult {
    /// The diff and the warnings. Its `id` can be undone only if the content was published to all clients.
    pub change: ChangeResult,
    /// `null` if there is nothing to stage.
    pub rollout: Option<Rollout>,
    /// The listeners that get the content of a manual stage; after an abort, those that had it.
    #[serde(default)]
    pub receivers: Vec<ConfigListener>,
}

/// Shows the latest rollout of a config.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetRollout {
    /// The config.
    #[serde(skip)]
    pub config: ConfigName,
    /// Also returns the new content and its diff.
    #[serde(default)]
    pub content: bool,
}
endpoint!(GetRollout => RolloutDetails, GET "/v1/configs/{namespace}/{group}/{data_id}/rollout", Query, path(config));

/// A rollout with its change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RolloutDetails {
    /// The rollout.
    #[serde(flatten)]
    pub rollout: Rollout,
    /// The new content, if it was requested and the history still has it. Viewers see no secrets.
    pub content: Option<String>,
    /// Likewise, its unified diff from the content that the config had when the rollout started.
    pub diff: Option<String>,
}

/// What an operator can do to a rollout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RolloutAction {
    /// Stops advancing. Failing canaries are still rolled back.
    #[default]
    Pause,
    /// Replaces the canaries that are gone, and starts the bake time of the current stage again.
    Resume,
    /// Skips the rest of the current stage.
    Advance,
    /// Publishes the content to all clients.
    Promote,
    /// Returns the canaries to the previous content.
    Abort,
}
display_as_name!(RolloutAction);

/// Changes a rollout that is running or paused. A manual stage can only be promoted or aborted.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeRollout {
    /// The config.
    #[serde(skip)]
    pub config: ConfigName,
    /// What to do.
    pub action: RolloutAction,
    /// The request fails unless the rollout has this `id`, so that only reviewed content is promoted.
    pub id: Option<Revision>,
    /// The `etag` that the config must have. A promotion needs it to overwrite a version published during a manual stage.
    pub if_match: Option<String>,
    /// Promotes a Dubbo rule even if it is invalid.
    #[serde(default)]
    pub force: bool,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// The server undoes a promotion after this time.
    pub revert_after: Option<TimeSpan>,
    /// From now on, the rollout advances without a health signal.
    #[serde(default)]
    pub time_only: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    ChangeRollout => RolloutResult, PATCH "/v1/configs/{namespace}/{group}/{data_id}/rollout", Json,
    path(config), dry_run(dry_run)
);

/// Lists the rollouts that are in progress or have ended in the past week.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListRollouts {
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(ListRollouts => RolloutList, GET "/v1/rollouts", Query);

/// The latest rollout of each config.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RolloutList {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// At most 1,000, without their instances. Those in progress come first, and then the newest one.
    pub rollouts: Vec<Rollout>,
}

/// Lists the namespaces in which the console and the CLI use a rollout by default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListRolloutPolicies {}
endpoint!(ListRolloutPolicies => RolloutPolicyList, GET "/v1/rollout-policies", Query);

/// The default policies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RolloutPolicyList {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Sorted by namespace.
    pub policies: Vec<NamespaceRolloutPolicy>,
}

/// The default policy of a namespace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NamespaceRolloutPolicy {
    /// The ID of the namespace.
    pub namespace: NamespaceId,
    /// Its policy.
    pub policy: RolloutPolicy,
}

/// Makes a rollout the default for the console and the CLI. Other clients still publish directly.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetRolloutPolicy {
    /// The ID of the namespace.
    #[serde(skip)]
    pub namespace: NamespaceId,
    /// Replaces the whole policy.
    #[serde(default)]
    pub policy: RolloutPolicy,
}
endpoint!(SetRolloutPolicy => Written, PUT "/v1/rollout-policies/{namespace}", Json, path(namespace));

/// Deletes the default policy of a namespace. Rollouts in progress keep theirs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteRolloutPolicy {
    /// The ID of the namespace.
    #[serde(skip)]
    pub namespace: NamespaceId,
}
endpoint!(DeleteRolloutPolicy => Written, DELETE "/v1/rollout-policies/{namespace}", Query, path(namespace));
