//! Why a config cannot be read, used or written.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use orana_core::{RpcError, RpcErrorCode};
use orana_discovery::{RegistryError, RegistryErrorKind};

use super::format::ContentError;
use crate::SetupError;

/// An error about one config. Its text names the config and the key or line, and never contains a value of the config.
///
/// `?` converts it into an [`Error`](crate::Error).
#[derive(Clone)]
pub struct ConfigCenterError(Box<ErrorDetails>);

#[derive(Clone)]
struct ErrorDetails {
    kind: ConfigCenterErrorKind,
    config: ConfigName,
    message: String,
    key: Option<String>,
    line: Option<usize>,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kind of a [`ConfigCenterError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ConfigCenterErrorKind {
    /// The config center says that the config does not exist.
    NotFound,
    /// The config center rejects the credentials, or they lack the permission.
    Forbidden,
    /// The content does not fit the type or fails its validation, or a name or setting of the program is invalid.
    Invalid,
    /// The config center is unreachable or has failed. A write may have been applied.
    Unavailable,
}

/// Identifies a config in messages.
#[derive(Clone, Debug)]
pub(super) struct ConfigName {
    pub(super) data_id: String,
    pub(super) group: String,
    /// `None` if the product has no namespaces, or the address is not known yet.
    pub(super) namespace: Option<String>,
}

impl ConfigName {
    pub(super) fn error(&self, kind: ConfigCenterErrorKind, message: impl Into<String>) -> ConfigCenterError {
        ConfigCenterError(Box::new(ErrorDetails {
            kind,
            config: self.clone(),
            message: message.into(),
            key: None,
            line: None,
            source: None,
        }))
    }

    pub(super) fn not_found(&self) -> ConfigCenterError {
        let message = "it does not exist; publish it, or check its data ID, group and namespace";
        self.error(ConfigCenterErrorKind::NotFound, message)
    }

    pub(super) fn invalid_content(&self, content: ContentError) -> ConfigCenterError {
        let mut error = self.error(ConfigCenterErrorKind::Invalid, content.to_string());
        error.0.key = content.key;
        error.0.line = content.line;
        error.0.source = content.source;
        error
    }

    pub(super) fn request_failed(&self, failure: RegistryError) -> ConfigCenterError {
        let kind = match failure.kind() {
            RegistryErrorKind::Rejected => ConfigCenterErrorKind::Forbidden,
            RegistryErrorKind::Invalid | RegistryErrorKind::Unsupported => ConfigCenterErrorKind::Invalid,
            _ => ConfigCenterErrorKind::Unavailable,
        };
        self.error(kind, failure.to_string())
    }

    pub(super) fn setup_failed(&self, failure: &SetupError) -> ConfigCenterError {
        self.error(ConfigCenterErrorKind::Invalid, failure.to_string())
    }
}

impl ConfigCenterError {
    /// What has gone wrong.
    pub fn kind(&self) -> ConfigCenterErrorKind {
        self.0.kind
    }

    /// The key with the invalid value, such as `pool.hosts[2]`, if it is known.
    pub fn key(&self) -> Option<&str> {
        self.0.key.as_deref()
    }

    /// The line of the invalid content, counted from 1, if it is known.
    pub fn line(&self) -> Option<usize> {
        self.0.line
    }

    /// The text without the name of the config.
    pub(super) fn message(&self) -> &str {
        &self.0.message
    }
}

impl fmt::Display for ConfigName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "config `{}` in group `{}`", self.data_id, self.group)?;
        match &self.namespace {
            Some(namespace) => write!(f, " of namespace `{namespace}`"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for ConfigCenterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.0.config, self.0.message)
    }
}

/// `main` prints this form, so it is a sentence, too.
impl fmt::Debug for ConfigCenterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ConfigCenterError({:?}: {self})", self.0.kind)
    }
}

impl Error for ConfigCenterError {
    /// Only the error of a function passed to [`layer_with`](super::LiveConfigBuilder::layer_with), which may quote
    /// the content.
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source.as_deref().map(|source| source as _)
    }
}

impl From<ConfigCenterError> for RpcError {
    fn from(error: ConfigCenterError) -> RpcError {
        let code = match error.kind() {
            ConfigCenterErrorKind::NotFound | ConfigCenterErrorKind::Invalid => RpcErrorCode::Validation,
            ConfigCenterErrorKind::Forbidden => RpcErrorCode::Authorization,
            ConfigCenterErrorKind::Unavailable => RpcErrorCode::Registry,
        };
        RpcError::new(code, error.to_string())
    }
}
