//! Continues a cluster that has lost quorum for good. The data of one surviving member become the
//! beginning of a new cluster. The members of the earlier cluster are rejected there, because its id is
//! another one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use orana_core::Timestamp;
use orana_state::StateStats;
use tokio::sync::watch;

use crate::cluster::membership::MemberAddresses;
use crate::leases::LeaseDeadlines;
use crate::peer::{ClusterId, MemberId};
use crate::raft::LogEnd;
use crate::recovery::backup::random_id;
use crate::recovery::restore::restore_state;
use crate::replica::Replica;
use crate::runtime::clock::wall_time;
use crate::store::{MemberIdentity, MemberStore, StoreError, StoreOptions};
use crate::watches::WatchRegistry;
use crate::watches::fan_out::FanOutPool;

/// The data of a member that does not run. They are locked until this is dropped.
pub struct SurvivingMember {
    store: MemberStore,
    identity: MemberIdentity,
    replica: Replica,
    log: LogEnd,
}

/// What an operator must know before the member starts a new cluster.
#[derive(Clone, Debug)]
pub struct SurvivorReport {
    /// The member.
    pub member: MemberId,
    /// Its cluster.
    pub cluster: Option<ClusterId>,
    /// All members of the cluster, this one included.
    pub members: Vec<FormerMember>,
    /// Term of the last log entry. If several members survive, the one with the highest term, and among them
    /// the one with the highest index, has the most recent data.
    pub last_term: u64,
    /// Index of the last log entry.
    pub last_index: u64,
    /// Time of the last change.
    pub last_change: Timestamp,
    /// Counters of the state with all log entries.
    pub state: StateStats,
}

/// A member of the cluster that has lost quorum.
#[derive(Clone, Debug)]
pub struct FormerMember {
    /// The member.
    pub member: MemberId,
    /// Its addresses.
    pub addresses: MemberAddresses,
    /// Whether it had a vote.
    pub is_voter: bool,
}

/// Why the data of a member cannot start a new cluster.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecoveryError {
    /// There is no data directory.
    #[error("`{}` is not a data directory of a member; specify the directory that its server uses \
             (`--data`)", .0.display())]
    NoData(PathBuf),
    /// The member has never belonged to a cluster.
    #[error("the member in `{}` has not received any data yet; use another member", .0.display())]
    Empty(PathBuf),
    /// The member needs no other one.
    #[error("the member in `{}` is the only voter of its cluster, so it needs no others; start it with `orana server`", .0.display())]
    OnlyVoter(PathBuf),
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The list of the commands to skip cannot be read.
    #[error(transparent)]
    Skip(#[from] crate::SkipError),
    /// The operating system refused to start a thread.
    #[error("cannot start a thread: {0}; raise the process limit (`ulimit -u`)")]
    Threads(#[from] std::io::Error),
}

impl SurvivingMember {
    /// Reads the data of a member that does not run. Changes nothing.
    ///
    /// # Errors
    /// [`RecoveryError`] if the directory is in use or corrupted, or if the member needs no others.
    pub fn open(directory: &Path) -> Result<SurvivingMember, RecoveryError> {
        // The store would create a missing directory.
        if !MemberStore::exists(directory) {
            return Err(RecoveryError::NoData(directory.to_owned()));
        }
        let (store, _) = MemberStore::open(directory, StoreOptions::default())?;
        let state = restore_state(&store, &watch::Sender::default())?;
        let watches = Arc::new(WatchRegistry::default());
        let mut replica = Replica::new(state, watches, LeaseDeadlines::default(), FanOutPool::start()?, 0, 0);
        replica.skipped = crate::recovery::skipped_commands::read(directory)?;
        let log = LogEnd::replay(&store, &replica)?;
        let members = log.members();
        if members.is_empty() {
            return Err(RecoveryError::Empty(directory.to_owned()));
        }
        let identity = store.member()?;
        let needs_others = |identity: &MemberIdentity| {
            let mut voters = members.iter().filter(|(.., is_voter)| *is_voter);
            voters.any(|(member, ..)| member.0 != identity.member)
        };
        let identity = identity.filter(needs_others);
        let identity = identity.ok_or_else(|| RecoveryError::OnlyVoter(directory.to_owned()))?;
        Ok(SurvivingMember {
            store,
            identity,
            replica,
            log,
        })
    }

    /// Describes the data.
    pub fn report(&self) -> SurvivorReport {
        let state = self.replica.state.read();
        let members = self.log.members().into_iter();
        SurvivorReport {
            member: MemberId(self.identity.member),
            cluster: self.identity.cluster.map(ClusterId),
            members: members
                .map(|(member, addresses, is_voter)| FormerMember {
                    member,
                    addresses,
                    is_voter,
                })
                .collect(),
            last_term: self.log.term(),
            last_index: self.log.index(),
            last_change: state.at(),
            state: state.stats(),
        }
    }

    /// Makes this member the only one of a new cluster, and returns the id of the cluster. The nodes of ZooKeeper
    /// sessions stay for one session timeout, but no session can be resumed.
    ///
    /// # Errors
    /// [`RecoveryError`] if the data cannot be written. The call can be repeated.
    pub fn start_new_cluster(self) -> Result<ClusterId, RecoveryError> {
        let cluster = ClusterId(random_id()?);
        let identity = MemberIdentity {
            cluster: Some(cluster.0),
            ..self.identity
        };
        let mut state = std::mem::take(&mut *self.replica.state.write());
        state.prepare_for_new_cluster(wall_time(), cluster.0 as u8);
        self.log.start_cluster(&self.store, identity, state)?;
        Ok(cluster)
    }
}
