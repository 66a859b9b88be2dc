//! Rules for one reference: their sources, the rules in force, and how they reach the directory.
//!
//! ```text
//!   registry URLs ────────────┐
//!   configuration documents ──┼─▶ ConsumerRules ─▶ Governance ─▶ Directory
//!   rules of the program ─────┘        ▲
//!                                      └ DirectoryUpdater: the task that receives all changes
//! ```

mod active_overrides;
mod active_rule;
mod code_rules;
mod consumer_rules;
mod directory_updater;
mod document_kind;
mod document_watch;
mod dry_run;
mod merged_registries;
mod migration;
mod rule_observer;
mod url_rules;

pub(crate) use active_overrides::ActiveOverrides;
pub(crate) use code_rules::CodeRules;
pub(crate) use consumer_rules::ConsumerRules;
pub(crate) use directory_updater::{DirectoryUpdater, notifications_of};
pub(crate) use document_kind::RuleDocumentKind;
pub(crate) use document_watch::{RuleChange, watch_documents};
pub use dry_run::{RegistrySnapshot, SampleCall};
pub(crate) use merged_registries::MergedRegistries;
pub(crate) use migration::RegistrationKind;
pub(crate) use rule_observer::RuleObserver;
pub(crate) use url_rules::{UrlRules, new_notes};
