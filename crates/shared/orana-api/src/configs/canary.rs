//! The clients that follow a configuration, and releases for some of them.

use std::net::SocketAddr;

use orana_core::{Revision, Timestamp};
use serde::{Deserialize, Serialize};

use super::{ConfigName, VersionSummary};
use crate::changes::{ChangeResult, ValueChange};
use crate::{Message, Protocol, TimeSpan};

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

/// An active canary release.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CanaryRelease {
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
    /// Changes whenever the release does. The value for `canary_etag` of a promotion.
    #[serde(default)]
    pub etag: String,
    /// Its author.
    pub user: Option<String>,
    /// The reason that the author has given.
    pub reason: Option<String>,
}

/// Releases content to some Nacos clients first. It replaces an active canary release. Name `addresses` or `label`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StartCanaryRelease {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The content for those clients. It must be UTF-8, because Nacos clients cannot receive anything else.
    #[serde(skip)]
    pub content: String,
    /// Their reported IP addresses, with commas between them. The address of a listener's connection, also with
    /// its port, stands for the address that this listener has reported.
    #[serde(default)]
    pub addresses: String,
    /// Their label, as `KEY=VALUE`.
    pub label: Option<String>,
    /// Publishes a Dubbo rule even if it is invalid, and reports the error as a warning. Other configs never need this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    StartCanaryRelease => CanaryResult, PUT "/v1/configs/{namespace}/{group}/{data_id}/canary", Text,
    path(config), text(content), dry_run(dry_run)
);

/// Stops a canary release.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct EndCanaryRelease {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    EndCanaryRelease => CanaryResult, DELETE "/v1/configs/{namespace}/{group}/{data_id}/canary", Query,
    path(config)
);

/// Publishes the canary content and its data key to all clients, and stops the release, in one atomic change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PromoteCanaryRelease {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The `etag` that the release must have, so that only reviewed content is promoted.
    pub canary_etag: Option<String>,
    /// The `etag` that the configuration must have. Required to overwrite a version published during the release.
    pub if_match: Option<String>,
    /// Publishes a Dubbo rule even if it is invalid, and reports the error as a warning. Other configs never need this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
    /// Only shows the effect.
    #[serde(default)]
    pub dry_run: bool,
    /// The server undoes the change after this time.
    pub revert_after: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(
    PromoteCanaryRelease => ChangeResult,
    POST "/v1/configs/{namespace}/{group}/{data_id}/canary/promote",
    Json, path(config), dry_run(dry_run)
);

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

/// The start or the end of a canary release.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CanaryResult {
    /// The number of the command, or of the latest one after a dry run.
    pub revision: Revision,
    /// Warnings about the syntax of the content, and about addresses or a label that no listener has.
    pub warnings: Vec<String>,
    /// The same with codes and arguments.
    #[serde(default)]
    pub validation_warnings: Vec<Message>,
    /// The listeners that get the canary content; at the end of a release, those that had it.
    #[serde(default)]
    pub receivers: Vec<ConfigListener>,
}
