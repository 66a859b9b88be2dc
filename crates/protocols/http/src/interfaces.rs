//! `/v1/interfaces`: the names of the interfaces in a Dubbo registry. Their providers are in the directories
//! `/ROOT/INTERFACE/providers`.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use orana_api::instances::InterfaceList;
use orana_core::registry::tree;
use orana_core::{NamespaceId, Revision};
use orana_member::MemberHandle;
use orana_state::{Permission, path};
use orana_transport::ApiError;
use serde::Deserialize;

use crate::documents::is_document_directory;
use crate::instance_server::{InstanceServer, NamespaceQuery};

/// The parameters of the request.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct InterfaceQuery {
    /// The directory of the registry.
    root: Option<String>,
}

/// Lists the interfaces of a Dubbo registry.
#[utoipa::path(
    get,
    path = "/v1/interfaces",
    operation_id = "list_interfaces",
    params(NamespaceQuery, InterfaceQuery),
    responses((status = 200, description = "The interfaces.", body = InterfaceList)),
)]
pub(crate) async fn list(
    server: InstanceServer,
    query: Result<Query<InterfaceQuery>, QueryRejection>,
) -> Result<Json<InterfaceList>, ApiError> {
    let Query(query) = query?;
    let root = query.root.as_deref().unwrap_or(tree::DEFAULT_ROOT);
    Ok(Json(RegistryRoot::new(&server, "root", root)?.read(server.member())))
}

/// The directory of a Dubbo registry in one namespace.
pub(crate) struct RegistryRoot {
    namespace: NamespaceId,
    path: Box<str>,
}

impl RegistryRoot {
    /// Checks the directory, and that the caller may read it. `field` is the part of the request that names it.
    pub(crate) fn new(server: &InstanceServer, field: &str, root: &str) -> Result<RegistryRoot, ApiError> {
        let namespace = server.namespace()?;
        server.caller.check_reading(&namespace, root)?;
        if root.len() > 1 && path::is_valid(root) {
            let path = root.into();
            return Ok(RegistryRoot { namespace, path });
        }
        Err(ApiError::field(field, "expected a directory such as `/dubbo`"))
    }

    /// Its node. Only the namespace `public` is in the tree.
    pub(crate) fn node(&self) -> Option<&str> {
        self.namespace.is_public().then_some(&self.path)
    }

    /// The name of the directory below this one that contains `directory`.
    fn child_name<'d>(&self, directory: &'d str) -> Option<&'d str> {
        directory
            .strip_prefix(&*self.path)?
            .strip_prefix('/')?
            .split('/')
            .next()
    }

    /// A command that is no older than the last one that has added or removed a name; 0 if there are none.
    pub(crate) fn revision(&self, member: &MemberHandle) -> Revision {
        member.read_instances(|state| {
            let changed = match self.node() {
                Some(root) => state.node(root).map(|node| node.stat().pzxid),
                None => state
                    .registration_directories(&self.namespace)
                    .filter(|directory| self.child_name(directory).is_some())
                    .filter_map(|directory| state.registrations_changed(&self.namespace, &directory))
                    .max(),
            };
            changed.map_or(Revision::ZERO, |zxid| state.revision_of(zxid))
        })
    }

    /// Reads the names. An interface can be listed before it has a provider.
    pub(crate) fn read(&self, member: &MemberHandle) -> InterfaceList {
        let mut interfaces: Vec<String> = member.read_instances(|state| match self.node() {
            Some(root) => {
                let root = state.node(root).filter(|root| root.permits(Permission::Read, &[]));
                let children = root.iter().flat_map(|root| root.children());
                children
                    .filter_map(|child| tree::interface_of_node(&child.name()))
                    .collect()
            }
            None => state
                .registration_directories(&self.namespace)
                .filter_map(|directory| tree::interface_of_node(self.child_name(&directory)?))
                .collect(),
        });
        interfaces.retain(|name| !is_document_directory(name));
        interfaces.sort_unstable();
        interfaces.dedup();
        InterfaceList {
            root: self.path.to_string(),
            interfaces,
        }
    }
}
