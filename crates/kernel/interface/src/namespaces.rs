//! Checks the namespaces that requests name, and their labels.

use orana_api::message;
use orana_catalog::{Namespace, NamespaceLabel};
use orana_transport::{ApiError, ApiResult, shorten};

/// The error for a namespace that does not exist.
pub fn unknown_namespace(id: &str) -> ApiError {
    ApiError::not_found(message!(
        UnknownNamespace,
        "there is no namespace `{namespace}`",
        namespace = shorten(&id)
    ))
}

/// A name must tell its namespace from the others, because commands accept names and ids alike.
pub fn check_label(id: &str, label: &NamespaceLabel, all: &[Namespace]) -> ApiResult<()> {
    for (field, text, limit) in [
        ("name", &label.name, NamespaceLabel::MAX_NAME_CHARS),
        ("description", &label.description, NamespaceLabel::MAX_DESCRIPTION_CHARS),
    ] {
        if text.chars().count() > limit || text.contains(char::is_control) {
            let reason = message!(
                NamespaceLabel,
                "expected one line of at most {limit} characters",
                limit = limit
            );
            return Err(ApiError::invalid(field, reason));
        }
    }
    let present_name = all.iter().find(|namespace| namespace.id == id).map(name_of);
    let name = if label.name.is_empty() { id } else { &label.name };
    let is_taken = |other: &Namespace| other.id != id && (other.id == name || name_of(other) == name);
    if present_name != Some(name) && all.iter().any(is_taken) {
        return Err(ApiError::conflict(message!(
            NamespaceNameTaken,
            "another namespace is called `{name}`",
            name = name
        )));
    }
    Ok(())
}

/// The display name of a namespace, or its ID if it has none.
pub fn name_of(namespace: &Namespace) -> &str {
    match &namespace.label {
        Some(label) if !label.name.is_empty() => &label.name,
        _ => &namespace.id,
    }
}
