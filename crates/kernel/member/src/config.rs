//! The settings of a member, as plain values.

use std::path::PathBuf;
use std::time::Duration;

use tokio::runtime::Handle;

use crate::leases::mass_expiry::MassExpiryConfig;
use crate::limits::state_limit::StateLimits;

/// Configuration of a member.
#[derive(Clone, Debug)]
pub struct MemberConfig {
    /// The data directory, which holds the log and the snapshots.
    pub dir: PathBuf,
    /// Resolution of lease deadlines.
    pub tick: Duration,
    /// How long the changes of a busy topic may be held back to coalesce them. Zero turns coalescing off.
    pub max_push_delay: Duration,
    /// Maximum bytes of commands that are submitted but not applied. Above it, protocol adapters stop reading
    /// from clients.
    pub max_outstanding_bytes: usize,
    /// Writes are rejected while fewer bytes than this are free on the disk.
    pub disk_reserve: u64,
    /// Bytes of log after which a snapshot is written.
    pub snapshot_log_bytes: u64,
    /// Number of log entries after which a snapshot is written.
    pub snapshot_log_entries: u64,
    /// Maximum time for which a write waits for a quorum.
    pub write_timeout: Duration,
    /// Interval between two searches for containers and expired TTL nodes.
    pub reap_interval: Duration,
    /// The sizes from which growth is rejected.
    pub state_limits: StateLimits,
    /// The memory for the watches and subscriptions of all clients, in bytes.
    pub max_subscription_bytes: usize,
    /// The settings of self-preservation.
    pub mass_expiry: MassExpiryConfig,
    /// Time after which the providers of a lost connection may be hidden. Zero means that they stay listed.
    pub lost_connection_grace: Duration,
    /// Whether leased instances are registered in memory while there is no quorum.
    pub provisional_registrations: bool,
    /// Runs the searches for expired leases and nodes, which must not delay the heartbeats of a cluster.
    /// `None` is the runtime that starts the member.
    pub maintenance_runtime: Option<Handle>,
}

impl MemberConfig {
    /// The data directory, with settings for a program that contains a small member: events are not delayed,
    /// the whole disk may be used, and snapshots are rare.
    pub fn new(dir: impl Into<PathBuf>) -> MemberConfig {
        MemberConfig {
            dir: dir.into(),
            tick: Duration::from_millis(200),
            max_push_delay: Duration::ZERO,
            max_outstanding_bytes: 1 << 20,
            disk_reserve: 0,
            snapshot_log_bytes: 1 << 30,
            snapshot_log_entries: 1 << 30,
            write_timeout: Duration::from_secs(10),
            reap_interval: Duration::from_secs(60),
            state_limits: StateLimits::default(),
            max_subscription_bytes: usize::MAX,
            mass_expiry: MassExpiryConfig::default(),
            lost_connection_grace: Duration::from_secs(3),
            provisional_registrations: true,
            maintenance_runtime: None,
        }
    }
}
