//! The lines that a change has removed and added, for searches and lists. Their order does not count.

use std::collections::HashMap;

use orana_access::Caller;
use orana_catalog::{DamagedRecord, recorded_writes};
use orana_state::State;
use orana_state::audit::AuditEntry;

use super::versions::text_of;
use crate::masking::{mask_text, sees_secrets};

const MAX_SHOWN_BYTES: usize = 80;
/// The beginnings of the lines that say nothing about a new or deleted rule.
const RULE_FRAME: [&str; 6] = ["configVersion:", "scope:", "key:", "enabled: true", "runtime:", "side:"];

#[derive(Default)]
pub(crate) struct ChangedLines {
    removed: Vec<String>,
    added: Vec<String>,
}

/// The lines that `text` has more often than `other`, without indentation and list marks.
fn surplus<'a>(text: &'a str, other: &str) -> Vec<&'a str> {
    let mut counts = HashMap::<&str, usize>::new();
    for line in other.lines() {
        *counts.entry(line.trim()).or_default() += 1;
    }
    let mut lines = Vec::new();
    for line in text.lines().map(str::trim) {
        match counts.get_mut(line) {
            Some(count) if *count > 0 => *count -= 1,
            _ => lines.push(line.trim_start_matches("- ")),
        }
    }
    lines
}

impl ChangedLines {
    /// Reads the kept versions, without the texts and secrets that the client may not see. The entry must be
    /// visible to the client.
    pub(crate) fn read(state: &State, entry: &AuditEntry, caller: &Caller) -> Result<ChangedLines, DamagedRecord> {
        let mut changed = ChangedLines::default();
        for write in recorded_writes(state, entry)? {
            if !caller.overrides_access_lists() && write.id.is_protected(state) {
                continue;
            }
            let [before, after] =
                [&write.before, &write.after].map(|version| mask_text(text_of(version.as_ref()), sees_secrets(caller)));
            let has_frame = write.id.is_rule() && (before.is_empty() || after.is_empty());
            let is_content = |line: &&str| !has_frame || !RULE_FRAME.iter().any(|start| line.starts_with(start));
            for (lines, text, other) in [
                (&mut changed.removed, &before, &after),
                (&mut changed.added, &after, &before),
            ] {
                lines.extend(surplus(text, other).into_iter().filter(is_content).map(str::to_owned));
            }
        }
        Ok(changed)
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
