//! The lines that a change has removed and added, for searches and lists. Their order does not count.
//! Secrets are masked for all users, because lists are seen over a shoulder and exported.

use std::collections::HashMap;

use orana_access::Caller;
use orana_api::rules::RuleChange;
use orana_catalog::{ConfigId, CorruptRecord, recorded_writes};
use orana_state::State;
use orana_state::audit::AuditEntry;

use super::clauses;
use super::versions::text_of;
use crate::masking::mask_text;

const MAX_SHOWN_BYTES: usize = 80;
/// A larger rule is described by its lines only.
const MAX_PARSED_BYTES: usize = 32 << 10;
const MAX_SHOWN_CLAUSES: usize = 3;
/// The beginnings of the lines that say nothing about a new or deleted rule.
const RULE_FRAME: [&str; 6] = ["configVersion:", "scope:", "key:", "enabled: true", "runtime:", "side:"];

#[derive(Default)]
pub(crate) struct ChangedLines {
    removed: Vec<String>,
    added: Vec<String>,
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

impl ChangedLines {
    /// Reads the kept versions, without the texts that the client may not see. The entry must be visible to the
    /// client.
    pub(crate) fn read(state: &State, entry: &AuditEntry, caller: &Caller) -> Result<ChangedLines, CorruptRecord> {
        let mut changed = ChangedLines::default();
        for write in recorded_writes(state, entry)? {
            if caller.overrides_acls() || !write.id.is_protected(state) {
                changed.creates |= write.before.is_none() && write.after.is_some();
                changed.add(
                    &write.id,
                    &text_of(write.before.as_ref()),
                    &text_of(write.after.as_ref()),
                );
            }
        }
        Ok(changed)
    }

    pub(super) fn add(&mut self, id: &ConfigId, before: &str, after: &str) {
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
        let show = |lines: &[String]| {
            let mut text = String::new();
            for line in lines.iter().filter(|line| !line.is_empty() && !line.ends_with(':')) {
                if !text.split(", ").any(|shown| shown == line) {
                    text.extend([if text.is_empty() { "" } else { ", " }, line]);
                }
                if text.len() > MAX_SHOWN_BYTES {
                    text.truncate(text.floor_char_boundary(MAX_SHOWN_BYTES));
                    return Some(text + "…");
                }
            }
            (!text.is_empty()).then_some(text)
        };
        let sides = [show(&self.removed), show(&self.added)];
        let is_known = sides.iter().any(Option::is_some);
        is_known.then(|| {
            sides
                .map(|side| side.unwrap_or_else(|| "(none)".to_owned()))
                .join(" -> ")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_says_that_a_secret_has_changed_but_not_how() {
        let mut lines = ChangedLines::default();
        let id = ConfigId::new("public", "G", "a.yaml").unwrap();
        lines.add(
            &id,
            "password: old\nsize: 1\nsame: 1",
            "password: new\nsize: 2\nsame: 1",
        );
        let expected = "password:******, size: 1 -> password:******, size: 2";
        assert_eq!(lines.summary().as_deref(), Some(expected));
    }
}
