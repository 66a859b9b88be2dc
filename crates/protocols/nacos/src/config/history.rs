//! The history of a config in Nacos' format. An entry holds the initial content, or the content that was replaced or
//! deleted.

use std::cmp::Reverse;

use orana_api::configs::CanaryEventKind;
use orana_catalog::{Audience, CanaryChange, HistoryEntry, Version};
use orana_core::Timestamp;

/// One change.
pub(super) struct NacosHistoryEntry<'h> {
    /// The command that has made the change.
    pub(super) number: i64,
    /// `I` for inserted, `U` for updated, `D` for deleted.
    pub(super) operation: &'static str,
    pub(super) version: &'h Version,
    pub(super) user: &'h str,
    pub(super) address: &'h str,
    pub(super) at: Timestamp,
    /// The name of the canary release; `None` for a version for all clients.
    pub(super) gray_name: Option<&'static str>,
}

impl NacosHistoryEntry<'_> {
    pub(super) fn publish_type(&self) -> &'static str {
        if self.gray_name.is_some() { "gray" } else { "formal" }
    }
}

/// `history` has the newest change first, and so has the result.
pub(super) fn entries(history: &[HistoryEntry]) -> Vec<NacosHistoryEntry<'_>> {
    let mut entries = Vec::new();
    for (position, change) in history.iter().enumerate() {
        let before = match history.get(position + 1) {
            Some(before) => before.version.as_ref(),
            None if change.number == 1 => None,
            // The version before it is no longer kept.
            None => break,
        };
        let (operation, version) = match (before, &change.version) {
            (None, Some(first)) => ("I", first),
            (Some(replaced), Some(_)) => ("U", replaced),
            (Some(removed), None) => ("D", removed),
            (None, None) => continue,
        };
        let audit = change.audit.as_ref();
        // Writes of other protocols keep the attributes, and with them the name that a Nacos client has given.
        let of_nacos = change
            .version
            .as_ref()
            .filter(|_| audit.is_some_and(|audit| audit.protocol == "nacos"));
        let claimed = of_nacos.map_or("", |version| &version.attributes.claimed_user);
        entries.push(NacosHistoryEntry {
            number: change.zxid.0,
            operation,
            version,
            user: audit
                .map(|audit| &*audit.user)
                .filter(|user| !user.is_empty())
                .unwrap_or(claimed),
            address: audit.map_or("", |audit| &audit.address),
            at: change.at,
            gray_name: None,
        });
    }
    entries
}

/// [`entries`] together with the changes of canary releases. Both arguments and the result are newest first.
pub(super) fn entries_with_canaries<'h>(
    history: &'h [HistoryEntry],
    canaries: &'h [CanaryChange],
) -> Vec<NacosHistoryEntry<'h>> {
    let mut entries = entries(history);
    for (position, change) in canaries.iter().enumerate() {
        let mut earlier = canaries.iter().skip(position + 1);
        let previous = earlier.find(|other| gray_name(other) == gray_name(change));
        let (operation, version) = match (change.kind, previous) {
            (CanaryEventKind::Started, _) => ("I", &change.version),
            (CanaryEventKind::Updated, Some(replaced)) => ("U", &replaced.version),
            (CanaryEventKind::Updated, None) => continue,
            (CanaryEventKind::Stopped | CanaryEventKind::Promoted, _) => ("D", &change.version),
        };
        let audit = change.audit.as_ref();
        entries.push(NacosHistoryEntry {
            number: change.zxid.0,
            operation,
            version,
            user: audit.map_or("", |audit| &audit.user),
            address: audit.map_or("", |audit| &audit.address),
            at: change.at,
            gray_name: Some(gray_name(change)),
        });
    }
    // Tools fetch an entry by its number to roll back. The sort is stable, so a command that publishes a version
    // and ends a release keeps the entry of the version.
    entries.sort_by_key(|entry| Reverse(entry.number));
    entries.dedup_by_key(|entry| entry.number);
    entries
}

fn gray_name(change: &CanaryChange) -> &'static str {
    match change.audience {
        Audience::Addresses(_) | Audience::Stage(_) => "beta",
        Audience::Label(_) => "label",
        Audience::Tag(_) => "tag",
    }
}
