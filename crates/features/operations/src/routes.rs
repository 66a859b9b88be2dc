//! The routes for operators. Each line names the role and the operation; method and path follow from the type
//! of the operation's request.

use std::sync::Arc;

use orana_access::Caller;
use orana_access::Role::{Admin, Operator, Viewer};
use orana_api::{ExplainProblem, ProblemHint};
use orana_transport::ApiError;
use orana_transport::routing::RouteAccess::{Public, RoleButNoGuest, RoleEverywhere};
use orana_transport::routing::{Routes, route};
use utoipa_axum::routes;

use crate::Operations;

impl Operations {
    /// The routes of all operations.
    pub fn routes(self: &Arc<Self>) -> Routes {
        let mut router = Routes::default();
        for add_topic in [inventory, monitoring, incidents, namespaces] {
            router = add_topic(router, self);
        }
        router.add(self, route(Public, explain_problem)).add_handlers(
            self,
            Viewer,
            routes!(crate::service_metrics::service_metrics),
        )
    }
}

fn inventory(router: Routes, on: &Arc<Operations>) -> Routes {
    router
        .add(on, route(Viewer, Operations::overview))
        .add(on, route(Viewer, Operations::search))
        .add(on, route(Viewer, Operations::list_services).rows(|list| list.services))
        .add(on, route(Viewer, Operations::get_service))
        .add(on, route(Operator, Operations::remove_service))
        .add(
            on,
            route(Viewer, Operations::list_instances).rows(|list| list.instances),
        )
        .add(on, route(Viewer, Operations::get_instance))
        .add(on, route(Operator, Operations::add_instance).creates())
        .add(on, route(Operator, Operations::change_instance))
        .add(
            on,
            route(Viewer, Operations::list_consumers).rows(|list| list.consumers),
        )
        .add(on, route(Viewer, Operations::get_traffic))
        .add(on, route(Viewer, Operations::compare_instances))
        .add(
            on,
            route(Viewer, Operations::list_applications).rows(|list| list.applications),
        )
        .add(
            on,
            route(Viewer, Operations::get_application).rows(|list| list.instances),
        )
        .add(on, route(Viewer, Operations::application_graph))
        .add(
            on,
            route(Viewer, Operations::get_address).rows(|list| list.registrations),
        )
        .add(on, route(Viewer, Operations::list_events).rows(|list| list.entries))
}

fn monitoring(router: Routes, on: &Arc<Operations>) -> Routes {
    router
        .add(on, route(Viewer, Operations::cluster_health))
        .add(on, route(Viewer, Operations::metric_history))
        .add(
            on,
            route(RoleButNoGuest(Viewer), Operations::list_clients).rows(|list| list.clients),
        )
        .add(
            on,
            route(RoleButNoGuest(Viewer), Operations::get_client).rows(|list| list.uses),
        )
        .add(
            on,
            route(RoleButNoGuest(Viewer), Operations::list_nodes).rows(|list| list.nodes),
        )
        .add(on, route(RoleButNoGuest(Viewer), Operations::get_node))
        .add(on, route(RoleButNoGuest(Viewer), Operations::self_check))
}

fn incidents(router: Routes, on: &Arc<Operations>) -> Routes {
    router
        .add(on, route(Operator, Operations::mute_problem))
        .add(on, route(Operator, Operations::unmute_problem))
        .add(on, route(Operator, Operations::retire_service))
        .add(on, route(RoleButNoGuest(Viewer), Operations::explain_name))
        .add(on, route(Viewer, Operations::timeline).rows(|list| list.events))
        .add(on, route(Admin, Operations::list_webhooks))
        .add(on, route(Admin, Operations::add_webhook).creates())
        .add(on, route(Admin, Operations::remove_webhook))
        .add(on, route(Admin, Operations::test_webhook))
}

async fn explain_problem(_: &Arc<Operations>, _: &Caller, request: ExplainProblem) -> Result<ProblemHint, ApiError> {
    let hint = match &*request.kind {
        "bad-request" | "unprocessable-entity" => {
            "The request is invalid. `field` or `errors` identifies the invalid input."
        }
        "unauthorized" => "Send a user with basic authentication, or a token as `Authorization: Bearer`.",
        "forbidden" => "The account does not have the required role or scope, or the credentials came without TLS.",
        "not-found" | "method-not-allowed" => "The path, its method or its subject does not exist.",
        "conflict" => "The change is unsafe in the current state. Nothing was written.",
        "precondition-failed" => "Another client has changed the content. `current` and `diff` show how.",
        "precondition-required" => "Send the ETag as `If-Match`, or `If-None-Match: *` for a new configuration.",
        "payload-too-large" | "request-timeout" => "The body is too large, or it arrived too slowly.",
        "too-many-requests" => "Too many logins have failed. Wait for a minute.",
        "bad-gateway" => "A provider, an identity provider or Prometheus did not respond correctly.",
        "service-unavailable" => "This member is starting, or has lost quorum. Try another one.",
        "internal-server-error" => "The server has failed. Its log has the reason.",
        _ => return Err(ApiError::not_found("unknown kind of problem")),
    };
    Ok(ProblemHint { hint: hint.to_owned() })
}

fn namespaces(router: Routes, on: &Arc<Operations>) -> Routes {
    router
        .add(on, route(Viewer, Operations::list_namespaces))
        .add(
            on,
            route(RoleEverywhere(Operator), Operations::create_namespace).creates(),
        )
        .add(on, route(RoleEverywhere(Operator), Operations::change_namespace))
        .add(on, route(RoleEverywhere(Operator), Operations::delete_namespace))
}
