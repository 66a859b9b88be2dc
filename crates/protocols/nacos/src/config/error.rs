//! Why a request to the configuration service fails, with the codes of all protocols in one place.

use axum::http::StatusCode;
use orana_catalog::{CatalogError, MAX_CONFIG_BYTES};
use orana_member::MemberError;

/// An error for a client.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    /// A parameter is missing or blank.
    #[error("Required parameter '{0}' is missing")]
    Missing(&'static str),
    /// A parameter is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The text is not the one that the client wants to replace.
    #[error("Cas publish fail, server md5 may have changed.")]
    Replaced,
    /// Other clients changed the configuration at every attempt.
    #[error("other clients keep changing this configuration; retry later")]
    Contested,
    /// The state rejected the write, or a record cannot be read.
    #[error("{0}")]
    Failed(String),
    /// The request concerns something that this server cannot do.
    #[error("{0}")]
    Unsupported(String),
    /// This member cannot write now.
    #[error("the registry cannot write now: {0}; retry later")]
    Unavailable(#[from] MemberError),
    #[error(transparent)]
    Denied(#[from] orana_access::AccessDenied),
}

impl ConfigError {
    /// The status of an HTTP response.
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            ConfigError::Missing(_) | ConfigError::Invalid(_) => StatusCode::BAD_REQUEST,
            ConfigError::Denied(_) => StatusCode::FORBIDDEN,
            ConfigError::Unsupported(_) => StatusCode::NOT_IMPLEMENTED,
            // Clients of 1.x expect 500 when the text was replaced.
            ConfigError::Replaced | ConfigError::Contested | ConfigError::Failed(_) => {
                StatusCode::INTERNAL_SERVER_ERROR
            }
            ConfigError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// The code in the answers of the second and third HTTP API.
    pub(crate) fn code(&self) -> i64 {
        match self {
            ConfigError::Missing(_) => 10000,
            ConfigError::Invalid(_) => 20002,
            ConfigError::Denied(_) => 10001,
            ConfigError::Replaced | ConfigError::Contested => 20005,
            ConfigError::Failed(_) | ConfigError::Unsupported(_) | ConfigError::Unavailable(_) => 30000,
        }
    }

    /// The code in gRPC responses.
    pub(crate) fn grpc_code(&self) -> i64 {
        match self {
            ConfigError::Missing(_) | ConfigError::Invalid(_) => 400,
            ConfigError::Denied(_) => 403,
            _ => 500,
        }
    }
}

impl From<CatalogError> for ConfigError {
    fn from(error: CatalogError) -> ConfigError {
        match error {
            CatalogError::Denied(denial) => ConfigError::Denied(denial),
            CatalogError::Protected(_) => ConfigError::Denied(orana_access::AccessDenied::Forbidden(error.to_string())),
            CatalogError::Invalid(reason) => ConfigError::Invalid(reason),
            CatalogError::TooLarge(_) => {
                ConfigError::Invalid(format!("content is too long; the limit is {MAX_CONFIG_BYTES} bytes"))
            }
            CatalogError::Replaced(_) => ConfigError::Replaced,
            CatalogError::Contested(_) => ConfigError::Contested,
            CatalogError::Unavailable(error) => ConfigError::Unavailable(error),
            other => ConfigError::Failed(other.to_string()),
        }
    }
}

/// Compares messages, because errors of the member cannot be compared.
impl PartialEq for ConfigError {
    fn eq(&self, other: &ConfigError) -> bool {
        self.to_string() == other.to_string()
    }
}
