//! The error type of registries and config centers.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

/// An error of a registry. Cheap to clone, because one lost connection fails all waiting requests.
#[derive(Clone, Debug)]
pub struct RegistryError {
    kind: RegistryErrorKind,
    message: Arc<str>,
    address: Arc<str>,
    path: Option<Arc<str>>,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kind of a [`RegistryError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RegistryErrorKind {
    /// The connection could not be made or was lost.
    Unreachable,
    /// The registry rejects the client: wrong credentials or no permission.
    Rejected,
    /// The request is invalid: for example a URL without an interface, or an unknown registry scheme.
    Invalid,
    /// No response in time. The request may or may not have been executed.
    TimedOut,
    /// This program has closed the registry.
    Closed,
    /// The product does not support the request.
    Unsupported,
    /// The response violates the protocol, or the product reports an internal error.
    Failed,
}

impl RegistryError {
    /// Creates an error. `address` is the address of the registry, without credentials. `what` describes
    /// the failed operation and the reason.
    pub fn new(kind: RegistryErrorKind, address: impl Into<Arc<str>>, what: impl Into<Arc<str>>) -> RegistryError {
        RegistryError {
            kind,
            message: what.into(),
            address: address.into(),
            path: None,
            source: None,
        }
    }

    /// Adds the node, service or file that the error is about.
    pub fn with_path(mut self, path: impl Into<Arc<str>>) -> RegistryError {
        self.path = Some(path.into());
        self
    }

    /// Adds the underlying error.
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> RegistryError {
        self.source = Some(Arc::new(source));
        self
    }

    /// The kind of the error.
    pub fn kind(&self) -> RegistryErrorKind {
        self.kind
    }

    /// The address of the registry, without credentials.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The node, service or file that the error is about.
    pub fn path(&self) -> Option<&str> {
        self.path.as_deref()
    }

    /// Whether the same request can succeed later without a change by an operator.
    pub fn retryable(&self) -> bool {
        use RegistryErrorKind::{Failed, TimedOut, Unreachable};
        matches!(self.kind, Unreachable | TimedOut | Failed)
    }
}

/// Ignores the underlying errors, which cannot be compared.
impl PartialEq for RegistryError {
    fn eq(&self, other: &RegistryError) -> bool {
        let text = |error: &RegistryError| (error.kind, error.to_string());
        text(self) == text(other)
    }
}

impl fmt::Display for RegistryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.message)?;
        if let Some(path) = &self.path {
            write!(f, " at `{path}`")?;
        }
        write!(f, " (registry `{}`)", self.address)
    }
}

impl Error for RegistryError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as &(dyn Error + 'static))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_operation_path_address_and_source() {
        let error = RegistryError::new(RegistryErrorKind::Unreachable, "10.0.0.1:2181", "cannot register")
            .with_path("/dubbo/com.a.B/providers")
            .with_source(std::io::Error::other("reset"));
        assert_eq!(
            error.to_string(),
            "cannot register at `/dubbo/com.a.B/providers` (registry `10.0.0.1:2181`)"
        );
        assert_eq!(error.source().unwrap().to_string(), "reset");
        assert!(error.retryable());
        assert!(!RegistryError::new(RegistryErrorKind::Rejected, "a", "b").retryable());
    }
}
