//! The event log: when and why instances came, changed and went.

use orana_core::{NamespaceId, Revision, Timestamp};
use serde::{Deserialize, Serialize};

use crate::processes::Pod;
use crate::{ExportFormat, ListOptions, ListRequest, Page, PointInTime, Side};

/// What has happened to an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// A client has registered it.
    Registered,
    /// A client or a health check has changed its data.
    Changed,
    /// A client has removed it.
    Removed,
    /// Its session or connection was closed.
    Closed,
    /// Its lease has expired.
    Expired,
    /// It missed its heartbeats, but self-preservation keeps it listed.
    SelfPreservation,
    /// Its client has stopped to send beats.
    MissedHeartbeats,
    /// Its client renews the lease again.
    Renewed,
    /// An operator has taken it out of the lists.
    Drained,
    /// Its drain has ended.
    Restored,
    /// Its client has lost its connection, and has not returned.
    Disconnected,
    /// It is out of the lists until its client returns.
    Hidden,
    /// Its pod is starting, or fails its readiness probe.
    PodNotReady,
    /// Its pod is being stopped.
    PodTerminating,
    /// Its pod was deleted, or has finished.
    PodGone,
    /// Its pod no longer keeps it out of the lists.
    PodInService,
    /// A container of its pod was killed for exceeding its memory limit.
    PodOutOfMemory,
    /// Its pod was evicted.
    PodEvicted,
}
display_as_name!(EventKind);

/// Where an event comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum EventOrigin {
    /// A quorum has confirmed it, for an instance of this site.
    #[default]
    Cluster,
    /// It has happened at a member without quorum.
    Provisional,
    /// An instance of another site has entered the lists, has changed, or has left them.
    OtherSite,
}
display_as_name!(EventOrigin);

/// One event of one instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct EventEntry {
    /// The number of the command; 0 if the event is provisional.
    pub revision: Revision,
    /// Milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// What has happened.
    pub event: EventKind,
    /// Where it comes from.
    #[serde(default)]
    pub origin: EventOrigin,
    /// `HOST:PORT`.
    pub address: String,
    /// The namespace of the service.
    pub namespace: NamespaceId,
    /// The name of the service, or the Dubbo interface.
    pub service: String,
    /// The ID of the service, with its version, its groups and its namespace.
    #[serde(default)]
    pub service_id: String,
    /// Provider or consumer.
    pub side: Side,
    /// The Kubernetes pod of the instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<Pod>,
    /// The user that has caused the event.
    pub user: Option<String>,
    /// The protocol of that client.
    pub protocol: Option<String>,
    /// The address of that client.
    pub client: Option<String>,
}

/// Lists when and why instances came, changed and went, the newest entry first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListEvents {
    /// Addresses, hosts or names of services, with commas between them.
    pub subject: Option<String>,
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
    /// The earliest time.
    pub from: Option<PointInTime>,
    /// The latest time.
    pub to: Option<PointInTime>,
    /// The most entries; 50 if absent.
    pub size: Option<u32>,
    /// Responds with a file.
    pub format: Option<ExportFormat>,
}
endpoint!(ListEvents => EventList, GET "/v1/instance-events", Query);

impl ListRequest for ListEvents {
    fn options(&self) -> ListOptions {
        ListOptions {
            size: self.size,
            wants_all_rows: self.format.is_some(),
            ..ListOptions::default()
        }
    }

    fn format_mut(&mut self) -> &mut Option<ExportFormat> {
        &mut self.format
    }
}

/// The newest events.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct EventList {
    /// The number of entries.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub entries: Vec<EventEntry>,
}
