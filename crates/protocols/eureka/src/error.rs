//! Why a request of a Eureka client failed.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use orana_access::AccessDenied;
use orana_catalog::{CatalogError, NotOwner};
use orana_member::MemberError;
use orana_transport::shorten;
use orana_wire::eureka::EurekaDecodeError;

/// The reason. Its text is the body of the response, for people.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum EurekaError {
    /// Clients register again after this answer to a renewal.
    #[error("no such instance or path")]
    NotFound,
    /// Also a 404, which clients and replicating servers expect when they repeat a cancellation.
    #[error(transparent)]
    NotOwner(NotOwner),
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
    Denied(#[from] AccessDenied),
}

impl EurekaError {
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            EurekaError::NotFound | EurekaError::NotOwner(_) => StatusCode::NOT_FOUND,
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

impl From<CatalogError> for EurekaError {
    fn from(error: CatalogError) -> EurekaError {
        let reason = error.to_string();
        match error {
            CatalogError::Denied(denial) => EurekaError::Denied(denial),
            CatalogError::Protected(_) => EurekaError::Denied(AccessDenied::Forbidden(reason)),
            CatalogError::NotFound(_) => EurekaError::NotFound,
            CatalogError::Invalid(_) | CatalogError::TooLarge(_) | CatalogError::Conflict(_) => {
                EurekaError::Invalid(reason)
            }
            CatalogError::Replaced(_)
            | CatalogError::Contested(_)
            | CatalogError::Unavailable(_)
            | CatalogError::OverShare(_)
            | CatalogError::Overloaded(_) => EurekaError::Unavailable(reason),
            CatalogError::Corrupt(_) | CatalogError::Rejected(_) => EurekaError::Failed(reason),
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
            error => (error.status(), shorten(&error) + "\n").into_response(),
        }
    }
}
