//! `/v1/interfaces`: the names of the interfaces in a Dubbo registry. Their providers are in the directories
//! `/ROOT/INTERFACE/providers`.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use orana_access::Caller;
use orana_api::instances::InterfaceList;
use orana_core::registry::tree;
use orana_member::MemberHandle;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{Permission, path};
use serde::Deserialize;

use super::documents::is_document_directory;
use super::instance_server::InstanceServer;
use crate::http::ApiError;

/// The parameters of the request.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct InterfaceQuery {
    /// The directory of the registry.
    root: Option<String>,
}

/// Lists the interfaces of a Dubbo registry.
#[utoipa::path(
    get,
    path = "/v1/interfaces",
    operation_id = "list_interfaces",
    params(InterfaceQuery),
    responses((status = 200, description = "The interfaces.", body = InterfaceList)),
)]
pub(super) async fn list(
    server: InstanceServer,
    query: Result<Query<InterfaceQuery>, QueryRejection>,
) -> Result<Json<InterfaceList>, ApiError> {
    let Query(query) = query?;
    let root = query.root.as_deref().unwrap_or(tree::DEFAULT_ROOT);
    check_root(&server.caller, "root", root)?;
    Ok(Json(read(server.member(), root)))
}

/// Checks the directory of a registry. `field` is the part of the request that names it.
pub(super) fn check_root(caller: &Caller, field: &str, root: &str) -> Result<(), ApiError> {
    caller.check_reading(PUBLIC_NAMESPACE, root)?;
    if root.len() > 1 && path::is_valid(root) {
        return Ok(());
    }
    Err(ApiError::field(field, "expected a directory such as `/dubbo`"))
}

/// The command that has last added or removed a name; 0 if the directory does not exist.
pub(super) fn revision(member: &MemberHandle, root: &str) -> i64 {
    member.read_instances(|state| state.node(root).map_or(0, |node| state.revision_of(node.stat().pzxid)))
}

/// Reads the names. An interface can be listed before it has a provider.
pub(super) fn read(member: &MemberHandle, root: &str) -> InterfaceList {
    let mut interfaces: Vec<String> = member.read_instances(|state| {
        let root = state.node(root).filter(|root| root.permits(Permission::Read, &[]));
        let children = root.iter().flat_map(|root| root.children());
        children
            .filter_map(|child| tree::interface_of_node(&child.name()))
            .filter(|name| !is_document_directory(name))
            .collect()
    });
    interfaces.sort_unstable();
    InterfaceList {
        root: root.to_owned(),
        interfaces,
    }
}
