//! Errors for clients, as Java exceptions of classes that Dubbo 2.6 also knows.
//!
//! Dubbo clients retry after any exception, unless `check=true` makes the application fail.

use orana_core::RpcError;

use crate::layout::InvalidRegistration;
use crate::query::InvalidQuery;
use crate::registrar::RegisterError;

/// The request is valid but cannot be executed now.
const FAILED: &str = "java.lang.IllegalStateException";

/// The request is invalid.
pub(crate) fn illegal_argument(message: impl ToString) -> RpcError {
    RpcError::java_exception("java.lang.IllegalArgumentException", message.to_string())
}

impl From<InvalidRegistration> for RpcError {
    fn from(error: InvalidRegistration) -> RpcError {
        illegal_argument(error)
    }
}

impl From<InvalidQuery> for RpcError {
    fn from(error: InvalidQuery) -> RpcError {
        illegal_argument(error)
    }
}

impl From<RegisterError> for RpcError {
    fn from(error: RegisterError) -> RpcError {
        RpcError::java_exception(FAILED, error.to_string())
    }
}

/// A limit of the connection is reached.
pub(crate) fn limit_reached(what: &str, setting: &str, limit: usize) -> RpcError {
    let message = format!("this connection has reached the limit of {limit} {what} (server setting `{setting}`)");
    RpcError::java_exception(FAILED, message)
}

pub(crate) fn over_share(error: orana_member::ShareExceeded) -> RpcError {
    RpcError::java_exception(FAILED, error.to_string())
}

/// The member was removed from its cluster.
pub(crate) fn serves_no_clients(removal: &str) -> RpcError {
    RpcError::java_exception(FAILED, format!("this server accepts no clients: {removal}"))
}

/// The connection is closing, or the server stops.
pub(crate) fn connection_closed() -> RpcError {
    RpcError::java_exception(FAILED, "the connection is closing; connect again")
}
