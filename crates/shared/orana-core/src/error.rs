//! The error of a failed call, with Dubbo's error codes.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::grpc_status::GrpcStatus;
use crate::invocation::Invocation;

/// The kind of a failed call. The numbers are the codes of Java's `RpcException`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RpcErrorCode {
    /// 0: any other error.
    Unknown,
    /// 1: the provider, or every registered provider, was not reachable, or the connection broke before the
    /// response.
    Network,
    /// 2: there was no response in time.
    Timeout,
    /// 3: the service threw an exception, which the method `exception` of the error returns.
    Business,
    /// 4: the provider responded with the gRPC status `PERMISSION_DENIED`.
    Forbidden,
    /// 5: a value could not be encoded or decoded.
    Serialization,
    /// 6: rules or the settings of the consumer exclude all registered providers.
    NoInvokerAfterFilter,
    /// 7: a call limit is reached.
    LimitExceeded,
    /// 8: the deadline of the call chain passed before this call started.
    TimeoutTerminate,
    /// 9: the registry is unavailable.
    Registry,
    /// 10: the routing rules are not evaluated yet.
    RouterCacheNotBuild,
    /// 11: the service has no such method.
    MethodNotFound,
    /// 12: the arguments are invalid.
    Validation,
    /// 13: the caller is not authorized.
    Authorization,
    /// 4: the registry lists no provider, or none whose registration can be read. Java has no separate number for it.
    NoProvider,
}

/// The class and the message of an exception that a service has thrown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception {
    /// The Java class.
    pub class: Arc<str>,
    /// `getMessage()`.
    pub message: Option<Arc<str>>,
    /// The whole exception in Hessian 2, with its fields. `None` if there is only a class and a message.
    pub object: Option<Bytes>,
}

/// Why a call has failed.
///
/// A caller first asks for the [`exception`](Self::exception) that the service has thrown, and else decides by the
/// [`code`](Self::code). A service fails with [`java_exception`](Self::java_exception), or with
/// [`from_status`](Self::from_status) if its callers speak gRPC.
///
/// `{}` prints one line with the method, the provider and the cause. `{:?}` adds the underlying errors.
#[derive(Clone)]
pub struct RpcError(Box<RpcErrorDetails>);

#[derive(Clone)]
struct RpcErrorDetails {
    code: RpcErrorCode,
    message: Box<str>,
    subject: Option<Box<str>>,
    address: Option<Box<str>>,
    exception: Option<Exception>,
    status: Option<GrpcStatus>,
    source: Option<Arc<dyn Error + Send + Sync>>,
    is_unsent: bool,
}

impl RpcErrorCode {
    /// All codes: those of Java, sorted by number, and then `NoProvider`.
    pub const ALL: [RpcErrorCode; 15] = [
        RpcErrorCode::Unknown,
        RpcErrorCode::Network,
        RpcErrorCode::Timeout,
        RpcErrorCode::Business,
        RpcErrorCode::Forbidden,
        RpcErrorCode::Serialization,
        RpcErrorCode::NoInvokerAfterFilter,
        RpcErrorCode::LimitExceeded,
        RpcErrorCode::TimeoutTerminate,
        RpcErrorCode::Registry,
        RpcErrorCode::RouterCacheNotBuild,
        RpcErrorCode::MethodNotFound,
        RpcErrorCode::Validation,
        RpcErrorCode::Authorization,
        RpcErrorCode::NoProvider,
    ];

    /// The number in `RpcException.getCode()`.
    pub fn number(self) -> u8 {
        match self {
            RpcErrorCode::NoProvider => RpcErrorCode::Forbidden as u8,
            code => code as u8,
        }
    }

    /// A short name for log messages.
    pub fn name(self) -> &'static str {
        match self {
            RpcErrorCode::Unknown => "unknown",
            RpcErrorCode::Network => "network",
            RpcErrorCode::Timeout => "timeout",
            RpcErrorCode::Business => "business",
            RpcErrorCode::Forbidden => "forbidden",
            RpcErrorCode::Serialization => "serialization",
            RpcErrorCode::NoInvokerAfterFilter => "no-invoker-after-filter",
            RpcErrorCode::LimitExceeded => "limit-exceeded",
            RpcErrorCode::TimeoutTerminate => "timeout-terminate",
            RpcErrorCode::Registry => "registry",
            RpcErrorCode::RouterCacheNotBuild => "router-cache-not-build",
            RpcErrorCode::MethodNotFound => "method-not-found",
            RpcErrorCode::Validation => "validation",
            RpcErrorCode::Authorization => "authorization",
            RpcErrorCode::NoProvider => "no-provider",
        }
    }
}

impl fmt::Display for RpcErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl RpcError {
    /// Creates an error. `message` describes the problem and, if possible, the solution.
    pub fn new(code: RpcErrorCode, message: impl Into<Box<str>>) -> RpcError {
        RpcError(Box::new(RpcErrorDetails {
            code,
            message: message.into(),
            subject: None,
            address: None,
            exception: None,
            status: None,
            source: None,
            is_unsent: false,
        }))
    }

    /// Creates an error with a gRPC status. A service returns it to choose the status that its caller gets,
    /// and a caller gets the same status and message, without subject and address.
    pub fn from_status(status: GrpcStatus, message: impl Into<Box<str>>) -> RpcError {
        RpcError::new(status.error_code(), message).with_status(status)
    }

    /// Sets the gRPC status. The error code stays.
    #[must_use]
    pub fn with_status(mut self, status: GrpcStatus) -> RpcError {
        self.0.status = Some(status);
        self
    }

    /// Creates an error from an exception of a service. The peer receives an exception of the same Java
    /// class.
    pub fn from_exception(exception: Exception) -> RpcError {
        let message = match &exception.message {
            Some(message) => format!("{}: {message}", exception.class),
            None => exception.class.to_string(),
        };
        let mut error = RpcError::new(RpcErrorCode::Business, message);
        error.0.exception = Some(exception);
        error
    }

    /// Creates the error that a Java caller catches as an exception of `class`, such as
    /// `java.lang.IllegalArgumentException`.
    pub fn java_exception(class: impl Into<Arc<str>>, message: impl Into<Arc<str>>) -> RpcError {
        RpcError::from_exception(Exception {
            class: class.into(),
            message: Some(message.into()),
            object: None,
        })
    }

    /// Sets the called method as the subject, unless a subject is set.
    pub fn with_invocation(mut self, invocation: &Invocation) -> RpcError {
        self.0
            .subject
            .get_or_insert_with(|| invocation.method().to_string().into());
        self
    }

    /// Sets the subject, a service or a method, unless it is set.
    pub fn with_subject(mut self, subject: impl fmt::Display) -> RpcError {
        self.0.subject.get_or_insert_with(|| subject.to_string().into());
        self
    }

    /// Sets the subject and replaces an existing one.
    #[doc(hidden)]
    pub fn replace_subject(mut self, subject: impl fmt::Display) -> RpcError {
        self.0.subject = Some(subject.to_string().into());
        self
    }

    /// Sets the address of the provider, unless it is set.
    pub fn with_address(mut self, address: impl fmt::Display) -> RpcError {
        self.0.address.get_or_insert_with(|| address.to_string().into());
        self
    }

    /// Appends `; more` to the message.
    #[doc(hidden)]
    pub fn append_message(mut self, more: impl fmt::Display) -> RpcError {
        self.0.message = format!("{}; {more}", self.0.message).into();
        self
    }

    /// Sets the underlying error.
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> RpcError {
        self.0.source = Some(Arc::new(source));
        self
    }

    /// Sets [`is_unsent`](Self::is_unsent).
    #[doc(hidden)]
    pub fn with_unsent(mut self, is_unsent: bool) -> RpcError {
        self.0.is_unsent = is_unsent;
        self
    }

    /// Whether the provider has certainly not processed this attempt: nothing was written, or the peer has said so
    /// (RFC 9113, section 8.7). The cluster clears it, so that the error of a nested call never repeats the outer one.
    #[doc(hidden)]
    pub fn is_unsent(&self) -> bool {
        self.0.is_unsent
    }

    /// The kind of the failure.
    pub fn code(&self) -> RpcErrorCode {
        self.0.code
    }

    /// The message without subject and address.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The called method, or the service.
    pub fn subject(&self) -> Option<&str> {
        self.0.subject.as_deref()
    }

    /// The address of the provider.
    pub fn address(&self) -> Option<&str> {
        self.0.address.as_deref()
    }

    /// The exception, if the service threw one.
    pub fn exception(&self) -> Option<&Exception> {
        self.0.exception.as_ref()
    }

    /// The gRPC status: the given one ([`from_status`](Self::from_status)), or else the one that belongs to the code.
    pub fn status(&self) -> GrpcStatus {
        self.0.status.unwrap_or_else(|| GrpcStatus::of_error_code(self.0.code))
    }

    /// Whether the call can be retried on another provider.
    ///
    /// Dubbo's failover retries after every error except an exception of the service. This method also
    /// excludes errors that every provider would return and errors without another provider to try. A gRPC
    /// status without an error code of its own is the answer of the service.
    pub fn retryable(&self) -> bool {
        match self.0.code {
            RpcErrorCode::Unknown => self.0.status.is_none(),
            code => matches!(
                code,
                RpcErrorCode::Network
                    | RpcErrorCode::Timeout
                    | RpcErrorCode::LimitExceeded
                    | RpcErrorCode::RouterCacheNotBuild
            ),
        }
    }
}

impl fmt::Display for RpcError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = &*self.0;
        if let Some(call) = &parts.subject {
            write!(f, "`{call}`")?;
            match &parts.address {
                Some(address) => write!(f, " at {address}: ")?,
                None => f.write_str(": ")?,
            }
        } else if let Some(address) = &parts.address {
            write!(f, "{address}: ")?;
        }
        f.write_str(&parts.message)?;
        match (parts.status, parts.code) {
            (_, RpcErrorCode::Business) => Ok(()),
            (Some(status), _) => write!(f, " [{status}]"),
            (None, code) => write!(f, " [{code}]"),
        }
    }
}

impl fmt::Debug for RpcError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RpcError({self}")?;
        let mut source = self.source();
        while let Some(cause) = source {
            // `main` prints this form. A message often quotes its cause.
            let text = cause.to_string();
            if !self.message().contains(&text) {
                write!(f, ", because {text}")?;
            }
            source = cause.source();
        }
        f.write_str(")")
    }
}

impl Error for RpcError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source.as_ref().map(|source| &**source as _)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invocation::{EncodedArguments, ServiceMethod};
    use crate::key::ServiceKey;

    #[test]
    fn codes_have_the_numbers_of_java() {
        let numbers = RpcErrorCode::ALL.map(RpcErrorCode::number);
        assert_eq!(numbers, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 4]);
    }

    #[test]
    fn an_error_prints_subject_address_message_and_code_in_one_line() {
        let method = ServiceMethod::new(ServiceKey::new("org.Shop", None, Some("1.0")), "buy", "");
        let invocation = Invocation::new(method.into(), EncodedArguments::empty());
        let error = RpcError::new(RpcErrorCode::Network, "connection refused")
            .with_invocation(&invocation)
            .with_address("127.0.0.1:1")
            .with_source(std::io::Error::other("os error 111"));
        assert_eq!(
            error.to_string(),
            "`org.Shop:1.0.buy` at 127.0.0.1:1: connection refused [network]"
        );
        assert!(format!("{error:?}").contains("because os error 111"));
        let quoting = RpcError::new(RpcErrorCode::Network, "not connected: refused");
        let quoting = quoting.with_source(std::io::Error::other("refused"));
        assert_eq!(format!("{quoting:?}"), "RpcError(not connected: refused [network])");
        assert!(error.retryable());
    }

    #[test]
    fn a_status_is_kept_and_only_an_unavailable_provider_is_replaced() {
        let error = RpcError::from_status(GrpcStatus::NOT_FOUND, "gone").with_address("h:1");
        assert_eq!(error.to_string(), "h:1: gone [NOT_FOUND]");
        assert_eq!((error.status(), error.message()), (GrpcStatus::NOT_FOUND, "gone"));
        assert!(!error.retryable());
        assert!(RpcError::from_status(GrpcStatus::UNAVAILABLE, "").retryable());
    }

    #[test]
    fn an_exception_of_the_service_is_not_retryable() {
        let error = RpcError::java_exception("org.shop.SoldOut", "none left");
        assert_eq!(error.to_string(), "org.shop.SoldOut: none left");
        assert_eq!(error.code(), RpcErrorCode::Business);
        assert!(!error.retryable());
    }
}
