//! Serves Nacos clients over HTTP and gRPC.
//!
//! ```text
//!  http, grpc ─▶ naming ─▶ catalog: instances and services
//!            ╰─▶ config ─▶ catalog: configurations
//! ```

// All input of this crate comes from the network, so it must not panic.
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod config;
mod features;
pub(crate) mod grpc;
mod http;
mod naming;
mod unsupported;

use std::sync::Arc;

use axum::Router;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use orana_access::{AccessControl, AccessDenied, ProtocolKind, Role};
use orana_catalog::Catalog;
use orana_member::supervisor::Supervisor;
use orana_member::wall_time;
use orana_transport::http::{HttpProtocol, MAX_FORM_WITH_CREDENTIALS_BYTES, PathAccess, is_read};
use orana_transport::scheduler::{RequestPriority, Scheduler};
use orana_transport::shorten;
use serde_json::json;
use tokio::sync::watch;

use self::http::UdpPushes;
use self::naming::NamingService;

pub use features::NacosFeatures;
pub use grpc::{NacosGrpcAdapter, NacosGrpcListener, grpc_address};
pub use naming::{heartbeat_interval, imported_registration};

/// A `POST` that only waits for changes.
const LONG_POLL: &str = "/nacos/v1/cs/configs/listener";

/// A `POST` to one of these creates a namespace. The catalog decides which role that needs.
const NAMESPACE_PATHS: [&str; 3] = [
    "/nacos/v1/console/namespaces",
    "/nacos/v2/console/namespace",
    "/nacos/v3/admin/core/namespace",
];

/// The paths below `/nacos`, on the port for Nacos clients and on the port of the HTTP API.
pub const PROTOCOL: HttpProtocol = HttpProtocol {
    kind: ProtocolKind::Nacos,
    prefix: "/nacos/",
    ignores_final_slash: true,
    access,
    only_reads,
    priority,
    // Several SDKs for HTTP treat any failed registration or config read as final.
    retries_shed_requests: false,
    is_for_operators: |_| false,
    reject: |denial, uri| reject(&denial, uri.path()),
    respond_when_down: |_, reason| http::server_down(reason).into_response(),
};

/// The protocol adapter of one member.
pub struct NacosAdapter {
    catalog: Arc<Catalog>,
    access: Arc<AccessControl>,
    naming: Arc<NamingService>,
    udp_pushes: UdpPushes,
    long_polls: Arc<config::LongPolls>,
    stopping: watch::Receiver<bool>,
    /// The part that serves gRPC clients.
    pub grpc: Arc<NacosGrpcAdapter>,
}

impl NacosAdapter {
    /// Creates the protocol adapter and spawns its background task. `offers_tls` says whether clients can log in over HTTPS.
    pub fn start(
        catalog: Arc<Catalog>,
        access: Arc<AccessControl>,
        offers_tls: bool,
        scheduler: Arc<Scheduler>,
        tasks: &Supervisor,
    ) -> Arc<NacosAdapter> {
        let naming = NamingService::new(catalog.clone());
        let grpc = NacosGrpcAdapter::new(catalog.clone(), offers_tls, access.clone(), naming.clone(), scheduler);
        let (udp_pushes, push_task) = UdpPushes::new(naming.clone(), catalog.member().clone(), grpc.traffic.clone());
        let adapter = Arc::new(NacosAdapter {
            grpc,
            catalog,
            access,
            naming,
            udp_pushes,
            long_polls: Arc::default(),
            stopping: tasks.stopping(),
        });
        tasks.spawn_graceful("nacos-udp-push", push_task.run(tasks.stopping()));
        adapter
    }

    /// The routes below `/nacos`.
    pub fn routes(self: &Arc<Self>, features: &Arc<dyn NacosFeatures>) -> Router {
        http::routes(features)
            .merge(config::routes(features))
            .method_not_allowed_fallback(unsupported::reject_path)
            .route(unsupported::AI_CAPABILITIES_PATH, any(StatusCode::NOT_FOUND))
            .route("/nacos/{*path}", any(unsupported::reject_path))
            .with_state(self.clone())
    }
}

/// The status and the reason of a refusal.
fn describe_denial(denial: &AccessDenied) -> (StatusCode, String) {
    match denial {
        AccessDenied::TooManyAttempts => (StatusCode::TOO_MANY_REQUESTS, denial.to_string()),
        AccessDenied::Unavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, denial.to_string()),
        AccessDenied::Anonymous(_) => {
            let reason = format!(
                "{denial}; send `accessToken`, or `username` and `password`, in the query or in a form of at most {} MiB",
                MAX_FORM_WITH_CREDENTIALS_BYTES >> 20
            );
            (StatusCode::FORBIDDEN, reason)
        }
        // After this status, Nacos clients log in again.
        _ => (StatusCode::FORBIDDEN, denial.to_string()),
    }
}

/// Nacos refuses a request in a servlet filter, so every API version has the error object of Spring Boot.
fn reject(denial: &AccessDenied, path: &str) -> Response {
    let (status, message) = describe_denial(denial);
    let now = chrono::DateTime::from_timestamp_millis(wall_time().as_millis()).unwrap_or_default();
    let body = json!({
        "timestamp": now.to_rfc3339(),
        "status": status.as_u16(),
        "error": status.canonical_reason(),
        "message": message,
        "path": shorten(&path),
    });
    (status, axum::Json(body)).into_response()
}

fn only_reads(method: &Method, path: &str) -> bool {
    is_read(method) || path == LONG_POLL
}

fn priority(method: &Method, path: &str) -> Option<RequestPriority> {
    const OPERATOR_PARTS: [&str; 5] = ["/catalog", "/history", "/admin/", "/ns/client", "/searchDetail"];
    let is_config = path.ends_with("/cs/configs") || path.ends_with("/cs/config");
    // Writes include heartbeats and deregistrations.
    if http::is_public(path) || !only_reads(method, path) {
        None
    } else if OPERATOR_PARTS.iter().any(|part| path.contains(part)) {
        Some(RequestPriority::OperatorQuery)
    } else if is_config {
        Some(RequestPriority::Startup)
    } else {
        Some(RequestPriority::Normal)
    }
}

fn access(method: &Method, path: &str) -> PathAccess {
    if http::is_public(path) {
        PathAccess::Public
    } else if is_read(method) && path.starts_with("/nacos/prometheus") {
        // Its labels leave out secrets.
        PathAccess::Role(Role::Viewer)
    } else if only_reads(method, path) {
        PathAccess::Role(Role::Reader)
    } else if method == Method::POST && NAMESPACE_PATHS.contains(&path) {
        PathAccess::Role(Role::Client)
    } else if path.contains("/console/") || path.contains("/core/") {
        PathAccess::Role(Role::Operator)
    } else {
        PathAccess::Role(Role::Client)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use orana_access::{AccessPolicy, Caller};
    use orana_catalog::CatalogConfig;
    use orana_member::{MemberConfig, MemberHandle};

    use super::grpc::origin_without_port;
    use super::*;

    /// A running catalog on a real member, and a client on its loopback port.
    pub(super) async fn start_catalog(dir: &Path) -> (Arc<Catalog>, Arc<AccessControl>, Caller) {
        let member = MemberHandle::start(MemberConfig::new(dir), Default::default()).await;
        let member = member.expect("a member");
        let config = CatalogConfig {
            empty_service_timeout: Duration::ZERO,
            health_check_networks: Arc::default(),
            site: None,
        };
        let catalog = Catalog::new(member.clone(), config);
        let tasks = Supervisor::default();
        catalog.spawn_tasks(&tasks);
        // Keeps the tasks running until the test drops its runtime.
        tokio::spawn(async move { tasks.monitor().wait_for_failure().await });
        let access = AccessControl::new(member, AccessPolicy::open_on_loopback());
        let caller = access.anonymous(origin_without_port(([127, 0, 0, 1], 1).into()));
        (catalog, access, caller)
    }

    #[test]
    fn heartbeats_and_deregistrations_never_wait_and_console_queries_wait_longest() {
        for (method, path, expected) in [
            (Method::PUT, "/nacos/v1/ns/instance/beat", None),
            (Method::DELETE, "/nacos/v1/ns/instance", None),
            (Method::POST, "/nacos/v1/auth/login", None),
            (Method::GET, "/nacos/v1/cs/configs", Some(RequestPriority::Startup)),
            (Method::GET, "/nacos/v1/ns/instance/list", Some(RequestPriority::Normal)),
            (Method::POST, LONG_POLL, Some(RequestPriority::Normal)),
            (
                Method::GET,
                "/nacos/v1/ns/catalog/services",
                Some(RequestPriority::OperatorQuery),
            ),
        ] {
            assert_eq!(priority(&method, path), expected, "{method} {path}");
        }
    }

    #[test]
    fn each_path_needs_a_role_unless_it_is_a_login_or_a_probe() {
        for (method, path, expected) in [
            (Method::POST, "/nacos/v1/auth/login", PathAccess::Public),
            (Method::GET, "/nacos/v1/new", PathAccess::Role(Role::Reader)),
            (Method::POST, LONG_POLL, PathAccess::Role(Role::Reader)),
            (Method::POST, "/nacos/v1/cs/configs", PathAccess::Role(Role::Client)),
            (
                Method::DELETE,
                "/nacos/v1/console/namespaces",
                PathAccess::Role(Role::Operator),
            ),
        ] {
            assert_eq!(access(&method, path), expected, "{method} {path}");
        }
    }
}
