//! The active rule of one document, and the problems with the document's current content. Does no I/O.

use std::collections::BTreeMap;

use orana_core::rule::RuleError;
use orana_wire::rule::{ParsedRule, RuleOutcome};

use super::document_kind::RuleDocumentKind;
use super::document_watch::RuleChange;

/// A rule document: the rule in force and warnings about the current text.
#[derive(Debug)]
pub(crate) struct ActiveRule<T> {
    /// The rule that is in force.
    rule: Option<T>,
    /// Warnings for a person: why the current text is not in force, or only in part.
    notes: Vec<String>,
}

/// The documents with rules of one type, in the order in which they apply.
pub(crate) type ActiveRules<T> = BTreeMap<RuleDocumentKind, ActiveRule<T>>;

impl<T> Default for ActiveRule<T> {
    fn default() -> ActiveRule<T> {
        ActiveRule {
            rule: None,
            notes: Vec::new(),
        }
    }
}

impl<T> ActiveRule<T> {
    /// Applies the current content, which `parse` parses. If the document does not exist, the rule is
    /// removed. If the text is invalid or unavailable, the previous rule stays in force. Returns new
    /// warnings.
    pub(crate) fn update(
        &mut self,
        change: &RuleChange,
        parse: impl FnOnce(&str, &str) -> Result<ParsedRule<T>, RuleError>,
    ) -> Vec<String> {
        if let Some(problem) = &change.value.problem {
            // The config center has already logged a warning.
            self.notes = vec![format!("{}: {problem}", change.key)];
            return Vec::new();
        }
        let Some(text) = &change.value.text else {
            *self = ActiveRule::default();
            return Vec::new();
        };
        let stays = match self.rule {
            Some(_) => "; the previous rule stays in effect",
            None => "",
        };
        self.notes = match parse(&change.key, text) {
            Err(error) => vec![format!("{error}{stays}")],
            Ok(parsed) => {
                let mut notes: Vec<String> = parsed.warnings.iter().map(ToString::to_string).collect();
                match parsed.outcome {
                    RuleOutcome::Rule(rule) => self.rule = Some(rule),
                    RuleOutcome::KeepPrevious(why) => notes.push(why.to_string()),
                    RuleOutcome::Unsupported(what) => notes.push(what.to_string()),
                }
                notes
            }
        };
        self.notes.clone()
    }

    pub(crate) fn rule(&self) -> Option<&T> {
        self.rule.as_ref()
    }

    pub(crate) fn notes(&self) -> &[String] {
        &self.notes
    }
}
