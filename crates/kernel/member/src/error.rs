//! Infrastructure errors of a member. Commands that the state machine rejects are not errors; see
//! [`orana_state::RejectionReason`].

use std::fmt::Display;
use std::path::PathBuf;

use orana_core::NamespaceId;
use orana_state::growth::MAX_CREATED_DEPTH;

use crate::health::UnfitReason;
use crate::peer::{CallError, HandshakeRejection, PeerError};
use crate::runtime::supervisor::TaskFailure;

/// The command could not be processed by this member.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MemberError {
    /// Free disk space is below the reserve. Writes are rejected before the store can fail; reads still
    /// work. The command had no effect.
    #[error(
        "write rejected: `{dir}` has {free} bytes of free disk space, less than the reserve of {reserve} bytes; free \
         some disk space"
    )]
    DiskReserve {
        /// The data directory.
        dir: PathBuf,
        /// Free bytes on the file system.
        free: u64,
        /// Bytes that must stay free.
        reserve: u64,
    },
    /// The disk has failed. Reads still work, and writes do again once the disk does. The command had no
    /// effect.
    #[error("write rejected: the disk of this member is failing, so it only serves reads: {0}")]
    DiskFailure(EngineError),
    /// The state has reached its limit. The command had no effect.
    #[error(
        "write rejected: the registry holds {used} bytes, and `max-state-bytes` is {limit}; delete data, or raise the \
         setting"
    )]
    StateFull {
        /// The size of the state, in bytes.
        used: u64,
        /// In bytes.
        limit: u64,
    },
    /// The state is nearly full, and this account has used its share of the remaining space. The command had no effect.
    #[error(
        "write rejected: the registry is nearly full, and this account has added {added} bytes since it passed 80 % of \
         `max-state-bytes`; the rest is reserved for other accounts, so delete data or raise the setting"
    )]
    AccountShareExceeded {
        /// What the account has added, in bytes.
        added: u64,
    },
    /// A namespace has reached its quota. The command had no effect.
    #[error(
        "write rejected: the namespace `{namespace}` holds {used} bytes, and its quota is {quota}; delete data, or \
         raise `namespace-quotas`"
    )]
    QuotaExceeded {
        /// Its id.
        namespace: NamespaceId,
        /// Its size, in bytes.
        used: u64,
        /// In bytes.
        quota: u64,
    },
    /// No member would accept the command, for this reason. It had no effect.
    #[error("write rejected: {0}")]
    TooLarge(SizeViolation),
    /// The command needs this format of the log, which some member may be unable to read. It had no effect.
    #[error(
        "write rejected: it needs the log format {0}, and a member has an older version or is not connected; \
         `orana cluster` lists the members; upgrade or start it"
    )]
    OldLogFormat(u32),
    /// The member is shutting down. The command had no effect.
    #[error("the member is shutting down")]
    Stopping,
    /// No leader is available to order the command. The command had no effect.
    #[error("no leader: {0}")]
    NoLeader(LeaderError),
    /// This member has no contact to a quorum. The command had no effect.
    #[error("quorum lost; the request had no effect, send it to another member")]
    NoQuorum,
    /// The request may have waited while the process was paused. The command had no effect.
    #[error("write rejected: this member was paused, so the request may be outdated; send it again")]
    RecentlyPaused,
    /// The request depends on the clients of a member that is connected, but has not answered in time. It had no effect.
    #[error("the member `{0}` has not answered in time, and this request depends on its clients; send it again")]
    LateMember(String),
    /// The member was removed from its cluster. The command had no effect.
    #[error("{0}")]
    Removed(HandshakeRejection),
    /// Another member can serve the client better. The request had no effect.
    #[error("{0}; send the request to another member")]
    Unfit(UnfitReason),
    /// The command was submitted, but the result was lost. It takes effect only if it is in a log already.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(UnknownOutcome),
}

impl MemberError {
    /// Whether a memory limit has rejected the command, so that it succeeds only after data has been deleted.
    pub fn is_out_of_space(&self) -> bool {
        matches!(
            self,
            MemberError::StateFull { .. }
                | MemberError::AccountShareExceeded { .. }
                | MemberError::QuotaExceeded { .. }
        )
    }

    /// Returns true if the command may have taken effect or may still do so.
    pub fn is_outcome_unknown(&self) -> bool {
        matches!(self, MemberError::OutcomeUnknown(_))
    }
}

/// Why a member could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The list of the commands to skip cannot be read.
    #[error(transparent)]
    Skip(#[from] crate::recovery::command_position::SkipError),
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] crate::store::StoreError),
    /// The operating system refused to start a thread.
    #[error("cannot start a fan-out thread: {0}; raise the process limit (`ulimit -u`)")]
    Threads(std::io::Error),
    /// The port for other members cannot be opened.
    #[error("cannot listen for other members (setting `peer`): {0}; check that no other server uses this address")]
    PeerPort(std::io::Error),
    /// The data directory belongs to a member of a cluster, but the member was started alone.
    #[error(
        "the data directory belongs to a cluster of {members} members; start this member with `--peer` and `--peers` as before"
    )]
    MissingPeers {
        /// Number of members of the cluster.
        members: usize,
    },
    /// A newer version has written the log.
    #[error(transparent)]
    LogFormat(HandshakeRejection),
    /// The data directory is a cluster of one, but the configured members belong to another cluster.
    #[error(transparent)]
    OtherCluster(HandshakeRejection),
    /// The Raft engine did not start.
    #[error("raft: {0}")]
    Raft(EngineError),
    /// The operating system provides no random numbers.
    #[error("cannot read a random number: {0}")]
    Random(getrandom::Error),
    /// A step of the startup panicked or was canceled.
    #[error("startup was interrupted: {0}")]
    Interrupted(tokio::task::JoinError),
    /// A critical background task exited before the member was ready.
    #[error("startup failed because of a bug: {0}; restart the server")]
    Task(TaskFailure),
}

/// A bug that a running member cannot recover from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemberFailure {
    /// The Raft engine stopped.
    #[error("the Raft engine failed: {0}")]
    Engine(EngineError),
    /// A critical background task exited.
    #[error(transparent)]
    Task(TaskFailure),
}

/// The size limit that a command exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeViolation {
    /// The encoded command is too long.
    #[error("it has {bytes} bytes, and the limit is {limit}; split it")]
    Bytes {
        /// The encoded size of the command.
        bytes: usize,
        /// The maximum size, in bytes.
        limit: usize,
    },
    /// The command would create too many nested directories.
    #[error("its path has more than {} directories; create them first", MAX_CREATED_DEPTH)]
    Depth,
}

/// Why a write or a linearizable read did not get through to a leader.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeaderError {
    /// This member knows of no leader.
    #[error("there is no leader")]
    NotElected,
    /// The leader did not respond in time.
    #[error("the leader is not responding")]
    NotResponding,
    /// This member may not forward writes until it hears from the leader again.
    #[error("this member has no current permit from the leader")]
    NoPermit,
    /// The table of sessions that wait to be committed is full.
    #[error("too many new clients are waiting for quorum")]
    TooManyWaitingClients,
    /// The request failed at this member.
    #[error(transparent)]
    Local(#[from] CallError),
    /// The call to the leader failed.
    #[error(transparent)]
    Peer(#[from] PeerError),
}

/// Why the result of a submitted command was lost.
#[derive(Clone, Debug, thiserror::Error)]
pub enum UnknownOutcome {
    /// The write timeout elapsed.
    #[error("no quorum confirmed the write in time; it may or may not take effect, and will not be resent")]
    TimedOut,
    /// The command was applied, but a snapshot carries no results.
    #[error("the member has received a snapshot that contains the command")]
    InSnapshot,
    /// The shutdown timeout elapsed.
    #[error("the member has stopped")]
    Stopped,
    /// The Raft engine failed.
    #[error(transparent)]
    Engine(EngineError),
    /// The write was retried provisionally, and the retry failed with this error.
    #[error("quorum was lost during the write, and then: {0}")]
    QuorumLost(Box<MemberError>),
    /// A lease grant had an unexpected result.
    #[error("the grant returned no lease")]
    MissingLease,
}

/// Why the Raft engine stopped or could not start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EngineError {
    /// The store failed. The engine can restart once the disk works again.
    #[error("{detail}")]
    Storage {
        /// The message of the underlying error, for display only.
        detail: String,
    },
    /// Any other failure. In a running engine, this is a bug.
    #[error("{detail}")]
    Internal {
        /// The message of the underlying error, for display only.
        detail: String,
    },
}

impl EngineError {
    /// Wraps an error of the store.
    pub(crate) fn storage(error: impl Display) -> EngineError {
        EngineError::Storage {
            detail: error.to_string(),
        }
    }

    /// Wraps an error of the Raft library.
    pub(crate) fn internal(error: impl Display) -> EngineError {
        EngineError::Internal {
            detail: error.to_string(),
        }
    }
}
