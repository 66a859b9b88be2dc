//! Namespaces and services.
//!
//! A service is named by namespace, group and name. Its `id` is `NAME`, or `NAME@GROUP@NAMESPACE` unless both
//! are the default. A request may also name a Dubbo service as `GROUP/INTERFACE:VERSION`, or by an interface
//! that only one service has.

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::events::EventEntry;
use crate::monitor::CallStatistics;
use crate::processes::{Consumer, ServiceInstance};
use crate::rules::{ConsumerName, RuleClause};
use crate::{Page, Protocol, Written};

/// The group of clients that do not specify one.
pub const DEFAULT_GROUP: &str = "DEFAULT_GROUP";

/// How the instances of a service are registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ServiceKind {
    /// As Dubbo URLs below an interface.
    Interface,
    /// As instances of a Dubbo 3 application.
    Application,
    /// As instances of any other application.
    Plain,
}
display_as_name!(ServiceKind);

/// What the consumers of a service get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ServiceState {
    /// All providers are serving.
    Ok,
    /// Only `serving` of `providers` are serving.
    Degraded,
    /// A rule leaves consumers without a provider; see `blocked_by`.
    Blocked,
    /// No provider is serving.
    NoProvider,
    /// There are neither providers nor consumers.
    Unused,
    /// Only Dubbo 3's mapping, which outlives providers, says that the service is provided.
    Unknown,
}
display_as_name!(ServiceState);

/// Selects services by their state, or by another property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ServiceFilter {
    /// The state `ok`.
    Ok,
    /// The state `degraded`.
    Degraded,
    /// The state `blocked`.
    Blocked,
    /// The state `no_provider`.
    NoProvider,
    /// The state `unused`.
    Unused,
    /// The state `unknown`.
    Unknown,
    /// The state `blocked` or `no_provider`.
    Failing,
    /// The state `blocked`, `no_provider` or `degraded`, or many failed calls.
    Problem,
    /// Dubbo interfaces with providers that are serving, and without consumers.
    NoConsumer,
    /// Services with providers of which none is serving.
    NoneServing,
    /// Services with a rule.
    UnderRule,
    /// Interfaces with several versions or Dubbo groups.
    SeveralVersions,
}
display_as_name!(ServiceFilter);

/// A service with its numbers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Service {
    /// `NAME`, or `NAME@GROUP@NAMESPACE` unless both are the default.
    pub id: String,
    /// Its namespace.
    pub namespace: NamespaceId,
    /// Its group in the registry, such as `DEFAULT_GROUP`.
    pub group: String,
    /// Such as `shop`, or `INTERFACE:VERSION:GROUP` for Dubbo.
    pub name: String,
    /// How its instances are registered.
    pub kind: ServiceKind,
    /// The Dubbo interface, or else the name.
    pub interface: String,
    /// Dubbo's own group.
    pub dubbo_group: Option<String>,
    /// Dubbo's version of the service.
    pub version: Option<String>,
    /// The number of its instances, also drained ones.
    pub providers: usize,
    /// The instances that are healthy, and that no override disables.
    pub serving: usize,
    /// The instances that are not serving because they are drained or disabled.
    #[serde(default)]
    pub withdrawn: usize,
    /// The part of `providers` that is registered at other sites.
    #[serde(default)]
    pub remote: usize,
    /// The protocols of its calls, such as `dubbo`, `tri` or `http`.
    #[serde(default)]
    pub protocols: Vec<String>,
    /// The protocols with which its providers have registered.
    #[serde(default)]
    pub registered_through: Vec<Protocol>,
    /// Whether at least 5 calls, and 5 % of all, have failed in the last complete minute.
    #[serde(default)]
    pub calls_fail: bool,
    /// Registered consumers and subscribers of all protocols. A client that is both counts once.
    pub consumers: usize,
    /// The applications of its providers.
    pub provided_by: Vec<String>,
    /// The applications of its consumers.
    pub called_by: Vec<String>,
    /// What its consumers get.
    pub state: ServiceState,
    /// Set in the state `blocked`.
    pub blocked_by: Option<BlockingRule>,
    /// Entries among its providers that are none.
    pub ignored: Vec<IgnoredEntry>,
    /// The data IDs of its rules and of those of its providers' applications.
    pub rules: Vec<String>,
    /// Its calls in the last complete minute.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

/// A rule that leaves consumers without a provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct BlockingRule {
    /// The rule, with its key and line.
    pub rule: String,
    /// The first of those consumers, as `APPLICATION@HOST`.
    pub consumers: Vec<String>,
    /// The entries of `consumers`, with application and host as separate fields.
    pub callers: Vec<ConsumerName>,
    /// The number of those consumers.
    pub count: usize,
    /// The data ID of its document; empty if it is registered as a URL.
    #[serde(default)]
    pub key: String,
    /// The id of the change that has written it, for an undo.
    pub change: Option<String>,
    /// The time of that change, in milliseconds since the Unix epoch.
    pub at: Option<Timestamp>,
    /// The user that has made that change.
    pub by: Option<String>,
    /// What it says.
    pub clause: Option<RuleClause>,
    /// If no provider has the value that a route asks for: the values that they have for that parameter.
    pub other_values: Option<Vec<String>>,
}

/// An entry in the directory of providers that no consumer uses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct IgnoredEntry {
    /// Its name in the registry.
    pub name: String,
    /// Why it is not a provider.
    pub reason: String,
}

/// Lists the namespaces with their numbers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListNamespaces {
    /// Leaves `instances` and `configs` at 0, because counting them takes time.
    #[serde(default)]
    pub brief: bool,
}
endpoint!(ListNamespaces => NamespaceList, GET "/v1/namespaces", Query);

/// All namespaces that the client may see.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NamespaceList {
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// Sorted by id.
    pub namespaces: Vec<Namespace>,
}

/// A namespace with its numbers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Namespace {
    /// The name that clients send, such as `public`.
    pub id: NamespaceId,
    /// The name for people.
    pub name: String,
    /// Empty if it has none.
    pub description: String,
    /// The number of its services.
    pub services: usize,
    /// The number of its providing and consuming processes.
    pub instances: usize,
    /// The number of its configurations and rules.
    pub configs: usize,
    /// Whether the role or the scopes of the caller allow no change in it.
    #[serde(default)]
    pub read_only: bool,
}

list_request! {
    /// Lists services with their numbers. With `sort=worst`, those that need an operator come first.
    pub struct ListServices {
        /// Only this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
        /// Only this group of the registry.
        pub group: Option<String>,
        /// Only this Dubbo group.
        pub dubbo_group: Option<String>,
        /// Only services that this application provides or calls.
        pub app: Option<String>,
        /// Only services with this state or property.
        pub state: Option<ServiceFilter>,
        /// Only services of this kind.
        pub kind: Option<ServiceKind>,
        /// Only services with a provider that has registered with this protocol.
        pub through: Option<Protocol>,
    }
}
endpoint!(ListServices => ServiceList, GET "/v1/services", Query);

/// A page of services.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub services: Vec<Service>,
    /// If a search finds nothing: the number of hits without the other filters.
    pub without_filters: Option<usize>,
    /// If a search finds nothing: the id of a service with a similar name.
    pub nearest: Option<String>,
    /// In a sorted or filtered list: the numbers before `app`, `state`, `kind` and `through` are applied. With
    /// `app`, only if the list is also sorted or searched.
    pub totals: Option<ServiceTotals>,
}

/// The numbers of a set of services.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceTotals {
    /// All services.
    pub services: usize,
    /// Those that the filter `problem` selects.
    pub problems: usize,
    /// Those of the kind `interface`.
    pub interfaces: usize,
    /// Those of the kind `application`.
    pub applications: usize,
    /// The number of processes, counted as for a namespace. One that provides several services counts once.
    pub instances: usize,
    /// Those that serve at least one service, or only call services.
    pub serving: usize,
}

/// Shows one service, with the reason if it has no provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetService {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
}
endpoint!(GetService => ServiceDetails, GET "/v1/services/{id}", Query, path(id));

/// One service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceDetails {
    /// Its row in the list.
    #[serde(flatten)]
    pub service: Service,
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The methods of a Dubbo interface.
    pub methods: Vec<ServiceMethod>,
    /// The applications that Dubbo 3 maps the interface to.
    pub mapped_applications: Vec<String>,
    /// The providers that have registered only their application.
    pub mapped_providers: usize,
    /// The unhealthy instances that Nacos clients get as healthy, because the service has reached its protect threshold.
    pub listed_as_healthy: usize,
    /// Services with the same interface that have providers.
    pub provided_elsewhere: Vec<OtherService>,
    /// If no provider is serving: how the last one was removed.
    pub last_departure: Option<EventEntry>,
}

/// A method of a Dubbo interface.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceMethod {
    /// Its name.
    pub name: String,
    /// The Java types of its parameters, if a provider has published them.
    pub types: Option<Vec<String>>,
    /// The Java type of its result, if a provider has published it.
    pub returns: Option<String>,
    /// An array with an empty value for each parameter, with the fields of its type, if the types are known.
    pub example: Option<serde_json::Value>,
}

/// The same interface with another version, group or namespace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OtherService {
    /// The id of the service.
    pub id: String,
    /// Its namespace.
    pub namespace: NamespaceId,
    /// The number of its instances.
    pub providers: usize,
}

/// Removes a service that has no instances and no consumers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveService {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveService => Written, DELETE "/v1/services/{id}", Query, path(id));

list_request! {
    /// Lists the providers of a service, also drained ones.
    pub struct ListInstances {
        /// The id or the name of the service.
        #[serde(skip)]
        pub id: String,
        /// Its namespace, unless `id` has it.
        pub namespace: Option<NamespaceId>,
        /// Its group, unless `id` has it.
        pub group: Option<String>,
    }
}
endpoint!(ListInstances => ServiceInstanceList, GET "/v1/services/{id}/instances", Query, path(id));

/// A page of the providers of a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceInstanceList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows; those that are not serving come first.
    pub instances: Vec<ServiceInstance>,
}

/// Enables or disables an instance, or sets its weight, metadata or health check. Absent fields stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeInstance {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// `HOST:PORT` of the instance.
    #[serde(skip)]
    pub address: String,
    /// The namespace of the service, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// The group of the service, unless `id` has it.
    pub group: Option<String>,
    /// Whether the instance may serve calls.
    pub enabled: Option<bool>,
    /// Its weight. The default is 1 for a plain HTTP instance.
    pub weight: Option<f64>,
    /// Values that override or add to the registered metadata. `null` removes the override of a key.
    pub metadata: Option<std::collections::BTreeMap<String, Option<String>>>,
    /// The active health check of a persistent instance.
    pub check: Option<HealthCheck>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ChangeInstance => ServiceInstance, PUT "/v1/services/{id}/instances/{address}", Json, path(id, address));

/// How the server checks a persistent instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub enum HealthCheck {
    /// It opens a connection.
    Tcp,
    /// It expects the status 200 for a `GET`.
    Http {
        /// Such as `/health`.
        path: String,
    },
    /// It does not check the instance.
    None,
}

list_request! {
    /// Lists the registered consumers of a service, and its other subscribers.
    pub struct ListConsumers {
        /// The id or the name of the service.
        #[serde(skip)]
        pub id: String,
        /// Its namespace, unless `id` has it.
        pub namespace: Option<NamespaceId>,
        /// Its group, unless `id` has it.
        pub group: Option<String>,
    }
}
endpoint!(ListConsumers => ConsumerList, GET "/v1/services/{id}/consumers", Query, path(id));

/// A page of the consumers of a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConsumerList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows; registered consumers come first.
    pub consumers: Vec<Consumer>,
}

/// Shows the parameters in which instances differ.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CompareInstances {
    /// The id or the name of the service.
    #[serde(skip)]
    pub id: String,
    /// Its namespace, unless `id` has it.
    pub namespace: Option<NamespaceId>,
    /// Its group, unless `id` has it.
    pub group: Option<String>,
    /// 2 to 8 addresses, with commas between them.
    pub addresses: String,
}
endpoint!(CompareInstances => Comparison, GET "/v1/services/{id}/compare", Query, path(id));

/// The parameters in which instances differ.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Comparison {
    /// The instances.
    pub addresses: Vec<String>,
    /// The number of the other parameters.
    pub equal: usize,
    /// Sorted by key.
    pub differences: Vec<ParameterDifference>,
}

/// A parameter in which instances differ.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ParameterDifference {
    /// Its name.
    pub key: String,
    /// Its value at each of the addresses.
    pub values: Vec<Option<String>>,
}
