//! The lines that a change has removed and added, for searches and lists. Their order does not count.
//! Secrets are masked for all users, because lists are seen over a shoulder and exported.

use std::collections::HashMap;

use orana_api::MASK;
use orana_api::changes::ValueChange;
use orana_api::rules::RuleChange;
use orana_catalog::{ConfigId, CorruptRecord, Records, text_of};
use orana_kernel::masking::mask_text;
use orana_state::audit::AuditEntry;
use orana_traffic::clauses;

const MAX_SHOWN_BYTES: usize = 80;
const SEPARATOR: &str = ", ";
/// A larger rule is described by its lines only.
const MAX_PARSED_BYTES: usize = 32 << 10;
/// An import writes thousands of configurations, and its summary shows a few lines.
const MAX_COMPARED_CONFIGS: usize = 50;
/// How much old and new content of one change is compared. Every list of changes compares it again, for each row.
const MAX_COMPARED_BYTES: usize = 1 << 20;
const MAX_SHOWN_CLAUSES: usize = 3;
/// The beginnings of the lines that say nothing about a new or deleted rule.
const RULE_FRAME: [&str; 6] = ["configVersion:", "scope:", "key:", "enabled: true", "runtime:", "side:"];

#[derive(Default)]
pub(crate) struct ChangedLines {
    removed: Vec<String>,
    added: Vec<String>,
    compared_bytes: usize,
    /// Of the first rule.
    pub(crate) clauses: Option<RuleChange>,
    /// Whether a configuration gets its first version.
    pub(crate) creates: bool,
}

/// The lines that `text` has more often than `other`, without secrets, indentation and list marks.
fn surplus(text: &str, other: &str) -> Vec<String> {
    let mut counts = HashMap::<&str, usize>::new();
    for line in other.lines() {
        *counts.entry(line.trim()).or_default() += 1;
    }
    let mut lines = Vec::new();
    for (line, masked) in text.lines().zip(mask_text(text, false).lines()) {
        match counts.get_mut(line.trim()) {
            Some(count) if *count > 0 => *count -= 1,
            _ => lines.push(masked.trim().trim_start_matches("- ").to_owned()),
        }
    }
    lines
}

/// `None` if the clauses stay the same, or are too many for a summary.
fn changed_clauses(id: &ConfigId, before: &str, after: &str) -> Option<RuleChange> {
    if !id.is_rule() || before.len().max(after.len()) > MAX_PARSED_BYTES {
        return None;
    }
    let key = id.dubbo_key();
    let added = clauses::surplus(&key, after, before);
    let removed = clauses::surplus(&key, before, after);
    let is_readable = (1..=MAX_SHOWN_CLAUSES).contains(&added.len().max(removed.len()));
    is_readable.then_some(RuleChange { added, removed })
}

/// Returns the first distinct lines that have a value, as many as fit on one side of a summary.
fn shown_lines(lines: &[String]) -> Vec<String> {
    let mut shown = Vec::new();
    let mut remaining_bytes = MAX_SHOWN_BYTES;
    for line in lines {
        if line.is_empty() || line.ends_with(':') || shown.contains(line) {
            continue;
        }
        if line.len() > remaining_bytes {
            let (start, _) = line.split_at(line.floor_char_boundary(remaining_bytes));
            shown.push(format!("{start}…"));
            break;
        }
        remaining_bytes = remaining_bytes.saturating_sub(line.len() + SEPARATOR.len());
        shown.push(line.clone());
    }
    shown
}

/// Splits a line of YAML, JSON or a properties file that sets a single property.
fn name_and_value(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.trim_end_matches(',').split_once([':', '='])?;
    let has_other_properties = value.contains(", ") && value.contains([':', '=']);
    (!has_other_properties).then_some((name.trim_matches([' ', '"']), value.trim()))
}

/// Returns `None` unless the two lines set the same property to different values.
fn changed_property(old_line: &str, new_line: &str) -> Option<ValueChange> {
    let (name, old) = name_and_value(old_line)?;
    let (new_name, new) = name_and_value(new_line)?;
    if name != new_name {
        return None;
    }
    if old == MASK && new == MASK {
        return Some(ValueChange::Secret { name: name.to_owned() });
    }
    (old != new).then(|| ValueChange::Value {
        name: name.to_owned(),
        old: old.to_owned(),
        new: new.to_owned(),
    })
}

impl ChangedLines {
    /// Reads the kept versions of the first configurations, without the texts that the client may not see. The entry must be visible to the
    /// client.
    pub(crate) fn read(records: &Records, entry: &AuditEntry) -> Result<ChangedLines, CorruptRecord> {
        let mut changed = ChangedLines::default();
        for write in records.recorded_writes(entry, MAX_COMPARED_CONFIGS)? {
            changed.creates |= write.before.is_none() && write.after.is_some();
            changed.add(
                &write.id,
                &text_of(write.before.as_ref()),
                &text_of(write.after.as_ref()),
            );
        }
        Ok(changed)
    }

    /// Adds nothing if the texts do not fit into [`MAX_COMPARED_BYTES`].
    pub(crate) fn add(&mut self, id: &ConfigId, before: &str, after: &str) {
        let compared_bytes = self.compared_bytes + before.len() + after.len();
        if compared_bytes > MAX_COMPARED_BYTES {
            return;
        }
        self.compared_bytes = compared_bytes;
        if self.clauses.is_none() {
            self.clauses = changed_clauses(id, before, after);
        }
        let has_frame = id.is_rule() && (before.is_empty() || after.is_empty());
        let is_content = |line: &String| !has_frame || !RULE_FRAME.iter().any(|start| line.starts_with(start));
        self.removed
            .extend(surplus(before, after).into_iter().filter(is_content));
        self.added.extend(surplus(after, before).into_iter().filter(is_content));
    }

    pub(crate) fn search_text(&self) -> String {
        [self.removed.join(" "), self.added.join(" ")].join(" ")
    }

    /// `OLD -> NEW`, with the first values of each side.
    pub(crate) fn summary(&self) -> Option<String> {
        let old = shown_lines(&self.removed).join(SEPARATOR);
        let new = shown_lines(&self.added).join(SEPARATOR);
        match (old.is_empty(), new.is_empty()) {
            (true, true) => None,
            (true, false) => Some(format!("(none) -> {new}")),
            (false, true) => Some(format!("{old} -> (none)")),
            (false, false) => Some(format!("{old} -> {new}")),
        }
    }

    /// Returns the summary in structured form, with one item per property if both sides set the same properties.
    pub(crate) fn values(&self) -> Vec<ValueChange> {
        let removed = shown_lines(&self.removed);
        let added = shown_lines(&self.added);
        if removed.len() == added.len() {
            let pairs = removed.iter().zip(&added);
            let properties: Option<Vec<_>> = pairs.map(|(old, new)| changed_property(old, new)).collect();
            if let Some(properties) = properties {
                return properties;
            }
        }
        let old = removed.join(SEPARATOR);
        let new = added.join(SEPARATOR);
        if removed.is_empty() {
            vec![ValueChange::Added { new }]
        } else if added.is_empty() {
            vec![ValueChange::Removed { old }]
        } else {
            vec![ValueChange::Lines { old, new }]
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;

    use super::*;

    #[test]
    fn a_summary_names_the_values_that_have_changed() {
        let value = |name: &str, old: &str, new: &str| ValueChange::Value {
            name: name.into(),
            old: old.into(),
            new: new.into(),
        };
        let secret = ValueChange::Secret {
            name: "password".into(),
        };
        let unrelated = ValueChange::Lines {
            old: "a: 1, b: 1".into(),
            new: "a: 2, c: 2".into(),
        };
        let id = ConfigId::new(&NamespaceId::public(), "G", "a.yaml").unwrap();
        for (before, after, expected) in [
            ("a: 1", "a: 1", vec![]),
            ("hold: 10m", "hold: 15m", vec![value("hold", "10m", "15m")]),
            ("\"max\": 1,", "\"max\": 2,", vec![value("max", "1", "2")]),
            ("a: [x, y]", "a: [x]", vec![value("a", "[x, y]", "[x]")]),
            ("flow: a -> b", "flow: c", vec![value("flow", "a -> b", "c")]),
            ("password: old", "password: new", vec![secret]),
            ("", "a=1", vec![ValueChange::Added { new: "a=1".into() }]),
            ("a=1", "", vec![ValueChange::Removed { old: "a=1".into() }]),
            ("a: 1\nb: 1", "a: 2\nc: 2", vec![unrelated]),
            (
                "a: 1\nb: 1",
                "a: 2\nb: 3",
                vec![value("a", "1", "2"), value("b", "1", "3")],
            ),
        ] {
            let mut lines = ChangedLines::default();
            lines.add(&id, before, after);
            assert_eq!(lines.values(), expected, "{before:?} to {after:?}");
        }
    }

    #[test]
    fn a_summary_says_that_a_secret_has_changed_but_not_how() {
        let mut lines = ChangedLines::default();
        let id = ConfigId::new(&NamespaceId::public(), "G", "a.yaml").unwrap();
        lines.add(
            &id,
            "password: old\nsize: 1\nsame: 1",
            "password: new\nsize: 2\nsame: 1",
        );
        let expected = "password:******, size: 1 -> password:******, size: 2";
        assert_eq!(lines.summary().as_deref(), Some(expected));
    }

    #[test]
    fn a_summary_leaves_out_the_configs_that_are_too_large() {
        let mut lines = ChangedLines::default();
        let id = ConfigId::new(&NamespaceId::public(), "G", "a.yaml").unwrap();
        lines.add(&id, "a: 1\n", &"a: 2\n".repeat(MAX_COMPARED_BYTES / 4));
        lines.add(&id, "b: 1", "b: 2");
        assert_eq!(lines.summary().as_deref(), Some("b: 1 -> b: 2"));
    }
}
