//! The errors of the HTTP API, as `application/problem+json` (RFC 9457).

use std::fmt;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::AccessDenied;
use orana_api::instances::InstanceRequestError;
use orana_api::{Problem, ProblemCode};
use orana_catalog::CatalogError;
use orana_member::MemberError;
use orana_operations::{OperationError, shorten};
use orana_state::RejectionReason;

/// The content type of a [`Problem`].
pub(crate) const PROBLEM_TYPE: &str = "application/problem+json";

/// A request that has failed.
#[derive(Debug)]
pub(crate) struct ApiError(pub(crate) Box<Problem>);

impl ApiError {
    pub(crate) fn new(status: StatusCode, detail: impl Into<String>) -> ApiError {
        let detail: String = detail.into();
        ApiError(Problem::of_status(status, detail).into())
    }

    /// A field or parameter with a wrong value.
    pub(crate) fn field(field: &str, reason: impl fmt::Display) -> ApiError {
        ApiError(Problem::field(field, reason).into())
    }

    /// This member cannot answer now; another one may.
    pub(crate) fn unavailable(reason: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, reason)
    }

    /// The subject of the request does not exist.
    pub(crate) fn not_found(detail: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::NOT_FOUND, detail)
    }

    /// A fault of the server.
    pub(crate) fn internal(error: impl ToString) -> ApiError {
        ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }

    /// Names the path of the request.
    pub(crate) fn at(mut self, path: &str) -> ApiError {
        self.0.instance = Some(shorten(&path));
        self
    }

    pub(crate) fn code(&self) -> ProblemCode {
        self.0.code
    }

    pub(crate) fn into_problem(self) -> Box<Problem> {
        self.0
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.0.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl From<OperationError> for ApiError {
    fn from(error: OperationError) -> ApiError {
        ApiError(error.into_problem())
    }
}

impl From<AccessDenied> for ApiError {
    fn from(denial: AccessDenied) -> ApiError {
        OperationError::from(denial).into()
    }
}

impl From<CatalogError> for ApiError {
    fn from(error: CatalogError) -> ApiError {
        OperationError::from(error).into()
    }
}

impl From<MemberError> for ApiError {
    fn from(error: MemberError) -> ApiError {
        OperationError::from(error).into()
    }
}

impl From<RejectionReason> for ApiError {
    fn from(reason: RejectionReason) -> ApiError {
        OperationError::from(reason).into()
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

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let status = self.status();
        let mut problem = self.0;
        problem.detail = shorten(&problem.detail);
        problem.field = problem.field.as_ref().map(shorten);
        let mut response = (status, Json(problem)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM_TYPE));
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Basic realm=\"orana\""),
            );
        } else if status == StatusCode::TOO_MANY_REQUESTS {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("60"));
        }
        response
    }
}
