//! The settings that all client ports share.

use std::time::Duration;

/// The limits of the client ports. Each field is the server setting of the same name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransportSettings {
    /// The proxies whose word about the address and the scheme of a client counts.
    pub trusted_proxies: Vec<ipnet::IpNet>,
    /// Maximum length of a request frame, without the length prefix.
    pub max_request_bytes: usize,
    /// Maximum number of connections over all client ports; 0 derives it from the memory.
    pub max_connections: usize,
    /// Maximum number of connections from one address; 0 chooses it by the present use.
    pub max_connections_per_address: usize,
    /// Maximum bytes of requests that are incomplete or wait for their turn, over all ports.
    pub max_received_bytes: usize,
    /// Maximum number of accepted but unanswered requests of one connection.
    pub max_requests_per_connection: usize,
    /// Maximum bytes queued for one connection.
    pub max_out_queue_bytes: usize,
    /// Maximum bytes queued for all connections together.
    pub max_unread_bytes: usize,
    /// Time in which a new connection must send its first request.
    pub handshake_timeout: Duration,
    /// Time after which a silent connection of a `dubbo://` application is closed; also the period of its
    /// lease.
    pub dubbo_session_timeout: Duration,
}

/// What the host allows this process to use.
#[derive(Clone, Copy, Debug)]
pub struct HostCapacity {
    /// The open file limit; `None` if there is none.
    pub open_files: Option<u64>,
    /// The memory of the host or the container, in bytes.
    pub memory_bytes: usize,
}

impl TransportSettings {
    /// The limit in bytes for incomplete requests, and again for writes that wait for the log. It always has room for two
    /// requests of the maximum size.
    pub fn received_bytes_limit(&self) -> usize {
        self.max_received_bytes.max(self.max_request_bytes.saturating_mul(2))
    }
}

impl Default for TransportSettings {
    fn default() -> TransportSettings {
        TransportSettings {
            trusted_proxies: Vec::new(),
            // ZooKeeper's default (`jute.maxbuffer`), to which clients are tuned.
            max_request_bytes: 1_048_575,
            max_connections: 0,
            max_connections_per_address: 0,
            max_received_bytes: 64 << 20,
            // ZooKeeper's default (`globalOutstandingLimit`), but applied to each connection.
            max_requests_per_connection: 1_000,
            max_out_queue_bytes: 64 << 20,
            // Enough for eight connections with a full output queue, or for 25 KiB on each of
            // `max-connections`.
            max_unread_bytes: 512 << 20,
            handshake_timeout: Duration::from_secs(10),
            // An application of Dubbo 2.7 reconnects within this time after a server restart: it checks the
            // connection every 3 s and registers again 5 to 10 s later.
            dubbo_session_timeout: Duration::from_secs(40),
        }
    }
}

impl TransportSettings {
    /// `max-connections`, or by default as many as fit into half of the memory.
    pub(super) fn connection_limit(&self, host: HostCapacity) -> usize {
        /// A gRPC connection with its subscriptions, which is the most expensive kind.
        const CONNECTION_BYTES: usize = 48 << 10;
        match self.max_connections {
            0 => host.memory_bytes / 2 / CONNECTION_BYTES,
            given => given,
        }
    }
}

#[cfg(test)]
impl HostCapacity {
    pub(crate) const UNLIMITED: HostCapacity = HostCapacity {
        open_files: None,
        memory_bytes: 8 << 30,
    };
}
