//! Declares the route for a request type of `orana-api`: decodes the struct, calls the handler, and encodes its result.
//!
//! The generic code in this file is compiled once per route, about a hundred times. A step that does not need the
//! request or response type belongs in `dispatch.rs`.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::Caller;
use orana_api::{Endpoint, ExportFormat, ListRequest};
use orana_core::BoxFuture;
use serde::Serialize;
use utoipa::ToSchema;

use super::RouteAccess;
use super::dispatch::{CallOutput, Operation, PendingCall, RawInput, ResponseHead, Route, RouteSpec};
use super::document::TypeSchema;
use super::export::ExportRows;
use super::fields::FieldTable;
use crate::ApiError;

const MAX_JSON_BYTES: usize = 3 << 20;

/// An `async fn(&C, &Caller, E) -> Result<E::Response, _>`. `AsyncFn` cannot require a future that is `Send`.
pub trait EndpointHandler<'a, C: 'a, E: Endpoint>: Send + Sync + 'static {
    fn handle(&self, context: &'a C, caller: &'a Caller, request: E) -> BoxFuture<'a, Result<E::Response, ApiError>>;
}

impl<'a, C: Sync + 'a, E: Endpoint, F, Reply, Error> EndpointHandler<'a, C, E> for F
where
    F: Fn(&'a C, &'a Caller, E) -> Reply + Copy + Send + Sync + 'static,
    Reply: Future<Output = Result<E::Response, Error>> + Send + 'a,
    Error: Into<ApiError>,
{
    fn handle(&self, context: &'a C, caller: &'a Caller, request: E) -> BoxFuture<'a, Result<E::Response, ApiError>> {
        let handler = *self;
        Box::pin(async move { handler(context, caller, request).await.map_err(Into::into) })
    }
}

/// The declaration of a route.
pub struct TypedRoute<C, E: Endpoint> {
    spec: RouteSpec,
    steps: TypedSteps<C, E>,
}

/// The parts of a declaration that depend on the request type.
struct TypedSteps<C, E: Endpoint> {
    handler: Box<dyn for<'a> EndpointHandler<'a, C, E>>,
    head: fn(&E::Response) -> ResponseHead,
    export: Option<ListExport<E>>,
}

/// How a list becomes a file.
struct ListExport<E: Endpoint> {
    format: fn(&mut E) -> &mut Option<ExportFormat>,
    rows: RowSelector<E::Response>,
}

type RowSelector<List> = Box<dyn Fn(List) -> Box<dyn ExportRows> + Send + Sync>;

/// A handler together with its context.
struct TypedOperation<C, E: Endpoint> {
    context: C,
    steps: TypedSteps<C, E>,
}

/// Declares a route. Method and path follow from the type of the handler's request.
pub fn route<C: 'static, E: Endpoint<Response: ToSchema> + ToSchema>(
    access: impl Into<RouteAccess>,
    handler: impl for<'a> EndpointHandler<'a, C, E>,
) -> TypedRoute<C, E> {
    let request = TypeSchema::of::<E>();
    TypedRoute {
        spec: RouteSpec {
            method: E::METHOD,
            path: E::PATH,
            input: E::INPUT,
            access: access.into(),
            fields: FieldTable::new(request),
            request,
            response: TypeSchema::of::<E::Response>(),
            status: StatusCode::OK,
            other_status: None,
            can_export: false,
            max_json_bytes: MAX_JSON_BYTES,
        },
        steps: TypedSteps {
            handler: Box::new(handler),
            head: |_| ResponseHead::default(),
            export: None,
        },
    }
}

impl<C: Send + Sync + 'static, E: Endpoint> TypedRoute<C, E> {
    /// A success has the status 201.
    pub fn creates(mut self) -> Self {
        self.spec.status = StatusCode::CREATED;
        self
    }

    /// Allows a larger JSON body than other routes, in bytes.
    pub fn body_limit(mut self, max_json_bytes: usize) -> Self {
        self.spec.max_json_bytes = max_json_bytes;
        self
    }

    /// The status of a response for which [`ResponseHead::has_other_status`] is set.
    pub fn or_status(mut self, status: StatusCode) -> Self {
        self.spec.other_status = Some(status);
        self
    }

    pub fn head(mut self, head: fn(&E::Response) -> ResponseHead) -> Self {
        self.steps.head = head;
        self
    }

    /// The client can ask for these rows as a file.
    pub fn rows<Row: Serialize + Send + 'static>(mut self, rows: fn(E::Response) -> Vec<Row>) -> Self
    where
        E: ListRequest,
    {
        self.spec.can_export = true;
        self.steps.export = Some(ListExport {
            format: E::format_mut,
            rows: Box::new(move |list| Box::new(rows(list))),
        });
        self
    }

    /// Gives the handler its context, and erases the types.
    pub(super) fn bind(self, context: C) -> Route {
        let TypedRoute { spec, steps } = self;
        Route {
            spec,
            operation: Box::new(TypedOperation { context, steps }),
        }
    }
}

impl<C: Send + Sync + 'static, E: Endpoint> Operation for TypedOperation<C, E> {
    fn decode<'a>(&'a self, caller: &'a Caller, input: RawInput<'_>) -> Result<PendingCall<'a>, ApiError> {
        let mut request: E = input.fields.decode()?;
        request.set_path_values(&input.path)?;
        request.set_text(input.text)?;
        let mut format = None;
        if let Some(export) = &self.steps.export {
            // The handler reads the format too, because an export has no pages.
            let requested = (export.format)(&mut request);
            format = requested.or(input.accepted_format);
            *requested = format;
        }
        Ok(PendingCall {
            is_dry_run: request.is_dry_run(),
            is_export: format.is_some(),
            output: Box::pin(async move {
                let response = self.steps.handler.handle(&self.context, caller, request).await?;
                Ok(self.steps.output(response, format))
            }),
        })
    }
}

impl<C, E: Endpoint> TypedSteps<C, E> {
    fn output(&self, response: E::Response, format: Option<ExportFormat>) -> CallOutput {
        if let Some(export) = &self.export
            && let Some(format) = format
        {
            return export_output(format, (export.rows)(response));
        }
        CallOutput {
            head: (self.head)(&response),
            encode: Box::new(move || json_response(serde_json::to_vec(&response))),
        }
    }
}

fn export_output(format: ExportFormat, rows: Box<dyn ExportRows>) -> CallOutput {
    CallOutput {
        head: ResponseHead::default(),
        encode: Box::new(move || super::export::respond(format, &*rows)),
    }
}

fn json_response(body: serde_json::Result<Vec<u8>>) -> Result<Response, ApiError> {
    let content_type = [(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))];
    Ok((content_type, body.map_err(ApiError::internal)?).into_response())
}
