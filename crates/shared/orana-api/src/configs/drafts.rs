//! Unpublished texts, one for each author and configuration.

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use super::ConfigName;
use crate::Written;

/// Shows the client's draft of a configuration, and its other editors.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetDraft {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
}
endpoint!(
    GetDraft => DraftStatus, GET "/v1/configs/{namespace}/{group}/{data_id}/draft", Query,
    path(config)
);

/// The drafts of a configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DraftStatus {
    /// The client's own draft.
    pub draft: Option<Draft>,
    /// The other users that have saved a draft in the last minutes.
    pub editors: Vec<String>,
}

/// Unpublished content.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Draft {
    /// The content.
    pub content: String,
    /// The `etag` of the content that the author started from.
    pub based_on: Option<String>,
    /// When it was saved, in milliseconds since the Unix epoch.
    pub at: Timestamp,
}

/// Saves a draft.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PutDraft {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
    /// The content, of at most 128 KiB.
    #[serde(skip)]
    pub content: String,
    /// The `etag` of the content that the author started from.
    pub based_on: Option<String>,
}
endpoint!(
    PutDraft => Written, PUT "/v1/configs/{namespace}/{group}/{data_id}/draft", Text,
    path(config), text(content)
);

/// Discards the client's draft.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteDraft {
    /// The configuration.
    #[serde(skip)]
    pub config: ConfigName,
}
endpoint!(
    DeleteDraft => Written, DELETE "/v1/configs/{namespace}/{group}/{data_id}/draft", Query,
    path(config)
);
