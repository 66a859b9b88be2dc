//! The values that audit events refer to. `orana-api` re-exports those that its requests also use.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{NamespaceId, Revision};

/// The name of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigName {
    /// Such as `public`.
    pub namespace: NamespaceId,
    /// Such as `DEFAULT_GROUP` or `dubbo`.
    pub group: String,
    /// The data ID.
    pub data_id: String,
}

impl ConfigName {
    /// Takes the names as they are. The server checks them.
    pub fn new(namespace: &str, group: &str, data_id: &str) -> ConfigName {
        ConfigName {
            namespace: NamespaceId::from_stored(namespace),
            group: group.to_owned(),
            data_id: data_id.to_owned(),
        }
    }
}

/// A step of a rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RolloutStep {
    /// It started, or its manual stage was replaced.
    Started,
    /// The next stage began.
    Advanced,
    /// An operator or the server paused it.
    Paused,
    /// An operator resumed it.
    Resumed,
    /// An operator took the new content back.
    Aborted,
    /// The server took the new content back, because canaries failed.
    RolledBack,
    /// Another change of the config ended it.
    Superseded,
}

impl RolloutStep {
    /// A short verb phrase, such as `pause rollout`.
    pub fn action(self) -> &'static str {
        match self {
            Self::Started => "start rollout",
            Self::Advanced => "advance rollout",
            Self::Paused => "pause rollout",
            Self::Resumed => "resume rollout",
            Self::Aborted => "abort rollout",
            Self::RolledBack => "roll back rollout",
            Self::Superseded => "end rollout",
        }
    }
}

/// A service in an audit event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditedService {
    /// The ID that the API accepts, such as `shop` or `shop@DEFAULT_GROUP@dev`.
    pub id: String,
    /// The application name, or `INTERFACE:VERSION:GROUP` for a Dubbo interface.
    pub name: String,
    /// The ID of the namespace.
    pub namespace: NamespaceId,
}

/// An instance in an audit event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditedInstance {
    /// The service that the instance belongs to.
    pub service: AuditedService,
    /// The address, as `HOST:PORT`.
    pub address: String,
}

/// A problem in an audit event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditedProblem {
    /// Its kind, such as `no_provider`.
    pub kind: String,
    /// The service, config, client or member that has the problem.
    pub subject: String,
    /// The ID of the namespace, if the problem is limited to one.
    pub namespace: Option<NamespaceId>,
}

/// A user or token in an audit event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditedAccount {
    /// The name of the account.
    pub name: String,
    /// Its role bindings at the time, such as `viewer` or `viewer operator=namespace:test`.
    pub role: String,
    /// The IDs of the tokens that the change has revoked.
    pub revoked_tokens: Vec<String>,
}

/// Identifies a drain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainId {
    /// `HOST`, `HOST:PORT`, or `*` for the whole site.
    pub address: String,
    /// The namespace, unless the drain applies to all namespaces.
    pub namespace: Option<NamespaceId>,
}

/// An earlier change that was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UndoneChange {
    /// The revision of the earlier change.
    pub revision: Revision,
    /// The configurations that it wrote.
    pub configs: Vec<ConfigName>,
}

/// How a client authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum LoginMethod {
    /// A user name and password.
    Password,
    /// An API token.
    Token,
    /// A TLS client certificate.
    Certificate,
    /// ZooKeeper's SASL mechanism DIGEST-MD5.
    DigestMd5,
    /// OpenID Connect.
    Oidc,
    /// A password that an LDAP directory has checked.
    Ldap,
    /// A personal token was generated from a single sign-on session.
    PersonalToken,
}

/// What an operator wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RuleTemplateKind {
    /// Gives the selected instances a `weight`.
    Weight,
    /// Gives the selected instances `percent` of the calls.
    Share,
    /// Sets the load balancer `balance`.
    Balance,
    /// Sets the `timeout` of calls.
    Timeout,
    /// Sets the number of `retries`.
    Retries,
    /// Disables the selected instances.
    Disable,
    /// Lets only the hosts in `allow` call, or all but those in `deny`.
    Access,
    /// Gives the selected instances a `tag`.
    Tag,
    /// Sends the calls that match `when` to the providers that match `then`.
    Route,
}

/// When clients get the instances of other sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SitePolicy {
    /// While no local instance is serving.
    #[default]
    Fallback,
    /// Always, beside the local ones.
    Both,
    /// Never.
    Local,
}

impl fmt::Display for DrainId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(formatter, "{}@{namespace}", self.address),
            None => formatter.write_str(&self.address),
        }
    }
}

impl fmt::Display for LoginMethod {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Password => "password",
            Self::Token => "token",
            Self::Certificate => "certificate",
            Self::DigestMd5 => "DIGEST-MD5",
            Self::Oidc => "OIDC",
            Self::Ldap => "LDAP",
            Self::PersonalToken => "new personal token",
        })
    }
}

impl RuleTemplateKind {
    /// Whether the template applies to the instances that `address` or `where` select.
    pub fn selects_instances(self) -> bool {
        match self {
            Self::Weight | Self::Share | Self::Disable | Self::Tag => true,
            Self::Balance | Self::Timeout | Self::Retries | Self::Access | Self::Route => false,
        }
    }

    /// Whether `method` can limit the template to one method.
    pub fn accepts_method(self) -> bool {
        match self {
            Self::Balance | Self::Timeout | Self::Retries => true,
            Self::Weight | Self::Share | Self::Disable | Self::Access | Self::Tag | Self::Route => false,
        }
    }

    /// Whether `force` decides what happens to calls that match no provider.
    pub fn accepts_force(self) -> bool {
        match self {
            Self::Tag | Self::Route => true,
            Self::Weight
            | Self::Share
            | Self::Balance
            | Self::Timeout
            | Self::Retries
            | Self::Disable
            | Self::Access => false,
        }
    }

    /// Returns the name that the API uses, such as `timeout`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Weight => "weight",
            Self::Share => "share",
            Self::Balance => "balance",
            Self::Timeout => "timeout",
            Self::Retries => "retries",
            Self::Disable => "disable",
            Self::Access => "access",
            Self::Tag => "tag",
            Self::Route => "route",
        }
    }
}

impl fmt::Display for RuleTemplateKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}

impl fmt::Display for SitePolicy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(formatter)
    }
}

/// A change to a rule URL or to the mapping from an interface to its applications.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RoutingChange {
    /// What happened.
    pub kind: RoutingChangeKind,
    /// The ID of the namespace.
    pub namespace: NamespaceId,
    /// The directory of the rule, such as `/dubbo/a.B/routers`, or the node of the mapping.
    pub path: String,
    /// The Dubbo interface.
    pub interface: String,
    /// The rule URL with its secrets masked, or the name of the application. For a rule that is registered as an
    /// instance, the name of that instance.
    pub value: String,
    /// Whether an ACL kept anonymous clients from reading it. Only administrators see such a change.
    pub protected: bool,
}

/// What happened to a rule URL or a mapping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RoutingChangeKind {
    /// A rule such as `override://` or `route://` was registered.
    RuleAdded,
    /// Such a rule was deleted, or its session ended.
    RuleRemoved,
    /// An application was added to the mapping of an interface.
    MappingAdded,
    /// An application was removed from the mapping of an interface.
    MappingRemoved,
}

impl RoutingChangeKind {
    /// Whether it concerns a mapping, which Dubbo providers write by themselves.
    pub fn is_mapping(self) -> bool {
        matches!(self, Self::MappingAdded | Self::MappingRemoved)
    }

    /// A short verb phrase, such as `add rule URL`.
    pub fn action(self) -> &'static str {
        match self {
            Self::RuleAdded => "add rule URL",
            Self::RuleRemoved => "remove rule URL",
            Self::MappingAdded => "add mapping",
            Self::MappingRemoved => "remove mapping",
        }
    }
}
