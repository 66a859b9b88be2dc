//! Parses rules that a registry lists as URLs, the format of Dubbo 2.6. No I/O.

use std::collections::HashSet;

use orana_core::ServiceUrl;
use orana_core::rule::{ConditionRule, OverrideRule};
use orana_wire::rule::{self, UrlRule};

/// The rules of one URL list.
#[derive(Debug, Default)]
pub(crate) struct UrlRules {
    pub(crate) conditions: Vec<ConditionRule>,
    pub(crate) overrides: Vec<OverrideRule>,
    /// Warnings for a person about URLs that were skipped.
    pub(crate) notes: Vec<String>,
}

impl UrlRules {
    /// Parses a list. Invalid URLs are skipped and noted.
    pub(crate) fn parse(urls: &[ServiceUrl]) -> UrlRules {
        let mut rules = UrlRules::default();
        for url in urls {
            match rule::parse_url_rule(url) {
                Ok(UrlRule::Condition(condition)) => rules.conditions.push(condition),
                Ok(UrlRule::Override(one)) => rules.overrides.push(one),
                Ok(UrlRule::Cleared) => {
                    rules.conditions.clear();
                    rules.overrides.clear();
                }
                Ok(UrlRule::WithoutParameters | UrlRule::CompatibilityCopy) => {}
                Ok(UrlRule::Unsupported(what)) => rules.notes.push(what.to_string()),
                Err(error) => rules.notes.push(error.to_string()),
            }
        }
        rules
    }
}

/// The `notes` that are not in `before`.
pub(crate) fn new_notes(notes: &[String], before: &[String]) -> Vec<String> {
    let before: HashSet<&String> = before.iter().collect();
    notes.iter().filter(|note| !before.contains(note)).cloned().collect()
}
