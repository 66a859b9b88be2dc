//! Errors of membership changes. A leader sends them back unchanged to the member that forwarded the change.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::change::ChangeRejection;
use crate::peer::{CallError, MemberId, PeerError};

/// Why a membership change or a leadership transfer failed. The peer protocol encodes variants by position, so add
/// new ones last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ChangeError {
    /// The change would be unsafe.
    #[error(transparent)]
    Rejected(#[from] ChangeRejection),
    /// The member that was asked has not joined a cluster itself.
    #[error("this member has no cluster yet")]
    NoCluster,
    /// There is no member to forward the change to.
    #[error("there is no other member")]
    NoOtherMember,
    /// No leader is elected.
    #[error("there is no leader; start the stopped members, then retry the change")]
    NoLeader,
    /// The leader cannot commit the change.
    #[error("the leader has lost quorum; retry the change")]
    NoQuorum,
    /// The change could not be forwarded to this leader.
    #[error("the leader {0} does not respond; retry the change")]
    LeaderNotResponding(MemberId),
    /// The leader stepped down during the change.
    #[error("the leader has changed or has lost quorum meanwhile; retry the command")]
    LeaderChanged,
    /// This member won the election instead of the requested one.
    #[error("member {0} is now the leader")]
    OtherLeader(MemberId),
    /// The leader could not step down before its own removal.
    #[error("no other member has taken over leadership; retry the change")]
    NoSuccessor,
    /// The requested leader would reject writes.
    #[error("member {0} cannot become leader, because its disk has too little free space")]
    LowDiskSpace(MemberId),
    /// The learner is still waiting for its snapshot.
    #[error("member {0} has not received the data yet; retry the change later")]
    MissingData(MemberId),
    /// Only one change can run at a time.
    #[error("another membership change is not complete yet; try again in a moment")]
    InProgress,
    /// The network delayed the forwarded change for too long.
    #[error("the change reached the leader too late; repeat it")]
    Expired,
    /// The outcome is unknown.
    #[error("no quorum has confirmed the change within {0:?}; `orana cluster` shows whether it took effect")]
    TimedOut(Duration),
    /// The leader's Raft engine failed.
    #[error(transparent)]
    Engine(#[from] CallError),
    /// The call to the leader failed.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// The requested leader was outvoted.
    #[error("member {0} cannot become leader, because its state differs from that of a quorum; resync it first")]
    Diverged(MemberId),
    /// The member cannot be spared for a resync.
    #[error("the cluster would have no healthy quorum without member {0}; repair or add another member first")]
    NeededForQuorum(MemberId),
    /// The member would not find its cluster after a resync.
    #[error("member {0} knows no other member from its settings; restart it with `--peers` or `--join` first")]
    CannotRejoin(MemberId),
}
