//! Decides which copies of one service each side needs, and whether clients get the same instances from both.
//!
//! Each side has a copy of every instance that is registered on the other side, or is [held](crate::record::Holds) while its
//! client moves. An instance that is registered on both sides has both copies, so either registration can end without a gap.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::Address;
use orana_wire::nacos::Instance;

/// Marks a copy in Nacos. Its value is the ID of the cluster.
const MARK_KEY: &str = "orana.copy";
/// Nacos keeps a copy for two minutes without a heartbeat. It drops any HTTP client after three.
const TIMEOUTS: [(&str, &str); 2] = [
    ("preserved.heart.beat.timeout", "120000"),
    ("preserved.ip.delete.timeout", "120000"),
];

/// Instances by address.
pub(crate) type Instances = BTreeMap<Address<'static>, Instance>;

/// An instance that a client has registered in Orana.
#[derive(Clone, Debug)]
pub(crate) struct OwnInstance {
    /// As consumers get it.
    pub(crate) instance: Instance,
    /// Whether its heartbeats have stopped. Its client may be sending them to Nacos again.
    pub(crate) is_overdue: bool,
}

/// What both sides have of one service.
#[derive(Debug, Default)]
pub(crate) struct Sides {
    /// Registered in Nacos by their clients.
    pub(crate) remote: Instances,
    /// Orana's copies in Nacos.
    pub(crate) marked: Instances,
    pub(crate) own: BTreeMap<Address<'static>, OwnInstance>,
    pub(crate) held: Instances,
}

/// A change of Orana's copies in Nacos.
#[derive(Debug, PartialEq)]
pub(crate) enum CopyChange {
    /// Registers a marked copy.
    Register(Instance),
    /// Nacos keeps one registration for an HTTP client and its copy, so a client that returns only renews the copy. This
    /// removes the mark, and the registration lasts if the client does.
    HandBack(Instance),
    Deregister(Instance),
}

impl CopyChange {
    pub(crate) fn address(&self) -> Address<'static> {
        let (CopyChange::Register(instance) | CopyChange::HandBack(instance) | CopyChange::Deregister(instance)) = self;
        address_of(instance)
    }
}

pub(crate) fn address_of(instance: &Instance) -> Address<'static> {
    instance.address().into_owned()
}

pub(crate) fn is_copy(instance: &Instance, cluster: &str) -> bool {
    instance.metadata.get(MARK_KEY).is_some_and(|mark| mark == cluster)
}

/// Whether consumers call it.
pub(crate) fn is_called(instance: &Instance) -> bool {
    instance.healthy && instance.enabled && instance.weight > 0.0
}

pub(crate) fn with_mark(mut instance: Instance, cluster: &str) -> Instance {
    let marks = TIMEOUTS.into_iter().chain([(MARK_KEY, cluster)]);
    instance
        .metadata
        .extend(marks.map(|(key, value)| (key.to_owned(), value.to_owned())));
    instance
}

fn is_mark(key: &str) -> bool {
    key == MARK_KEY || TIMEOUTS.iter().any(|(name, _)| *name == key)
}

pub(crate) fn without_mark(mut instance: Instance) -> Instance {
    instance.metadata.retain(|key, _| !is_mark(key));
    instance
}

/// What a consumer acts on.
fn essence(instance: &Instance) -> impl PartialEq {
    let metadata = Vec::from_iter(instance.metadata.iter().filter(|(key, _)| !is_mark(key)));
    // Orana stores hundredths.
    (&instance.cluster_name, (instance.weight * 100.0).round(), metadata)
}

impl Sides {
    /// Sorts the list of Nacos. Of several entries at one address, one that consumers call counts.
    pub(crate) fn of_nacos(instances: &[Instance], cluster: &str) -> Sides {
        let mut sides = Sides::default();
        for instance in instances {
            let side = if is_copy(instance, cluster) {
                &mut sides.marked
            } else {
                &mut sides.remote
            };
            if !side.get(&address_of(instance)).is_some_and(is_called) {
                side.insert(address_of(instance), instance.clone());
            }
        }
        sides
    }

    /// The instances that Orana must have a copy of.
    pub(crate) fn copies_for_orana(&self) -> Instances {
        let mut wanted = self.held.clone();
        wanted.retain(|address, _| !self.own.contains_key(address));
        wanted.extend(self.remote.clone());
        wanted
    }

    /// The changes that give Nacos its copies. It gets only instances that consumers call, because a heartbeat would make any
    /// other one healthy.
    pub(crate) fn changes_for_nacos(&self, cluster: &str) -> Vec<CopyChange> {
        let mut wanted = self.held.clone();
        wanted.extend(
            self.own
                .iter()
                .map(|(address, own)| (address.clone(), own.instance.clone())),
        );
        // A persistent instance stays in Nacos by itself.
        wanted.retain(|address, instance| {
            is_called(instance) && (instance.ephemeral || !self.remote.contains_key(address))
        });
        let mut changes = Vec::new();
        for address in BTreeSet::from_iter(wanted.keys().chain(self.marked.keys())) {
            let is_overdue = self.own.get(address).is_some_and(|own| own.is_overdue);
            changes.extend(match (wanted.get(address), self.marked.get(address)) {
                (Some(instance), copy) if is_overdue => copy.map(|_| CopyChange::HandBack(instance.clone())),
                (Some(instance), Some(copy)) if copy.healthy && essence(copy) == essence(instance) => None,
                (Some(instance), _) => Some(CopyChange::Register(with_mark(instance.clone(), cluster))),
                (None, copy) => copy.cloned().map(CopyChange::Deregister),
            });
        }
        changes
    }

    /// The first difference between what consumers get from Nacos, and what they get from Orana.
    pub(crate) fn difference(&self, in_orana: &Instances) -> Option<String> {
        let addresses = BTreeSet::from_iter(self.remote.keys().chain(self.marked.keys()).chain(in_orana.keys()));
        addresses.into_iter().find_map(|address| {
            let in_nacos = [self.remote.get(address), self.marked.get(address)];
            let in_nacos = in_nacos.into_iter().flatten().find(|instance| is_called(instance));
            match (in_nacos, in_orana.get(address).filter(|instance| is_called(instance))) {
                (Some(_), None) => Some(format!("only consumers on Nacos call {address}")),
                (None, Some(_)) => Some(format!("only consumers on Orana call {address}")),
                (Some(one), Some(other)) if essence(one) != essence(other) => {
                    Some(format!("the cluster, weight or metadata of {address} differ"))
                }
                _ => None,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str = "c1";

    fn instance() -> Instance {
        Instance::new("10.0.0.1", 80, BTreeMap::new())
    }

    /// `facts` names where the instance is.
    fn sides(facts: &str) -> Sides {
        let has = |fact| facts.split(' ').any(|one| one == fact);
        let plain = Instance {
            ephemeral: !has("persistent"),
            ..instance()
        };
        let in_nacos = [
            has("remote").then(|| plain.clone()),
            has("marked").then(|| with_mark(plain.clone(), CLUSTER)),
        ];
        let own = OwnInstance {
            instance: Instance {
                enabled: !has("disabled"),
                weight: if has("heavier") { 2.0 } else { 1.0 },
                ..plain.clone()
            },
            is_overdue: has("overdue"),
        };
        Sides {
            own: has("own").then(|| (address_of(&plain), own)).into_iter().collect(),
            held: has("held")
                .then(|| (address_of(&plain), plain.clone()))
                .into_iter()
                .collect(),
            ..Sides::of_nacos(&Vec::from_iter(in_nacos.into_iter().flatten()), CLUSTER)
        }
    }

    #[test]
    fn each_side_has_a_copy_of_what_is_on_the_other_side_or_on_its_way() {
        for (facts, is_copied_to_orana, in_nacos) in [
            ("remote", true, ""),
            ("remote held", true, "register"),
            ("held marked", true, ""),
            ("own held marked", false, ""),
            ("own", false, "register"),
            ("own marked", false, ""),
            ("own marked heavier", false, "register"),
            ("own marked disabled", false, "deregister"),
            ("own remote", true, "register"),
            ("own remote persistent", true, ""),
            ("own marked overdue", false, "hand back"),
            ("own remote overdue", true, ""),
            ("marked", false, "deregister"),
            ("remote marked", true, "deregister"),
        ] {
            let sides = sides(facts);
            let name = |change: &CopyChange| match change {
                CopyChange::Register(_) => "register",
                CopyChange::HandBack(_) => "hand back",
                CopyChange::Deregister(_) => "deregister",
            };
            assert_eq!(!sides.copies_for_orana().is_empty(), is_copied_to_orana, "{facts}");
            assert_eq!(
                String::from_iter(sides.changes_for_nacos(CLUSTER).iter().map(name)),
                in_nacos,
                "{facts}"
            );
        }
    }

    #[test]
    fn the_mark_is_no_difference() {
        let changed = |change: fn(&mut Instance)| {
            let mut instance = instance();
            change(&mut instance);
            Instances::from([(address_of(&instance), instance)])
        };
        for (facts, in_orana, expected) in [
            ("marked", changed(|_| {}), ""),
            ("remote marked", changed(|_| {}), ""),
            ("", changed(|one| one.enabled = false), ""),
            ("", changed(|_| {}), "only consumers on Orana"),
            ("remote", changed(|one| one.healthy = false), "only consumers on Nacos"),
            ("remote", changed(|one| one.weight = 3.0), "the cluster, weight"),
        ] {
            let found = sides(facts).difference(&in_orana).unwrap_or_default();
            assert!(
                found.starts_with(expected) && found.is_empty() == expected.is_empty(),
                "{facts}: {found}"
            );
        }
    }
}
