//! The entries to the API: the problems that need an operator, the search over everything, and the self-check.

use std::collections::BTreeMap;
use std::time::Duration;

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::Message;
use crate::changes::AuditEntry;
use crate::configs::ConfigName;
use crate::diagnosis::NearMatch;
use crate::problems::{AffectedService, Mute, ProblemSeverity};
use crate::services::{BlockingRule, ServiceState};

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
    /// The number of processes: the sum over the list of applications.
    pub instances: usize,
    /// The number of rows in the list of applications.
    pub applications: usize,
    /// The most urgent one first, and at most 200 of a kind in each namespace.
    pub problems: Vec<OpenProblem>,
    /// The number of problems beyond that limit, whether or not they are muted.
    #[serde(default)]
    pub omitted_problems: usize,
    /// The problems that an operator has muted, and those of retired services.
    #[serde(default)]
    pub muted: Vec<OpenProblem>,
    /// The latest changes.
    pub changes: Vec<AuditEntry>,
    /// The address of each protocol of this member.
    pub ports: BTreeMap<String, String>,
    /// One sample per minute for the last hour, or since this member started, and then the current one. Empty unless the
    /// request names a namespace that the caller may read completely.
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

/// The kind of a problem that needs an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum OpenProblemKind {
    /// A member is not responding.
    Unreachable,
    /// A member cannot write.
    ReadOnly,
    /// A service has no instances, although it has consumers or its last instance crashed in the past hour.
    NoProvider,
    /// A service has instances, but none is serving.
    NoneServing,
    /// A rule leaves consumers of a service without a provider.
    Blocked,
    /// Leases of a host have expired lately.
    Expired,
    /// Self-preservation is keeping the leases of a host.
    SelfPreservation,
    /// A rule has an error.
    Invalid,
    /// No registered service or application has the name of a rule.
    NoMatch,
    /// A rule is stored where Dubbo does not look.
    Misplaced,
    /// An address is drained.
    Drained,
    /// A stored record cannot be decoded.
    Undecodable,
    /// Only `count` of the `total` instances of a service are serving, and no operator has caused that.
    Degraded,
    /// The share of failed calls of a service has risen.
    ErrorJump,
    /// A canary release is in progress.
    CanaryRelease,
    /// The cluster has lost quorum. `count` is the number of provisional registrations, and `null` if
    /// these are disabled.
    NoQuorum,
    /// The disk of a member takes `count` milliseconds for a flush.
    SlowDisk,
    /// The state has `count` per cent of its maximum size.
    StorageNearLimit,
    /// The certificate of a member is valid only `until` a near time.
    CertificateExpiry,
    /// No administrator has been created.
    NoAdministrator,
    /// The latest scheduled backup of a member has failed for a `reason`.
    BackupFailed,
    /// The latest attempts to notify a webhook have failed, for a `reason`.
    WebhookFailing,
    /// `count` background tasks of a member failed in the last five minutes. `reason` lists their names.
    TaskFailed,
    /// The system clock of a member differs from the time of the cluster by `count` seconds.
    ClockSkew,
    /// The state of a member differs from the one on which a quorum agrees.
    StateOutvoted,
    /// The state of a member differs from that of another one, and no quorum decides which is right.
    StateDisputed,
    /// The link to another site does not follow, for a `reason`. Its `count` copies stay `until` a time.
    SiteLinkDown,
    /// A service had local instances, but now only `count` instances of the sites in `reason` serve its calls.
    RemoteOnly,
    /// `count` instances stopped at the same time without deregistering, and several `services` are down.
    InstancesLost,
    /// `count` clients subscribe to a service that has no instances, while one with a similar name has some.
    UnresolvedSubscription,
    /// `count` clients listen to a config that does not exist, while one with a similar name does.
    ConfigNotFound,
    /// `count` clients have not received a change for more than a minute.
    StaleClient,
    /// The requests of an account or a host keep being rejected, for a `reason`.
    ClientRejected,
    /// An instance has lost its connection or its lease `count` times in ten minutes.
    ClientReconnecting,
    /// Clients on `count` different hosts have registered the same address.
    AddressConflict,
    /// Clients send the name of a namespace in place of its ID, which puts them into a separate namespace. The subject is
    /// that name, and `reason` is the ID that they should send.
    StrayNamespace,
    /// The staged rollout of a `config` is paused, for a `cause`.
    RolloutPaused,
    /// The staged rollout of a `config` was rolled back in the past hour, and the config has not changed since.
    RolloutRolledBack,
}
display_as_name!(OpenProblemKind);

impl OpenProblemKind {
    /// How urgent a problem of this kind is.
    pub fn severity(self) -> ProblemSeverity {
        match self {
            Self::NoQuorum
            | Self::NoProvider
            | Self::NoneServing
            | Self::Blocked
            | Self::ErrorJump
            | Self::InstancesLost
            | Self::UnresolvedSubscription => ProblemSeverity::Critical,
            Self::Drained | Self::CanaryRelease => ProblemSeverity::Info,
            _ => ProblemSeverity::Warning,
        }
    }
}

/// Something that needs an operator.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OpenProblem {
    /// Identifies the problem for a mute. It is the same at every member, and when the problem returns. Only the overview
    /// sets it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// What is wrong and what to do, in English. Only the overview sets it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// Its kind.
    pub kind: OpenProblemKind,
    /// The address of a member or a host, the id of a service, or the data ID of a rule.
    pub subject: String,
    /// The namespaces that it concerns.
    pub namespaces: Vec<NamespaceId>,
    /// The consumers of a service, or the registrations of a host.
    pub count: Option<usize>,
    /// The applications that call the service.
    pub called_by: Vec<String>,
    /// Since when, in milliseconds since the Unix epoch.
    pub at: Option<Timestamp>,
    /// The end of a drain, in milliseconds since the Unix epoch.
    pub until: Option<Timestamp>,
    /// The author of a rule or a drain.
    pub by: Option<String>,
    /// The reason of a drain or of a failed backup, or the blocking rule.
    pub reason: Option<String>,
    /// Why instances are not serving, or why a rollout has stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Message>,
    /// The number of all instances of a service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<usize>,
    /// The rule that blocks the consumers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<BlockingRule>,
    /// The rule, or the configuration with the canary release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<ConfigName>,
    /// The failed calls.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub errors: Option<ErrorShares>,
    /// The application whose clients have the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<String>,
    /// The IDs of the first five clients that have the problem.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<String>,
    /// What the clients probably mean.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near_match: Option<NearMatch>,
    /// The services that have lost instances without a deregistration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<AffectedService>,
    /// Something that happened at the same time and may be the cause, such as the restart of a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<Message>,
    /// Set if the problem is muted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mute: Option<Mute>,
}

/// The shares of failed calls, from 0 to 1.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorShares {
    /// In the last minutes.
    pub present: f64,
    /// Before them.
    pub usual: f64,
    /// The method with most of the errors.
    pub method: Option<String>,
}

impl OpenProblem {
    /// A problem whose other fields are absent.
    pub fn new(kind: OpenProblemKind, subject: &str) -> OpenProblem {
        OpenProblem {
            id: String::new(),
            summary: String::new(),
            kind,
            subject: subject.to_owned(),
            namespaces: Vec::new(),
            count: None,
            called_by: Vec::new(),
            at: None,
            until: None,
            by: None,
            reason: None,
            cause: None,
            total: None,
            blocked_by: None,
            config: None,
            errors: None,
            application: None,
            clients: Vec::new(),
            near_match: None,
            services: Vec::new(),
            hint: None,
            mute: None,
        }
    }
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
    /// The matching metadata of an instance, or the application at an address.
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
    pub diagnostics: Vec<Diagnostic>,
}

/// The severity of a check result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DiagnosticLevel {
    /// Needs a change now.
    Danger,
    /// Needs a decision.
    Warning,
    /// For information.
    Ok,
}
display_as_name!(DiagnosticLevel);

/// A part of the server that the self-check examines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DiagnosticArea {
    /// User accounts.
    Users,
    /// API tokens.
    Tokens,
    /// Client certificates.
    Certificates,
    /// ZooKeeper sessions.
    Sessions,
    /// The size of the state.
    Memory,
    /// The set of members.
    Cluster,
    /// Dubbo's monitor service.
    Monitor,
}
display_as_name!(DiagnosticArea);

/// What a result of the self-check is about. At least one field is set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DiagnosticTarget {
    /// The part of the server.
    pub area: Option<DiagnosticArea>,
    /// The client protocol.
    pub protocol: Option<crate::Protocol>,
    /// An address or a proper name, which is the same in every language.
    pub name: Option<String>,
}

/// One result of the self-check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Diagnostic {
    /// How serious it is.
    pub level: DiagnosticLevel,
    /// What it concerns.
    pub subject: String,
    /// `subject` as separate fields.
    pub target: DiagnosticTarget,
    /// What was found.
    pub summary: String,
    /// What to do; empty if nothing.
    pub hint: String,
    /// `summary` with its code and arguments.
    #[serde(default)]
    pub message: crate::Message,
    /// The same for `hint`; `null` if there is none.
    pub hint_message: Option<crate::Message>,
}
