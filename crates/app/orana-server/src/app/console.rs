//! Serves the pages of the console. They call the routes below `/v1` within this process, in the name of their
//! visitor, so the console can do nothing that the API would refuse.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::Extensions;
use axum::response::Response;
use axum::routing::{MethodRouter, any};
use axum::{Extension, Router};
use orana_access::{Caller, ProtocolKind};
use orana_api::client::ApiClient;
use orana_api::configs::MAX_CONFIG_BYTES;
use orana_catalog::Catalog;
use orana_console::ConsoleContext;
use orana_transport::ApiError;
use orana_transport::http::{PathPrefix, read_limited_body};

/// A form encodes each byte of a text with up to three, and has some more fields.
const MAX_FORM_BYTES: usize = 3 * MAX_CONFIG_BYTES + (1 << 20);
/// For a client without any role.
const MAX_LOGIN_BYTES: usize = 8 << 10;

#[derive(Clone)]
struct ConsoleBackend {
    api: Router,
    catalog: Arc<Catalog>,
    prefix: PathPrefix,
}

pub(super) fn pages(api: Router, catalog: Arc<Catalog>, prefix: PathPrefix) -> MethodRouter {
    any(serve).with_state(ConsoleBackend { api, catalog, prefix })
}

async fn serve(
    State(backend): State<ConsoleBackend>,
    Extension(caller): Extension<Caller>,
    request: Request,
) -> Result<Response, ApiError> {
    // The permissions of this caller are those of another protocol adapter.
    if caller.origin().protocol != ProtocolKind::Http {
        return Err(ApiError::not_found("unknown path"));
    }
    let (head, body) = request.into_parts();
    let limit = if caller.role().is_some() {
        MAX_FORM_BYTES
    } else {
        MAX_LOGIN_BYTES
    };
    let body = read_limited_body(body, limit).await?;
    let mut extensions = Extensions::new();
    extensions.insert(caller.clone());
    let context = ConsoleContext {
        api: ApiClient::in_process(backend.api, extensions),
        is_limited: caller.bindings().iter().any(|binding| !binding.scopes.is_empty()),
        is_encrypted: caller.origin().is_encrypted,
        prefix: backend.prefix.0,
        site: backend.catalog.site().map(str::to_owned),
        revision: backend.catalog.revision(),
        now: orana_member::wall_time(),
    };
    Ok(orana_console::serve(context, &head, &body).await)
}
