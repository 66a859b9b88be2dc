//! State shared by all ZooKeeper connections: the member, limits, counters and the connection table.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use orana_core::ClientThrottle;
use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;

use super::client_connection::ClientConnection;
use super::output_budget::OutputBudget;
use super::response_cache::ResponseCache;
use super::response_queue::CloseState;
use super::settings::ZooKeeperSettings;
use super::stats::ZooKeeperCounters;
use super::subscribers::ListReaders;

/// The ZooKeeper protocol adapter, one for each listening address.
pub struct ZooKeeperAdapter {
    pub(super) member: MemberHandle,
    pub(super) access: Arc<orana_access::AccessControl>,
    pub(super) config: Arc<ZooKeeperSettings>,
    pub(crate) stats: ZooKeeperCounters,
    /// Set when the port opens.
    pub(crate) port: OnceLock<orana_api::status::PortStatus>,
    pub(super) response_cache: ResponseCache,
    pub(super) connections: Mutex<HashMap<u64, Arc<ClientConnection>, ahash::RandomState>>,
    pub(super) list_readers: Mutex<ListReaders>,
    /// Makes the keys of `list_readers`.
    pub(super) path_hasher: ahash::RandomState,
    /// The accounts of the sessions that have logged in at this member.
    pub(super) session_accounts: Mutex<HashMap<orana_state::LeaseId, orana_access::Caller>>,
    /// Limits log lines about clients, by address.
    log_throttle: Mutex<ClientThrottle>,
    pub(crate) output_budget: Arc<OutputBudget>,
    /// True while a connection is closing to free queued output.
    evicting: AtomicBool,
    pub(super) started: Instant,
    /// Set when the server stops: the time after which no connection reads further requests.
    stop_deadline: OnceLock<Instant>,
    next_id: AtomicU64,
}

impl ZooKeeperAdapter {
    /// Creates the protocol adapter of this member.
    pub fn new(
        member: MemberHandle,
        config: Arc<ZooKeeperSettings>,
        access: Arc<orana_access::AccessControl>,
    ) -> Arc<ZooKeeperAdapter> {
        let output_budget = OutputBudget::new(config.transport.max_unread_bytes);
        Arc::new(ZooKeeperAdapter {
            member,
            config,
            stats: ZooKeeperCounters::default(),
            access,
            port: OnceLock::new(),
            response_cache: ResponseCache::new(output_budget.clone()),
            output_budget,
            evicting: AtomicBool::new(false),
            connections: Mutex::default(),
            list_readers: Mutex::default(),
            path_hasher: ahash::RandomState::new(),
            session_accounts: Mutex::default(),
            log_throttle: Mutex::new(ClientThrottle::for_log()),
            started: Instant::now(),
            stop_deadline: OnceLock::new(),
            next_id: AtomicU64::new(1),
        })
    }

    pub(super) fn next_connection_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Tells all connections to close when their client pauses, and at the latest after `drain_timeout`. Each
    /// one answers the requests that it has read.
    pub(super) fn stop(&self, drain_timeout: Duration) {
        self.stop_deadline.get_or_init(|| Instant::now() + drain_timeout);
        for connection in self.connections.lock().values() {
            connection.wakeup.notify();
        }
    }

    /// If the queued output of all clients exceeds its limit, closes the connection with the most queued
    /// bytes. Only one connection closes at a time, because the bytes it frees may be enough.
    pub(super) fn enforce_output_budget(&self) {
        if !self.output_budget.is_exceeded() || self.evicting.swap(true, Ordering::AcqRel) {
            return;
        }
        let mostly_shared = self.output_budget.is_mostly_shared();
        let queued_bytes = |connection: &ClientConnection| {
            let queue = connection.queue.lock();
            let (own, shared) = queue.unread_bytes();
            let bytes = if mostly_shared { shared } else { own };
            (bytes > 0 && queue.close_state == CloseState::Open).then_some(bytes)
        };
        let largest = {
            let connections = self.connections.lock();
            let candidates = connections
                .values()
                .filter_map(|connection| Some((queued_bytes(connection)?, connection)));
            candidates
                .max_by_key(|(bytes, _)| *bytes)
                .map(|(_, connection)| connection.clone())
        };
        // If none was closed, all candidates are closing already.
        if !largest.is_some_and(|largest| largest.evict()) {
            self.evicting.store(false, Ordering::Release);
        }
    }

    /// Called when a connection has closed and freed its queued output.
    pub(super) fn on_connection_closed(&self, closed: &ClientConnection) {
        if closed.is_evicted.load(Ordering::Relaxed) {
            self.evicting.store(false, Ordering::Release);
            self.enforce_output_budget();
        }
    }

    /// Logs an error of a client, rate-limited per client address and in total.
    pub(super) fn log_client_error(&self, peer: SocketAddr, what: std::fmt::Arguments<'_>) {
        let admitted = self.log_throttle.lock().admit(peer.ip(), Instant::now());
        if let Some(withheld) = admitted {
            tracing::warn!(%peer, withheld, "{what}");
        }
    }

    pub(super) fn stop_deadline(&self) -> Option<Instant> {
        self.stop_deadline.get().copied()
    }

    /// Number of open connections.
    pub(crate) fn connection_count(&self) -> usize {
        self.connections.lock().len()
    }
}
