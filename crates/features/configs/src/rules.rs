//! Lists and edits rules. A rule is a config, so each change takes the path in `planned_change.rs`.

mod list;
mod switch;

pub use list::{FoundRule, find_rules};
