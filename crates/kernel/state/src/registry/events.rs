//! The final pass of each command: decides what ZooKeeper clients find in their lists, and derives their events.
//!
//! Drains, settings, leases and sites change only their own facts and [touch](State::touch) the entries concerned.
//! Each node remembers whether it is listed, so this pass can compare before and after for just those entries. Nothing
//! else changes that flag, and lists only read it, so lists and events cannot disagree.
//!
//! Writes to znodes keep their events and their order, exactly as in ZooKeeper, unless a znode is unlisted or shares
//! its name with a registration of another protocol. Derived additions come before those writes and derived removals
//! after them, so a cache that follows the events is never empty in between.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::path;
use crate::registry::registration::{PUBLIC_NAMESPACE, public_registration_of_change};
use crate::state::State;
use crate::tree::acl::AclTable;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::NodeSlot;

/// The touched entries of one command, by the path at which ZooKeeper clients see them.
type TouchedEntries = BTreeMap<Arc<str>, TouchedEntry>;

/// One path before and after a command. A znode and any number of registrations can share the path.
#[derive(Clone, Copy, Debug, Default)]
struct TouchedEntry {
    was_listed: bool,
    is_listed: bool,
    has_new_data: bool,
    /// A new session has replaced the znode. Watchers see an update, because a deletion would leave a gap in their caches.
    is_taken_over: bool,
    /// `None` if the command did not write the znode at this path.
    znode: Option<WrittenZnode>,
}

#[derive(Clone, Copy, Debug)]
struct WrittenZnode {
    existed: bool,
    exists: bool,
}

impl TouchedEntry {
    fn record_write(&mut self, kind: ChangeKind) {
        self.znode = Some(WrittenZnode {
            existed: self
                .znode
                .map_or(kind != ChangeKind::Created, |earlier| earlier.existed),
            exists: kind != ChangeKind::Deleted,
        });
    }

    /// Whether the writes to the znode already tell clients what happened.
    fn keeps_writes(self) -> bool {
        let Some(WrittenZnode { existed, exists }) = self.znode else {
            return false;
        };
        // An unlisted znode can still be read and watched by its path, and such a watch waits for the deletion.
        let is_gone = existed && !exists && !self.is_listed;
        !self.is_taken_over && (is_gone || (existed == self.was_listed && exists == self.is_listed))
    }

    fn derived_event(self) -> Option<ChangeKind> {
        match (self.was_listed, self.is_listed) {
            _ if self.keeps_writes() => None,
            (false, true) => Some(ChangeKind::Created),
            (true, false) => Some(ChangeKind::Deleted),
            (true, true) if self.has_new_data => Some(ChangeKind::DataSet),
            _ => None,
        }
    }
}

impl State {
    /// Notes that the status of an entry may have changed although the entry itself was not written.
    pub(crate) fn touch(&self, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        let mut change = self.change_of(slot, ChangeKind::DataSet);
        change.entry.is_touch = true;
        changes.push(change);
    }

    /// Notes that this command has deleted and created the znode in `slot` in order to give it to a new session.
    pub(crate) fn note_takeover(&self, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        let mut change = self.change_of(slot, ChangeKind::DataSet);
        change.entry.is_touch = true;
        change.entry.is_takeover = true;
        changes.push(change);
    }

    /// Like [`State::touch`], and gives the directory a new revision, so that clients of all protocols reload it.
    pub(crate) fn touch_with_directory(&mut self, slot: NodeSlot, changes: &mut Vec<TreeChange>) {
        let directory = self.tree.node(slot).parent;
        self.tree.node_mut(directory).pzxid = self.zxid;
        self.touch(slot, changes);
    }

    /// Replaces the writes and touches of a command, `changes[start..]`, by the events that clients get.
    pub(crate) fn derive_events(&mut self, changes: &mut Vec<TreeChange>, start: usize) {
        let mut touched = self.touched_entries(&changes[start..]);
        if touched.is_empty() {
            return;
        }
        for (path, entry) in &mut touched {
            self.update_listing(path, entry);
        }
        let is_superseded = |change: &mut TreeChange| {
            touched
                .get(&change.path)
                .is_some_and(|entry| change.entry.is_touch || !entry.keeps_writes())
        };
        changes.extract_if(start.., is_superseded).for_each(drop);

        let first_addition = start + position_of_additions(&changes[start..], &touched);
        let later_writes = changes.len() - first_addition;
        changes.extend(self.events_of_kind(&touched, ChangeKind::Created));
        changes.extend(self.events_of_kind(&touched, ChangeKind::DataSet));
        changes[first_addition..].rotate_left(later_writes);
        changes.extend(self.events_of_kind(&touched, ChangeKind::Deleted));
    }

    /// Empty, without an allocation, for the writes of ZooKeeper clients that no other mechanism affects.
    fn touched_entries(&self, changes: &[TreeChange]) -> TouchedEntries {
        let mut touched = TouchedEntries::new();
        for change in changes {
            if change.path.starts_with('/') {
                if self.may_differ_from_write(change) {
                    touched.entry(change.path.clone()).or_default();
                }
            } else if change.entry.kind().is_some()
                && let Some((directory, name)) = public_registration_of_change(&change.path)
            {
                let entry = touched.entry([directory, &name].join("/").into()).or_default();
                entry.was_listed |= change.entry.was_listed;
            }
        }
        // A second loop, because any change of a path can make its earlier writes relevant.
        for change in changes {
            if let Some(entry) = touched.get_mut(&change.path) {
                entry.was_listed |= change.entry.was_listed;
                entry.is_taken_over |= change.entry.is_takeover;
                if !change.entry.is_touch {
                    entry.record_write(change.kind);
                }
            }
        }
        touched
    }

    /// Whether clients may have to see something other than this change of a znode.
    fn may_differ_from_write(&self, change: &TreeChange) -> bool {
        let entry = change.entry;
        if entry.is_touch || (change.kind == ChangeKind::DataSet && !entry.was_listed) {
            return true;
        }
        let is_registration = entry.kind_after.is_some();
        if is_registration && !self.hidden.is_empty() {
            return true;
        }
        if self.system_root == NodeSlot::NONE {
            return false;
        }
        let directory = path::parent(&change.path);
        self.has_registrations(directory) || (is_registration && self.may_have_overrides(PUBLIC_NAMESPACE, directory))
    }

    /// Decides which node, if any, is listed at `path`, stores the decision, and completes `entry` with it.
    fn update_listing(&mut self, path: &str, entry: &mut TouchedEntry) {
        let Some((directory, name)) = path::split(path) else {
            return;
        };
        let znode = self.tree.find(path);
        let previous = znode.filter(|slot| self.tree.node(*slot).was_listed_before(self.zxid));
        let previous = previous.or_else(|| self.visible_registration(path));
        let current = match znode {
            Some(slot) if !self.is_entry_hidden(slot) => self.is_listable(directory, slot).then_some(slot),
            // The znode of a dead process must not mask its successor, which may use another protocol.
            _ => self.registration_to_list(directory, name),
        };
        entry.was_listed |= previous.is_some();
        entry.is_listed = current.is_some();
        entry.has_new_data = previous != current || current.is_some_and(|slot| self.tree.node(slot).mzxid == self.zxid);

        for slot in [znode, previous, current].into_iter().flatten() {
            self.set_listed(slot, current == Some(slot));
        }
    }

    fn set_listed(&mut self, slot: NodeSlot, is_listed: bool) {
        let node = self.tree.node(slot);
        if node.is_listed == is_listed {
            return;
        }
        let (parent, is_new) = (node.parent, node.czxid == self.zxid);
        self.tree.node_mut(slot).is_listed = is_listed;
        if !is_new {
            // Curator's caches reload a list only if its `cversion` has changed.
            let directory = self.tree.node_mut(parent);
            directory.pzxid = self.zxid;
            directory.created = directory.created.wrapping_add(1);
        }
    }

    fn events_of_kind(&self, touched: &TouchedEntries, kind: ChangeKind) -> impl Iterator<Item = TreeChange> {
        let entries = touched
            .iter()
            .filter(move |(_, entry)| entry.derived_event() == Some(kind));
        entries.map(move |(path, _)| {
            let acl = self
                .tree
                .find(path)
                .map_or(AclTable::OPEN, |znode| self.tree.node(znode).acl);
            let directory = self.tree.find(path::parent(path)).unwrap_or(NodeSlot::ROOT);
            self.change(kind, path.clone(), acl, directory)
        })
    }
}

/// Additions come first, except that clients must learn about a new directory before its entries.
fn position_of_additions(writes: &[TreeChange], touched: &TouchedEntries) -> usize {
    let creates_znode = |write: &TreeChange| write.kind == ChangeKind::Created && write.path.starts_with('/');
    if !writes.iter().any(creates_znode) {
        return 0;
    }
    let directories: BTreeSet<&str> = touched.keys().map(|path| path::parent(path)).collect();
    let creates_directory = |write: &TreeChange| creates_znode(write) && directories.contains(&*write.path);
    writes
        .iter()
        .rposition(creates_directory)
        .map_or(0, |position| position + 1)
}
