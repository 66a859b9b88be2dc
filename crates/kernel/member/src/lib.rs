//! One member: a durable, ordered log (Raft on an embedded store), the state built from it,
//! watches and lease deadlines. Other crates use it through [`MemberHandle`] only.
//!
//! This crate knows no client protocol. Protocol adapters translate requests into commands and reads of the
//! state.

mod cluster;
mod compression;
mod config;
mod error;
mod health;
mod leases;
mod limits;
mod local_member;
mod maintenance;
mod member_handle;
mod obsolete_format;
mod pacing;
pub mod peer;
mod proposer;
mod provisional;
mod raft;
mod recovery;
mod replica;
mod runtime;
mod start_progress;
mod startup;
mod store;
mod timings;
mod watches;

pub use cluster::fingerprint::MemberFingerprint;
pub use cluster::membership;
pub use cluster::shedding::TrackedConnection;
pub use cluster::{
    Answers, CALL_TIMEOUT, ClusterConfig, ClusterReport, MemberAnswer, MemberLoad, MemberQuery, MemberSummary,
    QueryEncoding, SilentMember,
};
pub use config::MemberConfig;
pub use error::{EngineError, LeaderError, MemberError, MemberFailure, SizeViolation, StartError, UnknownOutcome};
pub use health::{MAX_CLOCK_SKEW, StateCheck, StateDigest, UnfitReason};
pub use leases::lost_connections::{CONNECTION_LEASE_PERIOD, ConnectionLoss, LostLease};
pub use leases::mass_expiry::{ClientDescription, MassExpiryConfig};
pub use leases::{LeaseDeadline, LeaseHolder};
pub use limits::state_limit::{NamespaceQuotas, StateLimits, StateUsage};
pub use limits::subscription_budget::{ClientShare, Reservation, ShareExceeded, SubscriptionBudget, address_group};
pub use local_member::MemberStatus;
pub use member_handle::MemberHandle;
pub use pacing::{PushCost, PushPacer, TopicPace};
pub use provisional::ProvisionalStatus;
pub use recovery::backup::{
    Backup, BackupChecker, BackupError, BackupHeader, RestorePurpose, RestoredBackup, create_data_directory,
    read_backup, restore_backup,
};
pub use recovery::command_position::{CommandPosition, SkipError};
pub use recovery::skipped_commands::{FailingCommand, LogExamination, StoppedMember};
pub use recovery::surviving_member::{FormerMember, RecoveryError, SurvivingMember, SurvivorReport};
pub use replica::Completion;
pub use runtime::blocking::block_in_place;
pub use runtime::clock::wall_time;
pub use runtime::{panic_policy, simulation, supervisor};
pub use start_progress::StartProgress;
pub use store::{DiskUsage, StoreError};
pub use timings::{DurationCounts, DurationHistogram, WriteTimings};
pub use watches::wakeup::{PendingWakeups, TaskNotify, WakeTarget};
pub use watches::{WatchEvent, WatchEventKind, WatchHandle, WatchKind, WatchObserver, WatchStats};
