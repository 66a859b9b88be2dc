//! The values that audit events refer to. `orana-api` re-exports those that its requests also use.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The name of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigName {
    /// Such as `public`.
    pub namespace: String,
    /// Such as `DEFAULT_GROUP` or `dubbo`.
    pub group: String,
    /// The data ID.
    pub data_id: String,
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
    pub namespace: String,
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

/// A user or token in an audit event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AuditedAccount {
    /// The name of the account.
    pub name: String,
    /// Its role bindings at the time, such as `viewer` or `viewer operator=namespace:test`.
    pub role: String,
}

/// Identifies a drain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainId {
    /// `HOST`, `HOST:PORT`, or `*` for the whole site.
    pub address: String,
    /// The namespace, unless the drain applies to all namespaces.
    pub namespace: Option<String>,
}

/// An earlier change that was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UndoneChange {
    /// The revision of the earlier change.
    pub revision: i64,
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
