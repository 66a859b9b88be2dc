//! Removes the registrations that a client has left behind on a former connection, once it has repeated them on a
//! new one. They would otherwise keep an instance listed that its client deregisters, until their lease ends.
//!
//! Two living clients can register one instance, too. So the members are asked whether the other lease still has a
//! connection.

use std::collections::BTreeSet;
use std::time::Duration;

use orana_catalog::Author;
use orana_member::MemberQueryHandler;
use orana_member::panic_policy::Mutex;
use orana_member::peer::CallError;
use orana_state::{LeaseId, RegistrationKey, State};
use tokio::sync::Notify;

use super::NacosGrpcAdapter;

/// Of the questions between members.
pub(super) const TOPIC: &str = "nacos-connections";
/// The registrations of further leases end with their leases.
const MAX_PENDING_LEASES: usize = 100_000;
/// The shortest time between two questions to the members.
const ROUND_INTERVAL: Duration = Duration::from_millis(50);

/// The leases that may belong to former connections.
#[derive(Default)]
pub(super) struct PreviousConnections {
    pending: Mutex<BTreeSet<LeaseId>>,
    has_pending: Notify,
}

impl PreviousConnections {
    /// A connection has registered what these leases have registered before.
    pub(super) fn review(&self, leases: Vec<LeaseId>) {
        let mut pending = self.pending.lock();
        if !leases.is_empty() && pending.len() < MAX_PENDING_LEASES {
            pending.extend(leases);
            self.has_pending.notify_one();
        }
    }
}

/// Runs until it is dropped.
pub(super) async fn remove_repeated_registrations(adapter: &NacosGrpcAdapter) {
    loop {
        adapter.previous.has_pending.notified().await;
        let mut leases = std::mem::take(&mut *adapter.previous.pending.lock());
        // A list of numbers cannot fail.
        let query = serde_json::to_vec(&leases).unwrap_or_default();
        // A member that does not answer sends its clients away.
        let responses = adapter.member.query_members(TOPIC, &query).await;
        for response in responses.into_iter().flat_map(|response| response.result) {
            for connected in serde_json::from_slice::<Vec<LeaseId>>(&response).into_iter().flatten() {
                leases.remove(&connected);
            }
        }
        let repeated = leases
            .iter()
            .flat_map(|lease| adapter.member.read_instances(|state| repeated_keys(state, *lease)));
        let removals = repeated.map(|key| adapter.catalog.deregister(Author::Server, key, false));
        if let Err(error) = futures_util::future::try_join_all(removals.collect::<Vec<_>>()).await {
            tracing::debug!(%error, "the registrations of a former connection end with their lease");
        }
        tokio::time::sleep(ROUND_INTERVAL).await;
    }
}

/// The registrations of a lease that another connection has registered later.
fn repeated_keys(state: &State, lease: LeaseId) -> Vec<RegistrationKey> {
    let mut keys = state.registration_keys(lease, None);
    keys.retain(|key| {
        let alike = state.registrations_like(key);
        let mut later = alike.iter().skip_while(|other| other.client != key.client).skip(1);
        later.any(|other| other.client.is_some())
    });
    keys
}

impl MemberQueryHandler for NacosGrpcAdapter {
    /// Returns those of the leases in the question that belong to a connection of this member.
    fn respond(&self, query: &[u8]) -> Result<Vec<u8>, CallError> {
        let wanted: BTreeSet<LeaseId> = serde_json::from_slice(query).map_err(CallError::invalid_message)?;
        let connections = self.connections.all();
        let leases = connections.iter().filter_map(|connection| connection.lease());
        let connected: Vec<LeaseId> = leases.filter(|lease| wanted.contains(lease)).collect();
        serde_json::to_vec(&connected).map_err(CallError::invalid_message)
    }
}
