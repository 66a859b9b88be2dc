//! Decides which entries stay at a limit, so that one account cannot displace the history of another.
//!
//! In each namespace, an account keeps its newest entries without a gap. Otherwise a crash could outlive the clean shutdown
//! after it.

use super::record::decode_records;
use crate::fair_share::{Charge, truncate_fairly};

/// Joins files, the oldest one first, into one of at most `max_bytes`.
pub(super) fn compact(files: &[Vec<u8>], max_bytes: usize) -> Vec<u8> {
    let mut entries = Vec::new();
    for file in files {
        let mut start = 0;
        for (entry, end) in decode_records(file) {
            entries.push((entry, &file[start..end]));
            start = end;
        }
    }
    entries.reverse();
    truncate_fairly(&mut entries, max_bytes, |(entry, bytes)| Charge {
        size: bytes.len(),
        ..entry.charge()
    });
    entries
        .into_iter()
        .rev()
        .flat_map(|(_, bytes)| bytes)
        .copied()
        .collect()
}
