//! Finds the YAML errors in configs that clients listen to. Any protocol can publish such content, and it does no harm
//! until the next application starts.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use orana_api::findings::{Finding, ReportedFinding};
use orana_catalog::{Config, ConfigId, View};
use orana_core::Revision;
use orana_kernel::fair_share::turn_order;
use orana_member::panic_policy::Mutex;

use crate::validation::{is_certain, syntax_of};
use crate::{Configs, syntax};

/// After this time, the remaining configs wait for the next report.
const CHECK_TIME: Duration = Duration::from_millis(500);
/// At this size, the cache starts again.
const MAX_CHECKED: usize = 100_000;

#[derive(Default)]
pub(crate) struct SyntaxCache(Mutex<HashMap<ConfigId, CheckedConfig>>);

#[derive(Clone)]
struct CheckedConfig {
    /// The [`View::config_changes`] up to which the result is known to hold.
    config_changes: u64,
    changed: Revision,
    finding: Option<ReportedFinding>,
}

fn check(config: &Config) -> Option<ReportedFinding> {
    let current = config.current.as_ref()?;
    let content = current.version.content.as_bytes();
    let is_yaml = syntax_of(&config.id.display_data_id(), &current.version.attributes.format) == "yaml";
    // Rules have their own problems.
    if !is_yaml || config.id.is_rule() || content.len() > syntax::max_checked_bytes("yaml") {
        return None;
    }
    let (name, text) = (config.id.to_name(), String::from_utf8_lossy(content));
    let finding = match syntax::check_yaml(&text) {
        Ok(()) => Finding::OctalNumber {
            line: syntax::octal_line(&text)?,
            config: name,
        },
        Err(error) => {
            let (config, line, reason) = (name, error.line, error.message.replace('`', "'"));
            if is_certain(&error, &text) {
                Finding::InvalidYaml { config, line, reason }
            } else {
                Finding::DoubtfulYaml { config, line, reason }
            }
        }
    };
    Some(ReportedFinding {
        at: Some(current.modified_at),
        ..ReportedFinding::new(finding, &config.id.namespace)
    })
}

impl Configs {
    /// The findings about those of these configs that have a YAML error or a doubtful value. Blocks.
    pub fn syntax_findings(&self, view: &View, ids: Vec<&ConfigId>) -> Vec<ReportedFinding> {
        let deadline = Instant::now() + CHECK_TIME;
        // Namespaces take turns, so that the large configs of one cannot use up the time of the others.
        let turns = turn_order(0..ids.len(), |position| (&ids[position].namespace, 1));
        turns
            .filter_map(|position| self.syntax_finding(view, ids[position], deadline))
            .collect()
    }

    fn syntax_finding(&self, view: &View, id: &ConfigId, deadline: Instant) -> Option<ReportedFinding> {
        if !view.shows_config(id) || view.records().is_protected(id) {
            return None;
        }
        let known = self.syntax.0.lock().get(id).cloned();
        let is_current = known
            .as_ref()
            .is_some_and(|one| one.config_changes == view.config_changes);
        if is_current || Instant::now() > deadline {
            return known?.finding;
        }
        // The list of configs reports a record that cannot be read.
        let config = view.config(id).ok()?;
        let checked = CheckedConfig {
            config_changes: view.config_changes,
            changed: config.changed,
            finding: match known {
                Some(known) if known.changed == config.changed => known.finding,
                _ => check(&config),
            },
        };
        let mut cache = self.syntax.0.lock();
        if cache.len() >= MAX_CHECKED {
            cache.clear();
        }
        cache.insert(id.clone(), checked.clone());
        checked.finding
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_certain_only_if_snakeyaml_rejects_the_text_too() {
        for (text, expected) in [
            ("a: 1\n b: 2", true),
            ("a:\n  b: 1\n c: 2", true),
            ("a: 1\nb\nc: 2", true),
            ("a:\n\tb: 1", true),
            ("a: 1\na: 2", true),
            ("a: @name@", true),
            ("a: *any", true),
            ("a:\n  b: \"one\ntwo\"", false),
            ("a:\n  b: [1,\n2]", false),
            ("a: !custom 1", false),
        ] {
            let error = syntax::check_yaml(text).unwrap_err();
            assert_eq!(is_certain(&error, text), expected, "{text:?}: {}", error.message);
        }
    }
}
