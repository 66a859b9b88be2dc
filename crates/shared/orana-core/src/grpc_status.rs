//! The status codes of gRPC, and their relation to Dubbo's error codes.

use std::fmt;

use crate::error::RpcErrorCode;

/// A status code of gRPC, 0 to 16. The common ones are constants; write `GrpcStatus(6)` for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GrpcStatus(pub u8);

/// The names of the codes 0 to 16.
const NAMES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];

impl GrpcStatus {
    /// Success.
    pub const OK: GrpcStatus = GrpcStatus(0);
    /// The caller ended the call.
    pub const CANCELLED: GrpcStatus = GrpcStatus(1);
    /// Any other error, and exceptions of a service.
    pub const UNKNOWN: GrpcStatus = GrpcStatus(2);
    /// An argument is invalid.
    pub const INVALID_ARGUMENT: GrpcStatus = GrpcStatus(3);
    /// The time is over.
    pub const DEADLINE_EXCEEDED: GrpcStatus = GrpcStatus(4);
    /// Something does not exist. Java also reports an unknown method so.
    pub const NOT_FOUND: GrpcStatus = GrpcStatus(5);
    /// The caller may not do this.
    pub const PERMISSION_DENIED: GrpcStatus = GrpcStatus(7);
    /// A message exceeds its limit.
    pub const RESOURCE_EXHAUSTED: GrpcStatus = GrpcStatus(8);
    /// The service, the method or the encoding is unknown.
    pub const UNIMPLEMENTED: GrpcStatus = GrpcStatus(12);
    /// The protocol was violated.
    pub const INTERNAL: GrpcStatus = GrpcStatus(13);
    /// The provider does not accept the call; another one may.
    pub const UNAVAILABLE: GrpcStatus = GrpcStatus(14);
    /// The caller must authenticate.
    pub const UNAUTHENTICATED: GrpcStatus = GrpcStatus(16);

    /// The status for the error of a provider (`TriRpcStatus.getStatus` in Java). Java has no status for
    /// providers that are all excluded.
    pub(crate) fn of_error_code(code: RpcErrorCode) -> GrpcStatus {
        match code {
            RpcErrorCode::Timeout | RpcErrorCode::TimeoutTerminate => GrpcStatus::DEADLINE_EXCEEDED,
            RpcErrorCode::Forbidden | RpcErrorCode::NoProvider => GrpcStatus::PERMISSION_DENIED,
            RpcErrorCode::Authorization => GrpcStatus::UNAUTHENTICATED,
            RpcErrorCode::LimitExceeded | RpcErrorCode::Network | RpcErrorCode::NoInvokerAfterFilter => {
                GrpcStatus::UNAVAILABLE
            }
            RpcErrorCode::MethodNotFound => GrpcStatus::NOT_FOUND,
            RpcErrorCode::Serialization => GrpcStatus::INTERNAL,
            RpcErrorCode::Validation => GrpcStatus::INVALID_ARGUMENT,
            _ => GrpcStatus::UNKNOWN,
        }
    }

    /// The error code that a consumer reports (`TriRpcStatus.triCodeToDubboCode` in Java).
    pub fn error_code(self) -> RpcErrorCode {
        match self {
            GrpcStatus::DEADLINE_EXCEEDED => RpcErrorCode::Timeout,
            GrpcStatus::PERMISSION_DENIED => RpcErrorCode::Forbidden,
            GrpcStatus::UNAVAILABLE => RpcErrorCode::Network,
            GrpcStatus::UNIMPLEMENTED => RpcErrorCode::MethodNotFound,
            _ => RpcErrorCode::Unknown,
        }
    }
}

impl fmt::Display for GrpcStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match NAMES.get(usize::from(self.0)) {
            Some(name) => f.write_str(name),
            None => write!(f, "status {}", self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RpcError;

    #[test]
    fn errors_of_dubbo_have_the_status_codes_of_java() {
        let status = |code| RpcError::new(code, "").status().0;
        assert_eq!(status(RpcErrorCode::Timeout), 4);
        assert_eq!(status(RpcErrorCode::Forbidden), 7);
        assert_eq!(status(RpcErrorCode::NoProvider), 7);
        assert_eq!(status(RpcErrorCode::MethodNotFound), 5);
        assert_eq!(status(RpcErrorCode::LimitExceeded), 14);
        assert_eq!(status(RpcErrorCode::Business), 2);
        assert_eq!(GrpcStatus(4).error_code(), RpcErrorCode::Timeout);
        assert_eq!(GrpcStatus(17).error_code(), RpcErrorCode::Unknown);
        assert_eq!(
            (GrpcStatus(5).to_string(), GrpcStatus(17).to_string()),
            ("NOT_FOUND".into(), "status 17".into())
        );
    }
}
