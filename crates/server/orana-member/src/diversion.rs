//! Sends clients away from a member without quorum, whichever protocol they use.
//!
//! ```text
//!  no majority ─▶ each client is sent away once ─┬─▶ it finds the majority and stays there
//!                                                └─▶ it comes back, and is served until the majority returns
//!  the majority returns ─▶ each connection with a refused write is closed, so that its client registers again
//! ```
//!
//! No client is sent away while too many other members are known to be down for a quorum. This file reads no clock.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::panic_policy::Mutex;

/// Elections take less, and the shortest usual sessions (5 s) last longer.
const MIN_PATIENCE: Duration = Duration::from_millis(2500);
/// Leaves time to notice the loss and to connect again within 15 s.
const MAX_PATIENCE: Duration = Duration::from_secs(10);
const PATIENCE_WITHOUT_LEASE: Duration = Duration::from_secs(5);
/// Time in which a client has tried all other members.
const RETURN_TIMEOUT: Duration = Duration::from_secs(90);
/// Further clients are sent away again when they come back.
const MAX_EXPECTED_CLIENTS: usize = 200_000;

/// Closes a connection. It must not block.
type CloseFunction = Box<dyn Fn() + Send + Sync>;

/// The clients that are connected to this member.
#[derive(Default)]
pub(crate) struct ClientStays {
    table: Mutex<StayTable>,
    hasher: ahash::RandomState,
}

/// A connection, or a request that waits. The member closes it when its client must move. Dropping the value ends
/// that.
pub struct ClientStay {
    stays: Arc<ClientStays>,
    number: u64,
}

#[derive(Default)]
struct StayTable {
    /// Sorted, so that a simulated member closes them in the same order in each run.
    stays: BTreeMap<u64, StayEntry>,
    next_number: u64,
    /// The clients that were sent away, by the hash of their name.
    expected: HashMap<u64, ExpectedClients>,
    /// The last call of [`ClientStays::divert`]; `None` while there is a quorum.
    diverted_at: Option<Instant>,
    has_refused_writes: bool,
}

struct StayEntry {
    client: u64,
    arrived: Instant,
    patience: Duration,
    has_returned: bool,
    has_refused_write: bool,
    close: CloseFunction,
}

/// Several clients of one host can have the same name.
struct ExpectedClients {
    count: usize,
    since: Instant,
}

/// How long a client stays at a member without quorum.
///
/// The leader of the others has received the last renewal at most a third of the period before the contact was
/// lost. So if the client leaves after another third, it has a third to continue elsewhere.
fn patience(lease_period: Option<Duration>) -> Duration {
    match lease_period {
        Some(period) => (period / 3).clamp(MIN_PATIENCE, MAX_PATIENCE),
        None => PATIENCE_WITHOUT_LEASE,
    }
}

impl ClientStays {
    pub(crate) fn begin(
        self: &Arc<Self>,
        client: impl Hash,
        lease_period: Option<Duration>,
        close: CloseFunction,
        now: Instant,
    ) -> ClientStay {
        let client = self.hasher.hash_one(client);
        let mut table = self.table.lock();
        let entry = StayEntry {
            client,
            arrived: now,
            patience: patience(lease_period),
            has_returned: table.take_expected(client),
            has_refused_write: false,
            close,
        };
        let number = table.next_number;
        table.next_number += 1;
        table.stays.insert(number, entry);
        ClientStay {
            stays: self.clone(),
            number,
        }
    }

    /// Whether a client that polls must be rejected now. Its next request is served.
    pub(crate) fn diverts_poll(&self, client: impl Hash, now: Instant) -> bool {
        let client = self.hasher.hash_one(client);
        let mut table = self.table.lock();
        if table.diverted_at.is_none() || table.take_expected(client) {
            return false;
        }
        table.expect(client, now)
    }

    /// The other members may have had quorum without this one since `since`. Closes the connections whose
    /// time is over, and returns their number.
    pub(crate) fn divert(&self, since: Instant, now: Instant) -> usize {
        let mut table = self.table.lock();
        table.diverted_at = Some(now);
        table.expected.retain(|_, clients| now < clients.since + RETURN_TIMEOUT);
        let due = table.take_stays(|stay| !stay.has_returned && now >= stay.arrived.max(since) + stay.patience);
        for stay in &due {
            table.expect(stay.client, now);
        }
        drop(table);
        close_all(&due)
    }

    /// This member has quorum. Closes the connections with a rejected write, and returns their number.
    pub(crate) fn end_diversion(&self) -> usize {
        let mut table = self.table.lock();
        if table.diverted_at.is_none() && !table.has_refused_writes {
            return 0;
        }
        table.diverted_at = None;
        table.has_refused_writes = false;
        table.expected = HashMap::new();
        for stay in table.stays.values_mut() {
            stay.has_returned = false;
        }
        let refused = table.take_stays(|stay| stay.has_refused_write);
        drop(table);
        close_all(&refused)
    }
}

fn close_all(stays: &[StayEntry]) -> usize {
    for stay in stays {
        (stay.close)();
    }
    stays.len()
}

impl StayTable {
    fn take_stays(&mut self, is_wanted: impl Fn(&StayEntry) -> bool) -> Vec<StayEntry> {
        let wanted = self.stays.extract_if(.., |_, stay| is_wanted(stay));
        wanted.map(|(_, stay)| stay).collect()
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

impl ClientStay {
    /// A write of the client was rejected for lack of a quorum.
    pub fn note_refused_write(&self) {
        let mut table = self.stays.table.lock();
        if let Some(stay) = table.stays.get_mut(&self.number) {
            stay.has_refused_write = true;
            table.has_refused_writes = true;
        }
    }
}

impl Drop for ClientStay {
    fn drop(&mut self) {
        let mut table = self.stays.table.lock();
        let Some(stay) = table.stays.remove(&self.number) else {
            return;
        };
        // The client has found no other member, so its next request is served, too.
        if let Some(now) = table.diverted_at
            && stay.has_returned
        {
            table.expect(stay.client, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(stays: &Arc<ClientStays>, client: &str, now: Instant) -> ClientStay {
        stays.begin(client, None, Box::new(|| {}), now)
    }

    #[test]
    fn a_client_leaves_after_a_third_of_its_lease() {
        for (period_s, expected_ms) in [(Some(4), 2_500), (Some(18), 6_000), (Some(60), 10_000), (None, 5_000)] {
            let found = patience(period_s.map(Duration::from_secs));
            assert_eq!(found.as_millis(), expected_ms, "{period_s:?}");
        }
    }

    #[test]
    fn a_client_is_sent_away_once_in_each_outage() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let stays = Arc::<ClientStays>::default();
        let _first = begin(&stays, "a", at(0));
        assert_eq!(stays.divert(at(10), at(14)), 0);
        assert_eq!(stays.divert(at(10), at(15)), 1);

        let returned = begin(&stays, "a", at(16));
        let _newcomer = begin(&stays, "b", at(16));
        assert_eq!(stays.divert(at(10), at(20)), 0);
        assert_eq!(stays.divert(at(10), at(500)), 1, "only the newcomer");
        drop(returned);
        let _reconnected = begin(&stays, "a", at(501));
        assert_eq!(stays.divert(at(10), at(600)), 0);

        assert_eq!(stays.end_diversion(), 0);
        assert_eq!(stays.divert(at(700), at(705)), 1);
    }

    #[test]
    fn a_connection_with_a_refused_write_is_closed_once_when_the_majority_returns() {
        let stays = Arc::<ClientStays>::default();
        let _reader = begin(&stays, "reader", Instant::now());
        let writer = begin(&stays, "writer", Instant::now());
        writer.note_refused_write();
        assert_eq!(stays.end_diversion(), 1);
        assert_eq!(stays.end_diversion(), 0);
    }

    #[test]
    fn every_second_poll_is_refused() {
        let now = Instant::now();
        let stays = ClientStays::default();
        assert!(!stays.diverts_poll("a", now));
        stays.divert(now, now);
        assert_eq!([0; 3].map(|_| stays.diverts_poll("a", now)), [true, false, true]);
    }
}
