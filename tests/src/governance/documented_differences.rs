//! Reads the table "where we differ on purpose" of `docs/internals/protocols/rules.md`. A rule file may only
//! expect different results for Java and Rust if the table has its name and the reason.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result};

use super::rule_file::RuleFile;
use crate::host::paths;

/// Rules that expect an undocumented difference, and documented rules that do not expect one.
pub fn undocumented_differences(rules: &[RuleFile]) -> Result<BTreeSet<String>> {
    let page = paths::repository().join("docs/internals/protocols/rules.md");
    let text = fs::read_to_string(&page).with_context(|| format!("cannot read {}", page.display()))?;
    let expected: BTreeSet<String> = rules
        .iter()
        .filter(|rule| expects_difference(rule))
        .map(|rule| rule.name.clone())
        .collect();
    Ok(documented_rules(&text, rules)
        .symmetric_difference(&expected)
        .cloned()
        .collect())
}

fn expects_difference(rule: &RuleFile) -> bool {
    rule.steps
        .iter()
        .flat_map(|step| &step.checks)
        .any(|ask| ask.ours.is_some())
}

/// The rules that the section about differences names in backquotes.
fn documented_rules(text: &str, rules: &[RuleFile]) -> BTreeSet<String> {
    let section = text
        .split("\n## ")
        .find(|section| section.to_lowercase().starts_with("where we differ"));
    let section = section.unwrap_or_default();
    let named = rules
        .iter()
        .filter(|rule| section.contains(&format!("`{}`", rule.name)));
    named.map(|rule| rule.name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_section_about_differences_documents_a_difference() {
        let rule = |name| RuleFile::parse(name, "# x\nask shop list() -> all rust 1\n--- a.b\nc\n").unwrap();
        let rules = [rule("tag/a"), rule("tag/b")];
        let page = "# Rules\n`tag/a`\n\n## Where we differ on purpose\n| `tag/b` | why |\n\n## More\n`tag/a`\n";
        assert_eq!(documented_rules(page, &rules), BTreeSet::from(["tag/b".to_owned()]));
        assert!(expects_difference(&rules[0]));
    }
}
