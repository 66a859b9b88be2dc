//! Describes and searches the entries of the audit log, with what they changed in configs.

use std::time::{Duration, Instant};

use orana_api::changes::{self as api, AuditResult};
use orana_catalog::{Records, configs_of};
use orana_core::NamespaceId;
use orana_kernel::audit::{namespaces_of, unless_empty};
use orana_kernel::search_words::SearchWords;
use orana_state::audit::AuditEntry;

use crate::ChangedLines;

/// After this time, a search no longer looks at the changed lines.
const CONTENT_SEARCH_TIME: Duration = Duration::from_secs(3);

/// A row of a list names at most this many of the configurations of its change.
const MAX_ROW_CONFIGS: usize = 50;

/// Finds words in the entries of the audit log, including the lines that they changed.
pub struct AuditSearch {
    words: SearchWords,
    /// Whether the words are searched only in the changed lines of rules.
    skips_lines: bool,
    deadline: Instant,
}

/// An entry with its old and new values. It must be visible to the caller.
pub fn describe_change(records: &Records, entry: &AuditEntry) -> api::AuditEntry {
    describe_up_to(records, entry, usize::MAX)
}

/// Like [`describe_change`], with only the first configurations of a large import.
pub fn describe_change_row(records: &Records, entry: &AuditEntry) -> api::AuditEntry {
    describe_up_to(records, entry, MAX_ROW_CONFIGS)
}

fn describe_up_to(records: &Records, entry: &AuditEntry, max_configs: usize) -> api::AuditEntry {
    let lines = ChangedLines::read(records, entry);
    let event = records.event_of(entry);
    api::AuditEntry {
        id: entry.zxid.to_string(),
        revision: entry.zxid,
        at: entry.at,
        user: unless_empty(&entry.user),
        protocol: unless_empty(&entry.protocol),
        client: unless_empty(&entry.address),
        session: entry.session.map(|session| session.to_string()),
        action: event.action().to_owned(),
        subject: event.subject(),
        event: Some(event),
        namespaces: namespaces_of(entry).into_iter().map(NamespaceId::from_stored).collect(),
        reason: unless_empty(&entry.note.reason),
        result: if entry.note.event.is_rejection() {
            AuditResult::Rejected
        } else {
            AuditResult::Done
        },
        configs: configs_of(entry).take(max_configs).map(|id| id.to_name()).collect(),
        config_count: entry.configs.len(),
        clauses: lines.as_ref().ok().and_then(|lines| lines.clauses.clone()),
        created: lines.as_ref().is_ok_and(|lines| lines.creates),
        changed_values: lines.as_ref().map(ChangedLines::values).unwrap_or_default(),
        change: match lines {
            Ok(lines) => lines.summary(),
            Err(corrupt) => Some(corrupt.to_string()),
        },
    }
}

impl AuditSearch {
    /// Hyphens are ignored, so that a hyphenated spelling also finds `timeout`.
    pub fn new(words: &str, skips_lines: bool) -> AuditSearch {
        AuditSearch {
            words: SearchWords::new(Some(&words.replace('-', ""))),
            skips_lines,
            deadline: Instant::now() + CONTENT_SEARCH_TIME,
        }
    }

    /// Whether the entry contains all words.
    pub fn matches(&self, records: &Records, entry: &AuditEntry) -> bool {
        let words = &self.words;
        if words.is_empty() {
            return true;
        }
        let event = records.event_of(entry);
        let parts = [
            &*entry.user,
            &entry.address,
            event.action(),
            &event.subject(),
            &entry.note.reason,
            &entry.configs.join(" "),
        ];
        let text = parts.join(" ");
        if words.occur_in(&text.replace('-', "")) {
            return true;
        }
        let is_skipped = self.skips_lines && !configs_of(entry).take(MAX_ROW_CONFIGS).any(|id| id.is_rule());
        if is_skipped || entry.configs.is_empty() || Instant::now() > self.deadline {
            return false;
        }
        let lines = ChangedLines::read(records, entry);
        lines.is_ok_and(|lines| words.occur_in(&format!("{text} {}", lines.search_text()).replace('-', "")))
    }
}
