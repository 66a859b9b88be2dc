//! The routes for links between sites. Each line names the role and the handler. Method and path follow from the request type.

use std::sync::Arc;

use orana_access::Role::{Operator, Reader, Viewer};
use orana_transport::routing::RouteAccess::{AdminOrServerUser, RoleButNoGuest, RoleEverywhere};
use orana_transport::routing::{Routes, route};

use crate::Sites;

impl Sites {
    /// The routes of this feature.
    pub fn routes(self: &Arc<Self>) -> Routes {
        Routes::default()
            .add(self, route(Viewer, Sites::get_service_sites))
            .add(self, route(Operator, Sites::set_site_policy))
            .add(self, route(Viewer, Sites::list_site_policies))
            .add(self, route(Viewer, Sites::list_sites))
            .add(self, route(AdminOrServerUser, Sites::add_site))
            .add(self, route(AdminOrServerUser, Sites::remove_site))
            .add(self, route(RoleButNoGuest(Reader), Sites::read_offer))
            .add(self, route(RoleEverywhere(Operator), Sites::forget_follower))
    }
}
