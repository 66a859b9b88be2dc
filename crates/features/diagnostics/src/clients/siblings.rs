//! Compares a process with the other processes of its application.

use std::collections::{BTreeMap, BTreeSet};

use orana_api::clients::{SiblingDifference, UseKind};

/// What a process does, as names by activity. The activity `None` is its SDK.
pub(super) type ProcessProfile = BTreeSet<(Option<UseKind>, String)>;

const MAX_NAMES: usize = 10;

/// The names in which the process differs from more than half of its siblings.
pub(super) fn differences(own: &ProcessProfile, siblings: &[ProcessProfile]) -> Vec<SiblingDifference> {
    let mut counts: BTreeMap<_, usize> = own.iter().map(|item| (item, 0)).collect();
    for item in siblings.iter().flatten() {
        *counts.entry(item).or_default() += 1;
    }
    let mut by_kind = BTreeMap::new();
    for (item @ (kind, name), count) in counts {
        let is_own = own.contains(item);
        let differing = if is_own { siblings.len() - count } else { count };
        if 2 * differing <= siblings.len() {
            continue;
        }
        let difference = by_kind.entry(kind).or_insert_with(|| SiblingDifference {
            kind: *kind,
            own: Vec::new(),
            siblings: Vec::new(),
        });
        let names = if is_own {
            &mut difference.own
        } else {
            &mut difference.siblings
        };
        if names.len() < MAX_NAMES {
            names.push(name.clone());
        }
    }
    by_kind.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listens(names: &str) -> ProcessProfile {
        names
            .split(' ')
            .map(|name| (Some(UseKind::Listens), name.to_owned()))
            .collect()
    }

    #[test]
    fn only_what_most_siblings_do_otherwise_is_a_difference() {
        let own = listens("common pay.yml");
        assert_eq!(differences(&own, &[]), []);
        let siblings = ["common pay.yaml", "common pay.yaml debug", "pay.yaml"].map(listens);
        let expected = SiblingDifference {
            kind: Some(UseKind::Listens),
            own: vec!["pay.yml".to_owned()],
            siblings: vec!["pay.yaml".to_owned()],
        };
        assert_eq!(differences(&own, &siblings), [expected]);
    }
}
