//! Starts and stops one member: store, state, Raft engine and background tasks, in this order.
//!
//! ```text
//!  start: lock and open the store ─▶ snapshot ─▶ State ─▶ RaftEngine replays the log ─▶ leader ─▶ MemberHandle
//!  tasks: proposer (group commit) · maintenance (leases, snapshots) · disk recovery · fan-out (threads)
//! ```

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_state::{Command, log_format};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use crate::cluster::membership::MemberAddresses;
use crate::cluster::synchronizer::Synchronizer;
use crate::cluster::{ClusterConfig, ClusterMember, MemberQueryHandler};
use crate::error::{MemberError, SizeViolation, StartError, UnknownOutcome};
use crate::leases::LeaseDeadlines;
use crate::leases::lost_connections::LostConnections;
use crate::leases::mass_expiry::MassExpiryConfig;
use crate::limits::disk_reserve::DiskReserve;
use crate::limits::state_limit::{StateGuard, StateLimits};
use crate::limits::subscription_budget::SubscriptionBudget;
use crate::maintenance::{self, sweep_interval};
use crate::member_handle::MemberHandle;
use crate::peer::{
    self, ClusterId, HandshakeRejection, MemberId, PROTOCOL_VERSION, PeerHello, PeerLinks, PeerTransport, TcpTransport,
};
use crate::proposer::{MAX_COMMAND_BYTES, Proposer, encoded_bytes, lease_in_use};
use crate::provisional::{self, ProvisionalRegistry};
use crate::raft::RaftEngine;
use crate::recovery::disk_recovery::DiskRecovery;
use crate::recovery::restore::{self, StartProgress};
use crate::recovery::skipped_commands;
use crate::replica::Replica;
use crate::store::{DiskUsage, MemberIdentity, MemberStore, StoreOptions};
use crate::watches::fan_out::FanOutPool;
use crate::watches::{EventWindows, WatchRegistry};

/// Configuration of a member.
#[derive(Clone, Debug)]
pub struct MemberConfig {
    /// The data directory, which holds the log and the snapshots.
    pub dir: PathBuf,
    /// Resolution of lease deadlines.
    pub tick: Duration,
    /// How long child events of a busy directory may be delayed to coalesce them.
    pub event_windows: EventWindows,
    /// Maximum bytes of commands that are submitted but not applied. Above it, protocol adapters stop reading
    /// from clients.
    pub max_outstanding_bytes: usize,
    /// Writes are rejected while fewer bytes than this are free on the disk.
    pub disk_reserve: u64,
    /// Bytes of log after which a snapshot is written.
    pub snapshot_log_bytes: u64,
    /// Number of log entries after which a snapshot is written.
    pub snapshot_log_entries: u64,
    /// Maximum time for which a write waits for a majority of the members.
    pub write_timeout: Duration,
    /// Interval between two searches for containers and expired TTL nodes.
    pub reap_interval: Duration,
    /// The sizes from which growth is rejected.
    pub state_limits: StateLimits,
    /// The memory for the watches and subscriptions of all clients, in bytes.
    pub max_subscription_bytes: usize,
    /// When the expiry of leases is held back.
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
            event_windows: EventWindows::default(),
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

/// Status of a member.
#[derive(Clone, Debug)]
pub struct MemberStatus {
    /// The id of this member.
    pub member: MemberId,
    /// `leader`, `follower`, `candidate`, `learner` or `shutdown`.
    pub role: &'static str,
    /// Current Raft term.
    pub term: u64,
    /// Index of the first log entry that was not purged.
    pub first_log: u64,
    /// Index of the last log entry.
    pub last_log: u64,
    /// Index of the last applied log entry.
    pub last_applied: u64,
    /// Index of the last log entry that is part of a snapshot.
    pub last_snapshot: u64,
    /// Number of committed log entries that this member has not applied, as far as it knows.
    pub lag: u64,
    /// Whether a majority of the members is connected, as far as this member knows.
    pub has_quorum: bool,
    /// Set if this member was removed from its cluster. It serves no clients then. The text tells the operator
    /// what to do.
    pub removal: Option<String>,
    /// How long this member has been the leader. `None` if it is not.
    pub leading_for: Option<Duration>,
    /// Number of requests at this member that wait until it has seen all acknowledged writes.
    pub pending_syncs: usize,
    /// Disk usage.
    pub disk: DiskUsage,
    /// True while writes are rejected because free disk space is below the reserve.
    pub writes_rejected: bool,
    /// Why the disk does not work. The member only answers reads then, and tries again by itself.
    pub disk_failure: Option<String>,
    /// Time since the start.
    pub uptime: Duration,
}

pub(crate) struct LocalMember {
    pub(crate) replica: Arc<Replica>,
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) raft: Arc<RaftEngine>,
    pub(crate) disk: Arc<DiskReserve>,
    pub(crate) cluster: Arc<ClusterMember>,
    pub(crate) synchronizer: Arc<Synchronizer>,
    pub(crate) lost_connections: LostConnections,
    pub(crate) provisional: ProvisionalRegistry,
    pub(crate) state_guard: StateGuard,
    pub(crate) subscriptions: Arc<SubscriptionBudget>,
    started: Instant,
    stopping: watch::Sender<bool>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Tasks for the other members. They end when this member is dropped.
    _peer_tasks: JoinSet<()>,
}

impl LocalMember {
    /// Starts a member and returns once it can serve requests. Without `cluster` it is a cluster of one.
    ///
    /// # Errors
    /// [`StartError`] if the data directory is in use, corrupted or not writable.
    pub(crate) async fn start(
        config: MemberConfig,
        cluster: Option<ClusterConfig>,
        progress: watch::Sender<StartProgress>,
    ) -> Result<MemberHandle, StartError> {
        let started = Instant::now();
        let is_alone = cluster.is_none();
        let (store, replica, identity) = {
            let (config, progress) = (config.clone(), progress.clone());
            let opened = crate::runtime::blocking::spawn_blocking(move || open_state(&config, &progress));
            opened.await.map_err(StartError::Interrupted)??
        };
        let member = MemberId(identity.member);
        // A member without a log has agreed to form a cluster, but does not belong to it yet.
        let has_log = !store.indexes().is_empty() || store.purged()?.is_some();
        let claimed_log_format = cluster.as_ref().and_then(|cluster| cluster.claimed_log_format);
        let hello = PeerHello {
            protocol: PROTOCOL_VERSION,
            log_format: claimed_log_format.unwrap_or(log_format::LATEST),
            used_log_format: replica.state.read().log_format(),
            cluster: identity.cluster.filter(|_| has_log).map(ClusterId),
            member,
            incarnation: replica.incarnation(),
            binary_version: env!("CARGO_PKG_VERSION").to_owned(),
            purpose: None,
        };
        if hello.log_format < hello.used_log_format {
            return Err(StartError::LogFormat(HandshakeRejection::LogFormat {
                used: hello.used_log_format,
                readable: hello.log_format,
            }));
        }
        let (transport, peers): (Arc<dyn PeerTransport>, _) = match &cluster {
            Some(cluster) => (
                cluster.transport.clone(),
                cluster.peers.iter().chain(&cluster.join).cloned().collect(),
            ),
            None => (Arc::new(TcpTransport), Vec::new()),
        };
        let links = Arc::new(PeerLinks::new(transport, hello, &peers));
        let raft = Arc::new(RaftEngine::start(member, store, replica.clone(), links.clone()).await?);
        let disk = Arc::new(DiskReserve::new(config.dir.clone(), config.disk_reserve));
        let max_outstanding = config.max_outstanding_bytes;
        let proposer = Arc::new(Proposer::new(replica.clone(), disk.clone(), max_outstanding));
        let cluster_member = Arc::new(ClusterMember::new(
            member,
            raft.clone(),
            proposer.clone(),
            replica.clone(),
            links,
        ));
        let (stopping, stop) = watch::channel(false);
        let mut peer_tasks = JoinSet::new();
        match cluster {
            None => start_alone(member, &raft).await?,
            Some(cluster) => {
                cluster_member.set_addresses(MemberAddresses {
                    peer: cluster.peer_address.unwrap_or_default(),
                    client: cluster.client_address,
                });
                let listener = (cluster.listen)().map_err(StartError::PeerPort)?;
                peer_tasks.spawn(peer::serve(listener, cluster_member.clone(), stop));
                cluster_member.watch_removal(&mut peer_tasks)?;
                cluster_member
                    .find_cluster(&cluster.peers, cluster.join.as_deref(), &progress)
                    .await?;
                cluster_member.confirm_cluster()?;
                cluster_member.start_tasks(&mut peer_tasks, sweep_interval(&config), cluster.peers);
            }
        }
        if is_alone {
            raft.wait_until_ready(None, &progress).await?;
            raft.stop_clock();
        } else {
            cluster_member.catch_up(&progress).await?;
            cluster_member
                .check_other_clusters()
                .await
                .map_err(StartError::OtherCluster)?;
        }
        replica.lease_deadlines.reset(&replica.read_state(), Instant::now());
        let synchronizer = Arc::new(Synchronizer::default());
        {
            let (synchronizer, member, replica) = (synchronizer.clone(), cluster_member.clone(), replica.clone());
            let timeout = config.write_timeout;
            peer_tasks.spawn(async move { synchronizer.run(&member, &replica, timeout).await });
        }
        let recovery = DiskRecovery {
            directory: config.dir.clone(),
            raft: raft.clone(),
            disk: disk.clone(),
            cluster: cluster_member.clone(),
            is_alone,
        };
        let local = Arc::new(LocalMember {
            synchronizer,
            replica,
            proposer,
            raft,
            disk,
            cluster: cluster_member,
            lost_connections: LostConnections::default(),
            provisional: ProvisionalRegistry::new(
                config.provisional_registrations,
                config.mass_expiry.min_remaining_percent,
            ),
            state_guard: StateGuard::new(config.state_limits.clone(), started),
            subscriptions: SubscriptionBudget::new(config.max_subscription_bytes),
            started,
            stopping,
            tasks: Mutex::default(),
            _peer_tasks: peer_tasks,
        });
        let proposer_task = {
            let (proposer, raft) = (local.proposer.clone(), local.raft.clone());
            tokio::spawn(async move { proposer.run(&raft).await })
        };
        let runtime = config.maintenance_runtime.clone().unwrap_or_else(Handle::current);
        let maintenance_task = runtime.spawn(maintenance::run(Arc::downgrade(&local), config));
        let recovery_task = tokio::spawn(recovery.run());
        local
            .tasks
            .lock()
            .extend([proposer_task, maintenance_task, recovery_task]);
        if !is_alone {
            let handler = Arc::downgrade(&local) as Weak<dyn MemberQueryHandler>;
            local.cluster.query_handlers.lock().insert(provisional::TOPIC, handler);
            let task = runtime.spawn(provisional::run(Arc::downgrade(&local)));
            local.tasks.lock().push(task);
            provisional::wait_for_merges(&local).await;
        }
        Ok(MemberHandle::new(local))
    }

    pub(crate) fn status(&self) -> MemberStatus {
        let raft = self.raft.status();
        MemberStatus {
            member: raft.member,
            role: raft.role,
            term: raft.term,
            first_log: raft.last_purged + 1,
            last_log: raft.last_log,
            last_applied: raft.last_applied,
            last_snapshot: raft.last_snapshot,
            lag: raft.lag,
            has_quorum: self.cluster.has_quorum(),
            removal: self.cluster.removal().map(ToString::to_string),
            leading_for: raft.leading_for,
            pending_syncs: self.synchronizer.unanswered(),
            disk: self
                .raft
                .store()
                .map_or_else(|_| DiskUsage::default(), |store| store.disk_usage()),
            writes_rejected: self.disk.is_low(),
            disk_failure: self.disk.failure().map(|failure| failure.to_string()),
            uptime: self.started.elapsed(),
        }
    }

    /// Rejects a command that must not be proposed. Otherwise it returns the memory that the command takes.
    pub(crate) fn admit(&self, command: &Command) -> Result<usize, MemberError> {
        if self.cluster.has_lost_quorum() && lease_in_use(&command.action).is_none() {
            return Err(self.explain_missing_quorum());
        }
        let needed = command.needed_log_format();
        if !log_format::is_usable(needed, || self.replica.state.read_recursive().log_format()) {
            return Err(MemberError::OldLogFormat(needed));
        }
        let used = self.replica.memory_bytes() + self.proposer.outstanding_bytes() as u64;
        self.admit_size(command, used)
    }

    /// Rejects a command that is too large by itself, or for a state of `used` bytes.
    pub(crate) fn admit_size(&self, command: &Command, used: u64) -> Result<usize, MemberError> {
        let bytes = encoded_bytes(command);
        if bytes > MAX_COMMAND_BYTES {
            return Err(MemberError::TooLarge(SizeViolation::Bytes {
                bytes,
                limit: MAX_COMMAND_BYTES,
            }));
        }
        if command.is_too_deep() {
            return Err(MemberError::TooLarge(SizeViolation::Depth));
        }
        let bytes = bytes + command.overhead_bytes();
        if self.state_guard.has_room(used + bytes as u64) {
            return Ok(bytes);
        }
        let stored_bytes = |path: &str| {
            let state = self.replica.state.read_recursive();
            state.node(path).and_then(|node| node.data()).map_or(0, <[u8]>::len)
        };
        if let Some(growth) = command.growth(stored_bytes) {
            self.state_guard.admit(growth, used, bytes as u64)?;
        }
        Ok(bytes)
    }

    pub(crate) fn explain_missing_quorum(&self) -> MemberError {
        if let Some(removal) = self.cluster.removal() {
            return MemberError::Removed(removal.clone());
        }
        self.disk
            .failure()
            .map_or(MemberError::NoQuorum, MemberError::DiskFailure)
    }

    /// Checks whether the member accepts writes now.
    pub(crate) fn check_writable(&self) -> Result<(), MemberError> {
        if !self.cluster.has_quorum() {
            return Err(self.explain_missing_quorum());
        }
        let used = self.replica.memory_bytes();
        let limit = self.state_guard.max_bytes();
        if used >= limit {
            return Err(MemberError::StateFull { used, limit });
        }
        self.disk.admit(false, 0)
    }

    pub(crate) async fn stop(&self, timeout: Duration) {
        self.cluster.hand_over(timeout).await;
        self.proposer.close();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        let mut tasks = tasks.into_iter();
        if let Some(mut proposer_task) = tasks.next()
            && tokio::time::timeout(timeout, &mut proposer_task).await.is_err()
        {
            tracing::warn!("shutdown timeout reached: some writes were not completed");
            proposer_task.abort();
            self.proposer.wait_for_permit_expiry().await;
            self.proposer.fail_all(UnknownOutcome::Stopped);
        }
        for task in tasks {
            task.abort();
            // It may be starting a new engine.
            let _ = task.await;
        }
        self.stopping.send_replace(true);
        self.raft.shut_down().await;
    }
}

/// Makes the only member of a cluster of one its leader.
async fn start_alone(member: MemberId, raft: &RaftEngine) -> Result<(), StartError> {
    if raft.is_initialized().await? {
        let members = raft.members().len();
        if members > 1 {
            return Err(StartError::MissingPeers { members });
        }
        // No other member can be the leader, so there is no need to wait for the election timeout.
        return raft.elect().await;
    }
    // No other member needs an address to reach this one.
    raft.initialize(BTreeMap::from([(member, MemberAddresses::default())]))
        .await
}

/// Opens the store and restores the state from its snapshot.
fn open_state(
    config: &MemberConfig,
    progress: &watch::Sender<StartProgress>,
) -> Result<(Arc<MemberStore>, Arc<Replica>, MemberIdentity), StartError> {
    let (store, opened) = MemberStore::open(&config.dir, StoreOptions::default())?;
    for report in opened.warnings() {
        tracing::warn!("{report}");
    }
    let identity = match store.member()? {
        Some(identity) => identity,
        None => {
            let identity = MemberIdentity {
                member: random()?,
                cluster: None,
            };
            store.save_member(identity)?;
            identity
        }
    };
    let state = restore::restore_state(&store, progress)?;
    let watches = Arc::new(WatchRegistry::new(config.event_windows));
    let lease_deadlines = LeaseDeadlines::default();
    let fan_out = FanOutPool::start().map_err(StartError::Threads)?;
    let mut replica = Replica::new(state, watches, lease_deadlines, fan_out, identity.member, random()?);
    replica.skipped = skipped_commands::read(&config.dir)?;
    Ok((Arc::new(store), Arc::new(replica), identity))
}

/// A random number that is not one of the small numbers with a meaning of their own.
fn random() -> Result<u64, StartError> {
    let number = getrandom::u64().map_err(StartError::Random)?;
    Ok(number | 1 << 32)
}
