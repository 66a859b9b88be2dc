//! Rules that the program sets for one reference, in the format of rule documents. They are parsed when
//! they are added, so that an invalid rule fails the creation of the reference and not its first call.

use std::sync::Arc;

use orana_core::rule::{ConditionRule, OverrideRule, RuleError, TagRule};
use orana_routing::Router;
use orana_wire::rule::{self, ParsedRule, RuleOutcome};

use super::consumer_rules::check_tag_patterns;

/// Rules that the program sets for one reference.
#[derive(Clone, Default)]
pub(crate) struct CodeRules {
    /// Applied after the conditions of documents and registry URLs.
    pub(crate) conditions: Vec<ConditionRule>,
    /// Applied after the conditions.
    pub(crate) routers: Vec<Arc<dyn Router>>,
    /// In force while no tag document exists.
    pub(crate) tags: Option<TagRule>,
    /// Weaker than the overrides of documents and registry URLs.
    pub(crate) overrides: Vec<OverrideRule>,
    error: Option<RuleError>,
}

impl CodeRules {
    pub(crate) fn add_conditions(&mut self, document: &str) {
        let read = rule::parse_condition_rule("conditions defined in code", document);
        let rule = self.accept(read);
        self.conditions.extend(rule);
    }

    pub(crate) fn add_overrides(&mut self, document: &str) {
        let read = rule::parse_override_rule("overrides defined in code", document);
        let rule = self.accept(read);
        self.overrides.extend(rule);
    }

    pub(crate) fn set_tags(&mut self, document: &str) {
        let read = rule::parse_tag_rule("tags defined in code", document).and_then(check_tag_patterns);
        self.tags = self.accept(read);
    }

    /// Returns the first error of all added rules.
    pub(crate) fn check(&self) -> Result<(), RuleError> {
        self.error.clone().map_or(Ok(()), Err)
    }

    fn accept<T>(&mut self, read: Result<ParsedRule<T>, RuleError>) -> Option<T> {
        let error = match read {
            Ok(parsed) => {
                for warning in &parsed.warnings {
                    tracing::warn!("{warning}");
                }
                match parsed.outcome {
                    RuleOutcome::Rule(rule) => return Some(rule),
                    // The reason refers to a previous rule, and there is none here.
                    RuleOutcome::KeepPrevious(why) => RuleError::new(why.location, "it contains no rule"),
                    RuleOutcome::Unsupported(why) => RuleError::new(why.location, why.text),
                }
            }
            Err(error) => error,
        };
        self.error.get_or_insert(error);
        None
    }
}
