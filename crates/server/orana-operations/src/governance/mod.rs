//! Rules and configurations.
//!
//! ```text
//!  intent ─▶ intents.rs, rule_editor.rs ─┐
//!  text   ─▶ texts.rs ───────────────────┼▶ TextWrite ─▶ validation.rs ─▶ dry_run.rs ─▶ one audited command
//!  undo   ─▶ changes.rs ─────────────────┘
//! ```

mod changed_lines;
pub(crate) mod changes;
pub(crate) mod drafts;
pub(crate) mod dry_run;
mod intents;
mod legacy_rules;
mod rule_editor;
pub(crate) mod test_calls;
mod text_place;
pub(crate) mod texts;
mod tried_methods;
mod validation;

pub(crate) use changed_lines::ChangedLines;
pub(crate) use text_place::{TextPlace, rule_keys};
