//! Governance rules: parses the documents that Dubbo's consoles and users write into the types of
//! [`orana_core::rule`].
//!
//! ```text
//!   document ─▶ yaml ─▶ document (typed access) ─▶ condition | tag | overrides | migration ─▶ ParsedRule
//!   registry URL ────────────────────────────────▶ url ─────────────────────────────────────▶ UrlRule
//! ```
//!
//! The parser accepts the same input as Dubbo 3.3; `docs/internals/protocols/rules.md` lists the differences. It
//! terminates for any input, and its memory use is bounded. Errors include the line. Rules are applied in
//! `orana-routing`.

mod clauses;
mod condition;
mod document;
mod matching;
mod migration;
mod overrides;
mod tag;
mod unsupported;
mod url;
pub mod yaml;

#[cfg(test)]
mod pitfall_tests;
#[cfg(test)]
mod warning_tests;

use std::fmt;

use orana_core::rule::RuleLocation;

pub use condition::parse_condition_rule;
pub use migration::parse_migration_rule;
pub use overrides::parse_override_rule;
pub use tag::parse_tag_rule;
pub use unsupported::{parse_affinity_rule, parse_mesh_rule, parse_script_rule};
pub use url::{UrlRule, parse_url_rule};

/// Size limits of rules. A rule that exceeds one of them is rejected as a whole.
pub mod limits {
    /// Conditions in a document.
    pub const CONDITIONS: usize = 1_000;
    /// Bytes of one condition.
    pub const CONDITION_BYTES: usize = 64 << 10;
    /// Keys on one side of a condition.
    pub const CLAUSES: usize = 64;
    /// Values of one key.
    pub const VALUES: usize = 1_000;
    /// Destinations of a condition of v3.1.
    pub const DESTINATIONS: usize = 64;
    /// Tags of a document.
    pub const TAGS: usize = 1_000;
    /// Addresses of a tag, and addresses, applications or services of an override.
    pub const NAMES: usize = 10_000;
    /// Comparisons in one `match`.
    pub const MATCHES: usize = 64;
    /// Bytes of a regular expression.
    pub const REGEX_BYTES: usize = 1 << 10;
    /// Memory of all compiled comparisons of a document. An item's `match` counts for each override that the item is
    /// expanded to.
    pub const COMPARISON_BYTES: usize = 4 << 20;
    /// Overrides that a document is expanded to.
    pub const OVERRIDES: usize = 10_000;
    /// Total size of the override URLs that a document is expanded to.
    pub const OVERRIDE_BYTES: usize = 8 << 20;
    /// Warnings that are kept for one document.
    pub const WARNINGS: usize = 32;
}

/// The result of parsing a valid text.
#[derive(Clone, Debug, PartialEq)]
pub struct ParsedRule<T> {
    /// The outcome.
    pub outcome: RuleOutcome<T>,
    /// Warnings for the author, for example about unknown keys and values with an unexpected meaning.
    pub warnings: Vec<RuleWarning>,
}

/// The outcome of a text.
#[derive(Clone, Debug, PartialEq)]
pub enum RuleOutcome<T> {
    /// A rule, which replaces the previous one.
    Rule(T),
    /// A valid text without a rule. The previous rule stays in force, as in Java.
    KeepPrevious(RuleWarning),
    /// An unsupported kind of rule. The previous rule stays in force.
    Unsupported(RuleWarning),
}

/// A message about a location in a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleWarning {
    /// The location.
    pub location: RuleLocation,
    /// The message.
    pub text: String,
}

impl<T> ParsedRule<T> {
    /// The rule, if the text contains one.
    pub fn rule(&self) -> Option<&T> {
        match &self.outcome {
            RuleOutcome::Rule(rule) => Some(rule),
            RuleOutcome::KeepPrevious(_) | RuleOutcome::Unsupported(_) => None,
        }
    }
}

/// Format: `key line 3: text`.
impl fmt::Display for RuleWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.location, self.text)
    }
}
