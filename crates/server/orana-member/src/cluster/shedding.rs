//! Sheds client connections from a member that has lost quorum, for all protocols.
//!
//! ```text
//!  quorum lost ─▶ each client is disconnected once ─┬─▶ it reconnects to a member that has quorum
//!                                                   └─▶ it reconnects here, and is served for the rest of the outage
//!  quorum restored ─▶ connections that had a write rejected are closed, so that their clients register again
//! ```
//!
//! Nothing is shed while so many other members are known to be down that they cannot have quorum either. Callers pass
//! in the current time.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::runtime::panic_policy::Mutex;

/// Longer than an election, but shorter than the shortest common session timeout (5 s).
const MIN_GRACE_PERIOD: Duration = Duration::from_millis(2500);
/// Leaves a client enough time to detect the disconnect and reconnect within 15 s.
const MAX_GRACE_PERIOD: Duration = Duration::from_secs(10);
const GRACE_PERIOD_WITHOUT_LEASE: Duration = Duration::from_secs(5);
/// How long a shed client is remembered, which is long enough for it to try all other members.
const RETURN_TIMEOUT: Duration = Duration::from_secs(90);
/// Caps the table of shed clients. A client that does not fit is treated as new when it reconnects.
const MAX_EXPECTED_CLIENTS: usize = 200_000;

/// Closes a connection. It must not block.
type CloseFunction = Box<dyn Fn() + Send + Sync>;

/// The clients that are connected to this member.
#[derive(Default)]
pub(crate) struct ConnectionTracker {
    table: Mutex<TrackedTable>,
    hasher: ahash::RandomState,
}

/// A connection or long poll that the member closes when its client should fail over. Dropping this guard stops
/// tracking the connection.
pub struct TrackedConnection {
    connections: Arc<ConnectionTracker>,
    number: u64,
}

#[derive(Default)]
struct TrackedTable {
    /// Sorted, so that a simulated member closes them in the same order in each run.
    connections: BTreeMap<u64, TrackedEntry>,
    next_number: u64,
    /// Shed clients that may reconnect, keyed by the hash of their identity.
    expected: HashMap<u64, ExpectedClients>,
    /// The last call of [`ConnectionTracker::shed`]; `None` while there is a quorum.
    shed_at: Option<Instant>,
    has_rejected_writes: bool,
}

struct TrackedEntry {
    client: u64,
    arrived: Instant,
    grace_period: Duration,
    has_returned: bool,
    has_rejected_write: bool,
    close: CloseFunction,
}

/// Counts the shed clients with one identity, which several clients on a host can share.
struct ExpectedClients {
    count: usize,
    since: Instant,
}

/// How long a connection stays open after its member has lost quorum.
///
/// The leader received the last renewal at most a third of the lease period before the partition. Disconnecting the
/// client after another third leaves it the final third to resume its session at another member.
fn grace_period(lease_period: Option<Duration>) -> Duration {
    match lease_period {
        Some(period) => (period / 3).clamp(MIN_GRACE_PERIOD, MAX_GRACE_PERIOD),
        None => GRACE_PERIOD_WITHOUT_LEASE,
    }
}

impl ConnectionTracker {
    pub(crate) fn begin(
        self: &Arc<Self>,
        client: impl Hash,
        lease_period: Option<Duration>,
        close: CloseFunction,
        now: Instant,
    ) -> TrackedConnection {
        let client = self.hasher.hash_one(client);
        let mut table = self.table.lock();
        let entry = TrackedEntry {
            client,
            arrived: now,
            grace_period: grace_period(lease_period),
            has_returned: table.take_expected(client),
            has_rejected_write: false,
            close,
        };
        let number = table.next_number;
        table.next_number += 1;
        table.connections.insert(number, entry);
        TrackedConnection {
            connections: self.clone(),
            number,
        }
    }

    /// Whether a client that polls must be rejected now. Its next request is served.
    pub(crate) fn sheds_poll(&self, client: impl Hash, now: Instant) -> bool {
        let client = self.hasher.hash_one(client);
        let mut table = self.table.lock();
        if table.shed_at.is_none() || table.take_expected(client) {
            return false;
        }
        table.expect(client, now)
    }

    /// Closes the connections whose grace period has elapsed, and returns their number. `since` is the earliest time
    /// at which the other members may have had quorum without this one.
    pub(crate) fn shed(&self, since: Instant, now: Instant) -> usize {
        let mut table = self.table.lock();
        table.shed_at = Some(now);
        table.expected.retain(|_, clients| now < clients.since + RETURN_TIMEOUT);
        let due = table.take_connections(|tracked| {
            !tracked.has_returned && now >= tracked.arrived.max(since) + tracked.grace_period
        });
        for tracked in &due {
            table.expect(tracked.client, now);
        }
        drop(table);
        close_all(&due)
    }

    /// Called once quorum is restored. Closes the connections that had a write rejected, and returns their number.
    pub(crate) fn end_shedding(&self) -> usize {
        let mut table = self.table.lock();
        if table.shed_at.is_none() && !table.has_rejected_writes {
            return 0;
        }
        table.shed_at = None;
        table.has_rejected_writes = false;
        table.expected = HashMap::new();
        for tracked in table.connections.values_mut() {
            tracked.has_returned = false;
        }
        let rejected = table.take_connections(|tracked| tracked.has_rejected_write);
        drop(table);
        close_all(&rejected)
    }
}

fn close_all(connections: &[TrackedEntry]) -> usize {
    for tracked in connections {
        (tracked.close)();
    }
    connections.len()
}

impl TrackedTable {
    fn take_connections(&mut self, is_wanted: impl Fn(&TrackedEntry) -> bool) -> Vec<TrackedEntry> {
        let wanted = self.connections.extract_if(.., |_, tracked| is_wanted(tracked));
        wanted.map(|(_, tracked)| tracked).collect()
    }

    /// Returns false if the table is full.
    fn expect(&mut self, client: u64, now: Instant) -> bool {
        if self.expected.len() >= MAX_EXPECTED_CLIENTS {
            return false;
        }
        let clients = self.expected.entry(client);
        let clients = clients.or_insert(ExpectedClients { count: 0, since: now });
        clients.count += 1;
        clients.since = now;
        true
    }

    fn take_expected(&mut self, client: u64) -> bool {
        let Some(clients) = self.expected.get_mut(&client) else {
            return false;
        };
        clients.count -= 1;
        if clients.count == 0 {
            self.expected.remove(&client);
        }
        true
    }
}

impl TrackedConnection {
    /// Records that a write on this connection was rejected because quorum was lost.
    pub fn note_rejected_write(&self) {
        let mut table = self.connections.table.lock();
        if let Some(tracked) = table.connections.get_mut(&self.number) {
            tracked.has_rejected_write = true;
            table.has_rejected_writes = true;
        }
    }
}

impl Drop for TrackedConnection {
    fn drop(&mut self) {
        let mut table = self.connections.table.lock();
        let Some(tracked) = table.connections.remove(&self.number) else {
            return;
        };
        // The client has already tried the other members, so its next connection is not shed either.
        if let Some(now) = table.shed_at
            && tracked.has_returned
        {
            table.expect(tracked.client, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(connections: &Arc<ConnectionTracker>, client: &str, now: Instant) -> TrackedConnection {
        connections.begin(client, None, Box::new(|| {}), now)
    }

    #[test]
    fn a_client_leaves_after_a_third_of_its_lease() {
        for (period_s, expected_ms) in [(Some(4), 2_500), (Some(18), 6_000), (Some(60), 10_000), (None, 5_000)] {
            let found = grace_period(period_s.map(Duration::from_secs));
            assert_eq!(found.as_millis(), expected_ms, "{period_s:?}");
        }
    }

    #[test]
    fn a_client_is_shed_once_in_each_outage() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let connections = Arc::<ConnectionTracker>::default();
        let _first = begin(&connections, "a", at(0));
        assert_eq!(connections.shed(at(10), at(14)), 0);
        assert_eq!(connections.shed(at(10), at(15)), 1);

        let returned = begin(&connections, "a", at(16));
        let _newcomer = begin(&connections, "b", at(16));
        assert_eq!(connections.shed(at(10), at(20)), 0);
        assert_eq!(connections.shed(at(10), at(500)), 1, "only the newcomer");
        drop(returned);
        let _reconnected = begin(&connections, "a", at(501));
        assert_eq!(connections.shed(at(10), at(600)), 0);

        assert_eq!(connections.end_shedding(), 0);
        assert_eq!(connections.shed(at(700), at(705)), 1);
    }

    #[test]
    fn a_connection_with_a_rejected_write_is_closed_once_when_the_quorum_returns() {
        let connections = Arc::<ConnectionTracker>::default();
        let _reader = begin(&connections, "reader", Instant::now());
        let writer = begin(&connections, "writer", Instant::now());
        writer.note_rejected_write();
        assert_eq!(connections.end_shedding(), 1);
        assert_eq!(connections.end_shedding(), 0);
    }

    #[test]
    fn every_second_poll_is_rejected() {
        let now = Instant::now();
        let connections = ConnectionTracker::default();
        assert!(!connections.sheds_poll("a", now));
        connections.shed(now, now);
        assert_eq!([0; 3].map(|_| connections.sheds_poll("a", now)), [true, false, true]);
    }
}
