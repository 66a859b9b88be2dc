//! Drains: an address leaves all lists, and the operator learns when it is safe to stop it.

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::site_drains::FollowerDrain;
use crate::{Page, Protocol, TimeSpan};

/// A drained address.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Drain {
    /// The address, followed by `@NAMESPACE` if the drain applies in only one. Requests accept it as their address.
    pub id: String,
    /// `HOST` or `HOST:PORT`; `*` for a whole site.
    pub address: String,
    /// The name of this site, if the drain empties all of it.
    #[serde(default)]
    pub whole_site: Option<String>,
    /// The other site to which the instances belong, if they do. The drain hides them at this site only.
    #[serde(default)]
    pub remote_site: Option<String>,
    /// The only namespace in which it applies; `null` if it applies in all.
    pub namespace: Option<NamespaceId>,
    /// The namespaces of its services.
    pub namespaces: Vec<NamespaceId>,
    /// The number of the command that has started it.
    pub revision: Revision,
    /// Its start, in milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// When it expires, in milliseconds since the Unix epoch.
    pub until: Option<Timestamp>,
    /// Whether it ends when the process exits.
    pub until_exit: bool,
    /// The user, or the address of an anonymous client.
    pub by: String,
    /// Empty if none was given.
    pub reason: String,
    /// The number of services that the address had.
    pub services: usize,
}

/// The progress of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DrainState {
    /// Some subscribers still have the old list.
    Notifying,
    /// All have read the new list, and need some time to use it.
    Applying,
    /// The instance can be stopped.
    Safe,
    /// The wait is over and no subscriber is known to have the old list, but a member or a site could not confirm that.
    Unverified,
}
display_as_name!(DrainState);

impl DrainState {
    /// Whether there is nothing left to wait for.
    pub fn is_finished(self) -> bool {
        matches!(self, DrainState::Safe | DrainState::Unverified)
    }
}

/// A drain with its progress.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainStatus {
    /// The drain.
    #[serde(flatten)]
    pub drain: Drain,
    /// Its progress.
    pub state: DrainState,
    /// Whether the instance can be stopped.
    pub safe: bool,
    /// The time from which it can, in milliseconds since the Unix epoch; `null` while `notifying`.
    pub safe_at: Option<Timestamp>,
    /// The subscribers of its services, also those at the sites that follow this one.
    pub consumers: DrainConsumers,
    /// Whether consumers of a drained service may still be connected to Nacos, during a migration. Orana cannot tell when
    /// they have the new list.
    #[serde(default)]
    pub has_nacos_subscribers: bool,
    /// The addresses of the members that did not respond. `consumers` lacks their clients.
    pub unresponsive_members: Vec<String>,
    /// The members whose clients have not all reconnected or polled since an interruption or a UDP push. The drain
    /// waits for them for up to 40 seconds.
    #[serde(default)]
    pub members_missing_clients: Vec<String>,
    /// The calls that it has reported; `null` if it sends no statistics.
    pub calls_last_minute: Option<u64>,
    /// The other namespaces in which the address is still serving. `safe` says nothing about their consumers.
    #[serde(default)]
    pub serves_elsewhere: Vec<NamespaceId>,
    /// The sites that follow this one.
    #[serde(default)]
    pub followers: Vec<FollowerDrain>,
    /// The sites that get the calls of those of its services that have no local instance left.
    #[serde(default)]
    pub taken_over_by: Vec<String>,
}

/// The subscribers of the services of a drained address.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainConsumers {
    /// Their number.
    pub total: usize,
    /// The number of those with the new list.
    pub notified: usize,
    /// The first of the others.
    pub missing: Vec<MissingConsumer>,
}

/// A subscriber that still has the old list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MissingConsumer {
    /// Its IP address.
    pub client: String,
    /// Its protocol.
    pub protocol: Protocol,
    /// Its application, if that is known.
    pub application: Option<String>,
    /// Its site, if that is not this one.
    #[serde(default)]
    pub site: Option<String>,
}

list_request! {
    /// Lists the drained addresses.
    pub struct ListDrains {
        /// Only drains of services in this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
    }
}
endpoint!(ListDrains => DrainList, GET "/v1/drains", Query);

/// A page of drains.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub drains: Vec<Drain>,
}

/// Takes an address out of all lists.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StartDrain {
    /// `HOST` or `HOST:PORT`.
    pub address: String,
    /// The drain applies only in this namespace; in all if absent.
    pub namespace: Option<NamespaceId>,
    /// The drain ends after this time.
    #[serde(rename = "for")]
    pub duration: Option<TimeSpan>,
    /// The drain ends when the process exits.
    #[serde(default)]
    pub until_exit: bool,
    /// Also drains the last instance of a service, or an address without instances.
    #[serde(default)]
    pub force: bool,
    /// Waits this long, at most 2 minutes, until it is safe to stop the instance.
    pub wait: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(StartDrain => DrainStatus, POST "/v1/drains", Json);

/// Shows whether it is safe to stop a drained instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetDrain {
    /// `HOST` or `HOST:PORT`; `*` for the whole site.
    #[serde(skip)]
    pub address: String,
    /// The namespace of the drain. If absent: the drain in all namespaces, or else the only one of the address.
    pub namespace: Option<NamespaceId>,
    /// Waits this long, at most 2 minutes, until it is safe.
    pub wait: Option<TimeSpan>,
}
endpoint!(GetDrain => DrainStatus, GET "/v1/drains/{address}", Query, path(address));

/// Lists a drained address again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct EndDrain {
    /// `HOST` or `HOST:PORT`; `*` for the whole site.
    #[serde(skip)]
    pub address: String,
    /// The namespace of the drain. If absent: the drain in all namespaces, or else the only one of the address.
    pub namespace: Option<NamespaceId>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(EndDrain => EndedDrain, DELETE "/v1/drains/{address}", Query, path(address));

/// The end of a drain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct EndedDrain {
    /// The namespace that the drain was limited to; `null` if it applied to all.
    pub namespace: Option<NamespaceId>,
    /// `HOST` or `HOST:PORT`.
    pub address: String,
    /// The number of the command.
    pub revision: Revision,
}

/// Shows what a drain of these addresses would do.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PreviewDrain {
    /// 1 to 100 of `HOST` or `HOST:PORT`, with commas between them.
    pub addresses: String,
    /// Only in this namespace; in all if absent.
    pub namespace: Option<NamespaceId>,
}
endpoint!(PreviewDrain => DrainPreview, GET "/v1/drain-preview", Query);

/// The effect of a drain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainPreview {
    /// The services with an instance at one of the addresses; those that need `force` come first.
    pub services: Vec<DrainedService>,
    /// The addresses without an instance. Their drain needs `force`.
    pub vacant: Vec<String>,
    /// The other namespaces in which the addresses keep serving.
    pub serves_elsewhere: Vec<NamespaceId>,
}

/// The effect of a drain on one service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DrainedService {
    /// The id of the service.
    pub id: String,
    /// Its namespace.
    pub namespace: NamespaceId,
    /// The number of its instances that are serving now.
    pub serving: usize,
    /// Their number after the drain.
    pub remaining: usize,
    /// Whether consumers would have no provider. Rules are tried only for a single address.
    pub needs_force: bool,
    /// The sites that would get its calls, because no local instance would be left.
    #[serde(default)]
    pub taken_over_by: Vec<String>,
}
