//! Governance rules in parsed form.
//!
//! `orana-wire` parses the texts into these types, and `orana-routing` applies the rules.
//! Every part keeps its location in the source text, so that a decision can be traced to a line.
//!
//! ```text
//!   document or URL ─▶ orana-wire::rule ─▶ these types ─▶ orana-routing::{router, configurator}
//! ```

mod condition;
mod configurator;
mod migration;
mod regex;
mod tag;
mod text_match;

use std::fmt;
use std::sync::Arc;

pub use condition::{
    Condition, ConditionRule, MatchClause, MatchKey, ProviderSelection, ValuePattern, WeightedDestination,
};
pub use configurator::{AddressMatch, Override, OverrideMatch, OverrideMode, OverrideRule};
pub use migration::{MigrationRule, MigrationSettings, MigrationStep};
pub use regex::RuleRegex;
pub use tag::{Tag, TagRule, TagSource};
pub use text_match::{ParameterMatch, TextMatch};

/// The target of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RuleScope {
    /// One service.
    Service,
    /// All services of an application.
    Application,
}

/// The location of a rule or of a part of it, for messages and explanations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RuleLocation {
    /// The key of the document in the config center (`org.example.Greeter::.condition-router`), the
    /// URL of the rule, or a name set by code.
    pub key: Arc<str>,
    /// The line in the document, starting at 1. 0 if there are no lines.
    pub line: u32,
    /// The column in the line, starting at 1. 0 if unknown.
    pub column: u32,
}

/// Why a text is not a valid rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleError {
    /// The location of the fault.
    pub location: RuleLocation,
    /// The fault and, if possible, the correct form.
    pub reason: String,
}

impl RuleLocation {
    /// The location of the whole rule with this key.
    pub fn new(key: impl Into<Arc<str>>) -> RuleLocation {
        RuleLocation {
            key: key.into(),
            line: 0,
            column: 0,
        }
    }

    /// A line and column of the same rule.
    pub fn at(&self, line: u32, column: u32) -> RuleLocation {
        RuleLocation {
            key: Arc::clone(&self.key),
            line,
            column,
        }
    }
}

/// `key`, `key line 3`
impl fmt::Display for RuleLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.key)?;
        if self.line > 0 {
            write!(f, " line {}", self.line)?;
        }
        Ok(())
    }
}

impl RuleError {
    /// Creates an error at `location`.
    pub fn new(location: RuleLocation, reason: impl Into<String>) -> RuleError {
        RuleError {
            location,
            reason: reason.into(),
        }
    }
}

/// `key line 3, column 7: reason`
impl fmt::Display for RuleError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.location)?;
        if self.location.column > 0 {
            write!(f, ", column {}", self.location.column)?;
        }
        write!(f, ": {}", self.reason)
    }
}

impl std::error::Error for RuleError {}
