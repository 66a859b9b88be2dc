//! The errors of Nacos requests, and their mapping to [`RegistryErrorKind`]. The only place for this
//! mapping.

use std::error::Error;
use std::sync::Arc;

use orana_api::client::{excerpt, root_cause};
use orana_wire::nacos::{ResponseError, ResultStatus};
use tonic::{Code, Status};

use super::connection::NacosSessionEnd;
use super::settings::NacosSettings;
use crate::error::{RegistryError, RegistryErrorKind};

/// Why a request failed.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum NacosRequestError {
    /// The connection was lost, or the server no longer knows it.
    #[error("{0}")]
    Lost(String),
    /// No response in time.
    #[error("timeout")]
    TimedOut,
    /// The server returned an error or an invalid response.
    #[error("{0}")]
    Fault(ResponseError),
}

impl From<ResponseError> for NacosRequestError {
    fn from(error: ResponseError) -> NacosRequestError {
        match error {
            ResponseError::Rejected {
                code: ResultStatus::UNREGISTERED,
                message,
            } => NacosRequestError::Lost(format!("the server no longer knows this connection: {message}")),
            error => NacosRequestError::Fault(error),
        }
    }
}

/// Nacos itself reports errors in its responses. A status comes from the transport, or from a proxy.
impl From<Status> for NacosRequestError {
    fn from(status: Status) -> NacosRequestError {
        // The code of a transport error depends on the features with which the program has built tonic.
        if let Some(transport_error) = status.source() {
            return NacosRequestError::Lost(root_cause(transport_error));
        }
        let message = match status.message() {
            "" => format!("gRPC status {:?}", status.code()),
            text => excerpt(text.as_bytes()),
        };
        match status.code() {
            Code::Unavailable | Code::Cancelled | Code::Unknown | Code::Aborted => NacosRequestError::Lost(message),
            Code::DeadlineExceeded => NacosRequestError::TimedOut,
            Code::PermissionDenied | Code::Unauthenticated => {
                NacosRequestError::Fault(ResponseError::Rejected { code: 403, message })
            }
            _ => NacosRequestError::Fault(ResponseError::Malformed(message)),
        }
    }
}

impl NacosRequestError {
    /// Whether the connection is unusable.
    pub(crate) fn is_connection_loss(&self) -> bool {
        matches!(self, NacosRequestError::Lost(_))
    }

    /// Whether the server may have executed the request.
    pub(crate) fn may_have_succeeded(&self) -> bool {
        matches!(
            self,
            NacosRequestError::TimedOut | NacosRequestError::Fault(ResponseError::Malformed(_))
        )
    }

    /// Returns an error if the connection is lost. Sessions survive all other errors.
    pub(crate) fn check_connection(&self) -> Result<(), NacosSessionEnd> {
        match self {
            NacosRequestError::Lost(why) => Err(NacosSessionEnd::Lost(why.clone())),
            _ => Ok(()),
        }
    }

    /// The error code of the server.
    pub(crate) fn code(&self) -> Option<i64> {
        match self {
            NacosRequestError::Fault(ResponseError::Rejected { code, .. }) => Some(*code),
            _ => None,
        }
    }

    /// Whether the server rejects the token, or its user lacks a permission.
    pub(super) fn is_denial(&self) -> bool {
        self.error_kind() == RegistryErrorKind::Rejected
    }

    /// Whether the server does not support the request.
    pub(crate) fn is_unknown_request(&self) -> bool {
        self.code() == Some(ResultStatus::NO_HANDLER)
    }

    fn error_kind(&self) -> RegistryErrorKind {
        match self {
            NacosRequestError::Lost(_) => RegistryErrorKind::Unreachable,
            NacosRequestError::TimedOut => RegistryErrorKind::TimedOut,
            NacosRequestError::Fault(ResponseError::Malformed(_)) => RegistryErrorKind::Failed,
            NacosRequestError::Fault(ResponseError::Rejected { code, .. }) => match *code {
                401 | ResultStatus::DENIED => RegistryErrorKind::Rejected,
                // Invalid parameters: too long, with invalid characters, or an instance type that
                // differs from that of the service.
                400 | 20001..=20003 | 20008 | 21000..=21002 | 22000 | 22001 => RegistryErrorKind::Invalid,
                ResultStatus::NO_HANDLER | 410 => RegistryErrorKind::Unsupported,
                _ => RegistryErrorKind::Failed,
            },
        }
    }
}

impl NacosSettings {
    /// The error of a failed request. `what` describes the request (`cannot …`), `place` is the service
    /// or key.
    pub(crate) fn request_error(
        &self,
        what: &str,
        path: impl Into<Arc<str>>,
        failure: &NacosRequestError,
    ) -> RegistryError {
        let kind = failure.error_kind();
        let why = match failure {
            NacosRequestError::TimedOut => format!("no response within {:?}", self.request_timeout),
            other => other.to_string(),
        };
        let hint = match (kind, self.user()) {
            (RegistryErrorKind::Rejected, Some(user)) => format!(", user `{user}` has no permission"),
            (RegistryErrorKind::Rejected, None) => ", a user is required but not configured".to_owned(),
            (RegistryErrorKind::Unsupported, _) => ", not supported by this server".to_owned(),
            _ => String::new(),
        };
        RegistryError::new(kind, Arc::clone(&self.address), format!("{what}: {why}{hint}")).with_path(path)
    }

    /// The error of an invalid request.
    pub(crate) fn invalid_error(&self, what: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(RegistryErrorKind::Invalid, Arc::clone(&self.address), what)
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;

    #[test]
    fn a_grpc_status_maps_to_an_error_kind() {
        let mut broken = Status::internal("h2 protocol error");
        broken.set_source(Arc::new(std::io::Error::other("reset by peer")));
        for (status, kind, part) in [
            (broken, RegistryErrorKind::Unreachable, "reset by peer"),
            (Status::unavailable(""), RegistryErrorKind::Unreachable, "Unavailable"),
            (Status::deadline_exceeded(""), RegistryErrorKind::TimedOut, "timeout"),
            (Status::unauthenticated("who"), RegistryErrorKind::Rejected, "who"),
            (
                Status::out_of_range("too large"),
                RegistryErrorKind::Failed,
                "too large",
            ),
        ] {
            let failure = NacosRequestError::from(status);
            assert_eq!(failure.error_kind(), kind, "{failure}");
            assert!(failure.to_string().contains(part), "{failure}");
        }
    }

    #[test]
    fn nacos_codes_map_to_error_kinds() {
        let settings = NacosSettings::from_url(&ServiceUrl::parse("nacos://ann:x@h").unwrap()).unwrap();
        for (code, kind, part) in [
            (403, RegistryErrorKind::Rejected, "`ann` has no permission"),
            (400, RegistryErrorKind::Invalid, "words (code 400)"),
            (500, RegistryErrorKind::Failed, "words"),
            (503, RegistryErrorKind::Failed, "words"),
            (302, RegistryErrorKind::Unsupported, "not supported by"),
            (301, RegistryErrorKind::Unreachable, "no longer knows this connection"),
        ] {
            let message = "words".to_owned();
            let failure = NacosRequestError::from(ResponseError::Rejected { code, message });
            let error = settings.request_error("cannot register", "providers:a::", &failure);
            assert_eq!(error.kind(), kind, "{code}");
            assert!(error.to_string().contains(part), "{error}");
            assert_eq!(failure.is_connection_loss(), code == 301);
        }
    }
}
