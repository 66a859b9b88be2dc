//! Maps error replies of Redis and errors of the crate `redis` to ours.

use std::sync::Arc;

use redis::{ErrorKind, RedisError, Value};

use super::settings::RedisSettings;
use crate::backend::reconnect_loop::SessionError;
use crate::error::{RegistryError, RegistryErrorKind};

/// The reason if a reply cannot be decoded.
pub(super) const NOT_REDIS: &str = "invalid reply; this is not a Redis server";

/// A connection that failed, with the reason.
#[derive(Clone, Debug)]
pub(crate) struct RedisConnectionError(pub(crate) Arc<str>);

impl RedisConnectionError {
    pub(super) fn new(reason: impl Into<Arc<str>>) -> RedisConnectionError {
        RedisConnectionError(reason.into())
    }
}

impl From<RedisError> for RedisConnectionError {
    fn from(error: RedisError) -> RedisConnectionError {
        // The crate drops a connection after an invalid reply. For all other causes, the reason of the socket counts.
        if error.kind() == ErrorKind::Parse || error.is_connection_dropped() {
            return RedisConnectionError::new(NOT_REDIS);
        }
        RedisConnectionError::new(rejection_text(&error).unwrap_or_else(|| error.to_string()))
    }
}

impl From<RedisConnectionError> for SessionError {
    fn from(RedisConnectionError(reason): RedisConnectionError) -> SessionError {
        SessionError::Unreachable(reason.to_string())
    }
}

impl RedisSettings {
    /// The error of a request that has no connection.
    pub(crate) fn session_error(&self, error: impl Into<SessionError>) -> RegistryError {
        let (kind, reason) = match error.into() {
            SessionError::Rejected(reason) => (RegistryErrorKind::Rejected, reason),
            SessionError::Unreachable(reason) => (RegistryErrorKind::Unreachable, reason),
        };
        RegistryError::new(kind, Arc::clone(&self.address), reason)
    }

    /// The error for a failed `action` (`cannot …`) on a key; `text` is the server's error reply.
    pub(crate) fn command_error(&self, action: &str, key: &str, text: &str) -> RegistryError {
        let kind = error_kind(text);
        let hint = match kind {
            RegistryErrorKind::Unsupported => "; set `redis-client=cluster` for Redis Cluster",
            RegistryErrorKind::Rejected if self.credentials.is_none() => {
                "; set a user and password in the registry's URL"
            }
            _ => "",
        };
        RegistryError::new(kind, Arc::clone(&self.address), format!("{action}: {text}{hint}")).with_path(key)
    }
}

/// The text of a reply that is an error, as the server sent it.
pub(crate) fn error_text(reply: &Value) -> Option<String> {
    match reply {
        Value::ServerError(error) => Some(format!("{} {}", error.code(), error.details().unwrap_or_default())),
        _ => None,
    }
}

/// The same for an error of the crate. `None` if it does not come from the server.
pub(super) fn rejection_text(error: &RedisError) -> Option<String> {
    Some(format!("{} {}", error.code()?, error.detail().unwrap_or_default()))
}

/// The error code: the first word of an error reply.
pub(super) fn error_code(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

/// Whether the server denies access.
pub(super) fn is_access_error(text: &str) -> bool {
    error_kind(text) == RegistryErrorKind::Rejected
}

/// Whether the server accepts no registrations at the moment or any more.
pub(crate) fn is_unusable_server(text: &str) -> bool {
    matches!(error_code(text), "READONLY" | "LOADING" | "MASTERDOWN")
}

fn error_kind(text: &str) -> RegistryErrorKind {
    match error_code(text) {
        "NOAUTH" | "WRONGPASS" | "NOPERM" => RegistryErrorKind::Rejected,
        // Servers before Redis 6 have no separate error code for this.
        "ERR" if text.contains("invalid password") || text.contains("AUTH") => RegistryErrorKind::Rejected,
        "MOVED" | "ASK" | "CROSSSLOT" => RegistryErrorKind::Unsupported,
        _ => RegistryErrorKind::Failed,
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;

    #[test]
    fn the_error_code_determines_the_kind_of_error() {
        let settings = RedisSettings::from_url(&ServiceUrl::parse("redis://h").unwrap()).unwrap();
        for (text, kind) in [
            ("NOAUTH Authentication required.", RegistryErrorKind::Rejected),
            (
                "NOPERM this user has no permissions to run the 'hset' command",
                RegistryErrorKind::Rejected,
            ),
            ("ERR invalid password", RegistryErrorKind::Rejected),
            ("MOVED 866 127.0.0.1:7001", RegistryErrorKind::Unsupported),
            (
                "READONLY You can't write against a read only replica.",
                RegistryErrorKind::Failed,
            ),
            ("OOM command not allowed", RegistryErrorKind::Failed),
        ] {
            let error = settings.command_error("cannot register", "/dubbo/i/providers", text);
            assert_eq!(error.kind(), kind, "{text}");
            assert!(error.to_string().contains(text), "{error}");
        }
    }
}
