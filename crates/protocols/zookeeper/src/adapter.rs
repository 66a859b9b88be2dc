//! State shared by all ZooKeeper connections: the member, limits, counters and the connection table.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use orana_core::ClientThrottle;
use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;

use crate::client_connection::ClientConnection;
use crate::output_budget::OutputBudget;
use crate::response_cache::ResponseCache;
use crate::response_queue::CloseState;
use crate::settings::ZooKeeperSettings;
use crate::stats::ZooKeeperCounters;
use crate::subscribers::ListReaders;

/// The ZooKeeper protocol adapter, one for each listening address.
pub struct ZooKeeperAdapter {
    pub(crate) member: MemberHandle,
    pub(crate) catalog: Arc<orana_catalog::Catalog>,
    pub(crate) access: Arc<orana_access::AccessControl>,
    pub(crate) config: Arc<ZooKeeperSettings>,
    /// The counters for the four-letter words and the metrics.
    pub stats: ZooKeeperCounters,
    /// Set when the port opens.
    pub port: OnceLock<orana_api::status::PortStatus>,
    pub(crate) response_cache: ResponseCache,
    pub(crate) connections: Mutex<HashMap<u64, Arc<ClientConnection>, ahash::RandomState>>,
    pub(crate) list_readers: Mutex<ListReaders>,
    /// Makes the keys of `list_readers`.
    pub(crate) path_hasher: ahash::RandomState,
    /// The accounts of the sessions that have logged in at this member.
    pub(crate) session_accounts: Mutex<HashMap<orana_state::LeaseId, orana_access::Caller>>,
    /// Limits log lines about clients, by address.
    log_throttle: Mutex<ClientThrottle>,
    /// The memory of output that clients have not read yet.
    pub output_budget: Arc<OutputBudget>,
    /// True while a connection is closing to free queued output.
    evicting: AtomicBool,
    pub(crate) started: Instant,
    /// Set when the server stops: the time after which no connection reads further requests.
    stop_deadline: OnceLock<Instant>,
    next_id: AtomicU64,
}

impl ZooKeeperAdapter {
    /// Creates the protocol adapter of this member.
    pub fn new(
        catalog: Arc<orana_catalog::Catalog>,
        config: Arc<ZooKeeperSettings>,
        access: Arc<orana_access::AccessControl>,
    ) -> Arc<ZooKeeperAdapter> {
        let output_budget = OutputBudget::new(config.transport.max_unread_bytes);
        Arc::new(ZooKeeperAdapter {
            member: catalog.member().clone(),
            catalog,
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

    pub(crate) fn next_connection_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Tells all connections to close when their client pauses, and at the latest after `drain_timeout`. Each
    /// one answers the requests that it has read.
    pub(crate) fn stop(&self, drain_timeout: Duration) {
        self.stop_deadline.get_or_init(|| Instant::now() + drain_timeout);
        for connection in self.connections.lock().values() {
            connection.wakeup.notify();
        }
    }

    /// If the queued output of all clients exceeds its limit, closes the connection with the most queued
    /// bytes. Only one connection closes at a time, because the bytes it frees may be enough.
    pub(crate) fn enforce_output_budget(&self) {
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
    pub(crate) fn on_connection_closed(&self, closed: &ClientConnection) {
        if closed.is_evicted.load(Ordering::Relaxed) {
            self.evicting.store(false, Ordering::Release);
            self.enforce_output_budget();
        }
    }

    /// Logs an error of a client, rate-limited per client address and in total.
    pub(crate) fn log_client_error(&self, peer: SocketAddr, what: std::fmt::Arguments<'_>) {
        let admitted = self.log_throttle.lock().admit(peer.ip(), Instant::now());
        if let Some(withheld) = admitted {
            tracing::warn!(%peer, withheld, "{what}");
        }
    }

    pub(crate) fn stop_deadline(&self) -> Option<Instant> {
        self.stop_deadline.get().copied()
    }

    /// Number of open connections.
    pub fn connection_count(&self) -> usize {
        self.connections.lock().len()
    }
}
