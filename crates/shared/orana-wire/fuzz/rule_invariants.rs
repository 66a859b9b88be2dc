//! Invariants of parsing rules: parsing terminates, an error contains a valid line, and the limits are
//! respected.
//!
//! The fuzz target, `tests/wire/corpus.rs` and `tests/wire/rule_properties.rs` check them.

use orana_core::ServiceUrl;
use orana_core::rule::{ConditionRule, OverrideRule, ProviderSelection, RuleError, RuleLocation, TagRule};
use orana_wire::rule::{
    ParsedRule, RuleOutcome, RuleWarning, UrlRule, limits, parse_affinity_rule, parse_condition_rule, parse_mesh_rule,
    parse_migration_rule, parse_override_rule, parse_script_rule, parse_tag_rule, parse_url_rule,
};

/// The first byte selects the kind of rule.
pub(crate) fn rule(bytes: &[u8]) {
    let Some((kind, rest)) = bytes.split_first() else {
        return;
    };
    let Ok(text) = std::str::from_utf8(rest) else {
        return;
    };
    let location = Within::of(text);
    match kind % 9 {
        0 => conditions(text, &location),
        // Conditions without the document around them, which a fuzzer would have to find first.
        1 => conditions(
            &format!("conditions:\n- {text}"),
            &Within::of(&format!("conditions:\n- {text}")),
        ),
        2 => tags(text, &location),
        3 => changes(text, &location),
        4 => unsupported(parse_script_rule("a.script-router", text), &location),
        5 => unsupported(parse_affinity_rule("a.affinity-router", text), &location),
        6 => unsupported(Ok(parse_mesh_rule("a.MESHAPPRULE", text)), &location),
        7 => address(text),
        _ => drop(location.read(parse_migration_rule("a.migration", text))),
    }
}

/// All kinds of rules.
#[allow(dead_code, reason = "the fuzz target reads one kind at a time")]
pub(crate) fn every_kind(text: &str) {
    for kind in 0..9 {
        rule(&[&[kind], text.as_bytes()].concat());
    }
}

/// The valid locations in a text.
struct Within {
    lines: u32,
}

impl Within {
    fn of(text: &str) -> Within {
        Within {
            lines: u32::try_from(text.lines().count().max(1)).unwrap_or(u32::MAX),
        }
    }

    fn location(&self, location: &RuleLocation) {
        assert!(
            (1..=self.lines).contains(&location.line),
            "line {} of {}",
            location.line,
            self.lines
        );
        assert!(location.column >= 1);
    }

    /// Checks the locations of the error or the remarks, and returns the rule.
    fn read<T>(&self, read: Result<ParsedRule<T>, RuleError>) -> Option<T> {
        let parsed = match read {
            Ok(parsed) => parsed,
            Err(error) => {
                assert!(!error.reason.is_empty());
                self.location(&error.location);
                return None;
            }
        };
        assert!(parsed.warnings.len() <= limits::WARNINGS);
        parsed
            .warnings
            .iter()
            .for_each(|warning: &RuleWarning| self.location(&warning.location));
        match parsed.outcome {
            RuleOutcome::Rule(rule) => Some(rule),
            RuleOutcome::KeepPrevious(warning) | RuleOutcome::Unsupported(warning) => {
                self.location(&warning.location);
                None
            }
        }
    }
}

fn conditions(text: &str, within: &Within) {
    let Some(rule) = within.read(parse_condition_rule("a::.condition-router", text)) else {
        return;
    };
    assert!(rule.conditions.len() <= limits::CONDITIONS);
    rule.conditions
        .iter()
        .for_each(|condition| within.location(&condition.location));
    sides(&rule);
}

fn sides(rule: &ConditionRule) {
    for condition in &rule.conditions {
        assert!(condition.when.len() <= limits::CLAUSES);
        match &condition.then {
            ProviderSelection::Empty => {}
            // Without clauses, all providers would be selected.
            ProviderSelection::Matching(clauses) => assert!((1..=limits::CLAUSES).contains(&clauses.len())),
            ProviderSelection::Weighted(shares) => {
                assert!(!shares.is_empty() && shares.iter().all(|share| share.weight > 0))
            }
        }
    }
}

fn tags(text: &str, within: &Within) {
    let rule: Option<TagRule> = within.read(parse_tag_rule("a.tag-router", text));
    let tags = rule.map(|rule| rule.tags).unwrap_or_default();
    tags.iter().for_each(|tag| within.location(&tag.location));
    let mut names: Vec<_> = tags.iter().map(|tag| &tag.name).collect();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), tags.len());
}

fn changes(text: &str, within: &Within) {
    let Some(rule) = within.read(parse_override_rule("a::.configurators", text)) else {
        return;
    };
    rule.overrides.iter().for_each(|one| within.location(&one.location));
    harmless(&rule);
}

fn harmless(rule: &OverrideRule) {
    assert!(rule.overrides.len() <= limits::OVERRIDES);
    for one in &rule.overrides {
        for (key, _) in &one.parameters {
            assert!(!key.starts_with('~') && !["rule", "router", "type", "runtime"].contains(&&**key));
        }
    }
}

fn unsupported(read: Result<ParsedRule<std::convert::Infallible>, RuleError>, within: &Within) {
    assert!(within.read(read).is_none());
}

fn address(text: &str) {
    let Ok(read) = ServiceUrl::parse(text) else {
        return;
    };
    match parse_url_rule(&read) {
        Ok(UrlRule::Condition(rule)) => sides(&rule),
        Ok(UrlRule::Override(rule)) => harmless(&rule),
        Ok(UrlRule::Cleared | UrlRule::WithoutParameters | UrlRule::CompatibilityCopy | UrlRule::Unsupported(_)) => {}
        Err(error) => assert!(!error.reason.is_empty()),
    }
}
