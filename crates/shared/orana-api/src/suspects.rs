//! Suspects: instances whose clients may have ended.

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::Page;

/// What the server has seen of the client of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SuspicionCause {
    /// It missed heartbeats along with many others, and self-preservation keeps it.
    MissedHeartbeats,
    /// Its connection has closed, and its session has not timed out yet.
    LostConnection,
}
display_as_name!(SuspicionCause);

/// An instance whose client may have exited.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Suspect {
    /// The id of its service.
    pub service: String,
    /// The namespace of its service.
    pub namespace: NamespaceId,
    /// `HOST:PORT`.
    pub address: String,
    /// What the server has seen.
    pub cause: SuspicionCause,
    /// Milliseconds since the Unix epoch.
    pub since: Timestamp,
    /// Whether consumers still get it.
    pub listed: bool,
}

list_request! {
    /// Lists the instances whose clients may have exited.
    pub struct ListSuspects {
        /// Only those in this namespace; all if absent.
        pub namespace: Option<NamespaceId>,
    }
}
endpoint!(ListSuspects => SuspectList, GET "/v1/suspects", Query);

/// A page of suspects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SuspectList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub suspects: Vec<Suspect>,
}

/// Takes suspects out of the lists. A client that still runs is listed again when it returns.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ReleaseSuspects {
    /// Only those of this service; all if absent.
    pub service: Option<String>,
    /// Only those in this namespace.
    pub namespace: Option<NamespaceId>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ReleaseSuspects => ReleasedSuspects, POST "/v1/suspects/release", Json);

/// The result of [`ReleaseSuspects`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReleasedSuspects {
    /// The number of registrations that have left the lists.
    pub released: usize,
}
