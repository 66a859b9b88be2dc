//! Divides a limit equally among accounts, and each account's share among its namespaces. What one does not use goes to
//! the others. It does not know what the items are.

use std::collections::{BTreeMap, BTreeSet};

use orana_state::AccountId;

/// Who pays for an item, and how much.
pub struct Charge<'n> {
    /// All items without an account count as those of one account.
    pub(crate) account: Option<AccountId>,
    pub(crate) namespace: &'n str,
    pub(crate) size: usize,
}

/// Shares a queue that is filled while the state is locked, when there is no time to reorder it.
#[derive(Default)]
pub struct QueueShares {
    total: usize,
    by_account: BTreeMap<Option<AccountId>, usize>,
}

impl Charge<'_> {
    /// For a limit that counts items.
    pub fn one(account: Option<AccountId>, namespace: &str) -> Charge<'_> {
        Charge {
            account,
            namespace,
            size: 1,
        }
    }
}

impl QueueShares {
    /// An account must leave as much room as it has taken, so on its own it can fill half of the queue.
    pub fn has_room(&self, account: Option<AccountId>, limit: usize) -> bool {
        self.total + self.by_account.get(&account).unwrap_or(&0) < limit
    }

    /// Charges `size` to an account.
    pub fn add(&mut self, account: Option<AccountId>, size: usize) {
        self.total += size;
        *self.by_account.entry(account).or_default() += size;
    }
}

/// Orders the positions of items so that their owners take turns. In a tie, the lower position wins.
pub fn turn_order<K: Ord>(
    positions: impl Iterator<Item = usize>,
    owner_and_size: impl Fn(usize) -> (K, usize),
) -> impl Iterator<Item = usize> {
    let mut totals = BTreeMap::new();
    let mut ranked = Vec::new();
    for position in positions {
        let (owner, size) = owner_and_size(position);
        let total = totals.entry(owner).or_insert(0);
        *total += size;
        ranked.push((*total, position));
    }
    ranked.sort_unstable();
    ranked.into_iter().map(|(_, position)| position)
}

/// The positions of the charges, such that any prefix is shared fairly. In a tie, the earlier one wins.
fn fair_order(charges: &[Charge<'_>]) -> impl Iterator<Item = usize> {
    let by_namespace = turn_order(0..charges.len(), move |position| {
        let charge = &charges[position];
        ((charge.account, charge.namespace), charge.size)
    });
    turn_order(by_namespace, move |position| {
        (charges[position].account, charges[position].size)
    })
}

/// Lets the payers take turns. The items of one account in one namespace keep their order.
pub fn take_turns<T>(items: Vec<T>, charge_of: impl Fn(&T) -> Charge<'_>) -> Vec<T> {
    let order = Vec::from_iter(fair_order(&Vec::from_iter(items.iter().map(charge_of))));
    let mut items = Vec::from_iter(items.into_iter().map(Some));
    order
        .into_iter()
        .filter_map(|position| items[position].take())
        .collect()
}

/// Drops the last items of the largest payers until the sizes fit into `limit`. The others keep their order.
pub fn truncate_fairly<T>(items: &mut Vec<T>, limit: usize, charge_of: impl Fn(&T) -> Charge<'_>) {
    let charges = Vec::from_iter(items.iter().map(charge_of));
    if charges.iter().map(|charge| charge.size).sum::<usize>() <= limit {
        return;
    }
    let mut total = 0;
    let dropped = BTreeSet::from_iter(fair_order(&charges).skip_while(|position| {
        total += charges[*position].size;
        total <= limit
    }));
    remove_positions(items, &dropped);
}

/// Keeps `limit` items with each key, shared among their accounts. Returns the number of the others.
pub fn truncate_each<T, K: Ord>(
    items: &mut Vec<T>,
    limit: usize,
    key_of: impl Fn(&T) -> K,
    account_of: impl Fn(&T) -> Option<AccountId>,
) -> usize {
    let mut groups: BTreeMap<K, Vec<usize>> = BTreeMap::new();
    for (position, item) in items.iter().enumerate() {
        groups.entry(key_of(item)).or_default().push(position);
    }
    let mut dropped = BTreeSet::new();
    for group in groups.into_values().filter(|group| group.len() > limit) {
        let mut turns = take_turns(group, |position| Charge::one(account_of(&items[*position]), ""));
        dropped.extend(turns.split_off(limit));
    }
    remove_positions(items, &dropped);
    dropped.len()
}

fn remove_positions<T>(items: &mut Vec<T>, dropped: &BTreeSet<usize>) {
    let mut positions = 0..;
    items.retain(|_| positions.next().is_some_and(|position| !dropped.contains(&position)));
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const LIMIT: usize = 60;

    /// Account, namespace and size.
    type Item = (&'static str, String, usize);

    fn charge((account, namespace, size): &Item) -> Charge<'_> {
        Charge {
            account: Some(AccountId::new(account)),
            namespace,
            size: *size,
        }
    }

    /// Ann uses at most a quarter of the limit in namespace `a`. Eve floods that namespace, or many.
    fn writes() -> impl Strategy<Value = Vec<Item>> {
        let quiet = vec((Just("ann"), Just("a".to_owned()), 1..=3usize), 1..=5);
        let flood = |namespaces: &'static str| vec((Just("eve"), namespaces, 1..=9usize), 0..120);
        let both = (quiet, prop_oneof![flood("a"), flood("[a-z]{1,2}")]);
        both.prop_map(|(quiet, hostile)| [quiet, hostile].concat())
            .prop_shuffle()
    }

    proptest! {
        #[test]
        fn a_quiet_account_loses_nothing_whatever_a_hostile_one_writes(writes in writes()) {
            let (mut log, mut queue, mut shares) = (Vec::new(), Vec::new(), QueueShares::default());
            for item in &writes {
                log.insert(0, item.clone());
                truncate_fairly(&mut log, LIMIT, charge);
                prop_assert!(log.iter().map(|item| item.2).sum::<usize>() <= LIMIT);
                if shares.has_room(charge(item).account, 2 * LIMIT) {
                    shares.add(charge(item).account, item.2);
                    queue.push(item.clone());
                }
            }
            log.reverse();
            let mut turns = take_turns(writes.clone(), charge);
            turns.truncate(LIMIT);
            let mut groups = writes.clone();
            truncate_each(&mut groups, LIMIT, |item| item.1.clone(), |item| charge(item).account);

            let of_ann = |items: &[Item]| Vec::from_iter(items.iter().filter(|item| item.0 == "ann").cloned());
            for kept in [log, queue, turns, groups] {
                prop_assert_eq!(of_ann(&kept), of_ann(&writes));
            }
        }
    }
}
