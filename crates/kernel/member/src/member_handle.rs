//! The public interface of a member: submit commands, read the state, watch paths, renew leases.

use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::Timestamp;
use orana_core::registry::NO_QUORUM_SUFFIX;
use orana_state::{Command, CommandOutcome, InstanceObserver, LeaseId, State, StateStats};
use tokio::sync::{Notify, watch};

use crate::cluster::membership::{ChangeError, ChangeRequest, MemberAddresses, MemberReport};
use crate::cluster::shedding::TrackedConnection;
use crate::cluster::{Answers, ClusterReport, MemberQuery};
use crate::error::{MemberError, MemberFailure};
use crate::leases::lost_connections::ConnectionLoss;
use crate::leases::{LeaseDeadline, lease_claim, lock_fence};
use crate::limits::state_limit::StateUsage;
use crate::limits::subscription_budget::SubscriptionBudget;
use crate::local_member::{LocalMember, MemberStatus};
use crate::pacing::PushPacer;
use crate::peer::{CallError, ClusterId, MemberId, PeerService};
use crate::recovery::backup::Backup;
use crate::replica::Completion;
use crate::runtime::supervisor::TaskMonitor;
use crate::simulation::{Bug, has_bug};
use crate::timings::WriteTimings;
use crate::watches::{WatchHandle, WatchObserver, WatchStats};

/// A cloneable handle to the local member.
#[derive(Clone)]
pub struct MemberHandle {
    pub(crate) local: Arc<LocalMember>,
}

impl MemberHandle {
    /// Submits a command and waits for its outcome. A submitted command takes effect even if the future is dropped.
    ///
    /// # Errors
    /// [`MemberError`] if the member could not process the command. A rejection by the state machine is part of
    /// the outcome.
    pub async fn propose(&self, command: Command) -> Result<CommandOutcome, MemberError> {
        self.local.propose(command).await
    }

    /// Submits a command without waiting. `completion` is called with `tag` when the outcome is known.
    /// Commands of one caller take effect in the order of submission. `bytes` is the approximate size of
    /// the command.
    pub fn submit(&self, command: Command, bytes: usize, completion: Arc<dyn Completion>, tag: u64) {
        self.local.submit(command, bytes, completion, tag);
    }

    /// Checks a command as [`MemberHandle::submit`] does, for a caller that must write something else first.
    ///
    /// # Errors
    /// If the command is too large, the state has no room for it, or there is no quorum.
    pub fn check_admission(&self, command: &Command) -> Result<(), MemberError> {
        self.local.admit(command).map(drop)
    }

    /// Submits a command whose outcome the caller does not need.
    pub fn submit_and_forget(&self, command: Command) {
        let bytes = 256 + command.data_len();
        self.submit(command, bytes, Arc::new(crate::replica::IgnoreOutcome), 0);
    }

    /// Returns false while too many bytes of commands are outstanding. Protocol adapters then stop reading from
    /// clients.
    pub fn has_capacity(&self) -> bool {
        self.local.proposer.has_capacity()
    }

    /// Waits until [`MemberHandle::has_capacity`] is true.
    pub async fn wait_for_capacity(&self) {
        self.local.proposer.wait_for_capacity().await;
    }

    /// Bytes of commands that were submitted and are not applied yet.
    pub fn outstanding_bytes(&self) -> usize {
        self.local.proposer.outstanding_bytes()
    }

    /// Reads the state of this member under a read lock. `read` must be short and must not block. Responses
    /// that it queues to a client are in order with the events of that client.
    pub fn read<R>(&self, read: impl FnOnce(&State) -> R) -> R {
        read(&self.local.replica.state.read())
    }

    /// Returns a copy of the state, for reads that take long. The copy is cheap: it shares memory with
    /// the original.
    pub fn clone_state(&self) -> State {
        self.read(State::clone)
    }

    /// Takes a backup of the state. It contains all writes that were acknowledged before the call, unless no
    /// quorum confirms this.
    pub async fn back_up(&self) -> Backup {
        let is_current = self.local.cluster.has_quorum() && self.catch_up().await.is_ok();
        Backup::new(self.clone_state(), self.local.cluster.hello().cluster, is_current)
    }

    /// Registers an observer. Dropping the returned handle removes all its watches.
    pub fn register_observer(&self, observer: Arc<dyn WatchObserver>) -> WatchHandle {
        self.local.replica.watches.register(observer)
    }

    /// The pacing policy and budget that the pushes of all protocols share.
    pub fn push_pacer(&self) -> &Arc<PushPacer> {
        &self.local.replica.watches.pacer
    }

    /// Reports that this member is too busy to read requests in time. Lease expiry is paused until a few seconds after
    /// the last report, and a closed connection is not treated as a client exit.
    pub fn note_overload(&self, now: Instant) {
        self.local.replica.lease_deadlines.overload.note_own(now);
    }

    /// Whether [`MemberHandle::note_overload`] was called in the last few seconds.
    pub fn is_overloaded(&self, now: Instant) -> bool {
        self.local.replica.lease_deadlines.overload.is_overloaded(now)
    }

    /// The observers of type `T` whose watch of this kind, or whose persistent watch, covers `path`.
    pub fn observers_of<T: WatchObserver>(&self, path: &str, kind: crate::WatchKind) -> Vec<Arc<T>> {
        self.local.replica.watches.observers_of(path, kind)
    }

    /// The holder of a lease at this member, if it has one of type `T`.
    pub fn lease_holder<T: crate::LeaseHolder>(&self, lease: LeaseId) -> Option<Arc<T>> {
        let holder: Arc<dyn std::any::Any + Send + Sync> =
            self.local.replica.lease_deadlines.holder(lease)?.upgrade()?;
        holder.downcast().ok()
    }

    /// The memory for the watches and subscriptions of clients.
    pub fn subscription_budget(&self) -> &Arc<SubscriptionBudget> {
        &self.local.subscriptions
    }

    /// The estimated size of the state, and the size from which new data is rejected.
    pub fn state_usage(&self) -> StateUsage {
        StateUsage {
            bytes: self.local.replica.memory_bytes(),
            max_bytes: self.local.state_guard.max_bytes(),
        }
    }

    /// How long flushes and commits take.
    pub fn timings(&self) -> &WriteTimings {
        &self.local.replica.timings
    }

    /// Counts watches, watched paths and observers.
    pub fn watch_stats(&self) -> WatchStats {
        self.local.replica.watches.stats()
    }

    /// Returns the deadline of a lease, or `None` if the lease does not exist or is being revoked.
    pub fn lease_deadline(&self, id: LeaseId) -> Option<Arc<LeaseDeadline>> {
        self.find_lease(id).filter(|deadline| !deadline.is_revoking())
    }

    /// Returns the deadline of a lease, or `None` if the lease does not exist. If it is being revoked, this
    /// can still fail.
    pub fn find_lease(&self, id: LeaseId) -> Option<Arc<LeaseDeadline>> {
        self.local.replica.lease_deadlines.get(id)
    }

    /// The ID of the cluster. A standalone server uses its member ID, which also lasts as long as its data.
    pub fn cluster_id(&self) -> ClusterId {
        let hello = self.local.cluster.hello();
        hello.cluster.unwrap_or(ClusterId(hello.member.0))
    }

    /// The cluster ID by which the SDK learns that no data was lost. Without quorum, it ends in [`NO_QUORUM_SUFFIX`].
    pub fn cluster_id_for_clients(&self) -> String {
        // A fork can begin before the member gives up waiting for an election.
        let lacks_quorum = self.has_lost_quorum() || self.is_provisional();
        let suffix = if lacks_quorum { NO_QUORUM_SUFFIX } else { "" };
        format!("{}{suffix}", self.cluster_id())
    }

    /// Whether a quorum is connected, as far as this member knows.
    pub fn has_quorum(&self) -> bool {
        self.local.cluster.has_quorum()
    }

    /// Checks that the leader learns of the renewals at this member.
    ///
    /// # Errors
    /// The reason why it does not. The client must try another member.
    pub fn check_quorum(&self) -> Result<(), MemberError> {
        if self.has_quorum() {
            Ok(())
        } else {
            Err(self.local.explain_missing_quorum())
        }
    }

    /// Whether quorum has been missing for longer than an election takes. Writes are rejected at once then.
    pub fn has_lost_quorum(&self) -> bool {
        self.local.cluster.has_lost_quorum()
    }

    /// The time since this member has started, or since its last outage has ended.
    pub fn connected_for(&self) -> Duration {
        self.local.cluster.connected_for()
    }

    /// Tracks a connection so that it can be shed. `close` is called at most once, to make the client reconnect, and
    /// must not block. `client` must identify the client across reconnects. `proxy` is the trusted proxy, if any, that
    /// forwarded the connection.
    pub fn track_connection(
        &self,
        client: impl Hash,
        lease_period: Option<Duration>,
        proxy: Option<IpAddr>,
        close: impl Fn() + Send + Sync + 'static,
    ) -> TrackedConnection {
        let connections = &self.local.cluster.connections;
        connections.begin(client, lease_period, proxy, Box::new(close), Instant::now())
    }

    /// [`MemberHandle::track_connection`] for a request that waits. Completes when its client must try another member.
    pub fn shed<C: Hash>(&self, client: C) -> impl Future<Output = ()> + Send + use<C> {
        let closed = Arc::new(Notify::new());
        let signal = closed.clone();
        let tracked = self.track_connection(client, None, None, move || signal.notify_one());
        async move {
            closed.notified().await;
            drop(tracked);
        }
    }

    /// Sheds polling clients, which stay with one member until a request fails. While [`MemberHandle::is_shedding`],
    /// every second call fails.
    ///
    /// # Errors
    /// The client must try another member. It is served if it comes back.
    pub fn admit_poll(&self, client: impl Hash) -> Result<(), MemberError> {
        let cluster = &self.local.cluster;
        if cluster.is_shedding() && cluster.connections.sheds_poll(client, Instant::now()) {
            return Err(self.local.explain_shedding());
        }
        Ok(())
    }

    /// Keeps a polling client from reading an outdated config after another member has announced a newer one. Unless the
    /// other members are known to be down, a member without quorum refuses the first reads, and all reads after
    /// [`MemberHandle::note_other_config_version`]. `reader` identifies the client and the config within
    /// `account`, so that no client can speak for another team's behind the same NAT address.
    ///
    /// # Errors
    /// The client must try another member.
    pub fn admit_config_read(&self, account: &str, reader: impl Hash) -> Result<(), MemberError> {
        let cluster = &self.local.cluster;
        if self.may_miss_writes() && cluster.connections.sheds_config_read(account, reader, Instant::now()) {
            return Err(MemberError::NoQuorum);
        }
        Ok(())
    }

    /// Records that a polling client has a version of a config that this member does not have.
    pub fn note_other_config_version(&self, account: &str, reader: impl Hash) {
        if self.may_miss_writes() {
            self.local
                .cluster
                .connections
                .note_other_version(account, reader, Instant::now());
        }
    }

    fn may_miss_writes(&self) -> bool {
        let cluster = &self.local.cluster;
        !cluster.has_quorum() && cluster.can_others_lead() && !has_bug(Bug::OutdatedConfigRead)
    }

    /// Whether a client on `host` may open a session here. If only the other members may have quorum, a host has to
    /// keep asking, because its writes would fail, and a session that the log lacks cannot move to another member.
    pub fn admit_session(&self, host: IpAddr, now: Instant) -> bool {
        let cluster = &self.local.cluster;
        !(cluster.is_isolated() && cluster.connections.sheds_session(host, now))
    }

    /// Whether quorum is missing, and it is too early to tell an election from the isolation of this member.
    pub fn may_be_isolated(&self) -> bool {
        let cluster = &self.local.cluster;
        !cluster.has_quorum() && !cluster.has_lost_quorum() && cluster.can_others_lead()
    }

    /// Whether clients should look for another member: this one is unfit, or has lost quorum while the others may have it.
    pub fn is_shedding(&self) -> bool {
        self.local.cluster.is_shedding()
    }

    /// Why a load balancer should send no clients here, for the operator. A member without quorum is ready, because all
    /// members may be in the same state, and clients can still read and register.
    pub fn reason_not_ready(&self) -> Option<String> {
        let unfit = self.local.cluster.health.lock().unfit;
        let reason = self.removal().or_else(|| unfit.map(|reason| reason.to_string()));
        // An operator who replaces one member after the other goes on when this one is ready.
        let joining = "this member has joined the cluster, but does not count toward quorum yet";
        reason.or_else(|| self.local.cluster.awaits_vote().then(|| joining.to_owned()))
    }

    /// The time against which to judge whether stored data has expired. It is [`wall_time`](crate::wall_time), except
    /// just after a start with a clock that may be wrong.
    pub fn expiry_time(&self) -> Timestamp {
        self.local.expiry_time()
    }

    /// Signals each backward correction of [`wall_time`](crate::wall_time).
    pub fn time_setbacks(&self) -> watch::Receiver<()> {
        self.local.replica.time_setbacks.subscribe()
    }

    /// Sends that signal without a correction, for the tests of its receivers.
    pub fn signal_time_setback(&self) {
        self.local.replica.time_setbacks.send_replace(());
    }

    /// How much longer this member's clients may be reconnecting or between polls, during which no member knows their
    /// subscriptions. `poll_interval` is the longest interval of a polling client.
    pub fn missing_clients_for(&self, poll_interval: Duration) -> Duration {
        let local = &self.local;
        let replaced_at = *local.replica.replaced_at.lock();
        let reconnecting = local
            .lost_connections
            .reconnecting_until(&local.loss_context(), replaced_at);
        let polling = local.may_have_had_clients.then(|| local.started + poll_interval);
        let until = reconnecting.max(polling);
        until.map_or(Duration::ZERO, |until| until.saturating_duration_since(Instant::now()))
    }

    /// False while quorum is lost and shortly afterward, when other members may have handed out leases that are not in
    /// the log yet.
    pub fn has_stable_quorum(&self) -> bool {
        self.local.cluster.has_stable_quorum()
    }

    /// Set if this member was removed from its cluster. It must not serve clients then. The text tells the
    /// operator what to do.
    pub fn removal(&self) -> Option<String> {
        self.local.cluster.removal().map(ToString::to_string)
    }

    /// A client has resumed a lease at this member. Other members then reject commands of its previous
    /// connection. If the client has resumed the lease elsewhere in the meantime, the holder is replaced.
    pub fn claim_lease(&self, id: LeaseId) {
        let attachments = self.read(|state| state.attachments(id));
        // A cluster of one needs only `LeaseDeadline::attach`, unless the client was connected to a member that has
        // since been removed.
        if attachments > 0 || self.local.raft.has_other_members() {
            lease_claim::submit(&self.local.proposer, id, attachments);
        }
    }

    /// Whether the lease may hold a lock that other members could give away. Its client must not be resumed
    /// before [`LeaseHolder::claimed`](crate::LeaseHolder::claimed) then, even if there is no quorum.
    pub fn lease_needs_claim(&self, id: LeaseId) -> bool {
        lock_fence::needs_confirmation(&self.local.raft, &self.local.replica, id)
    }

    /// False if the lease may hold a lock, and no leader with quorum has confirmed its renewals within a
    /// third of its period. The connection of its client must close without an answer then.
    pub fn may_serve_lease(&self, id: LeaseId, deadline: &LeaseDeadline, now: Instant) -> bool {
        lock_fence::may_serve(&self.local.raft, &self.local.replica, id, deadline, now)
    }

    /// Reports a connection that this member has not closed itself. Its instances leave the lists within seconds, unless
    /// the client returns or the other connections suggest that a proxy has restarted.
    pub fn report_lost_connection(&self, loss: ConnectionLoss, now: Instant) {
        let local = &self.local;
        local.lost_connections.report(loss, &local.replica.lease_deadlines, now);
    }

    /// The time until a lease expires unless it is renewed. `None` if the client renews it at another member.
    pub fn lease_remaining(&self, id: LeaseId, now: Instant) -> Option<Duration> {
        if self.is_provisional() {
            return self.provisional_lease_remaining(id);
        }
        let remaining = self.lease_deadline(id)?.remaining(now);
        (!remaining.is_zero() || self.local.raft.leader().is_own()).then_some(remaining)
    }

    /// Calls `completion` with [`CommandEffect::Synchronized`](orana_state::CommandEffect::Synchronized) once
    /// this member has applied all writes that any member acknowledged before the call.
    pub fn synchronize(&self, completion: Arc<dyn Completion>, tag: u64) {
        self.local.synchronizer.submit(completion, tag);
    }

    /// Waits until this member has applied all writes that any member acknowledged before the call.
    ///
    /// # Errors
    /// [`MemberError`] if no quorum has answered in time.
    pub async fn catch_up(&self) -> Result<(), MemberError> {
        self.local.catch_up().await
    }

    /// Whether the cluster has more than one member.
    pub fn has_other_members(&self) -> bool {
        self.local.raft.has_other_members()
    }

    /// Changes the members of the cluster, or makes another one the leader.
    ///
    /// # Errors
    /// The reason for which the change was rejected or has failed.
    pub async fn change_members(&self, change: ChangeRequest) -> Result<(), ChangeError> {
        self.local.cluster.change(change).await
    }

    /// Makes a member restart with an empty store and fetch the state of the cluster. Its data is kept for diagnosis.
    ///
    /// # Errors
    /// If the member does not respond, or the cluster would lose quorum without it.
    pub async fn resync_member(&self, member: MemberId) -> Result<(), ChangeError> {
        self.local.cluster.resync(member).await
    }

    /// Completes when this member must stop and start again for a resync.
    pub async fn wait_for_resync(&self) {
        self.local.cluster.resync_requested.notified().await;
    }

    /// Sets the function that counts the connections of clients for reports about this member.
    pub fn set_connection_counter(&self, count: impl Fn() -> usize + Send + Sync + 'static) {
        // Set once, at the start of the server.
        let _ = self.local.cluster.connection_counter.set(Box::new(count));
    }

    /// Adds an observer of all later changes of instances. It stays until the member stops.
    pub fn add_instance_observer(&self, observer: Arc<dyn InstanceObserver>) {
        self.local.replica.instance_observers.write().push(observer);
    }

    /// Answers queries of the type `Q` with `respond` for as long as `owner` lives. `respond` may block.
    pub fn answer<Q: MemberQuery, T: Send + Sync + 'static>(
        &self,
        owner: &Arc<T>,
        respond: fn(&T, Q) -> Result<Q::Answer, CallError>,
    ) {
        self.local.cluster.answer(Arc::downgrade(owner), respond);
    }

    /// Sends a query to all members, including this one.
    pub async fn ask<Q: MemberQuery>(&self, query: &Q) -> Answers<Q::Answer> {
        self.ask_within(query, Q::TIMEOUT).await
    }

    /// Like [`MemberHandle::ask`], but waits at most `timeout` for the other members.
    pub async fn ask_within<Q: MemberQuery>(&self, query: &Q, timeout: Duration) -> Answers<Q::Answer> {
        self.local.cluster.ask_all(query, timeout).await
    }

    /// Whether this member leads the cluster.
    pub fn is_leader(&self) -> bool {
        self.local.raft.leader().is_own()
    }

    /// Whether a change of several voters is not complete yet.
    pub fn is_changing_members(&self) -> bool {
        self.local.raft.ensemble().is_none()
    }

    /// The members of the cluster, as the leader sees them if it answers.
    pub async fn cluster_report(&self) -> ClusterReport {
        self.local.cluster.report().await
    }

    /// The members of the cluster with their addresses, as this one sees them. Only the leader knows which
    /// ones are reachable.
    pub fn members(&self) -> Vec<(MemberReport, MemberAddresses)> {
        self.local.raft.members()
    }

    /// Counts nodes, leases and bytes of the state.
    pub fn state_stats(&self) -> StateStats {
        self.read(State::stats)
    }

    /// Returns the current status.
    pub fn status(&self) -> MemberStatus {
        self.local.status()
    }

    /// Checks whether the member accepts writes now.
    ///
    /// # Errors
    /// The reason for which a write would be rejected.
    pub fn check_writable(&self) -> Result<(), MemberError> {
        self.local.check_writable()
    }

    /// Waits until the member fails because of a bug, and returns the reason. The process must then exit. A disk
    /// failure does not count, because the member continues once the disk works again.
    pub async fn wait_for_failure(&self) -> MemberFailure {
        tokio::select! {
            // Tasks exit when the engine fails, so its error is the root cause.
            biased;
            error = self.local.raft.wait_for_fault() => MemberFailure::Engine(error),
            failure = self.task_monitor().wait_for_failure() => MemberFailure::Task(failure),
        }
    }

    /// Reports on the background tasks of this member.
    pub fn task_monitor(&self) -> &TaskMonitor {
        &self.local.tasks.monitor
    }

    /// If this member leads, makes another one the leader, and waits up to `timeout` for that.
    pub async fn hand_over(&self, timeout: Duration) {
        self.local.cluster.hand_over(timeout).await;
    }

    /// Rejects new commands, waits up to `timeout` for the submitted commands, and closes the store.
    pub async fn stop(&self, timeout: Duration) {
        self.local.stop(timeout).await;
    }
}
