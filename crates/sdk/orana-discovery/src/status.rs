//! What a program can learn about its link to one registry or config center.

use std::sync::Arc;

use crate::backend::ConnectionStatus;
use crate::error::RegistryError;
use crate::item_table::ItemProgress;
use crate::policy_state::{PolicyState, ProductPolicy};

/// The state of one connection to a registry or a config center, at one moment.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ConnectionReport {
    /// `SCHEME://HOST:PORT`, without credentials.
    pub address: Arc<str>,
    /// Whether it is connected, and otherwise why not.
    pub status: ConnectionStatus,
    /// The registrations that the registry has confirmed. Without a connection there are none, because they may have
    /// expired.
    pub registered: usize,
    /// The registrations that are still being tried.
    pub pending: usize,
    /// Why a registration or a subscription has failed at its last attempt.
    pub error: Option<RegistryError>,
}

impl<P: ProductPolicy> PolicyState<P> {
    pub(crate) fn report(&self) -> ConnectionReport {
        let status = self.connection_status.borrow().clone();
        let state = self.state.lock();
        let registrations = Vec::from_iter(state.registrations.items().map(|item| item.progress.borrow().clone()));
        let watches = state.watches.items().map(|item| item.progress.borrow().clone());
        let is_confirmed = |progress: &&ItemProgress| status.is_connected() && **progress == ItemProgress::Settled;
        let registered = registrations.iter().filter(is_confirmed).count();
        let pending = registrations.len() - registered;
        let error = registrations
            .into_iter()
            .chain(watches)
            .find_map(|progress| match progress {
                ItemProgress::Failed { error, .. } => Some(error),
                _ => None,
            });
        ConnectionReport {
            address: Arc::clone(&self.address),
            status,
            registered,
            pending,
            error,
        }
    }
}
