//! Configs: editing, validation, history, import and export, and rollouts.

mod audit_entries;
mod canary;
mod changed_lines;
mod changes;
mod config_list;
mod config_table;
pub(crate) mod drafts;
mod editing;
mod key_changes;
mod planned_change;
mod promotion;
mod revisions;
mod rollouts;
mod rules;
mod syntax;
mod transfer;
mod undo;
mod validation;
mod versions;

pub(crate) use audit_entries::{AuditSearch, describe_change, describe_change_row};
pub(crate) use canary::open_canary_releases;
pub(crate) use changed_lines::ChangedLines;
pub(crate) use config_table::ConfigTableCache;
pub(crate) use rollouts::stopped_rollouts;
pub(crate) use rules::find_rules;
pub use transfer::ConfigPreload;
pub(crate) use undo::plan_undo;
