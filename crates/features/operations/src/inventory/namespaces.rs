//! Lists, creates, renames and deletes namespaces, and rejects requests that name an unknown one.
//!
//! A namespace exists if it was created, or while it has services or configurations. Applications may use any.
//! Operators may not, because a misspelled name would show an empty list or write where no client reads.
//!
//! A namespace is *stray* if nobody created it and its ID is the name of another one. Clients make it by sending that
//! name in place of the ID.

use std::collections::HashMap;
use std::sync::Arc;

use orana_access::{Caller, Role, random_text};
use orana_api::message;
use orana_api::namespaces::{ChangeNamespace, CreateNamespace, DeleteNamespace};
use orana_api::overview::{OpenProblem, OpenProblemKind};
use orana_api::service_id::ServiceIdParts;
use orana_api::services::{self as api, ListNamespaces, NamespaceList};
use orana_catalog::{CatalogError, ConfigId, Namespace, NamespaceLabel, Service, View};
use orana_core::NamespaceId;
use orana_kernel::namespaces::{check_label, name_of, unknown_namespace};
use orana_state::{Area, State, drain};
use orana_transport::{ApiError, ApiResult, parse_namespace};
use orana_wire::nacos::content_md5;

use super::applications::summarize;
use crate::Operations;

/// The number of drains that hold only in this namespace.
fn count_drains(state: &State, id: &str) -> usize {
    let mut count = 0;
    for record in state.records(Area::Drains, &[]) {
        count += usize::from(drain::DrainName::parse(record.name).namespace == Some(id));
    }
    count
}

/// The namespaces that the caller sees. A caller with scopes sees those that it is granted by name, and those in which
/// it sees something. Blocks.
#[expect(clippy::disallowed_methods, reason = "`shows_config` filters by caller")]
fn describe_all(view: &View, caller: &Caller, is_brief: bool) -> ApiResult<Vec<api::Namespace>> {
    let counts = view.service_counts();
    // Every page lists the namespaces, so the services are only read if their number is not enough.
    let mut by_namespace: HashMap<&NamespaceId, Vec<&Arc<Service>>> = HashMap::new();
    for service in view.services().take_while(|_| !is_brief) {
        by_namespace.entry(&service.id.namespace).or_default().push(service);
    }
    let mut described = Vec::new();
    for namespace in Namespace::all(view)? {
        let service_count = counts.get(&namespace.id).copied().unwrap_or(0);
        let count_configs = || {
            let configs = ConfigId::all_in_use(view.state(), Some(&namespace.id));
            configs.iter().filter(|id| view.shows_config(id)).count()
        };
        let is_granted = caller
            .reading_bindings()
            .any(|binding| binding.scopes.is_empty() || binding.scopes.scope_namespace(&namespace.id));
        if !is_granted && service_count == 0 && (!caller.may_use_namespace(&namespace.id) || count_configs() == 0) {
            continue;
        }
        let mut row = api::Namespace {
            id: namespace.id.to_string(),
            name: name_of(&namespace).to_owned(),
            description: namespace.label.clone().unwrap_or_default().description,
            services: service_count,
            read_only: !caller.acting_as(Role::Operator).may_write_in(&namespace.id),
            ..api::Namespace::default()
        };
        if !is_brief {
            let applications = summarize(by_namespace.remove(&namespace.id).unwrap_or_default());
            row.instances = applications.values().map(|one| one.processes().len()).sum();
            row.configs = count_configs();
        }
        described.push(row);
    }
    Ok(described)
}

/// The namespaces that a client probably means if it sends `id`, which nobody has created.
fn meant_by<'n>(id: &'n str, visible: &'n [api::Namespace]) -> impl Iterator<Item = &'n api::Namespace> {
    visible
        .iter()
        .filter(move |other| other.id != id && other.is_called(id))
}

/// A problem for each namespace whose name is the ID of a stray one, if the caller sees both. Blocks.
#[expect(clippy::disallowed_methods, reason = "`describe_all` filters by caller")]
pub(super) fn stray_namespace_problems(view: &View, caller: &Caller) -> ApiResult<Vec<OpenProblem>> {
    let visible = describe_all(view, caller, true)?;
    let mut problems = Vec::new();
    for used in visible
        .iter()
        .filter(|one| !Namespace::is_permanent(view.state(), &one.id))
    {
        problems.extend(meant_by(&used.id, &visible).map(|meant| OpenProblem {
            namespaces: vec![meant.id.clone()],
            reason: Some(meant.id.clone()),
            ..OpenProblem::new(OpenProblemKind::StrayNamespace, &used.id)
        }));
    }
    Ok(problems)
}

/// Rejects a stray namespace as the place for a new config. The request would have failed before a client made the
/// namespace exist, and the applications that the operator has in mind do not read there.
#[expect(clippy::disallowed_methods, reason = "`describe_all` filters by caller")]
pub(crate) fn check_not_stray(view: &View, caller: &Caller, id: &str) -> ApiResult<()> {
    if Namespace::is_permanent(view.state(), id) {
        return Ok(());
    }
    let visible = describe_all(view, caller, true)?;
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

impl Operations {
    /// Rejects a request that names an unknown namespace, by its id or in the id of a service. A namespace outside the
    /// caller's scopes passes, so that the answer does not tell whether it exists.
    ///
    /// # Errors
    /// With the code `unknown-namespace`.
    #[expect(clippy::disallowed_methods, reason = "`may_use_namespace` filters by caller")]
    pub async fn check_namespaces(&self, caller: &Caller, ids: &[String], services: &[String]) -> ApiResult<()> {
        let named = ids.iter().map(|id| (id.as_str(), None));
        let of_services = services
            .iter()
            .filter_map(|service| Some((ServiceIdParts::of(service).namespace?, Some(service))));
        let mut doubtful: Vec<(&str, Option<&String>)> = named.chain(of_services).collect();
        doubtful.retain(|(id, _)| {
            caller.may_use_namespace(id) && !self.member.read(|state| Namespace::is_permanent(state, id))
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

    /// Lists the namespaces.
    pub async fn list_namespaces(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListNamespaces,
    ) -> ApiResult<NamespaceList> {
        let view = self.catalog.view(caller).await?;
        let caller = caller.clone();
        self.blocking(move |_| {
            Ok(NamespaceList {
                revision: view.revision,
                namespaces: describe_all(&view, &caller, request.brief)?,
            })
        })
        .await
    }

    /// Creates a namespace. One that applications use already can be created, too.
    pub async fn create_namespace(
        self: &Arc<Self>,
        caller: &Caller,
        request: CreateNamespace,
    ) -> ApiResult<api::Namespace> {
        caller.check_path("*", "/")?;
        let label = NamespaceLabel {
            name: request.name.trim().to_owned(),
            description: request.description.trim().to_owned(),
        };
        let id = match request.id.trim() {
            "" if label.name.is_empty() => return Err(ApiError::missing("id")),
            "" => content_md5(&random_text().map_err(ApiError::internal)?),
            id => id.to_owned(),
        };
        let id = parse_namespace("id", &id)?;
        check_label(&id, &label, &Namespace::all(&self.catalog.view(caller).await?)?)?;
        match self.catalog.create_namespace(caller, &id, &label).await {
            Ok(()) => self.find_namespace(caller, &id).await,
            Err(CatalogError::Conflict(_)) => Err(ApiError::conflict(message!(
                NamespaceExists,
                "the namespace `{namespace}` already exists",
                namespace = id
            ))),
            Err(error) => Err(error.into()),
        }
    }

    /// Gives a namespace another name or description.
    pub async fn change_namespace(
        self: &Arc<Self>,
        caller: &Caller,
        request: ChangeNamespace,
    ) -> ApiResult<api::Namespace> {
        caller.check_path("*", "/")?;
        let id = &request.id;
        let all = Namespace::all(&self.catalog.view(caller).await?)?;
        let present = all.iter().find(|namespace| namespace.id == id.as_str());
        let present = present.ok_or_else(|| unknown_namespace(id))?;
        let NamespaceLabel { name, description } = present.label.clone().unwrap_or_default();
        let label = NamespaceLabel {
            name: request.name.unwrap_or(name).trim().to_owned(),
            description: request.description.unwrap_or(description).trim().to_owned(),
        };
        check_label(id, &label, &all)?;
        self.catalog.label_namespace(caller, &present.id, &label).await?;
        self.find_namespace(caller, id).await
    }

    /// Deletes a namespace if it is empty, and returns what it was.
    #[expect(clippy::disallowed_methods, reason = "`check_path` comes first")]
    pub async fn delete_namespace(
        self: &Arc<Self>,
        caller: &Caller,
        request: DeleteNamespace,
    ) -> ApiResult<api::Namespace> {
        caller.check_path("*", "/")?;
        let namespace = self.find_namespace(caller, &request.id).await?;
        let id = NamespaceId::from_stored(&namespace.id);
        if id.is_public() {
            return Err(ApiError::conflict(message!(
                NamespaceDefault,
                "`{namespace}` is the namespace of all clients that do not specify one, so it cannot be deleted",
                namespace = namespace.name
            )));
        }
        if namespace.services > 0 || namespace.configs > 0 {
            return Err(ApiError::conflict(message!(
                NamespaceNotEmpty,
                "only an empty namespace can be deleted, and `{namespace}` is in use (services: {services}, \
                 configurations: {configs})",
                namespace = namespace.name,
                services = namespace.services,
                configs = namespace.configs
            )));
        }
        // They would hide instances in a later namespace with this id.
        let drains = self.member.read(|state| count_drains(state, &namespace.id));
        if drains > 0 {
            return Err(ApiError::conflict(message!(
                NamespaceHasDrains,
                "end the drains of `{namespace}` before you delete it (drains: {drains})",
                namespace = namespace.name,
                drains = drains
            )));
        }
        // What a client writes in the meantime stays, and keeps the namespace in the list.
        if !request.dry_run {
            self.catalog.delete_namespace(caller, &id).await?;
        }
        Ok(namespace)
    }

    async fn find_namespace(self: &Arc<Self>, caller: &Caller, id: &str) -> ApiResult<api::Namespace> {
        let list = self.list_namespaces(caller, ListNamespaces::default()).await?;
        let found = list.namespaces.into_iter().find(|namespace| namespace.id == id);
        found.ok_or_else(|| unknown_namespace(id))
    }
}

#[cfg(test)]
mod tests {
    use orana_kernel::namespaces::check_label;

    use super::*;

    #[test]
    fn the_name_of_a_namespace_is_one_short_line_that_no_other_namespace_uses() {
        let label = |name: &str| NamespaceLabel {
            name: name.to_owned(),
            description: String::new(),
        };
        let all = [("dev", "Development"), ("prod", "live")].map(|(id, name)| Namespace {
            id: NamespaceId::from_stored(id),
            label: Some(label(name)),
        });
        for (case, id, name, is_accepted) in [
            ("a free name", "test", "Testing", true),
            ("its present name", "dev", "Development", true),
            ("its own ID", "dev", "dev", true),
            ("no name", "test", "", true),
            ("the name of another namespace", "dev", "live", false),
            ("the ID of another namespace", "dev", "prod", false),
            ("no name, and its ID is another's name", "live", "", false),
            ("128 characters", "test", "测".repeat(128).as_str(), true),
            ("129 characters", "test", "a".repeat(129).as_str(), false),
            ("two lines", "test", "a\nb", false),
        ] {
            assert_eq!(check_label(id, &label(name), &all).is_ok(), is_accepted, "{case}");
        }
    }
}
