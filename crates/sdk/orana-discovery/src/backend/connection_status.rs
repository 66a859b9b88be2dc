//! The connection status of a backend.

use std::sync::Arc;

/// The status of the connection between a backend and its product.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConnectionStatus {
    /// The first connection attempt is running.
    Connecting,
    /// Connected.
    ///
    /// - A new epoch is a new session: all registrations and watches must be repeated.
    /// - The same epoch after a disconnect is the same session: registrations still exist, and the
    ///   backend has already read its lists again.
    Connected {
        /// The number of the session. It only increases.
        epoch: u64,
    },
    /// The connection is lost. The backend reconnects.
    Disconnected {
        /// The known reason.
        reason: Arc<str>,
    },
    /// The product rejects the client, for example because of wrong credentials. The backend retries at
    /// long intervals.
    Rejected {
        /// The reason given by the product.
        reason: Arc<str>,
    },
}

impl ConnectionStatus {
    /// The session; `None` if not connected.
    pub fn epoch(&self) -> Option<u64> {
        match self {
            ConnectionStatus::Connected { epoch } => Some(*epoch),
            _ => None,
        }
    }

    /// Whether requests can be sent now.
    pub fn is_connected(&self) -> bool {
        self.epoch().is_some()
    }
}
