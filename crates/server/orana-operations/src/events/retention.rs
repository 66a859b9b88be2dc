//! Decides which entries stay at a limit, so that one namespace cannot displace the history of another.
//!
//! A namespace always keeps its newest entries without a gap. Otherwise a crash could outlive the clean shutdown after it.

use std::collections::{BTreeMap, BTreeSet};

use super::StoredEvent;
use super::blocks::decode_entries;
use crate::fair_share::take_turns;

/// Joins files, the oldest one first, into one of at most `max_bytes`.
///
/// An account may be able to invent namespaces, so those with the same latest writer divide one share among them.
pub(super) fn compact(files: &[Vec<u8>], max_bytes: usize) -> Vec<u8> {
    let mut entries = Vec::new();
    for file in files {
        let mut start = 0;
        for (entry, end) in decode_entries(file) {
            entries.push((entry, &file[start..end]));
            start = end;
        }
    }
    let mut writers = BTreeMap::new();
    for (entry, _) in &entries {
        let [user, ..] = entry.client;
        if !user.is_empty() {
            writers.insert(entry.client_namespace(), user);
        }
    }
    let newest_first = entries.iter().enumerate().rev();
    let newest_first = newest_first.map(|(position, (entry, bytes))| (position, entry.client_namespace(), *bytes));
    let by_namespace = take_turns(newest_first, |&(_, namespace, bytes)| (namespace, bytes.len()));
    let by_writer = take_turns(by_namespace, |&(_, namespace, bytes)| {
        (writers.get(namespace), bytes.len())
    });
    let mut total = 0;
    let mut kept = Vec::from_iter(by_writer.take_while(|(_, _, bytes)| {
        total += bytes.len();
        total <= max_bytes
    }));
    kept.sort_unstable_by_key(|(position, ..)| *position);
    kept.into_iter().flat_map(|(_, _, bytes)| bytes).copied().collect()
}

/// Shortens a list that starts with the newest entry, at the expense of its largest namespaces.
pub(super) fn truncate_fairly(entries: &mut Vec<StoredEvent<String>>, limit: usize) {
    if entries.len() <= limit {
        return;
    }
    let turns = take_turns(0..entries.len(), |&position| (entries[position].client_namespace(), 1));
    let kept = BTreeSet::from_iter(turns.take(limit));
    let mut positions = 0..;
    entries.retain(|_| positions.next().is_some_and(|position| kept.contains(&position)));
}
