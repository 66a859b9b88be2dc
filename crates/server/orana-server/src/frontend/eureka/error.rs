//! Why a request of a Eureka client failed.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use orana_member::MemberError;
use orana_state::RefusalReason;
use orana_wire::eureka::EurekaDecodeError;

/// The reason. Its text is the body of the response, for people.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(super) enum EurekaError {
    /// Clients register again after this answer to a renewal.
    #[error("no such instance or path")]
    NotFound,
    #[error("this path does not support the method")]
    Method,
    #[error("{0}")]
    Invalid(String),
    /// Clients send the request to another server.
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    Failed(String),
    #[error(transparent)]
    Denied(#[from] orana_access::AccessDenied),
}

impl EurekaError {
    pub(super) fn status(&self) -> StatusCode {
        match self {
            EurekaError::NotFound => StatusCode::NOT_FOUND,
            EurekaError::Denied(_) => StatusCode::FORBIDDEN,
            EurekaError::Method => StatusCode::METHOD_NOT_ALLOWED,
            EurekaError::Invalid(_) => StatusCode::BAD_REQUEST,
            EurekaError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
            EurekaError::Failed(_) => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

impl From<MemberError> for EurekaError {
    fn from(error: MemberError) -> EurekaError {
        EurekaError::Unavailable(error.to_string())
    }
}

impl From<RefusalReason> for EurekaError {
    fn from(reason: RefusalReason) -> EurekaError {
        match reason {
            RefusalReason::NoNode => EurekaError::NotFound,
            reason => EurekaError::Failed(format!("the registry refused the write: {reason}")),
        }
    }
}

impl From<EurekaDecodeError> for EurekaError {
    fn from(error: EurekaDecodeError) -> EurekaError {
        EurekaError::Invalid(error.to_string())
    }
}

impl IntoResponse for EurekaError {
    fn into_response(self) -> Response {
        match self {
            // Clients of Spring Cloud 2021 decode the body as an instance, and never register again if that
            // fails.
            EurekaError::NotFound => self.status().into_response(),
            error => (error.status(), crate::http::shorten(&error) + "\n").into_response(),
        }
    }
}
