//! What operators do with configs. A Dubbo rule is a config, with a validator and a dry run from `orana-traffic`.
//!
//! ```text
//!  editing.rs, rules.rs, transfer/, undo.rs ─▶ planned_change.rs ─▶ validation.rs ─▶ Kernel::commit_configs
//! ```
//!
//! `rollouts/` gives a change to some clients first, and `canary.rs` shows who has it. Applications read and publish configs through the
//! catalog, without this crate.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod audit_entries;
mod canary;
mod changed_lines;
mod changes;
mod config_list;
mod config_table;
pub(crate) mod drafts;
mod editing;
mod expiry;
mod key_changes;
mod key_conflicts;
mod live_syntax;
mod planned_change;
mod revisions;
mod rollouts;
mod routes;
mod rules;
mod syntax;
mod transfer;
mod undo;
mod validation;
mod versions;

use std::sync::Arc;

use orana_access::FairQueue;
use orana_kernel::{Kernel, SystemCaller};
use orana_member::supervisor::Supervisor;
use orana_traffic::Traffic;

pub use audit_entries::{AuditSearch, describe_change, describe_change_row};
pub use canary::open_canary_releases;
pub(crate) use changed_lines::ChangedLines;
pub(crate) use config_table::ConfigTableCache;
pub use rollouts::stopped_rollouts;
pub use rules::{FoundRule, find_rules};
pub use transfer::{
    ConfigPreload, NamedEntry, list_entries, read_config_directory, read_flat_directory, read_import_file,
    read_namespace_directory,
};

/// The configs of all namespaces, as operators edit them.
pub struct Configs {
    kernel: Arc<Kernel>,
    traffic: Arc<Traffic>,
    config_tables: ConfigTableCache,
    syntax: live_syntax::SyntaxCache,
    /// Concurrent saves would all pass the draft quota before the first one is applied.
    draft_saves: FairQueue,
}

impl Configs {
    /// Creates the feature. `traffic` runs the dry run of a changed rule, and the Prometheus queries of a rollout.
    pub fn new(kernel: Arc<Kernel>, traffic: Arc<Traffic>) -> Arc<Configs> {
        Arc::new(Configs {
            kernel,
            traffic,
            config_tables: ConfigTableCache::default(),
            syntax: live_syntax::SyntaxCache::default(),
            draft_saves: FairQueue::new(1),
        })
    }

    /// Spawns the tasks that drive rollouts, revert temporary changes, and delete old drafts.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        system.spawn(tasks, "rollouts", self, Configs::drive_rollouts);
        system.spawn(tasks, "config-expiry", self, Configs::expire);
    }
}
