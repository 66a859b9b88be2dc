//! Classifies the result of a call for circuit breakers, outlier ejection and metrics.
//!
//! A single classification ensures that dashboards and breakers agree on what counts as a failure.

use orana_core::{RpcError, RpcErrorCode, RpcReply};

/// Dubbo's own exception, also under its package name of version 2.6. It reports a framework failure
/// inside of a normal response.
const RPC_EXCEPTIONS: [&str; 2] = [
    "org.apache.dubbo.rpc.RpcException",
    "com.alibaba.dubbo.rpc.RpcException",
];

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum CallOutcome {
    /// The call returned a result.
    Success,
    /// The service threw an exception. The provider itself works.
    Business,
    /// No response within the timeout.
    Timeout,
    /// A limit rejected the call, on either side.
    Limit,
    /// The provider was not reached, or did not perform the call.
    Network,
    /// A value could not be encoded or decoded.
    Codec,
    /// The registry lists no provider (code 4).
    Unavailable,
    /// The provider rejected the call for a valid reason: unknown method, invalid arguments or missing
    /// permission.
    Refused,
    /// No provider was called: routing rules excluded all of them, the registry was not reached, or the
    /// deadline of the call chain had passed.
    NotCalled,
    /// Any other failure.
    Unknown,
}

/// What the result of a call says about the health of the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HealthSignal {
    /// The provider works.
    Healthy,
    /// The provider has a problem.
    Faulty,
    /// The result says nothing about the provider: it was not called, or the caller is at fault.
    Neutral,
}

impl CallOutcome {
    /// Classifies a result.
    pub(crate) fn from_result(result: &Result<RpcReply, RpcError>) -> CallOutcome {
        match result {
            Ok(_) => CallOutcome::Success,
            Err(error) => CallOutcome::from_error(error),
        }
    }

    /// Classifies an error.
    pub(crate) fn from_error(error: &RpcError) -> CallOutcome {
        if let Some(exception) = error.exception()
            && RPC_EXCEPTIONS.contains(&&*exception.class)
        {
            return CallOutcome::Unknown;
        }
        match error.code() {
            RpcErrorCode::Business => CallOutcome::Business,
            RpcErrorCode::Timeout => CallOutcome::Timeout,
            RpcErrorCode::LimitExceeded => CallOutcome::Limit,
            RpcErrorCode::Network => CallOutcome::Network,
            RpcErrorCode::Serialization => CallOutcome::Codec,
            RpcErrorCode::Forbidden | RpcErrorCode::NoProvider => CallOutcome::Unavailable,
            RpcErrorCode::MethodNotFound | RpcErrorCode::Validation | RpcErrorCode::Authorization => {
                CallOutcome::Refused
            }
            RpcErrorCode::NoInvokerAfterFilter
            | RpcErrorCode::RouterCacheNotBuild
            | RpcErrorCode::Registry
            | RpcErrorCode::TimeoutTerminate => CallOutcome::NotCalled,
            _ => CallOutcome::Unknown,
        }
    }

    /// What this outcome says about the health of the provider.
    pub(crate) fn health_signal(self) -> HealthSignal {
        match self {
            CallOutcome::Success | CallOutcome::Business | CallOutcome::Refused => HealthSignal::Healthy,
            CallOutcome::Timeout | CallOutcome::Network | CallOutcome::Unknown => HealthSignal::Faulty,
            CallOutcome::Limit | CallOutcome::Codec | CallOutcome::Unavailable | CallOutcome::NotCalled => {
                HealthSignal::Neutral
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_code_is_classified() {
        use CallOutcome::*;
        let kinds = RpcErrorCode::ALL.map(|code| CallOutcome::from_error(&RpcError::new(code, "x")));
        let expected = [
            Unknown,
            Network,
            Timeout,
            Business,
            Unavailable,
            Codec,
            NotCalled,
            Limit,
            NotCalled,
            NotCalled,
            NotCalled,
            Refused,
            Refused,
            Refused,
            Unavailable,
        ];
        assert_eq!(kinds, expected);
        assert_eq!(CallOutcome::from_result(&Ok(RpcReply::null())), Success);
    }

    #[test]
    fn a_business_exception_is_healthy_but_an_rpc_exception_is_not() {
        let business = CallOutcome::from_error(&RpcError::java_exception("org.shop.SoldOut", "none left"));
        assert_eq!(
            (business, business.health_signal()),
            (CallOutcome::Business, HealthSignal::Healthy)
        );
        for class in RPC_EXCEPTIONS {
            let failed = CallOutcome::from_error(&RpcError::java_exception(class, "refused"));
            assert_eq!(
                (failed, failed.health_signal()),
                (CallOutcome::Unknown, HealthSignal::Faulty)
            );
        }
    }

    #[test]
    fn a_limit_says_nothing_about_the_provider() {
        let limited = CallOutcome::from_error(&RpcError::new(RpcErrorCode::LimitExceeded, "x"));
        assert_eq!(limited.health_signal(), HealthSignal::Neutral);
    }
}
