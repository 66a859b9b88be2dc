//! Why a request to the configuration service fails, with the codes of all protocols in one place.

use axum::http::StatusCode;
use orana_member::MemberError;
use orana_state::RefusalReason;

/// An error for a client.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    /// A parameter is missing or invalid.
    #[error("{0}")]
    Invalid(String),
    /// The text is not the one that the client wants to replace.
    #[error("Cas publish fail, server md5 may have changed.")]
    Replaced,
    /// Other clients changed the configuration at every attempt.
    #[error("other clients keep changing this configuration; retry later")]
    Contested,
    /// An access control list, which only ZooKeeper clients set, protects the node.
    #[error("ZooKeeper's access control list protects this configuration")]
    Protected,
    /// The state refused the write for another reason.
    #[error("the configuration cannot be written: {0}")]
    Refused(RefusalReason),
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
            ConfigError::Invalid(_) => StatusCode::BAD_REQUEST,
            ConfigError::Protected | ConfigError::Denied(_) => StatusCode::FORBIDDEN,
            // Clients of 1.x expect 500 when the text was replaced.
            ConfigError::Replaced | ConfigError::Contested | ConfigError::Refused(_) => {
                StatusCode::INTERNAL_SERVER_ERROR
            }
            ConfigError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// The code in the answers of the second and third HTTP API.
    pub(crate) fn code(&self) -> i64 {
        match self {
            ConfigError::Invalid(_) => 20002,
            ConfigError::Protected | ConfigError::Denied(_) => 10001,
            ConfigError::Replaced | ConfigError::Contested => 20005,
            ConfigError::Refused(_) | ConfigError::Unavailable(_) => 30000,
        }
    }

    /// The code in gRPC responses.
    pub(crate) fn grpc_code(&self) -> i64 {
        match self {
            ConfigError::Invalid(_) => 400,
            ConfigError::Protected | ConfigError::Denied(_) => 403,
            _ => 500,
        }
    }
}

impl From<RefusalReason> for ConfigError {
    fn from(refusal: RefusalReason) -> ConfigError {
        match refusal {
            RefusalReason::NoAuth => ConfigError::Protected,
            refusal => ConfigError::Refused(refusal),
        }
    }
}

/// Compares messages, because errors of the member cannot be compared.
impl PartialEq for ConfigError {
    fn eq(&self, other: &ConfigError) -> bool {
        self.to_string() == other.to_string()
    }
}
