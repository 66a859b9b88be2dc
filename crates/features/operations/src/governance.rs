//! Rules and configurations.
//!
//! ```text
//!  template ─▶ rule_templates/ ─┐
//!  content  ─▶ configs.rs ──────┼▶ planned_change.rs: validation.rs, dry_run.rs ─▶ ConfigPlan of the catalog
//!  undo     ─▶ undo.rs ─────────┘
//! ```

mod caller_effects;
pub(crate) mod canary;
mod changed_lines;
mod changes;
mod clause_origins;
mod clauses;
mod config_list;
mod config_table;
mod configs;
pub(crate) mod drafts;
pub(crate) mod dry_run;
mod example_arguments;
mod explain;
mod key_changes;
mod legacy_rules;
mod planned_change;
mod promotion;
mod revisions;
pub(crate) mod rollouts;
mod routed_service;
mod rule_editor;
mod rule_index;
pub(crate) mod rule_list;
mod rule_switch;
mod rule_templates;
mod rule_value;
pub(crate) mod shares;
mod syntax;
pub(crate) mod test_calls;
mod transfer;
mod tried_methods;
pub(crate) mod undo;
mod unknown_methods;
mod validation;
mod versions;

pub(crate) use changed_lines::ChangedLines;
pub(crate) use clause_origins::ServiceClauses;
pub(crate) use config_table::ConfigTableCache;
pub(crate) use routed_service::{describe_consumer_name, subscriber_name, unresponsive_consumers};
pub(crate) use rule_index::{RuleCache, RuleIndex, RuleRevisions, governs, rule_subject_of};
pub use transfer::ConfigPreload;
