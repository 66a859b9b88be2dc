//! Documents of migrations, `….migration` (`MigrationRule.parse`).

use std::sync::Arc;

use orana_core::rule::{MigrationRule, MigrationSettings, MigrationStep, RuleError};

use super::document::{RuleDocument, truncate};
use super::yaml::YamlNode;
use super::{ParsedRule, RuleOutcome, limits};

/// The text with which consoles initialize a document. It means the same as no document.
const INITIAL_TEXT: &str = "INIT";

/// The keys of one group of settings. Providers are never without a registration during a migration, so
/// `delay` has no effect.
const SETTINGS_KEYS: [&str; 5] = ["step", "threshold", "proportion", "delay", "force"];

/// Parses the migration rule that is stored under `key`.
///
/// # Errors
/// The text is not a YAML mapping, or a value has the wrong type. The previous rule stays in force.
pub fn parse_migration_rule(key: &str, text: &str) -> Result<ParsedRule<MigrationRule>, RuleError> {
    if matches!(text.trim(), "" | INITIAL_TEXT) {
        return Ok(ParsedRule {
            outcome: RuleOutcome::Rule(MigrationRule::default()),
            warnings: Vec::new(),
        });
    }
    let mut document = RuleDocument::read(key, text)?;
    let root = document.take_root();
    document.expect_mapping(&root)?;
    document.warn_about_unknown_keys(&root, &[&SETTINGS_KEYS, &["key", "interfaces", "applications"]]);
    let rule = MigrationRule {
        general: parse_settings(&mut document, &root)?,
        services: parse_entries(&mut document, &root, "interfaces")?,
        applications: parse_entries(&mut document, &root, "applications")?,
    };
    Ok(ParsedRule {
        outcome: RuleOutcome::Rule(rule),
        warnings: document.warnings,
    })
}

/// The settings of single services or applications, by `serviceKey`.
fn parse_entries(
    document: &mut RuleDocument<'_>,
    root: &YamlNode,
    list: &str,
) -> Result<Vec<(Arc<str>, MigrationSettings)>, RuleError> {
    let mut entries = Vec::new();
    for item in document.list(root, list, limits::NAMES)?.unwrap_or_default() {
        document.expect_mapping(item)?;
        document.warn_about_unknown_keys(item, &[&SETTINGS_KEYS, &["serviceKey"]]);
        let Some(name) = document.text_at(item, "serviceKey")? else {
            return Err(document.error(item, format!("an entry of `{list}` needs a `serviceKey`")));
        };
        entries.push((name, parse_settings(document, item)?));
    }
    Ok(entries)
}

fn parse_settings(document: &mut RuleDocument<'_>, node: &YamlNode) -> Result<MigrationSettings, RuleError> {
    let wrong = |document: &RuleDocument<'_>, key: &str, value: &str, expected: &str| {
        let at = node.get(key).unwrap_or(node);
        document.error(at, format!("`{key}` is `{}`; use {expected}", truncate(value)))
    };
    let step = match document.text_at(node, "step")? {
        None => None,
        Some(name) => Some(MigrationStep::from_name(&name).ok_or_else(|| {
            let expected = "`APPLICATION_FIRST`, `FORCE_INTERFACE` or `FORCE_APPLICATION`";
            wrong(document, "step", &name, expected)
        })?),
    };
    let threshold = match document.java_text_at(node, "threshold")? {
        None => None,
        Some(text) => match text.parse::<f64>() {
            // As in Dubbo, a negative number means the default.
            Ok(number) if number.is_finite() => Some(number).filter(|number| *number >= 0.0),
            _ => return Err(wrong(document, "threshold", &text, "a number such as `0.8`")),
        },
    };
    let proportion = match document.java_text_at(node, "proportion")? {
        None => None,
        Some(text) => match text.parse() {
            Ok(percentage @ 0..=100) => Some(percentage),
            _ => return Err(wrong(document, "proportion", &text, "a number from `0` to `100`")),
        },
    };
    if let Some(delay) = node.get("delay").filter(|delay| !delay.is_null()) {
        document.warn(
            delay.at,
            "Rust consumers ignore `delay`; they change their step at once".into(),
        );
    }
    Ok(MigrationSettings {
        step,
        threshold,
        proportion,
        force: document.flag(node, "force")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(text: &str) -> MigrationRule {
        let parsed = parse_migration_rule("shop.migration", text).unwrap();
        assert_eq!(parsed.warnings, []);
        parsed.rule().unwrap().clone()
    }

    #[test]
    fn services_and_applications_have_their_own_settings() {
        let parsed = rule(
            "key: shop\nstep: FORCE_APPLICATION\nthreshold: 1.0\nproportion: 60\nforce: false\n\
             interfaces:\n  - serviceKey: org.example.Greeter:1.0.0\n    step: force_interface\n\
             applications:\n  - serviceKey: stock\n    threshold: -1\n",
        );
        let general = MigrationSettings {
            step: Some(MigrationStep::ForceApplication),
            threshold: Some(1.0),
            proportion: Some(60),
            force: Some(false),
        };
        let of_service = MigrationSettings {
            step: Some(MigrationStep::ForceInterface),
            ..MigrationSettings::default()
        };
        let expected = MigrationRule {
            general,
            services: vec![("org.example.Greeter:1.0.0".into(), of_service)],
            applications: vec![("stock".into(), MigrationSettings::default())],
        };
        assert_eq!(parsed, expected);
        assert_eq!(rule("INIT"), MigrationRule::default());
        assert_eq!(rule(" "), MigrationRule::default());
    }

    #[test]
    fn invalid_values_are_errors_with_their_line() {
        for (text, line, part) in [
            ("key: shop\nstep: sometimes", 2, "FORCE_INTERFACE"),
            ("step: FORCE_INTERFACE\nproportion: 101", 2, "`101`"),
            ("threshold: much", 1, "`much`"),
            ("interfaces:\n- step: FORCE_INTERFACE", 2, "serviceKey"),
            ("interfaces: Greeter", 1, "list"),
            ("[]", 1, "mapping"),
        ] {
            let error = parse_migration_rule("shop.migration", text).unwrap_err();
            assert_eq!(error.location.line, line, "{text}: {error}");
            assert!(error.to_string().contains(part), "{text}: {error}");
        }
    }
}
