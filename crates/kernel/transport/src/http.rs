//! The HTTP ports: connections, guard and login. Each protocol adapter brings an [`HttpProtocol`] and its routes.

mod access;
mod beside_grpc;
mod bookmarks;
mod counted_body;
mod handler;
mod login_redirect;
mod nacos_context_path;
mod nacos_credentials;
mod path_prefix;
mod probe;
mod request_body;
mod request_guard;
mod server;
mod session_cookie;
mod stream;
pub mod timeouts;

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use orana_access::{AccessControl, AccessDenied, ProtocolKind, Role};
use orana_member::{MemberHandle, StartProgress};
use tokio::sync::watch;

use crate::scheduler::RequestPriority;
use crate::traffic::HttpTraffic;

pub use access::is_read;
pub use bookmarks::ConsoleAddress;
pub use nacos_context_path::{DEFAULT_NACOS_CONTEXT_PATH, NacosContextPath};
pub use nacos_credentials::{MAX_FORM_WITH_CREDENTIALS_BYTES, NacosCredentials};
pub use path_prefix::PathPrefix;
pub use request_body::{LargeBodyPermit, read_body, read_in_turn, read_limited_body};
pub use request_guard::RequestGuard;
pub use server::serve;
pub(crate) use session_cookie::{session_token, set_session_cookie};

/// What an HTTP port must know of a protocol adapter before a request reaches its routes.
pub struct HttpProtocol {
    /// The protocol under which its clients are authenticated and counted.
    pub kind: ProtocolKind,
    /// The beginning of its paths.
    pub prefix: &'static str,
    /// Whether a path with a slash at its end is the same as that without.
    pub ignores_final_slash: bool,
    /// Who may send a request with this method and path.
    pub access: fn(&Method, &str) -> PathAccess,
    /// Whether a request changes no data.
    pub only_reads: fn(&Method, &str) -> bool,
    /// `None` for a request that never waits, and is never shed.
    pub priority: fn(&Method, &str) -> Option<RequestPriority>,
    /// Whether applications repeat a request after status 503. Otherwise their requests are delayed, but not shed.
    pub retries_shed_requests: bool,
    /// Whether a path is served on the connections that are reserved beyond `max-connections`.
    pub is_for_operators: fn(&str) -> bool,
    /// A rejection in the form that its clients understand.
    pub reject: fn(AccessDenied, &Uri) -> Response,
    /// The answer to a path while the server starts or stops, with the reason.
    pub respond_when_down: fn(&str, &str) -> Response,
}

/// The clients that may send a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathAccess {
    /// All, also those with credentials that are no longer valid.
    Public,
    /// Those with at least this role. The catalog checks the scopes, because only the handler knows the service.
    Role(Role),
    /// Those without wrong credentials. The route checks the role.
    CheckedByRoute,
}

/// One HTTP port from the start of the server to its end.
pub struct HttpSite {
    /// The first one whose prefix matches serves a path.
    pub protocols: Vec<&'static HttpProtocol>,
    /// Rejects cross-site requests from browsers.
    pub guard: RequestGuard,
    /// The setting `http-prefix`.
    pub prefix: PathPrefix,
    /// Serves the gRPC calls on the port for Nacos clients, once the data is loaded.
    pub grpc: OnceLock<Arc<crate::admission::GrpcServer>>,
    /// Only on the Nacos port. The HTTP port has `prefix` instead.
    pub nacos_context_path: Option<NacosContextPath>,
    /// Empty until the data is loaded.
    pub routes: OnceLock<SiteRoutes>,
    /// How far the member has got with loading its data.
    pub starting: watch::Receiver<StartProgress>,
    /// Becomes true when the server stops.
    pub stopping: watch::Receiver<bool>,
}

/// The two ends of the way of a request.
#[derive(Clone, Copy, Debug)]
pub struct HttpConnection {
    /// Behind a trusted proxy, the address that the proxy has named.
    pub client: SocketAddr,
    server: SocketAddr,
    is_forwarded: bool,
}

/// The routes of a running server. Each request gets its `Caller` as an extension.
pub struct SiteRoutes {
    /// Decides whether the port is ready.
    pub member: MemberHandle,
    /// Authenticates each request.
    pub access: Arc<AccessControl>,
    /// The routes of all protocols of the port.
    pub router: Router,
    /// Whether clients of this port can use TLS.
    pub offers_tls: bool,
    /// Counts the requests.
    pub traffic: HttpTraffic,
    /// Where to send a browser that asks for the console of Nacos or Eureka.
    pub console: ConsoleAddress,
}

impl HttpSite {
    fn protocol_of(&self, path: &str) -> Option<&'static HttpProtocol> {
        self.protocols
            .iter()
            .copied()
            .find(|protocol| path.starts_with(protocol.prefix))
    }

    /// The routes while the server runs, otherwise the reason why it does not.
    fn running(&self) -> Result<&SiteRoutes, String> {
        if *self.stopping.borrow() {
            return Err("stopping".to_owned());
        }
        self.routes
            .get()
            .ok_or_else(|| format!("starting: {}", *self.starting.borrow()))
    }

    /// Why clients should not come here; `None` if this member is ready.
    fn reason_not_ready(&self) -> Option<String> {
        match self.running() {
            Ok(routes) => routes.member.reason_not_ready(),
            Err(reason) => Some(reason),
        }
    }
}

/// Status 503 with the reason.
pub fn unavailable(reason: impl std::fmt::Display) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response()
}
