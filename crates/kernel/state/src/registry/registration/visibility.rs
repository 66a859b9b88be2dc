//! Decides which registration of another protocol ZooKeeper clients see under a name. That depends on the kinds of
//! instances in the directory, which are counted as entries come and go.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{InstanceKind, KindSet, PUBLIC_NAMESPACE, public_registration_of_change};
use crate::path;
use crate::state::State;
use crate::tree::change::TreeChange;
use crate::tree::node::{ArcBytes, NodeSlot};

/// The numbers of entries in a directory, stored as the data of its node in the system part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct KindCounts {
    plain_znodes: u32,
    dubbo_znodes: u32,
    dubbo_registrations: u32,
}

impl KindCounts {
    fn add(&mut self, kind: Option<InstanceKind>, is_znode: bool, amount: i32) {
        let count = match kind {
            Some(InstanceKind::Plain) if is_znode => &mut self.plain_znodes,
            Some(InstanceKind::DubboApplication) if is_znode => &mut self.dubbo_znodes,
            Some(InstanceKind::DubboApplication) => &mut self.dubbo_registrations,
            _ => return,
        };
        *count = count.saturating_add_signed(amount);
    }

    /// The kinds that ZooKeeper clients see.
    fn visible(self) -> KindSet {
        let mut own = KindSet::default();
        let mut others = KindSet::from_iter([InstanceKind::Plain]);
        if self.plain_znodes > 0 {
            own.insert(InstanceKind::Plain);
        }
        if self.dubbo_znodes > 0 {
            own.insert(InstanceKind::DubboApplication);
        }
        if self.dubbo_registrations > 0 {
            others.insert(InstanceKind::DubboApplication);
        }
        KindSet::visible(own, others, InstanceKind::DubboApplication)
    }
}

impl State {
    /// The registration that ZooKeeper clients see at `path`, if there is one.
    pub(crate) fn visible_registration(&self, path: &str) -> Option<NodeSlot> {
        let (directory, name) = path::split(path)?;
        let directory = self.registration_directory(PUBLIC_NAMESPACE, directory)?;
        let mut named = self.tree.registrations_named(directory, name);
        named.find(|slot| self.tree.node(*slot).is_listed)
    }

    /// The registration that ZooKeeper clients should see under a name whose znode is missing or hidden.
    pub(crate) fn registration_to_list(&self, directory: &str, name: &str) -> Option<NodeSlot> {
        let registrations = self.registration_directory(PUBLIC_NAMESPACE, directory)?;
        let kinds = self.kind_counts(registrations).visible();
        self.first_registration(registrations, name, |registration, slot| {
            kinds.contains(registration.kind) && self.is_listable(directory, slot)
        })
    }

    /// Counts the entries that `changes[start..]` add and remove. If other kinds become visible in a directory, touches
    /// all of its registrations.
    pub(crate) fn follow_kinds(&mut self, changes: &mut Vec<TreeChange>, start: usize) {
        for (directory, counts) in self.new_kind_counts(&changes[start..]) {
            if counts.visible() != self.kind_counts(directory).visible() {
                for slot in self.tree.children(directory) {
                    self.touch(slot, changes);
                }
            }
            self.store_kind_counts(directory, counts);
        }
    }

    fn new_kind_counts(&self, changes: &[TreeChange]) -> BTreeMap<NodeSlot, KindCounts> {
        let mut changed = BTreeMap::new();
        for change in changes {
            let entry = change.entry;
            // The providers of an interface are the only kind in their directory.
            if matches!(entry.kind(), None | Some(InstanceKind::DubboProvider)) {
                continue;
            }
            let (path, is_znode) = match public_registration_of_change(&change.path) {
                Some((directory, _)) => (directory, false),
                None => (path::parent(&change.path), true),
            };
            let Some(directory) = self.registration_directory(PUBLIC_NAMESPACE, path) else {
                continue;
            };
            if self.tree.node(directory).data.is_none() {
                changed
                    .entry(directory)
                    .or_insert_with(|| self.count_kinds(path, directory));
                continue;
            }
            let before = changed
                .get(&directory)
                .copied()
                .unwrap_or_else(|| self.kind_counts(directory));
            let mut after = before;
            after.add(entry.kind_before, is_znode, -1);
            after.add(entry.kind_after, is_znode, 1);
            if after != before {
                changed.insert(directory, after);
            }
        }
        changed
    }

    /// Visits the whole directory. This happens once, when its counts are first needed.
    fn count_kinds(&self, path: &str, registrations: NodeSlot) -> KindCounts {
        let mut counts = KindCounts::default();
        for parent in self.tree.find(path).into_iter().chain([registrations]) {
            for slot in self.tree.children(parent) {
                counts.add(self.tree.node(slot).instance_kind(), parent != registrations, 1);
            }
        }
        counts
    }

    fn kind_counts(&self, directory: NodeSlot) -> KindCounts {
        let data = self.tree.node(directory).data();
        data.and_then(|data| postcard::from_bytes(data).ok())
            .unwrap_or_default()
    }

    fn store_kind_counts(&mut self, directory: NodeSlot, counts: KindCounts) {
        // Writing to memory cannot fail.
        let data = postcard::to_vec(&counts).unwrap_or_default();
        let previous = self.tree.node_mut(directory).data.replace(ArcBytes::from(&data[..]));
        self.bytes = self.bytes + data.len() as u64 - previous.map_or(0, |data| data.len() as u64);
    }
}
