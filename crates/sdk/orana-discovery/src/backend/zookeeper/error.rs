//! Maps the errors of the ZooKeeper client to [`RegistryErrorKind`]. The only place for this mapping.

use zookeeper_client::Error;

use super::settings::ZooKeeperSettings;
use crate::error::{RegistryError, RegistryErrorKind};

impl ZooKeeperSettings {
    /// The error of a failed request. `what` describes the request (`cannot …`), `path` is the node.
    pub(crate) fn request_error(&self, what: &str, path: &str, error: Error) -> RegistryError {
        let kind = error_kind(&error);
        let what = match (kind, self.user()) {
            (RegistryErrorKind::Refused, Some(user)) => {
                format!("{what}: {error}, user `{user}` has no permission")
            }
            (RegistryErrorKind::Refused, None) => {
                format!("{what}: {error}, credentials are required but not configured")
            }
            _ => format!("{what}: {error}"),
        };
        RegistryError::new(kind, self.address.clone(), what)
            .with_path(path)
            .with_source(error)
    }
}

fn error_kind(error: &Error) -> RegistryErrorKind {
    match error {
        // `InvalidAcl`: the ACL `auth` matches no identity, because the server has not accepted the
        // credentials.
        Error::NoAuth | Error::AuthFailed | Error::InvalidAcl => RegistryErrorKind::Refused,
        Error::ConnectionLoss
        | Error::SessionExpired
        | Error::SessionMoved
        | Error::ClientClosed
        | Error::NoHosts
        // The client reconnected before the response arrived.
        | Error::UnexpectedError(_)
        | Error::Custom(_) => RegistryErrorKind::Unreachable,
        Error::Timeout => RegistryErrorKind::TimedOut,
        Error::BadArguments(_) => RegistryErrorKind::Invalid,
        Error::Unimplemented => RegistryErrorKind::Unsupported,
        _ => RegistryErrorKind::Failed,
    }
}
