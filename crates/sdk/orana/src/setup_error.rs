//! The error of everything that happens before the first call.

use std::error::Error;
use std::fmt;

use orana_core::{RpcError, RpcErrorCode};

use crate::config::ConfigError;

/// Why an application, a provider or a reference cannot be set up. The failure of a call is an
/// [`Error`](crate::Error).
///
/// `?` converts it into an [`Error`](crate::Error), so one function can do both.
///
/// ```
/// use orana::config::SetupErrorKind;
///
/// let error = orana::Application::new("shop").registry("zookeper://10.0.0.1:2181").unwrap_err();
/// assert_eq!(error.kind(), SetupErrorKind::Invalid);
/// assert!(error.to_string().contains("unknown registry scheme `zookeper`"));
/// ```
#[derive(Clone)]
pub struct SetupError {
    kind: SetupErrorKind,
    /// The error that a call gets if it needs this setup.
    details: RpcError,
}

/// What a program can do about a [`SetupError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum SetupErrorKind {
    /// An address, a setting, a file or a rule of the program is wrong. Another attempt fails, too.
    Invalid,
    /// A registry or a config center is unreachable, or rejects the request.
    Registry,
    /// The port cannot be opened.
    Listen,
    /// The service has no provider that can be called now. See
    /// [`ReferenceBuilder::check`](crate::consumer::ReferenceBuilder::check).
    NoProvider,
    /// The operating system refuses something else.
    System,
}

/// The result of a setup.
pub(crate) type SetupResult<T> = Result<T, SetupError>;

impl SetupError {
    /// `message` describes the problem and, if possible, the solution.
    pub(crate) fn new(kind: SetupErrorKind, message: impl Into<Box<str>>) -> SetupError {
        let code = match kind {
            SetupErrorKind::Invalid => RpcErrorCode::Validation,
            SetupErrorKind::Registry => RpcErrorCode::Registry,
            SetupErrorKind::Listen => RpcErrorCode::Network,
            SetupErrorKind::NoProvider => RpcErrorCode::NoProvider,
            SetupErrorKind::System => RpcErrorCode::Unknown,
        };
        SetupError::from_rpc_error(kind, RpcError::new(code, message))
    }

    /// An error of the kind [`SetupErrorKind::Invalid`].
    pub(crate) fn invalid(message: impl Into<Box<str>>) -> SetupError {
        SetupError::new(SetupErrorKind::Invalid, message)
    }

    /// Keeps the code and the source of an error of a lower layer.
    pub(crate) fn from_rpc_error(kind: SetupErrorKind, details: RpcError) -> SetupError {
        SetupError { kind, details }
    }

    /// Names the service or the setting, unless one is named.
    pub(crate) fn with_subject(mut self, subject: impl fmt::Display) -> SetupError {
        self.details = self.details.with_subject(subject);
        self
    }

    /// Names the address, unless one is named.
    pub(crate) fn with_address(mut self, address: impl fmt::Display) -> SetupError {
        self.details = self.details.with_address(address);
        self
    }

    pub(crate) fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> SetupError {
        self.details = self.details.with_source(source);
        self
    }

    /// The kind of the problem.
    pub fn kind(&self) -> SetupErrorKind {
        self.kind
    }
}

impl From<SetupError> for RpcError {
    fn from(error: SetupError) -> RpcError {
        error.details
    }
}

impl From<ConfigError> for SetupError {
    fn from(error: ConfigError) -> SetupError {
        SetupError::invalid(error.to_string()).with_subject("configuration")
    }
}

/// `?` converts only once, and the `main` that reads the configuration mostly returns [`Result`](crate::Result).
impl From<ConfigError> for RpcError {
    fn from(error: ConfigError) -> RpcError {
        SetupError::from(error).into()
    }
}

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.details.subject(), self.details.address()) {
            (Some(subject), Some(address)) => write!(f, "`{subject}` at {address}: ")?,
            (Some(subject), None) => write!(f, "`{subject}`: ")?,
            (None, Some(address)) => write!(f, "{address}: ")?,
            (None, None) => {}
        }
        f.write_str(self.details.message())
    }
}

/// `main` prints this form, so it is a sentence, too.
impl fmt::Debug for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SetupError({:?}: {self})", self.kind)
    }
}

impl Error for SetupError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.details.source()
    }
}
