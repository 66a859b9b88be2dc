//! The routes for drains, readiness gates and suspect instances. Each line names the role and the handler. Method and path follow from the request type.

use std::sync::Arc;

use orana_access::Role::{Operator, Reader, Viewer};
use orana_transport::routing::RouteAccess::{RoleButNoGuest, RoleEverywhere, RoleOrDrainer};
use orana_transport::routing::{Routes, route};

use crate::Deployments;

impl Deployments {
    /// The routes of this feature.
    pub fn routes(self: &Arc<Self>) -> Routes {
        Routes::default()
            .add(self, route(Operator, Deployments::remove_instance))
            .add(
                self,
                route(RoleOrDrainer(Viewer), Deployments::list_drains).rows(|list| list.drains),
            )
            .add(self, route(RoleOrDrainer(Operator), Deployments::start_drain).creates())
            .add(self, route(Viewer, Deployments::preview_drain))
            .add(self, route(RoleOrDrainer(Viewer), Deployments::get_drain))
            .add(self, route(RoleOrDrainer(Operator), Deployments::end_drain))
            .add(
                self,
                route(Viewer, Deployments::list_suspects).rows(|list| list.suspects),
            )
            .add(self, route(Operator, Deployments::release_suspects))
            .add(self, route(Viewer, Deployments::list_gates))
            .add(self, route(Operator, Deployments::set_gate))
            .add(self, route(Operator, Deployments::delete_gate))
            .add(self, route(Viewer, Deployments::list_probe_policies))
            .add(self, route(Operator, Deployments::set_probe_policy))
            .add(self, route(RoleOrDrainer(Viewer), Deployments::get_readiness))
            .add(self, route(RoleButNoGuest(Reader), Deployments::report_drains))
            .add(
                self,
                route(RoleEverywhere(Operator), Deployments::start_site_drain).creates(),
            )
            .add(self, route(Viewer, Deployments::preview_site_drain))
    }
}
