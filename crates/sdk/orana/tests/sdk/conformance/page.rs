//! The example documents in `docs/guides/governance.md` are valid and cause no warnings.

use orana_wire::rule::{ParsedRule, parse_condition_rule, parse_override_rule, parse_tag_rule};

const PAGE: &str = include_str!("../../../../../../docs/guides/governance.md");

/// Whether the text contains a rule and causes no remarks.
fn plain<T>(parsed: &ParsedRule<T>) -> bool {
    parsed.rule().is_some() && parsed.warnings.is_empty()
}

#[test]
fn every_example_document_is_parsed_without_warnings() {
    let blocks = PAGE.split("```yaml\n").skip(1);
    let documents: Vec<&str> = blocks.map(|rest| rest.split("```").next().unwrap()).collect();
    assert_eq!(documents.len(), 3);
    for document in documents {
        // The first line is `# KEY: description`.
        let key = document.strip_prefix("# ").unwrap().split(": ").next().unwrap();
        let (_, kind) = key.rsplit_once('.').unwrap();
        let plain = match kind {
            "condition-router" => plain(&parse_condition_rule(key, document).unwrap()),
            "tag-router" => plain(&parse_tag_rule(key, document).unwrap()),
            "configurators" => plain(&parse_override_rule(key, document).unwrap()),
            other => panic!("unknown kind of document `{other}`"),
        };
        assert!(plain, "{key}");
    }
}
