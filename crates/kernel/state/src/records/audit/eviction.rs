//! Chooses the entries to remove from a full area of the audit log. The account that uses the most space pays, and within
//! it the namespace that uses the most. An account that floods the log therefore evicts only its own entries, unless
//! another one holds more than it does.

use std::collections::{BTreeMap, BinaryHeap, VecDeque};

/// An entry as far as the choice depends on it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'e> {
    pub(super) account: &'e str,
    pub(super) namespace: &'e str,
    pub(super) bytes: u64,
}

/// How much has to be removed. Both amounts must be reached.
#[derive(Clone, Copy, Debug)]
pub(super) struct Excess {
    pub(super) entries: u64,
    pub(super) bytes: u64,
}

/// Ordered by its cost first, so that a heap yields the largest share.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct NamespaceShare {
    cost: u64,
    /// Positions in the candidates, the oldest entry first.
    entries: VecDeque<usize>,
}

/// Returns the positions of the `candidates` to remove, which must be sorted from oldest to newest. An entry costs its
/// bytes plus `entry_cost`, because an area limits both bytes and entries.
pub(super) fn choose(candidates: &[Candidate<'_>], entry_cost: u64, mut excess: Excess) -> Vec<usize> {
    let mut by_account: BTreeMap<&str, BTreeMap<&str, NamespaceShare>> = BTreeMap::new();
    for (position, candidate) in candidates.iter().enumerate() {
        let namespaces = by_account.entry(candidate.account).or_default();
        let share = namespaces.entry(candidate.namespace).or_default();
        share.cost += candidate.bytes + entry_cost;
        share.entries.push_back(position);
    }
    let mut shares: Vec<BinaryHeap<NamespaceShare>> = Vec::new();
    let mut accounts: BinaryHeap<(u64, usize)> = BinaryHeap::new();
    for namespaces in by_account.into_values() {
        accounts.push((namespaces.values().map(|share| share.cost).sum(), shares.len()));
        shares.push(namespaces.into_values().collect());
    }

    let mut chosen = Vec::new();
    while (excess.entries > 0 || excess.bytes > 0)
        && let Some((account_cost, account)) = accounts.pop()
        && let Some(mut share) = shares[account].pop()
        && let Some(position) = share.entries.pop_front()
    {
        let bytes = candidates[position].bytes;
        chosen.push(position);
        excess.entries = excess.entries.saturating_sub(1);
        excess.bytes = excess.bytes.saturating_sub(bytes);
        share.cost -= bytes + entry_cost;
        if !share.entries.is_empty() {
            shares[account].push(share);
        }
        if !shares[account].is_empty() {
            accounts.push((account_cost - bytes - entry_cost, account));
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_account_loses_the_oldest_entries_of_its_largest_namespace() {
        // Each entry is `ACCOUNT/NAMESPACE/BYTES`.
        let cases: [(&str, u64, u64, &[usize]); 6] = [
            ("ann/prod/1 eve/dev/1 eve/dev/1 eve/dev/1", 1, 0, &[1]),
            ("ann/prod/1 ann/prod/1 eve/dev/900", 0, 1, &[2]),
            ("ann/prod/1 ann/dev/1 ann/dev/1 ann/dev/1", 2, 0, &[1, 2]),
            // Spreading a flood over many namespaces does not help.
            ("ann/prod/1 ann/prod/1 eve/a/3 eve/b/2 eve/c/1", 1, 0, &[2]),
            ("ann/prod/1 eve/dev/5", 9, 0, &[1, 0]),
            ("ann/prod/1", 0, 0, &[]),
        ];
        for (log, entries, bytes, expected) in cases {
            let parse = |entry: &'static str| {
                let parts = Vec::from_iter(entry.split('/'));
                Candidate {
                    account: parts[0],
                    namespace: parts[1],
                    bytes: parts[2].parse().unwrap(),
                }
            };
            let candidates = Vec::from_iter(log.split(' ').map(parse));
            assert_eq!(choose(&candidates, 10, Excess { entries, bytes }), expected, "{log}");
        }
    }
}
