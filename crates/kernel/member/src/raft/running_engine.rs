//! Starts the engine on an open store. After a failed write, the store is opened again and gets a new engine,
//! while the state in memory, the connections to other members and all observers remain.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use openraft::{Raft, RaftMetrics, ServerState};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::engine::{Leadership, config, start_error};
use super::log::RaftLog;
use super::network::{PeerNetwork, RaftService, method};
use super::state_machine::{RaftSnapshotMeta, StateMachine, save_unwritten_entries};
use super::{BatchOrigin, TypeConfig};
use crate::error::StartError;
use crate::peer::{ConnectionPurpose, MemberId, PeerLinks};
use crate::replica::Replica;
use crate::store::MemberStore;

/// Maximum time in which another member answers that it will lead.
const RESIGNATION_TIMEOUT: Duration = Duration::from_millis(200);

/// What all engines of a member have in common.
pub(super) struct EngineContext {
    pub(super) member: MemberId,
    pub(super) replica: Arc<Replica>,
    pub(super) links: Arc<PeerLinks>,
    /// The position of the state in memory.
    pub(super) applied: Arc<Mutex<RaftSnapshotMeta>>,
    pub(super) durable_batch: watch::Sender<Option<BatchOrigin>>,
    pub(super) leadership: watch::Sender<Leadership>,
    /// When this member became the leader; `None` while it does not lead.
    pub(super) leading_since: Arc<Mutex<Option<Instant>>>,
    pub(super) has_other_members: Arc<AtomicBool>,
}

/// An engine, which may have ended since.
pub(super) struct RunningEngine {
    /// Its status stays readable after its end.
    pub(super) raft: Raft<TypeConfig, StateMachine>,
    /// `None` after the end, because the service keeps the store open.
    pub(super) service: Option<Arc<RaftService>>,
    /// `None` after the end.
    pub(super) observer: Option<JoinHandle<()>>,
}

impl EngineContext {
    /// Starts an engine that continues with the state in memory.
    pub(super) async fn start(&self, store: Arc<MemberStore>) -> Result<RunningEngine, StartError> {
        let log = RaftLog::open(
            store.clone(),
            self.durable_batch.clone(),
            self.has_other_members.clone(),
            self.replica.timings.clone(),
        )?;
        let config = Arc::new(config().validate().map_err(start_error)?);
        let state_machine = StateMachine {
            replica: self.replica.clone(),
            store: store.clone(),
            applied: self.applied.clone(),
        };
        let network = PeerNetwork(self.links.clone());
        let raft = Raft::new(self.member.0, config, network, log, state_machine).await;
        let raft = raft.map_err(start_error)?;
        if store.has_log()? {
            // The engine reports no members until it is ready for its first request. This member could take itself
            // for a new one in that time, and form a second cluster with empty peers.
            raft.with_raft_state(|_| ()).await.map_err(start_error)?;
        }
        let observer = LeadershipObserver {
            raft: raft.clone(),
            links: self.links.clone(),
            leadership: self.leadership.clone(),
            leading_since: self.leading_since.clone(),
            has_other_members: self.has_other_members.clone(),
        };
        let service = RaftService {
            raft: raft.clone(),
            store,
            receiving: Mutex::default(),
        };
        Ok(RunningEngine {
            raft,
            service: Some(Arc::new(service)),
            observer: Some(tokio::spawn(observer.run())),
        })
    }

    /// Writes the part of the state in memory that a store has not received before its disk failed.
    pub(super) async fn complete(&self, store: Arc<MemberStore>) -> Result<(), StartError> {
        let (state, applied) = (self.replica.state.read().clone(), self.applied.lock().clone());
        let completed =
            crate::runtime::blocking::spawn_blocking(move || save_unwritten_entries(&state, &applied, &store));
        completed.await.map_err(start_error)?.map_err(start_error)
    }

    /// Asks the follower with the longest log to lead, so that the others do not wait for the timeout. This
    /// does not need the log of this member. `last` is the status of the engine at its end.
    pub(super) async fn resign(&self, last: RaftMetrics<TypeConfig>) {
        let voters: Vec<u64> = last.membership_config.membership().voter_ids().collect();
        // Only a leader knows the logs of the others.
        let logs = last.replication.unwrap_or_default();
        let followers = logs.iter().filter(|(id, _)| **id != last.id && voters.contains(id));
        let Some((next, log)) = followers.max_by_key(|(_, log)| **log) else {
            return;
        };
        let request = TransferLeaderRequest::<TypeConfig>::new(last.vote, *next, *log);
        let Ok(body) = postcard::to_vec(&request) else {
            return;
        };
        let tell = |member: u64| {
            let purpose = ConnectionPurpose::Control;
            let body = body.clone();
            self.links.call(
                MemberId(member),
                purpose,
                method::TRANSFER_LEADER,
                body,
                RESIGNATION_TIMEOUT,
            )
        };
        // Before, they would not vote for another one.
        let others = voters.iter().filter(|id| **id != last.id && *id != next);
        join_all(others.map(|id| tell(*id))).await;
        match tell(*next).await {
            Ok(_) => tracing::warn!(next = %MemberId(*next), "another member was asked to take over leadership"),
            Err(error) => tracing::warn!(%error, "the other members elect a leader without this one"),
        }
    }

    /// No engine runs, so this member knows no leader.
    pub(super) fn forget_leader(&self) {
        *self.leading_since.lock() = None;
        self.leadership.send_replace(Leadership::Unknown);
    }
}

/// Publishes each change of the leader, and connects to the members of the latest membership.
struct LeadershipObserver {
    raft: Raft<TypeConfig, StateMachine>,
    links: Arc<PeerLinks>,
    leadership: watch::Sender<Leadership>,
    leading_since: Arc<Mutex<Option<Instant>>>,
    has_other_members: Arc<AtomicBool>,
}

impl LeadershipObserver {
    async fn run(self) {
        let mut metrics = self.raft.server_metrics();
        let mut members = BTreeMap::new();
        loop {
            let now = metrics.borrow_watched().clone();
            let term = now.vote.leader_id.term;
            let current = match now.current_leader {
                Some(leader) if leader != now.id => Leadership::Other {
                    leader: MemberId(leader),
                    term,
                },
                Some(_) if now.state == ServerState::Leader => Leadership::Own { term },
                _ => Leadership::Unknown,
            };
            let nodes = now.membership_config.membership().nodes();
            let latest: BTreeMap<_, _> = nodes
                .filter(|(id, _)| **id != now.id)
                .map(|(id, node)| (MemberId(*id), node.peer.clone()))
                .collect();
            if latest != members {
                self.links.set_members(&latest);
                self.has_other_members.store(!latest.is_empty(), Ordering::Relaxed);
                members = latest;
            }
            self.leadership.send_if_modified(|last| {
                let changed = *last != current;
                if changed {
                    *self.leading_since.lock() = current.is_own().then(Instant::now);
                }
                *last = current;
                changed
            });
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}
