//! Instances and consumers, as the lists of services, applications and addresses show them.

use std::collections::BTreeMap;

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::monitor::CallStatistics;
use crate::{Protocol, Side};

/// The health of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum InstanceState {
    /// It is serving.
    Up,
    /// It is not ready yet, or receives fewer calls while it warms up.
    Starting,
    /// A health check fails, or its client has stopped to send beats.
    Unhealthy,
    /// An operator, a rule or its own client has disabled it.
    Disabled,
    /// An operator has taken its address out of all lists.
    Drained,
    /// It may be gone or unready, but stays listed because of self-preservation, or because too few others are serving.
    Suspect,
    /// Its Kubernetes pod is terminating or gone, so it is in no list.
    Terminating,
}
display_as_name!(InstanceState);

/// The Kubernetes pod of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Pod {
    /// `NAMESPACE/NAME`, with its namespace in Kubernetes.
    pub name: String,
    /// `KIND/NAME` of its controller, such as `Deployment/shop`; empty if it has none.
    pub workload: String,
    /// The name of its node.
    pub node: String,
}

/// One address of one service, or a registered consumer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Process {
    /// `HOST:PORT`, or only the host of a consumer.
    pub address: String,
    /// Provider or consumer.
    pub side: Side,
    /// Empty if it is not known.
    pub application: String,
    /// The version of Dubbo; empty if it is not known.
    pub release: String,
    /// Dubbo's parameter `revision`.
    pub build: Option<String>,
    /// The protocol of its calls, such as `dubbo`, `tri` or `http`.
    pub protocol: String,
    /// The start of the process, or else its registration, in milliseconds since the Unix epoch.
    pub started_at: Timestamp,
    /// In the unit of its client: the default is 1 for Nacos, else 100. `null` for a consumer.
    pub weight: Option<f64>,
    /// Its zone, or its cluster in Nacos.
    pub zone: Option<String>,
    /// The other site at which it is registered; `null` for an instance of this site.
    pub site: Option<String>,
    /// Its Kubernetes pod, if the server follows pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<Pod>,
    /// Its port with TLS.
    pub tls_port: Option<u16>,
    /// Dubbo's parameter `dubbo.tag`.
    pub tag: Option<String>,
    /// Its health.
    pub state: InstanceState,
    /// Whether it has a registration that only members without quorum know.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub provisional: bool,
    /// Whether consumers call it.
    pub serving: bool,
    /// Why it is not `up`.
    pub reason: Option<String>,
    /// The user or the address that disabled it.
    pub disabled_by: Option<String>,
    /// When it was disabled, in milliseconds since the Unix epoch.
    pub disabled_at: Option<Timestamp>,
    /// When it inherited the disable of an earlier process at its address, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherited_at: Option<Timestamp>,
    /// When the inherited disable ends by itself, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabled_until: Option<Timestamp>,
    /// The lease of the first registration; `null` if that is persistent.
    pub lease: Option<String>,
    /// The protocol of the first registration.
    pub registered_through: Protocol,
    /// One for each client that has registered it.
    pub registrations: Vec<Registration>,
}

/// The registration of an instance by one client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Registration {
    /// The protocol of the client.
    pub protocol: Protocol,
    /// `null` if the registration is persistent.
    pub lease: Option<String>,
    /// Milliseconds since the Unix epoch.
    pub registered_at: Timestamp,
}

/// An instance in the list of a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceInstance {
    /// The instance.
    #[serde(flatten)]
    pub process: Process,
    /// The address at which consumers call this service. It differs from `address` if a Dubbo 3 application has several ports.
    pub called_address: String,
    /// The namespace of the service.
    pub namespace: NamespaceId,
    /// Its metadata, or the parameters of its URL. Viewers see no secrets.
    pub parameters: BTreeMap<String, String>,
    /// Its calls in the last complete minute.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

/// Whether a subscriber has the current list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ListState {
    /// It has.
    Current,
    /// It has an older list.
    Behind,
}
display_as_name!(ListState);

/// A registered consumer, a subscriber, or a client that is both.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Consumer {
    /// Its host.
    pub address: String,
    /// The namespace of the service.
    pub namespace: NamespaceId,
    /// Its application, if it has sent one.
    pub application: Option<String>,
    /// The version of Dubbo in its registration.
    pub release: Option<String>,
    /// The name and version of its client library, if it has sent them.
    pub client_version: Option<String>,
    /// Milliseconds since the Unix epoch; `null` unless it is registered.
    pub started_at: Option<Timestamp>,
    /// The lease of its registration or its connection.
    pub lease: Option<String>,
    /// Whether it has registered as a consumer.
    pub registered: bool,
    /// Its protocol.
    pub registered_through: Protocol,
    /// `null` if it does not subscribe to the list at any member.
    pub list: Option<ListState>,
}
