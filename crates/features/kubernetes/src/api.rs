//! The three requests that Orana sends to an API server. `client.rs` sends them, and the simulator answers them itself.

use std::time::Duration;

use futures_util::stream::BoxStream;
use orana_core::BoxFuture;

use crate::object::PodObject;

/// The events of one watch request.
pub type PodEvents = BoxStream<'static, Result<PodEvent, PodApiError>>;

/// The pods of all namespaces of a cluster; see "Efficient detection of changes" in the Kubernetes API concepts.
pub trait PodApi: Send + Sync {
    /// Reads a page of a consistent list. `token` is [`PodPage::next`] of the previous page.
    fn list(&self, token: Option<String>) -> BoxFuture<'_, Result<PodPage, PodApiError>>;

    /// Watches the changes after a resource version. The server ends the stream after `duration`.
    fn watch(&self, version: String, duration: Duration) -> BoxFuture<'_, Result<PodEvents, PodApiError>>;

    /// Applies a strategic merge patch to the status of the pod `NAMESPACE/NAME`.
    fn patch_status(&self, pod: String, patch: serde_json::Value) -> BoxFuture<'_, Result<(), PodApiError>>;
}

/// A part of the list of pods.
pub struct PodPage {
    /// The pods.
    pub pods: Vec<PodObject>,
    /// The resource version of the whole list.
    pub version: String,
    /// `None` on the last page.
    pub next: Option<String>,
}

/// One event of a watch.
pub enum PodEvent {
    /// A pod was added or modified.
    Changed(PodObject),
    /// A pod was deleted.
    Deleted(PodObject),
    /// No pod has changed up to this resource version.
    Bookmark(String),
}

/// Why a request has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PodApiError {
    /// The resource version is too old, or the pod has changed or gone since it was read.
    #[error("the API server no longer has the requested version")]
    Outdated,
    /// The server is unreachable, or has refused the request.
    #[error("{0}")]
    Failed(String),
}
