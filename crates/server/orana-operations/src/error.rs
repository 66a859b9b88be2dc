//! Errors of the HTTP API for instances, as `application/problem+json` (RFC 9457). Each names the wrong field
//! of the request, if there is one.

use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::AccessDenied;
use orana_api::instances::InstanceRequestError;
use orana_member::MemberError;
use orana_state::RefusalReason;
use serde_json::{Value, json};

/// A request that failed.
#[derive(Debug)]
pub struct ApiError {
    /// The status of the response.
    pub status: StatusCode,
    /// The problem and the next step, for people.
    pub detail: String,
    /// Further fields of the body, such as `field`, `errors` and `current`.
    pub extensions: Box<Value>,
}

impl ApiError {
    /// An error without further fields.
    pub fn new(status: StatusCode, detail: impl Into<String>) -> ApiError {
        ApiError {
            status,
            detail: detail.into(),
            extensions: Box::default(),
        }
    }

    /// A field or parameter with a wrong value.
    pub fn field(field: &str, reason: impl std::fmt::Display) -> ApiError {
        ApiError {
            status: StatusCode::UNPROCESSABLE_ENTITY,
            detail: format!("`{field}`: {reason}"),
            extensions: json!({ "field": field }).into(),
        }
    }

    /// This member cannot answer now; another one may.
    pub fn unavailable(reason: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, reason)
    }

    /// The subject of the request does not exist.
    pub fn not_found(detail: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::NOT_FOUND, detail)
    }

    pub(crate) fn conflict(detail: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::CONFLICT, detail)
    }

    /// Status 500: a fault of the server.
    pub fn internal(error: impl ToString) -> ApiError {
        ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }

    /// Adds a field to the body.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> ApiError {
        self.extensions[name] = value.into();
        self
    }
}

impl From<AccessDenied> for ApiError {
    fn from(denial: AccessDenied) -> ApiError {
        let status = match denial {
            AccessDenied::Anonymous(_) | AccessDenied::WrongCredentials => StatusCode::UNAUTHORIZED,
            AccessDenied::TooManyAttempts => StatusCode::TOO_MANY_REQUESTS,
            AccessDenied::PlainText | AccessDenied::Forbidden(_) => StatusCode::FORBIDDEN,
        };
        ApiError::new(status, denial.to_string())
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

impl From<MemberError> for ApiError {
    fn from(error: MemberError) -> ApiError {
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
pub fn shorten(error: &impl ToString) -> String {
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
        let (status, title) = (self.status, self.status.canonical_reason().unwrap_or_default());
        let kind = format!("/v1/problems/{}", title.to_lowercase().replace(' ', "-"));
        let problem = json!({"type": kind, "title": title, "status": status.as_u16(), "detail": shorten(&self.detail)});
        let mut response = (status, axum::Json(crate::paging::merge(problem, *self.extensions))).into_response();
        response.headers_mut().extend(match status {
            StatusCode::UNAUTHORIZED => Some((
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Basic realm=\"orana\""),
            )),
            StatusCode::TOO_MANY_REQUESTS => Some((header::RETRY_AFTER, HeaderValue::from_static("60"))),
            _ => None,
        });
        let content_type = HeaderValue::from_static("application/problem+json");
        response.headers_mut().insert(header::CONTENT_TYPE, content_type);
        response
    }
}
