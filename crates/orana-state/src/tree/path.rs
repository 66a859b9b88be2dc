//! Builds full paths from slots.

use std::sync::Arc;

use crate::node::NodeSlot;
use crate::system::SYSTEM_PREFIX;
use crate::tree::NodeTree;

/// Builds the paths of many nodes. Caches the path of the last parent, because consecutive nodes of one
/// owner often have the same parent. Do not use a builder after a node above the requested ones has
/// changed.
pub(crate) struct PathBuilder {
    text: String,
    parent: NodeSlot,
    /// Length of the parent's path in `text`; 0 for the root.
    parent_len: usize,
}

impl PathBuilder {
    pub(crate) fn new() -> PathBuilder {
        PathBuilder {
            text: String::new(),
            parent: NodeSlot::ROOT,
            parent_len: 0,
        }
    }

    pub(crate) fn of(&mut self, tree: &NodeTree, slot: NodeSlot) -> Arc<str> {
        if slot == NodeSlot::ROOT {
            return "/".into();
        }
        let node = tree.node(slot);
        if node.parent != self.parent {
            self.parent = node.parent;
            self.text.clear();
            let mut names = Vec::new();
            let mut at = node.parent;
            while let Some(parent) = tree.node(at).parent.some() {
                names.push(tree.name(at));
                at = parent;
            }
            if at != NodeSlot::ROOT {
                self.text.push(SYSTEM_PREFIX);
            }
            for name in names.iter().rev() {
                self.text.push('/');
                self.text.push_str(name);
            }
            self.parent_len = self.text.len();
        }
        self.text.truncate(self.parent_len);
        self.text.push('/');
        self.text.push_str(&tree.name(slot));
        self.text.as_str().into()
    }
}

impl NodeTree {
    /// Length of the full path of a node that is no root, in bytes.
    pub(crate) fn path_len(&self, slot: NodeSlot) -> usize {
        let mut length = 0;
        let mut at = slot;
        while let Some(parent) = self.node(at).parent.some() {
            length += 1 + self.name_len(at);
            at = parent;
        }
        length + usize::from(at != NodeSlot::ROOT)
    }
}
