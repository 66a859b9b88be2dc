//! `/v1/interfaces`: the names of the interfaces in a Dubbo registry. Their providers are in the directories
//! `/ROOT/INTERFACE/providers`.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use orana_api::instances::InterfaceList;
use orana_core::registry::tree;
use orana_member::MemberHandle;
use orana_state::path;
use orana_state::registration::PUBLIC_NAMESPACE;
use serde::Deserialize;

use super::instances::InstanceServer;
use crate::http::ApiError;
use crate::instances::ServicePath;

/// The parameters of the request.
#[derive(Deserialize)]
pub(super) struct InterfaceQuery {
    /// The directory of the registry.
    root: Option<String>,
}

pub(super) async fn list(
    server: InstanceServer,
    query: Result<Query<InterfaceQuery>, QueryRejection>,
) -> Result<Json<InterfaceList>, ApiError> {
    let Query(query) = query?;
    let root = root_path("root", query.root.as_deref().unwrap_or(tree::DEFAULT_ROOT))?;
    Ok(Json(read(&server.member, &root)))
}

/// The directory of a registry. The catalog follows its children like the instances of a service.
pub(super) fn root_path(field: &str, root: &str) -> Result<ServicePath, ApiError> {
    orana_access::Caller::check_current(|caller| caller.check_reading(PUBLIC_NAMESPACE, root))?;
    match root.len() > 1 && path::is_valid(root) {
        true => Ok(ServicePath {
            namespace: PUBLIC_NAMESPACE.into(),
            directory: root.into(),
        }),
        false => Err(ApiError::field(field, "expected a directory such as `/dubbo`")),
    }
}

/// Reads the names. An interface can be listed before it has a provider.
pub(super) fn read(member: &MemberHandle, root: &ServicePath) -> InterfaceList {
    let mut interfaces: Vec<String> = member.read(|state| {
        let root = state.node(&root.directory);
        let children = root.iter().flat_map(|root| root.children());
        children
            .filter_map(|child| tree::interface_of_node(&child.name()))
            .collect()
    });
    interfaces.sort_unstable();
    InterfaceList {
        root: root.directory.to_string(),
        interfaces,
    }
}
