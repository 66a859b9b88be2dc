//! Serves Eureka clients, and Eureka servers that have this one as their peer.
//!
//! ```text
//!  request.rs ─▶ handler.rs ─┬─▶ registrar.rs ─▶ instance_record.rs ─▶ catalog
//!                            └─▶ list_cache.rs ─▶ application_list.rs ◀─ catalog
//! ```
//!
//! `docs/internals/protocols/eureka.md` lists what is supported.

// All input of this crate comes from the network, so it must not panic.
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod application_list;
mod client_options;
mod error;
mod handler;
mod instance_record;
mod list_cache;
mod registrar;
mod replication;
mod request;
mod status_rules;

use std::sync::Arc;
use std::time::Instant;

use axum::extract::{Request, State};
use axum::http::Method;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Extension, Router};
use orana_access::{Caller, ProtocolKind, Role};
use orana_catalog::Catalog;
use orana_core::registry::CLUSTER_ID_HEADER;
use orana_member::supervisor::Supervisor;
use orana_transport::ApiError;
use orana_transport::http::{HttpProtocol, PathAccess, is_read, unavailable};
use orana_transport::scheduler::RequestPriority;

use self::error::EurekaError;
use self::handler::RequestHandler;
use self::list_cache::ListCache;
use self::request::EurekaRequest;

pub use instance_record::{imported_registration, renewal_interval};

/// The paths below `/eureka`, on the port for Eureka clients and on the port of the HTTP API.
pub const PROTOCOL: HttpProtocol = HttpProtocol {
    kind: ProtocolKind::Eureka,
    prefix: "/eureka/",
    ignores_final_slash: false,
    access: |method, _| PathAccess::Role(if is_read(method) { Role::Reader } else { Role::Client }),
    only_reads: |method, _| is_read(method),
    priority,
    retries_shed_requests: true,
    is_for_operators: |_| false,
    reject: |denial, uri| ApiError::from(denial).at(uri.path()).into_response(),
    respond_when_down: |_, reason| unavailable(reason),
};

/// A client keeps its list when a read fails. Writes never wait, because a cancellation could overtake a registration.
fn priority(method: &Method, path: &str) -> Option<RequestPriority> {
    if is_read(method) && path.trim_end_matches('/').ends_with("/apps/delta") {
        Some(RequestPriority::Resubscription)
    } else if is_read(method) {
        Some(RequestPriority::Normal)
    } else {
        None
    }
}

/// The protocol adapter of one member.
pub struct EurekaAdapter {
    catalog: Arc<Catalog>,
    lists: ListCache,
    started: Instant,
}

impl EurekaAdapter {
    /// Creates the protocol adapter and spawns its background task.
    pub fn start(catalog: Arc<Catalog>, tasks: &Supervisor) -> Arc<EurekaAdapter> {
        let adapter = Arc::new(EurekaAdapter {
            lists: ListCache::new(catalog.clone()),
            catalog,
            started: Instant::now(),
        });
        tasks.spawn_restarting("eureka-cache-eviction", &adapter, |adapter| async move {
            adapter.lists.run().await;
        });
        adapter
    }

    /// The routes below `/eureka`.
    pub fn routes(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/eureka/{*path}", any(serve))
            .with_state(self.clone())
    }
}

async fn serve(
    State(adapter): State<Arc<EurekaAdapter>>,
    Extension(caller): Extension<Caller>,
    request: Request,
) -> Result<Response, EurekaError> {
    if let Some(removal) = adapter.catalog.member().removal() {
        return Err(EurekaError::Unavailable(removal));
    }
    let (head, body) = request.into_parts();
    let request = EurekaRequest::parse(&head.method, head.uri.path())?;
    let response = RequestHandler::new(&adapter, &caller, &head)
        .respond(request, body)
        .await;
    let cluster = adapter.catalog.member().cluster_id_for_clients();
    Ok(([(CLUSTER_ID_HEADER, cluster)], response).into_response())
}
