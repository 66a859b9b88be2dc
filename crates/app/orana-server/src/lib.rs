//! The registry server: the ZooKeeper and Dubbo protocol adapters, the admin API, metrics and the configuration.
//!
//! This crate knows the protocols and uses a cluster member through [`orana_member`]. It does not know how
//! the member stores or orders data.

mod app;
pub mod config;
mod config_directory;
mod scheduled_backup;
pub mod zookeeper_data;

pub use app::{ReadyReport, ServerError, has_accounts, run};
pub use config_directory::{read_config_directory, read_flat_directory, read_import_file};
pub use orana_access::{SetupSecret, normalize_group};
pub use orana_member::panic_policy::end_process_on_panic;
pub use orana_state::is_registration_node;
pub use scheduled_backup::parse_recipient;
// For the commands that work with the data of a server that does not run.
pub use orana_member::{
    BackupChecker, BackupError, BackupHeader, CommandPosition, RecoveryError, SkipError, StoppedMember,
    SurvivingMember, SurvivorReport, restore_backup,
};
