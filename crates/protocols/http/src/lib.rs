//! The part of Orana's HTTP API that belongs to no feature: the routes for applications, the cluster and backups, and the
//! health checks.
//!
//! The requests of `cluster.rs` are structs of `orana-api`. The handlers for applications read their requests themselves,
//! because they wait for changes or stream.

// All input of this crate comes from the network, so it must not panic.
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod backup;
mod cluster;
mod document_topic;
mod documents;
mod event_topic;
mod events;
mod granted_leases;
mod imported_stats;
mod imports;
mod instance_list;
mod instance_server;
mod instances;
mod interfaces;
mod new_instance;
mod open_streams;
mod problem_hints;
mod shared_lease;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use orana_access::Caller;
use orana_access::Role::{Client, Operator, Reader, Viewer};
use orana_api::status::{GetStatus, ServerStatus};
use orana_member::MemberHandle;
use orana_member::panic_policy::spawn_blocking;
use orana_transport::ApiError;
use orana_transport::http::unavailable;
use orana_transport::routing::RouteAccess::{self, AdminOrServerUser};
use orana_transport::routing::{Routes, route};
use utoipa_axum::routes;

pub use imports::CopyTranslators;
pub use instance_server::{InstanceApi, OperatorTopics};

const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The body of `/health/live`.
pub const LIVE: &str = "live\n";

/// Reads the state of the member and its protocol adapters.
pub type StatusReader = Arc<dyn Fn() -> ServerStatus + Send + Sync>;

/// The routes below `/v1` that belong to no feature.
pub fn routes(instances: &Arc<InstanceApi>, read_status: &StatusReader) -> Routes {
    let member = instances.catalog.member();
    let backups = backup::BackupSource::new(member.clone());
    let routes = Routes::default()
        .add(&(), route(RouteAccess::Public, problem_hints::explain_problem))
        .add(read_status, route(Viewer, status))
        .add_handlers(&backups, AdminOrServerUser, routes!(backup::get_backup))
        .add(member, route(AdminOrServerUser, imported_stats::import_stats));
    add_application_routes(cluster::add_routes(routes, member), instances)
}

/// The health checks and `/metrics`. `render_metrics` returns the OpenMetrics format, and may block.
pub fn probe_routes(member: MemberHandle, render_metrics: Arc<dyn Fn() -> String + Send + Sync>) -> Router {
    Router::new()
        .route("/health/live", get(async || LIVE))
        .route("/health/ready", get(ready))
        .route("/health/writable", get(writable))
        .route("/metrics", get(move || metrics(render_metrics)))
        .with_state(member)
}

fn add_application_routes(router: Routes, on: &Arc<InstanceApi>) -> Routes {
    let importers = || RouteAccess::RoleEverywhere(Operator);
    router
        .add_handlers(on, Client, routes!(instances::register))
        .add_handlers(on, Client, routes!(instances::renew))
        .add_handlers(on, Client, routes!(instances::deregister))
        .add_handlers(on, Reader, routes!(instance_list::list))
        .add_handlers(on, Viewer, routes!(interfaces::list))
        .add_handlers(on, Viewer, routes!(instances::list_members))
        .add_handlers(
            on,
            Viewer,
            routes!(events::subscribe_to_topics, events::watch_revisions),
        )
        .add_handlers(on, Client, routes!(shared_lease::grant))
        .add_handlers(on, Client, routes!(shared_lease::renew, shared_lease::revoke))
        .add_handlers(on, Reader, routes!(documents::get))
        .add_handlers(on, Client, routes!(documents::put, documents::delete))
        .add_handlers(on, importers(), routes!(imports::copy))
        .add_handlers(
            on,
            importers(),
            routes!(imports::read_checkpoint, imports::write_checkpoint),
        )
}

async fn status(read: &StatusReader, _: &Caller, _: GetStatus) -> Result<ServerStatus, ApiError> {
    Ok(read())
}

async fn metrics(render: Arc<dyn Fn() -> String + Send + Sync>) -> Response {
    match spawn_blocking(move || render()).await {
        Ok(text) => ([(header::CONTENT_TYPE, METRICS_TYPE)], text).into_response(),
        Err(error) => unavailable(error),
    }
}

/// `/health/ready`: all ports serve, and this member does not leave its clients to the others.
async fn ready(State(member): State<MemberHandle>) -> Response {
    match member.reason_not_ready() {
        None => "ready\n".into_response(),
        Some(reason) => unavailable(reason),
    }
}

/// `/health/writable`: clients can write.
async fn writable(State(member): State<MemberHandle>) -> Response {
    match member.check_writable() {
        Ok(()) => "writable\n".into_response(),
        Err(reason) => unavailable(reason),
    }
}
