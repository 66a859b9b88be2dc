//! The steps that all typed routes share: read the request, check its scope, run the operation, and build the response.
//!
//! Nothing here is generic over the request type, so this code is compiled once instead of once per route. The steps
//! that need the type are behind [`Operation`].

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, on};
use orana_access::{Caller, Role};
use orana_api::configs::MAX_CONFIG_BYTES;
use orana_api::{ExportFormat, PathValues, RequestInput};
use orana_core::{BoxFuture, Secret};

use super::document::TypeSchema;
use super::fields::{FieldTable, SentFields};
use super::{RequestScope, RouteAccess, caller_of, export};
use crate::ApiError;
use crate::http::{RequestGuard, read_limited_body, session_token, set_session_cookie};

/// The body limit for a client without any role.
const MAX_LOGIN_BYTES: usize = 8 << 10;

/// Runs before a handler, and can reject the namespaces and services that the request names.
pub trait RequestCheck: Send + Sync {
    /// `is_change` is set for every method other than `GET`.
    fn admit<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a RequestScope,
        is_change: bool,
    ) -> BoxFuture<'a, Result<(), ApiError>>;
}

/// What a route gets from the port on which it is mounted.
pub(super) struct RouteEnvironment {
    pub(super) guard: RequestGuard,
    pub(super) check: Option<Arc<dyn RequestCheck>>,
}

/// Everything about a route except its handler.
pub(super) struct RouteSpec {
    pub(super) method: Method,
    pub(super) path: &'static str,
    pub(super) input: RequestInput,
    pub(super) access: RouteAccess,
    pub(super) fields: FieldTable,
    pub(super) request: TypeSchema,
    pub(super) response: TypeSchema,
    /// The status of a success that is not a dry run.
    pub(super) status: StatusCode,
    /// See [`ResponseHead::has_other_status`].
    pub(super) other_status: Option<StatusCode>,
    pub(super) can_export: bool,
    pub(super) max_json_bytes: usize,
}

/// A handler whose request and response types are erased.
pub(super) trait Operation: Send + Sync {
    /// Decodes the request, without running the handler yet.
    fn decode<'a>(&'a self, caller: &'a Caller, input: RawInput<'_>) -> Result<PendingCall<'a>, ApiError>;
}

/// The parts of an HTTP request from which an [`Operation`] decodes its request struct.
pub(super) struct RawInput<'a> {
    pub(super) fields: SentFields<'a>,
    pub(super) path: PathValues,
    /// The body of a route with [`RequestInput::Text`].
    pub(super) text: Vec<u8>,
    /// The format that the `Accept` header asks for.
    pub(super) accepted_format: Option<ExportFormat>,
}

/// A decoded request.
pub(super) struct PendingCall<'a> {
    pub(super) is_dry_run: bool,
    pub(super) is_export: bool,
    /// Runs the handler when it is awaited.
    pub(super) output: BoxFuture<'a, Result<CallOutput, ApiError>>,
}

/// The result of a handler.
pub(super) struct CallOutput {
    pub(super) head: ResponseHead,
    /// Encodes the body. This is deferred because a 304 has no body, and an export is encoded on a blocking thread.
    pub(super) encode: Box<dyn FnOnce() -> Result<Response, ApiError> + Send>,
}

/// The parts of a handler's result that also go into the status and headers of the response.
#[derive(Default)]
pub struct ResponseHead {
    /// Whether the status is the one that the route declares with `or_status`.
    pub has_other_status: bool,
    /// The `ETag` header. A `GET` with the same `If-None-Match` gets status 304.
    pub etag: Option<String>,
    /// The session token for the cookie. An empty token removes the cookie.
    pub session_token: Option<Secret>,
}

/// A route that is ready to serve requests.
pub(super) struct Route {
    pub(super) spec: RouteSpec,
    pub(super) operation: Box<dyn Operation>,
}

impl Route {
    pub(super) fn into_methods(self, environment: RouteEnvironment) -> MethodRouter {
        // Only the fields tell whether a request is a dry run, so `handle` checks the full role.
        let least_access = if self.spec.fields.has("dry_run") {
            Role::Viewer.into()
        } else {
            self.spec.access
        };
        let filter = MethodFilter::try_from(self.spec.method.clone()).unwrap_or(MethodFilter::GET);
        let guard = environment.guard.clone();
        let (route, environment) = (Arc::new(self), Arc::new(environment));
        let methods = on(filter, move |request: Request| async move {
            let (mut head, body) = request.into_parts();
            let result = route.handle(&mut head, body, &environment).await;
            let mut response = result.unwrap_or_else(|error| error.at(head.uri.path()).into_response());
            let headers = response.headers_mut();
            headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
            headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
            response
        });
        least_access.protect(methods, guard)
    }

    async fn handle(&self, head: &mut Parts, body: Body, environment: &RouteEnvironment) -> Result<Response, ApiError> {
        let mut caller = caller_of(head)?.clone();
        let (body, _permit) = crate::http::read_in_turn(body, &caller);
        let input = self.spec.read_input(&caller, head, body).await?;
        if self.spec.fields.has("dry_run") && !input.fields.asks_for_dry_run() {
            caller = self.spec.access.check(head, &environment.guard)?;
        }
        let mut scope = RequestScope::of_fields(&input.fields);
        scope.add_path(head.uri.path(), &input.path);
        let call = self.operation.decode(&caller, input)?;

        if let Some(check) = &environment.check {
            check.admit(&caller, &scope, self.spec.method != Method::GET).await?;
        }

        if call.is_export {
            let export = async {
                let output = call.output.await?;
                caller.run_job(output.encode).await?
            };
            return caller.run_large_request(export).await?;
        }
        let output = call.output.await?;
        self.spec.respond(output, call.is_dry_run, &caller, head)
    }
}

impl RouteSpec {
    async fn read_input(&self, caller: &Caller, head: &mut Parts, body: Body) -> Result<RawInput<'_>, ApiError> {
        let limit = match self.input {
            _ if caller.role().is_none() => MAX_LOGIN_BYTES,
            RequestInput::Text => MAX_CONFIG_BYTES,
            RequestInput::Query | RequestInput::Json => self.max_json_bytes,
        };
        let body = read_limited_body(body, limit).await?;
        let (text, json) = match self.input {
            RequestInput::Text => (&body[..], &[][..]),
            RequestInput::Query | RequestInput::Json => (&[][..], &body[..]),
        };
        let mut fields = self
            .fields
            .read(&head.headers, json, head.uri.query().unwrap_or_default())?;
        if self.fields.has("session_token") && !fields.has("session_token") {
            let session_token = session_token(&head.headers, caller.origin().is_encrypted);
            fields.set_text("session_token", &session_token.unwrap_or_default());
        }

        let invalid = |detail| ApiError::of_status(StatusCode::BAD_REQUEST, detail);
        let path = Path::<PathValues>::from_request_parts(head, &()).await;
        let Path(path) = path.map_err(|rejection| invalid(rejection.body_text()))?;
        Ok(RawInput {
            fields,
            path,
            text: text.to_owned(),
            accepted_format: export::accepted_format(&head.headers),
        })
    }

    fn respond(
        &self,
        output: CallOutput,
        is_dry_run: bool,
        caller: &Caller,
        request: &Parts,
    ) -> Result<Response, ApiError> {
        let CallOutput { head, encode } = output;
        let known = request.headers.get(header::IF_NONE_MATCH);
        let is_known = head
            .etag
            .as_ref()
            .is_some_and(|etag| known.is_some_and(|known| known == etag));
        let etag = head.etag.map(|etag| [(header::ETAG, etag)]);
        if is_known && self.method == Method::GET {
            return Ok((StatusCode::NOT_MODIFIED, etag, ()).into_response());
        }
        let status = match self.other_status {
            _ if is_dry_run => StatusCode::OK,
            Some(other) if head.has_other_status => other,
            _ => self.status,
        };
        let cookie = head
            .session_token
            .map(|session_token| set_session_cookie(session_token.expose().to_owned(), caller.origin().is_encrypted));
        Ok((status, etag, cookie, encode()?).into_response())
    }
}
