//! Requests and answers of the naming API. The versions of the API differ in the form of their answers.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::{AccessDenied, Caller, Role};
use orana_catalog::{Catalog, ServiceId};
use orana_transport::shorten;
use serde_json::{Value, json};

use super::parameters::RequestParameters;
use crate::naming::{NamedInstance, NamingError, NamingService, service_id};
use crate::{NacosAdapter, unsupported};

/// Maximum size of a body. Metadata are small.
const MAX_BODY_BYTES: usize = 1 << 20;

/// A request to the naming service.
pub(super) struct NamingRequest {
    pub(super) adapter: Arc<NacosAdapter>,
    pub(super) caller: Caller,
    pub(super) parameters: RequestParameters,
}

/// What a handler returns.
pub(super) enum Reply {
    /// `ok`
    Done,
    Json(Value),
    /// JSON as bytes.
    Encoded(bytes::Bytes),
    /// A code without success, although the request was understood.
    Code(u32, &'static str),
}

/// The result of a handler.
pub(super) type HandlerResult = Result<Reply, NamingError>;

impl FromRequest<Arc<NacosAdapter>> for NamingRequest {
    type Rejection = Response;

    async fn from_request(request: Request, adapter: &Arc<NacosAdapter>) -> Result<NamingRequest, Response> {
        let caller = admitted_caller(adapter, &request).map_err(IntoResponse::into_response)?;
        Ok(NamingRequest {
            adapter: adapter.clone(),
            caller,
            parameters: read_supported(request, MAX_BODY_BYTES).await?,
        })
    }
}

/// The parameters of a request, unless they ask for something that is not supported. Every handler gets them here.
pub(crate) async fn read_supported(request: Request, max_bytes: usize) -> Result<RequestParameters, Response> {
    let method = request.method().clone();
    let uri = request.uri().clone();
    let parameters = match RequestParameters::read(request, max_bytes).await {
        Ok(parameters) => parameters,
        Err(error) => return Err(plain(Err(error))),
    };
    unsupported::reject_function(&method, &uri, &parameters).map_or(Ok(parameters), Err)
}

/// The client of a request, if this member can answer it.
pub(crate) fn admitted_caller(adapter: &NacosAdapter, request: &Request) -> Result<Caller, (StatusCode, String)> {
    if let Some(removal) = adapter.catalog.member().removal() {
        return Err(server_down(&removal));
    }
    let caller = request.extensions().get().cloned();
    caller.ok_or_else(|| (StatusCode::FORBIDDEN, AccessDenied::Anonymous(Role::Reader).to_string()))
}

pub(crate) fn server_down(reason: &str) -> (StatusCode, String) {
    let text = format!("server is DOWNnow, detailed error message: Optional[{reason}]");
    (StatusCode::SERVICE_UNAVAILABLE, text)
}

impl NamingRequest {
    pub(super) fn naming(&self) -> &Arc<NamingService> {
        &self.adapter.naming
    }

    pub(super) fn catalog(&self) -> &Arc<Catalog> {
        &self.adapter.catalog
    }

    /// All instances of a service, also disabled ones.
    pub(super) fn instances(&self, service: &ServiceId) -> Result<Vec<NamedInstance>, NamingError> {
        self.naming().instances(&self.caller, service)
    }

    /// Whether a service was created or has had instances. As in Nacos, it outlives its last instance until the cleanup.
    pub(super) fn service_exists(&self, service: &ServiceId) -> Result<bool, NamingError> {
        let listing = self.catalog().listing(&self.caller, service.directory())?;
        let has_instances = !listing.instances_of(service.key()).is_empty();
        Ok(listing.is_known || has_instances || self.catalog().service_settings(service)?.service.is_some())
    }

    /// The services that the client may see in the namespace of the request.
    pub(super) async fn all_services(&self) -> Result<Vec<ServiceId>, NamingError> {
        self.naming().visible_services(&self.caller, self.namespace()).await
    }

    /// The service that the request names.
    pub(super) fn service(&self) -> Result<ServiceId, NamingError> {
        self.service_named(self.parameters.required("serviceName")?)
    }

    /// A service in the namespace and group of the request.
    pub(super) fn service_named(&self, name: &str) -> Result<ServiceId, NamingError> {
        let service = service_id(self.namespace(), self.parameters.text("groupName"), name)?;
        let directory = service.directory();
        self.caller.check_reading(&directory.namespace, &directory.path)?;
        Ok(service)
    }

    pub(super) fn namespace(&self) -> &str {
        self.parameters.text("namespaceId")
    }
}

/// The form of version 1: texts and JSON without an envelope.
pub(super) fn plain(answered: HandlerResult) -> Response {
    match answered {
        Ok(Reply::Done) => "ok".into_response(),
        Ok(Reply::Json(json)) => axum::Json(json).into_response(),
        Ok(Reply::Encoded(json)) => encoded(json),
        Ok(Reply::Code(code, message)) => axum::Json(json!({"code": code, "message": message})).into_response(),
        Err(error) => (error.status(), shorten(&error)).into_response(),
    }
}

/// The form of versions 2 and 3.
pub(super) fn enveloped(answered: HandlerResult) -> Response {
    let envelope = |code: u32, message: &str, data: Value| json!({"code": code, "message": message, "data": data});
    match answered {
        Ok(Reply::Done) => axum::Json(envelope(0, "success", "ok".into())).into_response(),
        Ok(Reply::Json(data)) => axum::Json(envelope(0, "success", data)).into_response(),
        Ok(Reply::Encoded(data)) => encoded(
            [&br#"{"code":0,"message":"success","data":"#[..], &data, b"}"]
                .concat()
                .into(),
        ),
        Ok(Reply::Code(code, message)) => axum::Json(envelope(code, message, Value::Null)).into_response(),
        Err(error) => {
            let body = envelope(error.code(), error.title(), shorten(&error).into());
            (error.status(), axum::Json(body)).into_response()
        }
    }
}

/// The form of a few routes that version 2 has taken over unchanged: only their errors have the envelope.
pub(super) fn enveloped_on_error(answered: HandlerResult) -> Response {
    match answered {
        Ok(_) => plain(answered),
        Err(_) => enveloped(answered),
    }
}

fn encoded(json: bytes::Bytes) -> Response {
    (
        [(
            header::CONTENT_TYPE,
            const { header::HeaderValue::from_static("application/json;charset=UTF-8") },
        )],
        Body::from(json),
    )
        .into_response()
}
