//! Reads the settings, and assembles a server from the kernel, the protocol adapters and the features.
//!
//! `config/` has the settings, and `app/` starts and stops the parts in order. The crate decides nothing about services,
//! configs or protocols itself.

mod app;
pub mod config;

pub use app::{ReadyReport, ServerError, has_accounts, run, run_with_pod_api};
pub use orana_access::{SetupSecret, normalize_group};
pub use orana_member::panic_policy::end_process_on_panic;
pub use orana_state::is_registration_node;
// For the commands that work with the data of a server that does not run.
pub use orana_backups::parse_recipient;
pub use orana_configs::{read_config_directory, read_flat_directory, read_import_file};
pub use orana_member::{
    BackupChecker, BackupError, BackupHeader, CommandPosition, RecoveryError, RestorePurpose, RestoredBackup,
    SkipError, StoppedMember, SurvivingMember, SurvivorReport, restore_backup,
};
