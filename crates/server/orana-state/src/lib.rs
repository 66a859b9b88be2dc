//! The replicated state machine: a tree of nodes, access control lists, and leases that own ephemeral
//! nodes. It is deterministic: the same log entries produce the same state on every node, and identical
//! snapshots.
//!
//! This crate does no I/O and does not use clocks, tasks or random numbers. The proposer of a command
//! provides the time ([`LogEntry::at`]) and secrets ([`CommandAction::Grant`]).
//!
//! ```text
//!  LogEntry ─▶ State::apply ─▶ AppliedEntry { outcomes, changes }
//!  State    ─▶ encode ─▶ blocks ─▶ decode ─▶ State (equal digest)
//! ```

pub mod acl;
pub mod audit;
pub mod change;
mod classify;
pub mod command;
pub mod drain;
pub mod ensemble;
mod fork;
pub mod growth;
pub mod heartbeat_status;
pub mod history;
pub mod id;
mod instance;
mod instance_change;
mod instance_record;
pub mod lease;
mod lease_table;
mod members;
mod new_cluster;
mod node;
pub mod outcome;
mod owner_list;
pub mod path;
pub mod query;
mod reap;
pub mod registration;
pub mod setting;
mod shared_text;
pub mod site;
pub mod snapshot;
mod stat;
pub mod stat_import;
mod state;
mod stored_tree;
mod suspect;
pub mod system;
mod tree;
mod write;

pub use acl::{AclEntry, ClientIdentities, ClientIdentity, Permission, SharedAcl};
pub use change::{ChangeKind, NodeData, TreeChange};
pub use classify::{is_instance_node, is_registration_node};
pub use command::{Command, CommandAction, LogEntry, NodeLifetime, WriteOp};
pub use ensemble::EnsembleMember;
pub use fork::is_provisional_revision;
pub use heartbeat_status::HeartbeatStatus;
pub use id::{LeaseId, Zxid};
pub use instance::{EntryVersion, InstanceAddress, InstanceRef, StoredEntry, is_service_directory};
pub use instance_change::{ChangeOrigin, InstanceChange, InstanceEvent, InstanceObserver};
pub use instance_record::{InstanceRecord, kind_of_metadata};
pub use lease::Lease;
pub use members::MemberBatch;
pub use node::NodeOwner;
pub use outcome::{AppliedEntry, CommandEffect, CommandOutcome, RejectionReason};
pub use query::{NodeRef, StateStats};
pub use registration::{
    ClientProtocol, InstanceKind, Registration, RegistrationKey, RegistrationOwner, RegistrationRef,
};
pub use snapshot::SnapshotError;
pub use stat::NodeStat;
pub use state::State;
pub use stored_tree::{ImageError, NodeImage, StateBuilder};
pub use suspect::{ProviderEntry, ServiceDirectory, Suspicion, SuspicionCause};
pub use system::RecordWrite;
