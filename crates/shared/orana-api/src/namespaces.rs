//! Creates, renames and deletes namespaces. [`ListNamespaces`](crate::services::ListNamespaces) lists them.

use orana_core::NamespaceId;
use serde::{Deserialize, Serialize};

use crate::services::Namespace;

impl Namespace {
    /// Whether a person who writes `word` may mean this namespace, because that is its ID or its name.
    pub fn is_called(&self, word: &str) -> bool {
        self.id == word || self.name == word
    }
}

/// Creates a namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CreateNamespace {
    /// What clients send: up to 128 letters, digits, `-` and `_`. If it is empty, the server makes one.
    #[serde(default)]
    pub id: String,
    /// The name for people, of at most 128 characters. If it is empty, the id is shown.
    #[serde(default)]
    pub name: String,
    /// At most 1,024 characters.
    #[serde(default)]
    pub description: String,
}
endpoint!(CreateNamespace => Namespace, POST "/v1/namespaces", Json);

/// Gives a namespace another name or description. Its id stays, so clients notice nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeNamespace {
    /// The id of the namespace.
    #[serde(skip)]
    pub id: NamespaceId,
    /// Stays if absent.
    pub name: Option<String>,
    /// Stays if absent.
    pub description: Option<String>,
}
endpoint!(ChangeNamespace => Namespace, PATCH "/v1/namespaces/{id}", Json, path(id));

/// Deletes a namespace that has no service and no configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteNamespace {
    /// The id of the namespace.
    #[serde(skip)]
    pub id: NamespaceId,
    /// Only checks whether it can be deleted.
    #[serde(default)]
    pub dry_run: bool,
}
endpoint!(DeleteNamespace => Namespace, DELETE "/v1/namespaces/{id}", Query, path(id), dry_run(dry_run));
