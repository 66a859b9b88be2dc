//! Kinds of rules that are recognized but never executed: scripts, mesh rules and affinity rules. A
//! script would run code of anyone with write access to the config center. The other two are not
//! implemented.
//!
//! The documents are parsed only to validate them and to find the location for the message.

use std::convert::Infallible;

use orana_core::rule::{RuleError, RuleLocation};

use super::document::RuleDocument;
use super::{ParsedRule, RuleOutcome, RuleWarning, yaml};

/// Parses a document of `….script-router`.
///
/// # Errors
/// The text is not a YAML mapping.
pub fn parse_script_rule(key: &str, text: &str) -> Result<ParsedRule<Infallible>, RuleError> {
    recognize(
        key,
        text,
        "script",
        "script rules are not supported; the rule has no effect",
    )
}

/// Parses a document of `….affinity-router`.
///
/// # Errors
/// The text is not a YAML mapping.
pub fn parse_affinity_rule(key: &str, text: &str) -> Result<ParsedRule<Infallible>, RuleError> {
    let reason = "affinity rules are not supported; use the condition `=> region = $region`, which has no ratio";
    recognize(key, text, "affinityAware", reason)
}

/// Reports a document of `….MESHAPPRULE`. It consists of several YAML documents and is not parsed.
pub fn parse_mesh_rule(key: &str, _text: &str) -> ParsedRule<Infallible> {
    unsupported(
        RuleLocation::new(key).at(1, 1),
        "mesh rules are not supported; the rule has no effect",
    )
}

fn recognize(key: &str, text: &str, telling: &str, reason: &str) -> Result<ParsedRule<Infallible>, RuleError> {
    let document = RuleDocument::read(key, text)?;
    document.expect_mapping(&document.root)?;
    let node: &yaml::YamlNode = document.root.get(telling).unwrap_or(&document.root);
    Ok(unsupported(document.at(node.at), reason))
}

fn unsupported(location: RuleLocation, reason: &str) -> ParsedRule<Infallible> {
    ParsedRule {
        outcome: RuleOutcome::Unsupported(RuleWarning {
            location,
            text: reason.to_owned(),
        }),
        warnings: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRIPT: &str = "configVersion: v3.0\nkey: shop\ntype: javascript\nenabled: true\nscript: |\n  (function route(invokers) { return invokers; } (invokers));\n";

    fn reason(parsed: &ParsedRule<Infallible>) -> String {
        match &parsed.outcome {
            RuleOutcome::Unsupported(warning) => warning.to_string(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_script_is_reported_as_unsupported() {
        let parsed = parse_script_rule("shop.script-router", SCRIPT).unwrap();
        assert!(parsed.rule().is_none());
        assert_eq!(
            reason(&parsed),
            "shop.script-router line 5: script rules are not supported; the rule has no effect"
        );
    }

    #[test]
    fn a_mesh_rule_is_reported_as_unsupported() {
        let text = "apiVersion: v1\nkind: VirtualService\n---\nkind: DestinationRule\n";
        assert!(reason(&parse_mesh_rule("shop.MESHAPPRULE", text)).contains("mesh rules are not supported"));
    }

    #[test]
    fn an_affinity_rule_is_reported_as_unsupported() {
        let text = "configVersion: v3.1\naffinityAware:\n  key: region\n  ratio: 20\n";
        assert!(reason(&parse_affinity_rule("shop.affinity-router", text).unwrap()).contains("line 3: affinity"));
    }

    #[test]
    fn invalid_yaml_is_an_error_for_unsupported_rules_too() {
        assert!(parse_script_rule("shop.script-router", "a: [").is_err());
        assert!(parse_affinity_rule("shop.affinity-router", "- a").is_err());
    }
}
