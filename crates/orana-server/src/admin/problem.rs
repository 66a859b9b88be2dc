//! Errors of the HTTP API for instances, as `application/problem+json` (RFC 9457). Each names the wrong field
//! of the request, if there is one.

use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_node::NodeError;
use orana_state::RefusalReason;
use orana_wire::instance_api::{InstanceRequestError, Problem};

/// A request that failed.
#[derive(Debug)]
pub(crate) struct ApiError {
    status: StatusCode,
    detail: String,
    field: Option<String>,
}

impl ApiError {
    pub(super) fn new(status: StatusCode, detail: impl Into<String>) -> ApiError {
        ApiError {
            status,
            detail: detail.into(),
            field: None,
        }
    }

    /// A field or parameter with a wrong value.
    pub(super) fn field(field: &str, reason: impl std::fmt::Display) -> ApiError {
        ApiError {
            status: StatusCode::UNPROCESSABLE_ENTITY,
            detail: format!("`{field}`: {reason}"),
            field: Some(field.to_owned()),
        }
    }

    /// This member cannot answer now; another one may.
    pub(super) fn unavailable(reason: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, reason)
    }
}

impl From<InstanceRequestError> for ApiError {
    fn from(error: InstanceRequestError) -> ApiError {
        match error {
            InstanceRequestError::Syntax(_) => ApiError::new(StatusCode::BAD_REQUEST, error.to_string()),
            InstanceRequestError::Field { field, reason } => ApiError::field(&field, reason),
        }
    }
}

impl From<QueryRejection> for ApiError {
    fn from(rejection: QueryRejection) -> ApiError {
        ApiError::new(rejection.status(), rejection.body_text())
    }
}

impl From<NodeError> for ApiError {
    fn from(error: NodeError) -> ApiError {
        ApiError::unavailable(error.to_string())
    }
}

impl From<RefusalReason> for ApiError {
    fn from(reason: RefusalReason) -> ApiError {
        let status = match reason {
            RefusalReason::NoAuth => StatusCode::FORBIDDEN,
            RefusalReason::NoNode => StatusCode::NOT_FOUND,
            _ => StatusCode::CONFLICT,
        };
        ApiError::new(status, reason.to_string())
    }
}

/// The text of an error for a client. It can quote a value of the request, which can have a megabyte.
pub(crate) fn shorten(error: &impl ToString) -> String {
    const MAX_BYTES: usize = 2000;
    let mut text = error.to_string();
    if text.len() > MAX_BYTES {
        text.replace_range(
            text.floor_char_boundary(MAX_BYTES / 2)..text.ceil_char_boundary(text.len() - MAX_BYTES / 2),
            "…",
        );
    }
    text
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let problem = Problem {
            title: self.status.canonical_reason().unwrap_or_default().to_owned(),
            status: self.status.as_u16(),
            detail: shorten(&self.detail),
            field: self.field,
        };
        let mut response = (self.status, axum::Json(problem)).into_response();
        let content_type = HeaderValue::from_static("application/problem+json");
        response.headers_mut().insert(header::CONTENT_TYPE, content_type);
        response
    }
}
