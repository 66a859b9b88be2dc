//! The clients that follow a configuration, and releases for some of them.

use std::net::SocketAddr;

use orana_core::{Revision, Timestamp};
use serde::{Deserialize, Serialize};

use super::{ConfigName, VersionSummary};
use crate::Protocol;
use crate::changes::ValueChange;

/// A client that listens to a configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConfigListener {
    /// Its protocol.
    pub protocol: Protocol,
    /// Its connection.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub address: SocketAddr,
    /// The address that a Nacos or HTTP client has reported for itself, which a canary release selects. It differs from that
    /// of the connection behind a proxy. `null` for clients that cannot get a canary release.
    pub reported_address: Option<String>,
    /// The labels of a Nacos client, as `KEY=VALUE`.
    #[serde(default)]
    pub labels: Vec<String>,
    /// Whether it has the latest content that is meant for it.
    pub current: bool,
    /// Why it has rejected that content, in its own words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<String>,
    /// Whether that is the content of the canary release.
    #[serde(default)]
    pub canary: bool,
    /// Its tag, if a Nacos client has published content for that tag. It gets this content.
    pub tag: Option<String>,
    /// Its application, if it has sent one.
    pub application: Option<String>,
    /// The name and version of its client library, if it has sent them.
    pub client_version: Option<String>,
}

/// Lists the clients of all members that listen to a configuration. It need not exist.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListListeners {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
}
endpoint!(
    ListListeners => ListenerList, GET "/v1/configs/{namespace}/{group}/{data_id}/listeners",
    Query, path(config)
);

/// The listeners of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ListenerList {
    /// The latest version, which may be a deletion.
    pub latest: VersionSummary,
    /// Sorted by protocol and address.
    pub listeners: Vec<ConfigListener>,
    /// Whether a member did not respond, so that its listeners are missing.
    #[serde(default)]
    pub incomplete: bool,
}

/// The listeners of a configuration by the content that they have.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ListenerCounts {
    /// Those with the current version.
    pub current: usize,
    /// Those with the content of the canary release.
    pub canary: usize,
    /// Those that have not read their latest content yet.
    pub behind: usize,
}

impl ListenerCounts {
    /// Counts each listener once.
    pub fn of(listeners: &[ConfigListener]) -> ListenerCounts {
        let mut counts = ListenerCounts::default();
        for listener in listeners {
            match (listener.current, listener.canary) {
                (false, _) => counts.behind += 1,
                (true, true) => counts.canary += 1,
                (true, false) => counts.current += 1,
            }
        }
        counts
    }

    /// All listeners.
    pub fn total(&self) -> usize {
        self.current + self.canary + self.behind
    }
}

/// The canaries of a rollout in progress.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CanaryRelease {
    /// Whether they are those of a manual stage.
    pub is_manual: bool,
    /// The addresses of its clients; empty if it selects them by label.
    pub addresses: Vec<String>,
    /// The label of its clients, as `KEY=VALUE`.
    pub label: Option<String>,
    /// When it was started or last changed, in milliseconds since the Unix epoch.
    pub since: Timestamp,
    /// Stands for the version that was live at its start. It differs from the `etag` of the configuration if that was
    /// written since.
    #[serde(default)]
    pub base_etag: String,
    /// The number of the command that last changed it. For a manual stage, this is the `id` of its rollout.
    pub revision: Revision,
    /// Its author.
    pub user: Option<String>,
    /// The reason that the author has given.
    pub reason: Option<String>,
}

/// What happened to a canary release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CanaryEventKind {
    /// The release was created.
    Started,
    /// Its content or its clients changed.
    Updated,
    /// It was stopped, or replaced by another change.
    Stopped,
    /// Its content was published to all clients.
    Promoted,
}
display_as_name!(CanaryEventKind);

/// A change of a canary release in the history of a configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CanaryEvent {
    /// What happened.
    pub kind: CanaryEventKind,
    /// The number of the command.
    pub revision: Revision,
    /// When it happened, in milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// The addresses of the release's clients; empty if it selects them by label.
    pub addresses: Vec<String>,
    /// The label of its clients, as `KEY=VALUE`.
    pub label: Option<String>,
    /// The author.
    pub user: Option<String>,
    /// The address of the author.
    pub client: Option<String>,
    /// The reason that the author has given.
    pub reason: Option<String>,
    /// How started or updated content differed from the version that was live, as `OLD -> NEW` with masked secrets.
    pub change: Option<String>,
    /// The same values as in `change`, with structured fields.
    #[serde(default)]
    pub changed_values: Vec<ValueChange>,
}

impl CanaryEvent {
    /// The label, or the addresses separated by commas.
    pub fn audience(&self) -> String {
        self.label.clone().unwrap_or_else(|| self.addresses.join(", "))
    }
}
