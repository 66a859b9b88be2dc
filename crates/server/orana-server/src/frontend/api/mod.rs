//! The HTTP API: health checks, monitoring, and the members of the cluster for operators; instances for
//! clients.

mod backup;
mod cluster;
mod documents;
mod events;
mod imports;
mod instance_list;
mod instances;
mod interfaces;
mod members;
mod metrics;
mod new_instance;
mod shared_lease;
mod status;

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::get;

use crate::app::RunningServer;
use crate::http::{ApiError, HttpState, RequestGuard, current_caller, read_limited_body, unavailable};

pub(crate) use members::{announce_address, http_address};

/// The paths of the HTTP API.
pub(crate) fn routes(guard: &RequestGuard) -> Router<HttpState> {
    Router::new()
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .route("/health/writable", get(writable))
        .route("/metrics", get(metrics))
        .route("/v1/status", get(status))
        .merge(backup::routes(guard.clone()))
        .merge(cluster::routes(guard.clone()))
        .merge(instances::routes())
        .merge(imports::routes())
        .fallback(serve_operator)
}

/// `/health/live`: the process is running.
pub(crate) async fn live() -> &'static str {
    "live\n"
}

/// `/health/ready`: the data are loaded, and clients can read.
async fn ready(server: RunningServer) -> Response {
    match server.member.removal() {
        None => "ready\n".into_response(),
        Some(removal) => unavailable(removal),
    }
}

/// `/health/writable`: clients can write.
async fn writable(server: RunningServer) -> Response {
    match server.member.check_writable() {
        Ok(()) => "writable\n".into_response(),
        Err(reason) => unavailable(reason),
    }
}

async fn metrics(server: RunningServer) -> Response {
    let content_type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, content_type)], metrics::render(&server)).into_response()
}

async fn status(server: RunningServer) -> axum::Json<serde_json::Value> {
    axum::Json(status::status_document(&server))
}

/// A form of the console encodes each byte of a text with up to three.
const MAX_OPERATOR_BODY_BYTES: usize = 3 << 20;
const MAX_LOGIN_BODY_BYTES: usize = 8 << 10;

/// The API for operators and the console, which have their own tables of routes.
async fn serve_operator(server: RunningServer, request: Request) -> Result<Response, ApiError> {
    let ((head, body), caller) = (request.into_parts(), current_caller()?);
    let body = read_limited_body(
        body,
        caller.role().map_or(MAX_LOGIN_BODY_BYTES, |_| MAX_OPERATOR_BODY_BYTES),
    )
    .await?;
    if head.uri.path().starts_with("/v1/") {
        return Ok(server.api.serve(caller, &head, &body).await);
    }
    let router = Router::new()
        .fallback(serve_console_call)
        .with_state(Arc::clone(&server.api));
    let mut extensions = axum::http::Extensions::new();
    extensions.insert(caller.clone());
    let context = orana_console::ConsoleContext {
        api: orana_api::client::ApiClient::in_process(router, extensions),
        is_limited: caller.patterns().is_some(),
        is_encrypted: caller.origin().is_encrypted,
        revision: server.api.revision(),
    };
    Ok(orana_console::serve(context, &head, &body).await)
}

async fn serve_console_call(
    axum::extract::State(api): axum::extract::State<Arc<orana_operations::AdminApi>>,
    axum::Extension(caller): axum::Extension<orana_access::Caller>,
    head: axum::http::request::Parts,
    body: bytes::Bytes,
) -> Response {
    api.serve(caller, &head, &body).await
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, OnceLock};
    use std::time::Duration;

    use orana_member::StartProgress;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::watch;

    use super::*;
    use crate::http::{HttpListener, ServerLifecycle, serve};

    #[tokio::test]
    async fn the_process_is_live_during_the_start_and_stops_despite_an_incomplete_request() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let (progress, starting) = watch::channel(StartProgress::default());
        let (stop, stopping) = watch::channel(false);
        let state = Arc::new(ServerLifecycle {
            running: OnceLock::new(),
            starting,
            stopping,
        });
        let guard = RequestGuard::new(address, Vec::new());
        let listener = HttpListener::new(listener, None);
        let serving = tokio::spawn(serve(listener, routes(&guard), state, guard, Duration::from_millis(50)));
        let get = async |path: &str, host: &str| {
            let mut stream = TcpStream::connect(address).await.expect("the server listens");
            let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
            stream.write_all(request.as_bytes()).await.expect("the server reads");
            let mut response = String::new();
            stream.read_to_string(&mut response).await.expect("a response");
            let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
            (head.split(' ').nth(1).unwrap_or_default().to_owned(), body.to_owned())
        };
        assert_eq!(get("/health/live", "localhost").await, ("200".into(), "live\n".into()));
        progress.send_replace(StartProgress::ReadingSnapshot {
            bytes: 12_000_000,
            total: 900_000_000,
        });
        let expected = "starting: reading the snapshot, 12 of 900 MB\n".to_owned();
        for path in [
            "/health/ready",
            "/health/writable",
            "/metrics",
            "/v1/status",
            "/v1/services",
            "/v1/cluster",
        ] {
            assert_eq!(get(path, "localhost").await, ("503".into(), expected.clone()), "{path}");
        }
        for path in ["/health/live", "/v1/services", "/nothing"] {
            assert_eq!(get(path, "evil.example.com").await.0, "421", "{path}");
        }
        let mut incomplete = TcpStream::connect(address).await.expect("the server listens");
        incomplete
            .write_all(b"GET /health/live HTTP/1.1\r\nHo")
            .await
            .expect("the server reads");
        stop.send_replace(true);
        let stopped = tokio::time::timeout(Duration::from_secs(10), serving).await;
        assert!(stopped.is_ok(), "the server waits for the rest of a request");
    }
}
