//! One member: a durable, ordered log (Raft on an embedded store), the state built from it,
//! watches and lease deadlines. Other crates use it through [`MemberHandle`] only.
//!
//! This crate knows no client protocol. Protocol adapters translate requests into commands and reads of the
//! state.

mod backup;
mod blocking;
mod clock;
mod cluster;
mod compression;
mod disk_recovery;
mod disk_reserve;
mod error;
mod expiry;
mod fan_out;
mod forward_permit;
mod instance_counter;
mod lease_claim;
mod leases;
mod local_member;
mod lock_fence;
mod lost_connections;
mod maintenance;
mod mass_expiry;
mod member_handle;
pub mod membership;
pub mod panic_policy;
mod pause_guard;
pub mod peer;
mod proposer;
mod provisional;
mod raft;
mod replica;
mod resident_memory;
mod restore;
mod shedding;
#[cfg(test)]
mod simulation;
mod skipped_commands;
mod state_limit;
mod store;
mod subscription_budget;
mod surviving_member;
mod synchronizer;
mod timings;
mod wakeup;
mod watches;

pub use backup::{
    Backup, BackupChecker, BackupError, BackupHeader, create_data_directory, read_backup, restore_backup,
};
pub use clock::unix_ms;
pub use cluster::{ClusterConfig, ClusterReport, MemberLoad, MemberQueryHandler, MemberResponse, MemberSummary};
pub use error::{MemberError, StartError};
pub use leases::{LeaseDeadline, LeaseHolder};
pub use local_member::{MemberConfig, MemberStatus};
pub use mass_expiry::{ClientDescription, MassExpiryConfig};
pub use member_handle::MemberHandle;
pub use provisional::ProvisionalStatus;
pub use replica::Completion;
pub use restore::StartProgress;
pub use shedding::TrackedConnection;
pub use skipped_commands::{CommandPosition, FailingCommand, LogExamination, SkipError, StoppedMember};
pub use state_limit::{StateLimits, StateUsage};
pub use store::{DiskUsage, StoreError};
pub use subscription_budget::{ClientShare, Reservation, ShareExceeded, SubscriptionBudget};
pub use surviving_member::{FormerMember, RecoveryError, SurvivingMember, SurvivorReport};
pub use timings::{DurationCounts, DurationHistogram, WriteTimings};
pub use wakeup::{PendingWakeups, TaskNotify, WakeTarget};
pub use watches::{EventWindows, WatchEvent, WatchEventKind, WatchHandle, WatchKind, WatchObserver, WatchStats};
