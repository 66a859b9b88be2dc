//! Decides which registrations of other protocols ZooKeeper clients see, and turns their changes into changes
//! of the tree.

use std::collections::BTreeSet;

use super::{DirectorySummary, InstanceKind, KindSet, PUBLIC_NAMESPACE, RegistrationName};
use crate::path;
use crate::records::system::SYSTEM_PREFIX;
use crate::registry::instance_record::InstanceRecord;
use crate::state::State;
use crate::tree::acl::AclTable;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::NodeSlot;

impl State {
    /// The registrations that ZooKeeper clients see in a directory. `directory` is its node in the system
    /// part, `tree` the one in the tree.
    pub(crate) fn visible_registrations(
        &self,
        directory: NodeSlot,
        tree: NodeSlot,
    ) -> impl Iterator<Item = NodeSlot> + '_ {
        let kinds = DirectorySummary::decode(self.tree.node(directory).data()).visible();
        self.tree.children(directory).filter(move |slot| {
            let Some(RegistrationName { name, .. }) = RegistrationName::parse(self.tree.name(*slot)) else {
                return false;
            };
            self.tree.child(tree, name.as_bytes()).is_none()
                && self.first_visible(directory, kinds, &name, None) == Some(*slot)
        })
    }

    /// The registration that ZooKeeper clients see at `path`, if there is one.
    pub(crate) fn visible_registration(&self, path: &str) -> Option<NodeSlot> {
        let (directory, name) = path::split(path)?;
        let directory = self.registration_directory(PUBLIC_NAMESPACE, directory)?;
        let kinds = DirectorySummary::decode(self.tree.node(directory).data()).visible();
        self.first_visible(directory, kinds, name, None)
    }

    /// A node cannot say that its instance is disabled or unhealthy, so ZooKeeper clients do not see it.
    pub(super) fn is_registration_serving(&self, registration: NodeSlot) -> bool {
        self.is_in_service(registration) && !self.is_entry_hidden(registration)
    }

    /// Whether a registration is enabled and healthy.
    pub(crate) fn is_in_service(&self, registration: NodeSlot) -> bool {
        let node = self.tree.node(registration);
        let Some(reported) = InstanceRecord::decode_status(node.data().unwrap_or_default()) else {
            // A record in an unknown format stays listed.
            return true;
        };
        self.is_serving_with_setting(registration, reported)
    }

    /// The first registration with this name and one of these kinds. `except` does not count.
    fn first_visible(
        &self,
        directory: NodeSlot,
        kinds: KindSet,
        name: &str,
        except: Option<NodeSlot>,
    ) -> Option<NodeSlot> {
        self.first_registration(directory, name, |registration, slot| {
            kinds.contains(registration.kind) && except != Some(slot) && self.is_registration_serving(slot)
        })
    }

    /// Called after each command, if there are registrations. Replaces each of its changes by those that
    /// ZooKeeper clients see.
    pub(crate) fn publish_registrations(&mut self, changes: &mut Vec<TreeChange>, start: usize) {
        let mut summarized = BTreeSet::new();
        // Most commands make one change, which needs no second list.
        if changes.len() == start + 1
            && let Some(change) = changes.pop()
        {
            return self.publish_change(change, &mut summarized, changes);
        }
        for change in changes.split_off(start) {
            self.publish_change(change, &mut summarized, changes);
        }
    }

    /// `summarized` has the directories whose kinds this command has read. The tree does not change any more.
    fn publish_change(
        &mut self,
        change: TreeChange,
        summarized: &mut BTreeSet<NodeSlot>,
        changes: &mut Vec<TreeChange>,
    ) {
        if !change.path.starts_with(SYSTEM_PREFIX) {
            return self.publish_tree_change(change, summarized, changes);
        }
        let (path, kind) = (change.path.clone(), change.kind);
        changes.push(change);
        if let Some((directory, node)) = path.strip_prefix("\0/registrations/public").and_then(path::split)
            && directory.starts_with('/')
        {
            self.publish_registration(directory, node, kind, changes);
        }
    }

    /// A registration in the namespace `public` has changed.
    fn publish_registration(&mut self, directory: &str, node: &str, kind: ChangeKind, changes: &mut Vec<TreeChange>) {
        let Some(slot) = self.registration_directory(PUBLIC_NAMESPACE, directory) else {
            return;
        };
        let Some(parsed) = RegistrationName::parse(node.into()) else {
            return;
        };
        let instance = parsed.kind;
        let name = &*parsed.name;
        let mut summary = DirectorySummary::decode(self.tree.node(slot).data());
        let before = summary.visible();
        if instance == InstanceKind::DubboApplication {
            match kind {
                ChangeKind::Created => summary.dubbo_applications += 1,
                ChangeKind::Deleted => summary.dubbo_applications = summary.dubbo_applications.saturating_sub(1),
                ChangeKind::DataSet => {}
            }
            self.set_summary(slot, summary);
        }
        let after = summary.visible();
        let in_tree = self.tree.find(directory);
        if in_tree.is_none_or(|parent| self.tree.child(parent, name.as_bytes()).is_none()) {
            let own = self
                .tree
                .child(slot, node.as_bytes())
                .filter(|_| kind != ChangeKind::Deleted);
            let other = |kinds| self.first_visible(slot, kinds, name, own).is_some();
            let is_serving = own.is_some_and(|own| self.is_registration_serving(own));
            // The record of a removed registration is gone. A needless event does no harm.
            let was_serving = kind != ChangeKind::Created
                && own.is_none_or(|own| is_serving != (self.tree.node(own).pzxid == self.zxid));
            let was_visible = (was_serving && before.contains(instance)) || other(before);
            let is_visible = (is_serving && after.contains(instance)) || other(after);
            self.publish_visibility([directory, name], in_tree, was_visible, is_visible, changes);
        }
        self.publish_kinds(directory, slot, before, after, name, changes);
    }

    /// A ZooKeeper client has changed a node, which may have registrations of other protocols.
    fn publish_tree_change(
        &mut self,
        change: TreeChange,
        summarized: &mut BTreeSet<NodeSlot>,
        changes: &mut Vec<TreeChange>,
    ) {
        if !self.has_public_registrations() {
            return changes.push(change);
        }
        let path = change.path.clone();
        let parts = path::split(&path);
        let directory = parts.and_then(|(directory, _)| self.registration_directory(PUBLIC_NAMESPACE, directory));
        if change.kind == ChangeKind::Deleted
            && let Some(own) = self.registration_directory(PUBLIC_NAMESPACE, &path)
            // Unless `keep_revision` has marked it in this command.
            && self.tree.node(own).mzxid != self.zxid
        {
            // It has no children, because a ZooKeeper client cannot delete a directory with registrations.
            self.forget_system_node(own);
        }
        let (Some(slot), Some((directory, name))) = (directory, parts) else {
            return changes.push(change);
        };
        let mut summary = DirectorySummary::decode(self.tree.node(slot).data());
        let before = summary.visible();
        if summarized.insert(slot) {
            summary.tree_kinds = self.tree_kinds(directory);
            self.set_summary(slot, summary);
        }
        let after = summary.visible();
        // One instance that is registered twice does not appear or disappear.
        let is_registered = match change.kind {
            ChangeKind::Created => self.first_visible(slot, before, name, None).is_some(),
            ChangeKind::Deleted => self.first_visible(slot, after, name, None).is_some(),
            ChangeKind::DataSet => false,
        };
        let kind = if is_registered {
            ChangeKind::DataSet
        } else {
            change.kind
        };
        let is_created = change.kind == ChangeKind::Created;
        changes.push(TreeChange { kind, ..change });
        self.publish_kinds(directory, slot, before, after, name, changes);
        if is_created {
            let start = changes.len();
            self.remove_copy(slot, name, changes);
            self.publish_registrations(changes, start);
        }
    }

    /// Other kinds of instances are visible than before. `except` was reported already.
    fn publish_kinds(
        &mut self,
        directory: &str,
        slot: NodeSlot,
        before: KindSet,
        after: KindSet,
        except: &str,
        changes: &mut Vec<TreeChange>,
    ) {
        if before == after {
            return;
        }
        let nodes = self.tree.children(slot).map(|slot| self.tree.name(slot));
        let mut names: Vec<String> = nodes
            .filter_map(RegistrationName::parse)
            .map(|parsed| parsed.name.into_owned())
            .filter(|name| name != except)
            .collect();
        names.sort_unstable();
        names.dedup();
        for name in names {
            if self.tree_child(directory, &name).is_none() {
                let [was_visible, is_visible] =
                    [before, after].map(|kinds| self.first_visible(slot, kinds, &name, None).is_some());
                if was_visible != is_visible {
                    let in_tree = self.tree.find(directory);
                    self.publish_visibility([directory, &name], in_tree, was_visible, is_visible, changes);
                }
            }
        }
    }

    /// `in_tree` is the node of the directory.
    pub(crate) fn publish_visibility(
        &self,
        [directory, name]: [&str; 2],
        in_tree: Option<NodeSlot>,
        was_visible: bool,
        is_visible: bool,
        changes: &mut Vec<TreeChange>,
    ) {
        let kind = match (was_visible, is_visible) {
            (false, false) => return,
            (false, true) => ChangeKind::Created,
            (true, false) => ChangeKind::Deleted,
            (true, true) => ChangeKind::DataSet,
        };
        let parent = in_tree.unwrap_or(NodeSlot::ROOT);
        changes.push(self.change(kind, [directory, name].join("/").into(), AclTable::OPEN, parent));
    }
}
