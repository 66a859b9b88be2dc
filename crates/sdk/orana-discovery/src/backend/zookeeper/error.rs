//! Maps the errors of the ZooKeeper client to [`RegistryErrorKind`]. The only place for this mapping.

use orana_wire::zookeeper::ErrorCode;
use orana_zookeeper::ReplyError;

use super::settings::ZooKeeperSettings;
use crate::error::{RegistryError, RegistryErrorKind};

impl ZooKeeperSettings {
    /// The error of a failed request. `what` describes the request (`cannot …`), `path` is the node.
    pub(crate) fn request_error(&self, what: &str, path: &str, error: ReplyError) -> RegistryError {
        let kind = error_kind(error);
        let what = match (kind, self.user()) {
            (RegistryErrorKind::Rejected, Some(user)) => {
                format!("{what}: {error}, user `{user}` has no permission")
            }
            (RegistryErrorKind::Rejected, None) => {
                format!("{what}: {error}, credentials are required but not configured")
            }
            _ => format!("{what}: {error}"),
        };
        RegistryError::new(kind, self.address.clone(), what)
            .with_path(path)
            .with_source(error)
    }
}

fn error_kind(error: ReplyError) -> RegistryErrorKind {
    match error {
        // `InvalidAcl`: the ACL `auth` matches no identity, because the server has not accepted the
        // credentials.
        ReplyError::NoAuth | ReplyError::InvalidAcl => RegistryErrorKind::Rejected,
        ReplyError::ConnectionLost | ReplyError::Other(ErrorCode::ConnectionLoss | ErrorCode::SessionMoved) => {
            RegistryErrorKind::Unreachable
        }
        ReplyError::Other(ErrorCode::OperationTimeout) => RegistryErrorKind::TimedOut,
        ReplyError::BadArguments => RegistryErrorKind::Invalid,
        ReplyError::Unimplemented => RegistryErrorKind::Unsupported,
        _ => RegistryErrorKind::Failed,
    }
}
