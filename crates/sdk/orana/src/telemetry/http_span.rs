//! The span of an HTTP request that axum serves, with the attributes of OpenTelemetry's conventions for HTTP.

use axum::extract::{MatchedPath, Request};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;
use opentelemetry::Context;
use opentelemetry::context::FutureExt;
use opentelemetry_http::HeaderExtractor;
use tracing::field::Empty;
use tracing::{Instrument, Span};

use super::call_span::start_below;
use super::propagation::extract;

/// A client can invent other methods, and span names must not depend on it.
const KNOWN_METHODS: [Method; 9] = [
    Method::CONNECT,
    Method::DELETE,
    Method::GET,
    Method::HEAD,
    Method::OPTIONS,
    Method::PATCH,
    Method::POST,
    Method::PUT,
    Method::TRACE,
];

/// A middleware for axum that continues the trace of an HTTP request. The request gets a span below the one in
/// its header `traceparent`, and the calls that its handler makes become children of that span. The span ends
/// when the handler returns.
///
/// ```
/// use axum::{Router, middleware, routing::get};
///
/// let router: Router = Router::new()
///     .route("/items/{id}", get(async || "tea"))
///     .layer(middleware::from_fn(orana::telemetry::trace_request));
/// ```
pub async fn trace_request(request: Request, next: Next) -> Response {
    let span = request_span(&request);
    let parent = extract(&Context::new(), &HeaderExtractor(request.headers()));
    let context = start_below(&span, parent);
    let response = next.run(request).with_context(context).instrument(span.clone()).await;
    let status = response.status();
    span.record("http.response.status_code", i64::from(status.as_u16()));
    if status.is_server_error() {
        span.record("error.type", status.as_str());
        span.record("otel.status_code", "error");
    }
    response
}

fn request_span(request: &Request) -> Span {
    let is_known = KNOWN_METHODS.contains(request.method());
    let method = if is_known { request.method().as_str() } else { "_OTHER" };
    let verb = if is_known { method } else { "HTTP" };
    let route = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let name = match route {
        Some(route) => format!("{verb} {route}"),
        None => verb.to_owned(),
    };
    tracing::info_span!(
        target: "dubbo.trace",
        "http.request",
        otel.name = name,
        otel.kind = "server",
        otel.status_code = Empty,
        http.request.method = method,
        http.route = route,
        http.response.status_code = Empty,
        url.path = request.uri().path(),
        "error.type" = Empty,
    )
}
