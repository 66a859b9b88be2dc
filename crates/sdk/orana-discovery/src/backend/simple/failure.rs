//! Maps failed calls to [`RegistryError`].

use std::error::Error;

use orana_core::{RpcError, RpcErrorCode};
use orana_rpc::dubbo::ErrorResponse;
use orana_wire::dubbo::ResponseStatus;

use crate::error::{RegistryError, RegistryErrorKind};

/// The error for a failed call of `method` at `address`.
pub(super) fn call_error(address: &str, method: &str, error: RpcError) -> RegistryError {
    RegistryError::new(error_kind(&error), address, format!("`{method}` failed: {error}")).with_source(error)
}

/// Whether the server speaks the protocol but does not export the service under this name. A registry on
/// Dubbo 2.7 reports that it finds no service, one on 2.6 that it cannot decode the class names.
pub(super) fn is_unknown_service(error: &RpcError) -> bool {
    let rejected = error.source().and_then(|source| source.downcast_ref::<ErrorResponse>());
    rejected.is_some_and(|rejected| {
        let text = rejected.text.as_deref().unwrap_or_default();
        rejected.status == ResponseStatus::BAD_REQUEST || text.contains("Not found exported service")
    })
}

fn error_kind(error: &RpcError) -> RegistryErrorKind {
    let response = error.source().and_then(|source| source.downcast_ref::<ErrorResponse>());
    let text = response.and_then(|response| response.text.as_deref());
    match error.code() {
        RpcErrorCode::Timeout | RpcErrorCode::TimeoutTerminate => RegistryErrorKind::TimedOut,
        RpcErrorCode::Network if response.is_none() => RegistryErrorKind::Unreachable,
        RpcErrorCode::Forbidden | RpcErrorCode::Authorization => RegistryErrorKind::Rejected,
        // Dubbo's `TokenFilter` has no status of its own.
        RpcErrorCode::Network if text.is_some_and(|text| text.contains("Invalid token")) => RegistryErrorKind::Rejected,
        _ => RegistryErrorKind::Failed,
    }
}
