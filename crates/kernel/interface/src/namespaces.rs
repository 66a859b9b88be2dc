//! Checks the namespaces that requests name, and their labels.

use orana_access::{Caller, Role};
use orana_api::service_id::ServiceIdParts;
use orana_api::{message, services as api};
use orana_catalog::{CatalogError, Namespace, NamespaceLabel, View};
use orana_core::NamespaceId;
use orana_state::Area;
use orana_state::drain::DrainName;
use orana_transport::{ApiError, ApiResult, shorten};

use crate::kernel::Kernel;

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

/// The namespaces that the caller may see, without the counts of their instances and configs.
///
/// # Errors
/// If a label cannot be read.
pub fn visible_namespaces(view: &View, caller: &Caller) -> ApiResult<Vec<api::Namespace>> {
    let counts = view.service_counts();
    let mut described = Vec::new();
    for namespace in Namespace::all(view)? {
        let id = &namespace.id;
        let services = counts.get(id).copied().unwrap_or(0);
        let is_granted = caller
            .reading_bindings()
            .any(|binding| binding.scopes.is_empty() || binding.scopes.scope_namespace(id));
        let has_configs = || caller.may_use_namespace(id) && !view.configs_in_use(id).is_empty();
        if is_granted || services > 0 || has_configs() {
            described.push(api::Namespace {
                id: id.clone(),
                name: name_of(&namespace).to_owned(),
                description: namespace.label.clone().unwrap_or_default().description,
                services,
                read_only: !caller.acting_as(Role::Operator).may_write_in(id),
                ..api::Namespace::default()
            });
        }
    }
    Ok(described)
}

/// The namespaces that a client probably means if it sends `id`, which nobody has created.
pub fn meant_by<'n>(id: &'n str, visible: &'n [api::Namespace]) -> impl Iterator<Item = &'n api::Namespace> {
    visible
        .iter()
        .filter(move |other| other.id != id && other.is_called(id))
}

/// Rejects a stray namespace as the place for a new config. The request would have failed before a client made the
/// namespace exist, and the applications that the operator has in mind do not read there.
pub fn check_not_stray(view: &View, caller: &Caller, id: &str) -> ApiResult<()> {
    if view.is_permanent_namespace(id) {
        return Ok(());
    }
    let visible = visible_namespaces(view, caller)?;
    // An import of a SQL dump also writes to namespaces that do not exist yet.
    let exists = visible.iter().any(|namespace| namespace.id == id);
    match meant_by(id, &visible).next().filter(|_| exists) {
        None => Ok(()),
        Some(meant) => Err(ApiError::conflict(message!(
            NamespaceStray,
            "`{namespace}` is the name of the namespace `{meant}`, and also the ID of one that exists only because clients \
             use it; write to `{meant}`, or rename that namespace if you mean the other one",
            namespace = id,
            meant = meant.id
        ))),
    }
}

impl Kernel {
    /// Rejects a request that names an unknown namespace, by its id or in the id of a service. A namespace outside the
    /// caller's scopes passes, so that the answer does not tell whether it exists.
    ///
    /// # Errors
    /// With the code `unknown-namespace`.
    pub async fn check_namespaces(&self, caller: &Caller, ids: &[NamespaceId], services: &[String]) -> ApiResult<()> {
        let named = ids.iter().map(|id| (id.as_str(), None));
        let of_services = services
            .iter()
            .filter_map(|service| Some((ServiceIdParts::of(service).namespace?, Some(service))));
        let mut doubtful: Vec<(&str, Option<&String>)> = named.chain(of_services).collect();
        doubtful.retain(|(id, _)| {
            caller.may_use_namespace(id) && !self.catalog.member().read(|state| Namespace::is_permanent(state, id))
        });
        if doubtful.is_empty() {
            return Ok(());
        }
        let view = self.catalog.view(caller).await?;
        let all = Namespace::all(&view)?;
        for (id, service) in doubtful {
            // A ZooKeeper client can put `@` into a name.
            let is_plain_name = |name: &String| view.services().any(|known| *known.id.name == **name);
            if all.iter().all(|known| known.id != id) && !service.is_some_and(is_plain_name) {
                return Err(unknown_namespace(id));
            }
        }
        Ok(())
    }

    /// The number of drains that are limited to a namespace, including those that the caller may not see. They would hide
    /// instances in a later namespace with the same ID.
    pub fn drains_in(&self, namespace: &NamespaceId) -> usize {
        self.catalog.member().read(|state| {
            let names = state.record_names(Area::Drains, &[]).map(DrainName::parse);
            names.filter(|name| name.namespace == Some(namespace)).count()
        })
    }

    /// Creates a namespace.
    ///
    /// # Errors
    /// If it exists, or the caller may not create namespaces.
    pub async fn create_namespace(&self, caller: &Caller, id: &NamespaceId, label: &NamespaceLabel) -> ApiResult<()> {
        match self.catalog.create_namespace(caller, id, label).await {
            Err(CatalogError::Conflict(_)) => Err(ApiError::conflict(message!(
                NamespaceExists,
                "the namespace `{namespace}` already exists",
                namespace = id
            ))),
            created => Ok(created?),
        }
    }

    /// Changes the name and description of a namespace.
    ///
    /// # Errors
    /// If the caller may not change namespaces.
    pub async fn label_namespace(&self, caller: &Caller, id: &NamespaceId, label: &NamespaceLabel) -> ApiResult<()> {
        Ok(self.catalog.label_namespace(caller, id, label).await?)
    }

    /// Deletes a namespace with its policies.
    ///
    /// # Errors
    /// If it is in use, or the caller may not delete namespaces.
    pub async fn delete_namespace(&self, caller: &Caller, id: &NamespaceId) -> ApiResult<()> {
        Ok(self.catalog.delete_namespace(caller, id).await?)
    }
}
