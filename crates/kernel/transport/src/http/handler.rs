//! Serves the requests of one connection. Each request passes admission control, the request guard and authentication
//! before it reaches a route.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::http::{HeaderValue, StatusCode, Uri, Version, header};
use axum::response::{IntoResponse, Redirect, Response};
use http_body::Body as _;
use orana_access::Role;
use orana_member::MemberHandle;
use orana_member::panic_policy::{Mutex, isolate_future};
use tower::ServiceExt;

use super::counted_body::{RequestBody, ResponseBody};
use super::login_redirect::encrypted_page;
use super::probe::Probe;
use super::request_guard::{forbid_embedding, is_of_browser};
use super::stream::ReadProgress;
use super::{HttpConnection, HttpSite, access};
use crate::ApiError;
use crate::admission::{AdmittedClient, OpenedConnection, RequestPermit};
use crate::scheduler::{RequestPriority, TurnRequest};

/// What the requests of one connection share.
pub(super) struct ConnectionHandler {
    client: Arc<AdmittedClient>,
    certificate_name: Option<Arc<str>>,
    site: Arc<HttpSite>,
    pub(super) progress: ReadProgress,
}

impl ConnectionHandler {
    pub(super) fn new(connection: &OpenedConnection, site: Arc<HttpSite>) -> ConnectionHandler {
        ConnectionHandler {
            client: connection.client.clone(),
            certificate_name: connection.stream.certificate_name(),
            site,
            progress: ReadProgress::default(),
        }
    }

    pub(super) async fn respond(&self, mut request: Request) -> Response {
        if let Some(context_path) = &self.site.nacos_context_path {
            context_path.rewrite(&mut request);
        }
        let version = request.version();
        let is_browser = is_of_browser(request.headers());
        self.site.prefix.remove_from(&mut request);
        let route = self.client.route_of(request.headers());
        let path = request.uri().path();
        let probe = Probe::find(request.method(), request.uri());
        let is_of_monitor = probe.is_some() || path.starts_with("/health/") || path == "/metrics";
        let counted = self.site.protocol_of(path).filter(|_| !is_of_monitor);
        let is_for_operators = self
            .site
            .protocol_of(path)
            .is_some_and(|one| (one.is_for_operators)(path));
        let mut response = match (self.client.admit_request(route), self.client.rejection()) {
            (Err(limit), _) => retry_later(StatusCode::TOO_MANY_REQUESTS, limit),
            // A server at its limit is still alive, and this is when operators need the metrics and the console most.
            (_, Some(limit)) if !is_of_monitor && !is_for_operators => {
                retry_later(StatusCode::SERVICE_UNAVAILABLE, limit)
            }
            (Ok(permit), _) => {
                let response = self.handle_admitted(request, &permit, probe).await;
                response.map(|body| Body::new(ResponseBody::new(body, permit)))
            }
        };
        if let (Some(protocol), Some(routes)) = (counted, self.site.routes.get()) {
            routes.traffic.record(protocol.kind, response.status());
        }
        self.site.prefix.add_to(response.headers_mut());
        if is_browser {
            forbid_embedding(response.headers_mut());
        }
        // A load balancer picks a member per connection, so a client needs a new connection to reach another member.
        let is_refused = response.status() == StatusCode::SERVICE_UNAVAILABLE;
        let sheds = |member: &MemberHandle| member.is_shedding() || (is_refused && !member.has_quorum());
        let is_shedding = self.site.routes.get().is_some_and(|routes| sheds(&routes.member));
        if version == Version::HTTP_11 && (is_shedding || self.client.is_near_deadline(Instant::now())) {
            let close = HeaderValue::from_static("close");
            response.headers_mut().insert(header::CONNECTION, close);
        }
        response
    }

    async fn handle_admitted(&self, mut request: Request, permit: &RequestPermit, probe: Option<Probe>) -> Response {
        let route = permit.route;
        let mut head_claim = self.client.claim_received();
        head_claim.set(head_bytes(&request));
        if let Err(rejection) = self.site.guard.check_request(&request) {
            return rejection.into_response();
        }
        if let Some(probe) = probe {
            return probe.respond(self.site.reason_not_ready().as_deref());
        }
        // With authentication, a redirect keeps each health check from becoming a rejection in the audit log.
        if let Some(routes) = self.site.routes.get()
            && routes.access.is_development()
        {
            routes.console.serve_in_place(&mut request);
        }
        if let Some(routes) = self.site.routes.get()
            && let Some(response) = routes.console.handle_bookmark(&request, route.server)
        {
            return response;
        }
        let Some(protocol) = self.site.protocol_of(request.uri().path()) else {
            return StatusCode::NOT_FOUND.into_response();
        };
        // This precedes the permission check, so that the check sees the same path as the routes.
        if protocol.ignores_final_slash
            && let Some(uri) = without_final_slash(request.uri(), protocol.prefix)
        {
            *request.uri_mut() = uri;
        }
        let method = request.method();
        let uri = request.uri();
        // Requests cannot be authenticated until the accounts are loaded.
        let routes = match self.site.running() {
            Ok(routes) => routes,
            Err(reason) => return (protocol.respond_when_down)(uri.path(), &reason),
        };
        let origin = route.origin(protocol.kind);
        // Behind a proxy, the browser may use TLS already.
        let could_use_tls = routes.offers_tls && !route.is_forwarded;
        if could_use_tls
            && !routes.access.policy().accepts_secrets(origin)
            && let Some(page) = encrypted_page(&request, &self.site.prefix)
        {
            return Redirect::to(&page).into_response();
        }
        let required = (protocol.access)(method, uri.path());
        let certificate = self.certificate_name.as_deref();
        let only_reads = (protocol.only_reads)(method, uri.path());
        let priority = (protocol.priority)(method, uri.path());
        let mut buffered = self.client.claim_received();
        let found = access::find_credentials(protocol.kind, required, &mut request, |bytes| {
            // On an open port, the smaller budget for clients without a login does not apply.
            if !self.client.is_logged_in() && routes.access.anonymous(origin).role().is_some() {
                self.client.note_login();
            }
            self.progress.report();
            buffered.set(bytes);
        });
        let credentials = match found.await {
            Ok(credentials) => credentials,
            Err(unreadable) => return unreadable.into_response(),
        };
        let (head, body) = request.into_parts();
        let caller = match access::admit(&routes.access, origin, certificate, required, credentials, &head).await {
            Ok(caller) => caller,
            Err(denial) => return (protocol.reject)(denial, &head.uri),
        };
        let mut request = Request::from_parts(head, body);
        let has_role = caller.role().is_some();
        if has_role {
            self.client.note_login();
        }
        // An operator on a reserved connection gets more time for its request.
        if self.client.rejection().is_some() && caller.role().is_some_and(|role| role != Role::Client) {
            permit.waive_login_deadline();
        }
        // The route will reject a caller without a role, so such a caller must not occupy a slot in a queue.
        if let Some(priority) = priority.filter(|_| has_role)
            && let Err(overloaded) = self
                .client
                .scheduler()
                .wait_for_turn(TurnRequest::new(priority, &caller))
                .await
            && (protocol.retries_shed_requests || priority == RequestPriority::OperatorQuery)
        {
            self.client.scheduler().record_shed();
            return retry_later(StatusCode::SERVICE_UNAVAILABLE, overloaded);
        }
        // A write holds its body until it completes. A read, such as a long poll, releases the body once it is read.
        let mut _body_claim = None;
        if !request.body().is_end_stream() {
            let claim = Arc::new(Mutex::new(buffered));
            _body_claim = (!only_reads).then(|| claim.clone());
            request = request.map(|body| {
                Body::new(RequestBody {
                    body,
                    claim,
                    progress: self.progress.clone(),
                    has_role,
                    received: 0,
                })
            });
        }
        request.extensions_mut().insert(ConnectInfo(HttpConnection {
            client: route.client,
            server: route.server,
            is_forwarded: route.is_forwarded,
        }));
        request.extensions_mut().insert(caller);
        dispatch(&routes.router, request, only_reads).await
    }
}

/// Passes a request to its handler. A panic in a read-only request becomes a response with status 500.
async fn dispatch(router: &Router, request: Request, only_reads: bool) -> Response {
    let uri = request.uri().clone();
    let handler = router.clone().oneshot(request);
    let outcome = if only_reads {
        isolate_future(uri.path(), handler).await
    } else {
        Ok(handler.await)
    };
    match outcome {
        Ok(Ok(response)) => response,
        Err(panicked) => ApiError::internal(panicked).into_response(),
    }
}

/// `None` if the path has no such slash after its `prefix`.
fn without_final_slash(uri: &Uri, prefix: &str) -> Option<Uri> {
    let rest = uri.path().strip_prefix(prefix)?.strip_suffix('/')?;
    let target = match uri.query() {
        Some(query) => format!("{prefix}{rest}?{query}"),
        None => format!("{prefix}{rest}"),
    };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.parse().ok()?);
    Uri::from_parts(parts).ok()
}

fn retry_later(status: StatusCode, reason: impl Display) -> Response {
    (status, [(header::RETRY_AFTER, "5")], format!("{reason}\n")).into_response()
}

fn head_bytes(request: &Request) -> usize {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    let headers = request.headers().iter();
    target
        + headers
            .map(|(name, value)| name.as_str().len() + value.len())
            .sum::<usize>()
}

#[cfg(test)]
mod tests {
    use axum::routing::any;
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_panic_becomes_a_response_only_if_the_request_reads() {
        async fn faulty() {
            panic!("on purpose");
        }
        let router = Router::new().fallback(any(faulty));
        for only_reads in [true, false] {
            let reply = dispatch(&router, Request::new(Body::empty()), only_reads);
            let outcome = std::panic::AssertUnwindSafe(reply).catch_unwind().await;
            let status = outcome.ok().map(|response| response.status());
            assert_eq!(status, only_reads.then_some(StatusCode::INTERNAL_SERVER_ERROR));
        }
    }
}
