//! Removes the registrations that a client has left behind on a former connection, once it has repeated them on a
//! new one. They would otherwise keep an instance listed that its client deregisters, until their lease ends.
//!
//! Two living clients can register one instance, too. So the members are asked whether the other lease still has a
//! connection.
//!
//! A client can also deregister before it has repeated anything. [`abandoned_leases`] then finds its former connections.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Role;
use orana_catalog::{Author, CatalogError, ServiceId};
use orana_member::panic_policy::Mutex;
use orana_member::{MemberError, MemberQuery};
use orana_state::{LeaseId, RegistrationKey, State};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::NacosGrpcAdapter;
use super::client_connection::ClientConnection;
use super::connection_lease::was_granted_to;
use super::request::RequestContext;

/// The registrations of further leases end with their leases.
const MAX_PENDING_LEASES: usize = 100_000;
/// The shortest time between two questions to the members.
const ROUND_INTERVAL: Duration = Duration::from_millis(50);
/// How long the background review waits for a member.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a client's request waits for a member. Probing takes at most twice this time plus [`PROBE_TIMEOUT`], and
/// an SDK waits 3 seconds for its response.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);
/// A live client usually responds to a probe within this time.
const PROBE_ROUND_TRIP: Duration = Duration::from_millis(100);
/// A connection that has not responded to a probe by then is closed.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Asks a member which of these leases belong to its connections.
#[derive(Serialize, Deserialize)]
struct ConnectionQuery {
    leases: BTreeSet<LeaseId>,
    action: QueryAction,
}

/// What the member does with the connections that it finds.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum QueryAction {
    Report,
    Probe,
    CloseUnresponsive,
}

/// An entry in the response to a [`ConnectionQuery`].
#[derive(Serialize, Deserialize)]
struct OpenConnection {
    lease: LeaseId,
    has_pending_probe: bool,
}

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
        if let Ok(open) = open_connections(adapter, &leases, QueryAction::Report, REVIEW_TIMEOUT).await {
            for connection in open {
                leases.remove(&connection.lease);
            }
            remove_repeated(adapter, &leases).await;
        } else {
            adapter.previous.review(Vec::from_iter(leases));
        }
        tokio::time::sleep(ROUND_INTERVAL).await;
    }
}

/// Removes the repeated registrations of leases whose connections are closed.
async fn remove_repeated(adapter: &NacosGrpcAdapter, leases: &BTreeSet<LeaseId>) {
    let repeated = leases
        .iter()
        .flat_map(|lease| adapter.member.read_instances(|state| repeated_keys(state, *lease)));
    let removals = repeated.map(|key| adapter.catalog.deregister(Author::Server, key, false));
    if let Err(error) = futures_util::future::try_join_all(removals.collect::<Vec<_>>()).await {
        tracing::debug!(%error, "the registrations of a former connection end with their lease");
    }
}

/// Returns those of the `leases` that the sender of a request has left behind on former connections.
///
/// Such a lease has the sender's fingerprint and no live connection. A load balancer can keep a connection open after
/// its client has left, so an open connection is probed, and is closed if it does not respond. If its client was only
/// paused, that client reconnects and registers again.
///
/// # Errors
/// If a late member may have one of the connections.
pub(super) async fn abandoned_leases(
    context: &RequestContext<'_>,
    service: &ServiceId,
    mut leases: BTreeSet<LeaseId>,
) -> Result<BTreeSet<LeaseId>, CatalogError> {
    // Any client can claim a fingerprint, so read access must not be enough to close a connection.
    let caller = &context.caller;
    let directory = service.directory();
    if caller.role() < Some(Role::Client) || !caller.may_write(&directory.namespace, &directory.path) {
        return Ok(BTreeSet::new());
    }
    let adapter = context.adapter;
    let current = context.connection.lease();
    let client = context.connection.fingerprint();
    leases.retain(|lease| Some(*lease) != current && was_granted_to(&adapter.member, *lease, client));
    if leases.is_empty() {
        return Ok(leases);
    }
    let mut open = open_connections(adapter, &leases, QueryAction::Probe, QUERY_TIMEOUT).await;
    let probed_at = Instant::now();
    for delay in [PROBE_ROUND_TRIP, PROBE_TIMEOUT] {
        if !open.iter().flatten().any(|connection| connection.has_pending_probe) {
            break;
        }
        sleep_until(probed_at + delay).await;
        open = open_connections(adapter, &leases, QueryAction::CloseUnresponsive, QUERY_TIMEOUT).await;
    }
    for connection in open? {
        leases.remove(&connection.lease);
    }
    Ok(leases)
}

/// Asks all members. Fails if a member is late, unless the others have all of the connections. A member that is down or
/// isolated has shed its connections, so they count as closed.
async fn open_connections(
    adapter: &NacosGrpcAdapter,
    leases: &BTreeSet<LeaseId>,
    action: QueryAction,
    timeout: Duration,
) -> Result<Vec<OpenConnection>, MemberError> {
    let query = ConnectionQuery {
        leases: leases.clone(),
        action,
    };
    let answers = adapter.member.ask_within(&query, timeout).await;
    let none_late = answers.check_none_late();
    let open = Vec::from_iter(answers.partial().flatten());
    if open.len() < leases.len() {
        none_late?;
    }
    Ok(open)
}

/// The registrations of a lease that another connection has registered later.
fn repeated_keys(state: &State, lease: LeaseId) -> Vec<RegistrationKey> {
    let mut keys = state.registration_keys(lease);
    keys.retain(|key| {
        let alike = state.registrations_like(key);
        let mut later = alike.iter().skip_while(|other| other.client != key.client).skip(1);
        later.any(|other| other.client.is_some())
    });
    keys
}

impl ConnectionQuery {
    /// Returns `None` if the query is not about this connection, or has closed it.
    fn apply(&self, connection: &ClientConnection) -> Option<OpenConnection> {
        let lease = connection.lease().filter(|lease| self.leases.contains(lease))?;
        match self.action {
            QueryAction::Probe => connection.probe(),
            QueryAction::CloseUnresponsive if connection.probe_age() >= Some(PROBE_TIMEOUT) => {
                connection.send_elsewhere();
                return None;
            }
            QueryAction::CloseUnresponsive | QueryAction::Report => {}
        }
        Some(OpenConnection {
            lease,
            has_pending_probe: connection.probe_age().is_some(),
        })
    }
}

impl MemberQuery for ConnectionQuery {
    const NAME: &'static str = "nacos-connections";
    type Answer = Vec<OpenConnection>;
}

/// Tells the other members which of their leases belong to a connection of this member.
pub(super) fn answer_members(adapter: &Arc<NacosGrpcAdapter>) {
    adapter.member.answer(adapter, |adapter, query: ConnectionQuery| {
        let connections = query
            .leases
            .iter()
            .filter_map(|lease| adapter.member.lease_holder(*lease));
        Ok(connections.filter_map(|connection| query.apply(&connection)).collect())
    });
}
