//! The Raft engine (openraft) with its log, state machine and network. No other module knows openraft.

mod batch;
mod chunks;
mod engine;
mod log;
mod network;
mod new_cluster;
mod running_engine;
mod state_machine;

pub(crate) use batch::{BatchOrigin, CommandBatch, CommandEntry};
pub(crate) use chunks::JoinedBlocks;
pub(crate) use engine::{Leadership, RaftEngine};
pub(crate) use network::method;
pub(crate) use new_cluster::{LogEnd, read_commands};
pub(crate) use state_machine::read_meta;

openraft::declare_raft_types!(
    /// The type parameters of openraft. A member has a number and an address.
    pub(crate) TypeConfig:
        D = CommandEntry,
        R = (),
        NodeId = u64,
        Node = crate::cluster::membership::MemberAddresses,
);

type LogId = openraft::alias::LogIdOf<TypeConfig>;
type RaftEntry = openraft::alias::EntryOf<TypeConfig>;
type Vote = openraft::alias::VoteOf<TypeConfig>;
type Membership = openraft::alias::StoredMembershipOf<TypeConfig>;

fn leader_of(entry: &LogId) -> crate::replica::EntryLeader {
    crate::replica::EntryLeader {
        member: entry.leader_id.node_id,
        term: entry.leader_id.term,
    }
}
