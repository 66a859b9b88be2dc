//! The part of a member that the others see: executes their calls, and asks the leader for the latest writes.

mod change;
mod contact;
pub(crate) mod fingerprint;
mod formation;
pub mod membership;
mod query;
mod removal;
mod report;
mod resync;
pub(crate) mod shedding;
pub(crate) mod synchronizer;
mod upgrade;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use std::{fmt, io};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{Notify, watch};

use self::contact::{QuorumContact, RenewalReport, RenewalResponse};
use self::fingerprint::MemberFingerprint;
use self::formation::FormationStatus;
use crate::cluster::membership::{ChangeError, MemberRole};
use crate::cluster::shedding::ConnectionTracker;
use crate::error::{LeaderError, StartError};
use crate::health::{HealthStatus, StateCheck};
use crate::peer::{
    CallError, CallResult, ConnectionPurpose, HandshakeRejection, MemberId, PeerError, PeerHello, PeerLinks,
    PeerListener, PeerService, PeerTransport,
};
use crate::proposer::pause_guard::PauseGuard;
use crate::proposer::{ForwardRequest, Proposer};
use crate::raft::{Leadership, RaftEngine, method};
use crate::replica::Replica;
use crate::runtime::blocking::block_in_place;
use crate::runtime::panic_policy::Mutex;
use crate::runtime::supervisor::Supervisor;
use crate::start_progress::StartProgress;

pub use query::{Answers, MemberAnswer, MemberQuery, QueryEncoding, SilentMember};
pub(crate) use report::ConnectionCounter;
pub use report::{ClusterReport, MemberLoad, MemberSummary};

/// How long a member waits for another member's response to an ordinary call.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which a member counts as frozen. Its successor must be asked soon.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time for a member to report its load. The list of the members must not wait for a frozen one.
const LOAD_TIMEOUT: Duration = Duration::from_millis(500);
/// How often a member reviews the membership: learners to promote, changes to complete, addresses to announce, and
/// its own removal.
const MEMBERSHIP_INTERVAL: Duration = Duration::from_millis(500);
/// The delay before a request for the leader is sent again.
pub(crate) const LEADER_RETRY_DELAY: Duration = Duration::from_millis(20);
/// Time after which a starting member serves reads although it has found no leader. Elections take less.
const MAX_LEADER_WAIT: Duration = Duration::from_secs(3);

/// How a member finds the others.
pub struct ClusterConfig {
    /// Opens the port for other members. It is called after the state is loaded, which can take seconds. The
    /// others take an open port for a member that can vote, and would disconnect their clients meanwhile.
    pub listen: Box<dyn FnOnce() -> io::Result<Box<dyn PeerListener>> + Send>,
    /// Connects to other members.
    pub transport: Arc<dyn PeerTransport>,
    /// The addresses of all members, this one included. Empty to join the cluster of `join`.
    pub peers: Vec<String>,
    /// A member of the cluster to join.
    pub join: Option<String>,
    /// The address that other members are told. By default the entry of `peers` that leads back to this
    /// member.
    pub peer_address: Option<String>,
    /// The address of this member for ZooKeeper clients, if the operator has declared one.
    pub client_address: Option<String>,
    /// Identifies the binary, settings and certificates of this run.
    pub fingerprint: MemberFingerprint,
    /// Whether the member serves reads without quorum even if its fingerprint has changed.
    pub may_start_without_quorum: bool,
    /// For tests of upgrades: the log format that this member claims to read, in place of the real one.
    pub claimed_log_format: Option<u32>,
}

impl fmt::Debug for ClusterConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterConfig")
            .field("peers", &self.peers)
            .field("join", &self.join)
            .field("peer_address", &self.peer_address)
            .field("client_address", &self.client_address)
            .finish_non_exhaustive()
    }
}

/// The part of a member that the others see.
pub(crate) struct ClusterMember {
    member: MemberId,
    raft: Arc<RaftEngine>,
    proposer: Arc<Proposer>,
    replica: Arc<Replica>,
    links: Arc<PeerLinks>,
    formation: Mutex<FormationStatus>,
    /// Whether the leader, if it is another member, did not answer the last report, had no quorum, or does not reach
    /// this member.
    is_leader_isolated: AtomicBool,
    /// Set while quorum has been missing for longer than an election takes.
    rejects_writes: AtomicBool,
    /// Whether this process has been a voter.
    has_voted: AtomicBool,
    /// The last time at which that was so, or the start.
    outage_at: Mutex<Instant>,
    pub(crate) connections: Arc<ConnectionTracker>,
    /// `None` if the last report has found no quorum.
    quorum_contact: Mutex<Option<QuorumContact>>,
    pub(crate) pause_guard: Mutex<PauseGuard>,
    /// Set once this member was removed.
    removal: OnceLock<HandshakeRejection>,
    /// Set once the protocol adapters exist.
    pub(crate) connection_counter: OnceLock<ConnectionCounter>,
    /// By their topics.
    query_handlers: Mutex<BTreeMap<&'static str, query::QueryHandler>>,
    pub(crate) health: Mutex<HealthStatus>,
    fingerprint: MemberFingerprint,
    /// Whether the settings name another member, through which this one could join again.
    is_configured_to_join: bool,
    resync_claims: resync::ResyncClaims,
    pub(crate) resync_requested: Notify,
}

impl PeerService for ClusterMember {
    fn hello(&self) -> PeerHello {
        self.links.hello()
    }

    fn admit(&self, other: &PeerHello) -> Result<(), HandshakeRejection> {
        let own = self.hello();
        own.check(other)?;
        // The leader may have joined after the last list of members in this log. Only its entries can say so.
        if matches!(self.raft.leader(), Leadership::Other { leader, .. } if leader == other.member) {
            return Ok(());
        }
        match (own.cluster, other.cluster) {
            // Without contact to a quorum, or with only the beginning of the log, this member may not know
            // the latest members, and one of them may lead.
            (Some(cluster), Some(_)) if self.has_quorum() && self.has_joined() => {
                match self.raft.find_in_members(other.member) {
                    Some((since, false)) => Err(HandshakeRejection::Removed {
                        cluster,
                        member: other.member,
                        since,
                    }),
                    _ => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    fn call(
        self: Arc<Self>,
        from: &PeerHello,
        method: u8,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = CallResult> + Send + 'static>> {
        if method == method::PROPOSE {
            // Before the future, because the order of batches matters.
            let forwarded = decode::<ForwardRequest>(&body).map(|request| self.proposer.forward(request));
            return Box::pin(async move {
                let outcome = forwarded?.await;
                outcome.unwrap_or(Err(CallError::Stopped)).map(|()| Vec::new())
            });
        }
        let caller = from.member;
        Box::pin(async move {
            match method {
                1..=method::LAST_OF_ENGINE => self.raft.call(method, body).await,
                method::STATUS => encode(&self.status()),
                method::ADOPT => self.adopt(&decode(&body)?),
                method::JOIN => encode(&self.add(decode(&body)?).await),
                method::RENEW => encode(&self.renew(caller, &decode(&body)?)),
                method::READ_INDEX => encode(&self.raft.read_index().await?),
                method::CHANGE => encode(&self.accept_change(decode(&body)?).await),
                method::MEMBERS => encode(&self.list_members().await?),
                method::LOAD => encode(&self.load()),
                method::HAS_QUORUM => encode(&self.has_confirmed_quorum()),
                method::QUERY => self.handle_query(body).await,
                method::RESYNC => encode(&self.accept_resync().await),
                _ => Err(CallError::UnknownMethod(method)),
            }
        })
    }
}

impl ClusterMember {
    pub(crate) fn new(
        member: MemberId,
        raft: Arc<RaftEngine>,
        proposer: Arc<Proposer>,
        replica: Arc<Replica>,
        links: Arc<PeerLinks>,
        config: Option<&ClusterConfig>,
    ) -> ClusterMember {
        ClusterMember {
            health: Mutex::default(),
            fingerprint: config.map(|config| config.fingerprint).unwrap_or_default(),
            is_configured_to_join: config.is_some_and(|config| config.peers.len() > 1 || config.join.is_some()),
            resync_requested: Notify::new(),
            removal: OnceLock::new(),
            connection_counter: OnceLock::new(),
            query_handlers: Mutex::default(),
            member,
            raft,
            proposer,
            replica,
            links,
            resync_claims: resync::ResyncClaims::default(),
            formation: Mutex::default(),
            is_leader_isolated: AtomicBool::new(false),
            rejects_writes: AtomicBool::new(false),
            has_voted: AtomicBool::new(false),
            outage_at: Mutex::new(Instant::now()),
            connections: Arc::default(),
            quorum_contact: Mutex::default(),
            pause_guard: Mutex::default(),
        }
    }

    /// Whether a quorum is connected, as far as this member knows.
    pub(crate) fn has_quorum(&self) -> bool {
        match self.raft.leader() {
            _ if self.removal().is_some() => false,
            Leadership::Own { .. } => self.raft.has_quorum(),
            Leadership::Other { .. } => !self.is_leader_isolated.load(Ordering::Relaxed),
            Leadership::Unknown => false,
        }
    }

    pub(crate) fn is_outvoted(&self) -> bool {
        self.health.lock().state_check == StateCheck::Outvoted
    }

    /// Renews leases at the leader.
    fn renew(&self, reporter: MemberId, report: &RenewalReport) -> RenewalResponse {
        let now = Instant::now();
        if report.is_overloaded {
            self.replica.lease_deadlines.overload.note_report(now);
        }
        let mut ended = Vec::new();
        for lease in &report.renewed {
            let deadline = self.replica.lease_deadlines.get(*lease);
            if let Some(deadline) = &deadline {
                deadline.assume_renewal(now);
            }
            if deadline.is_none_or(|deadline| deadline.is_revoking()) {
                ended.push(*lease);
            }
        }
        let members = self.raft.members();
        RenewalResponse {
            quorum_age: self.raft.quorum_age(),
            ended,
            permit: Some(self.proposer.permit_issuer.issue(now)),
            receives_log: members
                .iter()
                .any(|(one, _)| one.member == reporter && one.is_reachable),
        }
    }

    /// Calls a method of another member.
    ///
    /// # Errors
    /// The reason for which there is no answer.
    async fn call_member<A: DeserializeOwned>(
        &self,
        member: MemberId,
        method: u8,
        request: &impl Serialize,
    ) -> Result<A, PeerError> {
        let (purpose, body) = (ConnectionPurpose::Control, encode(request)?);
        let response = self.links.call(member, purpose, method, body, timeout_of(method)).await;
        decode(&response?).map_err(PeerError::Local)
    }

    /// Calls `JOIN`, `CHANGE` or `RESYNC`, whose response is the result of the membership change.
    async fn request_change(&self, member: MemberId, method: u8, request: &impl Serialize) -> Result<(), ChangeError> {
        self.call_member::<Result<(), ChangeError>>(member, method, request)
            .await?
    }

    /// Waits until this member sees all writes that were acknowledged before the call.
    ///
    /// # Errors
    /// The reason for which no quorum has answered.
    pub(crate) async fn synchronize(&self) -> Result<(), LeaderError> {
        let synchronizing = async {
            let index = self.read_index().await?;
            self.raft.wait_for_applied(index).await.map_err(LeaderError::Local)
        };
        let synchronized = tokio::time::timeout(RESPONSE_TIMEOUT, synchronizing).await;
        synchronized.unwrap_or(Err(LeaderError::NotResponding))
    }

    async fn read_index(&self) -> Result<u64, LeaderError> {
        match self.raft.leader() {
            Leadership::Own { .. } => self.raft.read_index().await.map_err(LeaderError::Local),
            Leadership::Other { leader, .. } => self
                .call_member(leader, method::READ_INDEX, &())
                .await
                .map_err(LeaderError::Peer),
            Leadership::Unknown => Err(LeaderError::NotElected),
        }
    }

    /// Waits until this member has applied all writes that were acknowledged before its start. Without
    /// quorum, a member that has had the data before continues with those on its disk, unless its fingerprint has changed.
    pub(crate) async fn catch_up(
        &self,
        may_start_without_quorum: bool,
        progress: &watch::Sender<StartProgress>,
    ) -> Result<(), StartError> {
        let change = self.fingerprint.describe_change(self.raft.store()?.fingerprint()?);
        let change = change.filter(|_| !may_start_without_quorum);
        let started = Instant::now();
        loop {
            // A new leader names its first entry before that is committed. A later leader can have a shorter
            // log.
            tokio::select! {
                result = self.catch_up_with_leader(started, change.as_deref(), progress) => return result,
                () = self.wait_for_other_leader(self.raft.leader()) => {}
            }
        }
    }

    async fn wait_for_other_leader(&self, known: Leadership) {
        // The engine owns the sender, so there is no error.
        let _ = self.raft.leadership().wait_for(|leader| *leader != known).await;
    }

    /// `change` is the reason to wait for quorum however long it takes.
    async fn catch_up_with_leader(
        &self,
        started: Instant,
        change: Option<&str>,
        progress: &watch::Sender<StartProgress>,
    ) -> Result<(), StartError> {
        let asking = async {
            loop {
                if let Ok(Ok(index)) = tokio::time::timeout(RESPONSE_TIMEOUT, self.read_index()).await {
                    return Some(index);
                }
                let is_isolated = started.elapsed() > MAX_LEADER_WAIT && !self.has_quorum() && self.is_voter();
                if (is_isolated && change.is_none() && !self.is_excluded()) || self.removal().is_some() {
                    return None;
                }
                if is_isolated && let Some(change) = change {
                    let waiting = StartProgress::WaitingForMembers(change.to_owned());
                    if progress.send_replace(waiting.clone()) != waiting {
                        tracing::warn!("{waiting}");
                    }
                }
                tokio::time::sleep(LEADER_RETRY_DELAY).await;
            }
        };
        let index = tokio::select! {
            index = asking => index,
            end = self.raft.wait_for_end() => return Err(StartError::Raft(end)),
        };
        if index.is_none() && self.removal().is_none() {
            tracing::warn!("quorum lost: clients can read the data on the disk of this member, but not write");
        }
        match index {
            Some(index) => self.raft.wait_until_ready(Some(index), progress).await?,
            None => return Ok(()),
        }
        self.save_fingerprint();
        Ok(())
    }

    /// Records that this member has had quorum with its current fingerprint.
    pub(crate) fn save_fingerprint(&self) {
        let saved = block_in_place(|| {
            let store = self.raft.store()?;
            if store.fingerprint()? == Some(self.fingerprint) {
                return Ok(());
            }
            store.save_fingerprint(self.fingerprint)
        });
        if let Err(error) = saved {
            tracing::warn!(%error, "cannot record that this member has had quorum; after a restart, it waits for one");
        }
    }

    /// Whether this member counts toward quorum. Before, it may lack most of the data.
    fn is_voter(&self) -> bool {
        let members = self.raft.members();
        let mut voters = members.iter().filter(|(one, _)| one.role != MemberRole::Learner);
        voters.any(|(one, _)| one.member == self.member)
    }

    /// Whether this member has joined, but does not vote yet. Once false, it stays false, so that the failure of another
    /// member cannot make this one unready.
    pub(crate) fn awaits_vote(&self) -> bool {
        if !self.has_voted.load(Ordering::Relaxed) && self.raft.has_vote(self.member) {
            self.has_voted.store(true, Ordering::Relaxed);
        }
        !self.has_voted.load(Ordering::Relaxed)
    }

    /// Starts the tasks of a member.
    pub(crate) fn start_tasks(self: &Arc<Self>, tasks: &Supervisor, renewal_interval: Duration, peers: Vec<String>) {
        tasks.spawn_once(
            "peer-address-announcement",
            formation::announce_addresses(self.clone(), peers),
        );
        tasks.spawn_once(
            "cluster-conflict-detection",
            removal::watch_other_clusters(self.clone()),
        );
        tasks.spawn_restarting("leader-failover", self, contact::replace_lost_leaders);
        tasks.spawn_critical(
            "lease-renewals",
            contact::report_renewals(self.clone(), renewal_interval),
        );
        tasks.spawn_restarting("learner-promotion", self, change::promote_learners);
        tasks.spawn_restarting("membership-completion", self, change::complete_changes);
        tasks.spawn_restarting("unfit-leader-handover", self, change::step_down_while_unfit);
    }
}

/// Maximum time for a call. For some, the other member has to wait for a quorum.
fn timeout_of(method: u8) -> Duration {
    match method {
        method::LOAD => LOAD_TIMEOUT,
        method::RENEW | method::STATUS => RESPONSE_TIMEOUT,
        method::CHANGE => change::CHANGE_TIMEOUT + CALL_TIMEOUT,
        method::JOIN => CALL_TIMEOUT * 2,
        _ => CALL_TIMEOUT,
    }
}

fn encode<T: Serialize>(value: &T) -> CallResult {
    postcard::to_vec(value).map_err(CallError::invalid_message)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CallError> {
    postcard::from_bytes(bytes).map_err(CallError::invalid_message)
}
