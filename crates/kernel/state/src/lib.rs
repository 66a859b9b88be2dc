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

pub mod account_share;
pub mod clock;
mod command;
mod fork;
pub mod growth;
mod growth_ledger;
pub mod id;
mod leases;
pub mod log_format;
pub mod outcome;
pub mod path;
mod records;
mod registry;
mod shared_text;
pub mod snapshot;
mod state;
mod tree;

pub use command::{Command, CommandAction, LogEntry, NodeLifetime, WriteOp};
pub use fork::is_provisional_revision;
pub use growth_ledger::AccountId;
pub use id::{LeaseId, Zxid};
pub use leases::heartbeat_status::HeartbeatStatus;
pub use leases::lease::{Lease, LeaseOrigin};
pub use leases::members::MemberBatch;
pub use leases::{heartbeat_status, lease};
pub use outcome::{AppliedEntry, CommandEffect, CommandOutcome, RejectionReason};
pub use records::area::Area;
pub use records::record::{CorruptRecord, Record, StoredRecord};
pub use records::system::RecordWrite;
pub use records::{audit, config_attributes, history, system};
pub use registry::classify::{EntryClass, is_instance_node, is_registration_node};
pub use registry::client_instance::ClientInstance;
pub use registry::instance::{
    Address, EntryVersion, InstanceRef, StoredEntry, address_of_record, is_service_directory,
};
pub use registry::instance_change::{ChangeOrigin, InstanceChange, InstanceEvent, InstanceObserver, ServiceVariant};
pub use registry::instance_record::{InstanceRecord, kind_of_metadata};
pub use registry::process::ClientFingerprint;
pub use registry::registration::{
    ClientProtocol, InstanceKind, Registration, RegistrationKey, RegistrationOwner, RegistrationRef,
};
pub use registry::suspect::{ProviderEntry, ServiceDirectory, Suspicion, SuspicionCause};
pub use registry::{drain, gate, pod, process, registration, setting, site, status};
pub use snapshot::SnapshotError;
pub use state::State;
pub use tree::acl::{AclEntry, ClientIdentities, ClientIdentity, Permission, SharedAcl};
pub use tree::change::{ChangeKind, EntryChange, NodeData, TreeChange};
pub use tree::ensemble::EnsembleMember;
pub use tree::node::NodeOwner;
pub use tree::query::{NodeRef, StateStats};
pub use tree::stat::NodeStat;
pub use tree::stored_tree::{ImageError, NodeImage, StateBuilder};
pub use tree::{acl, change, ensemble, query, stat_import};
