//! The routes for namespaces, and for the configurations of whole namespaces.

use std::sync::Arc;

use orana_access::Role::{Operator, Viewer};
use orana_api::transfers::MAX_IMPORT_BYTES;
use orana_operations::Operations;
use orana_transport::routing::RouteAccess::{RoleButNoGuest, RoleEverywhere};
use orana_transport::routing::{Routes, route};

pub(super) fn add_routes(router: Routes, on: &Arc<Operations>) -> Routes {
    let create = route(RoleEverywhere(Operator), Operations::create_namespace).creates();
    let import = route(Operator, Operations::import_configs).body_limit(MAX_IMPORT_BYTES);
    router
        .add(on, route(Viewer, Operations::list_namespaces))
        .add(on, create)
        .add(on, route(RoleEverywhere(Operator), Operations::change_namespace))
        .add(on, route(RoleEverywhere(Operator), Operations::delete_namespace))
        .add(on, import)
        .add(on, route(Operator, Operations::export_configs))
        .add(on, route(Operator, Operations::clone_configs))
        .add(on, route(RoleButNoGuest(Viewer), Operations::compare_namespaces))
}
