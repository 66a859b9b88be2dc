//! Tells the HTTP ports how to treat the paths of the API and the console, which adapters and features share.

use axum::http::{Method, Uri};
use axum::response::{IntoResponse, Response};
use orana_access::Role::Viewer;
use orana_access::{AccessDenied, ProtocolKind};
use orana_protocol_http::LIVE;
use orana_transport::ApiError;
use orana_transport::http::{HttpProtocol, PathAccess, is_read, unavailable};
use orana_transport::scheduler::RequestPriority;

/// Serves all paths that no other protocol adapter has.
pub(crate) const PROTOCOL: HttpProtocol = HttpProtocol {
    kind: ProtocolKind::Http,
    prefix: "",
    ignores_final_slash: false,
    access: path_access,
    only_reads: |method, _| is_read(method),
    priority,
    // The SDK passes a failed read to its caller.
    retries_shed_requests: false,
    is_for_operators,
    reject,
    respond_when_down,
};

/// A path that this function does not know needs a viewer, so a new page is closed by default.
fn path_access(_: &Method, path: &str) -> PathAccess {
    // An old token must not prevent a new login.
    let is_login = matches!(
        path,
        "/v1/session" | "/v1/session/oidc" | "/v1/session/oidc/callback" | "/v1/setup"
    );
    if is_login || path.starts_with("/health/") || orana_console::is_public(path) {
        PathAccess::Public
    } else if path.starts_with("/v1/") && path != "/v1/" {
        PathAccess::CheckedByRoute
    } else {
        PathAccess::Role(Viewer)
    }
}

/// The first part of a path below `/v1/`.
fn resource_of(path: &str) -> Option<&str> {
    path.strip_prefix("/v1/")?.split('/').next()
}

/// Applications register and subscribe through the other paths, and streams would keep a reserved connection.
fn is_for_operators(path: &str) -> bool {
    let is_for_applications = matches!(
        resource_of(path),
        Some("instances" | "leases" | "documents" | "interfaces" | "events")
    );
    !is_for_applications && path != "/v1/audit/stream"
}

/// Writes never wait, because they include heartbeats, deregistrations and an operator's remedies. Neither do the cheap
/// reads that probes, deployments and an operator need during an incident.
fn priority(method: &Method, path: &str) -> Option<RequestPriority> {
    match resource_of(path) {
        Some("events") if method == Method::POST => Some(RequestPriority::Resubscription),
        _ if !is_read(method) => None,
        Some("status" | "cluster" | "members" | "drains" | "session") => None,
        Some("documents") => Some(RequestPriority::Startup),
        Some("instances" | "interfaces" | "events" | "imports") => Some(RequestPriority::Normal),
        Some(_) => Some(RequestPriority::OperatorQuery),
        None => orana_console::is_page(path).then_some(RequestPriority::OperatorQuery),
    }
}

fn reject(denial: AccessDenied, uri: &Uri) -> Response {
    if matches!(denial, AccessDenied::Anonymous(_)) && orana_console::is_page(uri.path()) {
        return orana_console::ask_for_login(uri);
    }
    ApiError::from(denial).at(uri.path()).into_response()
}

fn respond_when_down(path: &str, reason: &str) -> Response {
    if path == "/health/live" {
        LIVE.into_response()
    } else if path.starts_with("/v1/instances") {
        ApiError::unavailable(reason).into_response()
    } else {
        unavailable(reason)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, OnceLock};
    use std::time::Duration;

    use orana_member::StartProgress;
    use orana_transport::admission::{Admission, ClientListener, HostCapacity, PortKind, TransportSettings};
    use orana_transport::http::{HttpSite, PathPrefix, RequestGuard, serve};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::watch;

    use super::*;

    #[tokio::test]
    async fn the_process_is_live_during_the_start_and_stops_despite_an_incomplete_request() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let (progress, starting) = watch::channel(StartProgress::default());
        let (stop, stopping) = watch::channel(false);
        let site = Arc::new(HttpSite {
            protocols: vec![&PROTOCOL],
            guard: RequestGuard::new(true, Vec::new(), None, orana_console::is_page),
            prefix: PathPrefix::default(),
            nacos_context_path: None,
            grpc: OnceLock::new(),
            routes: OnceLock::new(),
            starting,
            stopping,
        });
        let admission = Admission::new(
            &TransportSettings::default(),
            HostCapacity {
                open_files: None,
                memory_bytes: 1 << 30,
            },
        );
        let listener = ClientListener::new(admission, PortKind::Http, listener, None).expect("an address");
        let serving = tokio::spawn(serve(listener, site, Duration::from_millis(50)));
        let get = async |path: &str, host: &str| {
            let mut stream = TcpStream::connect(address).await.expect("the server listens");
            let request =
                format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: Mozilla/5.0\r\nConnection: close\r\n\r\n");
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
            "/v1/prometheus/targets",
        ] {
            assert_eq!(get(path, "localhost").await, ("503".into(), expected.clone()), "{path}");
        }
        for (path, status) in [("/actuator/health/liveness", "200"), ("/actuator/health", "503")] {
            assert_eq!(get(path, "localhost").await.0, status, "{path}");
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
