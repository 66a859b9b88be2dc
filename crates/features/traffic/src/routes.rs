//! The routes for explanations of calls, test calls and call statistics. Each line names the role and the handler. Method and path follow from the request type.

use std::sync::Arc;

use orana_access::Role::{Operator, Viewer};
use orana_transport::routing::{Routes, route};

use crate::Traffic;

impl Traffic {
    /// The routes of this feature.
    pub fn routes(self: &Arc<Self>) -> Routes {
        Routes::default()
            .add(self, route(Viewer, Traffic::explain_call))
            .add(self, route(Viewer, Traffic::service_urls))
            .add(self, route(Operator, Traffic::call_method))
            .add(self, route(Viewer, Traffic::series))
            .add(self, route(Viewer, Traffic::list_top).rows(|list| list.rows))
            .add(self, route(Viewer, Traffic::prometheus_targets))
    }
}
