//! Assembles and starts a member: store, state, Raft engine and background tasks, in this order.
//!
//! ```text
//!  start: lock and open the store ─▶ snapshot ─▶ State ─▶ RaftEngine replays the log ─▶ leader ─▶ MemberHandle
//!  tasks: proposer (group commit) · maintenance (leases, snapshots) · disk recovery · fan-out (threads)
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use orana_core::BoxFuture;
use orana_state::log_format;
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::cluster::membership::MemberAddresses;
use crate::cluster::synchronizer::Synchronizer;
use crate::cluster::{ClusterConfig, ClusterMember};
use crate::config::MemberConfig;
use crate::error::StartError;
use crate::health::HealthMonitor;
use crate::health::digests::Checkpoints;
use crate::leases::LeaseDeadlines;
use crate::leases::lost_connections::LostConnections;
use crate::limits::disk_reserve::DiskReserve;
use crate::limits::state_limit::StateGuard;
use crate::limits::subscription_budget::SubscriptionBudget;
use crate::local_member::{LocalMember, MemberTasks};
use crate::maintenance::{self, sweep_interval};
use crate::member_handle::MemberHandle;
use crate::peer::{
    self, ClusterId, HandshakeRejection, MemberId, PROTOCOL_VERSION, PeerHello, PeerLinks, PeerTransport, TcpTransport,
};
use crate::proposer::Proposer;
use crate::provisional;
use crate::provisional::registry::ProvisionalRegistry;
use crate::raft::RaftEngine;
use crate::recovery::disk_recovery::DiskRecovery;
use crate::recovery::{restore, skipped_commands};
use crate::replica::Replica;
use crate::start_progress::StartProgress;
use crate::store::{MemberIdentity, MemberStore, StoreOptions, resync};
use crate::watches::WatchRegistry;
use crate::watches::fan_out::FanOutPool;

impl MemberHandle {
    /// Starts a member and returns once it can serve requests. Reports the steps to `progress`.
    ///
    /// # Errors
    /// [`StartError`] if the data directory is in use, corrupted or not writable.
    #[inline(never)]
    pub fn start(
        config: MemberConfig,
        progress: watch::Sender<StartProgress>,
    ) -> BoxFuture<'static, Result<MemberHandle, StartError>> {
        Box::pin(async move { start(config, None, progress).await })
    }

    /// Starts a member of a cluster and returns once it can serve requests. Waits until the cluster has
    /// formed.
    ///
    /// # Errors
    /// [`StartError`] if the data directory is in use, corrupted or not writable.
    #[inline(never)]
    pub fn start_member(
        config: MemberConfig,
        cluster: ClusterConfig,
        progress: watch::Sender<StartProgress>,
    ) -> BoxFuture<'static, Result<MemberHandle, StartError>> {
        Box::pin(async move { start(config, Some(cluster), progress).await })
    }
}

/// Starts a member and returns once it can serve requests. Without `cluster` it is a cluster of one.
///
/// # Errors
/// [`StartError`] if the data directory is in use, corrupted or not writable.
async fn start(
    config: MemberConfig,
    cluster: Option<ClusterConfig>,
    progress: watch::Sender<StartProgress>,
) -> Result<MemberHandle, StartError> {
    let tasks = MemberTasks::new();
    let monitor = tasks.monitor.clone();
    tokio::select! {
        biased;
        // A member whose peer listener has failed would otherwise wait for its cluster forever.
        failure = monitor.wait_for_failure() => Err(StartError::Task(failure)),
        member = Box::pin(assemble(config, cluster, progress, tasks)) => member,
    }
}

async fn assemble(
    config: MemberConfig,
    cluster: Option<ClusterConfig>,
    progress: watch::Sender<StartProgress>,
    tasks: MemberTasks,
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
    let has_log = store.has_log()?;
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
        cluster.as_ref(),
    ));
    let may_start_without_quorum = cluster.as_ref().is_some_and(|cluster| cluster.may_start_without_quorum);
    match cluster {
        None => start_alone(member, &raft).await?,
        Some(cluster) => {
            cluster_member.set_addresses(MemberAddresses {
                peer: cluster.peer_address.unwrap_or_default(),
                client: cluster.client_address,
            });
            let listener = (cluster.listen)().map_err(StartError::PeerPort)?;
            let serving = peer::serve(listener, cluster_member.clone(), tasks.peer_port.stopping());
            tasks.peer_port.spawn_graceful("peer-listener", serving);
            cluster_member.watch_removal(&tasks.cluster)?;
            cluster_member
                .find_cluster(&cluster.peers, cluster.join.as_deref(), &progress)
                .await?;
            cluster_member.confirm_cluster()?;
            cluster_member.start_tasks(&tasks.cluster, sweep_interval(&config), cluster.peers);
        }
    }
    if is_alone {
        raft.wait_until_ready(None, &progress).await?;
        raft.stop_clock();
    } else {
        cluster_member.catch_up(may_start_without_quorum, &progress).await?;
        cluster_member
            .check_other_clusters()
            .await
            .map_err(StartError::OtherCluster)?;
    }
    // This must precede the first write, which could otherwise carry a wrong time into the log.
    let mut health = HealthMonitor::new(cluster_member.clone(), raft.clone(), proposer.clone());
    health.check().await;
    tasks.cluster.spawn_critical("member-health", health.run());
    replica.lease_deadlines.reset(&replica.read_state(), Instant::now());
    // A member with an empty disk may replace one that had clients.
    let may_have_had_clients = has_log || replica.read_state().stats().leases > 0;
    let local = Arc::new(LocalMember {
        tasks,
        synchronizer: Arc::new(Synchronizer::default()),
        replica,
        proposer,
        raft,
        disk,
        cluster: cluster_member,
        lost_connections: LostConnections::default(),
        lost_connection_grace: config.lost_connection_grace,
        provisional: ProvisionalRegistry::new(
            config.provisional_registrations,
            config.mass_expiry.min_remaining_percent,
        ),
        state_guard: StateGuard::new(config.state_limits.clone(), started),
        subscriptions: SubscriptionBudget::new(config.max_subscription_bytes),
        started,
        may_have_had_clients,
    });
    spawn_tasks(&local, config, is_alone);
    if !is_alone {
        provisional::answer_queries(&local);
        provisional::wait_for_merges(&local).await;
    }
    Ok(MemberHandle { local })
}

/// Spawns the tasks of a member that has caught up. The member owns them, so they get its parts or a weak reference.
fn spawn_tasks(local: &Arc<LocalMember>, config: MemberConfig, is_alone: bool) {
    let tasks = &local.tasks;

    let synchronizer = local.synchronizer.clone();
    let cluster = local.cluster.clone();
    let replica = local.replica.clone();
    let timeout = config.write_timeout;
    let synchronizing = async move { synchronizer.run(&cluster, &replica, timeout).await };
    tasks.cluster.spawn_critical("read-synchronizer", synchronizing);

    let proposer = local.proposer.clone();
    let raft = local.raft.clone();
    let proposing = async move { proposer.run(&raft).await };
    tasks.proposer.spawn_graceful("proposer", proposing);

    let recovery = DiskRecovery {
        directory: config.dir.clone(),
        raft: local.raft.clone(),
        disk: local.disk.clone(),
        cluster: local.cluster.clone(),
        is_alone,
    };
    tasks.maintenance.spawn_critical("disk-recovery", recovery.run());

    // The remaining tasks scan the state, which must not delay Raft heartbeats.
    let runtime = config.maintenance_runtime.clone().unwrap_or_else(Handle::current);
    let _entered = runtime.enter();
    if !is_alone {
        let checkpoints = &local.replica.checkpoints;
        tasks
            .maintenance
            .spawn_restarting("state-digests", checkpoints, Checkpoints::run);
    }
    let maintaining = maintenance::run(Arc::downgrade(local), config);
    tasks.maintenance.spawn_critical("member-maintenance", maintaining);
    if !is_alone {
        let registering = provisional::run(Arc::downgrade(local));
        tasks
            .maintenance
            .spawn_critical("provisional-registrations", registering);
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
    if let Some(location) = resync::set_aside_if_marked(&config.dir)? {
        tracing::warn!(location = %location.display(), "resyncing: the previous data is kept for diagnosis");
    }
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
    let watches = Arc::new(WatchRegistry::new(config.max_push_delay));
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
