//! Nacos' view of the history of a configuration: an entry has the first text, or the one that was replaced or
//! removed.

use orana_catalog::{HistoryEntry, Version};

/// One change.
pub(super) struct NacosHistoryEntry<'h> {
    /// The command that has made the change.
    pub(super) number: i64,
    /// `I` for inserted, `U` for updated, `D` for deleted.
    pub(super) operation: &'static str,
    pub(super) version: &'h Version,
    pub(super) user: &'h str,
    pub(super) address: &'h str,
    /// Milliseconds since 1970.
    pub(super) at: i64,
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
        });
    }
    entries
}
