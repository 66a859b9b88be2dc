//! Sheds client connections from a member that has lost quorum or is unfit, for all protocols.
//!
//! ```text
//!  quorum lost ─▶ each client is disconnected ─┬─▶ it reconnects to a member that has quorum
//!                             ▲                └─▶ a load balancer sends it back, or it can reach nothing else
//!                             └──────────────────── it is served for a time that grows to minutes
//!  quorum restored ─▶ connections that had a write rejected are closed, so that their clients register again
//! ```
//!
//! Nothing is shed while so many other members are known to be down that they cannot have quorum either. Callers pass
//! in the current time.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::runtime::panic_policy::Mutex;

/// Longer than an election, but shorter than the shortest common session timeout (5 s).
const MIN_GRACE_PERIOD: Duration = Duration::from_millis(2500);
/// Leaves a client enough time to detect the disconnect and reconnect within 15 s.
const MAX_GRACE_PERIOD: Duration = Duration::from_secs(10);
const GRACE_PERIOD_WITHOUT_LEASE: Duration = Duration::from_secs(5);
/// How long a client is served after it has come back for the first and the second time. After that, the time doubles.
const MIN_BACKOFF: Duration = Duration::from_secs(5);
const MAX_BACKOFF: Duration = Duration::from_mins(4);
/// How long a shed client is remembered, which is long enough for it to try all other members.
const RETURN_TIMEOUT: Duration = Duration::from_secs(90);
/// Caps the table of shed clients. A client that does not fit is treated as new when it reconnects.
const MAX_EXPECTED_CLIENTS: usize = 200_000;
/// How many requests for a session a host must have made in vain. A Dubbo application opens two sessions.
const MIN_SESSION_REJECTIONS: u32 = 2;
/// How long a host must have asked for a session. A Java client with one address retries after 1 to 2 s, so its third
/// attempt succeeds.
const SESSION_REJECTION_PERIOD: Duration = Duration::from_secs(2);
/// How long such a host then gets sessions, before it has to look for another member again.
const SESSION_ADMISSION_PERIOD: Duration = Duration::from_secs(10);

/// How many reads of a config a polling client is refused before it gets one. The Java and Go clients try three times.
const REFUSED_CONFIG_READS: u32 = 2;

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
    /// The hosts that have asked for a new session while this member was isolated.
    session_requests: HashMap<IpAddr, SessionRequests>,
    /// The polling clients that have asked for a config while this member was isolated, by the hash of their account
    /// and then of client and config.
    config_readers: HashMap<u64, HashMap<u64, ConfigReader>>,
    /// The last call of [`ConnectionTracker::shed`]; `None` while there is a quorum.
    shed_at: Option<Instant>,
    has_rejected_writes: bool,
    /// When a client was last told to connect again.
    moved_at: Option<Instant>,
    /// When a connection last ended for any reason.
    closed_at: Option<Instant>,
}

struct TrackedEntry {
    client: u64,
    arrived: Instant,
    grace_period: Duration,
    /// The trusted proxy through which the connection has come.
    proxy: Option<IpAddr>,
    /// Set if the client has been shed before.
    backoff: Option<Backoff>,
    has_rejected_write: bool,
    close: CloseFunction,
}

/// Counts the shed clients with one identity, which several clients on a host can share.
struct ExpectedClients {
    count: usize,
    since: Instant,
    backoff: Backoff,
}

/// When a client that has come back is shed again.
#[derive(Clone, Copy)]
struct Backoff {
    attempts: u32,
    until: Instant,
}

impl Backoff {
    /// After one more attempt. Behind a load balancer, each attempt succeeds only by chance, so the first ones come soon.
    fn next(previous: Option<Backoff>, random: u64, now: Instant) -> Backoff {
        let attempts = previous.map_or(0, |previous| previous.attempts).saturating_add(1);
        let factor = 2_u32.saturating_pow(attempts.saturating_sub(2));
        let delay = MIN_BACKOFF.saturating_mul(factor).min(MAX_BACKOFF);
        let jitter = delay * (random % 100) as u32 / 200;
        Backoff {
            attempts,
            until: now + delay + jitter,
        }
    }
}

/// The recent requests of one host for new sessions. A host that keeps asking probably reaches no other member.
#[derive(Clone, Copy)]
struct SessionRequests {
    first: Instant,
    last: Instant,
    rejections: u32,
    admitted_until: Option<Instant>,
}

impl SessionRequests {
    fn new(now: Instant) -> SessionRequests {
        SessionRequests {
            first: now,
            last: now,
            rejections: 0,
            admitted_until: None,
        }
    }

    /// Records a request, and returns whether it gets a session.
    fn admit(&mut self, now: Instant) -> bool {
        if self.admitted_until.is_some_and(|until| now >= until) {
            *self = SessionRequests::new(now);
        }
        self.last = now;
        if self.rejections < MIN_SESSION_REJECTIONS || now < self.first + SESSION_REJECTION_PERIOD {
            self.rejections = self.rejections.saturating_add(1);
            return false;
        }
        self.admitted_until.get_or_insert(now + SESSION_ADMISSION_PERIOD);
        true
    }
}

/// What an isolated member knows about one polling client and one config.
#[derive(Clone, Copy)]
struct ConfigReader {
    last: Instant,
    refusals: u32,
    /// When the client last listened with a version that this member does not have.
    had_other_version_at: Option<Instant>,
}

impl ConfigReader {
    /// Records a read, and returns whether it is served. A client that has another version is running, and this member's
    /// version may be older. Any other client that keeps asking may be starting, and may reach no other member.
    fn admit(&mut self, now: Instant) -> bool {
        let is_running = self.had_other_version_at.is_some_and(|at| now < at + RETURN_TIMEOUT);
        let is_served = !is_running && self.refusals >= REFUSED_CONFIG_READS;
        self.refusals = if is_served { 0 } else { self.refusals.saturating_add(1) };
        is_served
    }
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
        proxy: Option<IpAddr>,
        close: CloseFunction,
        now: Instant,
    ) -> TrackedConnection {
        let client = self.hasher.hash_one(client);
        let mut table = self.table.lock();
        let entry = TrackedEntry {
            client,
            arrived: now,
            grace_period: grace_period(lease_period),
            proxy,
            backoff: table.take_expected(client),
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
        if table.shed_at.is_none() || table.take_expected(client).is_some() {
            return false;
        }
        table.expect(client, Backoff::next(None, random(), now), now)
    }

    /// Whether a request for a new session must be rejected now. A host that keeps asking is served.
    pub(crate) fn sheds_session(&self, host: IpAddr, now: Instant) -> bool {
        let mut table = self.table.lock();
        if table.shed_at.is_none() || table.session_requests.len() >= MAX_EXPECTED_CLIENTS {
            return false;
        }
        let requests = table.session_requests.entry(host);
        !requests.or_insert(SessionRequests::new(now)).admit(now)
    }

    /// Whether a polling client's read of a config must be refused now. `reader` identifies the client and the config.
    pub(crate) fn sheds_config_read(&self, account: &str, reader: impl Hash, now: Instant) -> bool {
        let (account, reader) = (self.hasher.hash_one(account), self.hasher.hash_one(reader));
        let mut table = self.table.lock();
        let reader = table.config_reader(account, reader, now);
        reader.is_some_and(|reader| !reader.admit(now))
    }

    /// Records that a polling client listens to a config with a version that this member does not have.
    pub(crate) fn note_other_version(&self, account: &str, reader: impl Hash, now: Instant) {
        let (account, reader) = (self.hasher.hash_one(account), self.hasher.hash_one(reader));
        if let Some(reader) = self.table.lock().config_reader(account, reader, now) {
            reader.had_other_version_at = Some(now);
        }
    }

    /// The number of connections through `proxy`, or through none, that have been open since before `time`.
    pub(crate) fn open_since(&self, proxy: Option<IpAddr>, time: Instant) -> usize {
        let table = self.table.lock();
        let connections = table.connections.values();
        connections
            .filter(|tracked| tracked.proxy == proxy && tracked.arrived < time)
            .count()
    }

    /// When the oldest open connection through a trusted proxy arrived.
    pub(crate) fn oldest_proxied(&self) -> Option<Instant> {
        let table = self.table.lock();
        let oldest = table.connections.values().find(|tracked| tracked.proxy.is_some());
        oldest.map(|tracked| tracked.arrived)
    }

    /// When a client was last told to connect again.
    pub(crate) fn moved_at(&self) -> Option<Instant> {
        self.table.lock().moved_at
    }

    /// When a connection last ended for any reason.
    pub(crate) fn closed_at(&self) -> Option<Instant> {
        self.table.lock().closed_at
    }

    /// Closes the connections whose grace period has elapsed, and returns their number. `since` is the earliest time
    /// at which the other members may have had quorum without this one.
    pub(crate) fn shed(&self, since: Instant, now: Instant) -> usize {
        let mut table = self.table.lock();
        table.shed_at = Some(now);
        table.expected.retain(|_, clients| now < clients.since + RETURN_TIMEOUT);
        table
            .session_requests
            .retain(|_, requests| now < requests.last + RETURN_TIMEOUT);
        for readers in table.config_readers.values_mut() {
            readers.retain(|_, reader| now < reader.last + MAX_BACKOFF);
        }
        let due = table.take_connections(|tracked| {
            now >= tracked.arrived.max(since) + tracked.grace_period && !tracked.is_in_backoff(now)
        });
        for tracked in &due {
            table.note_shed(tracked, now);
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
        table.session_requests = HashMap::new();
        table.config_readers = HashMap::new();
        for tracked in table.connections.values_mut() {
            tracked.backoff = None;
        }
        let rejected = table.take_connections(|tracked| tracked.has_rejected_write);
        drop(table);
        close_all(&rejected)
    }
}

/// Jitter is not worth failing for.
fn random() -> u64 {
    getrandom::u64().unwrap_or(0)
}

fn close_all(connections: &[TrackedEntry]) -> usize {
    for tracked in connections {
        (tracked.close)();
    }
    connections.len()
}

impl TrackedEntry {
    fn is_in_backoff(&self, now: Instant) -> bool {
        self.backoff.is_some_and(|backoff| now < backoff.until)
    }
}

impl TrackedTable {
    /// `None` if the account has used up its share of the table.
    fn config_reader(&mut self, account: u64, reader: u64, now: Instant) -> Option<&mut ConfigReader> {
        let share = MAX_EXPECTED_CLIENTS / self.config_readers.len().max(1);
        let readers = self.config_readers.entry(account).or_default();
        if readers.len() >= share && !readers.contains_key(&reader) {
            return None;
        }
        let reader = readers.entry(reader).or_insert(ConfigReader {
            last: now,
            refusals: 0,
            had_other_version_at: None,
        });
        reader.last = now;
        Some(reader)
    }

    fn note_shed(&mut self, tracked: &TrackedEntry, now: Instant) {
        self.expect(tracked.client, Backoff::next(tracked.backoff, random(), now), now);
        self.moved_at = Some(now);
    }

    fn take_connections(&mut self, is_wanted: impl Fn(&TrackedEntry) -> bool) -> Vec<TrackedEntry> {
        let wanted = self.connections.extract_if(.., |_, tracked| is_wanted(tracked));
        wanted.map(|(_, tracked)| tracked).collect()
    }

    /// Returns false if the table is full.
    fn expect(&mut self, client: u64, backoff: Backoff, now: Instant) -> bool {
        if self.expected.len() >= MAX_EXPECTED_CLIENTS {
            return false;
        }
        let clients = self.expected.entry(client);
        let clients = clients.or_insert(ExpectedClients {
            count: 0,
            since: now,
            backoff,
        });
        clients.count += 1;
        clients.backoff = backoff;
        clients.since = now;
        true
    }

    fn take_expected(&mut self, client: u64) -> Option<Backoff> {
        let clients = self.expected.get_mut(&client)?;
        let backoff = clients.backoff;
        clients.count -= 1;
        if clients.count == 0 {
            self.expected.remove(&client);
        }
        Some(backoff)
    }
}

impl TrackedConnection {
    /// Records that the client was told to move to another member.
    pub fn note_move(&self, now: Instant) {
        self.connections.table.lock().moved_at = Some(now);
    }

    /// Records that a write on this connection was rejected because quorum was lost.
    pub fn note_rejected_write(&self) {
        let mut table = self.connections.table.lock();
        if let Some(tracked) = table.connections.get_mut(&self.number) {
            tracked.has_rejected_write = true;
            table.has_rejected_writes = true;
        }
    }

    /// Sheds the client without its grace period, unless it has recently come back. If this returns true, the caller
    /// must close the connection.
    pub fn shed_early(&self, now: Instant) -> bool {
        let mut table = self.connections.table.lock();
        let Entry::Occupied(entry) = table.connections.entry(self.number) else {
            return false;
        };
        if entry.get().is_in_backoff(now) {
            return false;
        }
        let tracked = entry.remove();
        table.note_shed(&tracked, now);
        true
    }

    /// Records that the socket has closed.
    ///
    /// A request that waits for quorum can keep this guard alive for seconds. Until then, the connection would count as
    /// evidence that its proxy is still running, and the other clients of that proxy as crashed.
    pub fn note_closed(&self) {
        if !crate::simulation::has_bug(crate::simulation::Bug::LingeringConnection) {
            self.untrack();
        }
    }

    fn untrack(&self) {
        let mut table = self.connections.table.lock();
        table.closed_at = Some(Instant::now());
        let Some(tracked) = table.connections.remove(&self.number) else {
            return;
        };
        // The backoff carries over to the client's next connection or long poll.
        if let Some((now, backoff)) = table.shed_at.zip(tracked.backoff) {
            table.expect(tracked.client, backoff, now);
        }
    }
}

impl Drop for TrackedConnection {
    fn drop(&mut self) {
        self.untrack();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(connections: &Arc<ConnectionTracker>, client: &str, now: Instant) -> TrackedConnection {
        connections.begin(client, None, None, Box::new(|| {}), now)
    }

    #[test]
    fn a_client_leaves_after_a_third_of_its_lease() {
        for (period_s, expected_ms) in [(Some(4), 2_500), (Some(18), 6_000), (Some(60), 10_000), (None, 5_000)] {
            let found = grace_period(period_s.map(Duration::from_secs));
            assert_eq!(found.as_millis(), expected_ms, "{period_s:?}");
        }
    }

    #[test]
    fn a_client_that_keeps_coming_back_is_shed_less_and_less_often() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let connections = Arc::<ConnectionTracker>::default();
        let mut second = 0;
        for backoff in [5, 5, 5, 10, 20, 40, 80, 160, 240, 240] {
            let arrived = second;
            let _connection = begin(&connections, "a", at(arrived));
            while connections.shed(start, at(second)) == 0 {
                second += 1;
            }
            let served = second - arrived;
            assert!((backoff..=backoff * 3 / 2 + 1).contains(&served), "{served} s");
        }

        let _connection = begin(&connections, "a", at(second));
        assert_eq!(connections.end_shedding(), 0);
        assert_eq!(connections.shed(at(second), at(second + 5)), 1, "a new outage");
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
    fn a_client_that_has_come_back_is_not_shed_early() {
        let now = Instant::now();
        let connections = Arc::<ConnectionTracker>::default();
        assert!(begin(&connections, "a", now).shed_early(now));
        let returned = begin(&connections, "a", now);
        assert!(!returned.shed_early(now));
        assert!(returned.shed_early(now + 2 * MIN_BACKOFF));
    }

    #[test]
    fn only_a_host_that_keeps_asking_gets_a_session() {
        let cases: [(&str, &[u64], &[u64]); 6] = [
            ("retries", &[0, 1, 2, 3], &[2, 3]),
            ("slow retries", &[0, 60, 120], &[120]),
            ("the two sessions of one application", &[0, 5], &[]),
            ("applications that start together", &[0, 0, 0, 1, 1], &[]),
            ("occasional starts", &[0, 100, 200], &[]),
            ("a start after the admission", &[0, 1, 2, 11, 12, 13, 14], &[2, 11, 14]),
        ];
        for (name, request_seconds, expected) in cases {
            let start = Instant::now();
            let connections = ConnectionTracker::default();
            let mut admitted = request_seconds.to_vec();
            admitted.retain(|second| {
                let now = start + Duration::from_secs(*second);
                connections.shed(start, now);
                !connections.sheds_session(IpAddr::from([127, 0, 0, 1]), now)
            });
            assert_eq!(admitted, expected, "{name}");
        }
    }

    #[test]
    fn every_second_poll_is_rejected() {
        let now = Instant::now();
        let connections = ConnectionTracker::default();
        assert!(!connections.sheds_poll("a", now));
        connections.shed(now, now);
        assert_eq!([0; 3].map(|_| connections.sheds_poll("a", now)), [true, false, true]);
    }

    #[test]
    fn a_config_is_served_to_a_client_that_keeps_asking_unless_it_has_another_version() {
        let tracker = ConnectionTracker::default();
        let start = Instant::now();
        let refusals = |reader, now| [(); 6].map(|()| tracker.sheds_config_read("cart", reader, now));
        assert_eq!(refusals("starting", start), [true, true, false, true, true, false]);

        tracker.note_other_version("cart", "running", start);
        assert_eq!(refusals("running", start), [true; 6]);
        assert!(
            !tracker.sheds_config_read("cart", "running", start + RETURN_TIMEOUT),
            "it has restarted"
        );
    }

    #[test]
    fn an_account_that_fills_the_table_of_readers_affects_no_other() {
        let tracker = ConnectionTracker::default();
        let now = Instant::now();
        for reader in 0..MAX_EXPECTED_CLIENTS {
            assert!(tracker.sheds_config_read("dev", reader, now));
        }
        assert!(!tracker.sheds_config_read("dev", "one more", now));
        let refusals = [(); 3].map(|()| tracker.sheds_config_read("prod", "shop", now));
        assert_eq!(refusals, [true, true, false]);
    }
}
