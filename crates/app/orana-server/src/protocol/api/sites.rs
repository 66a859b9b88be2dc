//! The routes for the links between sites.

use std::sync::Arc;

use orana_access::Role::{Operator, Reader, Viewer};
use orana_operations::Operations;
use orana_transport::routing::RouteAccess::{AdminOrServerUser, RoleButNoGuest, RoleEverywhere};
use orana_transport::routing::{Routes, route};

pub(super) fn add_routes(router: Routes, on: &Arc<Operations>) -> Routes {
    router
        .add(on, route(Viewer, Operations::list_sites))
        .add(on, route(AdminOrServerUser, Operations::add_site))
        .add(on, route(AdminOrServerUser, Operations::remove_site))
        .add(on, route(RoleButNoGuest(Reader), Operations::read_offer))
        .add(on, route(RoleButNoGuest(Reader), Operations::report_drains))
        .add(on, route(RoleEverywhere(Operator), Operations::forget_follower))
        .add(
            on,
            route(RoleEverywhere(Operator), Operations::start_site_drain).creates(),
        )
        .add(on, route(Viewer, Operations::preview_site_drain))
}
