//! The route of a request of `orana-api`: decodes its struct, calls its handler, and encodes the answer.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, on};
use futures_util::FutureExt;
use orana_access::{Caller, Role};
use orana_api::configs::MAX_CONFIG_BYTES;
use orana_api::{Endpoint, ExportFormat, ListRequest, PathValues, RequestInput};
use orana_core::BoxFuture;
use orana_member::panic_policy::spawn_blocking;
use serde::Serialize;
use tokio::sync::Semaphore;
use utoipa::ToSchema;

use super::fields::FieldTable;
use super::{RequestScope, RouteAccess, caller_of, export, rule_path};
use crate::http::{ApiError, read_limited_body, session_ticket, set_session_cookie};

const MAX_JSON_BYTES: usize = 3 << 20;
/// For a client without any role.
const MAX_LOGIN_BYTES: usize = 8 << 10;
/// An export can take hundreds of megabytes.
static EXPORTS: Semaphore = Semaphore::const_new(1);

/// What the handlers of some routes work on.
pub(in crate::frontend::api) trait RouteContext: Clone + Send + Sync + 'static {
    /// Runs before each handler.
    fn prepare(&self, _is_change: bool) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Runs after `prepare`, and can refuse what the request names.
    fn check_scope(
        &self,
        _caller: &Caller,
        _scope: &RequestScope,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }
}

/// An `async fn(&C, &Caller, E) -> Result<E::Response, _>`. `AsyncFn` cannot require a future that is `Send`.
pub(in crate::frontend::api) trait EndpointHandler<'a, C: 'a, E: Endpoint>:
    Send + Sync + 'static
{
    fn handle(&self, context: &'a C, caller: &'a Caller, request: E) -> BoxFuture<'a, Result<E::Response, ApiError>>;
}

impl<'a, C: 'a, E: Endpoint, F, Answer, Error> EndpointHandler<'a, C, E> for F
where
    F: Fn(&'a C, &'a Caller, E) -> Answer + Send + Sync + 'static,
    Answer: Future<Output = Result<E::Response, Error>> + Send + 'a,
    Error: Into<ApiError>,
{
    fn handle(&self, context: &'a C, caller: &'a Caller, request: E) -> BoxFuture<'a, Result<E::Response, ApiError>> {
        Box::pin(self(context, caller, request).map(|answer| answer.map_err(Into::into)))
    }
}

/// The parts of an answer that also travel in the head of the response.
#[derive(Default)]
pub(in crate::frontend::api) struct AnswerHead {
    /// Whether the status is the one of [`TypedRoute::or_status`].
    pub(in crate::frontend::api) has_other_status: bool,
    pub(in crate::frontend::api) etag: Option<String>,
    /// For the cookie. An empty ticket removes it.
    pub(in crate::frontend::api) ticket: Option<String>,
}

type RowWriter<R> = Arc<dyn Fn(ExportFormat, R) -> Result<Response, ApiError> + Send + Sync>;

/// How a list becomes a file.
pub(super) struct ListExport<E: Endpoint> {
    format: fn(&mut E) -> &mut Option<ExportFormat>,
    write: RowWriter<E::Response>,
}

/// The declaration of a route.
pub(in crate::frontend::api) struct TypedRoute<C, E: Endpoint> {
    pub(super) access: RouteAccess,
    pub(super) fields: FieldTable,
    /// Of a success that is no dry run.
    pub(super) status: StatusCode,
    pub(super) other_status: Option<StatusCode>,
    pub(super) export: Option<ListExport<E>>,
    max_json_bytes: usize,
    head: fn(&E::Response) -> AnswerHead,
    handler: Box<dyn for<'a> EndpointHandler<'a, C, E>>,
}

/// Declares a route. Method and path follow from the type of the handler's request.
pub(in crate::frontend::api) fn route<C: 'static, E: Endpoint + ToSchema>(
    access: impl Into<RouteAccess>,
    handler: impl for<'a> EndpointHandler<'a, C, E>,
) -> TypedRoute<C, E> {
    TypedRoute {
        access: access.into(),
        fields: FieldTable::of::<E>(),
        status: StatusCode::OK,
        other_status: None,
        export: None,
        max_json_bytes: MAX_JSON_BYTES,
        head: |_| AnswerHead::default(),
        handler: Box::new(handler),
    }
}

impl<C: RouteContext, E: Endpoint> TypedRoute<C, E> {
    /// A success has the status 201.
    pub(in crate::frontend::api) fn creates(self) -> Self {
        TypedRoute {
            status: StatusCode::CREATED,
            ..self
        }
    }

    /// Allows a larger JSON body than other routes, in bytes.
    pub(in crate::frontend::api) fn body_limit(self, max_json_bytes: usize) -> Self {
        TypedRoute { max_json_bytes, ..self }
    }

    /// The status of an answer for which [`AnswerHead::has_other_status`] is set.
    pub(in crate::frontend::api) fn or_status(self, status: StatusCode) -> Self {
        TypedRoute {
            other_status: Some(status),
            ..self
        }
    }

    pub(in crate::frontend::api) fn head(self, head: fn(&E::Response) -> AnswerHead) -> Self {
        TypedRoute { head, ..self }
    }

    /// The client can ask for these rows as a file.
    pub(in crate::frontend::api) fn rows<Row: Serialize + 'static>(self, rows: fn(E::Response) -> Vec<Row>) -> Self
    where
        E: ListRequest,
    {
        let export = ListExport {
            format: E::format_mut,
            write: Arc::new(move |format, list| export::respond(format, &rows(list))),
        };
        TypedRoute {
            export: Some(export),
            ..self
        }
    }

    pub(super) fn into_methods(self, context: C) -> MethodRouter {
        // Only the fields tell whether a request is a dry run, so `decode` checks the full role.
        let least_access = if self.fields.has("dry_run") {
            Role::Viewer.into()
        } else {
            self.access.clone()
        };
        let filter = MethodFilter::try_from(E::METHOD).unwrap_or(MethodFilter::GET);
        let route = Arc::new(self);
        least_access.protect(on(filter, move |request: Request| async move {
            let (mut head, body) = request.into_parts();
            let answer = route.answer(&context, &mut head, body).await;
            let mut response = answer.unwrap_or_else(|error| error.at(head.uri.path()).into_response());
            let headers = response.headers_mut();
            headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
            headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
            response
        }))
    }

    async fn answer(&self, context: &C, head: &mut Parts, body: Body) -> Result<Response, ApiError> {
        let caller = caller_of(head)?.clone();
        let (mut request, scope) = self.decode(&caller, head, body).await?;
        context.prepare(E::METHOD != Method::GET).await?;
        context.check_scope(&caller, &scope).await?;

        if let Some(export) = &self.export {
            let wanted = (export.format)(&mut request);
            *wanted = wanted.or_else(|| export::accepted_format(&head.headers));
            if let Some(format) = *wanted {
                let permit = EXPORTS.acquire().await.map_err(ApiError::internal)?;
                let list = self.handler.handle(context, &caller, request).await?;
                let write = export.write.clone();
                let file = spawn_blocking(move || {
                    let _permit = permit;
                    write(format, list)
                });
                return file.await.map_err(ApiError::internal)?;
            }
        }
        let is_dry_run = request.is_dry_run();
        let answer = self.handler.handle(context, &caller, request).await?;
        Ok(self.encode(answer, is_dry_run, &caller, head))
    }

    async fn decode(&self, caller: &Caller, head: &mut Parts, body: Body) -> Result<(E, RequestScope), ApiError> {
        let limit = match E::INPUT {
            _ if caller.role().is_none() => MAX_LOGIN_BYTES,
            RequestInput::Text => MAX_CONFIG_BYTES,
            RequestInput::Query | RequestInput::Json => self.max_json_bytes,
        };
        let body = read_limited_body(body, limit).await?;
        let (text, json) = match E::INPUT {
            RequestInput::Text => (&body[..], &[][..]),
            RequestInput::Query | RequestInput::Json => (&[][..], &body[..]),
        };
        let mut fields = self
            .fields
            .read(&head.headers, json, head.uri.query().unwrap_or_default())?;
        if self.fields.has("dry_run") && !fields.asks_for_dry_run() {
            self.access.check(head)?;
        }
        let mut rule_namespace = None;
        if rule_path::is_short_form(E::PATHS, head.uri.path()) {
            rule_namespace = fields.take_text(rule_path::NAMESPACE);
        }
        if self.fields.has("ticket") && !fields.has("ticket") {
            let ticket = session_ticket(&head.headers, caller.origin().is_encrypted);
            fields.set_text("ticket", &ticket.unwrap_or_default());
        }
        let mut scope = RequestScope::of_fields(&fields);
        let mut request: E = fields.decode()?;

        let invalid = |detail| ApiError::new(StatusCode::BAD_REQUEST, detail);
        let path = Path::<PathValues>::from_request_parts(head, &()).await;
        let Path(mut path) = path.map_err(|rejection| invalid(rejection.body_text()))?;
        rule_path::place_rule(&mut path, rule_namespace)?;
        request.set_path_values(&path).map_err(ApiError)?;
        scope.add_path(head.uri.path(), &path);
        let text = str::from_utf8(text).map_err(|error| invalid(format!("invalid body: {error}")))?;
        request.set_text(text.to_owned());
        Ok((request, scope))
    }

    fn encode(&self, answer: E::Response, is_dry_run: bool, caller: &Caller, request: &Parts) -> Response {
        let head = (self.head)(&answer);
        let known = request.headers.get(header::IF_NONE_MATCH);
        let is_known = head
            .etag
            .as_ref()
            .is_some_and(|etag| known.is_some_and(|known| known == etag));
        let etag = head.etag.map(|etag| [(header::ETAG, etag)]);
        if is_known && E::METHOD == Method::GET {
            return (StatusCode::NOT_MODIFIED, etag, ()).into_response();
        }
        let status = match self.other_status {
            _ if is_dry_run => StatusCode::OK,
            Some(other) if head.has_other_status => other,
            _ => self.status,
        };
        let cookie = head
            .ticket
            .map(|ticket| set_session_cookie(ticket, caller.origin().is_encrypted));
        (status, etag, cookie, Json(answer)).into_response()
    }
}
