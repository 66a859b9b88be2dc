//! Bounds what clients can make the server hold, over all client ports, and finds out where a client comes from.
//! It knows no request of any protocol.
//!
//! ```text
//!  listener ─▶ a place in the ledger ─▶ header of a proxy ─▶ first bytes ─▶ TLS ─▶ protocol adapter
//!                                                                                     │ AdmittedClient
//!                                           login · RequestPermit · ByteClaim ◀───────╯
//! ```
//!
//! At a limit, the client that causes it pays. A connection without a login gives way to a new one, an address
//! cannot take the last places, and the bytes that have waited longest are dropped first. A client counts as logged
//! in once it has any role, also as an anonymous client.

mod byte_budget;
mod client;
mod first_bytes;
mod ledger;
mod limits;
mod listener;
mod request_permit;
mod route;
mod settings;
mod supervisor;
#[cfg(test)]
mod tests;
mod unauthenticated_sessions;

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use orana_core::ClientThrottle;
use orana_member::panic_policy::Mutex;

use self::byte_budget::ByteBudget;
pub use self::byte_budget::ByteClaim;
pub(crate) use self::byte_budget::UNCOUNTED_BYTES;
pub use self::client::AdmittedClient;
use self::ledger::ConnectionLedger;
use self::limits::AdmissionLimits;
pub use self::limits::LimitReached;
pub(crate) use self::listener::stopped;
pub use self::listener::{ClientListener, OpenedConnection};
use self::request_permit::RequestCounts;
pub use self::request_permit::RequestPermit;
use self::route::{AddressGroup, TrustedProxies};
pub use self::route::{ClientRoute, is_loopback};
pub use self::settings::{HostCapacity, TransportSettings};
pub(crate) use self::supervisor::PlainRequestHandler;
pub use self::supervisor::{GrpcHandler, GrpcServer, RpcSupervisor};
pub use self::unauthenticated_sessions::UnauthenticatedSession;
use self::unauthenticated_sessions::UnauthenticatedSessions;
use crate::scheduler::Scheduler;

/// Interval at which the connections without a login are checked.
const SWEEP_INTERVAL: Duration = Duration::from_millis(250);

/// A port for clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortKind {
    /// ZooKeeper clients.
    ZooKeeper,
    /// The `dubbo://` registry.
    Dubbo,
    /// Dubbo's `MonitorService`.
    Monitor,
    /// The HTTP API and the console.
    Http,
    /// Nacos clients, over HTTP and gRPC.
    Nacos,
    /// The second Nacos port, which serves only gRPC.
    NacosGrpc,
    /// Eureka clients.
    Eureka,
}

/// The limits and the present use of all client ports of one member.
pub struct Admission {
    limits: AdmissionLimits,
    /// Decides which of the admitted requests run first.
    pub scheduler: Arc<Scheduler>,
    proxies: TrustedProxies,
    ledger: Mutex<ConnectionLedger>,
    requests: Mutex<RequestCounts>,
    sessions: Mutex<UnauthenticatedSessions>,
    /// Requests that are incomplete or wait for their turn.
    received: ByteBudget,
    /// Responses that clients have not read. The ZooKeeper protocol adapter counts its own.
    unsent: ByteBudget,
    counters: [PortCounters; PortKind::ALL.len()],
    log_throttle: Mutex<ClientThrottle>,
    next_id: AtomicU64,
}

/// Totals of one port since the start of the server.
#[derive(Default)]
pub struct PortCounters {
    /// Connections that were admitted.
    pub accepted: AtomicU64,
    /// Connections that were rejected at a limit.
    pub rejected: AtomicU64,
    /// Closed by this module: for a limit, a timeout, a failed handshake or a wrong protocol.
    pub dropped: AtomicU64,
    /// Requests that were rejected at a limit.
    pub rejected_requests: AtomicU64,
}

/// The present use, for the metrics.
pub struct AdmissionUsage {
    /// Open connections.
    pub connections: usize,
    /// Open connections that have not logged in yet.
    pub connections_without_login: usize,
    /// The effective `max-connections`.
    pub max_connections: usize,
    /// Bytes of requests that are incomplete or wait for their turn.
    pub received_bytes: usize,
    /// Bytes of responses that clients have not read yet.
    pub unsent_bytes: usize,
}

impl PortKind {
    const ALL: [PortKind; 7] = [
        PortKind::ZooKeeper,
        PortKind::Dubbo,
        PortKind::Monitor,
        PortKind::Http,
        PortKind::Nacos,
        PortKind::NacosGrpc,
        PortKind::Eureka,
    ];

    /// The setting with its address.
    pub fn setting(self) -> &'static str {
        match self {
            PortKind::ZooKeeper => "zookeeper",
            PortKind::Dubbo => "dubbo",
            PortKind::Monitor => "monitor",
            PortKind::Http => "http",
            PortKind::Nacos => "nacos",
            PortKind::NacosGrpc => "nacos-grpc",
            PortKind::Eureka => "eureka",
        }
    }

    fn speaks_http1(self) -> bool {
        matches!(self, PortKind::Http | PortKind::Nacos | PortKind::Eureka)
    }

    fn speaks_dubbo(self) -> bool {
        matches!(self, PortKind::Dubbo | PortKind::Monitor)
    }
}

impl Admission {
    /// `open_files` is the limit of the process, if it has one.
    pub fn new(config: &TransportSettings, host: HostCapacity) -> Arc<Admission> {
        let limits = AdmissionLimits::new(config, host);
        if limits.is_limited_by_files {
            tracing::info!(
                open_files = host.open_files,
                "the open file limit allows {} connections from clients, fewer than `max-connections` or the memory would; raise it \
                 with `ulimit -n` or `LimitNOFILE`",
                limits.connections
            );
        }
        Arc::new(Admission {
            limits,
            scheduler: Arc::new(Scheduler::new(limits.requests_per_address)),
            proxies: TrustedProxies(config.trusted_proxies.clone()),
            ledger: Mutex::default(),
            requests: Mutex::default(),
            sessions: Mutex::default(),
            received: ByteBudget::of_requests(config),
            unsent: ByteBudget::of_responses(config),
            counters: Default::default(),
            log_throttle: Mutex::new(ClientThrottle::for_log()),
            next_id: AtomicU64::new(0),
        })
    }

    /// Closes the connections that do not log in, until the server stops.
    pub async fn run(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            self.sweep(Instant::now());
        }
    }

    fn sweep(&self, now: Instant) {
        let waiting = self.ledger.lock().without_login();
        for client in waiting {
            if let Some(reason) = client.overdue(now) {
                client.close(reason);
            }
        }
        self.sessions.lock().expire(now);
    }

    /// The totals of one port since the start.
    pub fn counters(&self, port: PortKind) -> &PortCounters {
        &self.counters[port as usize]
    }

    /// The sum of one counter over all ports.
    pub fn total(&self, counter: fn(&PortCounters) -> &AtomicU64) -> u64 {
        self.counters.iter().map(|port| counter(port).load(Relaxed)).sum()
    }

    /// The current use of the limits, for the metrics.
    pub fn usage(&self) -> AdmissionUsage {
        let (connections, connections_without_login) = self.ledger.lock().counts();
        AdmissionUsage {
            connections,
            connections_without_login,
            max_connections: self.limits.connections,
            received_bytes: self.received.bytes(),
            unsent_bytes: self.unsent.bytes(),
        }
    }

    fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Relaxed)
    }

    fn warn(&self, port: PortKind, peer: SocketAddr, what: impl Display) {
        let admitted = self.log_throttle.lock().admit(peer.ip(), Instant::now());
        if let Some(withheld) = admitted {
            tracing::warn!(%peer, port = port.setting(), withheld, "{what}");
        }
    }
}
