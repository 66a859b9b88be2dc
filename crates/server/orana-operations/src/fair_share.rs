//! Orders items so that a limit cuts off those of the largest owner first. It does not know what the items are.

use std::collections::BTreeMap;

/// Lets the owners take turns, so that any prefix of the result is shared equally among those that have enough items. The
/// items of one owner keep their order.
pub(crate) fn take_turns<T, K: Ord>(
    items: impl IntoIterator<Item = T>,
    owner_and_size: impl Fn(&T) -> (K, usize),
) -> impl Iterator<Item = T> {
    let mut totals = BTreeMap::new();
    let mut ranked = Vec::new();
    for item in items {
        let (owner, size) = owner_and_size(&item);
        let total = totals.entry(owner).or_insert(0);
        *total += size;
        ranked.push((*total, item));
    }
    ranked.sort_by_key(|(total, _)| *total);
    ranked.into_iter().map(|(_, item)| item)
}
