//! Decides when the weight and the enabled flag of an instance are written to the other side.
//!
//! Nacos does not tell an operator's values from those of the client, so any unusual ones become an override in Orana.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::Address;
use orana_wire::nacos::Instance;

use crate::copies::Sides;

const USUAL: Values = Values {
    weight: 1.0,
    enabled: true,
};

/// What Nacos had in the previous round, for each instance of one service that Orana had a copy of.
#[derive(Default)]
pub(crate) struct MirroredOverrides(BTreeMap<Address<'static>, Seen>);

struct Seen {
    values: Values,
    /// Not so while the client is also registered in Orana, because operators then change the instance there.
    is_applied: bool,
}

#[derive(Clone, Copy, PartialEq)]
struct Values {
    weight: f64,
    enabled: bool,
}

/// A change of an override in Orana.
pub(crate) struct OverrideChange {
    pub(crate) address: Address<'static>,
    /// In the unit of Nacos. The client's own weight removes the override.
    pub(crate) weight: f64,
    /// `None` leaves the flag as it is.
    pub(crate) enabled: Option<bool>,
}

impl Values {
    fn of(instance: &Instance) -> Values {
        Values {
            weight: instance.weight,
            enabled: instance.enabled,
        }
    }
}

impl MirroredOverrides {
    /// `adjusted` are the addresses that have an override in Orana.
    pub(crate) fn changes_for_orana(
        &self,
        sides: &Sides,
        adjusted: &BTreeSet<Address<'static>>,
    ) -> Vec<OverrideChange> {
        let copies = sides.copies_for_orana();
        let mut changes = Vec::new();
        for (address, instance) in copies.iter().filter(|(address, _)| !sides.own.contains_key(*address)) {
            let has_changed = match self.0.get(address) {
                Some(seen) => seen.values != Values::of(instance) || !seen.is_applied,
                None => Values::of(instance) != USUAL || adjusted.contains(address),
            };
            changes.extend(has_changed.then(|| OverrideChange {
                address: address.clone(),
                weight: instance.weight,
                enabled: Some(instance.enabled),
            }));
        }
        // If a client has arrived with that weight, it was no operator's, and setting it once more removes the override.
        for (address, seen) in self.0.iter().filter(|(_, seen)| seen.values.weight != USUAL.weight) {
            let has_arrived = sides.own.contains_key(address) && !copies.contains_key(address);
            changes.extend(has_arrived.then(|| OverrideChange {
                address: address.clone(),
                weight: seen.values.weight,
                enabled: None,
            }));
        }
        changes
    }

    /// The instances that have just returned to Nacos, which has forgotten what operators have set for them. An HTTP client
    /// returns as soon as its address leads there, without waiting for a rollback.
    pub(crate) fn changes_for_nacos<'s>(
        &self,
        sides: &'s Sides,
        adjusted: &BTreeSet<Address<'static>>,
    ) -> Vec<&'s Instance> {
        let not_seen = adjusted.iter().filter(|address| !self.0.contains_key(*address));
        let on_both_sides = not_seen.filter_map(|address| Some((sides.own.get(address)?, sides.remote.get(address)?)));
        on_both_sides
            .filter(|(own, remote)| Values::of(&own.instance) != Values::of(remote))
            .map(|(own, _)| &own.instance)
            .collect()
    }

    /// Ends a round whose changes have all been made.
    pub(crate) fn note_applied(&mut self, sides: &Sides) {
        let seen = sides.copies_for_orana().into_iter().map(|(address, instance)| {
            let seen = Seen {
                values: Values::of(&instance),
                is_applied: !sides.own.contains_key(&address),
            };
            (address, seen)
        });
        self.0 = seen.collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::copies::{OwnInstance, address_of};

    fn instance(weight: f64) -> Instance {
        Instance {
            weight,
            ..Instance::new("10.0.0.1", 80, BTreeMap::new())
        }
    }

    /// `facts` has entries such as `remote=3`, each with the weight that consumers get there.
    fn sides(facts: &str) -> Sides {
        let mut sides = Sides::default();
        for (place, weight) in facts.split(' ').filter_map(|fact| fact.split_once('=')) {
            let instance = instance(weight.parse().unwrap());
            let address = address_of(&instance);
            match place {
                "remote" => drop(sides.remote.insert(address, instance)),
                "held" => drop(sides.held.insert(address, instance)),
                _ => {
                    let is_overdue = false;
                    sides.own.insert(address, OwnInstance { instance, is_overdue });
                }
            }
        }
        sides
    }

    #[test]
    fn a_weight_follows_its_instance_and_is_written_once() {
        for (before, now, is_adjusted, for_orana, for_nacos) in [
            ("", "remote=1", false, None, None),
            ("", "remote=3", false, Some(3.0), None),
            ("remote=3", "remote=3", true, None, None),
            ("remote=3", "remote=1", true, Some(1.0), None),
            // The override was removed in Nacos during an election.
            ("", "remote=1", true, Some(1.0), None),
            ("remote=3", "held=3", true, None, None),
            ("held=3", "own=3 held=3", true, Some(3.0), None),
            ("held=1", "own=1", false, None, None),
            ("own=5", "own=5", true, None, None),
            ("own=5", "own=5 remote=1", true, None, Some(5.0)),
            ("own=5", "own=5 remote=5", true, None, None),
            ("own=1", "own=1 remote=3", false, None, None),
            ("own=5 remote=1", "own=5 remote=1", true, None, None),
            ("own=1 remote=3", "remote=3", false, Some(3.0), None),
        ] {
            let mut overrides = MirroredOverrides::default();
            overrides.note_applied(&sides(before));
            let (sides, adjusted) = (
                sides(now),
                BTreeSet::from_iter(is_adjusted.then(|| address_of(&instance(1.0)))),
            );
            let found = (
                overrides
                    .changes_for_orana(&sides, &adjusted)
                    .pop()
                    .map(|one| one.weight),
                overrides
                    .changes_for_nacos(&sides, &adjusted)
                    .pop()
                    .map(|one| one.weight),
            );
            assert_eq!(found, (for_orana, for_nacos), "`{before}`, then `{now}`");
        }
    }
}
